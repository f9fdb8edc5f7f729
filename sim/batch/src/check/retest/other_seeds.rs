//! The search of further seeds for a finding that a retested seed no longer has.
//!
//! A seed belongs to one version: under another, and above all on a real server, it may miss a bug
//! that is still there. The scenario's other seeds make such a false pass much less likely.

use std::collections::BTreeMap;

use rebound_sim::results::Owner;
use rebound_sim::trace::NoTrace;

use super::ObservedPool;
use super::evidence::{CausesByCheck, FindingFate, RetestEvidence, RetestWitness, causes_of};
use super::target::SeedRetest;
use crate::check::RegressionCheckProgress;
use crate::check::execute::is_excused;
use crate::error::{Error, RunError};
use crate::observer::ProgressListener;
use crate::paired::is_conclusive;
use crate::verify::RunSpec;

/// The most runs that one call of the pool gets, which bounds the memory for a huge seed count.
const BATCH: usize = 256;

/// The part of a run's report that the search needs.
struct OtherSeedRun {
    seed: u64,
    causes: CausesByCheck,
    is_conclusive: bool,
    is_excused: bool,
}

/// Runs the seeds `0..seeds` of each scenario with a finding that is gone so far, and updates the
/// `evidence` of its `retests`.
pub(super) fn search(
    retests: &[SeedRetest<'_>],
    evidence: &mut [RetestEvidence],
    seeds: u64,
    fail_on: Option<&[Owner]>,
    pool: &mut ObservedPool<'_, impl ProgressListener<RegressionCheckProgress>>,
) -> Result<(), Error> {
    // The kept seeds of one scenario share these runs.
    let mut scenarios: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (index, retest) in retests.iter().enumerate() {
        if evidence[index].needs_other_seeds {
            let arguments = retest.task.plan.arguments();
            scenarios.entry(arguments).or_default().push(index);
        }
    }

    for indices in scenarios.values() {
        let task = &retests[indices[0]].task;
        for first in (0..seeds).step_by(BATCH) {
            let batch: Vec<u64> = (first..seeds).take(BATCH).collect();
            let runs = pool.map(&batch, |seed| run(&task.run_spec(*seed), fail_on))?;
            for run in runs.iter().flatten() {
                for &index in indices {
                    add_run(&retests[index], run, &mut evidence[index]);
                }
            }
        }
    }
    Ok(())
}

/// Returns `None` if a real process could not finish the run, which then counts for nothing.
fn run(case: &RunSpec, fail_on: Option<&[Owner]>) -> Result<Option<OtherSeedRun>, Error> {
    match case.try_run(&mut NoTrace) {
        Ok((run, _)) => Ok(Some(OtherSeedRun {
            seed: case.seed,
            causes: causes_of(&run),
            is_conclusive: is_conclusive(&run),
            is_excused: is_excused(&run, fail_on),
        })),
        Err(RunError::Process(_)) => Ok(None),
        Err(RunError::Job(error)) => Err(error),
    }
}

fn add_run(retest: &SeedRetest<'_>, run: &OtherSeedRun, evidence: &mut RetestEvidence) {
    if run.seed == retest.seed {
        return;
    }
    evidence.other_seeds += u64::from(run.is_conclusive);

    // Real servers reveal less than the model, so they may give the same bug another cause.
    let is_modelled = retest.task.behaviour.binaries().is_none();
    let kept_causes = evidence.kept_causes.as_ref().filter(|_| is_modelled);
    for (check, fate) in &mut evidence.fates {
        let is_kept = matches!(fate, FindingFate::Gone | FindingFate::Remains);
        if is_kept && has_kept_finding(&run.causes, check, kept_causes) {
            *fate = FindingFate::Remains;
            if !run.is_excused {
                evidence
                    .witness
                    .get_or_insert(RetestWitness::Seed(run.seed));
            }
        }
    }
}

/// Returns whether `found` has a finding of `check`, with one of its `kept` causes if they are
/// known. Another cause in another seed is another bug, which the kept seed never claimed to test.
fn has_kept_finding(found: &CausesByCheck, check: &str, kept: Option<&CausesByCheck>) -> bool {
    let Some(found) = found.get(check) else {
        return false;
    };
    let kept = kept.and_then(|kept| kept.get(check));
    kept.is_none_or(|kept| !kept.is_disjoint(found))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_seed_counts_only_with_a_kept_cause() {
        let causes = |check: &str, cause: &str| {
            CausesByCheck::from([(check.to_owned(), [cause.to_owned()].into())])
        };
        let kept = causes("bounce", "hand-over");

        for (found, kept, expected) in [
            (causes("bounce", "hand-over"), Some(&kept), true),
            (causes("bounce", "two-replicas"), Some(&kept), false),
            (causes("bounce", "two-replicas"), None, true),
            (causes("lost-write", "hand-over"), None, false),
        ] {
            assert_eq!(
                has_kept_finding(&found, "bounce", kept),
                expected,
                "{found:?}"
            );
        }
    }
}
