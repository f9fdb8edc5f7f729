//! The figures of one run of the benchmark.

use std::sync::Arc;

use rebound_scenario::results::RunReport;
use rebound_scenario::scenario::Plan;
use schemars::JsonSchema;
use serde::Serialize;

use crate::facts::{FindingFact, ServerOutcome, TrialFacts, TrialMiss};
use crate::judge::{TrialPolicy, TrialResult, judge};
use crate::measure::Trial;
use crate::observation::TrialObserver;
use crate::tally::{HarmTally, MeasuredOutage};

/// The figures of a run.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BenchmarkSample {
    /// The client's longest outage. It is a lower bound unless the run `recovered`.
    pub outage_ns: u64,
    /// False if the client was not served again, if no replica took over where one should have, or
    /// if a shard is left with two primaries or none.
    pub recovered: bool,
    /// Acknowledged writes that were lost. Null if the run could not be judged for that.
    pub lost_writes: Option<u64>,
    /// Redirects back to a node that had already redirected the command.
    pub bounces: u64,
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
    pub fn measure<E>(
        trial: &Trial,
        mut execute: impl FnMut(Arc<Plan>, &mut TrialObserver) -> Result<RunReport, E>,
    ) -> Result<BenchmarkRun, E> {
        let mut observe = |trial: &Trial| {
            let mut observer = TrialObserver::with_final_state(&trial.plan);
            let report = execute(Arc::clone(&trial.plan), &mut observer)?;
            let facts = collect_facts(trial, &observer, &report);
            Ok((Self::new(&facts), report))
        };

        let (run, report) = observe(trial)?;
        let has_waited = report.commands.unfinished > 0;
        let is_down = run.sample().is_some_and(|sample| !sample.recovered);

        if is_down
            && !has_waited
            && let Some(longer) = trial.with_longer_load()
        {
            let (longer_run, _) = observe(&longer)?;
            return Ok(longer_run);
        }
        Ok(run)
    }

    fn new(facts: &TrialFacts) -> BenchmarkRun {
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
            outage_ns: facts.figures.outage_ns,
            recovered: facts.figures.recovered && facts.servers == ServerOutcome::Recovered,
            lost_writes: facts.figures.lost_writes,
            bounces: facts.figures.bounces,
        })
    }

    pub fn sample(&self) -> Option<BenchmarkSample> {
        match self {
            Self::Measured(sample) => Some(*sample),
            Self::NotMeasured(_) => None,
        }
    }
}

/// Collects the facts of a run without explaining its outages, which would take a second run.
fn collect_facts(trial: &Trial, observer: &TrialObserver, report: &RunReport) -> TrialFacts {
    // The client may not use a dead shard, so only the final state shows one.
    let primaries = observer.primaries_by_shard();
    let servers = if primaries.contains(&0) {
        ServerOutcome::NoPrimary
    } else if primaries.iter().any(|count| *count > 1) {
        ServerOutcome::TwoPrimaries
    } else if trial.intent.moves_primary && observer.promoted_at.is_none() {
        ServerOutcome::NotPromoted
    } else {
        ServerOutcome::Recovered
    };

    let outages = observer
        .outages
        .iter()
        .map(|(outage, _)| MeasuredOutage::unexplained(outage, &trial.plan));
    let tally = HarmTally::of_report(report, outages.collect());

    // Such servers have not lost all their writes yet, and a lower bound cannot be compared.
    let mut figures = tally.figures();
    if matches!(
        servers,
        ServerOutcome::NoPrimary | ServerOutcome::TwoPrimaries
    ) {
        figures.lost_writes = None;
    }

    let never_served = (report.commands.served == 0).then_some(TrialMiss::NeverServed);
    TrialFacts {
        figures,
        runs: vec![tally.into()],
        findings: report.findings.iter().map(FindingFact::new).collect(),
        checks_off: report.checks_off.clone(),
        miss: TrialMiss::of_steps(report, &trial.plan).or(never_served),
        moves_primary: trial.intent.moves_primary,
        servers,
        ..TrialFacts::default()
    }
}
