//! The pictures of a run within a row of `test` or `drill`.
//!
//! A row has its own rules, by which a flagged run can be ok. So the pictures state no verdict.

use itertools::Itertools;
use rebound_batch::verify::RunSpec;
use rebound_sim::results::Verdict;
use rebound_view::TimeWindow;
use rebound_view::chart::ChartBandKind;
use rebound_view::diagram::{DiagramRowContent, NoteStyle};

use super::capture::{RunPageDetails, capture};
use super::overview;
use crate::exit::Failure;
use crate::render::document::{Document, paragraph};
use crate::render::html::chart::run_figure;
use crate::render::text::format::run_title;

/// Executes a run, and renders its chart and its diagram for a row with the colour of `tone`.
pub fn excerpt(case: &RunSpec, tone: Option<Verdict>) -> Result<Document, Failure> {
    let no_events = TimeWindow {
        from: 0,
        until: Some(0),
    };
    let run = capture(&case.recorded()?, no_events)?;
    let report = &run.report;
    let mut details = run.details.map_err(Failure::usage)?;
    for diagram in details.story.parts_mut() {
        diagram.title = run_title(report);
    }

    let mut document = Document::default();
    if tone == Some(Verdict::Clean) && !report.findings.is_empty() {
        mark_findings_as_uncounted(&mut details);
        let checks = report.found().join(", ");
        document += paragraph(format!(
            "Unlike `rebound run`, a row does not fail on every finding. Its result does not count \
             these findings of the run below: {checks}."
        ))
        .classed("note");
    }

    if !details.chart.is_empty() {
        let caption = format!("Seed {}. It is one of the row's runs.", case.seed);
        document += run_figure(&details.chart, &report.scenario, &caption);
    }
    Ok(document + overview::story(&details.story))
}

/// Removes the finding from the chart, and makes each one in the diagrams a plain note.
fn mark_findings_as_uncounted(details: &mut RunPageDetails) {
    let events = &mut details.chart.events;
    events.retain(|event| event.kind != ChartBandKind::Finding);

    for diagram in details.story.parts_mut() {
        for row in &mut diagram.rows {
            if let DiagramRowContent::Note(note) = &mut row.what
                && note.look == NoteStyle::Finding
            {
                note.look = NoteStyle::State;
                note.label = note.label.replacen("FINDING", "not counted", 1);
            }
        }
    }
}
