//! The section of a run's page with every finding, its place on the timeline and its command.

use rebound_sim::results::Finding;

use crate::render::document::{Document, RichText, command, heading, paragraph};
use crate::render::text::format::{chain, count, grouped, timeline_fragment};
use crate::render::text::summary::causes::RunCauses;

/// Returns the worst finding of each cause, with the others folded below it.
pub fn section(causes: &RunCauses<'_>, has_timeline: bool) -> Document {
    let report = causes.report;
    let mut section = heading("Findings");
    if report.findings.is_empty() {
        section += paragraph("No check found anything.");
    }

    for cause in report.by_cause() {
        let findings = cause.worst_first().into_iter();
        let mut articles = findings.map(|finding| article(causes, finding, has_timeline));
        section += articles.next();
        let summary = format!("{} like this", count(articles.len() as u64, "more finding"));
        section += articles
            .collect::<Document>()
            .folded(summary)
            .classed("alike");

        if let Some(all) = cause
            .count
            .filter(|all| all.findings > cause.findings.len() as u64)
        {
            section += paragraph(format!("{} were counted in all.", grouped(all.findings)));
        }
    }
    section
}

fn article(causes: &RunCauses<'_>, finding: &Finding, has_timeline: bool) -> Document {
    let mut article = causes.with_background(finding) + causes.exchange(finding);
    if has_timeline {
        let place = timeline_fragment(finding.shows_at(), finding.client.as_deref());
        article += paragraph(RichText::from("Show it in the diagram").linked_to(&place));
    }
    article +=
        chain(causes.view, &finding.chain).folded(count(finding.chain.len() as u64, "redirect"));
    (article + command(&finding.replay)).classed("finding")
}
