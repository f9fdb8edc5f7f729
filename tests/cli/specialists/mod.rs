//! Tests of `tui`, `explore`, `mutate` and `check-history`.

pub mod explorations;
pub mod histories;
pub mod mutants;
pub mod stated_rules;
pub mod tui;
pub mod verdicts;
