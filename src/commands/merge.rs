//! `rebound merge`: the results of shards, put together.

use std::path::PathBuf;

use clap::Args;
use rebound_batch::compare::CompareReport;
use rebound_batch::stored::{Stored, combine};

use crate::arguments::baseline::Since;
use crate::arguments::ci::Formats;
use crate::arguments::stored::{find_scenario, unsupported, warn_if_other_model};
use crate::commands::compare::TableArgument;
use crate::commands::sweep::Over;
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::render::ci::Checked;

/// Arguments of `rebound merge`.
#[derive(Args)]
pub struct Arguments {
    /// The --resume files of the shards, in any order
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Write the merged checkpoint to this file
    #[arg(long, short, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    table: TableArgument,
    #[command(flatten)]
    since: Since,
    /// The formats for build servers.
    #[command(flatten)]
    formats: Formats,
}

/// Puts the results together and prints the report.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let formats = &arguments.formats;
    formats.probe()?;
    arguments.table.check(out)?;
    let mut checked = Checked::new("rebound merge", &arguments.files[0]);
    let ended = match combine(&arguments.files, arguments.out.as_deref(), &find_scenario) {
        Err(error) => Err(error.into()),
        Ok(Stored::Comparison(report)) => return compared(arguments, &report, out),
        Ok(Stored::Sweep(sweep)) => {
            warn_if_other_model("the result", &sweep.report.model);
            let earlier = arguments.since.earlier(&sweep.report.scenario);
            earlier.and_then(|earlier| {
                let over = Over::stored(&sweep, &earlier);
                over.print(&mut checked, out)?;
                Ok(over.exit(&arguments.since))
            })
        }
        Ok(_) => Err(unsupported()),
    };
    formats.finish(checked, ended, out)
}

fn compared(
    arguments: &Arguments,
    report: &CompareReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    if arguments.since.given() {
        return Err(Failure::usage(
            "--since and --exit-zero-on-findings are about findings, and a comparison has none",
        ));
    }
    warn_if_other_model("the result", &report.model);
    let summary = arguments.formats.summary_alone()?;
    arguments.table.print(report, &[], summary, out)
}
