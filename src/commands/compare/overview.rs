//! The default text output of `rebound compare`: the table of harms, then the conclusion.

use rebound_batch::compare::{HarmTable, ScenarioComparison};
use rebound_sim::scenario::{escape, scenario_arguments};
use rebound_sim::valkey::Behaviour;

use super::harm_table;
use crate::output::{Output, Style};
use crate::render::text::comparison::conclusion::{conclusion, sentences};
use crate::render::text::comparison::harms::too_few_seeds_note;
use crate::render::text::format::{unvalidated_row, version_options};
use crate::render::text::summary::{paragraph, warnings};

/// Returns the text for one scenario.
pub fn text(
    out: &Output,
    title: &str,
    scenario: &ScenarioComparison,
    harms: &HarmTable,
    warnings: &[String],
) -> String {
    let mut text = format!("{}\n", out.paint(Style::Bold, title));
    text += &harm_table::terminal(out, harms);
    text += &format!("\n{}", paragraph(&conclusion(scenario, Some(harms)), ""));

    for (version, words) in sentences(scenario, Some(harms)) {
        let hanging = paragraph(&format!("{version}: {words}"), "    ");
        // Cutting two spaces from the first line gives a hanging indent.
        text += &hanging[2..];
    }
    for column in &scenario.versions {
        if let Ok(real) = Behaviour::of_results(&column.version)
            && real.binaries().is_some()
        {
            text += &format!("  {} is {}\n", real.name, escape(&real.options()));
        }
        text += &unvalidated_row(column.not_compared.as_deref());
    }
    if let Some(note) = too_few_seeds_note(harms) {
        text += &paragraph(note, "");
    }

    if !warnings.is_empty() {
        text.push('\n');
    }
    for warning in warnings {
        text += &warnings::text(out, warning);
    }

    if let Some(command) = next_command(scenario) {
        text += &format!("\nNext:\n  {command}\n");
    }
    if !out.verbose() {
        text += "\n--verbose prints every figure and difference.\n";
    }
    text
}

/// Returns the command that shows the first behaviour that is not clean.
fn next_command(scenario: &ScenarioComparison) -> Option<String> {
    let mut columns = scenario.versions.iter();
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
        scenario_arguments(&scenario.scenario_path, &scenario.overrides_to_reproduce()),
        version_options(&column.version)
    ))
}
