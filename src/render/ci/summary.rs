//! The Markdown summary for a CI job's page.

use strum::VariantArray;

use super::explanation::Reproducer;
use super::markdown::{code_block, escape, paragraph, prose, table};
use super::report::{CiAssertionKind, CiCase, CiCaseStatus, CiReport};
use crate::render::text::format::{count, grouped};

/// GitHub accepts 1 MiB for a step. This leaves some room for the step's other summaries.
const MAX_BYTES: usize = 1_000_000;

/// Renders the heading, the table, the problems, the figures, the warnings and the totals.
pub fn render(ci_report: &CiReport) -> String {
    let mut text = format!("## {}: {}\n", ci_report.command, escape(&ci_report.heading));
    text.push_str(&ci_report.opening);

    let escaped = |row: &Vec<String>| -> Vec<_> { row.iter().map(|cell| escape(cell)).collect() };
    let cells: Vec<_> = ci_report.table.iter().map(escaped).collect();
    if let [head, rows @ ..] = &cells[..] {
        let head: Vec<_> = head.iter().map(String::as_str).collect();
        text += &format!("\n{}", table(&head, rows));
    }

    text.push_str(&ci_report.explanations);
    text.push_str(&render_problems(ci_report));

    if !ci_report.figures.is_empty() {
        let rows: Vec<_> = ci_report
            .figures
            .iter()
            .map(|(name, value)| vec![(*name).to_owned(), prose(value)])
            .collect();
        text.push_str(&format!("\n{}", table(&["", ""], &rows)));
    }
    for warning in &ci_report.warnings {
        text.push_str(&format!("\n**Warning:** {}\n", prose(warning)));
    }

    // The heading counts failovers by result, whereas the totals would count harm as passed.
    if !ci_report.cases.iter().any(is_failover) {
        text.push_str(&render_totals(ci_report));
    }
    text.push_str(&skipped_files_table(ci_report));
    text.push('\n');
    text
}

fn is_failover(case: &CiCase) -> bool {
    matches!(case.subject, CiAssertionKind::Survives(_))
}

/// Lists the problems, each with its replay command.
fn render_problems(ci_report: &CiReport) -> String {
    let mut cases = ci_report
        .problems()
        .map(|(_, case)| case)
        .filter(|case| !is_failover(case));
    let mut text: String = cases
        .by_ref()
        .take(CiReport::MAX_EXPLAINED)
        .map(render_problem)
        .collect();
    let more = cases.count() as u64;
    if more > 0 {
        text.push_str(&format!("\n… and {} more problems.\n", grouped(more)));
    }
    text
}

/// Renders one item of the numbered list.
fn render_problem(case: &CiCase) -> String {
    let seeds = case.seeds.as_deref().unwrap_or_default();
    // The name of such a case is the assertion, which would read as the result.
    let what = if case.subject == CiAssertionKind::Baseline {
        format!("worse than the baseline, {seeds}")
    } else if seeds.is_empty() || matches!(case.subject, CiAssertionKind::Regression(_)) {
        case.name()
    } else {
        format!("{}, {seeds}", case.name())
    };
    let place = case.place.file_and_line();
    let status = case.status.name();
    let expected_and_found = paragraph(&case.expected_and_found());
    let mut lines = match &case.explanation {
        Some(explanation) => vec![
            format!(
                "**{}:** {}",
                escape(&explanation.title),
                prose(&explanation.why)
            ),
            escape(&format!("{status}: {what}, {place}")),
            expected_and_found,
        ],
        None => vec![
            format!("**{}:** {expected_and_found}", escape(&what)),
            escape(&format!("{status}: {place}")),
        ],
    };
    let mut replay = case.reproducer.as_ref().map(Reproducer::replay);
    for (name, value) in &case.details {
        if *name == CiCase::REPLAY {
            replay = Some(value.clone());
        } else {
            lines.push(format!("{name}: {}", prose(value)));
        }
    }

    let mut text = format!("\n1. {}\n", lines.join("<br>\n   "));
    if let Some(replay) = replay {
        let command = code_block(&[replay]);
        let command = command.lines().map(|line| format!("   {line}\n"));
        text.push_str(&format!("\n{}", command.collect::<String>()));
    }
    text
}

/// Returns a collapsed table of the skipped files and their reasons.
fn skipped_files_table(ci_report: &CiReport) -> String {
    let row = |case: &CiCase| vec![escape(&case.scenario), escape(&case.found)];
    let rows: Vec<Vec<String>> = ci_report.skipped().map(row).collect();
    if rows.is_empty() {
        return String::new();
    }
    format!(
        "\n<details><summary>{} skipped</summary>\n\n{}\n</details>\n",
        count(rows.len() as u64, "file"),
        table(&["file", "reason"], &rows)
    )
}

/// Returns a collapsed table that counts each scenario's cases by status.
fn render_totals(ci_report: &CiReport) -> String {
    let scenarios = ci_report.by_scenario();
    if scenarios.is_empty() {
        return String::new();
    }
    // The last two columns appear only if they have something to count.
    let has = |status| ci_report.cases.iter().any(|case| case.status == status);
    let mut statuses = CiCaseStatus::VARIANTS.to_vec();
    let optional = [CiCaseStatus::NotJudged, CiCaseStatus::Skipped];
    statuses.retain(|status| !optional.contains(status) || has(*status));
    let row = |(name, cases): &(&str, Vec<&CiCase>)| {
        let with = |status| cases.iter().filter(|case| case.status == status).count();
        let counts = statuses.iter().map(|status| grouped(with(*status) as u64));
        [escape(name)].into_iter().chain(counts).collect()
    };
    let rows: Vec<Vec<String>> = scenarios.iter().map(row).collect();
    let names = statuses.iter().map(|status| status.name());
    let head: Vec<_> = ["scenario"].into_iter().chain(names).collect();
    format!(
        "\n<details><summary>{} of {}</summary>\n\n{}\n</details>\n",
        count(ci_report.cases.len() as u64, "result"),
        count(scenarios.len() as u64, "scenario"),
        table(&head, &rows)
    )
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
