//! Helpers that the tests of the core share with those of the parts.
//!
//! `program` runs the binary, and `validators` checks the CI formats. Each other module has the inputs
//! and assertions of the tests with the same name.

#![allow(dead_code, reason = "neither crate of tests uses every helper")]

pub mod bounced_clients;
pub mod commands;
pub mod deciding_facts;
pub mod deployments;
pub mod equivalence;
pub mod explanations;
pub mod inputs;
pub mod overwriting;
pub mod program;
pub mod removed_libraries;
pub mod resharding;
pub mod scenario_formats;
pub mod spellings;
pub mod stated_rules;
pub mod validators;
pub mod verdicts;
