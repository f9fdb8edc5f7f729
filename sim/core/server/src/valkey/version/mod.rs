//! The rules that differ between server versions, as data.
//!
//! A [`Behaviour`] is a [`Base`] plus remedies, and optionally one injected [`InjectedDefect`]. The server
//! reads these rules, and nothing in this module depends on the server.

mod architecture;
mod base;
mod behaviour;
mod binaries;
mod cluster_rules;
mod combination;
mod defect;
mod gate;
mod hand_over_rule;
mod redis_rules;
mod remedy;
mod requests;
mod rule;
mod spelling;
mod storage;

pub use architecture::Architecture;
pub use base::Base;
pub use behaviour::{
    Behaviour, DemotionTiming, EmptyReplStreamRule, ErrorWording, FailoverTargetRedirectRule,
    HandOverDualChannelRule, PostponedUnblockRule, PromotionCheck, PromotionRetryRule,
    RdbDownloadMode, RedirectEpochSupport, RedirectInMulti, RedirectLoopGuard,
    RoleChangeUnblockRule, VERSIONS,
};
pub use binaries::{OpaqueServerBinaries, ServerBuild, binaries_missing};
pub use cluster_rules::{
    ClusterRules, ElectionDelayRule, FailureReportCountRule, GossipSelectionRule, LostElectionRule,
    RoleBroadcastTiming, StalePacketRule, VoteRefusalCountRule,
};
pub use combination::{VersionNameError, defect_named, version_named};
pub use defect::InjectedDefect;
pub use gate::Gate;
pub use hand_over_rule::{
    HandOverRule, RuleAccess, RuleAction, RuleCase, RuleClients, RuleMoment, RuleResponse,
    RuleSelector, RuleUse,
};
pub use redis_rules::LegacyRedisRules;
pub use remedy::{FailoverRemedySet, Remedy, RemedyTargetRule};
pub use rule::VersionRuleAccessor;
pub use spelling::{canonical_version, is_newer_than_model, nearest_version};
