//! Time series of redirects and commands, binned by virtual time and summed over runs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use rebound_engine::Time;
use rebound_sim::results::TimeBins;

pub(super) type SeriesBins = TimeBins<128>;

/// The accumulator for the time series of one or more runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TimeSeriesAccumulator {
    /// The time that runs were in progress, in nanoseconds.
    covered: SeriesBins,
    redirects: SeriesBins,
    served: SeriesBins,
    failed: SeriesBins,
    /// The time that commands were postponed, in nanoseconds.
    postponed: SeriesBins,
}

impl TimeSeriesAccumulator {
    pub(super) fn on_redirect(&mut self, now: Time) {
        self.redirects.add(now, 1);
    }

    pub(super) fn on_command_ended(&mut self, now: Time, served: bool) {
        let bins = if served {
            &mut self.served
        } else {
            &mut self.failed
        };
        bins.add(now, 1);
    }

    /// Records that the run lasted until `end`, and the time for which commands were `postponed`.
    pub(super) fn finish(&mut self, end: Time, postponed: SeriesBins) {
        self.postponed = postponed;
        self.covered.spread(Time::ZERO, end);
    }

    pub fn merge(&mut self, other: &TimeSeriesAccumulator) {
        self.covered.merge(&other.covered);
        self.redirects.merge(&other.redirects);
        self.served.merge(&other.served);
        self.failed.merge(&other.failed);
        self.postponed.merge(&other.postponed);
    }

    /// Returns the series with bins no narrower than `exponent` says; see
    /// [`TimeSeriesAccumulator::bin_width_exponent`].
    pub fn report(&self, exponent: u32) -> RedirectPostponeTimeSeries {
        let mut covered = self.covered.clone();
        covered.coarsen(exponent);
        let bins = covered.sums().len();
        let sums = |of: &SeriesBins| {
            let mut of = of.clone();
            of.coarsen(covered.exponent());
            let mut sums = of.sums().to_vec();
            sums.resize(bins, 0);
            sums
        };
        RedirectPostponeTimeSeries {
            bin_ns: covered.width_ns(),
            redirects: sums(&self.redirects),
            served: sums(&self.served),
            failed: sums(&self.failed),
            postponed_ns: sums(&self.postponed),
            covered_ns: covered.sums().to_vec(),
        }
    }

    /// Returns the scale of the bin width, which doubles with each increment.
    pub fn bin_width_exponent(&self) -> u32 {
        self.covered.exponent()
    }
}

/// Activity per bin of virtual time, summed over all runs. All lists have the same length. Divide a
/// count by `covered_ns` for a rate per run, and `postponed_ns` by `covered_ns` for the mean number
/// of postponed commands.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RedirectPostponeTimeSeries {
    /// The width of a bin, in nanoseconds. It is a power of two.
    pub bin_ns: u64,
    /// The time that runs were in progress in each bin, in nanoseconds.
    pub covered_ns: Vec<u64>,
    /// Redirects that were followed.
    pub redirects: Vec<u64>,
    /// Commands that were served.
    pub served: Vec<u64>,
    /// Commands that ended without being served.
    pub failed: Vec<u64>,
    /// The time that commands were postponed, in nanoseconds.
    pub postponed_ns: Vec<u64>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_engine::Duration;

    #[test]
    fn sums_are_those_of_both_runs() {
        let run = |ms: u64| {
            let at = |ms| Time::ZERO + Duration::millis(ms);
            let mut series = TimeSeriesAccumulator::default();
            series.on_redirect(at(ms / 2));
            series.on_command_ended(at(ms - 1), true);
            series.on_command_ended(at(ms - 1), false);
            let mut postponed = SeriesBins::default();
            postponed.spread(at(0), at(ms / 2));
            series.finish(at(ms), postponed);
            series
        };
        let mut sum = run(1_000);
        sum.merge(&run(4_000));
        let course = sum.report(0);
        let total = |values: &[u64]| values.iter().sum::<u64>();
        assert_eq!(course.bin_ns, 1 << 25);
        assert_eq!(total(&course.covered_ns), 5_000_000_000);
        assert_eq!(total(&course.postponed_ns), 2_500_000_000);
        assert_eq!((total(&course.redirects), total(&course.served)), (2, 2));
        for values in [&course.redirects, &course.failed, &course.postponed_ns] {
            assert_eq!(values.len(), course.covered_ns.len());
        }
        assert_eq!(sum.report(30).covered_ns.len(), 4);
    }
}
