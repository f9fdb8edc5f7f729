//! The report of `rebound init`: the treatment of each setting, and the assumptions.

use itertools::Itertools;
use rebound_import::report::{InitInputFileEntry, SettingImportReport, SettingTreatment};
use rebound_sim::scenario::{escape, shell_path};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use strum::VariantArray;

use super::all_drills::{self, DrillOutcome};
use crate::output::Output;
use crate::render::text::format::{count, labelled, wrap};

/// The column at which lists of settings start.
const COLUMN: usize = 19;
/// The number of names that are shown of a list that needs no attention, without `--verbose`.
const SHORT_LIST: usize = 8;

/// A scenario and its origin: `rebound init --format json`.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct InitReport {
    /// Always `rebound.init/1`.
    pub(super) schema: &'static str,
    /// The file that was written, if any.
    pub(super) file: Option<String>,
    /// The inputs, in the order of the command line, and then the files that they mount.
    pub(super) inputs: Vec<InitInputFileEntry>,
    /// The reasons why a failover will go wrong or the drill may mislead, each with its fix.
    #[serde(default)]
    pub(super) warnings: Vec<String>,
    /// The facts that no input gave, as sentences.
    pub(super) assumptions: Vec<String>,
    /// The scenario. With `--drill all`, that of `primary-crash`.
    pub(super) scenario: Value,
    /// The results of `--drill all`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) drills: Vec<DrillOutcome>,
    /// The reason why the model cannot judge the scenario.
    #[serde(skip)]
    pub(super) needs_real_servers: Option<String>,
    /// The instructions for running the exported scripts.
    #[serde(skip)]
    pub(super) script_instructions: Option<String>,
}

impl InitReport {
    /// The value of the `schema` field.
    pub(super) const SCHEMA: &str = "rebound.init/1";

    /// Returns the report as text. With `--quiet`, it has only the warnings and the settings that
    /// are left out, or the table of drills.
    pub(super) fn text(&self, out: &Output) -> String {
        let warning = |text: &String| labelled("warning:", 9, &escape(text)) + "\n";
        let mut text: String = self.warnings.iter().map(warning).collect();
        if !out.quiet() {
            text += &(self.summary() + "\n");
        }
        if !self.drills.is_empty() {
            text += &all_drills::table(&self.drills, out);
        }
        text.extend(self.inputs.iter().map(|input| describe_input(input, out)));
        if out.quiet() {
            return text;
        }
        if !self.assumptions.is_empty() {
            text += "Assumed:\n";
        }
        for assumption in &self.assumptions {
            text += &labelled("  -", 4, &escape(assumption));
        }
        if self.scenario["known_problems"].is_array() && self.drills.is_empty() {
            text +=
                "\nEvery run is inconclusive until the scenario's \"known_problems\" are fixed.\n";
        }
        if let Some(reason) = &self.needs_real_servers {
            text += &format!(
                "\n{}",
                wrap(
                    &format!("Only real servers can run this drill, because {reason}."),
                    ""
                )
            );
        }
        if let Some(instructions) = &self.script_instructions {
            text += instructions;
        } else if let Some(file) = &self.file {
            let server = self
                .needs_real_servers
                .as_ref()
                .map_or("", |_| " --server valkey-server");
            let file = format!("{}{server}", shell_path(file));
            text += &format!("\nNext:\n  rebound run {file}\n  rebound compare {file} --suggest\n");
        }
        text
    }

    fn summary(&self) -> String {
        let scenario = &self.scenario;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let nodes = scenario["nodes"].as_array().map_or(0, Vec::len) as u64;
        let sentinels = scenario["sentinel"]["count"].as_u64();
        let sentinels =
            sentinels.map_or(String::new(), |it| format!(", {}", count(it, "Sentinel")));
        let group = &scenario["clients"][0];
        let policy = group["policy"].get("preset").unwrap_or(&group["policy"]);
        let (name, description) = if self.drills.is_empty() {
            (text(&scenario["name"]), text(&scenario["description"]))
        } else {
            (
                "All drills".to_owned(),
                "Each runs once, with seed 1.".to_owned(),
            )
        };
        let summary = format!(
            "{}: {} of {}{sentinels} and {} of {}. {}",
            escape(self.file.as_deref().unwrap_or(&name)),
            count(nodes, "server"),
            text(&scenario["behaviour"]),
            count(group["count"].as_u64().unwrap_or(1), "client"),
            text(policy),
            description,
        );
        wrap(&summary, "")
    }
}

fn describe_input(input: &InitInputFileEntry, out: &Output) -> String {
    let rows = SettingTreatment::VARIANTS
        .iter()
        .map(|it| render_rows(input, *it, out));
    let rows: String = rows.collect();
    if rows.is_empty() && out.quiet() {
        return rows;
    }
    format!("{} ({})\n{rows}\n", escape(&input.file), input.format)
}

fn render_rows(input: &InitInputFileEntry, treatment: SettingTreatment, out: &Output) -> String {
    use SettingTreatment::{Default, Irrelevant, Unknown, Unsupported};
    if out.quiet() && !matches!(treatment, Unsupported | Unknown) {
        return String::new();
    }
    let settings = input.settings.iter().filter(|it| it.treatment == treatment);
    let settings = settings.unique_by(|it| &it.name);
    let row = |text: &str| labelled(&format!("  {}", treatment.label()), COLUMN, text);
    if treatment == Unsupported {
        let reason =
            |it: &SettingImportReport| row(&format!("{} {}", it.name, it.reason.unwrap_or("")));
        return settings.map(reason).collect();
    }
    let names: Vec<&str> = settings.map(|it| &*it.name).collect();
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
