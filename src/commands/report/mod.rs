//! `rebound report`: one self-contained page of a run, a sweep, a comparison or a check, from JSON
//! that another command wrote or by running scenarios itself; or a list of such pages.

mod browser;
mod file_name;
mod index;
mod redraw;
mod simulate;

use std::path::{Path, PathBuf};

use clap::Args;
use rebound_batch::across::{Followed, are_of, follow};
use rebound_sim::results::Same;
use rebound_sim::scenario::plain;
use serde::Serialize;

use crate::arguments::baseline::of_document;
use crate::arguments::input::{Found, find};
use crate::arguments::{Jobs, SeedRange, Source, TargetArguments, WindowArguments, seed_range};
use crate::exit::{Exit, Failure};
use crate::output::{Output, sanitize};
use crate::render::report::index::KIND;
use crate::render::report::{Document, page};
use crate::render::text::baseline;
use rebound_batch::files;

/// Arguments of `rebound report`.
#[derive(Args)]
pub struct Arguments {
    /// A scenario to run, a JSON result (- for standard input), a folder of scenarios to check, or
    /// a folder of reports to index. Several scenarios are compared; several sweep results, oldest
    /// first, show which findings are new
    #[arg(required = true, value_name = "INPUT")]
    inputs: Vec<PathBuf>,
    /// Where to write the page [default: a descriptive name in reports/out/]
    #[arg(long, value_name = "FILE")]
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
        value_parser = seed_range,
        conflicts_with_all = ["seed", "from", "until"]
    )]
    seeds: Option<SeedRange>,
    #[command(flatten)]
    behaviour: TargetArguments,
    /// Show the run under each of these server versions; with --seeds, compare them
    #[arg(
        long,
        value_name = "NAME,…",
        alias = "behaviors",
        value_delimiter = ',',
        conflicts_with_all = ["behaviour", "servers"]
    )]
    behaviours: Option<Vec<String>>,
    /// The scenario file for a run's JSON [default: the one with that name next to the JSON or in
    /// scenarios/]
    #[arg(long, value_name = "FILE", conflicts_with = "seeds")]
    scenario: Option<PathBuf>,
    #[command(flatten)]
    window: WindowArguments,
    /// Find the root cause, as `rebound cause` does, and mark it in the diagram
    #[arg(long, conflicts_with_all = ["seeds", "behaviours"])]
    cause: bool,
    #[command(flatten)]
    jobs: Jobs,
}

/// Where pages go if nothing else is said.
const FOLDER: &str = "reports/out";

/// The answer of `rebound report --format json`.
#[derive(Serialize)]
struct Written<'a> {
    schema: &'a str,
    kind: &'a str,
    path: String,
    /// What has become of findings since earlier reports, if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    findings: Vec<Told<'a>>,
}

/// What has become of a finding.
#[derive(Serialize)]
struct Told<'a> {
    course: &'a str,
    #[serde(flatten)]
    same: &'a Same,
    runs: u64,
    of: u64,
    first_seed: &'a str,
}

impl<'a> From<&'a Followed> for Told<'a> {
    fn from(one: &'a Followed) -> Told<'a> {
        Told {
            course: one.course.name(),
            same: &one.same,
            runs: one.seen.runs,
            of: one.seen.of,
            first_seed: &one.seen.seed,
        }
    }
}

/// Makes the page. What it is of may be flagged: that is no failure of the page.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    if arguments.open && out.json_wanted() {
        return Err(Failure::usage(
            "--open launches a browser: leave it out with --format json",
        ));
    }
    if let [folder] = &arguments.inputs[..]
        && folder.is_dir()
        && let Some((path, page)) = index::of(arguments, folder)?
    {
        files::write(&path, page.as_bytes())?;
        return tell(arguments, KIND, &path, "", &[], out);
    }
    if let Some(path) = &arguments.out {
        files::probe(path)?;
    }
    let (document, followed) = read(arguments, out)?;
    let path = match &arguments.out {
        Some(path) => path.clone(),
        None => {
            let folder = Path::new(FOLDER);
            std::fs::create_dir_all(folder)
                .map_err(|error| Failure::usage(format!("cannot make folder {FOLDER}: {error}")))?;
            folder.join(format!("{}.html", file_name::of(&document)))
        }
    };
    files::write(&path, page(&document, &followed).as_bytes())?;
    let without = document.not_drawn().map_or(String::new(), |why| {
        format!(", without a diagram: {}", sanitize::message(why))
    });
    let kind = document.kind().name();
    tell(arguments, kind, &path, &without, &followed, out)
}

/// Says where the page is, and opens it if that is wanted.
fn tell(
    arguments: &Arguments,
    kind: &str,
    path: &Path,
    without: &str,
    followed: &[Followed],
    out: &mut Output,
) -> Result<Exit, Failure> {
    let shown = path.display().to_string();
    if out.json_wanted() {
        out.json(&Written {
            schema: "rebound.report/1",
            kind,
            path: shown,
            findings: followed.iter().map(Told::from).collect(),
        })?;
    } else if out.quiet() {
        out.text(&format!("{shown}\n"))?;
    } else {
        let since = baseline::text(followed);
        out.text(&format!("wrote {}{without}\n{since}", plain(&shown)))?;
    }
    if arguments.open {
        out.flush()?;
        browser::open(path)?;
    }
    Ok(Exit::Clean)
}

impl Arguments {
    /// The first option that says how a scenario is to be run.
    fn about_runs(&self) -> Option<&'static str> {
        let options = [
            ("--seed", self.seed.is_some()),
            ("--seeds", self.seeds.is_some()),
            ("--behaviour", self.behaviour.behaviour.is_some()),
            ("--behaviours", self.behaviours.is_some()),
            ("--jobs", self.jobs.given()),
        ];
        let given = options.into_iter().find(|(_, given)| *given);
        given.map(|(option, _)| option)
    }

    /// The first option that says how a run is to be drawn.
    fn about_diagrams(&self) -> Option<&'static str> {
        let options = [
            ("--scenario", self.scenario.is_some()),
            ("--from", self.window.from.is_some()),
            ("--until", self.window.until.is_some()),
        ];
        let given = options.into_iter().find(|(_, given)| *given);
        given.map(|(option, _)| option)
    }
}

/// The last document among the inputs, or what comes of running them, and what has become of its
/// findings since the documents before.
fn read(arguments: &Arguments, out: &Output) -> Result<(Document, Vec<Followed>), Failure> {
    let mut scenarios = Vec::new();
    let mut documents = Vec::new();
    for path in &arguments.inputs {
        let path = if path == Path::new("-") || path.is_dir() {
            path.clone()
        } else {
            match Source::resolve(path)? {
                Source::File(file) => file,
                Source::BuiltIn(_) => {
                    scenarios.push(path.clone());
                    continue;
                }
            }
        };
        match find(&path)? {
            Found::Scenario => scenarios.push(path),
            Found::Folder => return Ok((simulate::check(arguments, &path, out)?, Vec::new())),
            Found::Document(document) => documents.push((path, document)),
        }
    }
    let Some((path, last)) = documents.pop() else {
        return Ok((simulate::run(arguments, scenarios, out)?, Vec::new()));
    };
    alone(arguments, &path, &scenarios)?;
    let followed = if documents.is_empty() {
        Vec::new()
    } else {
        let now = of_document(&last, &path)?;
        let earlier = documents.iter();
        let earlier = earlier.map(|(path, one)| of_document(one, path));
        let earlier = earlier.collect::<Result<Vec<_>, Failure>>()?;
        are_of(&earlier, now.scenario())?;
        follow(&earlier, &now)
    };
    Ok((drawn(arguments, &path, last, out)?, followed))
}

/// A run's report with the run's picture, if it can be made; anything else as it is.
fn drawn(
    arguments: &Arguments,
    path: &Path,
    document: Document,
    out: &Output,
) -> Result<Document, Failure> {
    let kind = document.kind();
    match document {
        Document::Run(run) => {
            let window = arguments.window.window()?;
            let named = arguments.scenario.as_deref();
            let title = format!("{}, seed {}", run.report.scenario, run.report.seed);
            let drawn =
                out.with_spinner(&title, || redraw::again(run.report, path, named, window))?;
            Ok(Document::Run(Box::new(drawn)))
        }
        Document::Beside(_) | Document::Sweep(_) | Document::Compare(_) | Document::Check(_) => {
            match arguments.about_diagrams() {
                Some(option) => Err(Failure::usage(format!(
                    "{option} applies to the diagram of a run, but {} is a report of `rebound {}`",
                    path.display(),
                    kind.name()
                ))),
                None => Ok(document),
            }
        }
    }
}

/// A finished report cannot be run differently, and is a page of its own.
fn alone(arguments: &Arguments, path: &Path, scenarios: &[PathBuf]) -> Result<(), Failure> {
    let shown = path.display();
    if !scenarios.is_empty() {
        return Err(Failure::usage(format!(
            "{shown} is a report: expected only reports, or only scenario files"
        )));
    }
    match arguments.about_runs() {
        Some(option) => Err(Failure::usage(format!(
            "{option} says how to run a scenario, but {shown} is the report of a finished run: \
             leave it out, or name the scenario"
        ))),
        None => Ok(()),
    }
}
