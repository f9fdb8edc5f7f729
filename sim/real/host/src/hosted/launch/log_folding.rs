//! Folds the lines that a server logs in a loop, such as a replica that retries without a pause.

use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};

/// A message that keeps repeating is shown once in each such period.
const PERIOD: Duration = Duration::secs(1);
/// The times that a message can appear in a period before it counts as repeating.
const BURST: u64 = 20;
/// After this many shown lines, messages that differ only in their numbers count as the same. A loop
/// may log a new port each time, but the numbers in a short log are worth keeping.
const EXACT_LINES: u64 = 10_000;

/// The occurrences of a message in the current period.
#[derive(Default)]
struct MessageCount {
    logged: u64,
    was_repeating: bool,
}

/// The selection of the lines of one server's log that are shown.
#[derive(Default)]
pub(super) struct LogFolder {
    period: u64,
    messages: BTreeMap<String, MessageCount>,
    shown: u64,
    /// The lines that were folded since the last note.
    folded: u64,
}

impl LogFolder {
    /// Counts a message, and returns whether to leave it out.
    pub(super) fn fold(&mut self, now: Time, message: &str) -> bool {
        let period = now.nanos() / PERIOD.as_nanos();
        if period != self.period {
            let is_next = period == self.period + 1;
            self.messages.retain(|_, count| {
                count.was_repeating = is_next && std::mem::take(&mut count.logged) > BURST;
                count.was_repeating
            });
            self.period = period;
        }
        let mut key = message.to_owned();
        if self.shown >= EXACT_LINES {
            key.retain(|char| !char.is_ascii_digit());
        }
        let count = self.messages.entry(key).or_default();
        count.logged += 1;
        let is_folded = count.logged > if count.was_repeating { 1 } else { BURST };
        self.folded += u64::from(is_folded);
        self.shown += u64::from(!is_folded);
        is_folded
    }

    /// Returns the line that stands for those folded since the last call, if there are any.
    pub(super) fn take_note(&mut self) -> Option<String> {
        match std::mem::take(&mut self.folded) {
            0 => None,
            1 => Some("(1 repeated line is left out)".to_owned()),
            count => Some(format!("({count} repeated lines are left out)")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Logs a message in each millisecond of a minute, and returns the times of those shown.
    fn shown(folder: &mut LogFolder, message: impl Fn(u64) -> String) -> Vec<u64> {
        let at = |millis| Time::ZERO + Duration::millis(millis);
        (0..60_000)
            .filter(|millis| !folder.fold(at(*millis), &message(*millis)))
            .collect()
    }

    #[test]
    fn a_loop_is_shown_once_a_second_and_hides_no_other_line() {
        let mut folder = LogFolder::default();
        let shown = shown(&mut folder, |millis| match millis {
            59_500 => "promoted".to_owned(),
            _ => format!("step {}", millis % 2),
        });
        assert!(shown.ends_with(&[58_000, 58_001, 59_000, 59_001, 59_500]));
        let note = format!("({} repeated lines are left out)", 60_000 - shown.len());
        assert_eq!([folder.take_note(), folder.take_note()], [Some(note), None]);
    }

    #[test]
    fn changing_numbers_are_folded_only_in_a_long_log() {
        let shown = shown(&mut LogFolder::default(), |port| format!("Accepted {port}"));
        assert!((10_000..10_100).contains(&shown.len()), "{}", shown.len());
    }
}
