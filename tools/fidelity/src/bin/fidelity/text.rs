//! The text output of the comparisons.

use rebound_conform::confirmation::FindingConfirmation;
use rebound_conform::report::{
    ConformReport, ConformRun, LiveVsModelStatistics, LiveVsModelStatsVerdict,
};
use rebound_fidelity::{agreement_table, agreement_title, format_observations};
use rebound_sim::scenario::escape;

/// Returns the report. Among several runs, those that agree get one line each.
pub fn render(report: &ConformReport) -> String {
    let mut text = String::new();
    for run in &report.runs {
        let is_notable = !run.agrees() || !run.findings.is_empty();
        if is_notable || report.runs.len() == 1 {
            text += &render_run(run);
        } else {
            let agreement = &run.agreement;
            text += &format!(
                "agrees  {}, against {}: {} facts\n",
                agreement_title(agreement),
                agreement.version,
                agreement.compared()
            );
        }
    }
    text.extend(report.together.iter().map(render_distributions));

    text += &format!("{} agree, {} differ\n", report.agree, report.differ);
    let randoms = report.runs.iter().filter_map(|run| run.random.as_ref());
    let intermittent = randoms.filter(|random| !random.once.is_empty()).count();
    if intermittent > 0 {
        text += &format!("{intermittent} of those that agree differed intermittently\n");
    }
    if report.thrown_away > 0 {
        text += &format!(
            "{} more discarded, because the machine was too busy to keep time\n",
            report.thrown_away
        );
    }
    text
}

/// Returns the run's table, followed by what was left out, its findings, and its files.
fn render_run(run: &ConformRun) -> String {
    let word = if run.agrees() { "agrees" } else { "DIFFERS" };
    let mut text = format!("{word}  {}", agreement_table(&run.agreement));
    let mut field = |label: &str, value: &str| text += &format!("  {label:<14}{value}\n");

    for step in &run.left_out {
        field("left out", &format!("{}: {}", step.place, step.why));
    }
    for finding in &run.findings {
        let word = match finding.verdict {
            FindingConfirmation::Confirmed => "confirmed",
            FindingConfirmation::Refuted => "REFUTED",
            FindingConfirmation::CannotBeJudged => "not judged",
        };
        field(word, finding.check.name());
        field("  model", &finding.model);
        field("  real", &finding.seen);
    }
    if !run.not_judged.is_empty() {
        let names: Vec<&str> = run.not_judged.iter().map(|check| &*check.place).collect();
        field("not judged", &names.join(", "));
    }
    if let Some(recording) = &run.recording {
        field("recording", &escape(recording));
    }

    let random = run.random.as_ref();
    if let Some(smallest) = random.and_then(|random| random.smallest.as_ref()) {
        match &smallest.file {
            Some(file) => field("smallest", &escape(file)),
            None => field(
                "smallest",
                &format!("{}\n{}", smallest.scenario, smallest.stories),
            ),
        }
    }
    text
}

/// Returns the comparison of the repeated runs of one scenario on one server.
fn render_distributions(together: &LiveVsModelStatistics) -> String {
    let word = match together.verdict() {
        LiveVsModelStatsVerdict::Agrees => "agrees",
        LiveVsModelStatsVerdict::Differs => "DIFFERS",
        LiveVsModelStatsVerdict::NotCompared => "not compared",
    };
    format!(
        "{word}  {} {}, {} runs together, against {}\n{}",
        together.label,
        escape(&together.scenario),
        together.runs,
        together.version,
        format_observations(&together.observations)
    )
}
