//! End-to-end tests of the `rebound` binary.

mod action;
mod benchmark;
mod bounced_clients;
mod causes;
mod charts;
mod commands;
mod comparisons;
mod conform;
mod counterfactuals;
mod deciding_facts;
mod deployments;
mod diagrams;
mod drawn;
mod equivalence;
mod explanations;
mod explorations;
#[cfg(unix)]
mod file_system;
mod findings;
mod fixes;
mod flagged_seeds;
mod formats;
mod grids;
mod harm_tables;
mod hints;
mod histories;
mod hostile;
mod inferences;
mod init;
mod inputs;
#[cfg(unix)]
mod interruptions;
mod kept_harm;
mod library;
mod listed;
mod logs;
mod lost_packets;
mod manual;
mod mistakes;
mod mutants;
mod names;
mod omitted_fields;
mod outputs;
mod overwriting;
mod presets;
mod program;
#[cfg(target_os = "linux")]
mod programs;
#[cfg(target_os = "linux")]
mod real_servers;
mod regressions;
mod reports;
mod resharding;
mod retests;
mod rows;
mod samples;
#[path = "../sampling/mod.rs"]
mod sampling;
mod serve;
mod shards;
mod since;
mod skipped;
mod snapshots;
mod spellings;
mod stated_rules;
mod states;
mod stories;
mod summaries;
mod swarm;
mod sweeps;
mod tui;
mod validators;
mod variants;
mod verdicts;
mod widths;
mod worse_harm;
