//! The terminal output of `rebound audit`.

use rebound_batch::audit::{AuditFinding, AuditReport};
use rebound_sim::scenario::escape;

use crate::output::{Output, Style};
use crate::render::text::audit as wording;
use crate::render::text::format::{in_verdict_colour, row, wrap, wrapped_row};

/// The regressions that are printed in full without `--verbose`. One defect often has several
/// symptoms, and the most serious ones come first.
const IN_FULL: usize = 3;

pub fn text(out: &Output, report: &AuditReport) -> String {
    let (verdict, word) = wording::verdict(report);
    let word = in_verdict_colour(out, verdict, word);
    let mut text = format!("{}: {word}\n", wording::subject(report));
    text.extend(wording::caveat(report).map(|caveat| wrap(&caveat, "")));
    if out.quiet() {
        let replays = report
            .regressions
            .iter()
            .filter_map(|it| it.replay.as_ref());
        text.extend(replays.map(|replay| format!("{replay}\n")));
        return text;
    }
    let mut in_full = report.regressions.len().min(IN_FULL);
    for (heading, findings) in wording::sections(report) {
        text += &format!("\n{heading}\n");
        for finding in findings {
            text += &describe(out, finding, in_full > 0 || out.verbose());
            in_full = in_full.saturating_sub(1);
        }
    }
    text += "\nCovered\n";
    for (label, value) in wording::coverage_rows(report, out.verbose()) {
        text += &wrapped_row(label, &escape(&value));
    }
    text
}

fn describe(out: &Output, finding: &AuditFinding, in_full: bool) -> String {
    let evidence = &finding.evidence;
    let mut text = format!("\n{}\n", out.paint(Style::Bold, &wording::title(finding)));
    text += &wrap(&evidence.why, "  ");
    if in_full {
        text += &wrapped_row("seen", &wording::frequency(finding));
        text += &wrapped_row("scenario", &wording::steps(finding));
        for (index, line) in evidence.log.iter().enumerate() {
            text += &row(if index == 0 { "log" } else { "" }, &escape(line));
        }
    }
    match &finding.replay {
        Some(replay) => text += &format!("  {replay}\n"),
        None if in_full => {
            let run = format!("--seed {} {}", evidence.run_seed, evidence.options);
            text += &format!("  Replay this scenario with {run}:\n{}", evidence.text());
        }
        None => {}
    }
    text
}
