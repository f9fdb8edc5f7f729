//! The comparison of a test with the earlier results of `--since`.

use rebound_sim::results::MODEL;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::growth::{RowHarmChange, StoredHarm};
use rebound_trial::judge::TrialResult;

use super::report::{FailoverResult, TestFinding, TestReport};
use crate::baseline::FindingBaselineStatus::{self, Resolved};
use crate::row_changes::{FailureChange, mark_regressions, status_after};

/// A row of an earlier result.
#[derive(Copy, Clone)]
pub(super) struct EarlierRow<'a> {
    pub row: &'a FailoverResult,
    /// The kinds of request that its program had.
    requests: &'a [String],
    /// False for a release up to `28c4946`, which tied no failure to a request and compared no figure.
    has_figures: bool,
    /// True if this model version wrote it. Another may measure the same program differently.
    has_same_model: bool,
}

impl<'a> EarlierRow<'a> {
    /// Returns this row of each of the `reports` that ran it.
    pub fn all(reports: &'a [TestReport], program: &str, failover: FailoverKind) -> Vec<Self> {
        let mut rows = Vec::new();
        for report in reports {
            for (tested, row) in report.results() {
                if tested.name == program && row.failover == failover && row.runs > 0 {
                    rows.push(EarlierRow {
                        row,
                        requests: &tested.requests,
                        has_figures: report.fixed_runs.is_some(),
                        has_same_model: report.model == MODEL,
                    });
                }
            }
        }
        rows
    }

    pub fn harm(self) -> Option<StoredHarm<'a>> {
        let worst = self
            .row
            .worst
            .as_ref()
            .filter(|_| self.has_figures && self.has_same_model)?;
        Some(StoredHarm { worst, seeds: 1 })
    }

    /// Returns the findings that make one of a later result known. A doubt that has become a failure
    /// is new.
    fn findings(self, is_failure: bool) -> impl Iterator<Item = &'a TestFinding> {
        let row = self.row;
        let doubts: &[TestFinding] = if is_failure { &[] } else { &row.doubts };
        let accepted = row
            .accepted
            .iter()
            .filter(move |known| !(is_failure && known.is_doubt));
        row.failures.iter().chain(accepted).chain(doubts)
    }

    /// Returns, for each of `findings`, whether this row has it. `requests` are the present kinds.
    fn knows(self, findings: &[TestFinding], is_failure: bool, requests: &[String]) -> Vec<bool> {
        // A known failure whose request is gone stands for one failure at a new request with the
        // same command. A program that only renames a key then has no new failure.
        let mut orphans: Vec<&TestFinding> = self
            .findings(is_failure)
            .filter(|known| {
                !known.request_kind.is_empty() && !requests.contains(&known.request_kind)
            })
            .collect();

        let mut answers = Vec::new();
        for finding in findings {
            let mut is_known = self
                .findings(is_failure)
                .any(|known| self.is_same(known, finding));
            if !is_known
                && !self.requests.contains(&finding.request_kind)
                && let Some(index) = orphans.iter().position(|known| is_renamed(known, finding))
            {
                orphans.remove(index);
                is_known = true;
            }
            answers.push(is_known);
        }
        answers
    }

    fn is_same(self, known: &TestFinding, finding: &TestFinding) -> bool {
        if self.row.result.is_none() {
            // Release `4180439` stored neither a result nor causes.
            known.check == finding.check
        } else if self.has_figures && !finding.request_kind.is_empty() {
            known.is_like(finding)
        } else {
            known.has_subject_of(finding)
        }
    }
}

/// Returns whether two failures differ only in the key of their request.
fn is_renamed(known: &TestFinding, finding: &TestFinding) -> bool {
    let command = |finding: &TestFinding| finding.request_kind.split(' ').next().map(str::to_owned);
    let names_request = |finding: &TestFinding| finding.subject == finding.request_kind;
    let has_same_subject =
        known.subject == finding.subject || (names_request(known) && names_request(finding));

    known.check == finding.check
        && known.cause == finding.cause
        && command(known) == command(finding)
        && has_same_subject
}

fn change_of(finding: &TestFinding, status: FindingBaselineStatus) -> FailureChange {
    FailureChange {
        check: finding.check.clone(),
        cause: finding.cause.clone(),
        request_kind: finding.request_kind.clone(),
        status,
    }
}

impl FailoverResult {
    /// Labels each failure and doubt as new, ongoing or regressed, and adds the resolved failures.
    /// `earlier` has this row of each earlier report that ran it, oldest first.
    fn changes_since(&self, earlier: &[EarlierRow<'_>], requests: &[String]) -> Vec<FailureChange> {
        let mut changes = Vec::new();
        for (findings, is_failure) in [(&self.failures, true), (&self.doubts, false)] {
            let known: Vec<Vec<bool>> = earlier
                .iter()
                .map(|row| row.knows(findings, is_failure, requests))
                .collect();
            for (index, finding) in findings.iter().enumerate() {
                let status = status_after(known.iter().map(|answers| answers[index]));
                changes.push(change_of(finding, status));
            }
        }

        // Fewer combinations, or none that was judged, do not show that a failure is gone.
        // `placements` is the number of possible combinations, and `runs` the number tried.
        let is_decided = !matches!(
            self.result(),
            TrialResult::NotTested | TrialResult::Inconclusive
        );
        if let Some(last) = earlier.last()
            && is_decided
            && self.runs >= last.row.runs.min(self.placements)
        {
            for old in &last.row.failures {
                if self.findings().all(|finding| finding.check != old.check) {
                    changes.push(change_of(old, Resolved));
                }
            }
        }
        changes
    }

    /// Returns the changes in its harm. A merged or interrupted test has run no further seed.
    fn harm_changes_since(&self, stored: StoredHarm) -> Vec<RowHarmChange> {
        let (figures, by_seed) = match &self.growth_evidence {
            Some(evidence) => (&evidence.comparable, &evidence.by_seed[..]),
            None => (&self.worst, &[][..]),
        };

        let changes = figures
            .as_ref()
            .map(|figures| stored.changes_in(figures))
            .unwrap_or_default();
        changes
            .into_iter()
            .map(|change| stored.weigh(change, by_seed))
            .collect()
    }
}

impl TestReport {
    /// Labels the failures, the doubts and the harm by comparing them with `earlier` reports, oldest
    /// first, and corrects the verdicts.
    pub fn compare_with(&mut self, earlier: &[TestReport]) {
        if earlier.is_empty() {
            return;
        }

        for program in &mut self.programs {
            for row in &mut program.failovers {
                let earlier_rows = EarlierRow::all(earlier, &program.name, row.failover);
                row.changes = row.changes_since(&earlier_rows, &program.requests);

                let Some(last) = earlier_rows.last() else {
                    continue;
                };
                if let Some(stored) = last.harm() {
                    row.harm_changes = row.harm_changes_since(stored);
                }
                // The runs that are missing may have the harm.
                if row.runs < last.row.runs.min(row.placements) {
                    row.harm_changes.retain(|harm| harm.change.is_regression());
                }
                mark_regressions(&mut row.changes, &row.harm_changes);
                row.update_verdict();
            }
        }
        self.update_verdict();
    }
}

#[cfg(test)]
mod tests {
    use super::FindingBaselineStatus::{New, Ongoing, Regressed};
    use super::*;
    use crate::program_test::acceptance::tests::{parse, row};

    fn earlier<'a>(row: &'a FailoverResult, requests: &'a [String]) -> EarlierRow<'a> {
        EarlierRow {
            row,
            requests,
            has_figures: true,
            has_same_model: true,
        }
    }

    fn statuses(
        now: &FailoverResult,
        earlier: &[EarlierRow<'_>],
        requests: &[String],
    ) -> Vec<FindingBaselineStatus> {
        let changes = now.changes_since(earlier, requests);
        changes.iter().map(|change| change.status).collect()
    }

    #[test]
    fn an_accepted_doubt_is_no_known_failure() {
        let mut last = row("", "lost-write");
        last.doubts[0].is_doubt = true;
        last.accept(&[parse("crash:lost-write")]);
        assert_eq!(
            statuses(&row("lost-write", ""), &[earlier(&last, &[])], &[]),
            [New]
        );
    }

    #[test]
    fn only_the_same_failure_in_the_last_result_is_known() {
        let older = row("a", "");
        let last = row("b/one c", "d");
        let rows = [earlier(&older, &[]), earlier(&last, &[])];
        assert_eq!(
            statuses(&row("a b/one b/two d", ""), &rows, &[]),
            [Regressed, Ongoing, New, New, Resolved]
        );
    }

    #[test]
    fn a_failure_is_known_by_its_request_unless_only_the_key_was_renamed() {
        let last = row("a@INCR_x", "");
        let before = ["INCR x", "INCR y"].map(String::from);
        let since = |failures, requests: &[&str]| {
            let requests: Vec<String> = requests.iter().map(ToString::to_string).collect();
            statuses(&row(failures, ""), &[earlier(&last, &before)], &requests)
        };

        assert_eq!(
            since("a@INCR_x a@INCR_y", &["INCR x", "INCR y"]),
            [Ongoing, New]
        );
        assert_eq!(
            since("a@INCR_z a@INCR_w", &["INCR z", "INCR w"]),
            [Ongoing, New]
        );
        assert_eq!(since("a@INCR_y", &["INCR y"]), [New]);
        assert_eq!(since("a@RPUSH_x", &["RPUSH x"]), [New]);
    }

    #[test]
    fn a_result_of_an_earlier_release_knows_a_failure_at_any_request_and_has_no_harm() {
        let last = row("a", "");
        let released = EarlierRow {
            has_figures: false,
            ..earlier(&last, &[])
        };
        assert_eq!(statuses(&row("a@INCR_x", ""), &[released], &[]), [Ongoing]);
        assert!(released.harm().is_none());
    }
}
