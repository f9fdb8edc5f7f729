//! Fuzz targets for everything that Rebound parses and runs. No input may cause a panic, a hang or
//! disproportionate memory use, and every rejection needs an explanation.
//!
//! A [`Target`] is one parser together with the code that consumes its result. `cargo fuzz`
//! searches for inputs that reach new code (`fuzz_targets/`). `cargo test` runs the corpus and a
//! fixed set of mutated inputs (`tests/targets.rs`). See `DEVELOPMENT.md#fuzzing`.

mod fuzzer;
mod inputs;
mod mutation;
mod spans;
mod targets;

pub use fuzzer::replay;
pub use inputs::Inputs;
pub use targets::{TARGETS, Target};
