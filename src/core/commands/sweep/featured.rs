//! The run that stands for a flagged sweep, with its explanation and its fix.

use std::sync::Arc;

use rebound_advice::report::FindingFix;
use rebound_batch::Error;
use rebound_batch::explain::{ExplainedOutage, RunExplanation, WorstOutages};
use rebound_batch::fix::EVENT_BUDGET;
use rebound_batch::verify::RunSpec;
use rebound_sim::results::{RunHarm, RunReport};

use super::finished::FinishedSweep;
use super::text::{current_plan, featured_seed};
use crate::output::{Output, ReportView};
use crate::render::text::summary::causes::RunCauses;
use crate::render::text::summary::{Abbreviations, OneScreenReport, outages};

/// The run that stands for a flagged sweep.
pub struct FeaturedRun {
    case: RunSpec,
    report: RunReport,
    harm: RunHarm,
    explanation: RunExplanation,
}

impl FeaturedRun {
    /// Repeats the seed that the text points to, since a sweep keeps no explanations.
    pub fn of(finished: &FinishedSweep<'_>) -> Option<FeaturedRun> {
        let case = match featured_seed(finished) {
            Some(seed) => RunSpec::new(Arc::clone(finished.plan?), finished.version, seed),
            None => finished.featured_aimed_run()?,
        };
        let case = case.recorded().ok()?;

        let mut worst = WorstOutages::new(&case.plan, None);
        let report = case.run(&mut worst).ok()?;

        // Another model version may have given the seed other findings.
        let main = report.main_finding()?;
        let causes = finished.report.causes.get(main.check.name());
        let is_of_sweep = causes.is_some_and(|causes| causes.contains_key(&main.cause));
        if current_plan(finished).is_none() && !is_of_sweep {
            return None;
        }

        let explanation = RunExplanation::without_steps(&case, &report, &worst).ok()?;
        Some(FeaturedRun {
            case,
            harm: report.harm.clone().unwrap_or_default(),
            report,
            explanation,
        })
    }

    /// Returns its longest outage, if that is long enough to explain.
    pub fn outage(&self) -> Option<ExplainedOutage> {
        outages::notable(&self.explanation).into_iter().next()
    }

    /// Returns the work that the search for its fix may take.
    fn budget(&self, finished: &FinishedSweep<'_>) -> u64 {
        /// A sweep of more nodes has few seeds, because each takes long.
        const MAX_SMALL_CLUSTER: usize = 12;
        /// A quarter of a second is not worth saving.
        const MIN_BUDGET: u64 = EVENT_BUDGET / 8;

        let plan = &self.case.plan;
        if finished.report.seeds.done < finished.seeds.count() {
            // A sweep that was stopped must end at once.
            0
        } else if plan.cluster.is_some() && plan.nodes.len() > MAX_SMALL_CLUSTER {
            // A rerun is observed, and so slower than a run of the sweep.
            let share = plan.work_of(finished.report.events) / 3 * 2;
            share.clamp(MIN_BUDGET, EVENT_BUDGET)
        } else {
            EVENT_BUDGET
        }
    }

    /// Searches for its fix.
    pub fn fix(
        &self,
        finished: &FinishedSweep<'_>,
        out: &Output,
    ) -> Result<Option<FindingFix>, Error> {
        let budget = self.budget(finished);
        let outages = &self.explanation.outages;
        let find =
            || rebound_batch::fix::find(&self.case, &self.report, &self.harm, outages, budget);
        out.with_spinner("trying changes", find)
    }

    /// Adds its main finding, its longest outage, its bounces and the fix. The sweep's table has the
    /// other findings.
    pub fn add_to(
        &self,
        layout: &mut OneScreenReport,
        view: ReportView,
        fix: Option<&FindingFix>,
        names: &Abbreviations,
    ) {
        let mut explanation = self.explanation.clone();
        explanation.outages = self.outage().into_iter().collect();
        explanation.fix = fix.cloned();

        let causes = RunCauses {
            view,
            report: &self.report,
            worst_harm: self.harm.worst,
            explanation: &explanation,
            names,
            fail_on: None,
        };
        causes.add_main(layout);
    }
}
