//! What Rebound reads and runs, given anything at all: it must neither panic, nor go on without end,
//! nor take memory out of proportion, and whatever it refuses it must explain.
//!
//! A [`Target`] is one reader, with what is done with what it read. Its body is written once. `cargo
//! fuzz` looks for inputs that reach new code (`fuzz_targets/`); `cargo test` tries the corpus and the
//! same changed inputs each time (`tests/targets.rs`). See `docs/development/testing.md`.

mod fuzzer;
mod inputs;
mod mutation;
mod parts;
mod targets;

pub use fuzzer::replay;
pub use inputs::Inputs;
pub use targets::TARGETS;

/// Something that is given inputs.
#[derive(Debug)]
pub struct Target {
    /// Its name, also that of its folder in `corpus/`.
    pub name: &'static str,
    /// Gives it an input.
    ///
    /// # Panics
    /// If it does what it must not.
    pub body: fn(&str),
    /// Whether an input is one that it does more with than to refuse it.
    is_right: fn(&str) -> bool,
    /// The repository's own files that are inputs: their folder, and how their names begin and end.
    files: &'static [(&'static str, &'static str, &'static str)],
    /// Inputs that are made and not kept.
    made: fn() -> Vec<String>,
    /// How many changed inputs `cargo test` tries.
    pub cases: u64,
    /// Bytes that it may take at once: some for any input, and some more for each byte of it.
    pub memory: (u64, u64),
}

impl Target {
    /// The target of this name.
    ///
    /// # Panics
    /// If no target has this name.
    pub fn named(name: &str) -> &'static Target {
        let found = TARGETS.iter().find(|target| target.name == name);
        found.unwrap_or_else(|| panic!("no target {name}"))
    }
}
