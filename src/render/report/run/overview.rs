//! The first screen of a run's page: the failure, the key figures and the chart.

use rebound_sim::results::CheckId;

use super::capture::RunPageData;
use crate::render::html::chart::run_figure;
use crate::render::html::{self, Markup, markup};
use crate::render::text::audit::hazard_sentence;
use crate::render::text::format::{RunOrSweepMetrics, affected_suffix, grouped, short_span};
use crate::render::text::summary::{SummaryOpening, outages};

/// Renders the main finding, the impact, any known hazard, the key figures and the chart.
pub fn render(run: &RunPageData) -> Markup {
    let opening = SummaryOpening::of_run(&run.report, &run.explanation);

    // The impact begins with the totals of these checks, which say more than one example.
    let counted = [
        CheckId::LostWrite,
        CheckId::DuplicateWrite,
        CheckId::Bounce,
        CheckId::ErrorSurfaced,
    ];
    let failure =
        rebound_view::main_finding(&run.report).filter(|finding| !counted.contains(&finding.check));
    let failure = failure.map(|finding| {
        markup!(
            "<p class=\"failure\">{}{}: {}</p>\n",
            finding.check.name(),
            affected_suffix(finding),
            html::prose(&run.abbreviations().explanation(finding))
        )
    });

    let details = run.details.as_ref().ok();
    let hazard = details
        .and_then(|details| details.hazard)
        .map(|title| markup!("<p class=\"about\">{}</p>\n", hazard_sentence(title)));
    let chart = details
        .map(|details| &details.chart)
        .filter(|chart| !chart.is_empty());
    let chart = chart.map(|chart| {
        let limit = (!run.report.traffic.is_empty())
            .then_some(" Calls that fail inside a program are not drawn.");
        run_figure(
            chart,
            "The run over time",
            markup!("Faults are shaded.{}", limit),
        )
    });

    markup!(
        "{}{}{}{}{}",
        failure,
        html::answer(&opening.caveats, &run.shorten(&opening.impact)),
        hazard,
        key_figures(run),
        chart
    )
}

/// Renders the tiles with the main figures, unless the run had no commands or was not simulated.
fn key_figures(run: &RunPageData) -> Option<Markup> {
    let report = &run.report;
    if report.commands.issued == 0 || report.causes.contains_key(CheckId::NotSimulated.name()) {
        return None;
    }

    // Real clients have `traffic`. The wire does not show what their library told its caller, so
    // the figure is the program's own count of failed calls, if it reports one.
    let failed = if run.report.traffic.is_empty() {
        ("commands failed", Some(grouped(report.commands.failed)))
    } else {
        (
            "calls failed",
            run.report.calls.map(|calls| grouped(calls.failed)),
        )
    };
    let mut figures = vec![
        ("commands served", Some(grouped(report.commands.served))),
        failed,
        (
            "writes lost",
            RunOrSweepMetrics::of_run(report).lost_writes().map(grouped),
        ),
    ];
    let harm = run.report.harm.as_ref();
    for (name, number) in [
        ("writes at risk", harm.map_or(0, |harm| harm.writes_at_risk)),
        ("never finished", report.commands.unfinished),
        ("redirects", report.hops.total),
    ] {
        if number > 0 {
            figures.push((name, Some(grouped(number))));
        }
    }
    if let Some(longest) = outages::longest(harm, &run.explanation) {
        let bound = if longest.is_lower_bound { "≥ " } else { "" };
        let length = short_span(longest.length_ns);
        figures.push(("longest outage", Some(format!("{bound}{length}"))));
    }

    let figures = figures.iter().map(|(name, value)| {
        markup!(
            "<div><dt>{}</dt><dd>{}</dd></div>\n",
            name,
            value.as_deref().unwrap_or("unknown")
        )
    });
    Some(markup!(
        "<dl class=\"key-figures\">\n{}</dl>\n",
        figures.collect::<Markup>()
    ))
}
