//! `rebound merge`: combines the checkpoint files of a job that `--shard` split into one result.

use std::path::PathBuf;

use clap::Args;
use rebound_batch::compare::CompareReport;
use rebound_batch::files;
use rebound_batch::stored::{ReportFromCheckpoints, combine};

use crate::arguments::baseline::BaselineArguments;
use crate::arguments::ci::CiArguments;
use crate::arguments::stored::{find_scenario, warn_if_other_model};
use crate::arguments::{AcceptArgument, AdviceArgument, FailOnArgument};
use crate::commands::compare::TableFormatArgument;
use crate::commands::real::REAL_JOBS;
use crate::commands::sweep::FinishedSweep;
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::render::ci::CiReport;

/// The error for `--accept` with the shards of another job.
pub const MISPLACED_ACCEPT: &str = "--accept is for the shards of a test";

/// Arguments of `rebound merge`.
#[derive(Args)]
pub struct Arguments {
    /// The --resume files of the shards, in any order; a folder stands for its *.json files
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Write the merged checkpoint to this file
    #[arg(long, short, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Save the scenarios of an audit's findings in this folder [default: rebound-audit]
    #[arg(long, value_name = "DIR")]
    pub keep: Option<PathBuf>,
    #[command(flatten)]
    table: TableFormatArgument,
    #[command(flatten)]
    pub since: BaselineArguments,
    #[command(flatten)]
    pub fail_on: FailOnArgument,
    #[command(flatten)]
    advice: AdviceArgument,
    #[command(flatten)]
    pub accept: AcceptArgument,
    #[command(flatten)]
    formats: CiArguments,
}

/// Combines the shards, and prints the result as the command that made them does. An option that
/// does not apply to that command is an error.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let formats = &arguments.formats;
    arguments.table.check(out)?;
    let mut ci_report = CiReport::new("rebound merge", &arguments.files[0]);

    let merged = list_shards(arguments).and_then(|shards| {
        let sum = combine(&shards, arguments.out.as_deref(), &find_scenario)?;
        Ok((sum, shards))
    });
    // The order of the arms matters: each guard rejects an option for all the kinds below it.
    let outcome = match merged {
        Err(failure) => Err(failure),
        Ok((ReportFromCheckpoints::Unread(job), shards)) => REAL_JOBS
            .require(&shards[0].display().to_string())
            .and_then(|real| real.merge(job, &shards, arguments, &mut ci_report, out)),
        Ok(_) if arguments.accept.is_given() => Err(Failure::usage(MISPLACED_ACCEPT)),
        Ok(_) if arguments.keep.is_some() => Err(Failure::usage(
            "--keep is for the shards of an audit: the other jobs have no scenarios to save",
        )),
        Ok((ReportFromCheckpoints::Comparison(comparison), _)) => {
            return print_comparison(arguments, &comparison, out);
        }
        Ok((ReportFromCheckpoints::Sweep(sweep), _)) => {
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
