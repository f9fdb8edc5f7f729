//! The remedy for a long outage that only a few seeds have.
//!
//! Such an outage moves no mean significantly, and any change of timing can avoid it by luck. Its
//! remedy therefore follows from its diagnosis, and is judged by the worst seed.

use rebound_view::short_span;

use super::change::CandidateChange;
use super::{RunsBySeed, servers};
use crate::advice::server::HarmSymptoms;
use crate::advice::server::rule::{OUTAGE_NOISE, removes_most};
use crate::compare::metrics::Metric;
use crate::compare::variants::ScenarioVariant;
use crate::error::Error;
use crate::explain::try_run_with_phases;
use crate::verify::RunSpec;

/// An outage of over twice the median length.
pub(super) struct RareOutage {
    seed: u64,
    length_ns: u64,
    /// The changes that act on its long phases, as one.
    pub remedy: CandidateChange,
}

/// Returns the length of each run's outage with its seed, in ascending order.
fn outages(runs: &RunsBySeed) -> Vec<(u64, u64)> {
    let mut outages: Vec<(u64, u64)> = runs
        .iter()
        .map(|(seed, (_, metrics))| (metrics.value(Metric::WriteOutage), *seed))
        .collect();
    outages.sort_unstable();
    outages
}

impl RareOutage {
    /// Returns the longest outage of `runs`, if it is rare and has a remedy.
    pub fn find(baseline: &ScenarioVariant, runs: &RunsBySeed) -> Result<Option<Self>, Error> {
        let outages = outages(runs);
        let (median, _) = outages[outages.len() / 2];
        let (length_ns, seed) = outages[outages.len() - 1];
        if !removes_most(length_ns, median + OUTAGE_NOISE.0) {
            return Ok(None);
        }

        let run = RunSpec::new(baseline.plan.clone(), baseline.behaviour, seed);
        let mut symptoms = HarmSymptoms::default();
        if let Some(outage) = try_run_with_phases(&run)?.1.first() {
            symptoms.add_outage(outage);
        }

        let changes = servers::candidate_changes(baseline, |change| {
            let mut settings = symptoms.governing.iter();
            change.suits_deployments() && settings.any(|setting| change.shortens(setting))
        });
        let remedy = changes
            .into_iter()
            .reduce(|all, next| all.combined(&next).unwrap_or(all));
        Ok(remedy.map(|remedy| RareOutage {
            seed,
            length_ns,
            remedy,
        }))
    }

    /// Describes the gain, if most of the outage is gone from all `runs` of the remedy.
    pub fn describe_cure(&self, runs: &RunsBySeed) -> Option<String> {
        let (longest, _) = outages(runs).pop()?;
        removes_most(self.length_ns, longest).then(|| {
            format!(
                "The longest write outage of these seeds falls from {} (seed {}) to {}.",
                short_span(self.length_ns),
                self.seed,
                short_span(longest)
            )
        })
    }
}
