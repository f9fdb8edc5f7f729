//! The facts about a server that all safety rules share, and the violations that they report.

use rebound_engine::{Duration, Time};
use rebound_sim::results::Cause;

/// The tolerance of every rule about time. It covers cached clocks and the period of the crons.
pub(super) const TOLERANCE: Duration = Duration::millis(300);

/// The server's state at the event that a rule judges.
#[derive(Debug, Default)]
pub(super) struct RuleContext {
    /// The time since the start of the warm-up.
    pub(super) now: Time,
    /// True if the server's timers cannot be predicted: a clock has jumped, the process was stopped
    /// within an iteration, or a timeout differs from the scenario's.
    pub(super) untimed: bool,
    /// True if an operator may have changed slots or members, which overrides the epochs.
    pub(super) resharded: bool,
    /// True if the server has failed to write, or has logged that it cannot save its configuration.
    pub(super) cannot_save: bool,
    /// True if the server has been told to shut down, or has logged that it does.
    pub(super) shutting_down: bool,
    /// The time since which the node has been running without loading data or being stopped.
    pub(super) running_since: Option<Time>,
    /// The violations that have not been reported yet. Each text continues the server's name.
    pub(super) violations: Vec<(Cause, String)>,
}

impl RuleContext {
    /// Returns the causes of the violations that have not been reported yet.
    #[cfg(test)]
    pub(super) fn causes(&self) -> Vec<Cause> {
        self.violations.iter().map(|(cause, _)| *cause).collect()
    }

    pub(super) fn report(&mut self, cause: Cause, text: String) {
        self.violations.push((cause, text));
    }

    /// Returns whether the server has certainly measured less than `span` since `start`.
    pub(super) fn is_within(&self, start: Time, span: Duration) -> bool {
        !self.untimed && self.now + TOLERANCE < start + span
    }

    /// Returns whether the server has certainly measured more than `span` since `start`.
    pub(super) fn is_past(&self, start: Time, span: Duration) -> bool {
        !self.untimed && self.now > start + span + TOLERANCE
    }

    /// Returns the time since `start`, rounded down to milliseconds.
    pub(super) fn elapsed_since(&self, start: Time) -> Duration {
        Duration::millis(self.now.since(start).as_nanos() / 1_000_000)
    }
}

/// Returns the smallest majority of `voters`.
pub(super) fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

/// Returns whether a command has `word` among its words, in any case.
pub(super) fn has_word(words: &[&str], word: &str) -> bool {
    words.iter().any(|given| given.eq_ignore_ascii_case(word))
}
