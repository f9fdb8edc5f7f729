//! The cells and sentences of a comparison's table of harms, independent of the output format.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_batch::compare::{FindingChange, FindingTrend, GroupHarm, HarmRow, HarmTable, Metric};

use crate::output::Style;
use crate::render::document::{Cell, Document, RichText, Table, gap, paragraph};
use crate::render::text::format::{count, grouped, short_span};
use crate::render::text::own_versions;

/// The mark of a count that the runs could not establish.
const UNKNOWN: &str = "?";

/// The mark of a cell with nothing to report.
const NOTHING: &str = "-";

/// The words for the length of an outage from which a client never recovered.
pub(super) const ENDLESS: &str = "without end";

/// Returns the line of a bounce, an error or wrong data.
fn harm(text: String) -> RichText {
    RichText::styled(Style::Bad, text)
}

/// Returns the line of a zero, or of an unknown count.
fn absent(text: &str) -> RichText {
    RichText::styled(Style::Faint, text)
}

/// Returns the line of a count, followed by `suffix`.
fn of_count(count: Option<u64>, suffix: &str) -> RichText {
    match count {
        None => absent(&format!("{UNKNOWN}{suffix}")),
        Some(0) => absent("0"),
        Some(count) => harm(grouped(count) + suffix),
    }
}

/// Every failover has a wait, so one that ends gets no colour.
fn of_wait(group: &GroupHarm, outage: Metric, nanos: Option<u64>) -> RichText {
    match nanos {
        None => absent(NOTHING),
        Some(_) if group.endless.contains(outage.name()) => harm(ENDLESS.to_owned()),
        Some(0) => absent("0"),
        Some(nanos) => short_span(nanos).into(),
    }
}

/// Returns the table with its caption and its notes. A single client group gets a column for each
/// kind of harm. Several groups get a column each, which lists the harm that they have suffered.
pub fn harm_table(harms: &HarmTable) -> Document {
    // The scenarios of `--side-by-side` need not have the same groups.
    let groups = harms.rows.iter().flat_map(|row| &row.groups);
    let names: Vec<&str> = groups.map(|group| &*group.group).unique().collect();
    let has_one_group = names.len() == 1;
    let has_inconclusive = harms.rows.iter().any(|row| row.inconclusive > 0);

    let mut table = Table::new("The harm to the clients")
        .compact()
        .text("")
        .number("flagged runs");
    if has_inconclusive {
        table = table.number("inconclusive runs");
    }
    let has_risk = harms.rows.iter().any(|row| row.writes_at_risk.is_some());
    if has_risk {
        table = table.number("writes at risk");
    }
    table = if has_one_group {
        let heads = [
            "bounced clients",
            "read wait",
            "write wait",
            "lost writes",
            "stale reads",
        ];
        table.numbers(heads).text("errors")
    } else {
        table.texts(&names)
    };

    let mut last_case = "";
    for row in &harms.rows {
        // Only the rows of a grid have a case.
        let (case, choice) = match &row.standing {
            Some(standing) => (&*standing.case, &standing.choice),
            None => ("", &row.label),
        };
        if case != std::mem::replace(&mut last_case, case) {
            table.row([case]);
        }

        let mut cells = vec![
            vec![RichText::from(choice)],
            vec![of_count(Some(row.flagged), "")],
        ];
        if has_inconclusive {
            cells.push(vec![of_count(Some(row.inconclusive), "")]);
        }
        if has_risk {
            let known = (!row.has_unknown_loss()).then_some(0);
            cells.push(vec![of_count(row.writes_at_risk.or(known), "")]);
        }
        for name in &names {
            match row.groups.iter().find(|group| group.group == *name) {
                Some(group) if has_one_group => cells.extend(cells_of_harms(group)),
                Some(group) => cells.push(cell_of_group(group)),
                None => cells.push(vec![absent("absent")]),
            }
        }
        table.row(cells.into_iter().map(Cell::of_lines));
    }

    let caption = paragraph(caption(harms, has_one_group)).classed("note");
    let mut document = Document::from(table).indented(2).classed("harms") + gap() + caption;
    document += stale_read_note(harms).map(|note| paragraph(note).classed("caveat"));
    document + harms.own_versions.as_ref().map(own_versions::note)
}

fn cells_of_harms(group: &GroupHarm) -> [Vec<RichText>; 6] {
    let mut errors = error_lines(group);
    if errors.is_empty() {
        errors.push(absent("0"));
    }
    [
        vec![of_count(group.bounced_clients, "")],
        vec![of_wait(group, Metric::ReadOutage, group.read_wait_ns)],
        vec![of_wait(group, Metric::WriteOutage, group.write_wait_ns)],
        vec![of_count(group.lost_writes, "")],
        vec![of_count(group.stale_reads, "")],
        errors,
    ]
}

/// Lists the harm to a group, the worst first. It leaves out only what is known to be zero.
fn cell_of_group(group: &GroupHarm) -> Vec<RichText> {
    let counted = |count: Option<u64>, what: &str| {
        (count != Some(0)).then(|| of_count(count, &format!(" {what}")))
    };
    let mut lines: Vec<RichText> = [
        counted(group.lost_writes, "lost"),
        counted(group.stale_reads, "stale"),
        counted(group.bounced_clients, "bounced"),
    ]
    .into_iter()
    .flatten()
    .collect();
    lines.extend(error_lines(group));

    let has_both = group.read_wait_ns.is_some() && group.write_wait_ns.is_some();
    for (words, outage, nanos) in [
        ("reads wait ", Metric::ReadOutage, group.read_wait_ns),
        ("writes wait ", Metric::WriteOutage, group.write_wait_ns),
    ] {
        if nanos > Some(0) {
            let words = if has_both { words } else { "waits " };
            lines.push(RichText::from(words) + of_wait(group, outage, nanos));
        }
    }

    if lines.is_empty() {
        lines.push(absent(NOTHING));
    }
    lines
}

/// Returns a line for each error code, the most frequent first, and one for unfinished commands.
fn error_lines(group: &GroupHarm) -> Vec<RichText> {
    let errors = group.errors.iter().map(|(code, count)| (&**code, *count));
    errors
        .sorted_by_key(|(_, count)| Reverse(*count))
        .chain([("unfinished", group.unfinished_commands)])
        .filter(|(_, count)| *count > 0)
        .map(|(what, count)| harm(format!("{} {what}", grouped(count))))
        .collect()
}

fn caption(table: &HarmTable, has_one_group: bool) -> String {
    let runs = count(table.rows.first().map_or(0, |row| row.runs), "run");
    let mut caption = if has_one_group {
        format!("Counts are totals over {runs}.")
    } else {
        format!("Each group's lost writes, stale reads, bounced clients and errors in {runs}.")
    };
    caption += " A wait is the longest time that a client went unserved.";

    let groups = table.rows.iter().flat_map(|row| &row.groups);
    let mut counts =
        groups.flat_map(|group| [group.lost_writes, group.stale_reads, group.bounced_clients]);
    if counts.any(|count| count.is_none()) {
        caption += &format!(" {UNKNOWN} means that the runs could not measure it.");
    }
    caption
}

/// Warns of the rows that allow stale reads and show none, since they would look best.
fn stale_read_note(table: &HarmTable) -> Option<String> {
    let shows_none = |row: &&HarmRow| {
        let mut counts = row.groups.iter().filter_map(|group| group.stale_reads);
        row.allows_stale_reads && counts.all(|count| count == 0)
    };
    let (rows, others): (Vec<_>, Vec<_>) = table.rows.iter().partition(shows_none);

    // A risk that all rows share is no reason to choose among them.
    let is_shared = table.rows.iter().all(|row| row.allows_stale_reads);
    if rows.is_empty() || (is_shared && table.rows.len() > 1) {
        return None;
    }

    // A choice stands for its rows only if it has the risk in every case.
    let choice = |row: &HarmRow| Some(row.standing.as_ref()?.choice.clone());
    let labels = rows.iter().map(|row| {
        let is_general = |own: &String| others.iter().all(|row| choice(row).as_ref() != Some(own));
        choice(row).filter(is_general).unwrap_or(row.label.clone())
    });
    let mut groups = rows.iter().flat_map(|row| &row.groups);
    let evidence = if groups.all(|group| group.stale_reads.is_some()) {
        "show none, but the scenario `stale-reads` does"
    } else {
        "could not rule them out"
    };
    Some(format!(
        "Stale reads are possible under {}: the demoted primary answers reads. These runs {evidence}.",
        labels.unique().join(", ")
    ))
}

/// Returns the changes of the findings in the row at `index`, if they are known.
pub fn changes_of(table: Option<&HarmTable>, index: usize) -> Option<&[FindingChange]> {
    table?.rows.get(index)?.against_first.as_deref()
}

/// Returns a sentence for each trend among a row's findings, such as `Gone: bounce (22 seeds to 0,
/// p<0.001).`
pub fn describe_changes(changes: &[FindingChange]) -> Vec<String> {
    let trends = changes.iter().map(|change| change.trend).sorted().dedup();
    let sentence = |trend: FindingTrend| {
        let own: Vec<(&str, String)> = (changes.iter())
            .filter(|change| change.trend == trend)
            .map(|change| (&*change.check, evidence(change)))
            .collect();

        // Checks with the same figures share them.
        let items = own.iter().map(|(_, evidence)| evidence).unique();
        let mut items = items.map(|shared| {
            let alike = own.iter().filter(|(_, evidence)| evidence == shared);
            format!("{} ({shared})", alike.map(|(check, _)| check).join(", "))
        });
        format!("{}: {}.", heading(trend), items.join(", "))
    };
    let replacements = changes.iter().filter_map(|change| change.replaced_by);
    let replacements = replacements.map(|change| change.to_string()).unique();
    trends.map(sentence).chain(replacements).collect()
}

const fn heading(trend: FindingTrend) -> &'static str {
    match trend {
        FindingTrend::Gone => "Gone",
        FindingTrend::Rarer => "Rarer",
        FindingTrend::PerhapsGone => "Perhaps gone",
        FindingTrend::Replaced => "Replaced by a worse harm",
        FindingTrend::Remains => "Remains",
        FindingTrend::PerhapsNew => "Perhaps new",
        FindingTrend::MoreFrequent => "More frequent",
        FindingTrend::New => "New",
        FindingTrend::NotJudged => "Not judged",
    }
}

fn evidence(change: &FindingChange) -> String {
    let mut text = format!(
        "{} to {}",
        count(change.before, "seed"),
        grouped(change.after)
    );
    if change.not_judged > 0 {
        text += &format!(", {} not judged", grouped(change.not_judged));
    }

    // Without a seed that differs, there was nothing to test.
    if change.gone > 0 || change.new > 0 {
        text += &match change.p_value {
            p if p < 0.001 => ", p<0.001".to_owned(),
            p if p < 0.1 => format!(", p={p:.3}"),
            p => format!(", p={p:.2}"),
        };
    }
    text
}

/// Explains a "perhaps" in the sentences of [`describe_changes`], if they have one.
pub fn too_few_seeds_note(table: &HarmTable) -> Option<&'static str> {
    let changes = table
        .rows
        .iter()
        .filter_map(|row| row.against_first.as_ref());
    let mut trends = changes.flatten().map(|change| change.trend);
    trends
        .any(|trend| matches!(trend, FindingTrend::PerhapsGone | FindingTrend::PerhapsNew))
        .then_some("It takes 6 seeds with a finding to rule out chance: run more with --seeds.")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn texts(lines: &[RichText]) -> Vec<String> {
        lines.iter().map(RichText::plain).collect()
    }

    #[test]
    fn an_unknown_count_is_shown_and_differs_from_zero() {
        let group: GroupHarm = serde_json::from_value(json!({
            "group": "app", "bounced_clients": 0, "errors": {"READONLY": 2, "UNBLOCKED": 5},
            "unfinished_commands": 1, "read_wait_ns": null, "write_wait_ns": 2_000_000,
            "lost_writes": null, "stale_reads": 0,
        }))
        .expect("a group");

        assert_eq!(
            texts(&cell_of_group(&group)),
            [
                "? lost",
                "5 UNBLOCKED",
                "2 READONLY",
                "1 unfinished",
                "waits 2ms"
            ]
        );
        let cells = cells_of_harms(&group);
        let figures: Vec<String> = cells[..5].iter().flat_map(|cell| texts(cell)).collect();
        assert_eq!(figures, ["0", "-", "2ms", "?", "0"]);
    }
}
