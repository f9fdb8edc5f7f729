//! Where runs come, and where none has come yet.

mod domain;
mod point;
mod report;
mod situation;
mod watch;

pub use report::{CoverageReport, Unvisited};

pub(crate) use domain::Domain;
pub(crate) use situation::{Route, Situation};
pub(crate) use watch::Watch;

use point::{InFlight, POINTS, Phase, Seen};

/// A place to which a run can come, by its number.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Point(usize);

impl Point {
    #[inline]
    fn new(seen: Seen, phase: Phase, in_flight: InFlight) -> Point {
        Point(seen.point(phase, in_flight))
    }
}

/// Where one run came.
pub(crate) struct Visited {
    pub points: Coverage,
    pub route: Route,
}

/// The points to which one run or several came, a bit each.
#[derive(Clone, Debug)]
pub(crate) struct Coverage(Vec<u64>);

impl Default for Coverage {
    fn default() -> Coverage {
        Coverage(vec![0; POINTS.div_ceil(64)])
    }
}

impl Coverage {
    #[inline]
    fn insert(&mut self, point: Point) {
        self.0[point.0 / 64] |= 1 << (point.0 % 64);
    }

    fn contains(&self, point: Point) -> bool {
        self.0[point.0 / 64] & (1 << (point.0 % 64)) != 0
    }

    /// Takes in the points of a run, and returns whether any is new.
    pub(crate) fn add(&mut self, run: &Coverage) -> bool {
        let before = self.visited();
        for (own, other) in self.0.iter_mut().zip(&run.0) {
            *own |= other;
        }
        self.visited() > before
    }

    /// How many points there are.
    fn visited(&self) -> u64 {
        self.0.iter().map(|bits| u64::from(bits.count_ones())).sum()
    }
}

#[cfg(test)]
mod tests;
