//! The document of `rebound check`.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;
use rebound_batch::RegressionCheckOptions;
use rebound_batch::check::{CheckReport, RetestedSeed};
use rebound_sim::results::{CheckOutcome, ScenarioTestKind, ScenarioTestResult, Verdict};
use rebound_sim::scenario::escape;

use super::format::{check_totals, count, detection_limit};
use super::keep_advice::KeepAdvice;
use super::retest;
use super::summary::coverage;
use crate::output::{ReportView, Style};
use crate::render::document::{Document, RichText, command, gap, labelled, line, paragraph};

/// The column at which the details of an item begin.
const COLUMN: usize = 9;

/// Returns whether a retest has a seed that has lost a finding even as it was kept.
pub fn has_outdated_seed(report: &CheckReport, advice: &[Option<KeepAdvice>]) -> bool {
    let mut seeds = report.retested.iter().zip(advice);
    seeds.any(|(seed, advice)| {
        let advice = advice.as_ref();
        advice.is_some_and(|advice| !advice.outdated_findings(seed).is_empty())
    })
}

/// Returns the result on one line.
pub fn totals(report: &CheckReport) -> String {
    let totals = if report.retested.is_empty() {
        check_totals(&report.totals)
    } else {
        retest::totals(&report.retested)
    };
    if report.stopped {
        format!("Stopped, with {totals}")
    } else {
        totals
    }
}

/// Returns the overall result as a verdict, which selects the colour, and as text.
pub fn verdict(report: &CheckReport) -> (Verdict, &'static str) {
    let totals = &report.totals;
    let has_skipped = report.skipped.iter().any(|file| !file.is_excused);
    if report.items.is_empty() {
        (Verdict::Inconclusive, "nothing was checked")
    } else if totals.failed > 0 {
        (Verdict::Flagged, "failed")
    } else if report.stopped {
        (Verdict::Inconclusive, "stopped")
    } else if totals.drifted > 0 {
        (Verdict::Inconclusive, "drifted")
    } else if totals.not_judged > 0 || has_skipped || !report.warnings.is_empty() {
        (Verdict::Inconclusive, "partly not judged")
    } else {
        (Verdict::Clean, "passed")
    }
}

/// Lists the skipped files, the warnings, the items that did not pass, and the totals. With
/// `passed`, it lists all items.
pub fn document(
    view: ReportView,
    report: &CheckReport,
    advice: &[Option<KeepAdvice>],
    passed: bool,
) -> Document {
    let is_retest = !report.retested.is_empty();
    let mut document = caveats(view, report);

    for (index, (result, advice)) in report.items.iter().zip(advice).enumerate() {
        let has_remarks = advice.as_ref().is_some_and(KeepAdvice::has_remarks);
        let is_listed = match result.outcome {
            CheckOutcome::Passed => !view.is_quiet && (is_retest || passed || has_remarks),
            CheckOutcome::Drifted => !view.is_quiet || !is_retest,
            CheckOutcome::Failed => true,
            CheckOutcome::NotJudged => !view.is_quiet || report.is_untested(index),
        };
        if is_listed {
            document += item(view, report, index, advice.as_ref());
        }
    }

    if view.is_quiet {
        return document + line(totals(report));
    }
    document + too_few_seeds_note(report) + line(totals(report)) + closing(report)
}

/// Returns the item at `index`, which a page gives the ID `item-INDEX`.
pub fn item(
    view: ReportView,
    report: &CheckReport,
    index: usize,
    advice: Option<&KeepAdvice>,
) -> Document {
    let item = &report.items[index];
    let (head, details) = match report.retested.get(index) {
        Some(seed) => retested_item(item, seed, advice),
        None => recorded_item(view, report, index, advice),
    };
    (line(head.with_id(format!("item-{index}"))) + details.indented(COLUMN)).classed("item")
}

/// Returns the word for the outcome of the item at `index`, in its colour and at least `width` wide.
pub fn outcome(report: &CheckReport, index: usize, width: usize) -> RichText {
    let (style, word) = match report.items[index].outcome {
        CheckOutcome::Passed => (Style::Good, "passed"),
        CheckOutcome::Drifted => (Style::Warning, "drifted"),
        CheckOutcome::Failed => (Style::Bad, "FAILED"),
        CheckOutcome::NotJudged if report.is_untested(index) => (Style::Warning, "untested"),
        CheckOutcome::NotJudged => (Style::Warning, "not judged"),
    };
    RichText::styled(style, format!("{word:width$}"))
}

fn recorded_item(
    view: ReportView,
    report: &CheckReport,
    index: usize,
    advice: Option<&KeepAdvice>,
) -> (RichText, Document) {
    let item = &report.items[index];
    let kind = match item.kind {
        ScenarioTestKind::Regression => "seed",
        ScenarioTestKind::Expectation => "seeds",
    };
    let subject = format!(
        "  {} under {}, {kind} {}: expected {}",
        item.scenario, item.version, item.seeds, item.expected
    );

    let is_judged = item.outcome != CheckOutcome::NotJudged || report.is_untested(index);
    let replay = if is_judged {
        item.replay.as_ref()
    } else {
        None
    };
    // A seed of real software can pass with a remark on its harm.
    let differs = item.kind == ScenarioTestKind::Regression && item.found != item.expected;
    let has_remarks = advice.map_or(differs && !view.is_terminal(), KeepAdvice::has_remarks);
    let explains_expectation = replay.is_some() && item.kind == ScenarioTestKind::Expectation;

    let mut details = Document::default();
    if replay.is_some() || has_remarks {
        details += labelled("found", 8, line(&item.found));
    }
    details += replay.map(|replay| labelled("replay", 8, command(replay)));
    if explains_expectation || !view.is_terminal() {
        details += item
            .note
            .as_ref()
            .map(|note| labelled("reason", 8, line(note)));
    }
    // The sentence stays on one line, so that its command can be copied.
    if item.outcome != CheckOutcome::Passed {
        details += advice.and_then(KeepAdvice::describe).map(line);
    }
    (outcome(report, index, 7) + subject, details)
}

/// Describes the fate of a kept seed's findings.
fn retested_item(
    item: &ScenarioTestResult,
    seed: &RetestedSeed,
    advice: Option<&KeepAdvice>,
) -> (RichText, Document) {
    let outdated = advice.map_or_else(Vec::new, |advice| advice.outdated_findings(seed));
    let (style, word) = match item.outcome {
        CheckOutcome::Passed | CheckOutcome::Drifted => (Style::Good, "passed  "),
        CheckOutcome::Failed => (Style::Bad, "FAILED  "),
        CheckOutcome::NotJudged if outdated.is_empty() => (Style::Warning, "untested"),
        CheckOutcome::NotJudged => (Style::Warning, "changed "),
    };
    let subject = format!(
        " {}, seed {}, kept under {}",
        item.scenario, item.seeds, seed.kept_under
    );

    let details = if let Some(advice) = advice
        && !outdated.is_empty()
    {
        let others = seed
            .describe_without(&outdated)
            .map(|text| paragraph(escape(&text)));
        Document::from(others) + line(advice.describe_outdated(&outdated))
    } else {
        paragraph(escape(&item.found))
    };
    (
        RichText::styled(style, word) + subject,
        details + item.replay.as_ref().map(command),
    )
}

/// Lists the skipped files by their reasons, and the warnings. `--quiet` keeps only the files that
/// affect the exit code.
pub fn caveats(view: ReportView, report: &CheckReport) -> Document {
    let caveat = |word, body| labelled(RichText::styled(Style::Warning, word), COLUMN, body);
    let mut caveats = Document::default();

    let listed = report
        .skipped
        .iter()
        .filter(|file| !file.is_excused || !view.is_quiet);
    for reason in listed.map(|file| &file.reason).unique() {
        let files = report.skipped.iter().filter(|file| file.reason == *reason);
        let files: Document = files.map(|file| line(&file.file)).collect();
        caveats += caveat("skipped", line(reason) + files);
    }
    for warning in &report.warnings {
        caveats += caveat("warning", line(warning.to_string()));
    }
    for taken in &report.former_defaults {
        let notice = taken.values.notice().map(paragraph);
        caveats += caveat("warning", line(&taken.scenario) + notice);
    }
    if view.is_quiet {
        return caveats;
    }

    let of_items = report.items.iter().flat_map(|item| &item.caveats);
    for text in of_items.unique() {
        let mut versions: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for item in report
            .items
            .iter()
            .filter(|item| item.caveats.contains(text))
        {
            versions
                .entry(&item.scenario)
                .or_default()
                .insert(&item.version);
        }

        let subjects = versions.iter().map(|(scenario, versions)| {
            line(format!("{scenario} under {}", versions.iter().join(", ")))
        });
        caveats += caveat("warning", subjects.collect::<Document>() + paragraph(text));
    }
    caveats
}

/// Returns the limits of the result, and the next commands.
pub fn closing(report: &CheckReport) -> Document {
    let mut closing = Document::from(retest::limits(&report.retested).map(paragraph));

    if report.retested.is_empty() {
        let still_flagged = report.still_flagged.len();
        if still_flagged > 0 {
            let seeds = count(still_flagged as u64, "seed");
            closing += line(format!(
                "Still flagged, as recorded: {seeds}. That counts as passed."
            ));
            if report.next.is_empty() {
                closing += line("After a fix, `check --retest` says which findings are gone.");
            }
        }

        let is_passed = |item: &&ScenarioTestResult| item.outcome == CheckOutcome::Passed;
        let passed = report.items.iter().filter(is_passed);
        let records = passed.filter_map(|item| item.coverage.as_ref());
        closing += coverage::describe_all(records).map(paragraph);

        closing += report
            .smallest_clean_sample
            .and_then(detection_limit)
            .map(paragraph);
    }

    let next: Document = report.next.iter().map(command).collect();
    closing + next.indented(2).below(gap() + line("Next:"))
}

/// Says how many seeds would judge the expectations that were not judged, if there are any.
pub fn too_few_seeds_note(report: &CheckReport) -> Option<Document> {
    let untested = report.count_untested();
    let seeds = RegressionCheckOptions::SEEDS_PER_SCENARIO;
    let note = format!(
        "Shares and min_max_chain are judged only with --seeds-per-scenario {seeds} or more."
    );
    (report.totals.not_judged > untested as u64).then(|| line(note))
}
