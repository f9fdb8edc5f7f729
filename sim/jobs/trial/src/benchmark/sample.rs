//! The figures of one run of the benchmark.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_diagnosis::diagnosis::{DiagnosedOutage, FailoverPhase};
use rebound_diagnosis::events::Sink;
use rebound_diagnosis::state::recording::OutageRecorder;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{RunReport, StepOutcome};
use rebound_scenario::scenario::Plan;
use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use strum::{EnumCount, VariantArray};

use super::pause::WritePauseTimer;
use super::recording::RecordingObserver;
use super::recovery::{RECOVERY_CHECKS, final_state, with_strict_checks};
use crate::facts::{FindingFact, RunFacts, ServerOutcome, TrialFacts, TrialMiss};
use crate::figures::FailoverFigures;
use crate::judge::{TrialPolicy, TrialResult, judge};
use crate::measure::Trial;
use crate::observation::TrialObserver;
use crate::tally::{MeasuredOutage, harm_without_probes};

/// With more clients, a second run that records only the worst one needs far less memory.
const MAX_RECORDED_CLIENTS: u32 = 16;

/// The nanoseconds of each [`FailoverPhase`].
type PhaseNanos = [u64; FailoverPhase::COUNT];

/// One seed on the first and on the second build.
pub(super) type SamplePair = [BenchmarkSample; 2];

/// The figures of a run.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BenchmarkSample {
    /// The client's longest outage. It is a lower bound unless the run `recovered`.
    pub outage_ns: u64,
    /// The longest time for which a primary held writes for a hand-over or a shutdown, whether or
    /// not a client wrote to it.
    pub pause_ns: u64,
    /// False if the client was not served again, if no replica took over where one should have, if
    /// a requested failover did not finish, or if a shard is left with two primaries or none.
    pub recovered: bool,
    /// Acknowledged writes that were lost. Null if the run could not be judged for that.
    pub lost_writes: Option<u64>,
    /// The redirects after the first of each command that has more than the `bounce` check allows.
    pub bounces: u64,
    /// The phases of that outage by their names. They add up to `outage_ns`.
    #[serde(serialize_with = "serialize_phases")]
    #[schemars(with = "BTreeMap<String, u64>")]
    pub phases_ns: PhaseNanos,
}

fn serialize_phases<S: Serializer>(nanos: &PhaseNanos, serializer: S) -> Result<S::Ok, S::Error> {
    let names = FailoverPhase::VARIANTS.iter().map(|phase| phase.name());
    serializer.collect_map(names.zip(nanos).filter(|(_, nanos)| **nanos > 0))
}

/// One seed on one build.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum BenchmarkRun {
    /// The failover happened as the case describes it.
    Measured(BenchmarkSample),
    /// It did not, for this reason.
    NotMeasured(String),
}

impl BenchmarkRun {
    /// Measures one seed, which `execute` runs. A run that has ended early without a recovery is
    /// repeated with a longer load, to tell a late recovery from none.
    ///
    /// It adds the ID of each watched source line that the servers execute to `reached_lines`.
    pub fn measure<E>(
        trial: &Trial,
        reached_lines: &mut BTreeSet<u32>,
        mut execute: impl FnMut(Arc<Plan>, &mut dyn Sink) -> Result<RunReport, E>,
    ) -> Result<BenchmarkRun, E> {
        let (run, report) = Self::observe(trial, reached_lines, &mut execute)?;
        let has_waited = report.commands.unfinished > 0;
        let is_down = run.sample().is_some_and(|sample| !sample.recovered);

        if is_down
            && !has_waited
            && let Some(longer) = trial.with_longer_load()
        {
            let (longer_run, _) = Self::observe(&longer, reached_lines, &mut execute)?;
            return Ok(longer_run);
        }
        Ok(run)
    }

    fn observe<E>(
        trial: &Trial,
        reached_lines: &mut BTreeSet<u32>,
        execute: &mut impl FnMut(Arc<Plan>, &mut dyn Sink) -> Result<RunReport, E>,
    ) -> Result<(BenchmarkRun, RunReport), E> {
        let plan = &with_strict_checks(&trial.plan);
        let mut observer = TrialObserver::new(plan);
        let mut pauses = WritePauseTimer::new(plan);
        let mut recorder = OutageRecorder::of_all_clients(plan);

        // With many clients, a second run that records only the longest outage needs far less
        // memory.
        let is_recorded = plan.clients() <= MAX_RECORDED_CLIENTS;
        let mut sink = RecordingObserver {
            observer: &mut observer,
            pauses: &mut pauses,
            recorder: is_recorded.then_some(&mut recorder),
            reached_lines,
        };
        let report = execute(Arc::clone(plan), &mut sink)?;

        let mut phases_ns = PhaseNanos::default();
        let outages = observer.outages.iter();
        if let Some(longest) = outages.max_by_key(|outage| outage.until.since(outage.since)) {
            if !is_recorded {
                recorder = OutageRecorder::new(plan, std::iter::once(longest));
                execute(Arc::clone(plan), &mut recorder)?;
            }
            phases_ns = DiagnosedOutage::new(&recorder, longest).breakdown();
        }

        let facts = collect_facts(trial, &observer, &report);
        let pause = pauses.longest(Time(report.virtual_ns));
        Ok((Self::new(&facts, pause, phases_ns), report))
    }

    fn new(facts: &TrialFacts, pause: Duration, phases_ns: PhaseNanos) -> BenchmarkRun {
        let judgement = judge(facts, &TrialPolicy::benchmark());
        let mut remarks = judgement.remarks.iter();

        if let Some(obstacle) = remarks.find(|remark| remark.result > TrialResult::Harm) {
            let why = obstacle.reason.why();
            return Self::NotMeasured(match obstacle.reason.fact() {
                Some(fact) => format!("{}: {why}", fact.finding.check.name()),
                None => why,
            });
        }

        Self::Measured(BenchmarkSample {
            outage_ns: facts.figures.harm.outage_ns,
            pause_ns: pause.0,
            recovered: facts.figures.recovered && facts.servers == ServerOutcome::Recovered,
            lost_writes: facts.figures.harm.lost_writes,
            bounces: facts.figures.bounces,
            phases_ns,
        })
    }

    pub fn sample(&self) -> Option<BenchmarkSample> {
        match self {
            Self::Measured(sample) => Some(*sample),
            Self::NotMeasured(_) => None,
        }
    }
}

/// Collects the facts of a run. The judge needs no owners of its outages.
fn collect_facts(trial: &Trial, observer: &TrialObserver, report: &RunReport) -> TrialFacts {
    // A step that the servers accepted and never finished is their failure, and not the trial's.
    let failed_step = report.steps.iter().find(|step| step.failed());
    let is_unfinished = report.stopped.is_none()
        && failed_step.is_some_and(|step| step.outcome == StepOutcome::Unfinished);
    let missed_step = if is_unfinished {
        None
    } else {
        TrialMiss::of_steps(report, &trial.plan)
    };
    let lacks_promotion = trial.intent.moves_primary && observer.events.promoted_at.is_none();

    // The client may not use a dead shard, so only the final state shows one.
    let mut servers = final_state(report);
    if servers == ServerOutcome::Recovered && (lacks_promotion || is_unfinished) {
        servers = ServerOutcome::NotPromoted;
    }

    let measure = |outage| MeasuredOutage::unexplained(outage, &trial.plan);
    let counts = FailoverFigures {
        harm: harm_without_probes(report, 0),
        bounces: report.bounces.total,
        ..FailoverFigures::default()
    };
    let run = RunFacts {
        outages: observer.outages.iter().map(measure).collect(),
        lost_writes: counts.harm.lost_writes,
    };

    // Such servers have not lost all their writes yet, and a lower bound cannot be compared.
    let mut figures = counts.with_outages(&run.outages, true);
    if matches!(
        servers,
        ServerOutcome::NoPrimary | ServerOutcome::TwoPrimaries
    ) {
        figures.harm.lost_writes = None;
    }

    // Every failover has findings of the strict checks, and `servers` has what they mean.
    let findings = (report.findings.iter())
        .filter(|finding| !RECOVERY_CHECKS.contains(&finding.check))
        .map(FindingFact::new);

    let never_served = (report.commands.served == 0).then_some(TrialMiss::NeverServed);
    TrialFacts {
        figures,
        runs: vec![run],
        findings: findings.collect(),
        checks_off: report.checks_off.clone(),
        miss: missed_step.or(never_served),
        moves_primary: trial.intent.moves_primary,
        servers,
        ..TrialFacts::default()
    }
}
