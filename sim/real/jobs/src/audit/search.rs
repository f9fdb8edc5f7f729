//! The work of one seed of an audit: a short fault search whose runs execute on both builds.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use rebound_batch::swarm::FaultSearchOptions;
use rebound_batch::swarm::fuzzer::Fuzzer;
use rebound_batch::symptom::Symptom;
use rebound_generate::Draw;
use rebound_pool::error::Error;
use rebound_pool::pool::{StopFlag, lock};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::ReplicatedCommand;
use serde_json::Value;

use super::AuditOptions;
use super::corpus::{self, CorpusRun};
use super::evidence::{BuildPair, ExaminationScope, Suspect, execute};
use super::history::RunHistory;
use super::patch_survey::{PatchReach, PatchSurvey};
use super::replies::ReplyComparison;
use super::revisits::SetupRevisits;
use super::setups::{AuditSetup, AuditSetups, SetupOrigin, load};
use super::state::{AuditDirection, AuditTally, EvidenceKey};
use super::suspects::OpenSuspects;
use crate::audit::outcome::RunOutcome;

/// The most runs of one seed's search.
const MAX_RUNS: usize = 24;

/// A search gets this many more runs if its setup reaches a changed line that a plain failover does
/// not, and whenever an injection reaches a changed line for the first time.
const GUIDED_RUNS: usize = 3;

/// A search ends if its setup misses the patch. One seed in this many still tries its injections,
/// because the patch may need a fault.
const PERSISTENT_ONCE_IN: u64 = 4;

/// The most differences of one seed that are tried on further seeds. Builds of different releases
/// differ by chance in many runs.
const MAX_CONFIRMATIONS: usize = 2;

/// The runs with other random values in which the baseline must repeat a reply that may be random.
const RERUNS: u64 = 3;

/// The state that all seeds share.
pub(super) struct AuditContext<'a> {
    pub(super) options: &'a AuditOptions,
    pub(super) setups: AuditSetups,
    /// The lowest seed that has each kind of evidence. The report has only the evidence of the
    /// lowest seed, so a higher one can skip that work without changing the result.
    pub(super) lowest_seed_by_evidence: Mutex<BTreeMap<EvidenceKey, u64>>,
    pub(super) revisits: SetupRevisits,
    /// Ends confirmation and shrinking, which continue after the pool's flag has ended the search.
    pub(super) stop_examining: StopFlag,
    pub(super) live: LiveAuditProgress,
}

/// The progress of all seeds, including unfinished ones. It depends on timing, so no report has it.
pub(super) struct LiveAuditProgress {
    pub(super) runs: AtomicU64,
    /// The symptom of the first regression, and its seed.
    pub(super) first_regression: OnceLock<(String, u64)>,
    pub(super) suspects: OpenSuspects,
}

/// The result of one seed.
#[derive(Default)]
pub(super) struct SearchedSeed {
    pub(super) tally: AuditTally,
    /// The candidates for the corpus.
    pub(super) runs: Vec<CorpusRun>,
    /// `true` if the audit was stopped before the seed had finished.
    pub(super) stopped: bool,
}

/// The search of one seed.
struct SetupSearch<'a> {
    options: &'a AuditOptions,
    audit_seed: u64,
    setup: AuditSetup,
    fuzzer: Fuzzer,
    tally: AuditTally,
    runs: Vec<CorpusRun>,
    survey: &'a PatchSurvey,
    /// The commands for which the baseline has been run again.
    rerun_commands: BTreeSet<String>,
    /// The first run with each difference.
    suspects: BTreeMap<(AuditDirection, Symptom), Suspect>,
}

impl AuditContext<'_> {
    /// Searches the setup of `seed`, and examines the differences between the builds.
    ///
    /// # Errors
    /// If Rebound panics.
    pub(super) fn search(&self, seed: u64, stop: &StopFlag) -> Result<SearchedSeed, Error> {
        let mut search = match self.choose_setup(seed, stop) {
            Ok(setup) => SetupSearch::new(self, setup, seed),
            // A build's own lists go into a setup, so one that is invalid must not end the audit.
            Err(error) => {
                let mut failed = SearchedSeed::default();
                failed.tally.runs = 1;
                failed.tally.errors = 1;
                failed.tally.first_error = Some(error.to_string());
                return Ok(failed);
            }
        };

        search.run(self, stop)?;
        let is_search_cut = stop.is_set();
        // The search has an earlier time limit, so that its differences can still be examined.
        let stop = &self.stop_examining;
        let mut tally = std::mem::take(&mut search.tally);

        // Breaking a guarantee often shortens an outage. Such an improvement is not confirmed.
        let mut differences = search.suspects.keys();
        let is_broken = differences.any(|(direction, symptom)| {
            *direction == AuditDirection::Worse && symptom.is_guarantee()
        });

        // Regressions sort before improvements, and serious symptoms first, so they get the few
        // confirmations.
        for (index, ((direction, symptom), suspect)) in search.suspects.iter().enumerate() {
            if search.is_noise(*direction, symptom) || stop.is_set() {
                continue;
            }
            tally.count_difference(*direction, symptom);
            let key = |confirmed| (*direction, symptom.checkpoint_key(), confirmed);
            // The report keeps the evidence of the lowest seed, so a higher one can skip the work.
            if self.is_known(&key(true), seed) {
                continue;
            }

            let scope = ExaminationScope {
                audit_seed: seed,
                confirms: index < MAX_CONFIRMATIONS
                    && (*direction == AuditDirection::Worse || !is_broken),
                keeps_unconfirmed: !self.is_known(&key(false), seed),
            };
            let builds = BuildPair::new(self.options, *direction);

            let would_regress = self.options.would_regress(*direction, symptom);
            self.live
                .suspects
                .set(seed, would_regress.then_some(symptom));
            let announce = || {
                if would_regress {
                    let first = &self.live.first_regression;
                    first.get_or_init(|| (symptom.name(), seed));
                }
            };

            if let Some(evidence) = builds.examine(suspect, symptom, scope, stop, announce)? {
                self.remember_evidence(key(evidence.confirmed), seed);
                let is_regression = evidence.confirmed && would_regress;
                tally.add_evidence(*direction, symptom, evidence);
                if is_regression && self.options.fail_fast {
                    break;
                }
            }
        }

        if !stop.is_set() {
            self.live.suspects.set(seed, None);
        }

        let stopped = is_search_cut || stop.is_set();
        Ok(SearchedSeed {
            tally,
            runs: search.runs,
            stopped,
        })
    }

    /// Returns the seed's own setup, or a variant of an earlier one that has reached the patch.
    fn choose_setup(&self, seed: u64, stop: &StopFlag) -> Result<AuditSetup, Error> {
        let measure = |earlier| (!stop.is_set()).then(|| self.reach_of_first_run(earlier));
        if self.setups.permits_revisits()
            && let Some(earlier) = self.revisits.choose(seed, measure)
        {
            return self.setups.variant_of(earlier, seed);
        }
        self.setups.of_seed(seed)
    }

    /// Executes the first run of a seed as its search does. A run without a result reaches nothing.
    fn reach_of_first_run(&self, seed: u64) -> PatchReach {
        let run = || {
            let mut fuzzer = SetupSearch::new(self, self.setups.of_seed(seed).ok()?, seed).fuzzer;
            let trial = fuzzer.next_trial()?;
            Some(fuzzer.run(&trial).ok()?.coverage.servers.lines)
        };
        self.setups.survey.reach_of(&run().unwrap_or_default())
    }

    /// Records that `seed` has given evidence for `key`, unless a lower seed has.
    fn remember_evidence(&self, key: EvidenceKey, seed: u64) {
        let mut known = lock(&self.lowest_seed_by_evidence);
        let lowest = known.entry(key).or_insert(seed);
        *lowest = seed.min(*lowest);
    }

    fn is_known(&self, key: &EvidenceKey, seed: u64) -> bool {
        let known = lock(&self.lowest_seed_by_evidence);
        known.get(key).is_some_and(|lowest| *lowest < seed)
    }
}

impl<'a> SetupSearch<'a> {
    fn new(context: &'a AuditContext<'_>, setup: AuditSetup, seed: u64) -> SetupSearch<'a> {
        let options = context.options;
        // Many injections reach rare states, and few leave a difference easy to see.
        let budget = Draw::of(seed, "audit").between(1, FaultSearchOptions::BUDGET.into());
        // Each seed of the audit has its own range of search seeds. The modulo prevents overflow.
        let first = seed % (u64::MAX / MAX_RUNS as u64) * MAX_RUNS as u64;
        let seeds = first..first + MAX_RUNS as u64;
        let fuzzer = Fuzzer::new(&setup.plan, options.server, budget as u32, seeds);
        SetupSearch {
            options,
            audit_seed: seed,
            setup,
            fuzzer,
            tally: AuditTally::default(),
            rerun_commands: BTreeSet::new(),
            runs: Vec::new(),
            survey: &context.setups.survey,
            suspects: BTreeMap::new(),
        }
    }

    fn run(&mut self, context: &AuditContext<'_>, stop: &StopFlag) -> Result<(), Error> {
        let live = &context.live;
        let mut limit = self.setup.runs;
        let mut reached = 0;
        let mut done = 0;
        while done < limit && !stop.is_set() {
            live.runs.fetch_add(1, Ordering::Relaxed);
            let can_continue = self.run_next()?;
            live.suspects.set(self.audit_seed, self.worst_suspect());
            if !can_continue {
                break;
            }
            done += 1;

            let changed = self.survey.changed_lines();
            let before = reached;
            reached = self.tally.reached_lines.intersection(changed).count();
            if done == 1 {
                let reach = self.survey.reach_of(&self.tally.reached_lines);
                context.revisits.record(self.audit_seed, reach);
                limit = self.runs_by_reach(reach);
            } else if reached > before {
                limit += GUIDED_RUNS;
            }
        }
        Ok(())
    }

    /// Returns the length of the search, given the `reach` of its first run, which has no injections.
    fn runs_by_reach(&self, reach: PatchReach) -> usize {
        let is_chosen_by_user = self.setup.origin == SetupOrigin::User;
        let persists = Draw::of(self.audit_seed, "persistence").once_in(PERSISTENT_ONCE_IN);

        match reach {
            PatchReach::Missed if persists || is_chosen_by_user => self.setup.runs.min(GUIDED_RUNS),
            PatchReach::Missed => 1,
            PatchReach::Rare if !is_chosen_by_user => self.setup.runs + GUIDED_RUNS,
            PatchReach::Usual | PatchReach::Rare => self.setup.runs,
        }
    }

    /// Returns the most serious symptom that would be a regression if it were confirmed.
    fn worst_suspect(&self) -> Option<&Symptom> {
        let mut differences = self.suspects.keys();
        let (_, symptom) = differences.find(|(direction, symptom)| {
            self.options.would_regress(*direction, symptom) && !self.is_noise(*direction, symptom)
        })?;
        Some(symptom)
    }

    /// A seed that has a difference in both directions shows only that it is noisy.
    fn is_noise(&self, direction: AuditDirection, symptom: &Symptom) -> bool {
        let opposite = (direction.opposite(), symptom.clone());
        self.suspects.contains_key(&opposite)
    }

    /// Executes the next run on both builds. Returns whether the search can continue.
    fn run_next(&mut self) -> Result<bool, Error> {
        let Some(trial) = self.fuzzer.next_trial() else {
            return Ok(false);
        };

        let mut history = RunHistory::default();
        let mut features = BTreeSet::new();
        let mut misses_patch = false;
        let (trial, plan, report) = match self.fuzzer.run(&trial) {
            Ok(mut executed) => {
                let servers = &mut executed.coverage.servers;
                history.exchanges = std::mem::take(&mut servers.exchanges);
                history.streams = std::mem::take(&mut servers.streams);
                misses_patch = self.options.changes_only_code
                    && self.survey.reach_of(&servers.lines) == PatchReach::Missed;
                if self.options.corpus.is_some() {
                    features = corpus::features(&executed.coverage, &self.options.watched);
                }
                self.fuzzer.add_run(&executed);
                self.tally.add_coverage(executed.coverage.servers);
                (executed.trial, executed.plan, Ok(executed.report))
            }
            // A server that cannot continue is a symptom if the other build can.
            Err(Error::Process(why)) => {
                let plan = load(&self.fuzzer.trial_scenario(&trial), &self.setup.plan.path)?;
                (trial, plan, Err(why))
            }
            Err(error) => return Err(error),
        };

        let mut ours = RunOutcome::new(&plan, report);
        ours.history = history;
        let scenario = self.fuzzer.trial_scenario(&trial);
        if !features.is_empty() {
            self.runs.push(CorpusRun {
                scenario: scenario.clone(),
                builds_may_differ: self.setup.builds_may_differ,
                features,
            });
        }

        // A run that reached no changed line needs no run of the baseline.
        // Coverage is inexact in an optimized build, so a broken guarantee is always compared.
        if misses_patch
            && self.options.baseline.is_some()
            && !ours.finding_symptoms().any(Symptom::is_guarantee)
        {
            self.tally.add_run(&self.setup.plan, &ours, None);
            *self.tally.skipped_baselines.get_or_insert(0) += 1;
            return Ok(true);
        }

        let theirs = (self.options.baseline)
            .map(|baseline| execute(&plan, baseline, trial.seed))
            .transpose()?;
        // The fault search keeps no history, and only a suspicious run needs one.
        let is_suspicious = match &theirs {
            Some(theirs) => ours.differs_from(theirs),
            None => ours.finding_symptoms().any(Symptom::is_guarantee),
        };
        if is_suspicious && ours.error().is_none() {
            ours = ours.traced(
                &plan,
                execute(&plan, self.options.server, trial.seed)?.history,
            );
        }

        if let Some(theirs) = &theirs {
            let mut replies = ours.compare_replies(theirs);
            replies.add_streams(&ours.history, &theirs.history);
            self.remove_random_replies(&mut replies, &plan, trial.seed)?;
            self.tally.add_replies(&replies, &plan, self.audit_seed);
        }
        self.judge(&ours, theirs.as_ref(), &scenario, trial.seed);
        // A setup that cannot run by itself cannot run with injections either.
        Ok(ours.error().is_none() || !trial.injections.is_empty())
    }

    /// Removes the differences that the baseline itself has with other random values and addresses.
    fn remove_random_replies(
        &mut self,
        replies: &mut ReplyComparison<'_>,
        plan: &Plan,
        seed: u64,
    ) -> Result<(), Error> {
        let ReplyComparison {
            changed,
            streams,
            info_fields,
            ..
        } = replies;
        // `rerun_commands` lets each difference cause reruns only once in a search.
        streams.retain(|(_, difference)| self.rerun_commands.insert(difference.label()));
        changed.retain(|name, difference| {
            !difference.may_be_chance() || self.rerun_commands.insert((*name).to_owned())
        });
        info_fields.retain(|name, _| self.rerun_commands.insert(format!("INFO {name}")));

        for salt in 1..=RERUNS {
            let needs_rerun = !streams.is_empty()
                || !info_fields.is_empty()
                || changed
                    .values()
                    .any(|difference| difference.may_be_chance());
            if !needs_rerun {
                break;
            }
            let Some(baseline) = self.options.baseline else {
                break;
            };

            let mut salted = plan.clone();
            salted.execution.entropy_salt = salt;
            let rerun = execute(&Arc::new(salted), baseline, seed)?.history;

            // A difference stays only if the baseline behaves in the rerun as it did before.
            streams.retain(|(link, difference)| {
                let is_in_rerun = |command: &ReplicatedCommand| {
                    rerun
                        .streams
                        .get(link)
                        .into_iter()
                        .flatten()
                        .any(|again| again.at == command.at && again.digest == command.digest)
                };
                difference.other.is_none_or(is_in_rerun) && !difference.own.is_some_and(is_in_rerun)
            });
            info_fields
                .retain(|_, (reply, field)| reply.is_field_repeated_in(field, &rerun.exchanges));
            changed.retain(|_, difference| {
                !difference.may_be_chance() || difference.is_repeated_in(&rerun.exchanges)
            });
        }
        Ok(())
    }

    /// Counts a run, and keeps it as the suspect of each symptom that no earlier run has shown.
    fn judge(&mut self, ours: &RunOutcome, theirs: Option<&RunOutcome>, run: &Value, seed: u64) {
        let error = ours.error().or(theirs.and_then(RunOutcome::error));

        // A stored scenario that the baseline, or the only build, cannot run says nothing of a patch.
        let is_stored = matches!(
            self.setup.origin,
            SetupOrigin::Library | SetupOrigin::Corpus
        );
        if is_stored && theirs.unwrap_or(ours).error().is_some() {
            self.tally.skipped.insert(self.setup.plan.name.clone());
            return;
        }

        self.tally.add_run(&self.setup.plan, ours, error);

        let mut differences = Vec::new();
        if let Some(theirs) = theirs {
            for (symptom, failure) in ours.masked_guarantees(theirs) {
                let audit_seed = self.audit_seed;
                let reason = format!("in seed {audit_seed}, the baseline had {failure} earlier");
                self.tally.masked.entry(symptom.name()).or_insert(reason);
            }

            for (direction, one, other) in [
                (AuditDirection::Worse, ours, theirs),
                (AuditDirection::Better, theirs, ours),
            ] {
                differences.extend(one.worst_symptom(other).map(|symptom| (direction, symptom)));
            }
        } else {
            let broken = ours.broken_guarantees().cloned();
            differences.extend(broken.map(|symptom| (AuditDirection::Worse, symptom)));
        }

        for (direction, symptom) in differences {
            // Where the builds may rightly differ, only a broken guarantee or a failed run counts.
            let is_failure = direction == AuditDirection::Worse && symptom == Symptom::RunError;
            if self.setup.builds_may_differ && !symptom.is_guarantee() && !is_failure {
                continue;
            }
            self.suspects
                .entry((direction, symptom))
                .or_insert_with(|| Suspect {
                    scenario: run.clone(),
                    seed,
                });
        }
    }
}
