//! The lines that replace a progress bar when standard error is not a terminal.

use std::cell::Cell;
use std::io::IsTerminal;
use std::time::Duration;

use crate::output::{Output, print_message};

/// Prints the status of a long operation once a minute.
pub struct MinutelyLines {
    is_enabled: bool,
    last_minute: Cell<u64>,
}

impl MinutelyLines {
    pub fn new(out: &Output) -> Self {
        MinutelyLines {
            is_enabled: !out.quiet() && !std::io::stderr().is_terminal(),
            last_minute: Cell::default(),
        }
    }

    /// Prints `status` if another minute has passed.
    pub fn update(&self, elapsed: Duration, status: &str) {
        if let Some(minute) = self.new_minute(elapsed) {
            print_message(&format!("after {minute} min: {status}"));
        }
    }

    fn new_minute(&self, elapsed: Duration) -> Option<u64> {
        let minute = elapsed.as_secs() / 60;
        (self.is_enabled && self.last_minute.replace(minute) < minute).then_some(minute)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_is_due_each_minute() {
        let lines = MinutelyLines {
            is_enabled: true,
            last_minute: Cell::default(),
        };
        let due =
            [0, 59, 60, 61, 125].map(|seconds| lines.new_minute(Duration::from_secs(seconds)));
        assert_eq!(due, [None, None, Some(1), None, Some(2)]);
    }
}
