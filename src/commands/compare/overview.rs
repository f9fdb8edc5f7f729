//! The default text output of `rebound compare`: the table of harms, then the conclusion.

use rebound_batch::compare::{HarmTable, ScenarioComparison};
use rebound_sim::scenario::escape;
use rebound_sim::valkey::Behaviour;

use super::harm_table;
use crate::output::{Output, Style};
use crate::render::text::comparison::conclusion::{conclusion, next_command, sentences};
use crate::render::text::comparison::harms::too_few_seeds_note;
use crate::render::text::format::unvalidated_row;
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
