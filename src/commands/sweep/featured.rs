//! The run that stands for a flagged sweep, with its explanation and its fix.

use std::sync::Arc;

use rebound_batch::Error;
use rebound_batch::advice::report::FindingFix;
use rebound_batch::explain::{ExplainedOutage, run_with_phases};
use rebound_batch::fix::{EVENT_BUDGET, FlaggedRun};
use rebound_batch::verify::RunSpec;
use rebound_sim::results::RunReport;

use super::finished::FinishedSweep;
use super::text::{current_plan, featured_seed};
use crate::commands::run;
use crate::output::Output;
use crate::render::text::fix;
use crate::render::text::summary::owners::is_folded;
use crate::render::text::summary::{Abbreviations, outages};

/// The run that stands for a flagged sweep.
pub struct FeaturedRun {
    case: RunSpec,
    report: RunReport,
    /// Its outages, the longest first.
    outages: Vec<ExplainedOutage>,
}

impl FeaturedRun {
    /// Repeats the seed that the text points to, since a sweep keeps no explanations.
    pub fn of(finished: &FinishedSweep<'_>) -> Option<FeaturedRun> {
        let seed = featured_seed(finished)?;
        let plan = Arc::clone(current_plan(finished)?);
        let case = RunSpec::new(plan, finished.behaviour, seed)
            .recorded()
            .ok()?;
        let (report, outages) = run_with_phases(&case).ok()?;
        Some(FeaturedRun {
            case,
            report,
            outages,
        })
    }

    /// Returns its longest outage, if that is long enough to explain.
    pub fn outage(&self) -> Option<&ExplainedOutage> {
        let longest = self.outages.first();
        longest.filter(|outage| outages::is_notable(outage))
    }

    /// Searches for its fix. A sweep that was stopped must end at once, so it gets no reruns.
    pub fn fix(&self, finished: &FinishedSweep<'_>) -> Result<Option<FindingFix>, Error> {
        let is_complete = finished.report.seeds.done == finished.seeds.count();
        let run = FlaggedRun {
            case: &self.case,
            report: &self.report,
            outages: &self.outages,
        };
        run.fix(if is_complete { EVENT_BUDGET } else { 0 })
    }

    /// Returns the phases of the outage, and the most harmful finding with its fix.
    pub fn text(&self, out: &Output, fix: Option<&FindingFix>, names: &Abbreviations) -> String {
        let mut findings = self.report.worst_first().into_iter();
        let finding = findings.find(|finding| {
            !finding.check.is_inconclusive()
                && (out.verbose() || !is_folded(finding.check.name(), finding.owner()))
        });
        let outranks_outage =
            finding.is_some_and(|finding| !finding.check.description().follows_outage);

        let mut finding =
            finding.map_or(String::new(), |finding| run::explain(out, finding, names));
        finding.extend(fix.map(|fix| fix::text(out, fix)));
        let outage = self.outage().map_or(String::new(), |outage| {
            let headline = format!("Seed {}: {}", self.case.seed, outages::headline(outage));
            outages::text_below(&headline, outage, out.verbose(), names)
        });

        if outranks_outage {
            finding + &outage
        } else {
            outage + &finding
        }
    }
}
