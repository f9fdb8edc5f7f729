//! End-to-end tests of the core, on a binary without the optional parts.

mod aimed_runs;
mod bounced_clients;
mod causes;
mod charts;
mod commands;
mod comparisons;
mod counterfactuals;
mod coverage;
mod deciding_facts;
mod deployments;
mod diagrams;
mod drawn;
mod equivalence;
mod explanations;
mod findings;
mod first_screens;
mod fixes;
mod flagged_seeds;
mod formats;
mod grids;
mod harm_tables;
mod inferences;
mod inputs;
mod kept_harm;
mod library;
mod listed;
mod lost_packets;
mod names;
mod omitted_fields;
mod openings;
mod presets;
mod regressions;
mod remedy_claims;
mod removed_libraries;
mod reports;
mod resharding;
mod retests;
mod samples;
#[path = "../../sampling/mod.rs"]
mod sampling;
mod sarif_text;
mod scenario_formats;
mod scenario_secrets;
mod shards;
mod shrinking;
mod since;
mod skipped;
mod spellings;
mod stated_rules;
mod states;
mod stories;
mod summaries;
#[path = "../support/mod.rs"]
mod support;
mod swarm;
mod sweeps;
mod variants;
mod verdicts;
mod without_parts;
mod work;
mod worse_harm;

/// The program that Cargo has built for these tests.
const PROGRAM: &str = env!("CARGO_BIN_EXE_rebound-core");
/// The root of the repository. These tests belong to the package in `src/core`.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
