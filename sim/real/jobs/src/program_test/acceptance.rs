//! The effect of `--accept` on the rows of a test.

use rebound_trial::catalogue::TrialCommand;
use rebound_trial::judge::{AcceptedFailure, TrialResult};

use super::report::{FailoverResult, TestFinding, TestReport};

impl FailoverResult {
    /// Returns the narrowest value of `--accept` for one of its findings, if there is one.
    pub fn acceptance_of(&self, finding: &TestFinding) -> Option<AcceptedFailure> {
        let check = finding
            .kind()
            .filter(|kind| kind.is_acceptable_in(TrialCommand::Test));
        check.and(self.worst.as_ref()).map(|_| AcceptedFailure {
            failover: self.failover,
            check,
            request: None,
        })
    }

    /// Moves the failures and doubts that `values` cover to `accepted`, and notes the unused values.
    pub fn accept(&mut self, values: &[AcceptedFailure]) {
        let before = self.clone();

        // A failover's name accepts a failure with the doubts that accompany it, but no mere doubt.
        let covers = |value: &AcceptedFailure, finding: &TestFinding| {
            let accepts_all = value.check.is_none() && !before.failures.is_empty();
            let exact = before.acceptance_of(finding);
            let has_check = exact.is_some_and(|exact| exact.check == value.check || accepts_all);
            has_check && value.covers_request(&finding.request_kind)
        };
        let values = values
            .iter()
            .filter(|value| value.failover == before.failover);

        for list in [&mut self.failures, &mut self.doubts] {
            let covered = list.extract_if(.., |finding| {
                values.clone().any(|value| covers(value, finding))
            });
            self.accepted.extend(covered);
        }
        self.update_verdict();

        // A row that is undecided, or that fails for another reason, may hide the accepted failure.
        if self.result() <= TrialResult::Accepted {
            let unused =
                values.filter(|value| !self.accepted.iter().any(|finding| covers(value, finding)));
            self.unused_accepts = unused.map(ToString::to_string).collect();
        }
    }
}

impl TestReport {
    /// Moves the failures that `values` name to `accepted`, and corrects the verdicts.
    pub fn accept(&mut self, values: &[AcceptedFailure]) {
        for program in &mut self.programs {
            for row in &mut program.failovers {
                row.accept(values);
            }
            program.update_recipes();
        }
        self.update_verdict();
    }
}

#[cfg(test)]
pub(super) mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    pub fn parse(value: &str) -> AcceptedFailure {
        AcceptedFailure::parse(value, TrialCommand::Test).unwrap()
    }

    /// Each word is a check, with an optional `/cause` and an optional `@COMMAND_key`.
    pub(crate) fn row(failures: &str, doubts: &str) -> FailoverResult {
        let findings = |words: &str| {
            Value::from_iter(words.split_whitespace().map(|word| {
                let (word, request) = word.split_once('@').unwrap_or((word, ""));
                let (check, cause) = word.split_once('/').unwrap_or((word, ""));
                json!({"check": check, "cause": cause, "request_kind": request.replace('_', " "), "request": "", "why": "", "placed_at": "", "stage": "after-reply", "scenario": {}, "file": "", "replay": "", "keep": ""})
            }))
        };
        let worst = json!({"outage_ns": 0, "recovered": true, "bounces": 0});
        let row = json!({"failover": "crash", "verdict": "flagged", "result": "failed", "placements": 1, "runs": 1, "worst": worst, "failures": findings(failures), "doubts": findings(doubts), "not_judged": {}});
        from_value(row).unwrap()
    }

    #[test]
    fn a_value_accepts_only_what_it_names() {
        use TrialResult::{Accepted, Failed, Inconclusive, NotTested, Ok};
        for (failures, doubts, value, result, unused) in [
            ("bounce", "", "crash:bounce", Accepted, 0),
            ("bounce", "", "planned", Failed, 0),
            ("bounce --max-outage", "", "crash:bounce", Failed, 0),
            ("--max-outage", "", "crash:max-outage", Accepted, 0),
            ("bounce", "lost-write", "crash:bounce", Inconclusive, 0),
            ("bounce", "lost-write", "crash", Accepted, 0),
            ("bounce", "no-failover", "crash", NotTested, 0),
            ("", "lost-write", "crash", Inconclusive, 0),
            ("", "lost-write", "crash:lost-write", Accepted, 0),
            ("", "", "crash:bounce", Ok, 1),
            ("bounce@SET_a:*", "", "crash:bounce:set a:*", Accepted, 0),
            (
                "bounce@SET_a bounce@INCR_b",
                "",
                "crash:bounce:SET",
                Failed,
                0,
            ),
            ("bounce", "", "crash:bounce:*", Failed, 0),
        ] {
            let mut row = row(failures, doubts);
            row.accept(&[parse(value)]);
            assert_eq!(
                (row.result(), row.unused_accepts.len()),
                (result, unused),
                "{failures}; {doubts}; {value}"
            );
        }
    }
}
