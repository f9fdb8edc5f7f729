//! The default text output of `rebound compare`: the conclusion, then the main metrics.

use rebound_batch::compare::{BehaviourResults, Metric, ScenarioComparison};
use rebound_sim::scenario::{escape, scenario_arguments};
use rebound_sim::valkey::Behaviour;

use crate::commands::compare::table::text_table;
use crate::output::{Output, Style};
use crate::render::text::comparison::conclusion::{conclusion, sentences};
use crate::render::text::comparison::rows::{ComparisonRow, spread, sum};
use crate::render::text::format::behaviour_options;
use crate::render::text::format::{grouped, short_span, unvalidated_row};
use crate::render::text::summary::{OneScreenReport, paragraph, warnings};

/// The most lines for one scenario.
const MAX_LINES: usize = 50;

/// Returns the text for one scenario. `--verbose` keeps every part.
pub fn text(
    out: &Output,
    title: &str,
    scenario: &ScenarioComparison,
    warnings: &[String],
) -> String {
    // The number of an optional part is its rank. Parts with a low rank get room first.
    let mut layout = OneScreenReport::default();
    layout.required(format!("{}\n", out.paint(Style::Bold, title)));
    layout.required(paragraph(&conclusion(scenario), ""));
    layout.required("\n");

    for (behaviour, words) in sentences(scenario) {
        let hanging = paragraph(&format!("{behaviour}: {words}"), "    ");
        // Cutting two spaces from the first line gives a hanging indent.
        layout.optional(2, &hanging[2..]);
    }
    for column in &scenario.behaviours {
        if let Ok(real) = Behaviour::of_results(&column.behaviour)
            && real.binaries().is_some()
        {
            layout.optional(
                0,
                format!("  {} is {}\n", real.name, escape(&real.options())),
            );
        }
    }

    if let Some(command) = next_command(scenario) {
        layout.required(format!("\nNext:\n  {command}\n"));
    }

    if !warnings.is_empty() {
        layout.required("\n");
    }
    for warning in warnings {
        layout.optional(0, warnings::text(out, warning));
    }

    layout.optional(1, key_figures(out, scenario));
    for column in &scenario.behaviours {
        layout.optional(1, unvalidated_row(column.not_compared.as_deref()));
    }

    if out.verbose() {
        return layout.fit(usize::MAX);
    }
    layout.required("\n--verbose prints every figure and difference.\n");
    // A blank line separates scenarios.
    layout.fit(MAX_LINES - 1)
}

/// Returns the command that shows the first behaviour that is not clean.
fn next_command(scenario: &ScenarioComparison) -> Option<String> {
    let mut columns = scenario.behaviours.iter();
    let flagged = columns
        .clone()
        .find_map(|column| Some((column, column.worst_seed.as_ref()?)));
    let (column, seed) = flagged.or_else(|| {
        columns.find_map(|column| {
            let step = column.steps.iter().find(|step| step.failed > 0)?;
            Some((column, &step.example.as_ref()?.seed))
        })
    })?;
    Some(format!(
        "rebound run {} --seed {seed} {}",
        scenario_arguments(&scenario.scenario_path, &scenario.overrides),
        behaviour_options(&column.behaviour)
    ))
}

/// Returns a table with a row for each behaviour. It leaves out columns of zeros.
fn key_figures(out: &Output, scenario: &ScenarioComparison) -> String {
    type KeyFigureColumn = (
        &'static str,
        fn(&BehaviourResults) -> u64,
        fn(u64) -> String,
    );
    let figures: [KeyFigureColumn; 7] = [
        ("flagged", |results| results.verdicts.flagged, grouped),
        (
            "inconclusive",
            |results| results.verdicts.inconclusive,
            grouped,
        ),
        (
            "lost writes",
            |results| sum(results, Metric::LostWrites),
            grouped,
        ),
        ("errors", |results| sum(results, Metric::Failed), grouped),
        (
            "max chain",
            |results| spread(results, Metric::LongestChain).max,
            grouped,
        ),
        (
            "write outage",
            |results| spread(results, Metric::WriteOutage).max,
            short_span,
        ),
        (
            "read outage",
            |results| spread(results, Metric::ReadOutage).max,
            short_span,
        ),
    ];

    let columns = &scenario.behaviours;
    let is_used = |(_, value, _): &KeyFigureColumn| columns.iter().any(|column| value(column) > 0);
    let figures: Vec<KeyFigureColumn> = figures.into_iter().filter(is_used).collect();
    if figures.is_empty() {
        return String::new();
    }

    let row = |column: &BehaviourResults| ComparisonRow {
        label: column.behaviour.clone(),
        cells: (figures.iter())
            .map(|(_, value, show)| show(value(column)))
            .collect(),
        values: Vec::new(),
    };
    let rows: Vec<ComparisonRow> = columns.iter().map(row).collect();
    let heads: Vec<&str> = figures.iter().map(|(head, ..)| *head).collect();
    let caption = paragraph(
        "Totals over all runs; outages are the longest of any run.",
        "",
    );
    format!("\n{caption}{}", text_table(out, "", &heads, &rows))
}
