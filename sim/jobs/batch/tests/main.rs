//! Integration tests of sweeps, comparisons, searches and shrinking.

mod compare;
mod explain;
#[path = "../../../../tests/sampling/mod.rs"]
mod sampling;
mod shrink;
mod states;
mod stopped;
mod worlds;
