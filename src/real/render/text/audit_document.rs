//! The document of `rebound audit`: the verdict, each finding with its evidence, and the coverage.

use std::cmp::Ordering;

use itertools::Itertools;
use rebound_cli::output::{ReportView, Style};
use rebound_cli::render::document::{
    Document, RichText, Table, command, fact, fact_with, heading, line, lines, subheading, title,
    wide_paragraph, wide_paragraphs,
};
use rebound_cli::render::text::summary::Abbreviations;
use rebound_real_jobs::audit::{AuditFinding, AuditReport, BuildStories};
use rebound_sim::scenario::escape;

use super::audit as wording;
use crate::render::chart::builds::build_figure;

/// The regressions that are printed in full without `--verbose`. One defect often has several
/// symptoms, and the most serious ones come first.
const IN_FULL: usize = 3;

const CHANGED_HEADING: &str = "Changed behaviour: these replies and replicated commands differ";

/// Quiet output has only the verdict, its caveat and the commands that replay the regressions.
pub fn document(view: ReportView, report: &AuditReport) -> Document {
    let headline = RichText::verdict(wording::verdict(report).0, wording::headline(report));
    title(RichText::from(wording::subject(report)) + ": " + headline) + body(view, report)
}

/// Returns the caveat, the findings, the changed replies and the coverage.
pub fn body(view: ReportView, report: &AuditReport) -> Document {
    let mut details = Document::from(wording::caveat(report).map(wide_paragraph)).classed("caveat");
    if view.is_quiet {
        let replays = report
            .regressions
            .iter()
            .filter_map(|found| found.replay.as_ref());
        return details + replays.map(command).collect::<Document>();
    }

    let mut left_in_full = report.regressions.len().min(IN_FULL);
    for (name, findings) in wording::sections(report) {
        details += heading(name);
        for finding in findings {
            details += describe(view, finding, left_in_full > 0 || view.is_verbose);
            left_in_full = left_in_full.saturating_sub(1);
        }
    }

    let examples = report.changed_replies.values();
    let examples = wide_paragraphs(examples.map(|example| escape(example)));
    details += examples.indented(2).below(heading(CHANGED_HEADING));

    details + heading("Covered") + wording::coverage(report, view.is_verbose)
}

/// Describes a finding and how to replay it. `in_full` adds its evidence.
fn describe(view: ReportView, finding: &AuditFinding, in_full: bool) -> Document {
    let evidence = &finding.evidence;
    let mut text = subheading(RichText::bold(wording::title(finding)));
    text += wide_paragraph(Abbreviations::default().apply(&evidence.why)).indented(2);

    if in_full {
        text +=
            fact("seen", wording::frequency(finding)) + fact("scenario", wording::steps(finding));
        text += quote("ran before", &evidence.recent_lines);
        if view.is_page() {
            text += evidence.diagram.as_ref().map(build_figure);
        }

        let mut log = &evidence.log[..];
        if let Some(stories) = &evidence.stories {
            text += story_table(stories).indented(2);
            // The log is left out if the two stories already show all of it.
            let is_shown = |line| stories.server.contains(line) || stories.baseline.contains(line);
            if log.iter().all(is_shown) {
                log = &[];
            }
        }
        text += quote("log", log);
    }

    let scenario = lines(evidence.text());
    if let Some(replay) = &finding.replay {
        text += command(replay).indented(2);
        // A finding in the server's test suite has no scenario.
        if view.is_page() && evidence.suite_command.is_none() {
            text += scenario.folded(format!("The scenario, for seed {}", evidence.run_seed));
        }
    } else if in_full {
        let run = format!("--seed {} {}", evidence.run_seed, evidence.options);
        text +=
            line(format!("  Replay this scenario with {run}:")) + scenario.folded("The scenario");
    }
    text
}

fn quote(label: &str, quoted: &[String]) -> Option<Document> {
    let text = quoted.iter().map(|line| escape(line)).join("\n");
    (!quoted.is_empty()).then(|| fact_with(label, lines(text)))
}

/// Returns both logs from the last line that they share, and marks the first real difference.
fn story_table(stories: &BuildStories) -> Document {
    let table = Table::new("The logs from where they diverge")
        .compact()
        .text("line");
    let mut table = table.texts(["audited build", "baseline"]);
    let pairs = stories.server.iter().zip_longest(&stories.baseline);
    let rows = pairs.map(|pair| pair.map_any(String::as_str, String::as_str).or("", ""));

    let differs = |(ours, theirs)| last_clause(ours) != last_clause(theirs);
    let marked = 1 + rows.clone().skip(1).position(differs).unwrap_or(0);
    for (index, (ours, theirs)) in rows.enumerate() {
        let (label, style) = match index.cmp(&marked) {
            Ordering::Less if index == 0 => ("before", None),
            Ordering::Less => ("similar", None),
            Ordering::Equal => ("first difference", Some(Style::Bold)),
            Ordering::Greater => ("later", None),
        };
        table.row([label, ours, theirs].map(|text| RichText::styled(style, text)));
    }
    table.into()
}

/// Returns the end of a log line. Lines that end alike are usually two wordings of one event.
fn last_clause(line: &str) -> &str {
    let sentence = line.rsplit_once(". ").map_or(line, |(_, last)| last);
    sentence
        .rsplit_once(": ")
        .map_or(sentence, |(_, last)| last)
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
