//! The runs of one retested seed, and the rules that decide whether each finding is gone.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::harm_change::HarmChange;
use rebound_sim::results::{CheckId, Harm, Owner, RunCoverage, RunReport};
use rebound_sim::trace::NoTrace;
use rebound_trial::paired::{is_conclusive, rules_out};

use super::target::SeedRetest;
use crate::check::RepeatableTest;
use crate::check::execute::is_excused;
use crate::check::pinned::PinnedSymptom;
use crate::error::Error;
use crate::run_spec::RunSpec;

/// The fate of one finding in a retest.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum FindingFate {
    Gone,
    /// The runs lack it, but have a harm that is as bad or worse.
    Replaced,
    Remains,
    New,
    NotJudged,
}

/// The run that shows a finding which remains or is new.
#[derive(Clone, Debug)]
pub(super) enum RetestWitness {
    Seed(u64),
    /// The kept schedule.
    Schedule,
    /// A kept test, with the command that repeats it.
    Test(String),
}

/// The causes of findings, by the name of their check.
pub(super) type CausesByCheck = BTreeMap<String, BTreeSet<String>>;

/// Everything that the runs of one retest have shown.
#[derive(Debug, Default)]
pub(super) struct RetestEvidence {
    /// By the name of the check, or of an audit's symptom.
    pub fates: BTreeMap<String, FindingFate>,
    /// The clear changes in the harm of the kept seed.
    pub harm_changes: Vec<HarmChange>,
    /// The reason why the runs could have missed a finding.
    pub doubt: Option<String>,
    /// The first run that fails the retest. `--fail-on` can excuse all of them.
    pub witness: Option<RetestWitness>,
    /// The causes of the kept findings, if the kept run was repeated.
    pub kept_causes: Option<CausesByCheck>,
    pub ran_schedule: bool,
    /// Whether further seeds could show one of the findings that are gone.
    pub needs_other_seeds: bool,
    /// The number of further seeds with a conclusive run.
    pub other_seeds: u64,
    /// The coverage of all runs.
    pub coverage: RunCoverage,
}

impl RetestEvidence {
    /// Returns the names of the findings with this `fate`.
    pub(crate) fn with_fate(&self, fate: FindingFate) -> Vec<String> {
        let matching = self.fates.iter().filter(|(_, own)| **own == fate);
        matching.map(|(name, _)| name.clone()).collect()
    }

    /// Marks the findings that seemed gone as not judged, for this `reason`.
    pub(super) fn doubt_gone_findings(&mut self, reason: String) {
        for name in self.with_fate(FindingFate::Gone) {
            self.fates.insert(name, FindingFate::NotJudged);
        }
        self.doubt.get_or_insert(reason);
    }

    fn not_judged(kept: BTreeSet<String>, reason: String) -> RetestEvidence {
        let fates = kept.into_iter().map(|name| (name, FindingFate::NotJudged));
        RetestEvidence {
            fates: fates.collect(),
            doubt: Some(reason),
            ..RetestEvidence::default()
        }
    }
}

impl SeedRetest<'_> {
    /// Runs the seed and its schedule on the software under test.
    ///
    /// # Errors
    /// If the model panics.
    pub(crate) fn collect_evidence(
        &self,
        fail_on: Option<&[Owner]>,
    ) -> Result<RetestEvidence, Error> {
        if let Some(reason) = &self.obstacle {
            return Ok(RetestEvidence::not_judged(
                self.kept_names(),
                reason.clone(),
            ));
        }
        if let Some(test) = &self.test {
            return self.repeat_test(&**test);
        }

        let runs = match self.run_seed_and_schedule(&self.task.run_spec(self.seed)) {
            Ok(runs) => runs,
            Err(Error::Process(why)) => {
                return Ok(RetestEvidence::not_judged(self.kept_names(), why));
            }
            Err(error) => return Err(error),
        };

        let mut evidence = self.judge_runs(&runs, fail_on);
        self.judge_symptom(&runs[0], &mut evidence);
        // A run in which a step has failed met another failover, so its figures say nothing. Nor do
        // those of a seed from the other architecture.
        if is_conclusive(&runs[0])
            && self.entry.architecture_mismatch().is_none()
            && let Some(harm) = &runs[0].harm
        {
            self.judge_harm(harm, &mut evidence)?;
        }
        if !evidence.with_fate(FindingFate::Gone).is_empty() {
            self.confirm_with_control(&mut evidence)?;
        }

        // One run seldom reaches every part of a rule. A scenario with its own choices has the same
        // run for every seed.
        let has_claim = !evidence.with_fate(FindingFate::Gone).is_empty()
            || self.task.plan.stated_rule().is_some();
        evidence.needs_other_seeds = has_claim && self.task.plan.choices.is_none();
        for coverage in runs.iter().filter_map(|run| run.coverage.as_ref()) {
            evidence.coverage.add(coverage);
        }
        Ok(evidence)
    }

    /// Doubts a retest whose runs have missed a part of the stated rule, or of what the kept run met.
    pub(crate) fn doubt_untested_parts(&self, evidence: &mut RetestEvidence) {
        let now = &evidence.coverage;
        if now.runs == 0 || evidence.witness.is_some() {
            return;
        }

        let kept = self.entry.coverage.clone().unwrap_or_default();
        let lost_checks = kept.checks.losses_in(&now.checks);
        let is_same_software =
            self.entry.has_real_servers() == self.task.version.binaries().is_some();
        let has_kept_bounce = self.entry.findings.contains(&CheckId::Bounce);

        let reason = if now.has_untested_rule() {
            now.describe_untested_rule()
        } else if kept.failovers > 0 && now.failovers == 0 {
            Some("no failover completed".to_owned())
        } else if has_kept_bounce && kept.could_bounce() && !now.could_bounce() {
            Some("no request met the failover".to_owned())
        } else if is_same_software && !lost_checks.is_empty() {
            Some(format!("no longer tested: {}", lost_checks.join(", ")))
        } else {
            None
        };
        if let Some(reason) = reason {
            evidence.doubt_gone_findings(reason);
        }
    }

    /// A seed from the other architecture gives another run, so it cannot show that a finding is
    /// gone. A kept test can, because it places its fault at a request.
    pub(crate) fn doubt_foreign_seed(&self, evidence: &mut RetestEvidence) {
        if self.entry.test.is_none()
            && let Some(mismatch) = self.entry.architecture_mismatch()
        {
            evidence.doubt_gone_findings(mismatch);
        }
    }

    /// Returns the checks whose findings the entry has kept. The others only say that a run showed
    /// nothing.
    pub(super) fn kept_checks(&self) -> impl Iterator<Item = CheckId> {
        let checks = self.entry.findings.iter().copied();
        checks.filter(|check| !check.is_inconclusive())
    }

    fn kept_names(&self) -> BTreeSet<String> {
        match &self.entry.test {
            Some(result) => result.problems(),
            None => self
                .kept_checks()
                .map(|check| check.name().to_owned())
                .collect(),
        }
    }

    /// Returns the run of the seed, and then that of the kept schedule if there is one.
    ///
    /// Another version shifts the timing, so the seed's losses and delays may miss the failover.
    /// The schedule names the few choices that the finding needs.
    fn run_seed_and_schedule(&self, case: &RunSpec) -> Result<Vec<RunReport>, Error> {
        let mut runs = vec![case.run(&mut NoTrace)?];
        if let Some(schedule) = &self.entry.schedule_for(&case.plan) {
            runs.push(case.with_runner(|runner| runner.follow(self.seed, schedule, &mut NoTrace))?);
        }
        Ok(runs)
    }

    /// A finding remains if any run has it, and is gone only if every run rules it out.
    fn judge_runs(&self, runs: &[RunReport], fail_on: Option<&[Owner]>) -> RetestEvidence {
        // A schedule is of no use if the other version makes none of its choices.
        let ran_schedule = match (&self.entry.schedule, runs) {
            (Some(kept), [_, run]) => {
                kept.choices.is_empty() || run.unmet_choices.len() < kept.choices.len()
            }
            (_, _) => false,
        };
        let mut evidence = RetestEvidence {
            ran_schedule,
            doubt: runs.iter().find_map(why_inconclusive),
            ..RetestEvidence::default()
        };

        let witnesses = [RetestWitness::Seed(self.seed), RetestWitness::Schedule];
        for (run, witness) in runs.iter().zip(witnesses) {
            let found = run.found().filter_map(CheckId::named);
            for check in found.filter(|check| !check.is_inconclusive()) {
                // That check was silent about the kept outage if another one had flagged the run.
                let had_outage =
                    (self.entry.harm.as_ref()).is_some_and(|harm| harm.has(Harm::LongOutage));
                let is_kept = self.entry.findings.contains(&check)
                    || (check == CheckId::LongOutage && had_outage);
                let fate = if is_kept {
                    FindingFate::Remains
                } else {
                    FindingFate::New
                };
                evidence.fates.insert(check.name().to_owned(), fate);
                if !is_excused(run, fail_on) {
                    evidence.witness.get_or_insert(witness.clone());
                }
            }
        }

        for check in self.kept_checks() {
            let name = check.name();
            if evidence.fates.contains_key(name) {
                continue;
            }

            // A write that is at risk when the run ends is not known to be safe.
            let risk = runs.iter().find_map(|run| run.harm.as_ref()?.risk.as_ref());
            let fate = if let Some(risk) = risk
                && check == CheckId::LostWrite
            {
                let reason = format!("writes are at risk, because {risk}");
                evidence.doubt.get_or_insert(reason);
                FindingFate::NotJudged
            } else if runs
                .iter()
                .all(|run| rules_out(check, &self.task.plan, run))
            {
                FindingFate::Gone
            } else {
                let reason = format!("the check {name} is off, or cannot judge these runs");
                evidence.doubt.get_or_insert(reason);
                FindingFate::NotJudged
            };
            evidence.fates.insert(name.to_owned(), fate);
        }
        evidence
    }

    /// Judges the figure for which an audit saved the scenario, such as the length of an outage.
    fn judge_symptom(&self, run: &RunReport, evidence: &mut RetestEvidence) {
        let Some(kept) = &self.entry.symptom else {
            return;
        };
        let now = PinnedSymptom::measure(&kept.name, &self.task.plan, run);
        let fate = match now.compare_figure(kept) {
            None => return,
            Some(Ordering::Less) if is_conclusive(run) => FindingFate::Gone,
            Some(Ordering::Less) => FindingFate::NotJudged,
            Some(Ordering::Equal) => FindingFate::Remains,
            Some(Ordering::Greater) => FindingFate::New,
        };

        if matches!(fate, FindingFate::Remains | FindingFate::New) {
            evidence
                .witness
                .get_or_insert(RetestWitness::Seed(self.seed));
        }
        evidence.fates.insert(kept.name.clone(), fate);
    }

    /// Repeats the run as it was kept. A finding that it no longer has went away with an edit of
    /// the scenario or of the model, which says nothing about the software under test.
    fn confirm_with_control(&self, evidence: &mut RetestEvidence) -> Result<(), Error> {
        let Some(control) = &self.control else {
            return Ok(());
        };
        let mut causes = CausesByCheck::new();
        for run in self.run_seed_and_schedule(control)? {
            for (check, found) in causes_of(&run) {
                causes.entry(check).or_default().extend(found);
            }
        }

        for check in self.kept_checks() {
            let name = check.name();
            if evidence.fates[name] == FindingFate::Gone && !causes.contains_key(name) {
                evidence
                    .fates
                    .insert(name.to_owned(), FindingFate::NotJudged);
                evidence.doubt.get_or_insert(format!(
                    "the seed no longer has {name} under {} either",
                    control.version.name
                ));
            }
        }
        evidence.kept_causes = Some(causes);
        Ok(())
    }

    /// Repeats a failover that `test` has saved. Its rules, not a run's checks, name the findings.
    fn repeat_test(&self, test: &dyn RepeatableTest) -> Result<RetestEvidence, Error> {
        let kept = self.kept_names();
        let judged = test.judge(&self.task, self.entry, None)?;
        let Some(result) = judged.kept.and_then(|entry| entry.test) else {
            return Ok(RetestEvidence::not_judged(kept, judged.result.item.found));
        };

        let found = result.problems();
        let mut evidence = RetestEvidence::default();
        for name in kept.union(&found) {
            let fate = match (kept.contains(name), found.contains(name)) {
                (true, true) => FindingFate::Remains,
                (false, _) => FindingFate::New,
                (true, false) if result.doubts.contains(name) => FindingFate::NotJudged,
                (true, false) => FindingFate::Gone,
            };
            evidence.fates.insert(name.clone(), fate);
        }
        evidence.doubt = (result.doubts.first()).map(|name| format!("{name} is undecided"));
        evidence.witness = (!found.is_empty()).then(|| RetestWitness::Test(test.command()));
        Ok(evidence)
    }
}

/// Returns the causes of a run's findings.
pub(super) fn causes_of(run: &RunReport) -> CausesByCheck {
    let of_check = |check: &str| {
        let causes = run.causes.get(check).into_iter().flat_map(BTreeMap::keys);
        (check.to_owned(), causes.cloned().collect())
    };
    run.found().map(of_check).collect()
}

/// Returns the reason why a run would miss a finding, as a clause.
fn why_inconclusive(run: &RunReport) -> Option<String> {
    if is_conclusive(run) {
        return None;
    }
    if let Some(step) = run.steps.iter().find(|step| step.failed()) {
        return Some(format!("the step \"{}\" did not take effect", step.action));
    }

    let mut findings = run.findings.iter();
    let finding = findings.find(|finding| finding.check.is_inconclusive());
    Some(match finding {
        Some(finding) => finding.why.clone(),
        None => "the run is inconclusive".to_owned(),
    })
}
