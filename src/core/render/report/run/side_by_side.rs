//! The HTML page that shows one scenario and seed under several server versions, with their
//! findings, the point of divergence, and timelines on a shared axis.

use itertools::Itertools;
use rebound_batch::verify::RunSpec;
use rebound_view::{RunDivergence, TimeWindow, Timeline, TimelineEventText};

use super::capture::{RunPageData, capture_with_focus, verify_reproduces};
use super::{figures, overview, scenario_section, timeline};
use crate::exit::Failure;
use crate::render::diagram::story;
use crate::render::document::{Document, RichText, command, heading, list, paragraph, title};
use crate::render::focus;
use crate::render::html::HtmlPage;
use crate::render::text::format::{instant, timeline_fragment};
use crate::render::text::summary::bounces;

/// Runs of one scenario and seed, in the order of their behaviours.
pub struct SideBySideRuns {
    /// The data of each run.
    pub runs: Vec<RunPageData>,
    /// The `rebound replay` command for each run.
    replays: Vec<String>,
}

impl SideBySideRuns {
    /// Executes each case. All sequence diagrams follow the same client.
    ///
    /// # Errors
    /// Fails if the model panics or a flagged run does not reproduce.
    pub fn new(cases: &[RunSpec], window: TimeWindow) -> Result<SideBySideRuns, Failure> {
        // The timelines are read together, so they need the same lanes.
        let focus = cases.first().map(focus::of).transpose()?.flatten();
        let capture =
            |case| verify_reproduces(case, capture_with_focus(case, window, focus.clone())?);
        let mut runs = cases.iter().map(capture).collect::<Result<Vec<_>, _>>()?;

        // Follow the client of the first run with a finding, and redraw runs that chose another.
        let followed_client = |run: &RunPageData| run.details.as_ref().ok()?.story.client.clone();
        let flagged = runs.iter().find(|run| !run.report.findings.is_empty());
        if let Some(name) = flagged.or(runs.first()).and_then(followed_client) {
            for (case, run) in cases.iter().zip(&mut runs) {
                if followed_client(run).as_ref() != Some(&name)
                    && let Ok(details) = &mut run.details
                    && let Ok(client) = case.names().client_named(&name)
                {
                    details.story = story(case, Some(client), focus.as_ref(), &run.report)?;
                }
            }
        }

        let replays = cases.iter().map(RunSpec::replay).collect();
        Ok(SideBySideRuns { runs, replays })
    }
}

pub fn page(SideBySideRuns { runs, replays }: &SideBySideRuns) -> HtmlPage {
    let names = runs.iter().map(|run| run.report.version.as_str());
    let first = &runs[0];
    let all = names.clone().join(" and ");
    let name = format!(
        "{}, seed {}, under {all}",
        first.report.scenario, first.report.seed
    );

    let sections = runs
        .iter()
        .zip(replays)
        .map(|(run, replay)| version_section(run, replay));
    let mut body = timeline::skip_link() + title(&name);
    body += sections.collect::<Document>().classed("runs");
    body += first.details.as_ref().ok().map(scenario_section);

    body += heading("Where the runs diverge");
    for other in &runs[1..] {
        body += divergence(first, other);
    }
    body += timeline::section(first);
    timeline::page(name, body, names.zip(runs.iter().filter_map(timeline_of)))
}

/// Returns the findings, the pictures and the figures of one behaviour.
fn version_section(run: &RunPageData, replay: &str) -> Document {
    let report = &run.report;
    let verdict = RichText::verdict(report.verdict, report.verdict.name());
    let details = run.details.as_ref().ok();

    let mut section = heading(RichText::from(format!("Under {}: ", report.version)) + verdict);
    section += overview::render(run) + command(replay);
    section += details.map(|details| overview::story(&details.story));
    section += bounces::table(report, details.is_some());
    (section + figures(run).folded("Figures and hashes")).classed("run")
}

/// Describes the point at which `other` diverges from the `first` run.
fn divergence(first: &RunPageData, other: &RunPageData) -> Option<Document> {
    let versions = format!("{} and {}", first.report.version, other.report.version);
    let Some(divergence) = RunDivergence::find(timeline_of(first)?, timeline_of(other)?) else {
        return Some(paragraph(format!(
            "The runs under {versions} are identical."
        )));
    };

    let at = divergence.at;
    let link = RichText::from(instant(at)).linked_to(&timeline_fragment(at, None));
    let rest = format!(" the runs are identical under {versions}. Then:");
    let events = [
        describe_next(first, divergence.one.as_ref(), at),
        describe_next(other, divergence.other.as_ref(), at),
    ];
    Some(paragraph(RichText::from("Until ") + link + rest) + list(events))
}

fn timeline_of(run: &RunPageData) -> Option<&Timeline> {
    run.details.as_ref().ok().map(|details| &details.timeline)
}

/// Describes a run's first event after it diverges at `at`.
fn describe_next(run: &RunPageData, event: Option<&TimelineEventText>, at: u64) -> RichText {
    let under = RichText::from(format!("under {}, ", run.report.version));
    let Some(event) = event else {
        return under + "nothing more happens.";
    };
    let end = if event.at == at {
        ".".to_owned()
    } else {
        format!(", at {}.", instant(event.at))
    };
    under + RichText::bold(&event.who) + format!(" {}{end}", event.what)
}
