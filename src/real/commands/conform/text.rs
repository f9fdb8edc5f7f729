//! The text output of `rebound conform`.

use itertools::Itertools;
use rebound_cli::output::{Output, Style};
use rebound_cli::render::text::format::{count, grouped};
use rebound_cli::render::text::table::AlignedTable;
use rebound_cli::render::text::table::TextAlign::Left;
use rebound_conform::confirmation::FindingConfirmation;
use rebound_conform::report::{
    ConformReport, ConformRun, InjectedDefectResult, MinimisedMismatchScenario,
};
use rebound_sim::scenario::{LiveUnsupportedFeature, escape};

/// Returns the text output. Among several runs, those that agree get one line each.
pub fn render(report: &ConformReport, out: &Output) -> String {
    let mut text = String::new();
    let full = report.runs.len() == 1 && !out.quiet();
    for run in &report.runs {
        if !run.agrees() || full || !run.findings.is_empty() {
            text.push_str(&render_run(run, full, out));
        } else if !out.quiet() {
            text.push_str(&format!(
                "{}  {}: {} facts\n",
                out.paint(Style::Good, "agrees"),
                title(run),
                grouped(run.agreement.compared().into())
            ));
        }
    }
    text.push_str(&render_lists(report, out));

    text += &format!(
        "{} agree, {} differ\n",
        grouped(report.agree),
        grouped(report.differ)
    );

    let randoms = report.runs.iter().filter_map(|run| run.random.as_ref());
    let intermittent = randoms.filter(|random| !random.once.is_empty()).count();
    if intermittent > 0 {
        let intermittent = grouped(intermittent as u64);
        text.push_str(&format!(
            "{intermittent} of those that agree differed intermittently\n"
        ));
    }
    text
}

/// Returns the lines about skipped scenarios, kinds of difference and injected defects.
fn render_lists(report: &ConformReport, out: &Output) -> String {
    let mut text = String::new();
    for LiveUnsupportedFeature { place, why } in &report.skipped {
        let word = out.paint(Style::Warning, "skipped");
        let why = escape(why);
        text.push_str(&format!("{word}  {place}: {why}\n"));
    }

    for kind in &report.kinds {
        text.push_str(&format!(
            "kind  {} against {}, {}: --random seeds {}\n",
            kind.label,
            kind.version,
            kind.kind,
            kind.seeds.iter().join(", ")
        ));
    }

    let same_model = |left: &InjectedDefectResult, right: &InjectedDefectResult| {
        left.label == right.label && left.version == right.version
    };
    for defects in report.defects.chunk_by(same_model) {
        let mut table = AlignedTable::new(2, [Left, Left]).min_widths(&[27]);
        for detection in defects {
            let result = match (&detection.scenario, &detection.row) {
                (Some(_), _) if out.quiet() => continue,
                (Some(scenario), Some(row)) => format!("{scenario}, {}", row.what()),
                _ => out.paint(Style::Warning, "not detected"),
            };
            table.push([detection.defect, &result]);
        }
        text += &table.render();

        let detected = defects
            .iter()
            .filter(|detection| detection.row.is_some())
            .count();
        text.push_str(&format!(
            "{} detects {detected} of {} in {}\n",
            defects[0].label,
            count(defects.len() as u64, "defect"),
            defects[0].version
        ));
    }
    text
}

fn title(run: &ConformRun) -> String {
    let agreement = &run.agreement;
    let (real_runs, model_runs) = match &run.distributions {
        Some(compared) => (compared.real_runs, compared.model_runs),
        None => (0, 0),
    };
    format!(
        "{} {}, {} against {model_runs} of {}",
        agreement.label,
        agreement.variant,
        count(real_runs as u64, "run"),
        agreement.version
    )
}

/// Returns the title and the rows. Those that agree need `all_rows`.
pub fn table(run: &ConformRun, all_rows: bool) -> String {
    let rows = run
        .distributions
        .as_ref()
        .map(|compared| compared.table(all_rows));
    format!("{}\n{}", title(run), rows.unwrap_or_default())
}

/// Returns the run's table, followed by what was left out, its findings, and what was not judged.
fn render_run(run: &ConformRun, all_rows: bool, out: &Output) -> String {
    let word = if run.agrees() {
        out.paint(Style::Good, "agrees")
    } else {
        out.paint(Style::Bad, "DIFFERS")
    };
    let mut text = format!("{word}  {}", table(run, all_rows));
    for step in &run.left_out {
        text += &field("left out", &format!("{}: {}", step.place, step.why));
    }

    for finding in &run.findings {
        let (style, word) = match finding.verdict {
            FindingConfirmation::Confirmed => (Style::Good, "confirmed"),
            FindingConfirmation::Refuted => (Style::Bad, "REFUTED"),
            FindingConfirmation::CannotBeJudged => (Style::Warning, "not judged"),
        };
        text += &field(&out.paint(style, word), finding.check.name());
        text += &format!(
            "    model  {}\n    real   {}\n",
            finding.model, finding.seen
        );
    }

    if !run.not_judged.is_empty() {
        let names = run.not_judged.iter().map(|check| &check.place).join(", ");
        text += &format!("  not judged from outside: {names}\n");
    }
    if let Some(smallest) = run
        .random
        .as_ref()
        .and_then(|random| random.smallest.as_ref())
    {
        text.push_str(&render_smallest(smallest));
    }
    text
}

/// Returns the saved file's path, or else the scenario and the events themselves.
fn render_smallest(smallest: &MinimisedMismatchScenario) -> String {
    match &smallest.file {
        Some(file) => field("smallest", &escape(file)),
        None => field("smallest", &smallest.scenario.to_string()) + &smallest.stories.to_string(),
    }
}

/// Returns one labelled line of a run's details.
fn field(label: &str, value: &str) -> String {
    format!("  {}{value}\n", Left.pad(label, 14))
}
