//! Integration tests of sweeps, comparisons, searches and shrinking.

#[path = "../../../tests/cases/mod.rs"]
mod cases;
mod compare;
mod explain;
mod mutate;
mod shrink;
mod states;
mod stopped;
mod worlds;
