//! Executes the runs with which `rebound-advice` searches for a fix.

use std::sync::Arc;

pub use rebound_advice::fix::EVENT_BUDGET;
use rebound_advice::fix::{FlaggedRun, PlannedRun, Rerun, RunExecutor};
use rebound_advice::report::FindingFix;
use rebound_diagnosis::report::ExplainedOutage;
use rebound_pool::sinks::harm::{HarmSink, TracedHarm};
use rebound_sim::results::{RecordedRandomChoices, RunHarm, RunReport};

use crate::counterfactual::unless_refused;
use crate::error::Error;
use crate::explain::run_with_phases;
use crate::observer::Interruption;
use crate::run_spec::RunSpec;

/// Returns the fix for the worst harm of `case`, if that has a finding. The reruns have at most
/// `budget` events.
///
/// # Errors
/// If the model panics, or a run is not deterministic.
pub fn find(
    case: &RunSpec,
    report: &RunReport,
    harm: &RunHarm,
    outages: &[ExplainedOutage],
    budget: u64,
) -> Result<Option<FindingFix>, Error> {
    let run = FlaggedRun {
        case: PlannedRun::new(Arc::clone(&case.plan), case.version, case.seed),
        report,
        harm,
        outages,
    };
    let executor = RerunExecutor {
        schedule: case.schedule.as_ref(),
        interruption: Interruption::NEVER,
    };
    run.fix(&executor, budget)
}

pub(crate) struct RerunExecutor<'a> {
    /// The recorded choices of the run that needs a fix.
    pub schedule: Option<&'a Arc<RecordedRandomChoices>>,
    pub interruption: Interruption,
}

impl RerunExecutor<'_> {
    fn spec(&self, run: &PlannedRun) -> RunSpec {
        let mut spec = RunSpec::new(Arc::clone(&run.plan), run.version, run.seed);
        if run.keeps_choices {
            spec.schedule = self.schedule.cloned();
        }
        spec
    }
}

impl RunExecutor for RerunExecutor<'_> {
    type Error = Error;

    fn execute(&self, run: &PlannedRun) -> Result<Option<Rerun>, Error> {
        self.interruption.check()?;
        let Some(recorded) = unless_refused(self.spec(run).recorded())? else {
            return Ok(None);
        };
        let mut sink = HarmSink::new(&recorded.plan);
        let Some(report) = unless_refused(recorded.run(&mut sink))? else {
            return Ok(None);
        };

        let harm = sink.finish(report.harm.clone().unwrap_or_default());
        Ok(Some(rerun(report, &harm)))
    }

    fn explain(&self, run: &PlannedRun) -> Result<Vec<ExplainedOutage>, Error> {
        let explained = unless_refused(run_with_phases(&self.spec(run)))?;
        Ok(explained.map(|(_, outages)| outages).unwrap_or_default())
    }
}

pub(crate) fn rerun(report: RunReport, harm: &TracedHarm) -> Rerun {
    Rerun {
        report: Arc::new(report),
        harm: Arc::new(harm.record.clone()),
        stale_reads: harm.stale_reads(),
        has_promotion: harm.has_promotion,
    }
}
