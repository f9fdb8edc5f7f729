//! Finds the delays of a seed that a test needs to fail.
//!
//! Turning off one delay shifts all later ones, so the search never turns off a delay in the middle
//! of a run. It follows the seed up to some point, and continues without delays. A bisection finds
//! the delay from which on the test fails. One more run then has only that delay, by the name of its
//! place. If the test passes there, the search keeps the delay, and looks for an earlier one.

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_engine::{Schedule, Time};
use rebound_sim::scenario::programs::journal::{
    DelaySelection, InjectedDelay, MachineJournal, NamedDelay,
};
use rebound_view::journal::{describe_delay, describe_pending};

use super::report::NeededDelay;
use super::trials::{DelayTrial, SearchEnd, TrialRunner};

/// The delays that are tried if the last one of a failing run does not explain it.
const EARLIER_DELAYS: usize = 12;

/// The unrelated places at which a delay of the same length is tried.
pub(super) const DECOYS: usize = 3;

/// A search among the delays of a test that passes without any.
pub(super) struct DelayIsolation<'r, 'a> {
    runner: &'r mut TrialRunner<'a>,
    /// The choices of the run with the fewest delays that is known to fail.
    pub smallest: Schedule,
    smallest_run: DelayTrial,
    /// The delays that have been found, the latest first.
    pub needed: Vec<NeededDelay>,
}

fn describe(journal: &MachineJournal, delay: &InjectedDelay) -> NeededDelay {
    let pending = describe_pending(journal, delay);
    NeededDelay {
        process: journal.label(delay.process),
        at_ns: delay.at.nanos(),
        length_ns: delay.length.as_nanos(),
        words: describe_delay(journal, delay),
        race: pending.clone(),
        pending,
    }
}

/// Returns the time before which a place is unrelated to `delay`. A delay that is the race lies
/// between two requests, and other delays there have its effect, so this goes back one more.
fn unrelated_until(journal: &MachineJournal, delay: &InjectedDelay) -> Option<Time> {
    let requests = journal.requests.iter().rev();
    let mut earlier = requests.filter(|request| request.entry < delay.entries.start);
    Some(journal.entries[earlier.nth(1)?.entry].at)
}

impl<'r, 'a> DelayIsolation<'r, 'a> {
    pub(super) fn new(runner: &'r mut TrialRunner<'a>, failing: DelayTrial) -> Self {
        DelayIsolation {
            smallest: runner.given.clone(),
            smallest_run: failing,
            needed: Vec::new(),
            runner,
        }
    }

    /// Returns whether the test fails with only the `needed` delays, and not without any of them.
    pub(super) fn isolate(&mut self) -> Result<bool, SearchEnd> {
        let failing = self.smallest_run.clone();
        if failing.journal.departures > 0 {
            return self.replace_seeded_delays(failing);
        }

        // A run that `shrink` has saved has only named delays, but the test may have changed since.
        self.drop_needless(self.smallest_named())?;
        let run = &self.smallest_run;
        let found = run.named_delays();
        self.needed = found.map(|delay| describe(&run.journal, delay)).collect();
        self.needed.reverse();
        Ok(!self.needed.is_empty())
    }

    /// Returns whether the test also fails if the shortest isolated delay moves to an unrelated
    /// place. Such a delay only shifts the test against a timer. The places are those of `seeded`.
    pub(super) fn fails_with_decoy(&mut self, seeded: &MachineJournal) -> Result<bool, SearchEnd> {
        let run = self.smallest_run.clone();
        let first = run.named_delays().next();
        let Some(until) = first.and_then(|delay| unrelated_until(&run.journal, delay)) else {
            return Ok(false);
        };

        let mut named = self.smallest_named();
        let Some(moved) = (0..named.len()).min_by_key(|index| named[*index].length) else {
            return Ok(false);
        };

        // The search has left these runs over.
        self.runner.max_runs += DECOYS as u64;

        let early = seeded.delays.iter().filter(|delay| delay.at < until);
        let places: Vec<u64> = early.map(|delay| delay.repeats[0].place).collect();
        let spacing = places.len().div_ceil(DECOYS).max(1);

        for place in places.into_iter().rev().step_by(spacing) {
            named[moved].place = place;
            let choices = self.runner.select_delays(0, &named);
            let trial = self.runner.run_choices(choices)?;

            // In another run, a name can stand for a later place.
            if trial.fails && trial.named_delays().any(|delay| delay.at < until) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn smallest_named(&self) -> Vec<NamedDelay> {
        DelaySelection::named_in(&self.smallest, self.runner.case.plan.program_name(0))
    }

    /// Replaces the seed's delays with named ones, from the last that the failure needs to the first.
    /// Returns whether the test then fails with only those.
    fn replace_seeded_delays(&mut self, mut failing: DelayTrial) -> Result<bool, SearchEnd> {
        let mut kept: Vec<NamedDelay> = Vec::new();
        loop {
            failing = self.shortest_failing_prefix(failing, &kept)?;
            let journal = Arc::clone(&failing.journal);
            let is_last = |delay: &&InjectedDelay| delay.last_departure == Some(journal.departures);
            let Some(last) = journal.delays.iter().find(is_last) else {
                return Ok(false);
            };
            self.needed.push(describe(&journal, last));

            // A name that a calm run does not reach would make unrelated delays seem needed.
            let mut reached = Vec::new();
            for &repeat in &last.repeats {
                let named = [&kept[..], &[repeat]].concat();
                let alone = self.try_delays(0, &named)?;
                if alone.fails {
                    self.keep_necessary(&named)?;
                    return Ok(true);
                }
                if alone.named_delays().count() == named.len() {
                    reached.push(named);
                }
            }

            let Some((named, trial)) = self.first_failing(journal.departures - 1, reached)? else {
                return self.try_earlier_delays(&journal, &kept);
            };
            kept = named;
            failing = trial;
        }
    }

    /// Returns a failing run that passes with one departure fewer. `kept` alone must not fail.
    fn shortest_failing_prefix(
        &mut self,
        mut failing: DelayTrial,
        kept: &[NamedDelay],
    ) -> Result<DelayTrial, SearchEnd> {
        let mut too_few = 0;
        while failing.journal.departures > too_few + 1 {
            let enough = failing.journal.departures;
            let steps = (enough - too_few).next_power_of_two().ilog2();
            self.runner.progress.expected_runs = self.runner.progress.runs + u64::from(steps) + 1;

            let departures = too_few.midpoint(enough);
            let trial = self.try_delays(departures, kept)?;
            if trial.fails {
                failing = trial;
            } else {
                too_few = departures;
            }
        }
        Ok(failing)
    }

    /// Returns the first of the `candidates` with which the test fails after these `departures`.
    fn first_failing(
        &mut self,
        departures: u64,
        candidates: Vec<Vec<NamedDelay>>,
    ) -> Result<Option<(Vec<NamedDelay>, DelayTrial)>, SearchEnd> {
        for named in candidates {
            let trial = self.try_delays(departures, &named)?;
            if trial.fails {
                return Ok(Some((named, trial)));
            }
        }
        Ok(None)
    }

    /// Tries the delays that precede the last departure of a failing run, each with only those `kept`.
    /// That departure may merely have left an earlier delay in force.
    fn try_earlier_delays(
        &mut self,
        journal: &MachineJournal,
        kept: &[NamedDelay],
    ) -> Result<bool, SearchEnd> {
        let by_departure: BTreeMap<u64, &InjectedDelay> = (journal.delays.iter())
            .filter_map(|delay| Some((delay.last_departure?, delay)))
            .collect();
        self.needed.pop();

        for delay in by_departure.values().rev().skip(1).take(EARLIER_DELAYS) {
            let named = [kept, &delay.repeats[..1]].concat();
            if self.try_delays(0, &named)?.fails {
                self.needed.push(describe(journal, delay));
                self.keep_necessary(&named)?;
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Keeps those of the `needed` delays that the failure depends on. `named` has their names.
    fn keep_necessary(&mut self, named: &[NamedDelay]) -> Result<(), SearchEnd> {
        let necessary = self.drop_needless(named.to_vec())?;
        for (index, delay) in named.iter().enumerate().rev() {
            if !necessary.contains(delay) {
                self.needed.remove(index);
            }
        }
        Ok(())
    }

    /// Drops delays until the test needs each one. A delay can be needed only because of another.
    fn drop_needless(&mut self, mut named: Vec<NamedDelay>) -> Result<Vec<NamedDelay>, SearchEnd> {
        let mut index = 0;
        while named.len() > 1 && index < named.len() {
            let mut others = named.clone();
            others.remove(index);
            if self.try_delays(0, &others)?.fails {
                named = others;
                index = 0;
            } else {
                index += 1;
            }
        }
        Ok(named)
    }

    fn try_delays(
        &mut self,
        departures: u64,
        named: &[NamedDelay],
    ) -> Result<DelayTrial, SearchEnd> {
        let choices = self.runner.select_delays(departures, named);
        let trial = self.runner.run_choices(choices.clone())?;
        if trial.fails {
            self.smallest = choices;
            self.smallest_run = trial.clone();
        }
        Ok(trial)
    }
}
