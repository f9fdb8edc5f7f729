//! The table and sentences of a comparison of scenarios, independent of the output format.

use std::collections::BTreeSet;

use itertools::Itertools;
use rebound_batch::compare::{
    CompareReport, FindingChange, Metric, SuggestedScenarioChange, VariantComparison,
    VariantMetricStats, VariantMetricVerdict, VariantSummary,
};
use rebound_recipes::RecipeExcerpt;
use rebound_sim::scenario::{scenario_arguments, shell_word};

use super::conclusion::{next_command, run_command};
use super::harms::{ENDLESS, changes_of, describe_changes};
use super::rows::{difference, mean};
use crate::render::document::{Document, RichText, Table, command, heading, paragraph, paragraphs};
use crate::render::text::fix;
use crate::render::text::format::{count, unvalidated, version_options};

/// The metrics of the table.
const COLUMNS: [Metric; 5] = [
    Metric::WriteOutage,
    Metric::ReadOutage,
    Metric::Failed,
    Metric::LostWrites,
    Metric::FlaggedClients,
];

/// The heads of [`COLUMNS`].
const HEADS: [&str; 5] = [
    "write outage",
    "read outage",
    "errors",
    "lost writes",
    "bounced clients",
];

/// The further metrics whose significant changes are reported.
const SIDE_EFFECTS: [Metric; 9] = [
    Metric::WritesAtRisk,
    Metric::Bounces,
    Metric::DuplicateWrites,
    Metric::Unfinished,
    Metric::TwoPrimaries,
    Metric::StaleReads,
    Metric::LongestPostponement,
    Metric::FullResyncs,
    Metric::Connections,
];

pub(super) fn name(metric: Metric) -> &'static str {
    let column = COLUMNS.iter().position(|column| *column == metric);
    column.map_or(metric.words(), |index| HEADS[index])
}

/// Returns the scenarios, their behaviours and the seeds.
pub fn title(report: &CompareReport) -> String {
    // A suggested upgrade is a change, and not the subject of the comparison.
    let is_search = (report.variants.as_ref()).is_some_and(|variants| variants.search.is_some());
    let subjects = if is_search { 1 } else { report.scenarios.len() };
    let columns = report
        .scenarios
        .iter()
        .take(subjects)
        .flat_map(|scenario| &scenario.versions);
    let versions = columns.map(|column| &column.version).unique().join(", ");
    let scenarios = report.scenarios.iter().map(|scenario| &scenario.scenario);
    let scenarios = scenarios.unique().join(", ");
    format!("{scenarios} under {versions}, seeds {}", report.seeds)
}

/// Returns the explanation of the table.
pub fn caption(report: &CompareReport) -> String {
    format!(
        "Means per run over {}, ± their {}% interval. An outage is the longest of any client.",
        count(report.seeds.done, "seed"),
        report.intervals.level_percent
    )
}

/// Returns the label of each variant. Suggestions are numbered.
pub fn labels(variants: &VariantComparison) -> Vec<String> {
    let label = |(rank, row): (usize, &VariantSummary)| match row.change {
        Some(_) => format!("{rank}. {}", row.label),
        None => row.label.clone(),
    };
    variants.rows.iter().enumerate().map(label).collect()
}

pub fn means(variants: &VariantComparison) -> Document {
    let mut table = Table::new("Means per run").text("").numbers(HEADS).wide();
    for (label, row) in labels(variants).into_iter().zip(&variants.rows) {
        let cells = COLUMNS.map(|metric| format_cell(metric, row.figure(metric)));
        table.row([label].into_iter().chain(cells));
    }
    Document::from(table).indented(2)
}

fn format_cell(metric: Metric, figure: Option<&VariantMetricStats>) -> String {
    let Some(figure) = figure else {
        let is_outage = matches!(metric, Metric::ReadOutage | Metric::WriteOutage);
        return if is_outage { ENDLESS } else { "not counted" }.to_owned();
    };
    let margin = (figure.high - figure.mean).max(figure.mean - figure.low);
    let value = mean(metric.unit(), figure.mean);
    if margin > 0.0 {
        format!("{value} ±{}", mean(metric.unit(), margin))
    } else {
        value
    }
}

/// Returns the label and the edits of the best suggestion, if one is recommended.
pub fn best(variants: &VariantComparison) -> Option<(&str, &SuggestedScenarioChange)> {
    let row = variants.rows.get(1)?;
    let change = row.change.as_ref().filter(|change| change.recommended)?;
    Some((&row.label, change))
}

/// Returns the recipes that the recommended changes refer to, each once.
pub fn recipes(variants: &VariantComparison) -> Vec<&RecipeExcerpt> {
    let changes = variants.rows.iter().filter_map(|row| row.change.as_ref());
    let mut recipes = Vec::new();
    for change in changes.filter(|change| change.recommended) {
        for recipe in &change.recipes {
            if !recipes.contains(&recipe) {
                recipes.push(recipe);
            }
        }
    }
    recipes
}

/// Returns the answer of `--suggest`.
pub fn conclusion(variants: &VariantComparison) -> Option<String> {
    let search = variants.search.as_ref()?;
    let tried = search.discarded.len() + variants.rows.len().saturating_sub(1);
    let changes = count(tried as u64, "change");
    Some(match best(variants) {
        Some((_, change)) => {
            let best = &variants.rows[1];
            let metrics = COLUMNS.into_iter().chain([Metric::DuplicateWrites]);
            let worse =
                metrics.filter(|metric| best.effect(*metric) == Some(VariantMetricVerdict::Higher));
            let trade_off = match &*worse.map(name).join(", ") {
                "" => String::new(),
                worse => format!(" This is a trade-off, since it increases: {worse}."),
            };
            format!(
                "Tried {changes}. The best: {}{trade_off}",
                change.description
            )
        }
        None if search.stopped => "No change was confirmed before the search stopped.".to_owned(),
        None if tried == 0 => "None of the known changes applies to this scenario.".to_owned(),
        None => format!("Tried {changes}. None has a clear gain."),
    })
}

/// Returns the section of each row that has one. `verbose` covers every metric, and adds the
/// interval of each difference.
pub fn details(report: &CompareReport, variants: &VariantComparison, verbose: bool) -> Document {
    let harms = report.tables.first();
    let mut all = Document::default();
    let mut baseline = 0;
    for (index, (label, scenario)) in labels(variants)
        .into_iter()
        .zip(&report.scenarios)
        .enumerate()
    {
        let mut figures = variants.rows[index].figures.values();
        let row = &variants.rows[index];
        let mut body = Document::default();
        if figures.all(|figure| figure.against_first.is_none()) {
            baseline = index;
        } else {
            let changes = changes_of(harms, index).unwrap_or_default();
            body += paragraphs(notes(&variants.rows[baseline], row, changes, verbose));
            body += row
                .change
                .as_ref()
                .filter(|change| change.recommended)
                .map(fix::steps);
        }

        // It repeats the row's worst run, or else its first.
        if variants.search.is_none()
            && let Some(column) = scenario.versions.first()
        {
            let first_run = || run_command(scenario, column, &report.seeds.from);
            body += command(next_command(scenario).unwrap_or_else(first_run));
        }
        all += body.indented(2).below(heading(RichText::bold(label)));
    }
    all
}

/// Returns the sentences that compare `row` with its baseline, `first`.
fn notes(
    first: &VariantSummary,
    row: &VariantSummary,
    changes: &[FindingChange],
    verbose: bool,
) -> Vec<String> {
    let metrics = if verbose {
        Metric::ALL.to_vec()
    } else {
        [&COLUMNS[..], &SIDE_EFFECTS].concat()
    };

    let describe = |metric: Metric| {
        let before = first.figure(metric)?;
        let after = row.figure(metric)?;
        let from = mean(metric.unit(), before.mean);
        let to = mean(metric.unit(), after.mean);
        let interval = match after.against_first {
            Some(estimate) if verbose => format!(" ({})", difference(metric, estimate)),
            _ => String::new(),
        };
        Some(format!("mean {} {from} to {to}{interval}", name(metric)))
    };
    let list = |heading: &str, effect: VariantMetricVerdict, among: &[Metric]| {
        let affected = among
            .iter()
            .filter(|metric| row.effect(**metric) == Some(effect));
        let items: Vec<String> = affected.filter_map(|metric| describe(*metric)).collect();
        (!items.is_empty()).then(|| format!("{heading}: {}.", items.join(", ")))
    };

    // A row has a `change` if `--suggest` made it, and a higher figure is then that change's cost.
    let change = row.change.as_ref();
    let higher = change.map_or("Higher", |_| "Measured cost");
    let uncertain = if verbose { &metrics[..] } else { &COLUMNS };

    // A harm that only one side has is no noise, even if it is too rare for these seeds to confirm.
    let is_one_sided = |metric: &Metric| {
        let mut figures = [first, row]
            .into_iter()
            .filter_map(|side| side.figure(*metric));
        figures.any(|figure| figure.mean == 0.0)
    };
    let (rare, noisy): (Vec<Metric>, Vec<Metric>) =
        uncertain.iter().copied().partition(is_one_sided);

    let mut effects = describe_changes(changes);
    let lists = [
        list("Lower", VariantMetricVerdict::Lower, &metrics),
        list(higher, VariantMetricVerdict::Higher, &metrics),
        list(
            "Too few seeds to confirm",
            VariantMetricVerdict::WithinNoise,
            &rare,
        ),
        list("Not significant", VariantMetricVerdict::WithinNoise, &noisy),
    ];
    effects.extend(lists.into_iter().flatten());
    if effects.is_empty() {
        effects.push(format!("No difference from {}.", first.label));
    }

    if let Some(change) = change {
        effects.insert(0, change.description.clone());
        if !change.cost.is_empty() {
            effects.push(format!("Cost: {}", change.cost));
        }
        if !change.recommended {
            let reason = if change.is_trade_off {
                "it adds a worse harm than it reduces"
            } else {
                "it has no clear gain, or it loses more writes"
            };
            effects.push(format!("Not recommended: {reason}."));
        }
    }
    effects
}

/// Returns a sentence for each reason why changes were rejected.
pub fn discarded(variants: &VariantComparison) -> Vec<String> {
    let all = variants.search.iter().flat_map(|search| &search.discarded);
    let reasons: BTreeSet<&str> = all.clone().map(|change| change.reason.as_str()).collect();
    let sentence = |reason: &str| {
        let changes = all.clone().filter(|change| change.reason == reason);
        let labels = changes.map(|change| &change.label).join("; ");
        format!("Rejected ({reason}): {labels}.")
    };
    reasons.into_iter().map(sentence).collect()
}

/// Returns the instructions that apply `change`.
pub fn instructions(report: &CompareReport, change: &SuggestedScenarioChange) -> Document {
    let mut instructions = fix::file_edits(change);

    if let Some(baseline) = report.scenarios.first()
        && let Some(column) = baseline.versions.first()
    {
        let mut overrides = baseline.overrides_to_reproduce();
        overrides.extend_from_slice(&change.overrides);
        let servers = match &change.version {
            Some(version) => format!("--version {}", shell_word(version)),
            None => version_options(&column.version),
        };
        let text = format!(
            "rebound run {} --seed {} {servers}",
            scenario_arguments(&baseline.scenario_path, &overrides),
            shell_word(&report.seeds.from),
        );
        let run = if instructions.is_empty() {
            "Run:"
        } else {
            "Then run:"
        };
        instructions += paragraph(run) + command(text).indented(2);
    }
    instructions
}

/// Returns the reasons to doubt the figures: steps without effect, unfinished runs, and rules that
/// were never validated.
pub fn caveats(report: &CompareReport, variants: &VariantComparison) -> Vec<String> {
    let mut caveats = Vec::new();
    for (scenario, row) in report.scenarios.iter().zip(&variants.rows) {
        let Some(column) = scenario.versions.first() else {
            continue;
        };
        if let Some(step) = column.steps.iter().find(|step| step.failed > 0) {
            caveats.push(format!(
                "{}: timeline[{}] ({}) did not take effect in {}. {}",
                row.label,
                step.index,
                step.action,
                count(step.failed, "run"),
                step.example.as_ref().map_or("", |example| &example.reason)
            ));
        } else if column.verdicts.inconclusive > 0 {
            let runs = count(column.verdicts.inconclusive, "inconclusive run");
            caveats.push(format!("{}: the figures include {runs}.", row.label));
        }

        if let Some(what) = &column.not_compared {
            let caveat = format!("{}.", unvalidated(what));
            if !caveats.contains(&caveat) {
                caveats.push(caveat);
            }
        }
    }
    caveats
}
