//! The jobs that judge real servers and programs: the audit of a build, the benchmark of two
//! builds, and the test of a program.
//!
//! They run whatever processes their plans and behaviours launch, on the threads of `rebound-pool`.

pub mod audit;
pub mod benchmark;
pub mod program_test;
pub mod stored;
