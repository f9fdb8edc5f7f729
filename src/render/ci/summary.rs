//! A summary in Markdown, for the page of a build.

use super::checked::{Case, Checked, Ending, Subject};
use super::markdown::{block, table, words};
use crate::render::text::format::{count, grouped};

/// Bytes of a step's summary that GitHub takes are 1 MiB, with other summaries of the same step.
const LIMIT: usize = 1_000_000;

/// The summary of what was checked.
pub fn of(checked: &Checked) -> String {
    let mut text = format!("## {}: {}\n", checked.command, words(&checked.heading));
    text.push_str(&problems(checked));
    if !checked.figures.is_empty() {
        let rows: Vec<_> = (checked.figures.iter())
            .map(|(name, value)| vec![(*name).to_owned(), words(value)])
            .collect();
        text.push_str(&format!("\n{}", table(&["", ""], &rows)));
    }
    text.push_str(&totals(checked));
    text.push('\n');
    text
}

/// The problems, each with the command that shows it.
fn problems(checked: &Checked) -> String {
    let mut cases = checked.problems().map(|(_, case)| case);
    let mut text: String = cases.by_ref().take(Checked::TOLD).map(problem).collect();
    let more = cases.count() as u64;
    if more > 0 {
        text.push_str(&format!("\n… and {} more problems.\n", grouped(more)));
    }
    text
}

/// An item of a numbered list.
fn problem(case: &Case) -> String {
    let seeds = case.seeds.as_deref().unwrap_or_default();
    let what = match (case.subject, seeds) {
        (Subject::Regression(_), _) | (_, "") => case.name(),
        (
            Subject::Expectation
            | Subject::Check(_)
            | Subject::Verdict
            | Subject::File
            | Subject::Command,
            seeds,
        ) => format!("{}, {seeds}", case.name()),
    };
    let place = case.place.shown();
    let ending = case.ending.name();
    let contrast = words(&case.contrast());
    let mut lines = match &case.story {
        Some(story) => vec![
            format!("**{}:** {}", words(&story.title), words(&story.why)),
            words(&format!("{ending}: {what}, {place}")),
            contrast,
        ],
        None => vec![
            format!("**{}:** {contrast}", words(&what)),
            words(&format!("{ending}: {place}")),
        ],
    };
    let details = case.details.iter();
    lines.extend(details.map(|(name, value)| format!("{name}: {}", words(value))));
    let mut text = format!("\n1. {}\n", lines.join("<br>\n   "));
    if let Some(shown) = &case.shown_by {
        let command = block(&[shown.replay()]);
        let command = command.lines().map(|line| format!("   {line}\n"));
        text.push_str(&format!("\n{}", command.collect::<String>()));
    }
    text
}

/// How many cases of each scenario ended how, folded away.
fn totals(checked: &Checked) -> String {
    let mut scenarios: Vec<(&str, [u64; 6])> = Vec::new();
    for case in &checked.cases {
        let place = scenarios
            .iter()
            .position(|(name, _)| *name == case.scenario);
        let place = place.unwrap_or_else(|| {
            scenarios.push((&case.scenario, [0; 6]));
            scenarios.len() - 1
        });
        scenarios[place].1[column(case.ending)] += 1;
    }
    if scenarios.is_empty() {
        return String::new();
    }
    // The last column appears only if it has something to count.
    let all_judged = checked
        .cases
        .iter()
        .all(|case| case.ending != Ending::NotJudged);
    let columns = ENDINGS.len() - usize::from(all_judged);
    let rows: Vec<_> = scenarios
        .iter()
        .map(|(name, counts)| {
            let counts = counts[..columns].iter().map(|n| grouped(*n));
            [words(name)].into_iter().chain(counts).collect()
        })
        .collect();
    let names = ENDINGS.map(Ending::name).into_iter().take(columns);
    let head: Vec<_> = ["scenario"].into_iter().chain(names).collect();
    format!(
        "\n<details><summary>{} of {}</summary>\n\n{}\n</details>\n",
        count(checked.cases.len() as u64, "case"),
        count(scenarios.len() as u64, "scenario"),
        table(&head, &rows)
    )
}

/// The columns of the totals.
const ENDINGS: [Ending; 6] = [
    Ending::Passed,
    Ending::Drifted,
    Ending::Failed,
    Ending::Inconclusive,
    Ending::Broken,
    Ending::NotJudged,
];

/// The place of an ending in [`ENDINGS`].
const fn column(ending: Ending) -> usize {
    match ending {
        Ending::Passed => 0,
        Ending::Drifted => 1,
        Ending::Failed => 2,
        Ending::Inconclusive => 3,
        Ending::Broken => 4,
        Ending::NotJudged => 5,
    }
}

/// `text`, cut after a line if a step's summary could not hold it.
pub fn within_limit(text: String) -> String {
    if text.len() <= LIMIT {
        return text;
    }
    let mut end = LIMIT;
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    let end = text[..end].rfind('\n').map_or(end, |place| place + 1);
    format!("{}\n… cut: a summary has room for 1 MB.\n", &text[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_that_is_too_long_is_cut_after_a_line() {
        let line = "ä|\n";
        let text = within_limit(line.repeat(LIMIT / 2));
        assert!(text.len() <= LIMIT + 50);
        assert!(text.ends_with("ä|\n\n… cut: a summary has room for 1 MB.\n"));
        assert_eq!(within_limit(line.to_owned()), line);
    }
}
