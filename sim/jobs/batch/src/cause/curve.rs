//! Measures how often a failure recurs when its run is continued from a given instant with fresh
//! random choices, as a curve over that instant.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{CompactSort, RecordedChoice, Time};
use rebound_sim::trace::NoTrace;

use super::report::{ReproductionRatePoint, differ_significantly};
use super::variations::RootCauseRerunner;
use crate::error::Error;

/// The event budget for all continuations: about three seconds on two cores.
const EVENT_BUDGET: u64 = 15_000_000;
/// The cost of starting programs, in events of equal duration.
const PROGRAM_COST: u64 = 1_000_000;
/// The number of evenly spaced branch points. Up to `MAX_POINTS` are added by bisecting the
/// steepest parts of the curve.
const EVEN_POINTS: usize = 8;
const MAX_POINTS: usize = 40;

#[derive(Default)]
pub(super) struct ReproductionCurve {
    /// The number of continuations per branch point.
    pub futures: u64,
    /// The number of other seeds, out of `futures`, that reproduce the finding.
    seeds: u64,
    /// The candidate branch points: the instants of random choices, then that of the finding.
    times: Vec<Time>,
    /// The number of reproducing continuations, by index into `times`.
    reproduction_counts: BTreeMap<usize, u64>,
}

/// An interval in which the share changes significantly.
pub(super) struct ReproductionRateChange<'d> {
    pub from: Time,
    pub until: Time,
    pub before: u64,
    pub after: u64,
    pub choices: Vec<&'d RecordedChoice>,
}

impl ReproductionCurve {
    /// Samples the curve of a run that has `events` events and its finding at `found_at`.
    pub fn sample(
        variations: &RootCauseRerunner,
        decided: &[RecordedChoice],
        found_at: Time,
        events: u64,
    ) -> Result<ReproductionCurve, Error> {
        // The curve can change only at a random choice.
        let mut times: Vec<Time> = decided.iter().map(|choice| choice.at).collect();
        times.retain(|at| *at < found_at);
        times.push(found_at);
        times.dedup();

        // `futures` is the number of continuations from each sampled instant. An expensive run gets
        // fewer of them.
        let events = events + variations.case.plan.programs().map_or(0, |_| PROGRAM_COST);
        let affordable = EVENT_BUDGET / (events.max(1) * MAX_POINTS as u64);
        let mut curve = ReproductionCurve {
            futures: affordable.clamp(4, 16),
            times,
            ..ReproductionCurve::default()
        };

        // The rate among unrelated seeds is the level that the curve starts from.
        curve.seeds = variations.count_alike(1..curve.futures + 1, |runner, distance| {
            runner.run(variations.case.seed.wrapping_add(distance), &mut NoTrace)
        })?;

        // Sample evenly first, then refine the steepest jumps while the budget lasts.
        let last = curve.times.len() - 1;
        let evenly = (0..=EVEN_POINTS).map(|part| {
            let at = Time(found_at.nanos() / EVEN_POINTS as u64 * part as u64);
            curve.times.partition_point(|time| *time < at).min(last)
        });
        for index in evenly.chain([last]).collect::<BTreeSet<_>>() {
            curve.sample_at(variations, index)?;
        }

        let affordable_points = EVENT_BUDGET / (events.max(1) * curve.futures);
        let points = MAX_POINTS
            .min(affordable_points as usize)
            .max(EVEN_POINTS + 4);
        while curve.reproduction_counts.len() < points {
            let Some(between) = curve.steepest_jump_midpoint() else {
                break;
            };
            curve.sample_at(variations, between)?;
        }
        Ok(curve)
    }

    fn sample_at(&mut self, variations: &RootCauseRerunner, index: usize) -> Result<(), Error> {
        let at = self.times[index];
        let alike = variations.count_alike(0..self.futures, |runner, number| {
            runner.run_reseeded(variations.case.seed, (at, number), &mut NoTrace)
        })?;
        self.reproduction_counts.insert(index, alike);
        Ok(())
    }

    /// Returns the adjacent points, as `(index, count)`, whose shares differ significantly.
    fn significant_jumps(&self) -> impl Iterator<Item = ((usize, u64), (usize, u64))> {
        let points = self
            .reproduction_counts
            .iter()
            .map(|(index, alike)| (*index, *alike));
        let pairs = points.clone().zip(points.skip(1));
        pairs.filter(|(one, other)| differ_significantly(one.1, other.1, self.futures))
    }

    /// Returns the midpoint of the steepest jump that can still be bisected.
    fn steepest_jump_midpoint(&self) -> Option<usize> {
        let open = self
            .significant_jumps()
            .filter(|(one, other)| other.0 - one.0 > 1);
        let steepest = open.max_by_key(|(one, other)| (one.1.abs_diff(other.1), other.0 - one.0));
        steepest.map(|(one, other)| one.0.midpoint(other.0))
    }

    /// Returns the jumps in order of time, each with the random choices made during it.
    pub(crate) fn decisive_jumps<'d>(
        &self,
        decided: &'d [RecordedChoice],
    ) -> Vec<ReproductionRateChange<'d>> {
        let between = |from: Time, until: Time| {
            let choices = decided.iter();
            choices.filter(move |choice| choice.at >= from && choice.at < until)
        };
        let mut jumps = Vec::new();

        let at_start = self
            .reproduction_counts
            .get(&0)
            .copied()
            .unwrap_or(self.seeds);
        // Other seeds differ from continuations at time zero only in the choices made before the
        // run starts. Those about faults are the likeliest causes, so they go first.
        if differ_significantly(at_start, self.seeds, self.futures) {
            let mut choices: Vec<&RecordedChoice> = between(Time::ZERO, Time(1)).collect();
            choices.compact_sort_by_key(|choice| !FAULTS.contains(&choice.name.what.as_str()));
            jumps.push(ReproductionRateChange {
                from: Time::ZERO,
                until: Time::ZERO,
                before: self.seeds,
                after: at_start,
                choices,
            });
        }

        for ((first, before), (last, after)) in self.significant_jumps() {
            let from = self.times[first];
            let until = self.times[last];
            jumps.push(ReproductionRateChange {
                from,
                until,
                before,
                after,
                choices: between(from, until).collect(),
            });
        }
        jumps
    }

    /// Returns the points, starting with the one for other seeds.
    pub(crate) fn points(&self) -> Vec<ReproductionRatePoint> {
        let seeds = ReproductionRatePoint {
            from_ns: None,
            alike: self.seeds,
        };
        let points = self
            .reproduction_counts
            .iter()
            .map(|(index, alike)| ReproductionRatePoint {
                from_ns: Some(self.times[*index].nanos()),
                alike: *alike,
            });
        std::iter::once(seeds).chain(points).collect()
    }
}

/// The kinds of random choice that schedule a fault.
const FAULTS: [&str; 3] = ["happens", "begins", "lasts"];
