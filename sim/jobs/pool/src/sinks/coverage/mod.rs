//! Coverage of a fault search. A coverage point is a triple: kind of event, failover phase, and
//! kind of message in flight.

mod abstract_state;
mod domain;
mod point;
mod report;
mod sink;

pub use report::{CoverageReport, UncoveredEvents};

pub use abstract_state::{AbstractDeploymentState, AbstractStateSequence};
pub use domain::CoverageReachabilityFacts;
pub use sink::CoverageSink;

use rebound_sim::trace::ServerCoverage;

use point::{CoveragePoint, POINTS};

/// The coverage points and abstract states of one run.
pub struct RunCoverage {
    pub points: CoveragePointSet,
    pub route: AbstractStateSequence,
    /// The lines and commands of real servers.
    pub servers: ServerCoverage,
}

/// A bit set of coverage points.
#[derive(Clone, Debug)]
pub struct CoveragePointSet(Vec<u64>);

impl Default for CoveragePointSet {
    fn default() -> CoveragePointSet {
        CoveragePointSet(vec![0; POINTS.div_ceil(64)])
    }
}

impl CoveragePointSet {
    #[inline]
    fn insert(&mut self, point: CoveragePoint) {
        self.0[point.0 / 64] |= 1 << (point.0 % 64);
    }

    pub fn indices(&self) -> impl Iterator<Item = usize> {
        (0..POINTS).filter(|index| self.contains(CoveragePoint(*index)))
    }

    fn contains(&self, point: CoveragePoint) -> bool {
        self.0[point.0 / 64] & (1 << (point.0 % 64)) != 0
    }

    /// Adds the points of a run, and returns whether any is new.
    pub fn add(&mut self, run: &CoveragePointSet) -> bool {
        let before = self.point_count();
        for (own, other) in self.0.iter_mut().zip(&run.0) {
            *own |= other;
        }
        self.point_count() > before
    }

    /// Returns the number of points in the set.
    fn point_count(&self) -> u64 {
        self.0.iter().map(|bits| u64::from(bits.count_ones())).sum()
    }
}

#[cfg(test)]
mod tests;
