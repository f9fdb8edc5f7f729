//! The pages of benchmarks and tests.

pub mod benchmark;
pub mod suite;
