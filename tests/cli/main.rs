//! End-to-end tests of the `rebound` binary with all its parts. Those of the core are a crate of their
//! own, in `core`.

mod all_parts;
#[path = "../releases/mod.rs"]
mod archives;
mod deployments;
mod real;
#[path = "../sampling/mod.rs"]
mod sampling;
mod specialists;
mod support;

/// The program that Cargo has built for these tests.
const PROGRAM: &str = env!("CARGO_BIN_EXE_rebound");
/// The root of the repository.
const ROOT: &str = env!("CARGO_MANIFEST_DIR");
