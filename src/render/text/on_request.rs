//! The table and the sentences of `rebound test --on-request`, which all of its formats share.

use itertools::Itertools;
use rebound_batch::suite::OnRequestReport;
use rebound_sim::scenario::escape;
use rebound_trial::judge::TrialResult;
use rebound_trial::on_request::RequestResult;

use super::format::{short_span, wrap};
use super::summary::outages;
use super::trial::{self, TrialTable};
use super::{programs, suite};
use crate::output::{Output, Style};

/// Names the run, and counts the failovers that are not "ok" unless the run itself did worse.
pub fn headline(report: &OnRequestReport) -> String {
    let results = report.failovers.iter().map(|it| it.result);
    let result = match report.remarks.iter().map(|it| it.result).max() {
        Some(own) if Some(own) > results.clone().max() => own.word().to_owned(),
        Some(_) | None => trial::headline(results, "failover"),
    };
    let model = if report.real_servers {
        ""
    } else {
        "the model of "
    };
    let (command, mode) = (&report.program.command, report.mode.name());
    escape(&format!(
        "{command} in {mode} mode, on {model}{}: {result}",
        report.behaviour
    ))
}

pub fn label(row: &RequestResult) -> String {
    escape(
        &row.test
            .as_deref()
            .into_iter()
            .chain([row.failover])
            .join(": "),
    )
}

pub fn outcome(row: &RequestResult) -> String {
    match row.figures.map(|it| it.harms()).unwrap_or_default() {
        harms if harms.is_empty() => row.result.word().to_owned(),
        harms => trial::result_cell(row.result, "", &harms),
    }
}

pub fn table(report: &OnRequestReport) -> TrialTable {
    suite::table_of(
        report
            .failovers
            .iter()
            .map(|it| suite::row(label(it), it.figures, it.result, outcome(it))),
    )
}

/// Returns the remarks, and then the phases of the outage.
pub fn diagnosis(row: &RequestResult) -> impl Iterator<Item = String> {
    let phases = row.outage.iter().flat_map(|it| outages::rows(it, Some(6)));
    let phases = phases.map(|(nanos, why)| format!("For {}, {why}.", short_span(nanos)));
    row.remarks
        .iter()
        .map(|it| it.why.clone())
        .chain(phases)
        .map(|it| escape(&it))
}

pub fn notes(report: &OnRequestReport) -> Vec<String> {
    let warnings = programs::warnings(std::slice::from_ref(&report.program));
    report
        .remarks
        .iter()
        .map(|it| escape(&it.why))
        .unique()
        .chain(warnings)
        .collect()
}

pub fn text(out: &Output, report: &OnRequestReport) -> String {
    // The bar keeps a CI system from taking a line for a command.
    let output = report.output.iter().filter(|_| !out.quiet());
    let mut text =
        String::from_iter(output.map(|it| format!("| {}\n", escape(&it.replace('\t', "    ")))));
    text += &format!("{}\n\n", out.paint(Style::Bold, &headline(report)));
    text += &table(report).text(out);
    for row in report
        .failovers
        .iter()
        .filter(|it| !out.quiet() || it.result > TrialResult::Harm)
    {
        text += &format!("\n{}\n", out.paint(Style::Bold, &label(row)));
        text.extend(diagnosis(row).map(|it| wrap(&it, "  ")));
    }
    text.push('\n');
    text.extend(notes(report).iter().map(|it| wrap(it, "")));
    text + "To replay the run:\n" + &escape(&report.replay) + "\n"
}
