//! The Markdown summary for a CI job's page.

use strum::VariantArray;

use super::report::{CiAssertionKind, CiCase, CiCaseStatus, CiReport};
use crate::render::document::{
    Document, Table, command, fact, fact_with, heading, paragraph, title, warning,
};
use crate::render::text::format::{count, grouped};

/// GitHub accepts 1 MiB for a step. This leaves some room for the step's other summaries.
const MAX_BYTES: usize = 1_000_000;

/// Renders the heading, the command's opening, the problems, its details, the warnings and the totals.
pub fn render(ci_report: &CiReport) -> String {
    let mut summary = title(format!("{}: {}", ci_report.command, ci_report.heading));
    summary += ci_report.opening.clone() + problems(ci_report);
    summary += ci_report.details.clone();
    for text in &ci_report.warnings {
        summary += warning(text);
    }

    // The heading counts failovers by result, whereas the totals would count harm as passed.
    if !ci_report.cases.iter().any(is_failover) {
        summary += totals(ci_report);
    }
    (summary + skipped_files(ci_report)).markdown_file() + "\n"
}

fn is_failover(case: &CiCase) -> bool {
    matches!(case.subject, CiAssertionKind::Survives(_))
}

fn problems(ci_report: &CiReport) -> Document {
    let mut cases = ci_report
        .problems()
        .map(|(_, case)| case)
        .filter(|case| !is_failover(case));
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
    // The name of such a case is the assertion, which would read as the result.
    let what = if case.subject == CiAssertionKind::Baseline {
        format!("worse than the baseline, {seeds}")
    } else if seeds.is_empty() || matches!(case.subject, CiAssertionKind::Regression(_)) {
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

/// Returns a folded table of the skipped files and their reasons.
fn skipped_files(ci_report: &CiReport) -> Option<Document> {
    let mut table = Table::new("Skipped files").texts(["file", "reason"]);
    for case in ci_report.skipped() {
        table.row([&case.scenario, &case.found]);
    }
    let files = count(table.rows.len() as u64, "file");
    (!table.rows.is_empty()).then(|| Document::from(table).folded(format!("{files} skipped")))
}

/// Returns a folded table that counts each scenario's cases by status.
fn totals(ci_report: &CiReport) -> Option<Document> {
    // The last two columns appear only if they have something to count.
    let has = |status| ci_report.cases.iter().any(|case| case.status == status);
    let mut statuses = CiCaseStatus::VARIANTS.to_vec();
    let optional = [CiCaseStatus::NotJudged, CiCaseStatus::Skipped];
    statuses.retain(|status| !optional.contains(status) || has(*status));

    let names = statuses.iter().map(|status| status.name());
    let mut table = Table::new("Results").text("scenario").numbers(names);
    for (name, cases) in ci_report.by_scenario() {
        let with = |status| cases.iter().filter(|case| case.status == status).count();
        let counts = statuses.iter().map(|status| grouped(with(*status) as u64));
        table.row([name.to_owned()].into_iter().chain(counts));
    }

    let results = count(ci_report.cases.len() as u64, "result");
    let summary = format!(
        "{results} of {}",
        count(table.rows.len() as u64, "scenario")
    );
    (!table.rows.is_empty()).then(|| Document::from(table).folded(summary))
}

/// Cuts `text` at a line boundary if it exceeds [`MAX_BYTES`].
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
