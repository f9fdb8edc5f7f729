//! Integration tests of sweeps, comparisons, searches and shrinking.

mod compare;
mod explain;
mod mutate;
mod shrink;
mod states;
mod stopped;
mod worlds;
