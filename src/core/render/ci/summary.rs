//! The Markdown summary for a CI job's page.

use super::report::{CiAssertionKind, CiCase, CiCaseStatus, CiReport};
use crate::render::document::{Document, command, fact, fact_with, heading, paragraph, title};
use crate::render::text::format::grouped;

/// GitHub accepts 1 MiB for a step. This leaves some room for the step's other summaries.
const MAX_BYTES: usize = 1_000_000;

/// Renders the heading, the command's document, and the problems that the document lacks.
pub fn render(ci_report: &CiReport) -> String {
    let name = title(format!("{}: {}", ci_report.command, ci_report.heading));
    (name + ci_report.document.clone() + problems(ci_report)).markdown_file() + "\n"
}

fn problems(ci_report: &CiReport) -> Document {
    let is_news = |case: &&CiCase| {
        case.explanation.is_some()
            || case.status == CiCaseStatus::Broken
            || ci_report.document.is_empty()
    };
    let mut cases = ci_report.problems().map(|(_, case)| case).filter(is_news);
    let mut list: Document = cases
        .by_ref()
        .take(CiReport::MAX_EXPLAINED)
        .map(problem)
        .collect();
    if let more @ 1.. = cases.count() as u64 {
        list += paragraph(format!("… and {} more problems.", grouped(more)));
    }
    list
}

fn problem(case: &CiCase) -> Document {
    let seeds = case.seeds.as_deref().unwrap_or_default();
    let what = if seeds.is_empty() || matches!(case.subject, CiAssertionKind::Regression(_)) {
        case.name()
    } else {
        format!("{}, {seeds}", case.name())
    };

    let mut problem = heading(format!("{}: {what}", case.status.name()));
    problem += case
        .explanation
        .as_ref()
        .map(|why| paragraph(why.headline()));
    for (name, value) in case.facts() {
        problem += match name {
            CiCase::REPLAY => fact_with(name, command(value)),
            _ => fact(name, value),
        };
    }
    problem
}

/// Cuts `text` at a line boundary if it exceeds `MAX_BYTES`.
pub fn truncate(text: String) -> String {
    if text.len() <= MAX_BYTES {
        return text;
    }
    let end = text.floor_char_boundary(MAX_BYTES);
    let end = text[..end].rfind('\n').map_or(end, |place| place + 1);
    format!(
        "{}\n… truncated: a summary is limited to 1 MB.\n",
        &text[..end]
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_that_is_too_long_is_cut_after_a_line() {
        let line = "ä|\n";
        let text = truncate(line.repeat(MAX_BYTES / 2));
        assert!(text.len() <= MAX_BYTES + 50);
        assert!(text.ends_with("ä|\n\n… truncated: a summary is limited to 1 MB.\n"));
        assert_eq!(truncate(line.to_owned()), line);
    }
}
