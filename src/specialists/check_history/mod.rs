//! `rebound check-history`: checks recorded histories for linearizability.

mod report;
mod text;

use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::TypedValueParser;
use itertools::Itertools;
use rebound_batch::files;
use rebound_history::{History, HistoryDataType, HistoryParseOptions};

pub use self::report::HistoriesReport;
use self::report::{HistoryReport, HistoryVerdict};
use rebound_cli::arguments::one_of;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::{Output, print_message};
use rebound_cli::render::text::format::count;

/// Arguments of `rebound check-history`.
#[derive(Args)]
pub struct Arguments {
    /// Histories, as Jepsen EDN or as lines of a Jepsen log
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// The data type that the operations act on [default: guessed from their names]
    #[arg(long, value_name = "OBJECT", value_parser = object_parser())]
    model: Option<HistoryDataType>,
    /// The initial value of each register, in EDN [default: nil]
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    initial: Option<String>,
}

fn object_parser() -> impl TypedValueParser<Value = HistoryDataType> {
    one_of(HistoryDataType::ALL, |object| object.name().into())
}

/// Checks each history. All files are parsed first, so that an invalid one fails early.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let reading = HistoryParseOptions {
        object: arguments.model,
        initial: arguments.initial.clone(),
    };
    let histories = arguments.files.iter().map(|path| read(path, &reading));
    let histories: Vec<History> = histories.try_collect()?;
    let title = count(histories.len() as u64, "history file");
    let judged = (arguments.files.iter().zip(&histories))
        .map(|(path, history)| HistoryReport::new(path, history, &reading));
    let reports = out.with_spinner(&title, || judged.collect());
    let report = HistoriesReport::new(reports);
    out.report(&report, |out| text::text(out, &report))?;
    Ok(exit(&report))
}

fn read(path: &Path, reading: &HistoryParseOptions) -> Result<History, Failure> {
    let text = files::read_text(path)?;
    History::read(&text, reading)
        .map_err(|error| Failure::of_input(format!("{}: {error}", path.display())))
}

fn exit(report: &HistoriesReport) -> Exit {
    let any = |verdict| {
        let mut all = report.histories.iter();
        all.any(|history| history.verdict == verdict)
    };
    if report.histories.iter().all(HistoryReport::is_empty) {
        print_message("nothing to check: there is no operation that took effect in any history");
        return Exit::NothingRan;
    }
    if any(HistoryVerdict::NotLinearizable) {
        Exit::Flagged
    } else if any(HistoryVerdict::Undecided) {
        Exit::Inconclusive
    } else {
        Exit::Clean
    }
}
