//! The search for a smaller run: edits are tried in order, several at a time, and the first that
//! still shows the same is kept.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::edits::Edit;
use super::trial::{Candidate, Most, Trial, Wanted};
use super::{ShrinkProgress, size};
use rebound_sim::results::RunReport;

use crate::error::Error;
use crate::observer::Observer;
use crate::pool::{Collector, Order, Outcome, Pool};

/// What all trials may cost, in events: some seconds on two cores.
const MOST_EVENTS: u64 = 25_000_000;

/// What ends the search before nothing can go any more.
#[derive(Debug)]
pub(super) enum Ended {
    /// The observer, the clock, or too many trials.
    Early,
    /// A defect.
    Failed(Error),
}

impl From<Error> for Ended {
    fn from(error: Error) -> Ended {
        Ended::Failed(error)
    }
}

/// The smallest run so far, and what has been tried.
pub(super) struct Search<'o> {
    pub wanted: Wanted,
    pub best: Candidate,
    /// Its run.
    pub report: RunReport,
    threads: usize,
    until: Option<Instant>,
    observer: &'o mut dyn Observer<ShrinkProgress>,
    /// What does not show the same, so that nothing is tried twice.
    futile: Mutex<BTreeSet<u128>>,
    pub trials: u64,
    cost: u64,
}

impl<'o> Search<'o> {
    pub fn new(
        wanted: Wanted,
        (best, report): (Candidate, RunReport),
        (threads, max_time): (usize, Option<Duration>),
        observer: &'o mut dyn Observer<ShrinkProgress>,
    ) -> Search<'o> {
        Search {
            wanted,
            best,
            report,
            threads,
            until: max_time.map(|time| Instant::now() + time),
            observer,
            futile: Mutex::default(),
            trials: 0,
            cost: 0,
        }
    }

    /// Tries what `edits` says of the best so far, until no edit is left. Returns whether one was
    /// kept.
    pub fn pass(&mut self, edits: impl Fn(&Candidate) -> Vec<Edit>) -> Result<bool, Ended> {
        let mut next = 0;
        let mut kept = false;
        loop {
            let all = edits(&self.best);
            let Some(left) = all.get(next..).filter(|left| !left.is_empty()) else {
                return Ok(kept);
            };
            match self.first(left)? {
                // What stood behind the part has its place now.
                Some(place) => (next, kept) = (next + place, true),
                None => return Ok(kept),
            }
        }
    }

    /// Tries edits in order and keeps the first that shows the same. Returns its place.
    pub fn first(&mut self, edits: &[Edit]) -> Result<Option<usize>, Ended> {
        self.first_within(edits, self.most())
    }

    /// How large a run may be to be no larger than the best: without a part, a few things more can
    /// happen.
    pub fn most(&self) -> Most {
        Most {
            events: self.report.events.saturating_mul(5) / 4 + 500,
            commands: self.report.commands.issued,
        }
    }

    /// The same, if it is no larger than `most`.
    pub(super) fn first_within(
        &mut self,
        edits: &[Edit],
        most: Most,
    ) -> Result<Option<usize>, Ended> {
        if self.cost > MOST_EVENTS {
            return Err(Ended::Early);
        }
        if let Ok(futile) = self.futile.get_mut() {
            futile.extend(self.best.key());
        }
        let (wanted, best, futile) = (&self.wanted, &self.best, &self.futile);
        let try_one = |(): &mut (), edit: &Edit, _: &_| {
            let candidate = edit.apply(best);
            let key = candidate.key();
            let is_known = |key| futile.lock().is_ok_and(|futile| futile.contains(&key));
            if key.is_some_and(is_known) {
                let nothing = Trial {
                    shown: None,
                    cost: 0,
                };
                return Outcome::<_, Error>::Done((candidate, key, nothing));
            }
            let trial = candidate.tried(wanted, most);
            Outcome::Done((candidate, key, trial))
        };
        let mut results = Results {
            found: None,
            futile: Vec::new(),
            trials: self.trials,
            cost: self.cost,
            until: self.until,
            progress: self.progress(),
            observer: &mut *self.observer,
            ended: false,
        };
        Pool::new(self.threads, Order::OfJobs).run(edits, || (), try_one, &mut results)?;
        let Results {
            found,
            futile,
            trials,
            cost,
            ended,
            ..
        } = results;
        (self.trials, self.cost) = (trials, cost);
        if let Ok(known) = self.futile.get_mut() {
            known.extend(futile);
        }
        if let Some((place, candidate, report)) = found {
            self.best = candidate.without_unmet(&report);
            self.report = *report;
            return Ok(Some(place));
        }
        if ended { Err(Ended::Early) } else { Ok(None) }
    }

    fn progress(&self) -> ShrinkProgress {
        ShrinkProgress {
            trials: self.trials,
            size: size::of(&self.best, &self.report),
        }
    }
}

/// Takes what trials gave, in the order of the edits, so that the number of threads decides nothing.
struct Results<'a> {
    found: Option<(usize, Candidate, Box<RunReport>)>,
    futile: Vec<u128>,
    trials: u64,
    cost: u64,
    until: Option<Instant>,
    progress: ShrinkProgress,
    observer: &'a mut dyn Observer<ShrinkProgress>,
    ended: bool,
}

impl Collector<(Candidate, Option<u128>, Trial)> for Results<'_> {
    fn done(&mut self, place: usize, (candidate, key, trial): (Candidate, Option<u128>, Trial)) {
        if self.found.is_some() || self.ended {
            return;
        }
        self.trials += u64::from(trial.cost > 0);
        self.cost += trial.cost;
        match trial.shown {
            Some(shown) => self.found = Some((place, candidate, shown)),
            None => self.futile.extend(key),
        }
        self.ended = self.found.is_none() && self.cost > MOST_EVENTS;
    }

    fn tick(&mut self) -> ControlFlow<()> {
        self.progress.trials = self.trials;
        let late = self.until.is_some_and(|until| Instant::now() >= until);
        if late || self.observer.progress(&self.progress).is_break() {
            self.ended = true;
        }
        if self.found.is_some() || self.ended {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }
}
