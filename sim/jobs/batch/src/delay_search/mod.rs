//! Explains the failure of a test that starts its own servers.
//!
//! The search first compares the failing run with passing ones. `alignment` finds the same request
//! in each, `replies` the ones whose reply differs, and `events` what the server had done by then.
//! `holds` tests each such request by holding it back, and `controls` rules out a pass by luck.
//!
//! If the request has come before a server's timer, any delay can shift that race, and the search
//! ends. Otherwise `isolation` finds the delays of the seed that the failure needs.

mod alignment;
mod controls;
mod events;
mod holds;
mod isolation;
mod race;
mod replies;
mod report;
#[cfg(test)]
mod tests;
mod trials;

use std::sync::Arc;
use std::time::{Duration, Instant};

use rebound_engine::Schedule;
use rebound_sim::results::{CheckId, Finding, FindingIdentity, RunReport};
use rebound_sim::scenario::Removal;
use rebound_sim::scenario::programs::held_request::HeldRequest;
use rebound_sim::scenario::programs::journal::MachineJournal;
use rebound_sim::trace::NoTrace;

use self::alignment::AlignedRuns;
use self::isolation::{DECOYS, DelayIsolation};
pub use self::race::{AwaitedServerEvent, ConfirmedHold, RequestRace};
pub use self::report::{DelayAblation, DelayConclusion, NeededDelay};
pub use self::trials::DelaySearchProgress;
use self::trials::{DelayTrial, SearchEnd, TrialRunner};
use crate::counterfactual::Counterfactual;
use crate::error::Error;
use crate::observer::ProgressListener;
use crate::run_spec::RunSpec;
use crate::selected_finding::select_finding;

/// The most runs of one search, which suffice for two or three delays.
const MAX_RUNS: u64 = 56;

/// The most runs of a search that has found the request. A delay adds little to that answer.
const MAX_RUNS_WITH_REQUEST: u64 = 30;

/// The most runs until the comparison ends.
const MAX_COMPARISON_RUNS: u64 = 26;

/// The passing runs that show which parts of a reply vary anyway, and the seeds that are tried for them.
const PASSING_RUNS: usize = 4;
const OTHER_SEEDS: u64 = 8;

/// The result of a search.
pub(crate) struct FoundDelays {
    pub original: RunReport,
    pub finding: Finding,
    /// The choices of the original run.
    pub given: Schedule,
    /// The choices of the run with the fewest delays that is known to fail.
    pub smallest: Schedule,
    pub ablation: DelayAblation,
}

struct DelaySearch<'a> {
    runner: TrialRunner<'a>,
    smallest: Schedule,
    /// In order of time.
    needed: Vec<NeededDelay>,
    passes_without: bool,
    race: Option<RequestRace>,
    races_timer: bool,
}

/// Explains the failure of `case`, which must be a program without a scenario.
///
/// # Errors
/// If the run has no finding of `check`, or does not reproduce.
pub(crate) fn find_delays(
    case: &RunSpec,
    check: Option<CheckId>,
    max_time: Option<Duration>,
    listener: &mut dyn ProgressListener<DelaySearchProgress>,
) -> Result<FoundDelays, Error> {
    if case.plan.held_request().is_some() {
        return Err(Error::Input(format!(
            "--set {} counts the requests of one run, and this search executes others: leave it out",
            HeldRequest::KEY
        )));
    }

    let deadline = max_time.and_then(|time| Instant::now().checked_add(time));
    let case = &case.unrecorded();
    let (original, recorded) = case.record(&mut NoTrace)?;
    let finding = select_finding(&original, check)?.clone();

    let runner = TrialRunner {
        case,
        original: &original,
        given: &recorded.choices,
        wanted: FindingIdentity::of(&finding),
        deadline,
        max_runs: MAX_COMPARISON_RUNS,
        listener,
        progress: DelaySearchProgress {
            runs: 1,
            expected_runs: 0,
        },
    };
    let mut search = DelaySearch {
        runner,
        smallest: recorded.choices.clone(),
        needed: Vec::new(),
        passes_without: false,
        race: None,
        races_timer: false,
    };
    let conclusion = match search.conclude() {
        Ok(conclusion) => conclusion,
        Err(SearchEnd::OutOfTime) => DelayConclusion::OutOfTime,
        Err(SearchEnd::OutOfRuns) => DelayConclusion::NotIsolated,
        Err(SearchEnd::Failed(error)) => return Err(error),
    };

    let command = match conclusion {
        DelayConclusion::Isolated | DelayConclusion::NoneNeeded => {
            Some(Counterfactual::with(case, &[Removal::Delays.into()])?.command())
        }
        DelayConclusion::NotIsolated | DelayConclusion::OutOfTime => None,
    };
    if let Some(race) = &search.race {
        for delay in &mut search.needed {
            delay.add_race(race);
        }
    }

    let ablation = DelayAblation {
        command,
        conclusion,
        race: search.race,
        races_timer: search.races_timer,
        needed: search.needed,
        passes_without: search.passes_without,
        runs: search.runner.progress.runs,
    };
    Ok(FoundDelays {
        smallest: search.smallest,
        given: recorded.choices,
        original,
        finding,
        ablation,
    })
}

impl DelaySearch<'_> {
    fn conclude(&mut self) -> Result<DelayConclusion, SearchEnd> {
        let failing = self.runner.run_choices(self.runner.given.clone())?;
        if !failing.fails {
            return Err(SearchEnd::Failed(Error::Nondeterminism(format!(
                "seed {} is not deterministic: the test did not fail in the same way when it was \
                 run again",
                self.runner.case.seed
            ))));
        }

        let without_delays = self.runner.select_delays(0, &[]);
        let calm = self.runner.run_choices(without_delays.clone())?;
        self.passes_without = calm.passes;
        if calm.fails {
            self.smallest = without_delays;
        }

        let passing = self.find_passing_runs(&failing, &calm)?;
        self.compare(&failing, &calm, &passing)?;
        if calm.fails {
            return Ok(DelayConclusion::NoneNeeded);
        }
        if self.races_timer {
            return Ok(DelayConclusion::NotIsolated);
        }
        self.isolate(failing, &passing)
    }

    /// Returns the journals of passing runs, unless the failing run has no request to compare.
    fn find_passing_runs(
        &mut self,
        failing: &DelayTrial,
        calm: &DelayTrial,
    ) -> Result<Vec<Arc<MachineJournal>>, SearchEnd> {
        let mut passing = Vec::new();
        if failing.journal.requests.is_empty() {
            return Ok(passing);
        }
        if calm.passes {
            passing.push(Arc::clone(&calm.journal));
        }

        for offset in 1..=OTHER_SEEDS {
            let trial = self.runner.run_other_seed(offset)?;
            if trial.passes {
                passing.push(trial.journal);
            }
            if passing.len() == PASSING_RUNS {
                break;
            }
        }
        Ok(passing)
    }

    /// Looks for the request that the test has sent too early, and else for the reply that differs.
    fn compare(
        &mut self,
        failing: &DelayTrial,
        calm: &DelayTrial,
        passing: &[Arc<MachineJournal>],
    ) -> Result<(), SearchEnd> {
        let runs = AlignedRuns::new(&failing.journal, passing);
        let differences = replies::find_differences(&runs);
        let mut harmless = Vec::new();
        let found = holds::find_hold(&mut self.runner, &runs, &differences, &mut harmless);

        self.race = replies::likely_cause(&runs, &differences)
            .filter(|difference| !harmless.contains(&difference.request))
            .map(|difference| RequestRace::unconfirmed(&runs, difference));

        match found {
            Ok(Some(hold)) => {
                self.races_timer = hold.awaits_timer(&runs, calm);
                let command = self.runner.with_hold(hold.passing)?.command();
                self.race = Some(RequestRace::confirmed(&runs, &hold, command));
                Ok(())
            }
            Ok(None) | Err(SearchEnd::OutOfRuns) => Ok(()),
            Err(end) => Err(end),
        }
    }

    fn isolate(
        &mut self,
        failing: DelayTrial,
        passing: &[Arc<MachineJournal>],
    ) -> Result<DelayConclusion, SearchEnd> {
        let has_request = self.race.as_ref().is_some_and(|race| race.hold.is_some());
        let max_runs = if has_request {
            MAX_RUNS_WITH_REQUEST
        } else {
            MAX_RUNS
        };
        self.runner.max_runs = max_runs - DECOYS as u64;

        // A saved run has few delays, so the places for decoys come from the run that has most.
        let journals = passing.iter().chain([&failing.journal]);
        let most_delayed = journals.max_by_key(|journal| journal.delays.len());
        let seeded = most_delayed.cloned().unwrap_or_default();

        let mut isolation = DelayIsolation::new(&mut self.runner, failing);
        let is_isolated = isolation.isolate();
        self.smallest = isolation.smallest.clone();
        if !is_isolated? {
            return Ok(DelayConclusion::NotIsolated);
        }

        if isolation.fails_with_decoy(&seeded)? {
            self.races_timer = true;
            return Ok(DelayConclusion::NotIsolated);
        }
        self.needed = isolation.needed.into_iter().rev().collect();
        Ok(DelayConclusion::Isolated)
    }
}
