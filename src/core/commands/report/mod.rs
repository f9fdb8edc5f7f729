//! `rebound report`: writes a self-contained HTML page from a JSON result or by running scenarios,
//! or an index of such pages.

mod browser;
mod file_name;
mod index;
mod redraw;
mod simulate;

use std::path::{Path, PathBuf};

use clap::Args;
use rebound_batch::baseline::{FindingWithStatus, check_scenario, follow};
use rebound_sim::results::FindingSignature;
use rebound_sim::scenario::escape;
use serde::Serialize;

use crate::arguments::baseline::findings_of;
use crate::arguments::input::{EXPECTED, ReportInput, read_input};
use crate::arguments::{
    JobsArgument, ModelOrServerArguments, ProgramArguments, ScenarioSource, SeedRange,
    TimeWindowArguments, TraceHashArgument, parse_seed_range, reject_configuration,
};
use crate::exit::{Exit, Failure};
use crate::interrupts::interrupted;
use crate::output::{Output, sanitize};
use crate::render::report::index::KIND;
use crate::render::report::{ReportDocument, page};
use crate::render::text::baseline;
use crate::writer;

/// Arguments of `rebound report`.
#[derive(Args)]
pub struct Arguments {
    /// A scenario to run, a JSON result (- for standard input), a folder of scenarios to check, or
    /// a folder of reports to index. Several scenarios are compared; several sweep results, oldest
    /// first, show which findings are new
    #[arg(required = true, value_name = "INPUT")]
    inputs: Vec<PathBuf>,
    /// Write the page to this file [default: a descriptive name in reports/out/]
    #[arg(long, short, alias = "html", value_name = "FILE")]
    out: Option<PathBuf>,
    /// Open the page in the browser that BROWSER names, or else in the system's
    #[arg(long)]
    open: bool,
    /// Run a scenario with this seed [default: 1]
    #[arg(long, allow_negative_numbers = true, value_name = "N")]
    seed: Option<u64>,
    /// Sweep the scenario over these seeds; B is excluded. random:N picks N fresh seeds
    #[arg(
        long,
        value_name = "A..B",
        value_parser = parse_seed_range,
        conflicts_with_all = ["seed", "from", "until"]
    )]
    seeds: Option<SeedRange>,
    #[command(flatten)]
    version: ModelOrServerArguments,
    /// Show the run under each of these server versions; with --seeds, compare them
    #[arg(
        long = "versions",
        value_name = "NAME,…",
        value_delimiter = ',',
        conflicts_with_all = ["version", "servers"]
    )]
    versions: Option<Vec<String>>,
    /// The scenario file for a run's JSON [default: the one with that name next to the JSON or in
    /// scenarios/]
    #[arg(long, value_name = "FILE", conflicts_with = "seeds")]
    scenario: Option<PathBuf>,
    #[command(flatten)]
    window: TimeWindowArguments,
    /// Find the root cause, as `rebound cause` does, and mark it in the diagram
    #[arg(long, conflicts_with_all = ["seeds", "versions"])]
    cause: bool,
    #[command(flatten)]
    jobs: JobsArgument,
    #[command(flatten)]
    programs: ProgramArguments,
    #[command(flatten)]
    trace: TraceHashArgument,
}

const DEFAULT_FOLDER: &str = "reports/out";

/// The output of `rebound report --format json`.
#[derive(Serialize)]
struct ReportCommandOutput<'a> {
    schema: &'a str,
    kind: &'a str,
    path: String,
    /// The status of each finding, if earlier reports were given.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    findings: Vec<FindingStatusEntry<'a>>,
}

/// A finding's status relative to earlier reports.
#[derive(Serialize)]
struct FindingStatusEntry<'a> {
    course: &'a str,
    #[serde(flatten)]
    same: &'a FindingSignature,
    runs: u64,
    of: u64,
    first_seed: &'a str,
}

impl<'a> From<&'a FindingWithStatus> for FindingStatusEntry<'a> {
    fn from(entry: &'a FindingWithStatus) -> FindingStatusEntry<'a> {
        FindingStatusEntry {
            course: entry.course.name(),
            same: &entry.same,
            runs: entry.seen.runs,
            of: entry.seen.of,
            first_seed: &entry.seen.seed,
        }
    }
}

/// Writes the page. The exit code is 0 even if the result on the page is flagged.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    if arguments.open && out.json_wanted() {
        return Err(Failure::usage(
            "--open launches a browser: leave it out with --format json",
        ));
    }

    if let [folder] = &arguments.inputs[..]
        && folder.is_dir()
        && let Some((path, page)) = index::build(arguments, folder)?
    {
        writer::write_report(&path, &page)?;
        return announce(arguments, KIND, &path, "", &[], out);
    }

    let (document, statuses) = read(arguments, out)?;
    let path = match &arguments.out {
        Some(path) => path.clone(),
        None => {
            let folder = Path::new(DEFAULT_FOLDER);
            std::fs::create_dir_all(folder).map_err(|error| {
                Failure::usage(format!("cannot make folder {DEFAULT_FOLDER}: {error}"))
            })?;
            folder.join(format!("{}.html", file_name::default_stem(&document)))
        }
    };
    writer::write_report(&path, page(&document, &statuses))?;

    if out.verbose()
        && !out.json_wanted()
        && let ReportDocument::OfPart(result) = &document
        && let Some(details) = result.details(out.view())
    {
        out.text(&details.text(out.view()))?;
    }

    let remark = document.no_diagram_reason().map_or(String::new(), |why| {
        format!(", without a diagram: {}", sanitize::message(why))
    });
    let kind = document.kind().name();
    let exit = announce(
        arguments,
        kind,
        &writer::written_path(&path),
        &remark,
        &statuses,
        out,
    )?;
    Ok(if interrupted() {
        Exit::Inconclusive
    } else {
        exit
    })
}

/// Prints the page's path, and opens the page for `--open`.
fn announce(
    arguments: &Arguments,
    kind: &str,
    path: &Path,
    remark: &str,
    statuses: &[FindingWithStatus],
    out: &mut Output,
) -> Result<Exit, Failure> {
    let shown = path.display().to_string();
    if out.json_wanted() {
        out.json(&ReportCommandOutput {
            schema: "rebound.report/1",
            kind,
            path: shown,
            findings: statuses.iter().map(FindingStatusEntry::from).collect(),
        })?;
    } else if out.quiet() {
        out.text(&format!("{}\n", sanitize::file_name(&shown)))?;
    } else {
        let since = baseline::section(statuses, &[]).text(out.view());
        out.text(&format!("wrote {}{remark}\n{since}", escape(&shown)))?;
    }
    if arguments.open {
        out.flush()?;
        browser::open(path)?;
    }
    Ok(Exit::Clean)
}

impl Arguments {
    /// Returns the first given option that controls how a scenario is run.
    fn run_option(&self) -> Option<&'static str> {
        first_given(&[
            ("--seed", self.seed.is_some()),
            ("--seeds", self.seeds.is_some()),
            ("--version", self.version.version.is_some()),
            ("--versions", self.versions.is_some()),
            ("a program", self.programs.is_given()),
            ("--jobs", self.jobs.is_given()),
            // With `--scenario`, it says how the finished run was started.
            (
                "--set",
                self.version.overrides.is_given() && self.scenario.is_none(),
            ),
        ])
    }

    /// Returns the first given option that controls a run's diagram.
    fn diagram_option(&self) -> Option<&'static str> {
        first_given(&[
            ("--scenario", self.scenario.is_some()),
            ("--from", self.window.from.is_some()),
            ("--until", self.window.until.is_some()),
        ])
    }
}

/// Returns the last result among the inputs, with the status of its findings relative to the
/// earlier ones. If the inputs are scenarios, it runs them.
fn read(
    arguments: &Arguments,
    out: &Output,
) -> Result<(ReportDocument, Vec<FindingWithStatus>), Failure> {
    let mut scenarios = Vec::new();
    let mut documents = Vec::new();
    for path in &arguments.inputs {
        let path = if path.is_dir() {
            path.clone()
        } else {
            match ScenarioSource::resolve(path)? {
                ScenarioSource::File(file) => file,
                ScenarioSource::StandardInput => path.clone(),
                ScenarioSource::BuiltIn(_) => {
                    scenarios.push(path.clone());
                    continue;
                }
            }
        };
        reject_configuration(&path)?;
        match read_input(&path, EXPECTED)? {
            ReportInput::Scenario => scenarios.push(path),
            ReportInput::Folder => {
                return Ok((simulate::check(arguments, &path, out)?, Vec::new()));
            }
            ReportInput::Document(document) => documents.push((path, document)),
        }
    }

    let Some((path, last)) = documents.pop() else {
        return Ok((simulate::run(arguments, scenarios, out)?, Vec::new()));
    };
    reject_run_options(arguments, &path, &scenarios)?;
    let statuses = if documents.is_empty() {
        Vec::new()
    } else {
        let now = findings_of(&last, &path)?;
        let earlier = documents
            .iter()
            .map(|(path, entry)| findings_of(entry, path))
            .collect::<Result<Vec<_>, Failure>>()?;
        check_scenario(&earlier, &now.scenario)?;
        follow(&earlier, &now)
    };
    Ok((add_diagram(arguments, &path, last, out)?, statuses))
}

/// Adds the diagram to a run's report, if the run can be repeated. Other documents are unchanged.
fn add_diagram(
    arguments: &Arguments,
    path: &Path,
    document: ReportDocument,
    out: &Output,
) -> Result<ReportDocument, Failure> {
    if let ReportDocument::Run(run) = document {
        let window = arguments.window.window()?;
        let named = arguments.scenario.as_deref();
        let title = format!("{}, seed {}", run.report.scenario, run.report.seed);
        let overrides = &arguments.version.overrides;
        let redraw = || redraw::redraw(*run, path, named, overrides, window);
        let drawn = out.with_spinner(&title, redraw)?;
        return Ok(ReportDocument::Run(Box::new(drawn)));
    }
    match arguments.diagram_option() {
        Some(option) => Err(Failure::usage(format!(
            "{option} applies to the diagram of a run, but {} is a report of `rebound {}`",
            path.display(),
            document.kind().name()
        ))),
        None => Ok(document),
    }
}

/// Rejects scenarios and run options next to a finished result.
fn reject_run_options(
    arguments: &Arguments,
    path: &Path,
    scenarios: &[PathBuf],
) -> Result<(), Failure> {
    let shown = path.display();
    if !scenarios.is_empty() {
        return Err(Failure::usage(format!(
            "{shown} is a report: expected only reports, or only scenario files"
        )));
    }
    match arguments.run_option() {
        Some(option) => Err(Failure::usage(format!(
            "{option} says how to run a scenario, but {shown} is the report of a finished run: \
             leave it out, or name the scenario"
        ))),
        None => Ok(()),
    }
}

/// Returns the name of the first option that is given.
fn first_given(options: &[(&'static str, bool)]) -> Option<&'static str> {
    options
        .iter()
        .find_map(|(option, given)| given.then_some(*option))
}
