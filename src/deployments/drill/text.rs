//! The report for a terminal, and the parts that a page shares with it.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_cli::output::{Output, ReportView, Style};
use rebound_cli::render::document;
use rebound_cli::render::document::{
    Document, ListMarker, RichText, command, gap, heading, line, lines, wide_paragraph,
    wide_paragraphs,
};
use rebound_cli::render::text::format::{count, labelled, wrap};
use rebound_cli::render::text::row::{SharedExplanation, TrialRow};
use rebound_cli::render::text::width;
use rebound_drill::risk::DrillRisk;
use rebound_import::defect::DefectKind;
use rebound_import::report::SettingTreatment;
use rebound_sim::scenario::{escape, shell_path};
use rebound_trial::measure::why_real_servers;
use textwrap::core::display_width;

use super::settings::describe_input;
use super::{InitReport, changes, facts};

const RISK_INDENT: &str = "   ";
/// The column at which the text of a warning or an unknown starts.
const NOTE_COLUMN: usize = 9;
/// The most unknowns without `--verbose`.
const BRIEF_UNKNOWNS: usize = 3;

/// Returns the harm of a risk with its drill, and its cause. The table marks its other drills.
pub fn risk(number: usize, risk: &DrillRisk, out: &Output) -> String {
    let label = format!("{number}. ");
    let title = labelled(&label, label.len(), &escape(&risk.title));
    let mut text = title
        .lines()
        .map(|line| out.paint(Style::Bold, line))
        .join("\n");

    if let Some(drill) = risk.drills.first() {
        let used = title.lines().last().map_or(0, display_width);
        let mut room = width::text().saturating_sub(used);
        if room < drill.len() + 2 {
            text.push('\n');
            room = width::text();
        }
        text += &format!("{drill:>room$}");
    }
    format!("{text}\n{}", wrap(&escape(&risk.why), RISK_INDENT))
}

pub fn fix(risk: &DrillRisk) -> String {
    risk.fix
        .as_ref()
        .map_or(String::new(), |fix| wrap(&escape(fix), RISK_INDENT))
}

impl InitReport {
    /// Returns the headline, and all that stands between it and the risks.
    pub(super) fn opening(&self) -> Document {
        let headline = RichText::verdict(self.tone(), escape(&self.headline()));
        wide_paragraph(headline).classed("answer") + self.lead_and_servers()
    }

    pub(super) fn lead_and_servers(&self) -> Document {
        let mut text = paragraphs(&self.lead());
        text += facts::table(&self.servers).map(|table| gap() + table);
        text + paragraphs(self.legend.as_slice()) + (!self.risks.is_empty()).then(gap)
    }

    /// Returns the table, unless it would have no figure.
    pub(super) fn table_text(&self, out: &Output) -> String {
        let mut table = self.table(out.verbose());
        if !out.verbose() {
            if self.drills.iter().all(|drill| drill.figures.is_none()) {
                return String::new();
            }
            // A drill that does not fit has no result, and so no colour.
            let is_named = |row: &TrialRow| {
                self.named_drills
                    .iter()
                    .any(|drill| drill.name() == row.name)
            };
            table.rows.retain(|row| row.tone.is_some() || is_named(row));
        }
        format!("\n{}", table.document(out.view()).text(out.view()))
    }

    /// Returns the lines below the table.
    pub(super) fn closing(&self, view: ReportView) -> Document {
        let mut text = paragraphs(&self.conclusion());
        text += (!view.is_verbose).then(|| self.brief_caveats());
        if let Some(file) = &self.changes_file {
            let order = "Each builds on the earlier ones.";
            text += wide_paragraph(format!("The steps of each change are in {file}. {order}"));
        }
        if !view.is_quiet {
            text += self.baseline_offer().map(lines);
        }

        // A fix is safe only with its steps, so they are printed if they could not be saved.
        if view.is_verbose || self.changes_file.is_none() {
            text += changes::document(self);
        }
        if view.is_verbose {
            text += self.details(view) + self.origin(view);
        } else if !view.is_quiet {
            let assumptions = count(self.assumptions.len() as u64, "assumption");
            text += wide_paragraph(format!(
                "--verbose adds the evidence, replay commands and {assumptions}."
            ));
        }
        (text + (!view.is_quiet).then(|| self.next_steps())).below(gap())
    }

    /// Returns the warnings that the opening or a risk has.
    fn stated_warnings(&self) -> Vec<&String> {
        let notes = &self.notes;
        let mut stated = notes.leading.iter().collect_vec();
        stated.extend(notes.problems.first().map(|problem| &problem.warning));

        // A risk stands for the same defect in each server, but each lack of access has its own fix.
        let (access, others): (Vec<_>, Vec<_>) = notes
            .defects
            .iter()
            .partition(|defect| defect.kind == DefectKind::Access);
        let defects = access.into_iter().take(1).chain(others);
        stated.extend(defects.map(|defect| &defect.text));
        stated
    }

    /// Returns the caveats that neither the opening nor a risk has stated.
    fn brief_caveats(&self) -> Document {
        let mut text = Document::default();
        let of_platform = self
            .platform
            .as_ref()
            .map(|platform| platform.sentences().join(" "));
        let stated = self.stated_warnings();
        let problems = self.notes.problems.iter().map(|problem| &problem.warning);
        for warning in problems.chain(&self.notes.warnings).unique() {
            let is_stated = stated.contains(&warning);
            if !is_stated && Some(warning) != of_platform.as_ref() {
                text += note("warning:", warning);
            }
        }

        let settings = self.inputs.iter().flat_map(|input| &input.settings);
        let left_out =
            settings.filter(|setting| setting.treatment == SettingTreatment::Unsupported);
        let names = left_out.map(|setting| &setting.name).unique().join(", ");
        if !names.is_empty() {
            text += note("warning:", &format!("The drills leave out {names}."));
        }

        let unknowns = self.unknowns();
        for unknown in unknowns.iter().take(BRIEF_UNKNOWNS) {
            text += note("unknown:", unknown);
        }
        if unknowns.len() > BRIEF_UNKNOWNS {
            text += note(
                "unknown:",
                &format!("--verbose lists {} more.", unknowns.len() - BRIEF_UNKNOWNS),
            );
        }

        // A known problem is a risk, and an unknown is listed above.
        if self.notes.problems.is_empty() {
            let reasons = self.by_drills(|drill| {
                let has_unknowns = drill.figures.iter().any(|figures| !figures.is_understood);
                if drill.is_open() && !has_unknowns {
                    drill.reason.as_slice()
                } else {
                    &[]
                }
            });
            for (names, reason) in reasons {
                text += note("unclear:", &format!("{names}: {reason}"));
            }
        }
        text
    }

    fn details(&self, view: ReportView) -> Document {
        let faults = self
            .drills
            .iter()
            .filter_map(|row| Some(format!("{}: {}", row.drill, row.description.as_ref()?)));

        let mut rows = self.table(true).rows;
        rows.sort_by_key(|row| Reverse(row.severity));
        let faults = bullets(&faults.collect_vec()).below(heading("The drills:"));
        SharedExplanation::sections(view, &rows) + faults + gap()
    }

    /// Returns the origin of the scenario. With `--quiet`, it has only the caveats and the settings
    /// that are left out.
    pub fn origin(&self, view: ReportView) -> Document {
        let warnings = self.warnings.iter();
        let mut text: Document = warnings.map(|warning| note("warning:", warning)).collect();
        text += (!view.is_quiet).then(|| wide_paragraph(self.summary()));
        let inputs = self.inputs.iter().map(|input| describe_input(input, view));
        text += inputs
            .collect::<Document>()
            .folded("The settings of each input");

        if !view.is_quiet {
            let name = (gap() + line("Assumed:")).only_in_terminal();
            let assumptions = bullets(&self.open_assumptions(view.is_verbose)).below(name);
            text += assumptions.folded(count(self.assumptions.len() as u64, "assumption"));
        }
        let name = (!self.drills.is_empty()).then(|| gap() + line("Notes:"));
        text + bullets(&self.caveats()).below(Document::from(name).only_in_terminal())
    }

    pub fn next_steps(&self) -> Document {
        let mut text = Document::default();
        if self.scenario["known_problems"].is_array() && self.drills.is_empty() {
            text += gap()
                + line(
                    "Every run is inconclusive until the scenario's \"known_problems\" are fixed.",
                );
        }

        let is_untried = self.drills.is_empty() && self.plan.describe_known_problems().is_none();
        let mut server = "";
        if is_untried && let Some(reason) = why_real_servers(&self.plan) {
            text += gap()
                + wide_paragraph(format!(
                    "Only real servers can run this drill, because {reason}."
                ));
            server = " --server valkey-server";
        }

        if let Some(instructions) = &self.script_instructions {
            text += lines(instructions);
        } else if let Some(file) = &self.file {
            let file = format!("{}{server}", shell_path(file));
            let commands = command(format!("rebound run {file}"))
                + command(format!("rebound compare {file} --suggest"));
            text += gap() + line("Next:") + commands.indented(2);
        } else if self.drills.is_empty() {
            text += gap()
                + line("For the deployment's risks, pass the same inputs to `rebound drill`.");
        }
        text
    }
}

fn note(label: &str, text: &str) -> Document {
    document::labelled(label, NOTE_COLUMN, wide_paragraph(escape(text)))
}

fn paragraphs(texts: &[String]) -> Document {
    wide_paragraphs(texts.iter().map(|text| escape(text)))
}

fn bullets(items: &[String]) -> Document {
    let bullet = |item: &String| wide_paragraph(escape(item)).item(ListMarker::Dash);
    items.iter().map(bullet).collect()
}
