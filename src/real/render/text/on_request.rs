//! The table and the sentences of `rebound test --on-request`, which all of its formats share.

use std::cmp::Reverse;

use itertools::{Itertools, chain};
use rebound_cli::output::ReportView;
use rebound_cli::render::document::{
    Document, RichText, gap, line, next_command, title, wide_paragraphs,
};
use rebound_cli::render::report;
use rebound_cli::render::text::executions::quote_output;
use rebound_cli::render::text::row::{
    RowCause, RowExplanation, RowFact, RowReason, RowReasonKind, TrialRow,
};
use rebound_cli::render::text::trial::TrialTable;
use rebound_cli::render::text::{programs, recipe, trial};
use rebound_real_jobs::program_test::{OnRequestReport, RequestWarning};
use rebound_sim::scenario::escape;
use rebound_trial::judge::TrialResult;
use rebound_trial::on_request::RequestResult;

use super::failed_run::accept_option;
use super::suite;

/// Names the run, and counts the failovers that are not "ok" unless the run itself did worse.
pub fn headline(report: &OnRequestReport) -> String {
    let results = report.failovers.iter().map(|failover| failover.result);
    let result = match report.remarks.iter().map(|remark| remark.result).max() {
        Some(of_run) if Some(of_run) > results.clone().max() => format!(": {}", of_run.word()),
        Some(_) | None => format!(", {}", trial::headline(results, "failover", report.verdict)),
    };
    let command = &report.program.command;
    suite::subject(
        command,
        report.deployment(),
        report.version,
        report.real_servers,
    ) + &result
}

fn label(row: &RequestResult) -> String {
    match &row.test {
        Some(test) => escape(&format!("{test}: {}", row.failover)),
        None => escape(row.failover),
    }
}

fn outcome(row: &RequestResult) -> String {
    escape(&trial::result_cell(
        row.result,
        &row.checks.join(", "),
        &row.harms,
    ))
}

pub fn table(report: &OnRequestReport, verbose: bool) -> TrialTable {
    suite::table_of(report.failovers.iter().map(|row| TrialRow {
        explanations: vec![explain(report, row, verbose)],
        notes: notes_of_every_row(report),
        ..suite::row(label(row), row.figures.as_ref(), row.result, outcome(row))
    }))
}

fn explain(report: &OnRequestReport, row: &RequestResult, verbose: bool) -> RowExplanation {
    let kind = RowReasonKind {
        check: row.checks.join(", "),
        ..RowReasonKind::default()
    };

    // A remark has no typed cause, and may quote an assertion, so only a neutral one is left out
    // of a shared explanation.
    let remarks = row
        .remarks
        .iter()
        .sorted_by_key(|remark| Reverse(remark.result));
    let reasons = remarks.map(|remark| RowReason {
        kind: (remark.result == TrialResult::Ok).then(|| kind.clone()),
        why: remark.why.clone(),
    });

    let outage = row
        .outage
        .iter()
        .flat_map(|outage| RowFact::of_outage(outage, verbose));
    let traffic = row.exchange.iter().map(RowFact::of_exchange);
    RowExplanation {
        title: if row.checks.is_empty() {
            row.result.word().to_owned()
        } else {
            kind.check.clone()
        },
        reasons: reasons.collect(),
        cause: RowCause::new(row.result, [kind], row.outage.as_ref()),
        evidence: traffic.chain(outage).collect(),
        remedies: row.remedies.clone(),
        accept: row
            .accept
            .iter()
            .map(|value| accept_option(value))
            .collect(),
        replay: vec![report.replay.clone()],
        ..RowExplanation::default()
    }
}

pub fn notes(report: &OnRequestReport) -> Vec<String> {
    let warnings = programs::warnings(std::slice::from_ref(&report.program));
    let remarks = report.remarks.iter().map(|remark| escape(&remark.why));
    chain!(remarks.unique(), notes_of_every_row(report), warnings).collect()
}

fn notes_of_every_row(report: &OnRequestReport) -> Vec<String> {
    let blind_spots = report.blind_spot_note.as_deref().map(escape);
    chain!(blind_spots, suite::platform_note(report.platform.as_ref())).collect()
}

/// Returns a line for each failover that passed with harm. The JUnit engine finds them by their start.
pub fn warnings(report: &OnRequestReport) -> Vec<String> {
    let line = |warning: &RequestWarning| {
        let test = warning.test.as_deref().unwrap_or("the test");
        escape(&format!("warning: in {test}, {}", warning.message))
    };
    report.warnings.iter().map(line).collect()
}

/// Returns the lines with which `replay` repeats the result of the test that saved its scenario.
pub fn replayed_result(report: &OnRequestReport) -> String {
    let rows = report.failovers.iter();
    rows.map(|row| format!("The test's result in {}: {}\n", label(row), outcome(row)))
        .collect()
}

pub fn document(view: ReportView, report: &OnRequestReport) -> Document {
    let mut output = Document::default();
    if !view.is_quiet {
        output = quote_output(&report.output, usize::MAX);
    }

    let whole = title(RichText::bold(headline(report))) + body(view, report);
    output.clone().only_in_terminal() + whole + output.folded("Output").not_in_terminal()
}

/// Returns the table, its explanations, the notes and the command.
pub fn body(view: ReportView, report: &OnRequestReport) -> Document {
    let mut table = table(report, view.is_verbose);
    if view.is_quiet {
        for (row, failover) in table.rows.iter_mut().zip(&report.failovers) {
            if failover.result <= TrialResult::Harm {
                row.explanations.clear();
            }
        }
    }

    let mut body = gap();
    body += report::trial::table(view, &table, |_| Document::default());
    for excerpt in &report.recipes {
        if excerpt.helps || view.is_verbose {
            body += recipe::for_program(excerpt);
        } else {
            body += wide_paragraphs(excerpt.older_version.as_deref().map(escape));
        }
    }
    body += gap();
    body += wide_paragraphs(notes(report));
    body += warnings(report).into_iter().map(line).collect::<Document>();
    body + next_command("To replay the run:", &report.replay)
}
