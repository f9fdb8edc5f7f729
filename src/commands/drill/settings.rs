//! The list that says how each setting of an input was treated.

use itertools::Itertools;
use rebound_import::report::{InitInputFileEntry, SettingImportReport, SettingTreatment};
use rebound_sim::scenario::escape;
use strum::VariantArray;

use crate::output::Output;
use crate::render::text::format::labelled;

/// The column at which lists of settings start.
const COLUMN: usize = 19;
/// The number of names that are shown of a list that needs no attention, without `--verbose`.
const SHORT_LIST: usize = 8;

pub fn describe_input(input: &InitInputFileEntry, is_brief: bool, out: &Output) -> String {
    let needs_attention = |treatment: &SettingTreatment| {
        matches!(
            treatment,
            SettingTreatment::Unsupported | SettingTreatment::Unknown
        )
    };
    let rows: String = SettingTreatment::VARIANTS
        .iter()
        .filter(|treatment| !is_brief || needs_attention(treatment))
        .map(|treatment| render_rows(input, *treatment, out))
        .collect();
    if rows.is_empty() && is_brief {
        return rows;
    }
    format!("\n{} ({})\n{rows}", escape(&input.file), input.format)
}

/// Lists the input's settings with this treatment. Each unsupported one has a row with its reason.
fn render_rows(input: &InitInputFileEntry, treatment: SettingTreatment, out: &Output) -> String {
    use SettingTreatment::{Default, Irrelevant, Unsupported};
    let settings = input
        .settings
        .iter()
        .filter(|setting| setting.treatment == treatment);
    let settings = settings.unique_by(|setting| &setting.name);
    let row = |text: &str| labelled(&format!("  {treatment}"), COLUMN, text);

    if treatment == Unsupported {
        let reason = |setting: &SettingImportReport| {
            row(&format!(
                "{} {}",
                setting.name,
                setting.reason.unwrap_or("")
            ))
        };
        return settings.map(reason).collect();
    }

    let names: Vec<&str> = settings.map(|setting| &*setting.name).collect();
    let is_short = matches!(treatment, Default | Irrelevant) && !out.verbose();
    match names.split_at_checked(SHORT_LIST) {
        Some((shown, rest)) if is_short && rest.len() > 1 => row(&format!(
            "{} and {} more (--verbose)",
            shown.join(", "),
            rest.len()
        )),
        Some(_) | None if names.is_empty() => String::new(),
        Some(_) | None => row(&names.join(", ")),
    }
}
