//! The effect of `--accept` on the rows of a test.

use rebound_sim::results::CheckId;
use rebound_trial::catalogue::TrialCommand;
use rebound_trial::judge::{
    AcceptedFailure, KeyHarm, KeyStatement, ReasonKind, TestAcceptance, TrialResult,
};
use rebound_trial::limits::LimitKind;

use super::report::{FailoverResult, TestFinding, TestReport};

const STUCK_CLIENT: ReasonKind = ReasonKind::Check(CheckId::StuckClient);
pub(super) const MAX_OUTAGE: ReasonKind = ReasonKind::Limit(LimitKind::Outage);

/// Returns whether a reason of this kind says that a client waited for too long.
pub(super) fn is_wait(kind: ReasonKind) -> bool {
    [STUCK_CLIENT, MAX_OUTAGE].contains(&kind)
}

impl TestFinding {
    /// Returns the narrowest name under which `--accept` covers it, if there is one.
    fn accepted_name(&self) -> Option<ReasonKind> {
        if self.is_endless {
            return Some(ReasonKind::NoRecovery);
        }
        self.kind()
            .filter(|kind| kind.is_acceptable_in(TrialCommand::Test))
    }

    /// Returns whether `name` covers it. The name of a longer wait covers the shorter ones too.
    fn has_name(&self, name: ReasonKind) -> bool {
        let Some(own) = self.accepted_name() else {
            return false;
        };
        let is_longer_wait = is_wait(own) && [MAX_OUTAGE, ReasonKind::NoRecovery].contains(&name);
        own == name || is_longer_wait
    }

    fn key_harm(&self) -> Option<KeyHarm> {
        KeyHarm::of(self.kind()?, &self.cause)
    }

    /// Returns whether the `statements` cover so many of its keys that the rest is no failure.
    fn is_stated(&self, statements: &[&KeyStatement]) -> bool {
        let Some(harm) = self.key_harm() else {
            return false;
        };

        let is_covered = |key: &str| statements.iter().any(|one| one.covers(harm, key));
        let (covered, rest): (Vec<_>, Vec<_>) =
            self.keys.iter().partition(|(key, _)| is_covered(key));
        let remaining = rest.iter().map(|(_, count)| **count);
        !covered.is_empty() && remaining.fold(0, u64::saturating_add) <= self.tolerated
    }
}

impl FailoverResult {
    /// Returns the narrowest values of `--accept` that cover one of its findings, if there are any.
    pub fn acceptances_of(&self, finding: &TestFinding) -> Vec<TestAcceptance> {
        if self.worst.is_none() {
            return Vec::new();
        }
        let Some(name) = finding.accepted_name() else {
            return Vec::new();
        };

        if let Some(harm) = finding.key_harm() {
            let keys: Vec<&str> = finding.keys.keys().map(String::as_str).collect();
            let statements = KeyStatement::covering(harm, &keys);
            if !statements.is_empty() {
                return statements.into_iter().map(TestAcceptance::Keys).collect();
            }
        }
        vec![self.acceptance_named(name)]
    }

    pub(super) fn acceptance_named(&self, name: ReasonKind) -> TestAcceptance {
        TestAcceptance::Failure(AcceptedFailure {
            failover: self.failover,
            check: Some(name),
            request: None,
        })
    }

    /// Moves the failures and doubts that `values` cover to `accepted`, and notes the unused values.
    pub fn accept(&mut self, values: &[TestAcceptance]) {
        let has_figures = self.worst.is_some();
        let has_failed = !self.failures.is_empty();
        let failover = self.failover;

        // A failover's name accepts a failure with the doubts that accompany it, but no mere doubt.
        let covers = |value: &AcceptedFailure, finding: &TestFinding| {
            let has_check = match value.check {
                Some(name) => finding.has_name(name),
                None => has_failed && finding.accepted_name().is_some(),
            };
            has_figures && has_check && value.covers_request(&finding.request_kind)
        };
        let statements: Vec<_> = values.iter().filter_map(TestAcceptance::keys).collect();
        let values = values.iter().filter_map(TestAcceptance::failure);
        let values = values.filter(|value| value.failover == failover);

        for list in [&mut self.failures, &mut self.doubts] {
            let covered = list.extract_if(.., |finding| {
                finding.is_stated(&statements) || values.clone().any(|value| covers(value, finding))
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
    pub fn accept(&mut self, values: &[TestAcceptance]) {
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

    pub fn parse(value: &str) -> TestAcceptance {
        value.parse().unwrap()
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
    fn no_name_of_a_slow_recovery_accepts_an_endless_wait() {
        for (name, is_endless, is_accepted) in [
            ("stuck-client", false, true),
            ("max-outage", false, true),
            ("no-recovery", false, true),
            ("stuck-client", true, false),
            ("max-outage", true, false),
            ("no-recovery", true, true),
        ] {
            let mut row = row("stuck-client", "");
            row.failures[0].is_endless = is_endless;
            row.accept(&[parse(&format!("crash:{name}"))]);
            assert_eq!(row.failures.is_empty(), is_accepted, "{name} {is_endless}");
        }
    }

    #[test]
    fn a_limit_still_applies_to_the_keys_that_no_statement_covers() {
        for (tolerated, values, is_accepted) in [
            (2, "lost-write:cache:*", true),
            (1, "lost-write:cache:*", false),
            (0, "lost-write:cache:* lost-write:orders", true),
            (0, "duplicate-write:*", false),
        ] {
            let mut row = row("--max-lost-writes", "");
            row.failures[0].keys = [("cache:1".into(), 90), ("orders".into(), 2)].into();
            row.failures[0].tolerated = tolerated;
            row.accept(&values.split(' ').map(parse).collect::<Vec<_>>());
            assert_eq!(row.failures.is_empty(), is_accepted, "{tolerated} {values}");
        }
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
