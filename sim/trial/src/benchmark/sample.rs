//! The figures of one run of the benchmark.

use std::sync::Arc;

use rebound_scenario::results::{CheckId, JudgedExtent, RunReport};
use rebound_scenario::scenario::Plan;
use schemars::JsonSchema;
use serde::Serialize;

use crate::catalogue::FailoverIntent;
use crate::measure::Trial;
use crate::observation::TrialObserver;
use crate::prolong::with_longer_load;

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
        let mut observe = |plan: Arc<Plan>| {
            let mut observer = TrialObserver::with_final_state(&plan);
            let report = execute(plan, &mut observer)?;
            Ok((
                Self::new(&observer, &report, trial.intent),
                report.commands.unfinished > 0,
            ))
        };
        let (run, has_waited) = observe(Arc::clone(&trial.plan))?;
        let is_open = !has_waited && run.sample().is_some_and(|it| !it.recovered);
        match is_open.then(|| with_longer_load(&trial.plan)).flatten() {
            Some(longer) => Ok(observe(Arc::new(longer))?.0),
            None => Ok(run),
        }
    }

    /// Reads the figures without explaining the outage, which would take a second run.
    fn new(observer: &TrialObserver, report: &RunReport, intent: FailoverIntent) -> BenchmarkRun {
        // A server that crashes by itself causes another failover than the one that is compared.
        let obstacles = [CheckId::ServerCrash, CheckId::NotSimulated];
        if let Some(finding) = report
            .findings
            .iter()
            .find(|it| obstacles.contains(&it.check))
        {
            return Self::NotMeasured(format!("{}: {}", finding.check.name(), finding.why));
        } else if let Some(stop) = &report.stopped {
            return Self::NotMeasured(format!("The run stopped early, at {}.", stop.setting));
        } else if let Some(step) = report.steps.iter().find(|it| it.failed()) {
            let reason = String::from_iter(step.reason.iter().map(|it| format!(" {it}")));
            return Self::NotMeasured(format!(
                "The step \"{}\" did not take effect.{reason}",
                step.action
            ));
        } else if report.commands.served == 0 {
            return Self::NotMeasured("No write succeeded, even before the fault.".to_owned());
        }
        // Two primaries have not lost their writes yet, and the client may not use a dead shard.
        let is_settled = observer.has_one_primary_in_each_shard();
        let outages = || observer.outages.iter().map(|(outage, _)| outage);
        Self::Measured(BenchmarkSample {
            outage_ns: outages()
                .map(|it| it.until.since(it.since).0)
                .fold(0, u64::max),
            // A primary that merely outlasted its fault was not replaced.
            recovered: is_settled
                && outages().all(|it| it.has_ended)
                && (observer.promoted_at.is_some() || !intent.moves_primary),
            lost_writes: JudgedExtent::of_run(CheckId::LostWrite, report)
                .known(report.writes.lost)
                .filter(|_| is_settled),
            bounces: report.bounces.total,
        })
    }

    pub fn sample(&self) -> Option<BenchmarkSample> {
        match self {
            Self::Measured(sample) => Some(*sample),
            Self::NotMeasured(_) => None,
        }
    }
}
