//! The order in which the search takes its jobs.
//!
//! The budget may end after a dozen runs, so the first of every family precede the second of any.
//! A job's weight is its place in its family, times the weight of the run that it derives from.

use std::collections::BTreeMap;

use super::MAX_ONE_IN;
use super::coincidence::{Aim, Family};
use super::milestones::Milestone;

/// The aims that are taken from one family.
const MAX_FAMILY: usize = 24;

/// Ordinary seeds cover a coincidence that one in this many has.
const COMMON_ONE_IN: u64 = 20;

/// They probably cover one that is ten times as rare, so it waits this many times as long.
const WEIGHT_OF_PROBABLY_COVERED: u64 = 4;

#[derive(Clone, Debug)]
pub(super) enum Job {
    /// Executes a run, and observes its course.
    Run(Aim),
    /// Surveys a run that has had these milestones, and derives further aims from it.
    Survey(Aim, Vec<Milestone>),
}

/// The jobs by their weight, and then by their age.
#[derive(Default)]
pub(super) struct JobQueue {
    jobs: BTreeMap<(u64, usize), Job>,
    added: usize,
}

impl JobQueue {
    pub fn add(&mut self, weight: u64, job: Job) {
        self.added += 1;
        self.jobs.insert((weight, self.added), job);
    }

    /// Adds the aims that derive from `base`, whose survey had `weight`. Returns their number.
    pub fn add_families(&mut self, base: &Aim, weight: u64, families: Vec<Family>) -> usize {
        let before = self.added;
        for family in families {
            let aims = family.into_iter().filter_map(|next| base.with(next));
            let is_below = |aim: &Aim, one_in| aim.one_in() < one_in && !aim.only_adds_fault();
            let aims =
                aims.filter(|aim| aim.one_in() <= MAX_ONE_IN && !is_below(aim, COMMON_ONE_IN));

            for (place, aim) in (1..).zip(aims.take(MAX_FAMILY)) {
                let mut weight = weight.saturating_mul(place);
                if is_below(&aim, 10 * COMMON_ONE_IN) {
                    weight = weight.saturating_mul(WEIGHT_OF_PROBABLY_COVERED);
                }
                self.add(weight, Job::Run(aim));
            }
        }
        self.added - before
    }

    /// Passes on what the attempt before `corrected` has measured.
    pub fn learn_from(&mut self, corrected: &Aim) {
        for job in self.jobs.values_mut() {
            if let Job::Run(aim) = job {
                aim.learn_from(corrected);
            }
        }
    }

    /// Removes up to `count` of the next jobs. It drops those that have turned out to be impossible.
    pub fn take(&mut self, count: usize) -> Vec<(u64, Job)> {
        let next = std::iter::from_fn(|| self.jobs.pop_first());
        let possible = next.filter(|(_, job)| match job {
            Job::Run(aim) => aim.choices().is_some(),
            Job::Survey(..) => true,
        });
        let jobs = possible.map(|((weight, _), job)| (weight, job));
        jobs.take(count).collect()
    }
}
