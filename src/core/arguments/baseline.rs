//! `--since` and `--exit-zero-on-findings`, which compare findings with earlier reports.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use rebound_batch::baseline::{FindingsOfReport, check_scenario};
use rebound_trial::judge::Tolerance;

use super::input::{ReportInput, read_input};
use crate::exit::Failure;
use crate::render::report::ReportDocument;

/// The baseline options of `sweep`, `test`, `drill` and `merge`.
#[derive(Args, Clone, Default)]
pub struct BaselineArguments {
    /// Fail only for what is new or worse than in these JSON results, oldest first
    #[arg(long, value_name = "FILE")]
    since: Vec<PathBuf>,
    /// Exit with 0 despite findings, unless --since shows that one is new or worse
    #[arg(
        long,
        value_name = "WHICH",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "all"
    )]
    exit_zero_on_findings: Option<ExitZeroOn>,
}

/// The findings that do not fail the command.
#[derive(Copy, Clone, Debug, PartialEq, Eq, ValueEnum)]
enum ExitZeroOn {
    /// All findings
    All,
}

impl BaselineArguments {
    /// Returns whether any of the options was given.
    pub fn is_given(&self) -> bool {
        !self.since.is_empty() || self.exit_zero_on_findings.is_some()
    }

    /// Returns whether `--since` was given.
    pub fn has_earlier_reports(&self) -> bool {
        !self.since.is_empty()
    }

    /// Returns the files of the `--since` reports, oldest first.
    pub fn files(&self) -> &[PathBuf] {
        &self.since
    }

    /// Returns the file of the latest `--since` report.
    pub fn latest_file(&self) -> Option<&Path> {
        self.since.last().map(PathBuf::as_path)
    }

    /// Reads the findings of the `--since` reports.
    ///
    /// # Errors
    /// If a file is not a run or sweep of `scenario`.
    pub fn load(&self, scenario: &str) -> Result<Vec<FindingsOfReport>, Failure> {
        let earlier = self.since.iter().map(|path| read_findings(path));
        let earlier = earlier.collect::<Result<Vec<_>, Failure>>()?;
        check_scenario(&earlier, scenario)?;
        Ok(earlier)
    }

    /// Returns the failures despite which the command passes. With a baseline, a new or worse one
    /// never does.
    pub fn tolerance(&self) -> Tolerance {
        if self.has_earlier_reports() {
            Tolerance::Known
        } else if self.exit_zero_on_findings == Some(ExitZeroOn::All) {
            Tolerance::All
        } else {
            Tolerance::None
        }
    }
}

fn read_findings(path: &Path) -> Result<FindingsOfReport, Failure> {
    let expected = "expected the output of `rebound sweep --format json`";
    let shown = path.display();
    let ReportInput::Document(document) = read_input(path, expected)? else {
        return Err(Failure::usage(format!(
            "{shown} is not a report: {expected}"
        )));
    };

    let findings = findings_of(&document, path)?;
    if findings.is_incomplete {
        return Err(Failure::usage(format!(
            "--since {shown}: that sweep was stopped before its last seed: expected a finished one"
        )));
    }
    Ok(findings)
}

/// Returns the findings of a run or a sweep. Any other document is an error.
pub fn findings_of(document: &ReportDocument, path: &Path) -> Result<FindingsOfReport, Failure> {
    match document {
        ReportDocument::Run(run) => Ok((&run.report).into()),
        ReportDocument::Sweep(report, _) => Ok(FindingsOfReport::of_sweep(report)),
        ReportDocument::SideBySide(_)
        | ReportDocument::Compare(_)
        | ReportDocument::Check(..)
        | ReportDocument::OfPart(_) => Err(Failure::usage(format!(
            "{} is a report of `rebound {}`: only runs and sweeps have findings to compare",
            path.display(),
            document.kind().name()
        ))),
    }
}
