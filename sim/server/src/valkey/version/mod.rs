//! The rules that differ between server versions, as data.
//!
//! A [`Behaviour`] is a [`BaseVersion`] plus remedies, and optionally one injected [`InjectedDefect`]. The server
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
mod spelling;
mod storage;

pub use base::BaseVersion;
pub use behaviour::{
    BEHAVIOURS, Behaviour, BlockedClients, Demotion, DualChannelReply, EmptyReplStreamRule,
    ErrorWording, FailoverTarget, PostponedUnblock, Promotion, PromotionCheck,
    RedirectDuringFailover, RedirectEpoch, RedirectInMulti, RedirectLoopGuard, SnapshotReader,
};
pub use binaries::{Binaries, ServerBuild, binaries_missing};
pub use cluster_rules::{
    BroadcastPolicy, ClusterRules, CountedVoteRefusals, ElectionDelay, FailureReports,
    GossipChoice, LostElectionRule, StalePacketRule,
};
pub use combination::{CombinationError, behaviour_named, defect_named};
pub use defect::InjectedDefect;
pub use gate::Gate;
pub use redis_rules::RedisRules;
pub use remedy::{Remedies, Remedy, RemedyTargetRule};
pub use rule::BehaviourRule;
pub use spelling::canonical_version;
