//! Valkey clients as pure state machines: an application together with its client library.
//!
//! A [`Policy`] describes a library, and a [`ClientLibraryPreset`] is the policy of a real one. A [`Workload`]
//! describes the application. [`ClientSpec`] validates the pair. A [`Client`] runs it, turning each
//! [`Input`] into [`Effect`]s and [`ClientEvent`]s.

mod event;
mod interface;
mod machine;
mod policy;
mod presets;
mod spec;
mod tables;
#[cfg(test)]
mod tests;
mod workload;

pub use event::is_bounce;
pub use event::{ClientEvent, CommandOutcome, ReadResult, WriteRange, WrittenKeys};
pub use interface::{ClientId, ClientRandomStreams, ConnSlot, Context, Effect, Input};
pub use machine::{Client, FastPathEffects, PendingCommandInfo, PrefetchDepth, WaitReason};
pub use policy::{
    Backoff, ClusterClientPolicy, ConnectAttemptPolicy, ConnectBackoffScope, ConnectCircuitBreaker,
    DisconnectAction, ErrorAction, InitialTargetNode, InternalQueryConnMode, KeepalivePolicy,
    PipelineResendScope, Policy, PrimaryAddressQuery, ReadFrom, RedirectAction,
    RedirectConnectionMode, RedirectEpochPolicy, RedirectScope, RefreshPolicy, RefreshTrigger,
    RetryBudget, RetryTarget, RetryableCommands, SelfRedirectAction, SentinelClientPolicy,
    SentinelQueryOrder, SlotMapRefreshTarget, SubscribeReplyPolicy, SurfacedRedirectHandling,
    TimeoutAction,
};
pub use presets::presets_of_random_scenarios;
pub use presets::{ClientLibraryPreset, PRESETS, ParameterOrigin, PresetParameter, preset};
pub use spec::{ClientSpec, check_in_cluster};
pub use workload::{CommandMix, Workload, WorkloadPace};
