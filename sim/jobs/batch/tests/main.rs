//! Integration tests of sweeps, comparisons, searches and shrinking.

mod aimed;
mod compare;
mod explain;
#[path = "../examples/rare/scenarios.rs"]
mod rare_scenarios;
#[path = "../../../../tests/sampling/mod.rs"]
mod sampling;
mod shrink;
mod states;
mod stopped;
mod worlds;
