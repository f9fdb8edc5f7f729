//! The sentences that say what a test has tried, and what it has left out.

use itertools::Itertools;
use rebound_cli::render::text::format::{count, grouped};
use rebound_cli::render::text::trial;
use rebound_real_jobs::program_test::{FailoverResult, RequestMoment, TestReport};
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;
use rebound_sim::scenario::programs::requests::RequestStage;
use rebound_trial::catalogue::TrialCommand;

/// The most requests that one list names without `--verbose`.
const MAX_NAMED: usize = 3;

/// Returns the number of runs that were tried, and the number of possible runs.
fn count_runs(report: &TestReport) -> (u64, u64) {
    let sum = |figure: fn(&FailoverResult) -> u64| {
        report
            .results()
            .map(|(_, result)| figure(result))
            .fold(0, u64::saturating_add)
    };
    (sum(|result| result.runs), sum(|result| result.placements))
}

fn describe_runs(report: &TestReport) -> String {
    let (runs, possible) = count_runs(report);
    format!(
        "Tried {} of {}",
        grouped(runs),
        count(possible, "possible run")
    )
}

/// Returns the coverage in one paragraph. The moments qualify a pass, so a failure omits them.
pub(super) fn brief(report: &TestReport) -> String {
    let mut runs = describe_runs(report);
    if report.depends_on_clock
        && let Some(extra) = report.extra_runs()
    {
        runs += &format!(" (--extra-runs {extra})");
    }
    if !report.left_out.is_empty() {
        let left_out = count(report.left_out.len() as u64, "failover");
        runs += &format!(", and left out {left_out}");
    }

    let mut sentences = vec![runs + "."];
    if report.verdict != Verdict::Flagged {
        sentences.extend(describe_moments(report, MAX_NAMED));
    }
    escape(&sentences.join(" "))
}

/// Says which faults were tried at which requests, and how to try more.
pub(super) fn notes(report: &TestReport) -> Vec<String> {
    let mut notes = vec![describe_runs(report) + "."];
    notes.extend(describe_moments(report, usize::MAX));

    let (runs, possible) = count_runs(report);
    if runs < possible {
        notes.push("A larger --extra-runs covers more.".to_owned());
    }
    if report.depends_on_clock
        && let Some(extra) = report.extra_runs()
    {
        notes.push(format!(
            "--extra-runs {extra} repeats these runs on any machine."
        ));
    }
    if let Some(names) = trial::left_out_note(&report.left_out, TrialCommand::Test) {
        let left_out = count(report.left_out.len() as u64, "failover");
        notes.push(format!("The test left out {left_out}. {names}"));
    }
    notes
}

/// Says at which moments the primary has failed. A moment counts only if it was tested in each
/// program that has it.
fn describe_moments(report: &TestReport, max_named: usize) -> Vec<String> {
    let all = report.programs.iter().flat_map(|program| &program.moments);
    let left_out = all.clone().flat_map(|one| &one.left_out).collect_vec();
    let mut tested = all.flat_map(|one| &one.tested).collect_vec();
    tested.retain(|moment| !left_out.contains(moment));

    let mut sentences = Vec::new();
    if !tested.is_empty() {
        sentences.push(format!("The primary failed {}.", list(&tested, max_named)));
    }
    if !left_out.is_empty() {
        sentences.push(format!(
            "Not tested: a failure of the primary {}.",
            list(&left_out, max_named)
        ));
    }
    sentences
}

/// Groups the requests by their stages, as in "before it executed GET a, GET b".
fn list(moments: &[&RequestMoment], max_named: usize) -> String {
    use RequestStage::{BeforeExecution, BeforeReply};

    let has = |request: &str, stage| {
        let mut own = moments.iter().filter(|moment| moment.request == request);
        own.any(|moment| moment.stage == stage)
    };
    let groups = [
        ([true, true], "before and after it executed"),
        ([false, true], "after it executed"),
        ([true, false], "before it executed"),
    ];

    let mut phrases = Vec::new();
    for (stages, words) in groups {
        let requests = moments.iter().map(|moment| &*moment.request).unique();
        let requests = requests
            .filter(|request| {
                [BeforeExecution, BeforeReply].map(|stage| has(request, stage)) == stages
            })
            .collect_vec();
        if requests.is_empty() {
            continue;
        }

        let mut names = requests.iter().take(max_named).join(", ");
        if requests.len() > max_named {
            names += &format!(" and {} more", requests.len() - max_named);
        }
        phrases.push(format!("{words} {names}"));
    }
    phrases.join(", and ")
}
