//! The search of further seeds, for a retested seed that no longer has one of its findings.
//!
//! A seed belongs to one version: under another, and above all on a real server, it may miss a bug
//! that is still there, or one that has taken its place. The scenario's other seeds make such a
//! false pass much less likely.

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_sim::results::{CheckId, Owner, RunCoverage};
use rebound_sim::trace::NoTrace;

use super::ObservedPool;
use super::evidence::{CausesByCheck, FindingFate, RetestEvidence, RetestWitness, causes_of};
use super::target::SeedRetest;
use crate::check::RegressionCheckProgress;
use crate::check::execute::is_excused;
use crate::error::Error;
use crate::memo::Memo;
use crate::observer::ProgressListener;
use crate::run_spec::RunSpec;
use rebound_trial::paired::is_conclusive;

/// The most runs that one call of the pool gets, which bounds the memory for a huge seed count.
const BATCH: usize = 256;

/// The part of a run's report that the search needs.
struct OtherSeedRun {
    seed: u64,
    causes: CausesByCheck,
    is_conclusive: bool,
    is_excused: bool,
    coverage: Option<RunCoverage>,
}

/// A kind of harm.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct CheckAndCause {
    check: String,
    /// `None` stands for any cause.
    cause: Option<String>,
}

impl CheckAndCause {
    /// Lists the harm among the findings of a run. The other findings say that it showed nothing.
    fn all(causes: &CausesByCheck, tells_causes: bool) -> Vec<CheckAndCause> {
        let mut all = Vec::new();
        for (check, causes) in causes {
            if CheckId::named(check).is_some_and(CheckId::is_inconclusive) {
                continue;
            }

            let with_cause = |cause| CheckAndCause {
                check: check.clone(),
                cause,
            };
            if tells_causes && !causes.is_empty() {
                all.extend(causes.iter().cloned().map(Some).map(with_cause));
            } else {
                all.push(with_cause(None));
            }
        }
        all
    }

    fn is_among(&self, found: &CausesByCheck) -> bool {
        let Some(causes) = found.get(&self.check) else {
            return false;
        };
        (self.cause.as_ref()).is_none_or(|cause| causes.contains(cause))
    }
}

/// The results of the other seeds for one kept seed.
#[derive(Default)]
struct OtherSeedResults {
    /// The number of seeds that were tried.
    tried: u64,
    /// The number with a conclusive run.
    conclusive: u64,
    /// Each harm, with the first seed in which `--fail-on` does not excuse it.
    harms: BTreeMap<CheckAndCause, Option<u64>>,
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

    let controls = Memo::default();
    for indices in scenarios.values() {
        let mut results: BTreeMap<usize, OtherSeedResults> = BTreeMap::new();
        let case = retests[indices[0]].task.run_spec(0);
        // Real servers reveal less than the model, so they may give the same bug another cause.
        let tells_causes = case.version.binaries().is_none();

        for_each_seed(&case, seeds, fail_on, pool, |seed, run| {
            for &index in indices {
                if seed != retests[index].seed {
                    results.entry(index).or_default().add(run, tells_causes);
                    if let Some(coverage) = run.and_then(|run| run.coverage.as_ref()) {
                        evidence[index].coverage.add(coverage);
                    }
                }
            }
        })?;

        for (index, results) in results {
            let evidence = &mut evidence[index];
            let unkept = results.judge_kept_findings(evidence);
            if !unkept.is_empty() {
                let control = retests[index].control.as_ref().map(|control| {
                    let key = (control.version.name, control.plan.arguments());
                    controls.get(key, || findings_of(control, seeds, pool))
                });
                judge_unkept_harm(&unkept, control.transpose()?.as_ref(), evidence);
            }
            results.require_conclusive_run(evidence);
        }
    }
    Ok(())
}

/// Runs `case` with the seeds `0..seeds`, and visits each seed with its run, in order.
fn for_each_seed(
    case: &RunSpec,
    seeds: u64,
    fail_on: Option<&[Owner]>,
    pool: &mut ObservedPool<'_, impl ProgressListener<RegressionCheckProgress>>,
    mut visit: impl FnMut(u64, Option<&OtherSeedRun>),
) -> Result<(), Error> {
    for first in (0..seeds).step_by(BATCH) {
        let batch: Vec<u64> = (first..seeds).take(BATCH).collect();
        let runs = pool.map(&batch, |seed| {
            let other = RunSpec::new(Arc::clone(&case.plan), case.version, *seed);
            run(&other, fail_on)
        })?;
        for (seed, run) in batch.into_iter().zip(&runs) {
            visit(seed, run.as_ref());
        }
    }
    Ok(())
}

/// Returns `None` if a real process could not finish the run.
fn run(case: &RunSpec, fail_on: Option<&[Owner]>) -> Result<Option<OtherSeedRun>, Error> {
    match case.run(&mut NoTrace) {
        Ok(run) => Ok(Some(OtherSeedRun {
            seed: case.seed,
            causes: causes_of(&run),
            is_conclusive: is_conclusive(&run),
            is_excused: is_excused(&run, fail_on),
            coverage: run.coverage,
        })),
        Err(Error::Process(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns the findings that `control` has with any of the seeds `0..seeds`. Another version shifts
/// the timing, so the same harm may be in another one of them.
fn findings_of(
    control: &RunSpec,
    seeds: u64,
    pool: &mut ObservedPool<'_, impl ProgressListener<RegressionCheckProgress>>,
) -> Result<CausesByCheck, Error> {
    let mut all = CausesByCheck::new();
    for_each_seed(control, seeds, None, pool, |_, run| {
        for (check, causes) in run.into_iter().flat_map(|run| &run.causes) {
            all.entry(check.clone()).or_default().extend(causes.clone());
        }
    })?;
    Ok(all)
}

impl OtherSeedResults {
    fn add(&mut self, run: Option<&OtherSeedRun>, tells_causes: bool) {
        self.tried += 1;
        let Some(run) = run else {
            return;
        };
        self.conclusive += u64::from(run.is_conclusive);

        for harm in CheckAndCause::all(&run.causes, tells_causes) {
            let witness = self.harms.entry(harm).or_default();
            if !run.is_excused {
                witness.get_or_insert(run.seed);
            }
        }
    }

    /// Marks the kept findings that another seed has. Returns the other harms, with their witnesses.
    fn judge_kept_findings(
        &self,
        evidence: &mut RetestEvidence,
    ) -> Vec<(&CheckAndCause, Option<u64>)> {
        let mut unkept = Vec::new();
        for (harm, &witness) in &self.harms {
            let is_kept_check = matches!(
                evidence.fates.get(&harm.check),
                Some(FindingFate::Gone | FindingFate::Replaced | FindingFate::Remains)
            );
            // Another cause is another bug, which the kept seed never claimed to test.
            let is_kept_cause =
                (evidence.kept_causes.as_ref()).is_none_or(|kept| harm.is_among(kept));

            if is_kept_check && is_kept_cause {
                add_harm(harm, witness, evidence);
            } else {
                unkept.push((harm, witness));
            }
        }
        unkept
    }

    /// Seeds of which none could be judged do not confirm that a finding is gone.
    fn require_conclusive_run(&self, evidence: &mut RetestEvidence) {
        evidence.other_seeds = self.conclusive;
        if self.conclusive > 0 {
            return;
        }

        let tried = self.tried;
        let reason = format!("no other seed had a conclusive run, of {tried} tried");
        evidence.doubt_gone_findings(reason);
    }
}

/// Fails the retest for each harm that the kept version lacks in the same seeds. `control` has that
/// version's findings, unless it was a real build.
fn judge_unkept_harm(
    unkept: &[(&CheckAndCause, Option<u64>)],
    control: Option<&CausesByCheck>,
    evidence: &mut RetestEvidence,
) {
    for &(harm, witness) in unkept {
        if let Some(control) = control {
            if !harm.is_among(control) {
                add_harm(harm, witness, evidence);
            }
        } else if let Some(seed) = witness
            && !evidence.fates.contains_key(&harm.check)
        {
            evidence.doubt.get_or_insert(format!(
                "seed {seed} has {}, and only the kept software could show whether that is new",
                harm.check
            ));
        }
    }
}

/// Records a harm of another seed. It remains if its check was kept, and is new otherwise.
fn add_harm(harm: &CheckAndCause, witness: Option<u64>, evidence: &mut RetestEvidence) {
    let fate = match evidence.fates.get(&harm.check) {
        None | Some(FindingFate::New) => FindingFate::New,
        Some(
            FindingFate::Gone
            | FindingFate::Replaced
            | FindingFate::Remains
            | FindingFate::NotJudged,
        ) => FindingFate::Remains,
    };
    evidence.fates.insert(harm.check.clone(), fate);

    if let Some(seed) = witness {
        evidence.witness.get_or_insert(RetestWitness::Seed(seed));
    }
}

#[cfg(test)]
mod tests {
    use super::FindingFate::{Gone, New, NotJudged, Remains};
    use super::*;

    fn causes(check: &str, cause: &str) -> CausesByCheck {
        CausesByCheck::from([(check.to_owned(), [cause.to_owned()].into())])
    }

    /// Judges a kept bounce in a hand-over, given the findings of one other seed and of the control.
    fn judge(found: Option<CausesByCheck>, control: Option<&CausesByCheck>) -> RetestEvidence {
        let mut evidence = RetestEvidence {
            fates: [("bounce".to_owned(), Gone)].into(),
            kept_causes: control.and(Some(causes("bounce", "hand-over"))),
            ..RetestEvidence::default()
        };
        let run = found.map(|causes| OtherSeedRun {
            coverage: None,
            seed: 7,
            causes,
            is_conclusive: true,
            is_excused: false,
        });

        let mut results = OtherSeedResults::default();
        results.add(run.as_ref(), true);
        let unkept = results.judge_kept_findings(&mut evidence);
        judge_unkept_harm(&unkept, control, &mut evidence);
        results.require_conclusive_run(&mut evidence);
        evidence
    }

    #[test]
    fn another_seed_fails_with_a_kept_cause_or_with_harm_that_the_kept_version_lacks() {
        let mut control = causes("bounce", "late-news");
        control.extend(causes("lost-write", "restart"));

        for (check, cause, expected) in [
            ("bounce", "hand-over", Some(Remains)),
            ("bounce", "late-news", Some(Gone)),
            ("bounce", "own-name", Some(Remains)),
            ("lost-write", "restart", None),
            ("lost-write", "two-histories", Some(New)),
            ("stuck-client", "redirects", Some(New)),
        ] {
            let evidence = judge(Some(causes(check, cause)), Some(&control));
            assert_eq!(evidence.fates.get(check).copied(), expected, "{cause}");
            let fails = matches!(expected, Some(Remains | New));
            assert_eq!(evidence.witness.is_some(), fails, "{cause}");
        }
    }

    #[test]
    fn without_the_kept_software_another_harm_is_a_doubt() {
        let evidence = judge(Some(causes("lost-write", "restart")), None);
        assert!(evidence.doubt.unwrap().starts_with("seed 7 has lost-write"));

        let evidence = judge(Some(causes("bounce", "own-name")), None);
        assert_eq!(evidence.fates["bounce"], Remains);
    }

    #[test]
    fn a_finding_is_not_gone_if_no_other_seed_finished() {
        let evidence = judge(None, None);
        assert_eq!(evidence.fates["bounce"], NotJudged);
        assert!(evidence.doubt.is_some());
    }
}
