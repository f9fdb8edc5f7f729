//! `rebound merge` for the shards of an audit or a test.

use std::path::{Path, PathBuf};

use rebound_batch::stored::RealJob;
use rebound_cli::arguments::stored::warn_if_other_model;
use rebound_cli::commands::merge::{Arguments, MISPLACED_ACCEPT};
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::Output;
use rebound_cli::render::ci::CiReport;
use rebound_real_jobs::audit::AuditReport;
use rebound_real_jobs::stored::{RealJobReport, combine};
use rebound_trial::judge::Objection;

use super::audit;
use super::test::{self, KnownFailures};

/// Combines the `shards` of `job`, and prints the result as that job's command does.
pub fn run(
    job: RealJob,
    shards: &[PathBuf],
    arguments: &Arguments,
    ci_report: &mut CiReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    match combine(job, shards, arguments.out.as_deref())? {
        RealJobReport::Test(_)
            if arguments.fail_on.owners().is_some() || arguments.keep.is_some() =>
        {
            Err(Failure::usage(
                "the shards of a test take no --keep or --fail-on",
            ))
        }
        RealJobReport::Test(report) => {
            let known =
                KnownFailures::load(&arguments.accept, &arguments.since, &report.deployment())?;
            test::print(*report, &known, ci_report, out)
        }
        RealJobReport::Audit(_) if arguments.accept.is_given() => {
            Err(Failure::usage(MISPLACED_ACCEPT))
        }
        RealJobReport::Audit(report) => print_audit(arguments, *report, ci_report, out),
    }
}

fn print_audit(
    arguments: &Arguments,
    mut report: AuditReport,
    ci_report: &mut CiReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    if arguments.since.has_earlier_reports() {
        return Err(Failure::usage(
            "--since is for sweeps: an audit compares with its --baseline",
        ));
    }
    if arguments.fail_on.owners().is_some() {
        return Err(Failure::usage(
            "--fail-on is for sweeps: an audit judges only the servers",
        ));
    }
    arguments.since.load(&report.server)?;
    warn_if_other_model("the result", &report.model);
    let folder = arguments.keep.as_deref();
    let folder = folder.unwrap_or(Path::new(audit::DEFAULT_FOLDER));
    let exit = audit::print(&mut report, Some(folder), ci_report, out)?;
    let is_excused =
        exit == Exit::Flagged && !Objection::NewFailure.fails(arguments.since.tolerance());
    Ok(if is_excused { Exit::Clean } else { exit })
}
