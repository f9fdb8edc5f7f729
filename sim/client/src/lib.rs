//! The clients: applications with the client library they use, as pure state machines.

use rebound_engine::hashed;

mod alike;
mod backoff;
mod cluster_policy;
mod commands;
mod connections;
mod derived;
mod discover;
mod epochs;
mod flight;
mod generate;
mod interface;
mod note;
mod numbers;
mod policy;
mod pool;
mod prefetch;
mod presets;
mod redirect;
mod retries;
mod routine;
mod routing;
mod sentinel_policy;
mod sentinels;
mod slot_cache;
mod spec;
mod state;
mod streams;
mod subscriptions;
#[cfg(test)]
mod tests;
mod timers;
mod topology;
mod tournament;
mod units;
mod workload;

pub use backoff::Backoff;
pub use cluster_policy::{AskWhom, ClusterPolicy, OwnAddress, ReadFrom, Refresh, SendTo, Trouble};
pub use interface::{ConnSlot, Context, Effect, Input};
pub use note::{CommandOutcome, Note, Saw, WriteRange, WrittenKeys};
pub use policy::{
    Application, AskOver, Batch, DisconnectAction, Epochs, ErrorAction, Policy, Reach,
    RedirectAction, Scope, TimeoutAction,
};
pub use prefetch::Depth;
pub use presets::{Origin, PRESETS, Parameter, Preset, policy, preset};
pub use sentinel_policy::{SentinelOrder, SentinelPolicy, SentinelQuestion};
pub use spec::ClientSpec;
pub use spec::check_in_cluster;
pub use state::{Client, Pending, Waits};
pub use streams::ClientStreams;
pub use workload::{Mix, Pace, Workload};

/// A client of the scenario, by its place there.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientId(pub u32);

hashed!(struct ClientId(number));
