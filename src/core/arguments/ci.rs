//! The options that write results in formats for CI systems.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use clap::Args;

use crate::exit::{Exit, Failure};
use crate::output::{Output, print_message};
use crate::render::ci::{CiReport, annotations, junit, sarif, summary};
use crate::writer::{self, OutputKind};
use rebound_batch::files;

/// `--summary`, the only CI option that `compare` has.
#[derive(Args, Clone, Default)]
#[command(next_help_heading = "For CI")]
pub struct CiSummaryArgument {
    /// Write a summary in Markdown; it is appended if FILE is what GITHUB_STEP_SUMMARY names
    #[arg(long, value_name = "FILE")]
    summary: Option<PathBuf>,
}

/// The options that select CI formats.
#[derive(Args, Clone, Default)]
#[command(next_help_heading = "For CI")]
pub struct CiArguments {
    /// Write the results as JUnit XML
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Write problems as SARIF 2.1.0
    #[arg(long, value_name = "FILE")]
    sarif: Option<PathBuf>,
    /// Write the results as an HTML report
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    #[command(flatten)]
    summary: CiSummaryArgument,
    /// Print problems as GitHub annotations, on standard error
    #[arg(long)]
    annotations: bool,
}

impl CiSummaryArgument {
    /// Writes the summary. `text` is called only if `--summary` was given.
    pub fn write(&self, text: impl FnOnce() -> String) -> Result<(), Failure> {
        let Some(path) = self.summary.as_deref() else {
            return Ok(());
        };
        let text = summary::truncate(text());
        if is_step_summary(path) {
            return append(path, &text);
        }
        writer::write_report(path, text)
    }
}

impl CiArguments {
    /// Returns whether any format was requested.
    pub fn is_given(&self) -> bool {
        self.output_files().next().is_some() || self.annotations
    }

    /// Returns whether `--html` was given.
    pub fn has_page(&self) -> bool {
        self.html.is_some()
    }

    /// Returns `--summary`, or an error if another format was requested: a comparison has no
    /// verdict to put in one.
    pub fn summary_only(&self) -> Result<&CiSummaryArgument, Failure> {
        let other = self
            .output_files()
            .find(|(option, _)| *option != "--summary");
        let other = other.map(|(option, _)| option);
        match other.or(self.annotations.then_some("--annotations")) {
            None => Ok(&self.summary),
            Some(option) => Err(Failure::usage(format!(
                "{option}: a comparison has no verdict; expected only --summary"
            ))),
        }
    }

    /// Returns each output file with its option.
    fn output_files(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        [
            ("--junit", &self.junit),
            ("--sarif", &self.sarif),
            ("--html", &self.html),
            ("--summary", &self.summary.summary),
        ]
        .into_iter()
        .filter_map(|(option, path)| Some((option, path.as_deref()?)))
    }

    /// Writes the requested formats and passes `outcome` on. If the command failed, the failure is
    /// reported as a case.
    ///
    /// The command's own failure takes precedence over a failure to write.
    pub fn finish(
        &self,
        mut ci_report: CiReport,
        outcome: Result<Exit, Failure>,
        out: &mut Output,
    ) -> Result<Exit, Failure> {
        if !self.is_given() {
            return outcome;
        }

        let explained = ci_report.explain_problems();
        let outcome = outcome.and_then(|exit| explained.map(|()| exit));
        if let Err(failure) = &outcome {
            ci_report.record_failure(failure);
        }

        // Flush first, so that annotations follow the results in a terminal or a log.
        let flushed = out.flush();
        let written = self.write(&ci_report);
        let finished = flushed.and(written);

        // Only one failure can be returned, so the other is printed here.
        if outcome.is_err()
            && let Err(write_failure) = &finished
        {
            print_message(&write_failure.message);
        }
        outcome.and_then(|exit| finished.map(|()| exit))
    }

    /// Tries every format, even after one has failed, and returns the first error.
    fn write(&self, ci_report: &CiReport) -> Result<(), Failure> {
        let junit = self.junit.as_deref().map_or(Ok(()), |path| {
            writer::write_report(path, junit::document(ci_report)?)
        });
        let sarif = self.sarif.as_deref().map_or(Ok(()), |path| {
            writer::write_json(path, OutputKind::Report, &sarif::log(ci_report))
        });
        let html = match (&self.html, &ci_report.page) {
            (Some(path), Some(page)) => writer::write_report(path, page()),
            // A command that failed early has no page.
            (Some(_), None) | (None, _) => Ok(()),
        };
        let summary = self.summary.write(|| summary::render(ci_report));
        if self.annotations {
            let lines = annotations::lines(ci_report);
            // A closed standard error is ignored.
            let _ = std::io::stderr().write_all(lines.as_bytes());
        }
        junit.and(sarif).and(html).and(summary)
    }
}

/// Returns whether `path` is the job summary of a GitHub runner, which other commands also append
/// to.
pub(super) fn is_step_summary(path: &Path) -> bool {
    let summary = std::env::var_os("GITHUB_STEP_SUMMARY").unwrap_or_default();
    let is_named = !summary.is_empty() && files::are_same(Path::new(&summary), path);
    is_named && !files::is_written_in_place(path)
}

pub(super) fn open_for_append(path: &Path) -> Result<File, Failure> {
    File::options()
        .append(true)
        .create(true)
        .open(path)
        .map_err(|error| {
            let error = std::io::Error::from(error.kind());
            Failure::usage(format!("cannot write {}: {error}", path.display()))
        })
}

fn append(path: &Path, text: &str) -> Result<(), Failure> {
    open_for_append(path)?
        .write_all(text.as_bytes())
        .map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))
}
