//! The HTML chart of served and failed commands over time, with the scenario's steps marked.

use rebound_batch::compare::{ExecutedTimelineStep, RedirectPostponeTimeSeries};

use crate::render::html::chart::{
    AxisUnit, ChartFigure, CommandRateScale, ServedAndFailedRates, command_rates, label,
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
}

impl CommandRateChartInput<'_> {
    /// Returns the commands served and failed per second and run, for each time bin.
    fn rates(&self) -> [Vec<f64>; 2] {
        [&self.activity.served, &self.activity.failed].map(|counts| {
            let bins = counts.iter().zip(&self.activity.covered_ns);
            // The last bin may cover only an instant, which would exaggerate its rate.
            let shortest = (self.activity.bin_ns / 2).max(1);
            bins.map(|(count, covered)| *count as f64 * 1e9 / (*covered).max(shortest) as f64)
                .collect()
        })
    }

    fn render_chart(&self, scale: CommandRateScale) -> Markup {
        let [served, failed] = self.rates();
        let step_ns = self.activity.bin_ns;

        let mut table = Table::new(&format!("{}: commands per second", self.name))
            .number("From")
            .number("Served")
            .number("Failed");
        let rate = |rate: f64| Cell::number(&label(AxisUnit::Count, rate), rate);
        for (bin, (served, failed)) in (0..).zip(served.iter().zip(&failed)) {
            let from = step_ns.saturating_mul(bin);
            let from = Cell::number(&short_span(from), from as f64);
            table.row(vec![from, rate(*served), rate(*failed)]);
        }

        let marks: Vec<u64> = self.steps.iter().map(|step| step.at_ns).collect();
        let rates = ServedAndFailedRates {
            served: &served,
            failed: &failed,
            step_ns,
            marks: &marks,
            scale,
        };
        let caption = markup!("Averages over {} of virtual time.", short_span(step_ns));
        let mut figure = ChartFigure::new(self.name, caption, &table);
        figure.below = self.step_list();
        figure.render(|width| command_rates(&rates, width))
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

/// Renders a section with a figure for each of `all`, on shared scales. It is empty if no command
/// ended.
pub fn section(all: &[CommandRateChartInput<'_>]) -> Markup {
    let mut scale = CommandRateScale::default();
    for input in all {
        let [served, failed] = input.rates();
        let end_ns = served.len() as f64 * input.activity.bin_ns as f64;
        scale.end_ns = scale.end_ns.max(end_ns);
        scale.served = served.into_iter().fold(scale.served, f64::max);
        scale.failed = failed.into_iter().fold(scale.failed, f64::max);
    }
    if scale.served + scale.failed == 0.0 {
        return Markup::default();
    }
    let figures = all.iter().map(|input| input.render_chart(scale));
    html::section("Commands over time", &figures.collect())
}
