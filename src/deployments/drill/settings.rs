//! The list that says how each setting of an input was treated.

use itertools::Itertools;
use rebound_cli::output::ReportView;
use rebound_cli::render::document::{Document, gap, labelled, line, wide_paragraph};
use rebound_import::report::{InitInputFileEntry, SettingImportReport, SettingTreatment};
use strum::VariantArray;

/// The column at which lists of settings start.
const COLUMN: usize = 19;
/// The number of names that are shown of a list that needs no attention, without `--verbose`.
const SHORT_LIST: usize = 8;

pub fn describe_input(input: &InitInputFileEntry, view: ReportView) -> Document {
    let needs_attention = |treatment: &SettingTreatment| {
        matches!(
            treatment,
            SettingTreatment::Unsupported | SettingTreatment::Unknown
        )
    };
    let rows: Document = SettingTreatment::VARIANTS
        .iter()
        .filter(|treatment| !view.is_quiet || needs_attention(treatment))
        .map(|treatment| render_rows(input, *treatment, view))
        .collect();
    if rows.is_empty() && view.is_quiet {
        return rows;
    }
    gap() + line(format!("{} ({})", input.file, input.format)) + rows
}

/// Lists the input's settings with this treatment. Each unsupported one has a row with its reason.
fn render_rows(
    input: &InitInputFileEntry,
    treatment: SettingTreatment,
    view: ReportView,
) -> Document {
    use SettingTreatment::{Default, Irrelevant, Unsupported};
    let settings = input
        .settings
        .iter()
        .filter(|setting| setting.treatment == treatment);
    let settings = settings.unique_by(|setting| &setting.name);
    let row = |text: &str| labelled(format!("  {treatment}"), COLUMN, wide_paragraph(text));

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
    let is_short = matches!(treatment, Default | Irrelevant) && !view.is_verbose;
    match names.split_at_checked(SHORT_LIST) {
        Some((shown, rest)) if is_short && rest.len() > 1 => row(&format!(
            "{} and {} more (--verbose)",
            shown.join(", "),
            rest.len()
        )),
        Some(_) | None if names.is_empty() => Document::default(),
        Some(_) | None => row(&names.join(", ")),
    }
}
