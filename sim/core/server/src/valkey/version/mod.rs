//! The rules that differ between server versions, as data.
//!
//! A [`Behaviour`] is a release from the [table] plus remedies, and optionally one [`InjectedDefect`]. The server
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
mod release;
mod remedy;
mod requests;
mod rule;
mod sentinel_release;
mod spelling;
mod storage;
mod stored_names;
mod table;

pub use architecture::Architecture;
pub use base::Base;
pub use behaviour::{
    Behaviour, DemotionTiming, EmptyReplStreamRule, ErrorWording, FailoverTargetRedirectRule,
    HandOverDualChannelRule, PostponedUnblockRule, PromotionCheck, PromotionRetryRule,
    RdbDownloadMode, RedirectEpochSupport, RedirectInMulti, RedirectLoopGuard,
    RoleChangeUnblockRule,
};
pub use binaries::{OpaqueServerBinaries, ServerBuild, binaries_missing};
pub use cluster_rules::{
    ClusterRules, ElectionDelayRule, FailureReportCountRule, GossipSelectionRule,
    RoleBroadcastTiming, StalePacketRule,
};
pub use combination::{VersionNameError, defect_named, version_named};
pub use defect::InjectedDefect;
pub use gate::Gate;
pub use hand_over_rule::{
    HandOverRule, RuleAccess, RuleAction, RuleCase, RuleClients, RuleMoment, RuleResponse,
    RuleSelector, RuleUse,
};
pub use redis_rules::LegacyRedisRules;
pub use release::ServerRelease;
pub use remedy::{FailoverRemedySet, Remedy, RemedyTargetRule};
pub use rule::VersionRuleAccessor;
pub use sentinel_release::{FailoverAbortPolicy, Release};
pub use spelling::{canonical_version, is_newer_than_model, nearest_version, substitution_warning};
pub use stored_names::{FORMER_PATCHES, SHIPPED_REMEDIES, stored_version_name, with_patch};
pub use table::{KNOWN_DEFECTS, KnownDefect, RULE_CHANGES, RuleChange, releases, versions};
