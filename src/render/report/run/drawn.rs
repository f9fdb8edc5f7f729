//! The picture of a run: taken while it runs or, for a run that was reported before, by running
//! it again.

use rebound_batch::CauseReport;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::client::ClientId;
use rebound_sim::results::RunReport;
use rebound_sim::trace::{Record, Sending, Sink, Wants};
use rebound_view::{Painter, Picture, Window};

use super::logs::ServerLogs;
use crate::exit::Failure;
use crate::render::diagram::{self, FirstTroubled};
use crate::render::text::summary::warnings;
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
        warnings: warnings::of_run(case, None, &report),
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
