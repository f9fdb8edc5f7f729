//! The comparison of a test with the earlier results of `--since`.

use std::ffi::OsStr;
use std::path::Path;

use rebound_batch::baseline::FindingBaselineStatus;
use rebound_batch::baseline::FindingBaselineStatus::{Regressed, Resolved};
use rebound_batch::row_changes::{FailureChange, mark_regressions, status_after};
use rebound_sim::results::MODEL;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::growth::{HarmChangeStatus, StoredHarm};
use rebound_trial::judge::TrialResult;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::growth::WorseFailure;
use super::report::{FailoverResult, TestFinding, TestReport};

/// The extent to which a baseline can vouch for a row. All but `whole` make the row inconclusive.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum BaselineFit {
    /// It has this failover of this program.
    Whole,
    /// It did not run this failover.
    LacksRow,
    /// It lacks the figures of this failover, or some of its fixed runs.
    Incomplete,
    /// It tested another program.
    OtherProgram,
}

/// A row of an earlier result.
#[derive(Copy, Clone)]
pub(super) struct EarlierRow<'a> {
    pub row: &'a FailoverResult,
    /// The command of its program.
    command: &'a str,
    /// The kinds of request that its program had.
    requests: &'a [String],
    /// False for a release up to `28c4946`, which tied no failure to a request.
    has_request_kinds: bool,
    /// True if its test lacks some of its fixed runs.
    is_partial: bool,
}

/// Returns the name of the script that a command runs, or else that of its executable. The folder,
/// the interpreter and the options can change while the program stays the same.
fn program_file(command: &str) -> Option<&OsStr> {
    let mut words = command.split_whitespace();
    let executable = words.next().map(Path::new);

    let is_script = |path: &&Path| {
        let extension = path.extension().and_then(OsStr::to_str);
        extension.is_some_and(|text| text.chars().all(char::is_alphabetic))
    };
    let mut arguments = words.filter(|word| !word.starts_with('-')).map(Path::new);
    arguments.find(is_script).or(executable)?.file_name()
}

impl<'a> EarlierRow<'a> {
    /// Returns this row of each of the `reports` that ran it.
    pub fn all(reports: &'a [TestReport], name: &str, failover: FailoverKind) -> Vec<Self> {
        let mut rows = Vec::new();
        for report in reports {
            for (program, row) in report.results() {
                if program.name == name && row.failover == failover && row.runs > 0 {
                    rows.push(EarlierRow {
                        row,
                        command: &program.program.command,
                        requests: &program.requests,
                        has_request_kinds: report.fixed_runs.is_some(),
                        is_partial: report.is_partial(),
                    });
                }
            }
        }
        rows
    }

    pub(crate) fn harm(self) -> Option<StoredHarm<'a>> {
        let worst = self.row.worst.as_ref()?;
        Some(StoredHarm {
            worst,
            seeds: 1,
            has_other_traffic: true,
        })
    }

    fn fit(self, command: &str) -> BaselineFit {
        if program_file(self.command) != program_file(command) {
            BaselineFit::OtherProgram
        } else if self.is_partial || self.row.worst.is_none() {
            BaselineFit::Incomplete
        } else {
            BaselineFit::Whole
        }
    }

    /// Returns the failures of `row` that this one lacks, or whose assertions have grown.
    pub(crate) fn worse_failures<'b>(
        self,
        row: &'b FailoverResult,
        requests: &[String],
    ) -> Vec<WorseFailure<'b>>
    where
        'a: 'b,
    {
        let known = self.counterparts(&row.failures, true, requests);
        let pairs = row.failures.iter().zip(known);
        let worse = pairs.filter_map(|(failure, known)| match known {
            Some(known) => WorseFailure::grown(failure, known.assertion()?),
            None => Some(WorseFailure::new(failure)),
        });
        worse.collect()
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

    /// Returns, for each of `findings`, the same finding in this row. `requests` are the present kinds.
    fn counterparts(
        self,
        findings: &[TestFinding],
        is_failure: bool,
        requests: &[String],
    ) -> Vec<Option<&'a TestFinding>> {
        // A known failure whose request is gone stands for one failure at a new request with the
        // same command. A program that only renames a key then has no new failure.
        let mut orphans: Vec<&TestFinding> = self
            .findings(is_failure)
            .filter(|known| {
                !known.request_kind.is_empty() && !requests.contains(&known.request_kind)
            })
            .collect();

        let mut counterparts = Vec::new();
        for finding in findings {
            let mut counterpart = self
                .findings(is_failure)
                .find(|known| self.is_same(known, finding));
            if counterpart.is_none()
                && !self.requests.contains(&finding.request_kind)
                && let Some(index) = orphans.iter().position(|known| is_renamed(known, finding))
            {
                counterpart = Some(orphans.remove(index));
            }
            counterparts.push(counterpart);
        }
        counterparts
    }

    fn is_same(self, known: &TestFinding, finding: &TestFinding) -> bool {
        if self.row.result.is_none() {
            // Release `4180439` stored neither a result nor causes.
            known.check == finding.check
        } else if self.has_request_kinds && !finding.request_kind.is_empty() {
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
    let is_same_harm = known.check == finding.check
        && known.cause == finding.cause
        && names_request(known)
        && names_request(finding);

    command(known) == command(finding) && (is_same_harm || known.has_subject_of(finding))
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
            let known: Vec<_> = earlier
                .iter()
                .map(|row| row.counterparts(findings, is_failure, requests))
                .collect();
            for (index, finding) in findings.iter().enumerate() {
                let status = status_after(known.iter().map(|of_row| of_row[index].is_some()));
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

    /// Compares its harm and its failures with the `last` baseline. A merged or interrupted test has
    /// run no further seed.
    fn weigh_against(&mut self, last: EarlierRow<'_>, requests: &[String]) {
        let evidence = self.growth_evidence.take();
        let further = evidence
            .as_ref()
            .map_or(&[][..], |evidence| &evidence.further);

        if let Some(stored) = last.harm() {
            let comparable = evidence
                .as_ref()
                .map_or(&*self, |evidence| &evidence.comparable);
            self.harm_changes = comparable.harm_changes_since(stored, further);
        }
        // The runs that are missing may have the harm.
        if self.runs < last.row.runs.min(self.placements) {
            self.harm_changes.retain(|harm| harm.change.is_regression());
        }
        mark_regressions(&mut self.changes, &self.harm_changes);

        let worse = last.worse_failures(self, requests).into_iter();
        self.failure_growths = worse.map(|failure| failure.weigh(further)).collect();
        for growth in &self.failure_growths {
            if growth.status == HarmChangeStatus::Regressed && growth.messages.is_some() {
                let grown = self
                    .changes
                    .iter_mut()
                    .filter(|change| change.check == growth.check);
                grown.for_each(|change| change.status = change.status.min(Regressed));
            }
        }
    }
}

impl TestReport {
    /// Labels the failures, the doubts and the harm by comparing them with `earlier` reports, oldest
    /// first, and corrects the verdicts.
    pub fn compare_with(&mut self, earlier: &[TestReport]) {
        let Some(latest) = earlier.last() else {
            return;
        };
        self.baseline_model = Some(latest.model.clone()).filter(|model| model != MODEL);

        for program in &mut self.programs {
            for row in program.failovers.iter_mut().filter(|row| row.runs > 0) {
                let earlier_rows = EarlierRow::all(earlier, &program.name, row.failover);
                row.changes = row.changes_since(&earlier_rows, &program.requests);

                if let Some(last) = earlier_rows.last() {
                    row.baseline = Some(last.fit(&program.program.command));
                    row.weigh_against(*last, &program.requests);
                } else {
                    row.baseline = Some(BaselineFit::LacksRow);
                }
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
            command: "python3 app.py",
            has_request_kinds: true,
            is_partial: false,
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
    fn a_result_of_an_earlier_release_knows_a_failure_at_any_request() {
        let last = row("a", "");
        let released = EarlierRow {
            has_request_kinds: false,
            ..earlier(&last, &[])
        };
        assert_eq!(statuses(&row("a@INCR_x", ""), &[released], &[]), [Ongoing]);
    }

    #[test]
    fn a_program_is_known_by_its_script_or_its_executable() {
        let last = row("", "");
        for (before, now, expected) in [
            (
                "python3 app.py 0.2",
                "/opt/python3.12 -B ci/app.py 9",
                BaselineFit::Whole,
            ),
            ("./cache fast", "build/cache slow", BaselineFit::Whole),
            (
                "python3 app.py",
                "python3 other.py",
                BaselineFit::OtherProgram,
            ),
            ("./cache", "./jobs", BaselineFit::OtherProgram),
        ] {
            let earlier = EarlierRow {
                command: before,
                ..earlier(&last, &[])
            };
            assert_eq!(earlier.fit(now), expected, "{now}");
        }
    }
}
