//! The text output of `rebound check`.

use rebound_batch::RegressionCheckOptions;
use rebound_sim::results::{CheckOutcome, ScenarioTestKind, ScenarioTestReport};
use rebound_sim::scenario::escape;

use crate::output::{Output, Style};
use crate::render::text::format::check_totals;

/// Lists the items that did not pass, then the totals. With `passed`, it lists all items.
pub fn text(out: &Output, report: &ScenarioTestReport, passed: bool) -> String {
    let mut text = String::new();
    for item in &report.items {
        let (style, word) = match item.outcome {
            CheckOutcome::Passed if out.quiet() || !passed => continue,
            CheckOutcome::Passed => (Style::Good, "passed "),
            CheckOutcome::Drifted => (Style::Warning, "drifted"),
            CheckOutcome::Failed => (Style::Bad, "FAILED "),
            CheckOutcome::NotJudged if out.quiet() => continue,
            CheckOutcome::NotJudged => (Style::Warning, "not judged"),
        };
        let kind = match item.kind {
            ScenarioTestKind::Regression => "seed",
            ScenarioTestKind::Expectation => "seeds",
        };
        text.push_str(&format!(
            "{}  {} under {}, {kind} {}: {}\n",
            out.paint(style, word),
            escape(&item.scenario),
            item.behaviour,
            item.seeds,
            escape(&item.expected)
        ));
        if let Some(replay) = &item.replay
            && item.outcome != CheckOutcome::NotJudged
        {
            text.push_str(&format!(
                "         found   {}\n         replay  {replay}\n",
                item.found
            ));
        }
    }
    if report.totals.not_judged > 0 && !out.quiet() {
        let seeds = RegressionCheckOptions::SEEDS_PER_SCENARIO;
        text.push_str(&format!(
            "Shares and min_max_chain are judged only with --seeds-per-scenario {seeds} or more.\n"
        ));
    }
    text.push_str(&check_totals(&report.totals));
    text.push('\n');
    text
}
