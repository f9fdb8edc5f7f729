//! The text output of `rebound check`.

use itertools::Itertools;
use rebound_batch::RegressionCheckOptions;
use rebound_batch::check::CheckReport;
use rebound_batch::check::SkippedFile;
use rebound_sim::results::{CheckOutcome, ScenarioTestKind, ScenarioTestResult, Verdict};
use rebound_sim::scenario::escape;

use super::keep_advice::KeepAdvice;
use crate::output::{Output, Style};
use crate::render::report::check_heading;
use crate::render::text::format::{check_totals, count, detection_limit};
use crate::render::text::retest;
use crate::render::text::summary::paragraph;

/// Returns whether an item is a seed whose run has tested nothing.
pub fn is_untested(item: &ScenarioTestResult) -> bool {
    (item.kind, item.outcome) == (ScenarioTestKind::Regression, CheckOutcome::NotJudged)
}

/// Returns whether an item is a seed that passes because its findings were recorded.
pub fn is_still_flagged(item: &ScenarioTestResult) -> bool {
    item.kind == ScenarioTestKind::Regression
        && item.outcome == CheckOutcome::Passed
        && item.found.starts_with(Verdict::Flagged.name())
}

/// Returns whether a retest has a seed that has lost a finding even as it was kept.
pub fn has_outdated_seed(report: &CheckReport, advice: &[Option<KeepAdvice>]) -> bool {
    report.retested.iter().zip(advice).any(|(seed, advice)| {
        (advice.as_ref()).is_some_and(|advice| !advice.outdated_findings(seed).is_empty())
    })
}

/// Lists the skipped files, the warnings, the items that did not pass, and the totals.
/// With `passed`, it lists all items.
pub fn text(
    out: &Output,
    report: &CheckReport,
    advice: &[Option<KeepAdvice>],
    passed: bool,
) -> String {
    let mut text = String::new();
    text.push_str(&list_skipped_files(out, &report.skipped));
    for warning in &report.warnings {
        let word = out.paint(Style::Warning, "warning");
        text.push_str(&format!("{word}  {}\n", escape(&warning.to_string())));
    }

    for (item, advice) in report.items.iter().zip(advice) {
        let has_remarks = advice.as_ref().is_some_and(KeepAdvice::has_remarks);
        let (style, word) = match item.outcome {
            CheckOutcome::Passed if out.quiet() || !(passed || has_remarks) => continue,
            CheckOutcome::Passed => (Style::Good, "passed "),
            CheckOutcome::Drifted => (Style::Warning, "drifted"),
            CheckOutcome::Failed => (Style::Bad, "FAILED "),
            CheckOutcome::NotJudged if is_untested(item) => (Style::Warning, "untested"),
            CheckOutcome::NotJudged if out.quiet() => continue,
            CheckOutcome::NotJudged => (Style::Warning, "not judged"),
        };
        let kind = match item.kind {
            ScenarioTestKind::Regression => "seed",
            ScenarioTestKind::Expectation => "seeds",
        };
        text.push_str(&format!(
            "{}  {} under {}, {kind} {}: expected {}\n",
            out.paint(style, word),
            escape(&item.scenario),
            item.version,
            item.seeds,
            escape(&item.expected)
        ));
        if let Some(replay) = &item.replay
            && (item.outcome != CheckOutcome::NotJudged || is_untested(item))
        {
            text.push_str(&format!(
                "         found   {}\n         replay  {replay}\n",
                escape(&item.found)
            ));
            if let (ScenarioTestKind::Expectation, Some(reason)) = (item.kind, &item.note) {
                text.push_str(&format!("         reason  {}\n", escape(reason)));
            }
        } else if has_remarks {
            text.push_str(&format!("         found   {}\n", escape(&item.found)));
        }
        // The sentence stays on one line, so that its command can be copied.
        if let Some(change) = advice.as_ref().and_then(KeepAdvice::describe)
            && item.outcome != CheckOutcome::Passed
        {
            text.push_str(&format!("         {}\n", escape(&change)));
        }
    }

    // An item that is not judged is either an untested seed, whose run proves nothing, or an
    // expectation that needs more seeds.
    let untested = report.items.iter().filter(|item| is_untested(item)).count();
    if report.totals.not_judged > untested as u64 && !out.quiet() {
        let seeds = RegressionCheckOptions::SEEDS_PER_SCENARIO;
        text.push_str(&format!(
            "Shares and min_max_chain are judged only with --seeds-per-scenario {seeds} or more.\n"
        ));
    }

    text.push_str(&check_totals(&report.totals));
    text.push('\n');
    if let Some(limit) = report.smallest_clean_sample.and_then(detection_limit)
        && !out.quiet()
    {
        text += &paragraph(&limit, "");
    }

    let still_flagged = report.items.iter().filter(|item| is_still_flagged(item));
    let still_flagged = still_flagged.count() as u64;
    if still_flagged > 0 && !out.quiet() {
        let seeds = count(still_flagged, "seed");
        text += &format!("Still flagged, as recorded: {seeds}. That counts as passed.\n");
        if report.next.is_empty() {
            text += "After a fix, `check --retest` says which findings are gone.\n";
        }
    }
    text + &list_next_commands(out, report)
}

/// Lists the fate of each kept seed's findings, the totals, and the limits of the result.
pub fn retest_text(out: &Output, report: &CheckReport, advice: &[Option<KeepAdvice>]) -> String {
    if report.retested.is_empty() {
        return String::new();
    }

    let mut text = String::new();
    for ((item, seed), advice) in report.items.iter().zip(&report.retested).zip(advice) {
        let outdated =
            (advice.as_ref()).map_or_else(Vec::new, |advice| advice.outdated_findings(seed));
        let (style, word) = match item.outcome {
            CheckOutcome::Passed | CheckOutcome::Drifted if out.quiet() => continue,
            CheckOutcome::Passed | CheckOutcome::Drifted => (Style::Good, "passed  "),
            CheckOutcome::Failed => (Style::Bad, "FAILED  "),
            CheckOutcome::NotJudged if outdated.is_empty() => (Style::Warning, "untested"),
            CheckOutcome::NotJudged => (Style::Warning, "changed "),
        };
        text += &format!(
            "{} {}, seed {}, kept under {}\n",
            out.paint(style, word),
            escape(&item.scenario),
            escape(&item.seeds),
            escape(&seed.kept_under),
        );
        if let Some(advice) = advice
            && !outdated.is_empty()
        {
            if let Some(others) = seed.describe_without(&outdated) {
                text += &paragraph(&escape(&others), "         ");
            }
            let change = advice.describe_outdated(&outdated);
            text += &format!("         {}\n", escape(&change));
        } else {
            text += &paragraph(&escape(&item.found), "         ");
        }
        if let Some(replay) = &item.replay {
            text += &format!("         {replay}\n");
        }
    }

    text += &format!("{}\n", check_heading(report));
    if let Some(limits) = retest::limits(&report.retested)
        && !out.quiet()
    {
        text += &paragraph(&limits, "");
    }
    text + &list_next_commands(out, report)
}

fn list_next_commands(out: &Output, report: &CheckReport) -> String {
    if report.next.is_empty() || out.quiet() {
        return String::new();
    }
    let lines = report.next.iter().map(|command| format!("  {command}\n"));
    format!("\nNext:\n{}", lines.format(""))
}

/// Lists each reason once, followed by its files. `--quiet` keeps those that affect the exit code.
fn list_skipped_files(out: &Output, files: &[SkippedFile]) -> String {
    let mut text = String::new();
    let listed = files
        .iter()
        .filter(|skipped| skipped.has_seeds || !out.quiet());
    for reason in listed.map(|skipped| &skipped.reason).unique() {
        let word = out.paint(Style::Warning, "skipped");
        text.push_str(&format!("{word}  {}\n", escape(reason)));
        for skipped in files.iter().filter(|skipped| skipped.reason == *reason) {
            text.push_str(&format!("         {}\n", escape(&skipped.file)));
        }
    }
    text
}
