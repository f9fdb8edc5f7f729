//! `--accept` and `--since`, with which a test passes despite the failures that its user knows.

use std::path::PathBuf;

use itertools::Itertools;
use rebound_cli::arguments::AcceptArgument;
use rebound_cli::arguments::baseline::BaselineArguments;
use rebound_cli::arguments::baseline_recipe::offer_baseline;
use rebound_cli::arguments::input::{ReportInput, read_input};
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::print_warning;
use rebound_cli::render::report::ReportDocument;
use rebound_real_jobs::program_test::{FailoverResult, TestFinding, TestReport};
use rebound_sim::results::{CheckId, Verdict};
use rebound_trial::judge::{ReasonKind, TestAcceptance, verdict};

use crate::documents::RealDocument;

/// The values of both options, with the earlier results.
pub struct KnownFailures<'a> {
    pub(super) accepted: &'a [TestAcceptance],
    baseline: &'a BaselineArguments,
    pub(super) earlier: Vec<TestReport>,
    /// True if an option has chosen the number of runs.
    pub(super) has_own_size: bool,
}

/// Returns whether the program or its setup must change: the test has an instruction for the failure,
/// or the program itself repeats or drops its data.
fn needs_change(failure: &TestFinding) -> bool {
    let damages_data = matches!(
        failure.kind(),
        Some(
            ReasonKind::DroppedJob
                | ReasonKind::Check(CheckId::DuplicateWrite | CheckId::LostMessage)
        )
    );
    damages_data || !failure.remedies.is_empty()
}

impl<'a> KnownFailures<'a> {
    pub fn load(
        accept: &'a AcceptArgument,
        baseline: &'a BaselineArguments,
        deployment: &str,
    ) -> Result<Self, Failure> {
        Ok(KnownFailures {
            accepted: &accept.accept,
            baseline,
            earlier: load_tests(baseline, deployment)?,
            has_own_size: false,
        })
    }

    /// Returns the commands of a baseline, if nothing better remains for the failures of `report`.
    pub(super) fn baseline_offer(&self, report: &TestReport) -> Option<String> {
        let rows = report.results().map(|(_, row)| row);
        let mut flagged = rows.filter(|row| row.verdict == Verdict::Flagged);

        // A baseline must not be the answer to a regression, or to a loss of old data.
        let is_past_help = |row: &FailoverResult| {
            !row.has_regressed() && !row.loses_old_data() && !row.failures.iter().any(needs_change)
        };
        // No baseline lets a program pass that was not tested.
        let is_untested = report.programs.iter().any(|one| !one.untried.is_empty());
        if is_untested || !flagged.all(is_past_help) {
            return None;
        }

        let size = match report.extra_runs().filter(|_| self.has_own_size) {
            None => Vec::new(),
            Some(extra) => vec!["--extra-runs".to_owned(), extra.to_string()],
        };
        Some(offer_baseline(self.baseline, "test-baseline.json", &size))
    }

    /// Marks the known failures in `report`, and returns its exit code.
    pub(super) fn apply(&self, report: &mut TestReport) -> Exit {
        let is_not_run = |failover| {
            report
                .results()
                .all(|(_, result)| result.failover != failover)
        };
        let values = self
            .accepted
            .iter()
            .filter_map(TestAcceptance::failure)
            .filter(|value| is_not_run(value.failover))
            .join(",");
        if !values.is_empty() {
            print_warning(&format!(
                "--accept {values} has no effect, because the test does not run that failover"
            ));
        }

        report.accept(self.accepted);
        report.compare_with(&self.earlier);
        verdict(report.objections(), self.baseline.tolerance()).into()
    }
}

/// Reads the `--since` reports, which must be tests of `deployment`.
fn load_tests(baseline: &BaselineArguments, deployment: &str) -> Result<Vec<TestReport>, Failure> {
    let expected = "expected the output of `rebound test --format json`";
    let read = |path: &PathBuf| {
        if let ReportInput::Document(ReportDocument::OfPart(document)) = read_input(path, expected)?
            && let Some(report) = RealDocument::into_test(document)
            && report.deployment() == deployment
        {
            return Ok(report);
        }
        Err(Failure::usage(format!(
            "--since {}: {expected} in {deployment} mode",
            path.display()
        )))
    };
    baseline.files().iter().map(read).collect()
}
