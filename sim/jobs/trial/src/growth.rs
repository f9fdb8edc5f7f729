//! The growth of a row's harm since a baseline, and the seeds that tell it from chance.

use rebound_diagnosis::harm_change::HarmChange;
use rebound_scenario::results::Harm;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::chance::{DECIDING_SEEDS, PairedVerdicts, SeedShare};
use crate::figures::{FailoverFigures, OutageLength};

/// The seeds that are added to a row whose harm has grown.
pub const FURTHER_SEEDS: u64 = DECIDING_SEEDS - 1;

/// The meaning of a change in a row's harm.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum HarmChangeStatus {
    /// The harm is new or has grown, and further seeds have confirmed that.
    Regressed,
    /// The harm is new or has grown, but no further seed could be run.
    Unconfirmed,
    /// Too few seeds show the growth.
    Chance,
    /// The harm is smaller or gone.
    Improved,
}

impl HarmChangeStatus {
    /// Returns the meaning of a growth or a new failure that `grown` of the `current` seeds show.
    pub fn of_growth(stored: u64, current: u64, grown: u64) -> HarmChangeStatus {
        if current == 0 {
            HarmChangeStatus::Unconfirmed
        } else if is_confirmed(stored, current, grown) {
            HarmChangeStatus::Regressed
        } else {
            HarmChangeStatus::Chance
        }
    }
}

/// A clear change in one kind of harm of a row.
#[derive(Copy, Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RowHarmChange {
    #[serde(flatten)]
    pub change: HarmChange,
    /// Its meaning. Only `regressed` fails a job.
    pub status: HarmChangeStatus,
    /// The seeds that were compared with the baseline. Zero unless a growth was tested.
    pub seeds: u64,
    /// Those of them that show the growth.
    pub grown_seeds: u64,
}

/// The time that more frequent writes can add to a loss, by filling more of the same window.
const LOST_TIME_NOISE_NS: u64 = 250_000_000;

/// The harm that a baseline has for one row.
#[derive(Copy, Clone, Debug)]
pub struct StoredHarm<'a> {
    /// The worst value of each figure.
    pub worst: &'a FailoverFigures,
    /// The number of seeds behind those.
    pub seeds: u64,
    /// True if the traffic may have changed since, so that only the time of a loss can be compared.
    pub has_other_traffic: bool,
}

impl StoredHarm<'_> {
    /// Returns the clear changes in the figures that both sides know.
    pub fn changes_in(self, current: &FailoverFigures) -> Vec<HarmChange> {
        // A program that used to die in its outage has not got worse by living through it.
        let is_cut_short =
            |figures: &FailoverFigures| matches!(figures.outage(), OutageLength::AtLeastNs(_));
        let stored = self.worst;
        if is_cut_short(stored) && !is_cut_short(current) {
            return Vec::new();
        }

        let mut changes = HarmChange::of_all(|harm| {
            [
                stored.amount_beside(current, harm),
                current.amount_beside(stored, harm),
            ]
        });

        if self.has_other_traffic
            && let Some((before, after)) = stored.final_lost_span().zip(current.final_lost_span())
        {
            // A short loss can multiply within the margin of an outage. Its count then decides.
            let by_time = HarmChange::of_lost_spans(before, after);
            let has_multiplied =
                after > before.saturating_mul(2).saturating_add(LOST_TIME_NOISE_NS);
            if by_time.is_some() || !has_multiplied {
                changes.retain(|change| change.harm != Harm::LostData);
                changes.splice(..0, by_time);
            }
        }

        // The length of an outage until a repair is only that of the trial's fault.
        if stored.outage().needs_repair() || current.outage().needs_repair() {
            changes.retain(|change| change.harm != Harm::LongOutage);
        }
        // A lower bound shows no improvement.
        if is_cut_short(current) {
            changes.retain(HarmChange::is_regression);
        }
        changes
    }

    /// Weighs one of those changes. `by_seed` has the figures of the row's own seeds and of further
    /// ones, with `None` for a seed that was not judged. It is empty if no further seed has run.
    pub fn weigh(self, change: HarmChange, by_seed: &[Option<FailoverFigures>]) -> RowHarmChange {
        let by_seed = if change.is_regression() { by_seed } else { &[] };
        let shows_growth = |figures: &&FailoverFigures| {
            let mut changes = self.changes_in(figures).into_iter();
            changes.any(|other| other.harm == change.harm && other.is_regression())
        };
        let seeds = by_seed.len() as u64;
        let grown_seeds = by_seed.iter().flatten().filter(shows_growth).count() as u64;

        let status = if change.is_regression() {
            HarmChangeStatus::of_growth(self.seeds, seeds, grown_seeds)
        } else {
            HarmChangeStatus::Improved
        };
        RowHarmChange {
            change,
            status,
            seeds,
            grown_seeds,
        }
    }
}

/// Returns whether a new failure or a growth is real, if it is in `worse` of `current` seeds and in
/// none of the `stored` ones.
///
/// That is so if nearly all current seeds agree. If only some do, as when a rollout loses a race,
/// there must be too many stored seeds for the same luck to have spared them all.
pub(crate) fn is_confirmed(stored: u64, current: u64, worse: u64) -> bool {
    let votes = PairedVerdicts {
        gone: current - worse,
        new: worse,
    };
    let before = SeedShare {
        count: 0,
        of: stored,
    };
    let after = SeedShare {
        count: worse,
        of: current,
    };
    votes.is_rise() || after.exceeds(before, 1)
}

impl FailoverFigures {
    /// Returns the time that the lost writes cover, unless more may still be lost.
    fn final_lost_span(&self) -> Option<u64> {
        if self.harm.writes_at_risk > 0 {
            return None;
        }
        self.lost_span_ns
    }

    /// Returns the figure by which a row is compared with `other` in one kind of harm. It leaves out
    /// the counts that `other` does not know, so that none is compared with a false zero.
    pub fn amount_beside(&self, other: &FailoverFigures, harm: Harm) -> u64 {
        let shared =
            |count: fn(&FailoverFigures) -> Option<u64>| count(other).and(count(self)).unwrap_or(0);

        match harm {
            Harm::LostData => {
                let lost = shared(|figures| figures.harm.lost_writes);
                lost.max(self.probe_lost_writes.into()) + self.harm.writes_at_risk
            }
            // A client that only the end of the trial's fault releases has not recovered either.
            Harm::NoRecovery => self.outage().needs_repair().into(),
            Harm::WrongData => shared(|figures| figures.duplicates) + self.lost_messages,
            // A command that a library retries does no harm, so only the failed calls count.
            Harm::FailedCommands => shared(|figures| figures.failed_calls),
            Harm::LongOutage
            | Harm::Bounces
            | Harm::ServerDefect
            | Harm::Degradation
            | Harm::Unnoticed => self.harm.amount(harm),
        }
    }
}

#[cfg(test)]
mod tests {
    use rebound_engine::Duration;

    use super::HarmChangeStatus::{Chance, Improved, Regressed, Unconfirmed};
    use super::*;

    fn losing(writes: u64) -> FailoverFigures {
        FailoverFigures::new(Some(writes), OutageLength::Ns(0))
    }

    fn changed(worst: &FailoverFigures, current: &FailoverFigures) -> Vec<Harm> {
        let changes = StoredHarm {
            worst,
            seeds: 1,
            has_other_traffic: true,
        }
        .changes_in(current);
        changes.iter().map(|change| change.harm).collect()
    }

    #[test]
    fn only_figures_that_both_sides_know_are_compared() {
        let secs = |secs| OutageLength::Ns(Duration::secs(secs).0);
        let brief = FailoverFigures::new(Some(0), secs(2));
        let long = FailoverFigures::new(Some(0), secs(30));
        let endless = FailoverFigures::new(Some(0), OutageLength::UntilHealed);
        let cut_short = FailoverFigures::new(Some(0), OutageLength::AtLeastNs(1));

        assert_eq!(changed(&brief, &long), [Harm::LongOutage]);
        assert_eq!(changed(&brief, &endless), [Harm::NoRecovery]);
        assert_eq!(changed(&cut_short, &long), []);
        assert_eq!(changed(&long, &cut_short), []);
        assert_eq!(
            changed(
                &FailoverFigures::new(None, secs(2)),
                &FailoverFigures::new(Some(50), secs(2))
            ),
            []
        );
    }

    #[test]
    fn more_lost_writes_are_a_growth_only_if_they_cover_more_time() {
        let losing_in = |writes, millis: u64| FailoverFigures {
            lost_span_ns: Some(millis * 1_000_000),
            ..losing(writes)
        };

        assert_eq!(changed(&losing_in(136, 9_000), &losing_in(900, 9_500)), []);
        assert_eq!(changed(&losing_in(1, 17), &losing_in(20, 100)), []);
        assert_eq!(
            changed(&losing_in(1, 17), &losing_in(9, 820)),
            [Harm::LostData]
        );
        assert_eq!(
            changed(&losing_in(90, 3_000), &losing_in(90, 9_000)),
            [Harm::LostData]
        );
    }

    #[test]
    fn a_growth_needs_six_seeds_or_more_than_luck_explains() {
        let status = |stored_seeds, after, grown: usize, others: usize| {
            let stored = StoredHarm {
                has_other_traffic: true,
                worst: &losing(10),
                seeds: stored_seeds,
            };
            let by_seed = [
                vec![Some(losing(after)); grown],
                vec![Some(losing(10)); others],
            ];
            let change = stored.changes_in(&losing(after))[0];
            stored.weigh(change, &by_seed.concat()).status
        };

        assert_eq!(status(1, 50, 6, 0), Regressed);
        assert_eq!(status(1, 50, 5, 1), Chance);
        assert_eq!(status(3, 50, 4, 2), Chance);
        assert_eq!(status(20, 50, 7, 16), Regressed);
        assert_eq!(status(20, 50, 2, 21), Chance);
        assert_eq!(status(1, 50, 0, 0), Unconfirmed);
        assert_eq!(status(1, 1, 0, 0), Improved);
    }
}
