//! The greedy search that minimises a failing run: it tries edits in parallel, and keeps the first
//! in order that still reproduces the failure.

use std::collections::BTreeSet;
use std::time::Instant;

use super::candidate::{ShrinkCandidate, ShrinkGoal, ShrinkSizeLimit, ShrinkTrialResult};
use super::edits::ShrinkEdit;
use super::{ShrinkOptions, ShrinkProgress, size};
use derive_more::From;
use rebound_sim::results::RunReport;

use crate::error::Error;
use crate::observer::ProgressListener;
use crate::pool::{JobOutcome, Pool, ResultOrder, StopFlag, break_if};

/// The event budget for all trials: a few seconds on two cores. Unlike a time limit, it stops
/// the search at the same candidate on every machine.
const EVENT_BUDGET: u64 = 25_000_000;

/// The reason that the search ended before reaching a minimum.
#[derive(Debug, From)]
pub(super) enum ShrinkInterruption {
    /// The observer, the time limit or the event budget stopped it.
    Early,
    /// A run failed.
    #[from]
    Failed(Error),
}

/// The state of the search.
pub(super) struct Shrinker<'o> {
    pub goal: ShrinkGoal,
    pub best: ShrinkCandidate,
    /// The report of `best`.
    pub report: RunReport,
    threads: usize,
    until: Option<Instant>,
    observer: &'o mut dyn ProgressListener<ShrinkProgress>,
    /// The hashes of rejected candidates, so that none is run twice.
    rejected_hashes: BTreeSet<u128>,
    pub trials: u64,
    cost: u64,
}

impl<'o> Shrinker<'o> {
    pub fn new(
        wanted: ShrinkGoal,
        best: ShrinkCandidate,
        report: RunReport,
        options: &ShrinkOptions,
        observer: &'o mut dyn ProgressListener<ShrinkProgress>,
    ) -> Shrinker<'o> {
        Shrinker {
            goal: wanted,
            best,
            report,
            threads: options.threads,
            until: options.max_time.map(|time| Instant::now() + time),
            observer,
            rejected_hashes: BTreeSet::new(),
            trials: 0,
            cost: 0,
        }
    }

    /// Applies `edits` to the best candidate until none is left. Returns whether any was kept.
    pub(crate) fn pass(
        &mut self,
        edits: impl Fn(&ShrinkCandidate) -> Vec<ShrinkEdit>,
    ) -> Result<bool, ShrinkInterruption> {
        let mut next = 0;
        let mut kept = false;
        loop {
            let all = edits(&self.best);
            let Some(left @ [_, ..]) = all.get(next..) else {
                return Ok(kept);
            };
            match self.first_within(left, self.size_limit())? {
                // The kept edit drops out of the list, so its successor has this index.
                Some(index) => (next, kept) = (next + index, true),
                None => return Ok(kept),
            }
        }
    }

    /// Returns the size limit for a candidate. It allows some extra events, because removing a part
    /// can let more happen.
    pub(crate) fn size_limit(&self) -> ShrinkSizeLimit {
        ShrinkSizeLimit {
            events: self.report.events.saturating_mul(5) / 4 + 500,
            commands: self.report.commands.issued,
        }
    }

    /// Returns the size limit for a candidate with fewer choices. With default choices, clients may
    /// issue more commands at first.
    pub(super) fn loose_size_limit(&self) -> ShrinkSizeLimit {
        let ShrinkSizeLimit { events, commands } = self.size_limit();
        ShrinkSizeLimit {
            events: 2 * events,
            commands: 2 * commands + 10,
        }
    }

    /// Keeps the first edit that reproduces the finding within `most`, and returns its index.
    pub(super) fn first_within(
        &mut self,
        edits: &[ShrinkEdit],
        most: ShrinkSizeLimit,
    ) -> Result<Option<usize>, ShrinkInterruption> {
        if self.cost > EVENT_BUDGET {
            return Err(ShrinkInterruption::Early);
        }

        // An edit that changes nothing would reproduce the finding, and count as progress.
        if let Some(key) = self.best.key() {
            self.rejected_hashes.insert(key);
        }
        let wanted = &self.goal;
        let best = &self.best;
        let steps = &self.report.steps;
        let rejected = &self.rejected_hashes;
        let try_one = |(): &mut (), (index, edit): (usize, &ShrinkEdit), stop: &StopFlag| {
            let candidate = edit.apply(best);
            let key = candidate.key();
            let (candidate, trial) = if key.is_some_and(|key| rejected.contains(&key)) {
                (candidate, ShrinkTrialResult::rejected(0))
            } else {
                candidate.evaluate(wanted, most, steps)
            };
            // Every earlier edit has started, and no later one can win.
            if trial.reproduced.is_some() {
                stop.set();
            }
            JobOutcome::<_, Error>::Done((index, candidate, key, trial))
        };

        // Trials count in the order of their edits, so that the result is independent of the number
        // of threads.
        let size = size::candidate_size(&self.best, &self.report);
        let mut found = None;
        let mut newly_rejected = Vec::new();
        let mut ended = false;
        let collect = |trials: Vec<(_, _, Option<u128>, ShrinkTrialResult)>| {
            for (index, candidate, key, trial) in trials {
                // Other threads may have run later edits. One thread would not have.
                if found.is_some() || ended {
                    break;
                }

                // A candidate that was rejected before is not run, and costs nothing.
                self.trials += u64::from(trial.cost > 0);
                self.cost += trial.cost;
                match trial.reproduced {
                    Some(report) => found = Some((index, candidate, report)),
                    None => newly_rejected.extend(key),
                }
                ended = found.is_none() && self.cost > EVENT_BUDGET;
            }

            let is_late = self.until.is_some_and(|until| Instant::now() >= until);
            let trials = self.trials;
            ended |= is_late
                || self
                    .observer
                    .progress(&ShrinkProgress { trials, size })
                    .is_break();
            break_if(found.is_some() || ended)
        };
        let pool = Pool::new(self.threads, ResultOrder::OfJobs);
        pool.run(edits.iter().enumerate(), || (), try_one, collect)?;
        self.rejected_hashes.extend(newly_rejected);

        if let Some((index, candidate, report)) = found {
            self.best = candidate.without_unmet(&report);
            self.report = *report;
            return Ok(Some(index));
        }
        if ended {
            Err(ShrinkInterruption::Early)
        } else {
            Ok(None)
        }
    }
}
