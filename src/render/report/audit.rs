//! The HTML page of `rebound audit`: the verdict, each finding with its evidence, and the coverage.

use std::cmp::Ordering;

use rebound_batch::audit::{AuditFinding, AuditReport};

use super::{assets, audit_diagram};
use crate::render::html::{self, Cell, Markup, Table, command, markup};
use crate::render::text::audit as wording;
use crate::render::text::summary::Abbreviations;

pub fn page(report: &AuditReport) -> String {
    let verdict = wording::verdict(report).0;
    let headline = wording::headline(report);
    let subtitle = markup!(
        "{}: {}. Model {}.",
        wording::subject(report),
        html::verdict(verdict, &headline),
        report.model
    );
    let mut body = vec![
        html::heading("Audit", &subtitle),
        html::caveats(wording::caveat(report).as_slice()),
    ];

    for (heading, findings) in wording::sections(report) {
        body.push(html::section(
            heading,
            &findings.iter().map(render_finding).collect(),
        ));
    }
    if !report.changed_replies.is_empty() {
        let rows: Vec<_> = report
            .changed_replies
            .iter()
            .map(|(command, text)| (command.as_str(), html::prose(text)))
            .collect();
        body.push(html::section(wording::CHANGED_HEADING, &html::facts(&rows)));
    }

    let rows = wording::coverage_rows(report, true);
    body.push(html::section("Covered", &html::facts(&rows)));
    assets::page(&format!("Audit of {}", report.server), body, None)
}

/// Returns the end of a log line. Lines that end alike are usually two wordings of one event.
fn last_clause(line: &str) -> &str {
    let sentence = line.rsplit_once(". ").map_or(line, |(_, last)| last);
    sentence
        .rsplit_once(": ")
        .map_or(sentence, |(_, last)| last)
}

/// Renders a finding: its reason, where the builds diverge, the evidence and the scenario.
fn render_finding(finding: &AuditFinding) -> Markup {
    let evidence = &finding.evidence;
    let mut facts = vec![
        ("seen", markup!("{}", wording::frequency(finding))),
        ("scenario", html::prose(&wording::steps(finding))),
    ];
    for (label, lines) in [
        ("ran before", &evidence.recent_lines),
        ("log", &evidence.log),
    ] {
        if !lines.is_empty() {
            let lines = lines.iter().map(|line| html::code(line));
            facts.push((label, Markup::joined(lines, "<br>")));
        }
    }
    if let Some(replay) = &finding.replay {
        facts.push(("replay", command(replay)));
    }

    let mut body = Markup::default();
    if let Some(diagram) = &evidence.diagram {
        body.push(audit_diagram::render(diagram));
    }
    if let Some(stories) = &evidence.stories {
        let [server, baseline] = wording::STORY_HEADINGS;
        let mut table = Table::new("The logs from where they diverge")
            .text("line")
            .text(server)
            .text(baseline);

        // Each story begins with the last line that the builds share.
        let differs = |[ours, theirs]: [&str; 2]| last_clause(ours) != last_clause(theirs);
        let similar = wording::story_rows(stories).skip(1).position(differs);
        let marked = 1 + similar.unwrap_or(0);
        for (index, row) in wording::story_rows(stories).enumerate() {
            let label = match index.cmp(&marked) {
                Ordering::Less if index == 0 => "before",
                Ordering::Less => "similar",
                Ordering::Equal => "first difference",
                Ordering::Greater => "later",
            };
            let [ours, theirs] = row.map(|line| {
                Cell::html(if index == marked && !line.is_empty() {
                    markup!("<mark><code>{}</code></mark>", line)
                } else {
                    html::code(line)
                })
            });
            table.row(vec![Cell::text(label), ours, theirs]);
        }
        body.push(table.render());
    }

    body.push(html::facts(&facts));
    // A finding in the server's test suite has no scenario.
    if evidence.suite_command.is_none() {
        let summary = format!("The scenario, for seed {}", evidence.run_seed);
        let lines = Markup::joined(evidence.text().lines(), "\n");
        let scenario = markup!("<pre style=\"white-space: pre-wrap\">{}</pre>\n", lines);
        body.push(html::details(&summary, &scenario));
    }

    markup!(
        "<h3>{}</h3>\n<p>{}</p>\n{}",
        wording::title(finding),
        html::prose(&Abbreviations::default().apply(&evidence.why)),
        body
    )
}

#[cfg(test)]
mod tests {
    use super::last_clause;

    #[test]
    fn a_reworded_line_ends_alike_and_another_event_does_not() {
        let success = last_clause("MASTER <-> REPLICA sync: Finished with success");
        assert_eq!(
            success,
            last_clause("PRIMARY <-> REPLICA sync: Finished with success")
        );
        assert_ne!(
            success,
            last_clause("MASTER <-> REPLICA sync: Flushing old data")
        );
        assert_ne!(
            last_clause("Connection lost."),
            last_clause("Election won.")
        );
    }
}
