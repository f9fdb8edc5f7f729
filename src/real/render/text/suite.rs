//! The table and the sentences of `rebound test`, which all of its formats share.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Display;

use itertools::{Itertools, chain};
use rebound_real_jobs::program_test::{
    BaselineFit, BlindSpot, BlindSpotKind, FailoverResult, TestFinding, TestReport, TestedProgram,
};
use rebound_sim::results::{CheckId, Verdict};
use rebound_sim::scenario::escape;
use rebound_trial::catalogue::{FailoverKind, FailoverStart, TrialCommand};
use rebound_trial::facts::TrialMiss;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::judge::{ReasonKind, Tolerance, TrialResult, verdict};
use rebound_trial::limits::LimitKind;
use rebound_trial::platform::PlatformReport;

pub use super::failed_run::ExplanationDetail;
use super::failed_run::{FailedRun, accept_option};
use super::suite_coverage;
use rebound_cli::render::document::{Document, RichText, Table, command, gap, wide_paragraph};
use rebound_cli::render::text::format::{count, grouped};
use rebound_cli::render::text::row::{RowCount, RowExplanation, RowReason, RowSeverity, TrialRow};
use rebound_cli::render::text::trial::TrialTable;
use rebound_cli::render::text::{baseline, programs, recipe, trial};

/// Returns a table whose rows come from [`row`].
pub(super) fn table_of(rows: impl Iterator<Item = TrialRow>) -> TrialTable {
    TrialTable {
        columns: &[
            "failover",
            "outage",
            "client's part",
            "failed calls",
            "lost writes",
            "duplicates",
            "bounces",
            "result",
        ],
        main_figures: &[0, 3],
        bar: 0,
        rows: rows.collect(),
    }
}

pub(super) fn row(
    name: String,
    figures: Option<&FailoverFigures>,
    result: TrialResult,
    words: String,
) -> TrialRow {
    TrialRow {
        name,
        figures: figures.map(figure_cells).unwrap_or_default().into(),
        counts: figures.map(counts_of).unwrap_or_default(),
        result: with_unanswered(words, figures),
        tone: Some(trial::tone(result)),
        outage: figures.map(FailoverFigures::outage),
        severity: RowSeverity::new(Some(result), figures),
        ..TrialRow::default()
    }
}

fn with_unanswered(mut words: String, figures: Option<&FailoverFigures>) -> String {
    if let Some(unanswered @ 1..) = figures.map(|figures| figures.unanswered_requests) {
        words += &format!("; {} never answered", count(unanswered, "request"));
    }
    words
}

pub fn program_table(
    report: &TestReport,
    program: &TestedProgram,
    detail: ExplanationDetail,
) -> TrialTable {
    table_of(program.failovers.iter().map(|result| {
        let runs = FailedRun::all(result);
        let mut explanations = runs.iter().map(|run| run.explain(detail)).collect_vec();
        if let Some(miss) = explain_miss(report, program, result) {
            explanations.insert(0, miss);
        }

        let repeats = result
            .unjudged_repeats
            .iter()
            .map(|repeat| escape(&repeat.why));
        let name = escape(&row_name(report, program, result));
        let figures = result.worst.as_ref();
        let own = row(name, figures, result.result(), outcome(result, true));
        TrialRow {
            tone: if result.has_regressed() {
                Some(Verdict::Flagged)
            } else {
                own.tone
            },
            explanations,
            short_result: Some(with_unanswered(outcome(result, false), figures)),
            severity: RowSeverity::new(Some(result.result()), headline_figures(result).as_ref()),
            is_accepted: result.result() == TrialResult::Accepted && !result.has_regressed(),
            new_output: result.new_output.clone(),
            notes: harm_changes_of(report, program, result)
                .into_iter()
                .chain(blind_spot_note(program))
                .chain(repeats)
                .chain(platform_note(report.platform.as_ref()))
                .collect(),
            ..own
        }
    }))
}

/// Explains a row whose runs have all missed the program, which no finding states.
fn explain_miss(
    report: &TestReport,
    program: &TestedProgram,
    result: &FailoverResult,
) -> Option<RowExplanation> {
    if result.result() != TrialResult::NotTested || !result.doubts.is_empty() {
        return None;
    }

    let mut reasons = result
        .not_judged
        .iter()
        .map(|(reason, runs)| describe_miss(reason, *runs))
        .collect_vec();
    let is_at_replica = result.failover.properties().start == FailoverStart::AtReplicaRequest;
    if is_at_replica && result.placements == 0 {
        reasons.push(format!(
            "It was not run, because {}.",
            TrialMiss::NoReplicaRead
        ));
    } else if reasons.is_empty() {
        reasons.push("It was never run.".to_owned());
    }
    Some(RowExplanation {
        title: TrialResult::NotTested.word().to_owned(),
        reasons: reasons.into_iter().map(RowReason::unique).collect(),
        replay: program
            .replay_without_finding(result, &report.seed)
            .into_iter()
            .collect(),
        is_minor: result.runs == 0 && result.placements > 0,
        ..RowExplanation::default()
    })
}

fn describe_miss(reason: &str, runs: u64) -> String {
    format!("{} proved nothing, because {reason}.", count(runs, "run"))
}

/// Returns the account of an imitated service as one paragraph.
pub(super) fn platform_note(platform: Option<&PlatformReport>) -> Option<String> {
    Some(escape(&platform?.sentences().join(" ")))
}

fn blind_spot_note(program: &TestedProgram) -> Option<String> {
    let mut findings = program.failovers.iter().flat_map(FailoverResult::findings);
    let mut spots = program.blind_spots();
    if findings.any(|finding| finding.kind() == Some(ReasonKind::DroppedJob)) {
        spots.retain(|spot| spot.kind != BlindSpotKind::PoppedElement);
    }
    BlindSpot::describe_all(&spots)
}

/// Returns the figures by which a row competes for attention. They lack a loss that its failover
/// causes on purpose, which every program has, unless that loss is of old data or exceeds a limit.
fn headline_figures(row: &FailoverResult) -> Option<FailoverFigures> {
    let mut figures = row.worst.clone()?;
    let exceeds_limit = row
        .failures
        .iter()
        .any(|failure| failure.kind() == Some(ReasonKind::Limit(LimitKind::LostWrites)));

    let is_on_purpose = row.failover.properties().loses_writes_on_purpose;
    if is_on_purpose && !figures.loses_old_data && !exceeds_limit {
        figures.harm.lost_writes = None;
    }
    Some(figures)
}

fn hides_loss(row: &FailoverResult) -> bool {
    let has_loss = |figures: &FailoverFigures| figures.harm.lost_writes > Some(0);
    row.worst.as_ref().is_some_and(has_loss)
        && !headline_figures(row).as_ref().is_some_and(has_loss)
}

pub fn worst_harm(report: &TestReport) -> Option<String> {
    let rows = report.results().filter_map(|(program, result)| {
        Some((
            escape(&row_name(report, program, result)),
            headline_figures(result)?,
        ))
    });
    let set_aside = report
        .results()
        .find(|(_, row)| hides_loss(row))
        .map(|(_, row)| row.failover);
    trial::worst_harm(&rows.collect_vec(), report.results().count(), set_aside)
}

/// Describes each change since the baseline, and what limits that comparison.
pub fn harm_changes(report: &TestReport) -> impl Iterator<Item = String> {
    let model = report.baseline_model.as_ref().map(|before| {
        let now = &report.model;
        escape(&format!(
            "The model has changed too since the baseline, from version {before} to {now}."
        ))
    });
    let gaps = report
        .results()
        .filter_map(|(_, result)| describe_fit(result.baseline?));

    let describe_gap = |gap: &str| format!("{gap}, so the test cannot pass. Record it again.");
    let changes = report
        .results()
        .flat_map(|(program, result)| harm_changes_of(report, program, result));
    chain!(changes, gaps.unique().map(describe_gap), model)
}

fn describe_fit(fit: BaselineFit) -> Option<&'static str> {
    match fit {
        BaselineFit::Whole => None,
        BaselineFit::LacksRow => Some("The baseline lacks a failover of this program"),
        BaselineFit::Incomplete => Some("The baseline is incomplete"),
        BaselineFit::OtherProgram => Some("The baseline is of another program"),
    }
}

fn harm_changes_of(
    report: &TestReport,
    program: &TestedProgram,
    result: &FailoverResult,
) -> Vec<String> {
    let name = escape(&row_name(report, program, result));
    let of_failures = result.failure_growths.iter().map(|growth| {
        let weight =
            baseline::describe_status(&name, growth.status, growth.grown_seeds, growth.seeds);
        format!("{weight} {}", escape(&growth.to_string()))
    });
    let of_harms = result
        .harm_changes
        .iter()
        .map(|change| baseline::describe_harm_change(&name, change));
    of_failures.chain(of_harms).unique().collect()
}

/// Returns the verdict of the command, which the failures of its baseline do not change.
fn gate_verdict(report: &TestReport) -> Verdict {
    verdict(report.objections(), Tolerance::Known)
}

/// Counts the results that are not "ok".
pub fn headline(report: &TestReport) -> String {
    let results = report.results().map(|(_, row)| row.result());
    let mut headline = trial::headline(results, "failover", gate_verdict(report));
    if let regressed @ 1.. = report
        .results()
        .filter(|(_, row)| row.has_regressed())
        .count()
    {
        headline += &format!("; {regressed} regressed");
    }
    if report.programs.iter().any(|program| program.lacks_output) {
        headline += ", but --max-errors had nothing to judge";
    }
    headline
}

/// Returns the verdict whose colour the headline has. Harm is never green.
pub fn tone(report: &TestReport) -> Verdict {
    let is_ok = report
        .results()
        .all(|(_, row)| row.result() == TrialResult::Ok);
    if is_ok || report.verdict == Verdict::Flagged {
        report.verdict
    } else {
        Verdict::Inconclusive
    }
}

/// Names the programs and the servers of a test.
pub(super) fn subject(programs: &str, mode: impl Display, version: &str, is_real: bool) -> String {
    let model = if is_real { "" } else { "the model of " };
    escape(&format!("{programs} in {mode} mode, on {model}{version}"))
}

/// Returns the subject with the headline.
pub fn verdict_line(report: &TestReport) -> RichText {
    let programs = match &report.programs[..] {
        [only] => &only.program.command,
        several => &count(several.len() as u64, "program"),
    };
    let subject = subject(
        programs,
        report.deployment(),
        &report.version,
        report.real_servers,
    );
    RichText::from(subject) + ", " + RichText::verdict(tone(report), headline(report))
}

/// Returns a row as one line, while its test is still running.
pub fn progress_line(program: Option<&str>, result: &FailoverResult) -> String {
    let mut names = program.into_iter().chain([result.failover.name()]);
    let line = format!("{}: {}", escape(&names.join(", ")), outcome(result, true));
    let may_worsen = result.failures.is_empty() && result.runs < result.placements;
    if may_worsen { line + " so far" } else { line }
}

/// Returns the result, with its first finding or with the harm.
fn outcome(result: &FailoverResult, names_request: bool) -> String {
    let first = chain!(&result.failures, &result.doubts, &result.accepted).next();
    let reason = first.map_or(String::new(), |finding| {
        if names_request {
            format!("{}, {}", finding.check, finding.request)
        } else {
            finding.check.clone()
        }
    });
    let mut harm = if result.failures.is_empty() {
        result.harm()
    } else {
        Vec::new()
    };
    harm.extend(known_failures(result));
    escape(&trial::result_cell(result.result(), &reason, &harm))
}

fn is_uncompared(result: &FailoverResult) -> bool {
    result.baseline.is_some_and(|fit| fit != BaselineFit::Whole)
}

/// Returns the phrases that say whether a row's failures are known.
fn known_failures(result: &FailoverResult) -> impl Iterator<Item = String> {
    let accepted = result
        .accepted
        .iter()
        .map(|finding| format!("accepted: {}", finding.check))
        .unique();
    let unused = result.unused_accepts.iter().map(|value| {
        if result.runs < result.placements {
            format!(
                "accepted {value} no longer occurs in {}",
                count(result.runs, "run")
            )
        } else {
            format!("accepted {value} no longer occurs")
        }
    });

    // The result's own word names the first.
    accepted
        .skip(usize::from(result.result() == TrialResult::Accepted))
        .chain(unused)
        .chain(baseline::phrases(&result.changes))
        .chain(is_uncompared(result).then(|| "not compared".to_owned()))
}

/// Returns the counts among [`figure_cells`] that have a column only with `--verbose`.
fn counts_of(figures: &FailoverFigures) -> Vec<RowCount> {
    vec![
        RowCount::new(2, &[figures.failed_calls]),
        RowCount::new(4, &[figures.duplicates]),
        RowCount::new(5, &[Some(figures.bounces)]),
    ]
}

fn figure_cells(figures: &FailoverFigures) -> [String; 6] {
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
        } else if figures.harm.outage_ns == 0 && !figures.outage().ends() {
            "?".to_owned()
        } else {
            time(figures.harm.outage_ns)
        },
        figures.client_outage_ns.map_or("?".to_owned(), time),
        known(figures.failed_calls),
        known(figures.settled_lost_writes()),
        known(figures.duplicates),
        grouped(figures.bounces),
    ]
}

/// Returns a row for each failover, and a column for each program.
pub fn table_of_programs(report: &TestReport) -> Table {
    let names = report.programs.iter().map(|program| &program.name);
    let mut table = Table::new("The results of all programs")
        .text("failover")
        .texts(names);

    for failover in FailoverKind::all_of(TrialCommand::Test) {
        if report
            .results()
            .all(|(_, result)| result.failover != failover)
        {
            continue;
        }

        let cells = report.programs.iter().map(|program| {
            let mut results = program.failovers.iter();
            let result = results.find(|result| result.failover == failover);
            result.map_or("skipped".to_owned(), program_cell)
        });
        table.row(chain!([failover.name().to_owned()], cells));
    }
    table
}

/// Returns what one failover did to one of several programs.
fn program_cell(result: &FailoverResult) -> String {
    let accepted_check = match result.accepted.first() {
        Some(finding) if result.doubts.is_empty() => finding.check.as_str(),
        _ => "",
    };
    let cell = match (
        result.result(),
        result.worst.as_ref().map(figure_cells),
        result.failures.first(),
    ) {
        (_, _, Some(failure)) => format!("FAILED: {}", escape(&failure.check)),
        (TrialResult::Ok, Some([outage, ..]), None) => format!("ok, {outage}"),
        (other, _, None) => escape(&trial::result_cell(other, accepted_check, &result.harm())),
    };

    let known = known_failures(result).map(|phrase| escape(&phrase));
    std::iter::once(cell).chain(known).join("; ")
}

/// Names each request that has failed a row, unless its first failure has the only one.
fn failed_requests(
    report: &TestReport,
    program: &TestedProgram,
    result: &FailoverResult,
) -> Option<String> {
    let tied = result
        .failures
        .iter()
        .filter(|failure| !failure.request_kind.is_empty());
    let requests = tied.clone().map(|failure| &failure.request_kind).unique();
    let first = &result.failures.first()?.request_kind;
    if requests.clone().all(|request| request == first) {
        return None;
    }

    let mut parts = requests.map(|request| {
        let of_request = tied
            .clone()
            .filter(|failure| failure.request_kind == *request);
        let checks = of_request.map(|failure| &failure.check).unique().join(", ");
        format!("{request} ({checks})")
    });
    let name = row_name(report, program, result);
    Some(format!("{name} failed at: {}.", parts.join("; ")))
}

/// Returns the cause of the bounces in the row that has the most, among those that fail no row. A
/// failure has its own explanation, and a test that passes needs none.
pub fn bounce_cause(report: &TestReport) -> Option<String> {
    if gate_verdict(report) == Verdict::Clean {
        return None;
    }

    let bounces = report.results().filter_map(|(program, row)| {
        let finding = row.findings().find(|finding| is_bounce(finding))?;
        let is_failure = row.failures.iter().any(is_bounce);
        (!is_failure).then_some((program, row, finding))
    });
    let count = |row: &FailoverResult| row.worst.as_ref().map(|worst| worst.bounces);
    let (program, row, finding) = bounces.min_by_key(|(_, row, _)| Reverse(count(row)))?;

    let name = row_name(report, program, row);
    Some(escape(&format!("Bounce in {name}: {}", finding.why)))
}

/// Returns each recipe that cures a failure, and what is known about the others.
pub fn recipes(report: &TestReport) -> Document {
    let excerpts = report.recipes().into_iter();
    excerpts.map(recipe::for_program).collect()
}

fn is_bounce(finding: &TestFinding) -> bool {
    finding.kind() == Some(ReasonKind::Check(CheckId::Bounce))
}

/// Names the requests that have failed a row, and describes the rows whose names could stand for
/// other faults, and what a pass does not show.
pub fn legend(report: &TestReport, detail: ExplanationDetail) -> impl Iterator<Item = String> {
    let not_judged = report.programs.iter().filter_map(|program| {
        let note = blind_spot_note(program)?;
        Some(match report.programs.len() {
            1 => note,
            _ => format!("{}: {note}", program.name),
        })
    });
    let rows = report
        .programs
        .iter()
        .take(1)
        .flat_map(|program| &program.failovers);
    let descriptions = rows
        .filter(move |row| detail != ExplanationDetail::Brief || row.verdict != Verdict::Clean)
        .filter(|row| row.failover.properties().is_ambiguous && !row.description.is_empty())
        .map(|row| format!("{}: {}", row.failover.name(), row.description));
    report
        .results()
        .filter_map(|(program, result)| failed_requests(report, program, result))
        .chain(descriptions)
        .chain(report.platform.iter().flat_map(PlatformReport::sentences))
        .chain(not_judged)
        .chain(unjudged_repeats(report, detail))
        .map(|line| escape(&line))
}

/// Returns one example of each kind of resend that only its program can judge.
fn unjudged_repeats(report: &TestReport, detail: ExplanationDetail) -> Vec<String> {
    let mut examples = BTreeMap::new();

    for (program, result) in report.results() {
        // They qualify a pass, so those of a failed row can wait until it passes.
        if detail == ExplanationDetail::Brief && !result.failures.is_empty() {
            continue;
        }

        for repeat in &result.unjudged_repeats {
            let line = format!("{}: {}", row_name(report, program, result), repeat.why);
            examples.entry((&program.name, repeat.kind)).or_insert(line);
        }
    }

    examples.into_values().collect()
}

/// Returns the sentences that say what the test has covered, and what it has not.
pub fn notes(report: &TestReport) -> Vec<String> {
    let mut notes = suite_coverage::notes(report);
    if worst_figures(report).any(|worst| worst.failed_calls.is_none()) {
        notes.push("Failed calls are unknown unless the program writes REBOUND_CALLS.".to_owned());
    }
    if !report.real_servers {
        notes.push("For real servers, install valkey-server or pass --server.".to_owned());
    }

    let escaped = notes.iter().map(|note| escape(note));
    escaped.chain(warnings(report)).collect()
}

fn worst_figures(report: &TestReport) -> impl Iterator<Item = &FailoverFigures> {
    report.results().filter_map(|(_, row)| row.worst.as_ref())
}

/// Returns the notes without which the verdict would promise too much.
pub fn warnings(report: &TestReport) -> Vec<String> {
    let mut notes = gap_notes(report);
    notes.extend(unknown_figure_notes(report));
    for tested in &report.programs {
        notes.extend(programs::warnings(std::slice::from_ref(&tested.program)));
    }
    notes.iter().map(|note| escape(note)).collect()
}

/// Says which of the selected failovers and requests were not tested.
fn gap_notes(report: &TestReport) -> Vec<String> {
    let mut notes = Vec::new();
    notes.extend(skipped_note(report));
    notes.extend(reuse_notes(report));

    let mut not_judged = BTreeMap::<&str, u64>::new();
    for (reason, runs) in report.results().flat_map(|(_, result)| &result.not_judged) {
        let total = not_judged.entry(reason).or_default();
        *total = total.saturating_add(*runs);
    }
    for (reason, runs) in not_judged {
        notes.push(describe_miss(reason, runs));
    }

    let late = report
        .programs
        .iter()
        .flat_map(|program| &program.final_requests);
    notes.extend(final_requests_note(&late.unique().collect_vec()));
    notes
}

fn final_requests_note(requests: &[&String]) -> Option<String> {
    const MAX_NAMED: usize = 2;

    let mut names = requests.iter().take(MAX_NAMED).join(", ");
    if requests.len() > MAX_NAMED {
        names += &format!(", and {} more", requests.len() - MAX_NAMED);
    }
    let note = format!("No fault was placed at the requests that came only at the end: {names}.");
    (!requests.is_empty()).then_some(note)
}

/// Says why a failover has no row, or no result for some programs.
fn skipped_note(report: &TestReport) -> Option<String> {
    let skipped = report.programs.iter().flat_map(|program| &program.skipped);
    let mut sentences = Vec::new();
    let mut of_replicas = Vec::new();
    for failover in skipped.unique_by(|failover| failover.name()) {
        let name = failover.name();
        match failover.needed_feature() {
            Some(need) => sentences.push(format!("Skipped {name}, because it {need}.")),
            None => of_replicas.push(name),
        }
    }
    if !of_replicas.is_empty() {
        let names = of_replicas.join(" and ");
        sentences.push(format!(
            "Skipped {names}, because {}.",
            TrialMiss::NoReplicaRead
        ));
    }

    for program in &report.programs {
        if !program.untried.is_empty() {
            let name = &program.name;
            sentences.push(format!(
                "No failover was run, because {name} fails without one."
            ));
        }
    }
    Some(sentences.join(" ")).filter(|note| !note.is_empty())
}

/// Returns the options that would accept the failures. A baseline has its own way to do so.
pub fn contract(report: &TestReport) -> Document {
    let has_baseline = report.results().any(|(_, row)| row.baseline.is_some());
    if report.verdict != Verdict::Flagged || has_baseline {
        return Document::default();
    }

    let contract = report.contract();
    let mut options = Vec::new();
    if let Some(limit) = contract.max_outage {
        options.push(format!("--max-outage {limit}"));
    }
    if !contract.accept.is_empty() {
        options.push(accept_option(&contract.accept.iter().join(",")));
    }
    if options.is_empty() {
        return Document::default();
    }

    let options = escape(&options.join(" "));
    gap()
        + wide_paragraph("If your application can live with these failures, state that:")
        + command(options).indented(2)
}

/// Says why errors or duplicates could not be counted.
fn unknown_figure_notes(report: &TestReport) -> Vec<String> {
    let mut notes = Vec::new();
    for program in report
        .programs
        .iter()
        .filter(|program| program.lacks_output)
    {
        notes.push(format!(
            "{} printed nothing and appended no text to a file, so --max-errors cannot pass. Let it \
             log its errors and a line at its start, or omit the limit.",
            program.name
        ));
    }
    if worst_figures(report).any(|worst| worst.duplicates.is_none()) {
        notes.push(
            "Duplicates are unknown where the traffic does not show what a resend did.".to_owned(),
        );
    }
    notes
}

/// Says which results came from the checkpoint, and why others did not.
pub fn reuse_notes(report: &TestReport) -> impl Iterator<Item = String> {
    let reused = report.results().filter(|(_, result)| result.reused > 0);
    let reused = reused
        .map(|(program, result)| {
            format!("{} of {}", result.reused, row_name(report, program, result))
        })
        .join(", ");
    let reused = (!reused.is_empty())
        .then(|| format!("These results were reused from the checkpoint: {reused}. The files that those runs read are unchanged; new files, links and the values of --env were not compared."));
    let outdated = report
        .outdated
        .iter()
        .map(|why| format!("Stored results were discarded, because {why}."));
    reused.into_iter().chain(outdated)
}

fn row_name(report: &TestReport, program: &TestedProgram, result: &FailoverResult) -> String {
    let name = (report.programs.len() > 1).then_some(&*program.name);
    name.into_iter().chain([result.failover.name()]).join(", ")
}
