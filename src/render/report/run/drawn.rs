//! The picture of a run: taken while it runs or, for a run that was reported before, by running
//! it again.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_batch::CauseReport;
use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_sim::client::ClientId;
use rebound_sim::results::RunReport;
use rebound_sim::trace::{Record, Sending, Sink, Wants};
use rebound_view::{Painter, Picture, Window};

use super::logs::ServerLogs;
use crate::arguments::{WindowArguments, behaviour_named, load};
use crate::commands::run;
use crate::exit::Failure;
use crate::library::BuiltIn;
use crate::render::diagram::{self, FirstTroubled};
use rebound_batch::verify::Case;

/// A run's report, and what can be shown of it.
pub struct Drawn {
    /// The report.
    pub report: RunReport,
    /// What its scenario adds, or why that is not known.
    pub shown: Result<Shown, String>,
    /// Why it shows what it shows, if that was asked for.
    pub cause: Option<CauseReport>,
}

/// What is shown of a run whose scenario is at hand.
pub struct Shown {
    /// What the scenario is about, in its author's words.
    pub description: Option<String>,
    /// Where it comes from.
    pub source: Option<String>,
    /// Warnings about the scenario and its presets.
    pub warnings: Vec<String>,
    /// The story of the client that met the worst.
    pub story: Story,
    /// The whole run.
    pub picture: Picture,
    /// The logs of real servers.
    pub logs: ServerLogs,
}

/// What one client met.
pub struct Story {
    /// The client, if there is one to whom anything happened.
    pub client: Option<String>,
    /// The picture, as `rebound replay --format svg` draws it.
    pub svg: String,
    /// Whether it has too many columns to stand beside a text.
    pub wide: bool,
}

/// The part of the run's time that is drawn.
///
/// # Errors
/// If there is nothing in it.
pub fn window(arguments: WindowArguments) -> Result<Window, Failure> {
    let (from, _) = arguments.times()?;
    Ok(Window {
        from: from.nanos(),
        until: arguments.until.map(Duration::as_nanos),
    })
}

/// Makes the run of `case` and draws it.
///
/// # Errors
/// If the model panics.
pub fn draw(case: &Case, window: Window) -> Result<Drawn, Failure> {
    let mut painter = Painter::new(&case.plan, case.behaviour, window);
    let mut troubled = FirstTroubled::default();
    let mut logs = ServerLogs::default();
    let mut log = |at, host, text: &str| logs.push(case.names(), at, host, text);
    let report = case.run(&mut Both(&mut painter, &mut troubled, &mut log))?;
    let worst = report.worst_first();
    let worst = worst.iter().find_map(|finding| finding.client_id());
    let client = worst.or_else(|| troubled.client(case));
    let written = |field: &str| case.plan.written[field].as_str().map(str::to_owned);
    let shown = Shown {
        description: written("description"),
        source: written("source"),
        warnings: run::warnings(case, None, &report),
        story: story(case, client, &report)?,
        picture: with_main_finding(case, painter.finish(&report), &report)?,
        logs,
    };
    Ok(Drawn {
        report,
        shown: Ok(shown),
        cause: None,
    })
}

/// Returns `picture`, or a later part of the run if `picture` is full before the main finding.
fn with_main_finding(
    case: &Case,
    picture: Picture,
    report: &RunReport,
) -> Result<Picture, Failure> {
    let Window { from, until } = picture.window;
    let main = report
        .worst_first()
        .first()
        .map(|finding| finding.shows_at());
    let last_event = |picture: &Picture| picture.events.since_last.iter().sum::<u64>();
    let last = last_event(&picture);
    let Some(main) = main else {
        return Ok(picture);
    };
    let is_whole_run = from == 0 && until.is_none();
    if !is_whole_run || picture.left_out == 0 || main <= last {
        return Ok(picture);
    }
    // The first picture shows how much time fits. A third of that leads up to the finding. If the
    // events are denser there, the picture starts at the finding.
    let mut picture = picture;
    for lead in [last / 3, 0] {
        let from = main - lead;
        let mut painter = Painter::new(&case.plan, case.behaviour, Window { from, until });
        let report = case.run(&mut painter)?;
        picture = painter.finish(&report);
        if picture.left_out == 0 || last_event(&picture) >= main {
            break;
        }
    }
    Ok(picture)
}

/// The story of `client` in a run of `case` that was reported so.
///
/// # Errors
/// If the model panics.
pub fn story(case: &Case, client: Option<ClientId>, report: &RunReport) -> Result<Story, Failure> {
    let (svg, columns) = diagram::story(case, client, report, STORY_ROWS)?;
    Ok(Story {
        client: client.map(|client| case.names().client(client)),
        svg,
        wide: columns > 3,
    })
}

/// Rows of a story's picture: more are looked at in the diagram of the whole run.
const STORY_ROWS: usize = 60;

/// Two sinks of one run, and a receiver for its log lines.
struct Both<'a>(
    &'a mut Painter,
    &'a mut FirstTroubled,
    &'a mut dyn FnMut(Time, HostId, &str),
);

impl Sink for Both<'_> {
    fn wants(&self) -> Wants {
        self.0.wants().max(self.1.wants())
    }

    fn record(&mut self, record: &Record) {
        self.0.record(record);
        self.1.record(record);
    }

    fn sent(&mut self, sending: &Sending) {
        self.0.sent(sending);
    }

    fn log(&mut self, at: Time, host: HostId, line: &str) {
        self.2(at, host, line);
    }
}

/// Draws a run that was reported before, if its scenario can be found: the one named, or the one of
/// that name next to the report, in `scenarios/` or in the built-in library with the same contents.
///
/// # Errors
/// If a scenario is named and is another one, or the model panics.
pub fn again(
    report: RunReport,
    source: &Path,
    named: Option<&Path>,
    window: Window,
) -> Result<Drawn, Failure> {
    let built_in = BuiltIn::find(&report.scenario).and_then(|scenario| scenario.load().ok());
    let plan = match named {
        Some(path) => {
            let (plan, _) = load(path, None)?;
            let hash = format!("{:032x}", plan.hash);
            if hash != report.scenario_hash {
                return Err(Failure::usage(format!(
                    "{} is not the scenario of this run: its hash is {hash}, and the run's {}",
                    path.display(),
                    report.scenario_hash
                )));
            }
            Some(plan)
        }
        None => candidates(&report.scenario, source)
            .iter()
            .filter_map(|path| load(path, None).ok())
            .map(|(plan, _)| plan)
            .chain(built_in.map(Arc::new))
            .find(|plan| format!("{:032x}", plan.hash) == report.scenario_hash),
    };
    let Some(plan) = plan else {
        let why = format!(
            "The scenario ({}.json, hash {}) was found neither next to the report nor in \
             scenarios/: name it with --scenario FILE to draw the run.",
            report.scenario, report.scenario_hash
        );
        return Ok(Drawn {
            report,
            shown: Err(why),
            cause: None,
        });
    };
    let (Ok(behaviour), Ok(seed)) = (
        behaviour_named(&report.behaviour),
        report.seed.parse::<u64>(),
    ) else {
        let why = format!(
            "This Rebound has no behaviour {} or cannot read seed {}.",
            report.behaviour, report.seed
        );
        return Ok(Drawn {
            report,
            shown: Err(why),
            cause: None,
        });
    };
    let case = Case {
        plan,
        behaviour,
        seed,
        schedule: None,
    };
    let drawn = draw(&case, window)?;
    if drawn.report.trace_hash != report.trace_hash {
        let why = format!(
            "Under this build, seed {} gives a different run (trace {} instead of {}), or the run \
             followed a \
             schedule: it is not drawn.",
            report.seed, drawn.report.trace_hash, report.trace_hash
        );
        return Ok(Drawn {
            report,
            shown: Err(why),
            cause: None,
        });
    }
    Ok(Drawn {
        report,
        shown: drawn.shown,
        cause: None,
    })
}

/// Where the scenario of this name may be.
fn candidates(name: &str, source: &Path) -> Vec<PathBuf> {
    // A name is no path: it comes from a file of somebody's.
    if name.contains(['/', '\\']) {
        return Vec::new();
    }
    let file = format!("{name}.json");
    let beside = source.parent().map(|folder| folder.join(&file));
    let shipped = Some(Path::new("scenarios").join(&file));
    [beside, shipped].into_iter().flatten().collect()
}
