//! The trace sink that collects the per-run timings and counts of `sweep --detail`.

use std::sync::Arc;

use rebound_sim::check::count_bounces;
use rebound_sim::client::ClientEvent;
use rebound_sim::results::{CheckId, LogScaleHistogram, RunBins, RunReport, SweepDetailTally};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, Record, Sink};
use rebound_sim::world::ScenarioRunner;

use crate::sinks::metrics::{Metric, MetricsSink};

#[derive(Debug)]
pub(crate) struct SweepDetailSink {
    plan: Arc<Plan>,
    measures: MetricsSink,
    chains: LogScaleHistogram,
    bounces: LogScaleHistogram,
    redirects: RunBins,
}

impl SweepDetailSink {
    pub(crate) fn new(plan: &Arc<Plan>) -> SweepDetailSink {
        SweepDetailSink {
            plan: Arc::clone(plan),
            measures: MetricsSink::new(plan),
            chains: LogScaleHistogram::default(),
            bounces: LogScaleHistogram::default(),
            redirects: RunBins::default(),
        }
    }

    /// Adds the run to `detail`. `report` must be that of the latest run of `runner`.
    pub(crate) fn finish(
        self,
        seed: u64,
        report: &RunReport,
        runner: &ScenarioRunner,
        detail: &mut SweepDetailTally,
    ) {
        detail.chains.merge(&self.chains);
        detail.bounces.merge(&self.bounces);
        detail.redirects.add(seed, &self.redirects);
        let measures = self.measures.finish(report, runner);
        for metric in Metric::ALL {
            // A sweep does not count what it would not flag.
            let is_of_stale_reads = matches!(metric, Metric::StaleReads | Metric::StaleReadRuns);
            if is_of_stale_reads && !self.plan.has_check(CheckId::StaleRead) {
                continue;
            }
            let value = measures.value(metric);
            detail.apart.add(metric.name(), report.verdict, value);
        }
    }
}

impl Sink for SweepDetailSink {
    #[inline]
    fn record(&mut self, record: &Record) {
        self.measures.record(record);
        let Event::Client(client, event) = record.event else {
            return;
        };
        if let ClientEvent::Hop { .. } = event {
            self.redirects.add(record.at, 1);
        } else if let ClientEvent::Ended { command, hops, .. } = event {
            self.chains.add(u64::from(hops));
            self.bounces
                .add(count_bounces(&self.plan, client, command, hops));
        }
    }
}
