//! The HTML chart of served and failed commands over time, with the scenario's steps marked.

use rebound_batch::compare::{ExecutedTimelineStep, RedirectPostponeTimeSeries};
use rebound_batch::explain::{ExplainedOutage, OutagePhase, OutagePhaseCause};

use crate::render::html::chart::{
    AxisUnit, ChartPhase, ChartTitleAndCaption, CommandRateScale, ServedAndFailedRates,
    command_rates, figure, label,
};
use crate::render::html::{self, Cell, Markup, Table, markup};
use crate::render::text::format::short_span;

/// A longer list of steps is collapsed.
const MAX_OPEN_STEPS: usize = 12;

/// The data of one figure.
pub struct CommandRateChartInput<'a> {
    pub name: &'a str,
    pub activity: &'a RedirectPostponeTimeSeries,
    /// The steps that ran, in the order of their times.
    pub steps: &'a [ExecutedTimelineStep],
    /// The writes that were acknowledged in each time bin and lost later. It may be empty.
    pub lost: &'a [u64],
    /// The outage whose phases are drawn below the plots.
    pub outage: Option<&'a ExplainedOutage>,
}

impl CommandRateChartInput<'_> {
    /// Returns the commands served, failed and lost per second and run, for each time bin.
    fn rates(&self) -> [Vec<f64>; 3] {
        [&self.activity.served, &self.activity.failed, self.lost].map(|counts| {
            let bins = counts.iter().zip(&self.activity.covered_ns);
            // The last bin may cover only an instant, which would exaggerate its rate.
            let shortest = (self.activity.bin_ns / 2).max(1);
            bins.map(|(count, covered)| *count as f64 * 1e9 / (*covered).max(shortest) as f64)
                .collect()
        })
    }

    fn render_chart(&self, scale: CommandRateScale) -> Markup {
        let [served, failed, lost] = self.rates();
        let lost = if lost.iter().any(|it| *it > 0.0) {
            &lost[..]
        } else {
            &[]
        };
        let step_ns = self.activity.bin_ns;
        let mut table = Table::new(&format!("{}: commands per second", self.name))
            .number("From")
            .number("Served")
            .number("Failed");
        if !lost.is_empty() {
            table = table.number("Lost later");
        }
        let rate = |rate: f64| Cell::number(&label(AxisUnit::Count, rate), rate);
        for (bin, (served, failed)) in (0..).zip(served.iter().zip(&failed)) {
            let from = step_ns.saturating_mul(bin);
            let from = Cell::number(&short_span(from), from as f64);
            let mut row = vec![from, rate(*served), rate(*failed)];
            row.extend(lost.get(bin as usize).copied().map(rate));
            table.row(row);
        }
        let marks: Vec<u64> = self.steps.iter().map(|step| step.at_ns).collect();
        let phases = self.outage.iter().flat_map(|outage| &outage.phases);
        let phases: Vec<ChartPhase<'_>> = phases.map(chart_phase).collect();
        let rates = ServedAndFailedRates {
            served: &served,
            failed: &failed,
            lost,
            phases: &phases,
            step_ns,
            marks: &marks,
            scale,
        };
        let frame = ChartTitleAndCaption {
            name: self.name,
            caption: markup!("Averages over {} of virtual time.", short_span(step_ns)),
            table: &table,
            below: self.step_list(),
            id: None,
        };
        figure(&frame, |width| {
            (command_rates(&rates, width), Markup::default())
        })
    }

    fn step_list(&self) -> Markup {
        if self.steps.is_empty() {
            return Markup::default();
        }
        let item = |step: &ExecutedTimelineStep| {
            let at = short_span(step.at_ns);
            markup!("<li>{}: {}</li>\n", at, step.action)
        };
        markup!(
            "<details{}><summary>Steps</summary>\n<ol class=\"steps\">\n{}</ol></details>\n",
            (self.steps.len() <= MAX_OPEN_STEPS).then_some(" open"),
            self.steps.iter().map(item).collect::<Markup>()
        )
    }
}

fn chart_phase(phase: &OutagePhase) -> ChartPhase<'_> {
    let class = match phase.cause {
        OutagePhaseCause::NoPrimary => "servers",
        OutagePhaseCause::Unreachable => "network",
        OutagePhaseCause::StaleClient
        | OutagePhaseCause::ClientDelay
        | OutagePhaseCause::RedirectLoop => "client",
        OutagePhaseCause::Unexplained | _ => "unexplained",
    };
    ChartPhase {
        since_ns: phase.since_ns,
        length_ns: phase.length_ns,
        class,
        why: &phase.why,
    }
}

/// Renders a section with a figure for each of `all`, on shared scales. It is empty if no command
/// ended.
pub fn section(all: &[CommandRateChartInput<'_>]) -> Markup {
    let mut scale = CommandRateScale::default();
    for one in all {
        let [served, failed, _] = one.rates();
        let end_ns = served.len() as f64 * one.activity.bin_ns as f64;
        scale.end_ns = scale.end_ns.max(end_ns);
        scale.served = served.into_iter().fold(scale.served, f64::max);
        scale.failed = failed.into_iter().fold(scale.failed, f64::max);
    }
    if scale.served + scale.failed == 0.0 {
        return Markup::default();
    }
    let figures = all.iter().map(|one| one.render_chart(scale));
    html::section("Commands over time", &figures.collect())
}
