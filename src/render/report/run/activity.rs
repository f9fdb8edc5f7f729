//! Collects served and failed command counts and step times for the chart in a run's report.

use rebound_batch::compare::{ExecutedTimelineStep, RedirectPostponeTimeSeries};
use rebound_batch::explain::ExplainedOutage;
use rebound_engine::Time;
use rebound_sim::client::{ClientEvent, CommandOutcome};
use rebound_sim::results::{RunReport, TimeBins};
use rebound_sim::trace::{Event, LostWritesByTime, Record, Sink};

use crate::render::html::Markup;
use crate::render::report::commands_over_time::{self, CommandRateChartInput};

const MAX_BINS: usize = 256;

/// A sink that counts served and failed commands by time, and records when steps run.
#[derive(Default)]
pub struct CommandRateCollector {
    served: TimeBins<MAX_BINS>,
    failed: TimeBins<MAX_BINS>,
    lost: LostWritesByTime,
    steps: Vec<(usize, Time)>,
}

impl Sink for CommandRateCollector {
    fn record(&mut self, record: &Record) {
        if let Event::Client(_, ClientEvent::Ended { outcome, .. }) = record.event {
            if outcome == CommandOutcome::Served {
                self.served.add(record.at, 1);
            } else {
                self.failed.add(record.at, 1);
            }
        }
    }

    fn step(&mut self, at: Time, index: usize) {
        self.steps.push((index, at));
    }

    fn lost_writes(&mut self, lost: &LostWritesByTime) {
        self.lost.clone_from(lost);
    }
}

impl CommandRateCollector {
    /// Renders the page's section. `report` is that of the run that this sink observed.
    pub fn section(&self, report: &RunReport, outage: Option<&ExplainedOutage>) -> Markup {
        let mut covered = TimeBins::<MAX_BINS>::default();
        // A command may end at the run's last instant.
        covered.spread(Time::ZERO, Time(report.virtual_ns.saturating_add(1)));
        let [served, failed, lost] = [&self.served, &self.failed, &self.lost].map(|bins| {
            let mut bins = bins.clone();
            bins.coarsen(covered.exponent());
            let mut counts = bins.sums().to_vec();
            counts.resize(covered.sums().len(), 0);
            counts
        });
        let steps = self.steps.iter().filter_map(|(index, at)| {
            let step = report.steps.get(*index)?;
            Some(ExecutedTimelineStep::new(*index, &step.action, at.nanos()))
        });
        commands_over_time::section(&[CommandRateChartInput {
            name: "All clients",
            activity: &RedirectPostponeTimeSeries {
                bin_ns: covered.width_ns(),
                covered_ns: covered.sums().to_vec(),
                served,
                failed,
                ..RedirectPostponeTimeSeries::default()
            },
            lost: &lost,
            outage,
            steps: &steps.collect::<Vec<_>>(),
        }])
    }
}
