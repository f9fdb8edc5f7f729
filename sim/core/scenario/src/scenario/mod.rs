//! Scenarios: the file format, its validation, and the resolved form that the simulator runs.
//!
//! [`load`] parses a file (`syntax`), migrates it and converts alternative spellings (`normalize`), and reads the
//! fields in `format`. `resolve` then looks up every name and checks every number, and returns a
//! [`Plan`]. Code builds and changes scenarios through `draft`.

mod access;
mod account_secrets;
mod action;
mod action_text;
mod budget;
pub(crate) mod check_config;
pub(crate) mod check_id;
mod cluster_protocol;
mod config_line;
mod defaults;
mod detection;
mod dns;
mod dns_format;
pub mod draft;
mod error;
mod exercise;
pub mod external_clients;
mod fault_names;
mod format;
mod former_defaults;
mod identity;
pub mod intervention;
mod json_path;
mod lifecycle;
mod live_support;
mod load;
mod managed_service;
mod memory;
mod names;
mod normalize;
mod nulls;
mod overrides;
mod passwords;
mod patches;
mod percentage;
mod plan;
pub mod programs;
mod real;
mod recovery;
mod removal;
mod removed_libraries;
mod replay_command;
pub mod request;
mod reshard;
mod resolve;
pub(crate) mod rule_line;
mod schema;
mod server_expectation;
mod shards;
mod stated_rule;
pub mod steps;
mod string_or_object;
mod syntax;
mod unknowns;
mod validation_status;
pub mod wire_evidence;
pub mod wire_log;
mod zones;

pub use access::{AccessSettings, AclLogin, RESERVED_NAME_PREFIX};
pub use action::{
    Action, ActionClass, ActionDescription, ActionKind, ActionTarget, ProgramAction,
    RequiredProcessState, SentinelAction, SentinelTarget, UntimedForm,
};
pub use action_text::describe_connections;
pub use budget::EventBudgetRates;
pub use cluster_protocol::CLUSTER_PROTOCOL;
pub use config_line::{quote_config_word, split_config_line, unquote};
pub use defaults::{DEFAULT_SAVE_POINTS, spell_out, state_format};
pub use dns::{DnsFault, DnsPlan, DnsRecord, DnsTarget};
pub use error::{ScenarioError, reword_serde_error};
pub use exercise::{CommandFamily, ExercisePlan};
pub use fault_names::fault_names;
pub use format::{RestartRole, ScenarioFile};
pub use former_defaults::FormerDefaults;
pub use lifecycle::{AwaitedState, RestartChanges, RestartVersion, StepWait, VacatedAddressMode};
pub use live_support::{
    LIVE_FALLBACK, LiveUnsupportedFeature, live_obstacles, live_obstacles_except_random_faults,
};
pub use load::{
    load, load_with_all_errors, parse, read_text, read_with_all_errors, validate_document,
};
pub use managed_service::ManagedService;
pub use names::{DisplayNames, HostRole};
pub use normalize::{is_sentinel_setting, setting_name};
pub use overrides::{ScenarioOverride, hash_with};
pub use passwords::{mask_passwords, sha256};
pub use percentage::{Chance, LossRate, Percentage};
pub use plan::{
    ClientGroup, ClusterPlan, ExecutionOptions, Expectation, ExpectedVerdict, HostSelector,
    NetworkPathPlan, NetworkPlan, NodePlan, PathFault, Paths, Plan, RandomFaultPlan,
    RandomFaultsPlan, ResetOptions, SENTINEL, SentinelPlan, StepTiming, TimelineStep, Trigger,
    TriggerMessage,
};
pub use rebound_server::text::QuotedName;
pub use rebound_server::valkey::codec::{MONITORED, parse as parse_command};
pub use rebound_server::valkey::{defect_named, version_named};
pub use removed_libraries::removed_library;
pub use stated_rule::RuleLine;
pub use string_or_object::ClientPolicySpec;
pub use syntax::to_yaml::to_yaml;

pub use dns_format::ProxyHealthCheck;
pub use real::{
    DiskFault, RawArgument, RawCommand, RealServerPlan, RealServerTrigger, ServerSetting,
};
pub use rebound_server::text::{
    escape, hint, is_unprintable, nearest, no_such, portable_file_name, quoted, shell_path,
    shell_word, truncate,
};
pub use removal::Removal;
pub use replay_command::{replay_command, scenario_arguments};
pub use reshard::{Resharding, describe_slot_ranges};
pub use resolve::{
    MAX_NODES, can_send, default_preset, is_access_setting, is_node_name, server_config_refusal,
};
pub use schema::schema;
pub use server_expectation::ServerExpectation;
pub use syntax::ManifestNode;
pub use syntax::{SCENARIO_EXTENSIONS, ValuePositions, is_unrelated_yaml, resembles_scenario};
pub use zones::{ZoneId, ZoneLayout};

#[cfg(test)]
mod tests;
