//! The rules that differ between server versions, as data.
//!
//! A [`Behaviour`] is a [`BaseVersion`] plus remedies, and optionally one injected [`Defect`]. The server
//! reads these rules, and nothing in this module depends on the server.

mod base;
mod behaviour;
mod binaries;
mod cluster_rules;
mod combination;
mod defect;
mod gate;
mod redis_rules;
mod remedy;
mod rule;

pub use base::BaseVersion;
pub use behaviour::{
    BEHAVIOURS, Behaviour, BlockedClients, ClientGuard, Demotion, DualChannelReply, EmptyStream,
    ErrorWording, FailoverTarget, PostponedUnblock, Promotion, PromotionCheck, RedirectEpoch,
    RedirectInMulti, SnapshotReader, WhileInProgress,
};
pub use binaries::{Binaries, ServerBuild, binaries_missing};
pub use cluster_rules::{
    BroadcastPolicy, ClusterRules, CountedRefusals, ElectionDelay, FailureReports, GossipChoice,
    LostElection, StalePackets,
};
pub use combination::{CombinationError, behaviour_named, defect_named};
pub use defect::Defect;
pub use gate::Gate;
pub use redis_rules::RedisRules;
pub use remedy::{Remedies, Remedy, RemedyAxis};
pub use rule::BehaviourRule;
