//! The explanation of a run: the phases of each client group's worst outage, and the steps that its
//! findings depend on.
//!
//! A first run finds the worst outages, and a second one records what `rebound-diagnosis` needs to
//! explain them.

pub mod caveats;
mod exchanges;
mod report;
pub(crate) mod steps;

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_diagnosis::diagnosis::{DiagnosedOutage, origins};
use rebound_diagnosis::report::OutageSpread;
use rebound_diagnosis::state::recording::OutageRecorder;
use rebound_diagnosis::words::Wording;
use rebound_engine::CompactSort;
use rebound_sim::results::{ReadOrWrite, RunReport};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{ClientOutage, Record, Sink, TraceLevel};

pub use exchanges::exchange_of;
pub use rebound_diagnosis::exchange::{
    ExchangeSequel, ServerRecovery, UnservedCommand, WireExchange,
};
pub use rebound_diagnosis::report::{ClientRemedy, ExplainedOutage, OutagePhase, OutagePhaseCause};
pub use rebound_diagnosis::report::{FindingOrigin, GoverningSetting, MeasuredPeriod};
pub use report::{ExplainedRunReport, RequiredSteps, RunExplanation};
pub use report::{FindingExchange, NecessaryStep};

use crate::error::Error;
use crate::run_spec::RunSpec;

/// A sink that finds each client group's worst outages, and passes the records on to another sink.
pub struct WorstOutages<'a> {
    plan: Arc<Plan>,
    inner: Option<&'a mut dyn Sink>,
    /// By group, and then by [`ReadOrWrite`], or `None` for consumers.
    worst: BTreeMap<(usize, Option<usize>), ClientOutage>,
    /// Each client's longest outage of any kind, by group. One that hangs in a read sends no write.
    longest_ns: BTreeMap<usize, BTreeMap<u32, u64>>,
    /// The outages from which real clients never recovered.
    endless: Vec<ClientOutage>,
}

impl<'a> WorstOutages<'a> {
    /// Creates a sink for a run of `plan`. `inner` receives only the records.
    pub fn new(plan: &Arc<Plan>, inner: Option<&'a mut dyn Sink>) -> WorstOutages<'a> {
        WorstOutages {
            plan: Arc::clone(plan),
            inner,
            worst: BTreeMap::new(),
            endless: Vec::new(),
            longest_ns: BTreeMap::new(),
        }
    }

    /// Returns whether no client had an outage.
    pub fn is_empty(&self) -> bool {
        self.worst.is_empty()
    }

    /// Forgets the outages if all were shorter than `least_ns`, and the run had neither a finding nor
    /// an error to explain. That saves the second run.
    pub fn ignore_if_brief(&mut self, report: &RunReport, least_ns: u64) {
        let is_brief = |outage: &ClientOutage| {
            // An outage whose end the run does not show may have lasted through its client's silence.
            let whole = outage.including_silence();
            let shown = if whole.has_ended { outage } else { &whole };
            shown.length().0 < least_ns
        };

        let is_calm = report.findings.is_empty() && report.errors.is_empty();
        if is_calm && self.worst.values().all(is_brief) {
            self.worst.clear();
        }
    }

    /// Returns whether [`RunExplanation::new`] repeats the run, and so verifies it.
    pub fn needs_second_run(&self, report: &RunReport) -> bool {
        !self.is_empty() || report.findings.iter().any(origins::is_about_state)
    }

    /// Repeats the run that this sink has observed, and fails if that differs from `report`.
    fn repeat<'c>(
        &self,
        case: &'c RunSpec,
        report: &RunReport,
    ) -> Result<OutageRecorder<'c>, Error> {
        let mut recorder =
            OutageRecorder::new(&case.plan, self.worst.values().chain(&self.endless));
        case.compare(report, &case.run(&mut recorder)?)?;
        Ok(recorder)
    }

    /// Splits the outages into phases. Returns one for each group that had any, one for its consumers,
    /// and one for each further reason why a real client never recovered. The worst is first.
    fn split(&self, case: &RunSpec, recorder: &OutageRecorder<'_>) -> Vec<DiagnosedOutage> {
        let mut all = Vec::new();
        for group in 0..case.plan.groups.len() {
            let [reads, writes] = ReadOrWrite::ALL.map(|kind| {
                let outage = self.worst.get(&(group, Some(kind as usize)))?;
                let mut diagnosed = DiagnosedOutage::including_silence(recorder, outage);
                diagnosed.spread = self.spread(group, outage);
                Some(diagnosed)
            });
            let consumer = self.worst.get(&(group, None));
            all.extend(consumer.map(|outage| DiagnosedOutage::including_silence(recorder, outage)));
            // An outage of both is reported as one of writes, which may end a little earlier.
            let covers = |writes: &DiagnosedOutage, reads: &DiagnosedOutage| {
                let is_as_bad = writes.is_without_recovery() || !reads.is_without_recovery();
                is_as_bad && writes.length_ns() >= reads.length_ns() / 10 * 9
            };
            all.extend(match (reads, writes) {
                (Some(reads), Some(writes)) if !covers(&writes, &reads) => Some(reads),
                (Some(reads), Some(mut writes)) if reads.length_ns() > writes.length_ns() => {
                    writes.longer_reads_ns = Some(reads.length_ns());
                    Some(writes)
                }
                (reads, writes) => writes.or(reads),
            });
        }

        // The processes of one program can be stuck for different reasons.
        for outage in &self.endless {
            let diagnosed = DiagnosedOutage::including_silence(recorder, outage);
            if all.iter().all(|known| diagnosed.is_independent_of(known)) {
                all.push(diagnosed);
            }
        }
        all.compact_sort_by_key(|outage| std::cmp::Reverse(outage.length_ns()));
        all
    }

    /// Returns the median of a group's outages, unless the `worst` is typical enough to stand for all.
    fn spread(&self, group: usize, worst: &ClientOutage) -> Option<OutageSpread> {
        let clients = self.plan.groups[group].count as usize;
        let mut lengths: Vec<_> = self.longest_ns[&group].values().copied().collect();
        // A client without an outage counts as zero.
        lengths.resize(clients, 0);
        lengths.sort_unstable();

        let worst_ns = worst.length().0;
        let median_ns = lengths[(clients - 1) / 2];
        (median_ns < worst_ns / 4 * 3).then_some(OutageSpread { clients, median_ns })
    }
}

impl Sink for WorstOutages<'_> {
    fn wants(&self) -> TraceLevel {
        (self.inner.as_ref()).map_or(TraceLevel::Nothing, |inner| inner.wants())
    }

    fn record(&mut self, record: &Record) {
        if let Some(inner) = &mut self.inner {
            inner.record(record);
        }
    }

    fn outages(&mut self, outages: &mut dyn Iterator<Item = ClientOutage>) {
        /// Explaining an outage takes a pass over its client's traffic.
        const MAX_ENDLESS: usize = 16;

        self.worst.clear();
        self.endless.clear();
        self.longest_ns.clear();
        for outage in outages {
            let (group, _) = self.plan.group_of(outage.client.0);
            if self.plan.is_external(outage.client)
                && !outage.has_ended
                && self.endless.len() < MAX_ENDLESS
            {
                self.endless.push(outage);
            }

            let role = (!outage.of_consumer).then_some(outage.kind as usize);
            let members = self.longest_ns.entry(group).or_default();
            let longest = members.entry(outage.client.0).or_default();
            *longest = outage.length().as_nanos().max(*longest);

            let worst = self.worst.entry((group, role)).or_insert(outage);
            if outage.length() > worst.length() {
                *worst = outage;
            }
        }
    }
}

/// Executes a run, and returns its report with the phases of its outages.
///
/// # Errors
/// If the run fails or is not deterministic.
pub fn run_with_phases(case: &RunSpec) -> Result<(RunReport, Vec<ExplainedOutage>), Error> {
    let case = &case.recorded()?;
    let mut worst = WorstOutages::new(&case.plan, None);
    let report = case.run(&mut worst)?;
    if worst.is_empty() {
        return Ok((report, Vec::new()));
    }

    let recorder = worst.repeat(case, &report)?;
    let outages = word_all(case, &worst.split(case, &recorder));
    Ok((report, outages))
}

impl RunExplanation {
    /// Explains the run that `worst` has observed.
    ///
    /// # Errors
    /// If a further run fails, or the run is not deterministic.
    pub fn new(
        case: &RunSpec,
        report: &RunReport,
        worst: &WorstOutages<'_>,
    ) -> Result<RunExplanation, Error> {
        let mut explanation = RunExplanation::without_steps(case, report, worst)?;
        explanation.required_steps = steps::required_steps(case, report)?;
        Ok(explanation)
    }

    /// Like [`new`](Self::new), without the steps, which need several further runs.
    ///
    /// # Errors
    /// If that run fails, or differs from `report`.
    pub fn without_steps(
        case: &RunSpec,
        report: &RunReport,
        worst: &WorstOutages<'_>,
    ) -> Result<RunExplanation, Error> {
        let mut explanation = RunExplanation {
            exchanges: exchanges::of_run(case, report)?,
            ..RunExplanation::default()
        };
        if worst.needs_second_run(report) {
            let recorder = worst.repeat(case, report)?;
            let outages = worst.split(case, &recorder);
            explanation.outages = word_all(case, &outages);
            explanation.origins = FindingOrigin::all(&recorder, report, &outages);
            if case.plan.cluster.is_some() {
                explanation.redirect_errors = recorder.redirect_errors;
            }
        }
        Ok(explanation)
    }
}

fn word_all(case: &RunSpec, outages: &[DiagnosedOutage]) -> Vec<ExplainedOutage> {
    let wording = Wording(&case.plan);
    outages
        .iter()
        .map(|outage| outage.explain(wording))
        .collect()
}
