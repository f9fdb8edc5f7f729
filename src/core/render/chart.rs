//! The observer of a run from which its explanation and its chart are built.

use std::sync::Arc;

use rebound_batch::explain::{RunExplanation, WorstOutages};
use rebound_batch::verify::RunSpec;
use rebound_engine::{ReplayFallback, Time};
use rebound_net::HostId;
use rebound_sim::results::RunReport;
use rebound_sim::trace::{
    Annotation, ClientOutage, LostWritesByTime, OutgoingMessage, Record, Sink, TraceLevel,
};
use rebound_sim::world::random_faults;
use rebound_view::chart::{RunChart, RunChartBuilder};

use crate::exit::Failure;
use crate::render::text::summary::{Abbreviations, outages};

/// A sink that feeds both the chart and the search for the worst outages.
pub struct ChartCollector<'a> {
    pub outages: WorstOutages<'a>,
    /// The collector of an HTML page, which observes the same execution.
    pub page: Option<&'a mut dyn Sink>,
    builder: RunChartBuilder,
}

impl<'a> ChartCollector<'a> {
    /// `inner` receives only the records.
    pub fn new(case: &RunSpec, inner: Option<&'a mut dyn Sink>) -> ChartCollector<'a> {
        ChartCollector {
            outages: WorstOutages::new(&case.plan, inner),
            page: None,
            builder: RunChartBuilder::new(&case.plan, case.version),
        }
    }

    /// Explains the observed run, which may repeat it.
    ///
    /// # Errors
    /// If a further run fails, or the run is not deterministic.
    pub fn finish(
        self,
        case: &RunSpec,
        report: &RunReport,
    ) -> Result<(RunExplanation, RunChart), Failure> {
        let explanation = RunExplanation::new(case, report, &self.outages)?;
        let mut plan = Arc::clone(&case.plan);
        // A schedule decides the random faults instead of the seed.
        if let Some(schedule) = &case.schedule {
            let plan = Arc::make_mut(&mut plan);
            plan.choices = Some(schedule.choices.clone().into());
            plan.unnamed = ReplayFallback::Calm;
        }
        let faults = random_faults(&plan, case.seed);
        let mut chart = self
            .builder
            .finish(report, &faults, &outages::notable(&explanation));
        let names = Abbreviations::of(&plan);
        for event in &mut chart.events {
            event.text = names.apply(&event.text);
        }
        Ok((explanation, chart))
    }
}

impl Sink for ChartCollector<'_> {
    fn wants(&self) -> TraceLevel {
        let page = self.page.as_ref();
        page.map_or(TraceLevel::Records, |page| page.wants())
    }

    fn record(&mut self, record: &Record) {
        self.outages.record(record);
        self.builder.record(record);
        if let Some(page) = &mut self.page {
            page.record(record);
        }
    }

    fn sent(&mut self, sending: &OutgoingMessage) {
        if let Some(page) = &mut self.page {
            page.sent(sending);
        }
    }

    fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        if let Some(page) = &mut self.page {
            page.annotate(at, host, annotation);
        }
    }

    fn log(&mut self, at: Time, host: HostId, line: &str) {
        if let Some(page) = &mut self.page {
            page.log(at, host, line);
        }
    }

    fn step(&mut self, at: Time, index: usize) {
        self.builder.step(at, index);
    }

    fn outages(&mut self, outages: &mut dyn Iterator<Item = ClientOutage>) {
        self.outages.outages(outages);
    }

    fn lost_writes(&mut self, lost: &LostWritesByTime) {
        self.builder.lost_writes(lost);
    }
}
