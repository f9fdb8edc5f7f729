//! The list of fuzz targets, and their shared assertions.

mod deployment;
mod history;
mod recording;
mod report;
mod resp;
mod run;
mod scenario;
mod schedule;
mod session;
mod state;
mod words;

/// Every fuzz target.
pub static TARGETS: [Target; 11] = [
    scenario::TARGET,
    run::TARGET,
    schedule::TARGET,
    recording::TARGET,
    report::TARGET,
    state::TARGET,
    history::TARGET,
    words::TARGET,
    resp::TARGET,
    session::TARGET,
    deployment::TARGET,
];

const MB: u64 = 1_000_000;

/// The limit in characters on an error message, which must not echo a huge input.
const MAX_MESSAGE_CHARS: usize = 2_000;

/// Asserts that an error message is neither nearly empty nor too long to read.
fn assert_explained(message: &str) {
    let length = message.trim().chars().count();
    assert!(
        (10..=MAX_MESSAGE_CHARS).contains(&length),
        "{length} characters: {message}"
    );
}

/// A fuzz target.
#[derive(Debug)]
pub struct Target {
    /// The target's name, and that of its directory in `corpus/`.
    pub name: &'static str,
    /// Runs one input.
    ///
    /// # Panics
    /// If the input reveals a bug.
    pub body: fn(&str),
    /// Returns true if the target accepts an input instead of rejecting it.
    pub(crate) is_valid: fn(&str) -> bool,
    /// Repository files to use as inputs, as directory, name prefix and name suffix.
    pub(crate) files: &'static [(&'static str, &'static str, &'static str)],
    /// Generates further inputs.
    pub(crate) generate: fn() -> Vec<String>,
    /// The number of mutated inputs that `cargo test` runs in full.
    pub cases: u64,
    /// The limit on peak memory in bytes: a constant, and an amount per byte of input.
    pub memory: (u64, u64),
}

impl Target {
    /// Returns the target with this name.
    ///
    /// # Panics
    /// If no target has this name.
    pub fn named(name: &str) -> &'static Target {
        let found = TARGETS.iter().find(|target| target.name == name);
        found.unwrap_or_else(|| panic!("no target {name}"))
    }
}
