//! The greedy search: edits are tried in parallel, and the first in order that reproduces the
//! finding is kept.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Mutex;
use std::time::Instant;

use super::edits::Edit;
use super::trial::{Candidate, Most, Trial, Wanted};
use super::{ShrinkOptions, ShrinkProgress, size};
use rebound_sim::results::RunReport;

use crate::error::Error;
use crate::observer::Observer;
use crate::pool::{Collector, Order, Outcome, Pool};

/// The event budget for all trials: a few seconds on two cores.
const MOST_EVENTS: u64 = 25_000_000;

/// The reason that the search ended before reaching a minimum.
#[derive(Debug)]
pub(super) enum Ended {
    /// The observer, the time limit or the event budget stopped it.
    Early,
    /// A run failed.
    Failed(Error),
}

impl From<Error> for Ended {
    fn from(error: Error) -> Ended {
        Ended::Failed(error)
    }
}

/// The state of the search.
pub(super) struct Search<'o> {
    pub wanted: Wanted,
    pub best: Candidate,
    /// The report of `best`.
    pub report: RunReport,
    threads: usize,
    until: Option<Instant>,
    observer: &'o mut dyn Observer<ShrinkProgress>,
    /// The hashes of rejected candidates, so that none is run twice.
    futile: Mutex<BTreeSet<u128>>,
    pub trials: u64,
    cost: u64,
}

impl<'o> Search<'o> {
    pub fn new(
        wanted: Wanted,
        best: Candidate,
        report: RunReport,
        options: &ShrinkOptions,
        observer: &'o mut dyn Observer<ShrinkProgress>,
    ) -> Search<'o> {
        Search {
            wanted,
            best,
            report,
            threads: options.threads,
            until: options.max_time.map(|time| Instant::now() + time),
            observer,
            futile: Mutex::default(),
            trials: 0,
            cost: 0,
        }
    }

    /// Applies `edits` to the best candidate until none is left. Returns whether any was kept.
    pub fn pass(&mut self, edits: impl Fn(&Candidate) -> Vec<Edit>) -> Result<bool, Ended> {
        let mut next = 0;
        let mut kept = false;
        loop {
            let all = edits(&self.best);
            let Some(left) = all.get(next..).filter(|left| !left.is_empty()) else {
                return Ok(kept);
            };
            match self.first(left)? {
                // The kept edit drops out of the list, so its successor has this index.
                Some(place) => (next, kept) = (next + place, true),
                None => return Ok(kept),
            }
        }
    }

    /// Keeps the first of `edits` that reproduces the finding, and returns its index.
    pub fn first(&mut self, edits: &[Edit]) -> Result<Option<usize>, Ended> {
        self.first_within(edits, self.most())
    }

    /// Returns the size limit for a candidate. It allows some extra events, because removing a part
    /// can let more happen.
    pub fn most(&self) -> Most {
        Most {
            events: self.report.events.saturating_mul(5) / 4 + 500,
            commands: self.report.commands.issued,
        }
    }

    /// Like [`Search::first`], with an explicit size limit.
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

/// Collects trials in the order of their edits, so that the result is independent of the number of
/// threads.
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
