//! The mapping from a recording's time to the model's.

use rebound_engine::{Duration, Time};

/// A piecewise linear map of times, with slope one before the first knot and after the last.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordedToModelTimeMap {
    /// (recorded, modelled) pairs. Neither component decreases.
    knots: Vec<(Time, Time)>,
}

impl RecordedToModelTimeMap {
    /// Builds the map through these pairs, raising any modelled time that would run backwards.
    pub(crate) fn from_knots(mut knots: Vec<(Time, Time)>) -> RecordedToModelTimeMap {
        knots.sort_unstable();
        let mut latest = Time::ZERO;
        for (_, modelled) in &mut knots {
            *modelled = latest.max(*modelled);
            latest = *modelled;
        }
        // Keep the last knot of each recorded time, so that the map is a function.
        knots.reverse();
        knots.dedup_by_key(|(recorded, _)| *recorded);
        knots.reverse();
        RecordedToModelTimeMap { knots }
    }

    /// Converts a recorded time to the model's.
    pub(crate) fn to_model_time(&self, recorded: Time) -> Time {
        let after = self.knots.partition_point(|(at, _)| *at <= recorded);
        let before = after.checked_sub(1).map(|index| self.knots[index]);
        match (before, self.knots.get(after)) {
            (None, None) => recorded,
            (None, Some((at, to))) => Time(to.0.saturating_sub(at.0 - recorded.0)),
            (Some((at, to)), None) => to + recorded.since(at),
            (Some((from, to)), Some((next_from, next_to))) => {
                let part = recorded.since(from).0;
                let whole = next_from.since(from).0;
                let length = next_to.since(to).0;
                let scaled = u128::from(length) * u128::from(part) / u128::from(whole.max(1));
                // `scaled` is at most `length`, so it fits.
                to + Duration(scaled as u64)
            }
        }
    }

    /// Returns the index of the segment that contains a recorded time.
    pub(crate) fn recorded_segment(&self, at: Time) -> usize {
        self.knots.partition_point(|(recorded, _)| *recorded <= at)
    }

    /// Returns the index of the segment that contains a modelled time.
    pub(crate) fn modelled_segment(&self, at: Time) -> usize {
        self.knots.partition_point(|(_, modelled)| *modelled <= at)
    }

    /// Returns the largest difference from `other` at this map's knots.
    pub(crate) fn max_distance(&self, other: &RecordedToModelTimeMap) -> Duration {
        let apart = self.knots.iter().map(|(recorded, modelled)| {
            let other = other.to_model_time(*recorded);
            other.since(*modelled).max(modelled.since(other))
        });
        apart.max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_map_is_linear_between_knots_and_has_slope_one_beyond() {
        let time_map = RecordedToModelTimeMap::from_knots(vec![
            (Time(100), Time(200)),
            (Time(200), Time(250)),
        ]);
        let modelled = |at| time_map.to_model_time(Time(at)).0;
        assert_eq!(modelled(90), 190);
        assert_eq!(modelled(100), 200);
        assert_eq!(modelled(150), 225);
        assert_eq!(modelled(200), 250);
        assert_eq!(modelled(230), 280);
        assert_eq!(
            RecordedToModelTimeMap::default().to_model_time(Time(7)),
            Time(7)
        );
        assert_eq!(time_map.recorded_segment(Time(150)), 1);
        assert_eq!(time_map.modelled_segment(Time(250)), 2);
    }

    #[test]
    fn the_map_is_monotonic() {
        let knots = vec![
            (Time(10), Time(50)),
            (Time(20), Time(40)),
            (Time(20), Time(60)),
            (Time(30), Time(55)),
        ];
        let time_map = RecordedToModelTimeMap::from_knots(knots);
        let all: Vec<Time> = (0..50).map(|at| time_map.to_model_time(Time(at))).collect();
        assert!(all.is_sorted(), "{all:?}");
        assert_eq!(time_map.to_model_time(Time(20)), Time(60));
    }
}
