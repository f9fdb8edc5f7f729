//! The targets.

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

use crate::Target;

/// All of them.
pub static TARGETS: [Target; 10] = [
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
];

const MB: u64 = 1_000_000;

/// The longest message: a misplaced megabyte is not repeated.
const LONGEST: usize = 2_000;

/// Asserts that a refusal says something, and no more than somebody reads.
fn assert_explained(message: &str) {
    let length = message.trim().chars().count();
    assert!(
        (10..=LONGEST).contains(&length),
        "{length} characters: {message}"
    );
}
