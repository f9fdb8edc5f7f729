//! What has become of findings since earlier reports, in words.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use rebound_batch::across::{Course, Followed, Sightings, are_of, follow};
use rebound_sim::results::SweepReport;

use super::input::{ReportInput, read_input};
use crate::exit::Failure;
use crate::render::report::Document;

/// The options of commands that judge a sweep.
#[derive(Args, Clone)]
pub struct BaselineArguments {
    /// Label findings as new or known, compared with these JSON sweep results, oldest first
    #[arg(long, value_name = "FILE")]
    since: Vec<PathBuf>,
    /// Exit with 0 despite findings; with =known, only if none is new or regressed
    #[arg(
        long,
        value_name = "WHICH",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "all"
    )]
    exit_zero_on_findings: Option<ExitZeroOn>,
}

/// Findings that are no failure.
#[derive(Copy, Clone, Debug, PartialEq, Eq, ValueEnum)]
enum ExitZeroOn {
    /// All of them.
    All,
    /// Those that the last report has, too.
    Known,
}

impl BaselineArguments {
    /// Whether anything is asked for.
    pub fn is_given(&self) -> bool {
        !self.since.is_empty() || self.exit_zero_on_findings.is_some()
    }

    /// Reads the earlier reports, which are to be of this scenario.
    ///
    /// # Errors
    /// If one is not, a file has no findings to follow, or there is nothing that could be known.
    pub fn load(&self, scenario: &str) -> Result<Vec<Sightings>, Failure> {
        if self.exit_zero_on_findings == Some(ExitZeroOn::Known) && self.since.is_empty() {
            return Err(Failure::usage(
                "--exit-zero-on-findings=known: expected --since FILE, which says what is known",
            ));
        }
        let earlier = self.since.iter().map(|path| read_findings(path));
        let earlier = earlier.collect::<Result<Vec<_>, Failure>>()?;
        are_of(&earlier, scenario)?;
        Ok(earlier)
    }

    /// Whether what was found is a failure.
    pub fn fails(&self, statuses: &[Followed]) -> bool {
        let is_new = |finding: &Followed| matches!(finding.course, Course::New | Course::Regressed);
        match self.exit_zero_on_findings {
            None => true,
            Some(ExitZeroOn::All) => false,
            Some(ExitZeroOn::Known) => statuses.iter().any(is_new),
        }
    }
}

/// What has become of a sweep's findings; nothing if there is no earlier report.
pub fn classify(earlier: &[Sightings], report: &SweepReport) -> Vec<Followed> {
    match earlier {
        [] => Vec::new(),
        earlier => follow(earlier, &report.into()),
    }
}

fn read_findings(path: &Path) -> Result<Sightings, Failure> {
    match read_input(path)? {
        ReportInput::Document(document) => findings_of(&document, path),
        ReportInput::Scenario | ReportInput::Folder => Err(Failure::usage(format!(
            "{} is no report: expected what `rebound sweep --format json` printed",
            path.display()
        ))),
    }
}

/// The findings of a report.
///
/// # Errors
/// If it is of something else than a run or a sweep.
pub fn findings_of(document: &Document, path: &Path) -> Result<Sightings, Failure> {
    match document {
        Document::Run(run) => Ok((&run.report).into()),
        Document::Sweep(report) => Ok((&**report).into()),
        Document::Beside(_) | Document::Compare(_) | Document::Check(_) => {
            Err(Failure::usage(format!(
                "{} is a report of `rebound {}`: findings are followed through runs and sweeps",
                path.display(),
                document.kind().name()
            )))
        }
    }
}
