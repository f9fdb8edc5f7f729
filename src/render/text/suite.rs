//! The table and the sentences of `rebound test`, which all of its formats share.

use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_batch::suite::{FailoverResult, TestFinding, TestReport};
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;
use rebound_sim::scenario::programs::requests::RequestStage;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::judge::TrialResult;

use super::format::{count, grouped, in_verdict_colour, wrap};
use super::table::{AlignedTable, TextAlign};
use super::{programs, trial, width};
use crate::output::{Output, Style};

pub(super) const FIGURES: [&str; 6] = [
    "outage",
    "client's part",
    "failed",
    "lost",
    "twice",
    "bounces",
];

/// Counts the results that are not "ok".
pub fn headline(report: &TestReport) -> String {
    trial::headline(report.results().map(|(_, it)| it.result()), "failover")
}

/// Returns the verdict whose colour the headline has. Harm is never green.
pub fn tone(report: &TestReport) -> Verdict {
    let is_ok = report
        .results()
        .all(|(_, it)| it.result() == TrialResult::Ok);
    if is_ok || report.verdict == Verdict::Flagged {
        report.verdict
    } else {
        Verdict::Inconclusive
    }
}

pub fn title(report: &TestReport) -> String {
    let subject = match &report.programs[..] {
        [only] => escape(&only.program.command),
        several => count(several.len() as u64, "program"),
    };
    let model = if report.real_servers {
        ""
    } else {
        "the model of "
    };
    format!(
        "{subject} in {} mode, on {model}{}",
        report.mode.name(),
        escape(&report.behaviour)
    )
}

/// Returns the findings that have decided a verdict.
pub fn findings(result: &FailoverResult) -> &[TestFinding] {
    let mut lists = [&result.failures, &result.doubts].into_iter();
    lists.find(|it| !it.is_empty()).unwrap_or(&result.harms)
}

/// Returns the result, with its first finding and that finding's request, or with the harm.
pub fn outcome(result: &FailoverResult) -> String {
    let first = result.failures.iter().chain(&result.doubts).next();
    let reason = String::from_iter(first.map(|it| format!("{}, {}", it.check, it.request)));
    let harm = if result.failures.is_empty() {
        result.harm()
    } else {
        Vec::new()
    };
    escape(&trial::result_cell(result.result(), &reason, &harm))
}

pub fn explanation(finding: &TestFinding) -> String {
    let request = &finding.placed_at;
    let moment = match finding.stage {
        _ if request.is_empty() => return escape(&finding.why),
        RequestStage::BeforeExecution => format!("before {request} was executed"),
        RequestStage::BeforeReply => format!("before the reply to {request}"),
        RequestStage::AfterReply => format!("after the reply to {request}"),
    };
    escape(&format!("The fault began {moment}. {}", finding.why))
}

pub(super) fn figure_cells(figures: FailoverFigures) -> [String; 6] {
    let known = |number: Option<u64>| number.map_or("?".to_owned(), grouped);
    let time = |nanos: u64| {
        format!(
            "{}{:.1}s",
            if figures.outage().ends() || nanos == 0 {
                ""
            } else {
                ">"
            },
            nanos as f64 / 1e9
        )
    };
    [
        if figures.outage().needs_repair() {
            figures.outage().to_string()
        } else {
            time(figures.outage_ns)
        },
        figures.client_outage_ns.map_or("?".to_owned(), time),
        known(figures.failed_calls),
        known(figures.lost_writes),
        known(figures.duplicates),
        grouped(figures.bounces),
    ]
}

/// Returns a header, and a row for each failover. Several programs get one column each.
pub fn table(report: &TestReport) -> Vec<Vec<String>> {
    let mut rows = vec![vec!["failover".to_owned()]];
    let failovers = report
        .programs
        .iter()
        .take(1)
        .flat_map(|first| &first.failovers);
    rows.extend(failovers.map(|result| vec![result.failover.name().to_owned()]));
    if let [only] = &report.programs[..] {
        rows[0].extend(FIGURES.into_iter().chain(["result"]).map(str::to_owned));
        for (row, result) in rows[1..].iter_mut().zip(&only.failovers) {
            row.extend(result.worst.map(figure_cells).unwrap_or_default());
            row.push(outcome(result));
        }
        return rows;
    }
    for program in &report.programs {
        rows[0].push(escape(&program.name));
        for (row, result) in rows[1..].iter_mut().zip(&program.failovers) {
            row.push(
                match (
                    result.result(),
                    result.worst.map(figure_cells),
                    result.failures.first(),
                ) {
                    (_, _, Some(failure)) => format!("FAILED: {}", escape(&failure.check)),
                    (TrialResult::Ok, Some([outage, ..]), None) => format!("ok, {outage}"),
                    (other, _, None) => escape(&trial::result_cell(other, "", &result.harm())),
                },
            );
        }
    }
    rows
}

/// Describes the rows whose names could stand for other faults.
pub fn legend(report: &TestReport) -> impl Iterator<Item = String> {
    let rows = report.programs.iter().take(1).flat_map(|it| &it.failovers);
    rows.filter(|it| it.failover.is_ambiguous() && !it.description.is_empty())
        .map(|it| escape(&format!("{}: {}", it.failover.name(), it.description)))
}

/// Returns the sentences that say what the test has covered, and what it has not.
pub fn notes(report: &TestReport) -> Vec<String> {
    let sum = |figure: fn(&FailoverResult) -> u64| {
        report
            .results()
            .map(|(_, result)| figure(result))
            .fold(0, u64::saturating_add)
    };
    let (runs, placements) = (sum(|result| result.runs), sum(|result| result.placements));
    let requests = report
        .programs
        .iter()
        .flat_map(|program| &program.requests)
        .unique()
        .collect_vec();
    let more = if requests.len() > 8 { ", …" } else { "" };
    let mut notes = vec![format!(
        "Ran {} of {} at {} of request: {}{more}.",
        grouped(runs),
        count(placements, "placement"),
        count(requests.len() as u64, "kind"),
        requests.iter().take(8).join(", ")
    )];
    notes.extend((runs < placements).then(|| "A longer --max-time covers more.".to_owned()));
    let mut not_judged = BTreeMap::<&str, u64>::new();
    for (reason, runs) in report.results().flat_map(|(_, result)| &result.not_judged) {
        let total = not_judged.entry(reason).or_default();
        *total = total.saturating_add(*runs);
    }
    notes.extend(not_judged.iter().map(|(reason, runs)| {
        format!("{} proved nothing, because {reason}.", count(*runs, "run"))
    }));
    let late = report
        .programs
        .iter()
        .flat_map(|program| &program.final_requests)
        .unique()
        .join(", ");
    notes.extend((!late.is_empty()).then(|| {
        format!("No fault was placed at the requests that came only at the end: {late}.")
    }));
    if report.results().any(|(_, result)| {
        result
            .worst
            .is_some_and(|worst| worst.failed_calls.is_none())
    }) {
        notes.push("Failed calls are unknown unless the program writes REBOUND_CALLS.".to_owned());
    }
    notes.extend(
        (!report.real_servers)
            .then(|| "For real servers, install valkey-server or pass --server.".to_owned()),
    );
    notes.extend(
        report
            .programs
            .iter()
            .flat_map(|tested| programs::warnings(std::slice::from_ref(&tested.program))),
    );
    notes.iter().map(|note| escape(note)).collect()
}

/// Returns a heading and the findings of each run that has decided a verdict.
pub fn failed_runs(report: &TestReport, most_per_failover: usize) -> Vec<(String, &[TestFinding])> {
    let mut runs = Vec::new();
    for (program, result) in report.results() {
        let name = if report.programs.len() > 1 {
            format!("{}, ", program.name)
        } else {
            String::new()
        };
        for run in findings(result)
            .chunk_by(|one, next| one.file == next.file)
            .take(most_per_failover)
        {
            runs.push((
                escape(&format!(
                    "{name}{}: {}, {}",
                    result.failover.name(),
                    run[0].check,
                    run[0].request
                )),
                run,
            ));
        }
    }
    runs
}

pub fn text(out: &Output, report: &TestReport) -> String {
    let mut text = format!(
        "{}: {}\n\n",
        title(report),
        in_verdict_colour(out, tone(report), &headline(report))
    );
    let rows = table(report);
    let aligns = rows[0].iter().map(|head| {
        if FIGURES.contains(&head.as_str()) {
            TextAlign::Right
        } else {
            TextAlign::Left
        }
    });
    let mut table = AlignedTable::new(0, aligns);
    for row in rows {
        table.push(row);
    }
    text += &table.render_split(out, width::terminal().unwrap_or(usize::MAX));
    text.extend(legend(report).map(|line| wrap(&line, "  ")));
    if out.quiet() {
        return text;
    }
    text += &format!("\n{}", wrap(&notes(report).join(" "), ""));
    for (heading, findings) in failed_runs(report, if out.verbose() { usize::MAX } else { 1 }) {
        let first = &findings[0];
        text += &format!(
            "\n{}\n{}",
            out.paint(Style::Bold, &heading),
            wrap(&explanation(first), "  ")
        );
        text.extend(
            findings[1..]
                .iter()
                .map(|other| wrap(&escape(&other.why), "  ")),
        );
        text += &format!("  {}\n  {}\n", escape(&first.replay), escape(&first.keep));
    }
    text
}
