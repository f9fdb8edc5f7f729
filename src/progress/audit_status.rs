//! The status of a running audit, for the progress bar and for logs.

use std::cell::Cell;

use rebound_batch::audit::AuditProgress;

use crate::render::text::format::count;

pub(super) fn describe(progress: &AuditProgress) -> String {
    let found = match progress.regressions.first() {
        Some(symptom) => format!("worse: {symptom}"),
        None => "nothing confirmed yet".to_owned(),
    };
    format!("{}, {found}", count(progress.runs, "run"))
}

/// The lines that replace the progress bar without a terminal.
#[derive(Default)]
pub(super) struct MinutelyLines {
    last_minute: Cell<u64>,
}

impl MinutelyLines {
    /// Returns a line if another minute has passed.
    pub(super) fn due(&self, progress: &AuditProgress) -> Option<String> {
        let minute = progress.elapsed.as_secs() / 60;
        (self.last_minute.replace(minute) < minute).then(|| {
            let seeds = count(progress.resumed + progress.seeds, "seed");
            format!(
                "after {minute} min: {seeds} finished, {}",
                describe(progress)
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn one_line_is_due_each_minute() {
        let (lines, mut progress) = (MinutelyLines::default(), AuditProgress::default());
        let due = [0, 59, 60, 61, 125].map(|seconds| {
            progress.elapsed = Duration::from_secs(seconds);
            lines.due(&progress).is_some()
        });
        assert_eq!(due, [false, false, true, false, true]);
    }
}
