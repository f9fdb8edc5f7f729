//! The cells and sentences of a comparison's table of harms, independent of the output format.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_batch::compare::{FindingChange, FindingTrend, GroupHarm, HarmRow, HarmTable};

use crate::render::text::format::{count, grouped, short_span};
use crate::render::text::table::TextAlign;

/// The mark of a count that the runs could not establish.
const UNKNOWN: &str = "?";

/// The mark of a cell with nothing to report.
const NOTHING: &str = "-";

/// A table of harms as text.
pub struct HarmGrid {
    /// The columns after that of the labels.
    pub columns: Vec<HarmColumn>,
    /// A row for each behaviour or variant.
    pub rows: Vec<HarmGridRow>,
    /// The explanation of the cells.
    pub caption: String,
}

pub struct HarmColumn {
    /// The lines of the head.
    pub head: Vec<String>,
    /// To the right if each cell is one figure.
    pub align: TextAlign,
}

pub struct HarmGridRow {
    pub label: String,
    /// The two parts of the label. The case is empty unless the table is a grid.
    pub choice: String,
    pub case: String,
    /// The lines of each cell.
    pub cells: Vec<Vec<HarmLine>>,
}

/// One line of a cell.
pub struct HarmLine {
    pub text: String,
    pub tone: HarmTone,
}

/// The weight of a line, for formats that have colours.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum HarmTone {
    /// A bounce, an error, or wrong data.
    Harm,
    /// A wait, which every failover has.
    Wait,
    /// A zero, or an unknown count.
    Absent,
}

impl HarmLine {
    fn new(text: impl Into<String>, tone: HarmTone) -> HarmLine {
        HarmLine {
            text: text.into(),
            tone,
        }
    }

    fn of_count(count: Option<u64>) -> HarmLine {
        match count {
            None => HarmLine::new(UNKNOWN, HarmTone::Absent),
            Some(0) => HarmLine::new("0", HarmTone::Absent),
            Some(count) => HarmLine::new(grouped(count), HarmTone::Harm),
        }
    }

    fn of_wait(nanos: Option<u64>) -> HarmLine {
        match nanos {
            None => HarmLine::new(NOTHING, HarmTone::Absent),
            Some(0) => HarmLine::new("0", HarmTone::Absent),
            Some(nanos) => HarmLine::new(short_span(nanos), HarmTone::Wait),
        }
    }
}

impl HarmColumn {
    fn new(head: &[&str], align: TextAlign) -> HarmColumn {
        HarmColumn {
            head: head.iter().map(|&line| line.to_owned()).collect(),
            align,
        }
    }
}

impl HarmGrid {
    /// Lays out `table`. A single client group gets a column for each kind of harm. Several groups
    /// get a column each, which lists the harm that they have suffered.
    pub fn new(table: &HarmTable) -> HarmGrid {
        // The scenarios of `--side-by-side` need not have the same groups.
        let groups = table.rows.iter().flat_map(|row| &row.groups);
        let names: Vec<&str> = groups.map(|group| &*group.group).unique().collect();
        let has_one_group = names.len() == 1;

        let mut columns = vec![HarmColumn::new(&["flagged", "runs"], TextAlign::Right)];
        let has_inconclusive = table.rows.iter().any(|row| row.inconclusive > 0);
        if has_inconclusive {
            columns.push(HarmColumn::new(&["inconclusive", "runs"], TextAlign::Right));
        }
        if has_one_group {
            columns.extend(columns_of_harms());
        } else {
            columns.extend(
                names
                    .iter()
                    .map(|name| HarmColumn::new(&[name], TextAlign::Left)),
            );
        }

        let row = |row: &HarmRow| {
            let mut cells = vec![vec![HarmLine::of_count(Some(row.flagged))]];
            if has_inconclusive {
                cells.push(vec![HarmLine::of_count(Some(row.inconclusive))]);
            }
            for name in &names {
                match row.groups.iter().find(|group| group.group == *name) {
                    Some(group) if has_one_group => cells.extend(cells_of_harms(group)),
                    Some(group) => cells.push(cell_of_group(group)),
                    None => cells.push(vec![HarmLine::new("absent", HarmTone::Absent)]),
                }
            }
            cells.resize_with(columns.len(), Vec::new);
            let (choice, case) = match &row.standing {
                Some(standing) => (standing.choice.clone(), standing.case.clone()),
                None => (row.label.clone(), String::new()),
            };
            HarmGridRow {
                label: row.label.clone(),
                choice,
                case,
                cells,
            }
        };
        let rows: Vec<HarmGridRow> = table.rows.iter().map(row).collect();

        let caption = caption(table, &rows, has_one_group);
        HarmGrid {
            columns,
            rows,
            caption,
        }
    }
}

/// Returns the columns for [`cells_of_harms`].
fn columns_of_harms() -> [HarmColumn; 6] {
    [
        HarmColumn::new(&["bounced", "clients"], TextAlign::Right),
        HarmColumn::new(&["read", "wait"], TextAlign::Right),
        HarmColumn::new(&["write", "wait"], TextAlign::Right),
        HarmColumn::new(&["lost", "writes"], TextAlign::Right),
        HarmColumn::new(&["stale", "reads"], TextAlign::Right),
        HarmColumn::new(&["errors"], TextAlign::Left),
    ]
}

fn cells_of_harms(group: &GroupHarm) -> [Vec<HarmLine>; 6] {
    let mut errors = error_lines(group);
    if errors.is_empty() {
        errors.push(HarmLine::of_count(Some(0)));
    }
    [
        vec![HarmLine::of_count(group.bounced_clients)],
        vec![HarmLine::of_wait(group.read_wait_ns)],
        vec![HarmLine::of_wait(group.write_wait_ns)],
        vec![HarmLine::of_count(group.lost_writes)],
        vec![HarmLine::of_count(group.stale_reads)],
        errors,
    ]
}

/// Lists the harm to a group, the worst first. It leaves out only what is known to be zero.
fn cell_of_group(group: &GroupHarm) -> Vec<HarmLine> {
    let counted = |count: Option<u64>, what: &str| {
        let line = HarmLine::of_count(count);
        (count != Some(0)).then(|| HarmLine::new(format!("{} {what}", line.text), line.tone))
    };
    let mut lines: Vec<HarmLine> = [
        counted(group.lost_writes, "lost"),
        counted(group.stale_reads, "stale"),
        counted(group.bounced_clients, "bounced"),
    ]
    .into_iter()
    .flatten()
    .collect();
    lines.extend(error_lines(group));

    let waits = match (group.read_wait_ns, group.write_wait_ns) {
        (Some(reads), Some(writes)) => vec![("reads wait", reads), ("writes wait", writes)],
        (Some(nanos), None) | (None, Some(nanos)) => vec![("waits", nanos)],
        (None, None) => Vec::new(),
    };
    for (words, nanos) in waits {
        if nanos > 0 {
            let text = format!("{words} {}", short_span(nanos));
            lines.push(HarmLine::new(text, HarmTone::Wait));
        }
    }

    if lines.is_empty() {
        lines.push(HarmLine::new(NOTHING, HarmTone::Absent));
    }
    lines
}

/// Returns a line for each error code, the most frequent first, and one for unfinished commands.
fn error_lines(group: &GroupHarm) -> Vec<HarmLine> {
    let errors = group.errors.iter().map(|(code, count)| (&**code, *count));
    errors
        .sorted_by_key(|(_, count)| Reverse(*count))
        .chain([("unfinished", group.unfinished_commands)])
        .filter(|(_, count)| *count > 0)
        .map(|(what, count)| HarmLine::new(format!("{} {what}", grouped(count)), HarmTone::Harm))
        .collect()
}

fn caption(table: &HarmTable, rows: &[HarmGridRow], has_one_group: bool) -> String {
    let runs = count(table.rows.first().map_or(0, |row| row.runs), "run");
    let mut caption = if has_one_group {
        format!("Counts are totals over {runs}.")
    } else {
        format!("Each group's lost writes, stale reads, bounced clients and errors in {runs}.")
    };
    caption += " A wait is the longest time that a client went unserved.";

    let mut lines = rows.iter().flat_map(|row| row.cells.iter().flatten());
    if lines.any(|line| line.text.starts_with(UNKNOWN)) {
        caption += &format!(" {UNKNOWN} means that the runs could not measure it.");
    }
    caption
}

/// Warns of the rows that allow stale reads and show none, since they would look best.
pub fn stale_read_note(table: &HarmTable) -> Option<String> {
    let shows_none = |row: &&HarmRow| {
        let mut counts = row.groups.iter().filter_map(|group| group.stale_reads);
        row.allows_stale_reads && counts.all(|count| count == 0)
    };
    let labels: Vec<&String> = (table.rows.iter().filter(shows_none))
        .map(|row| {
            row.standing
                .as_ref()
                .map_or(&row.label, |standing| &standing.choice)
        })
        .unique()
        .collect();

    // A risk that all rows share is no reason to choose among them.
    let is_shared = table.rows.iter().all(|row| row.allows_stale_reads);
    if labels.is_empty() || (is_shared && table.rows.len() > 1) {
        return None;
    }
    Some(format!(
        "Stale reads are possible under {}: the demoted primary answers reads. These runs show \
         none, but the scenario `stale-reads` does.",
        labels.iter().join(", ")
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

    fn texts(lines: &[HarmLine]) -> Vec<&str> {
        lines.iter().map(|line| &*line.text).collect()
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
        let figures: Vec<&str> = cells[..5].iter().flat_map(|cell| texts(cell)).collect();
        assert_eq!(figures, ["0", "-", "2ms", "?", "0"]);
    }
}
