//! The one table of margins by which a figure of harm must differ to count as better or worse.
//!
//! The rows differ because their mistakes cost differently. A margin that decides between changes
//! must ignore noise, whereas one that only prints a sentence may be narrow.

use rebound_engine::Duration;

/// The difference from which the larger of two figures is worse than the smaller.
#[derive(Copy, Clone, Debug)]
pub struct Margin {
    /// The least difference, however small the figures are.
    floor: u64,
    /// The smaller figure, divided by this, is the least difference between large figures.
    divisor: u64,
    /// A further difference that is needed in either case.
    slack: u64,
}

impl Margin {
    /// The phases of periodic timers, such as an election's and a client's, move an outage by this
    /// much.
    pub const OUTAGE_NOISE: Duration = Duration::secs(2);

    /// The outage of a failover in `test` or `drill` is harm in itself beyond this, even if the
    /// settings ask for it. Most of those failovers must first be detected.
    pub const LONG_OUTAGE_OF_FAILOVER: Duration = Duration::secs(10);

    /// For the outages without and with a change, which shifts those timers.
    pub const OUTAGE_OF_CHANGE: Margin = Margin::new(Self::OUTAGE_NOISE.0, 5, 1);

    /// For the outages of two drills, each of which is the worst of several runs.
    pub const OUTAGE_OF_DRILLS: Margin = Margin::new(Duration::secs(1).0, 4, 1);

    /// For the outages of two builds. They run one seed, and so have the same timers.
    pub const OUTAGE_OF_BUILDS: Margin = Margin::new(Duration::millis(250).0, 4, 0);

    /// For a longer wait that a report mentions.
    pub const NOTABLE_WAIT: Margin = Margin::new(Duration::millis(50).0, 5, 1);

    /// For a count of one run without and with a change. Any run can lose, repeat or fail the one
    /// command that is in flight.
    pub const COUNT_OF_CHANGE: Margin = Margin::new(0, 2, 2);

    /// For the lost writes of two builds, of which an audit reports only a clear regression.
    pub const LOSS_OF_BUILDS: Margin = Margin::new(0, 1, 4);

    /// For the sum of a count over many seeds, in which the noise of single runs evens out.
    pub const TOTAL_OF_SEEDS: Margin = Margin::new(0, 10, 1);

    /// For a count that timing does not move.
    pub const ANY: Margin = Margin::new(0, u64::MAX, 1);

    const fn new(floor: u64, divisor: u64, slack: u64) -> Margin {
        Margin {
            floor,
            divisor,
            slack,
        }
    }

    /// Returns whether `figure` is worse than `other`.
    pub fn is_worse(self, figure: u64, other: u64) -> bool {
        let needed = self.floor.max(other / self.divisor);
        figure.saturating_sub(other) >= needed.saturating_add(self.slack)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_figure_needs_the_floor_and_a_large_one_its_share() {
        let is_worse = |figure, other| {
            Margin::OUTAGE_OF_CHANGE.is_worse(Duration::secs(figure).0, Duration::secs(other).0)
        };
        assert!(!is_worse(3, 1));
        assert!(is_worse(4, 1));
        assert!(!is_worse(60, 50));
        assert!(is_worse(61, 50));
        assert!(!is_worse(1, 61));
    }

    #[test]
    fn one_further_command_is_noise_in_one_run_but_not_in_a_total() {
        assert!(!Margin::COUNT_OF_CHANGE.is_worse(1, 0));
        assert!(Margin::COUNT_OF_CHANGE.is_worse(2, 0));
        assert!(Margin::TOTAL_OF_SEEDS.is_worse(1, 0));
        assert!(!Margin::TOTAL_OF_SEEDS.is_worse(110, 100));
    }
}
