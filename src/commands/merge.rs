//! `rebound merge`: combines the checkpoint files of a job that `--shard` split into one result.

use std::path::{Path, PathBuf};

use clap::Args;
use rebound_batch::audit::AuditReport;
use rebound_batch::compare::CompareReport;
use rebound_batch::files;
use rebound_batch::stored::{ReportFromCheckpoints, combine};
use rebound_trial::judge::Objection;

use crate::arguments::baseline::BaselineArguments;
use crate::arguments::ci::CiArguments;
use crate::arguments::stored::{find_scenario, warn_if_other_model};
use crate::arguments::{AdviceArgument, FailOnArgument};
use crate::commands::audit;
use crate::commands::compare::TableFormatArgument;
use crate::commands::sweep::FinishedSweep;
use crate::commands::test::{AcceptArgument, KnownFailures};
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::render::ci::CiReport;

/// Arguments of `rebound merge`.
#[derive(Args)]
pub struct Arguments {
    /// The --resume files of the shards, in any order; a folder stands for its *.json files
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Write the merged checkpoint to this file
    #[arg(long, short, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Save the scenarios of an audit's findings in this folder [default: rebound-audit]
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    #[command(flatten)]
    table: TableFormatArgument,
    #[command(flatten)]
    since: BaselineArguments,
    #[command(flatten)]
    fail_on: FailOnArgument,
    #[command(flatten)]
    advice: AdviceArgument,
    #[command(flatten)]
    accept: AcceptArgument,
    #[command(flatten)]
    formats: CiArguments,
}

/// Combines the shards, and prints the result as the command that made them does. An option that
/// does not apply to that command is an error.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let formats = &arguments.formats;
    arguments.table.check(out)?;
    let mut ci_report = CiReport::new("rebound merge", &arguments.files[0]);

    let merged = list_shards(arguments)
        .and_then(|shards| Ok(combine(&shards, arguments.out.as_deref(), &find_scenario)?));
    // The order of the arms matters: each guard rejects an option for all the kinds below it.
    let outcome = match merged {
        Err(failure) => Err(failure),
        Ok(ReportFromCheckpoints::Test(_))
            if arguments.fail_on.owners().is_some() || arguments.keep.is_some() =>
        {
            Err(Failure::usage(
                "the shards of a test take no --keep or --fail-on",
            ))
        }
        Ok(ReportFromCheckpoints::Test(report)) => {
            KnownFailures::load(&arguments.accept, &arguments.since, &report.deployment())
                .and_then(|known| super::test::print(*report, &known, &mut ci_report, out))
        }
        Ok(_) if arguments.accept.is_given() => {
            Err(Failure::usage("--accept is for the shards of a test"))
        }
        Ok(ReportFromCheckpoints::Audit(report)) => {
            print_audit(arguments, *report, &mut ci_report, out)
        }
        Ok(_) if arguments.keep.is_some() => Err(Failure::usage(
            "--keep is for the shards of an audit: the other jobs have no scenarios to save",
        )),
        Ok(ReportFromCheckpoints::Comparison(comparison)) => {
            return print_comparison(arguments, &comparison, out);
        }
        Ok(ReportFromCheckpoints::Sweep(sweep)) => {
            warn_if_other_model("the result", &sweep.report.model);
            let earlier = arguments.since.load(&sweep.report.scenario);
            earlier.and_then(|earlier| {
                let plan = sweep.plan.as_ref();
                let mut finished =
                    FinishedSweep::new(plan, sweep.version, &sweep.seeds, &sweep.report, &earlier);
                finished.fail_on = arguments.fail_on.owners();
                let finished = finished.with_growths(&earlier)?;
                let wants_fix = arguments.advice.is_wanted(out, formats.is_given());
                finished.print(wants_fix, &mut ci_report, out)?;
                Ok(finished.exit(&arguments.since))
            })
        }
    };

    formats.finish(ci_report, outcome, out)
}

/// Replaces each folder with its JSON files, except the output of an earlier merge.
fn list_shards(arguments: &Arguments) -> Result<Vec<PathBuf>, Failure> {
    let mut shards = Vec::new();
    for path in &arguments.files {
        if !path.is_dir() {
            shards.push(path.clone());
            continue;
        }
        let mut found = files::list(path, &["json"])?;
        if let Some(out) = &arguments.out {
            found.retain(|file| !files::are_same(file, out));
        }
        if found.is_empty() {
            return Err(Failure::usage(format!(
                "cannot merge {}: the folder has no *.json file",
                path.display()
            )));
        }
        shards.extend(found);
    }
    Ok(shards)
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

fn print_comparison(
    arguments: &Arguments,
    comparison: &CompareReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    if arguments.since.is_given() || arguments.fail_on.owners().is_some() {
        return Err(Failure::usage(
            "--fail-on, --since and --exit-zero-on-findings are about findings, and a comparison has none",
        ));
    }
    warn_if_other_model("the result", &comparison.model);
    let summary = arguments.formats.summary_only()?;
    arguments.table.print(comparison, &[], None, summary, out)
}
