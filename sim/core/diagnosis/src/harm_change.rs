//! The one comparison of a stored record of harm with a current one, which every gate uses.

use std::fmt;

use rebound_scenario::results::{Harm, Margin, RunHarm};
use rebound_server::text::grouped;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::words::short_span;

/// A short outage can multiply within the noise of the timers. From this factor on, that counts.
const OUTAGE_FACTOR: u64 = 4;

/// The direction in which one kind of harm has changed.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum HarmTrend {
    /// The stored run did not have this kind of harm.
    New,
    /// The figure is clearly larger.
    Grown,
    /// The figure is clearly smaller, or the harm is gone.
    Improved,
}

/// A clear difference in one kind of harm. It displays as a sentence with both figures.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HarmChange {
    /// The kind of harm. `long-outage` stands for the longest outage that ended, whatever its length.
    pub harm: Harm,
    /// The direction of the change.
    pub trend: HarmTrend,
    /// The stored figure: nanoseconds for `long-outage`, clients for `no-recovery`, repeated
    /// redirects for `bounces`, and otherwise writes, findings or commands.
    pub before: u64,
    /// The current figure, in the same unit.
    pub after: u64,
    /// True if the figures of `lost-data` are the nanoseconds that the lost writes cover.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_time: bool,
}

impl HarmChange {
    /// Returns the clear differences between two records, the worst kind of harm first, given the
    /// stored and the current [figure](Self::figure) of each kind.
    pub fn of_all(figures: impl Fn(Harm) -> [u64; 2]) -> Vec<HarmChange> {
        let compare = |harm| {
            let [before, after] = figures(harm);
            HarmChange::of_figures(harm, before, after)
        };
        let mut changes: Vec<_> = Harm::OF_CLIENTS.into_iter().filter_map(compare).collect();

        // A client that now recovers adds its outage to the figure, and one that no longer does takes
        // its outage away. Neither is a change of that outage for the worse or for the better.
        let [was_stuck, is_stuck] = figures(Harm::NoRecovery);
        changes.retain(|change| {
            let is_side_effect = if change.is_regression() {
                is_stuck < was_stuck
            } else {
                is_stuck > was_stuck
            };
            change.harm != Harm::LongOutage || !is_side_effect
        });
        changes
    }

    /// Returns the figure by which `record` is compared in one kind of harm.
    pub fn figure(record: &RunHarm, harm: Harm) -> u64 {
        // `RunHarm::amount` counts the groups that have not recovered, which JSON does not store.
        if harm == Harm::NoRecovery {
            record.unrecovered_clients
        } else if harm == Harm::LongOutage {
            // An outage without a recovery only measures the run, and must not hide the others.
            record.recovered_outage_ns.unwrap_or(record.outage_ns)
        } else {
            record.amount(harm)
        }
    }

    /// Compares two [figures](Self::figure). Returns `None` if noise can explain their difference.
    pub fn of_figures(harm: Harm, before: u64, after: u64) -> Option<HarmChange> {
        let trend = if is_clearly_worse(harm, after, before) {
            if is_harmful(harm, after) && !is_harmful(harm, before) {
                HarmTrend::New
            } else {
                HarmTrend::Grown
            }
        } else if is_clearly_worse(harm, before, after) {
            HarmTrend::Improved
        } else {
            return None;
        };

        Some(HarmChange {
            harm,
            trend,
            before,
            after,
            is_time: false,
        })
    }

    /// Compares the times that two losses cover, by the margin of an outage.
    pub fn of_lost_spans(before: u64, after: u64) -> Option<HarmChange> {
        let trend = if Margin::OUTAGE_OF_CHANGE.is_worse(after, before) {
            HarmTrend::Grown
        } else if Margin::OUTAGE_OF_CHANGE.is_worse(before, after) {
            HarmTrend::Improved
        } else {
            return None;
        };

        Some(HarmChange {
            harm: Harm::LostData,
            trend,
            before,
            after,
            is_time: true,
        })
    }

    /// Returns whether the harm is new or has grown.
    pub fn is_regression(&self) -> bool {
        self.trend != HarmTrend::Improved
    }

    /// Returns the name of the figure, as the subject of a sentence.
    fn subject(&self) -> &'static str {
        match self.harm {
            Harm::LostData if self.is_time => "The time that lost writes cover",
            Harm::LostData => "Writes lost or at risk",
            Harm::NoRecovery => "Clients that never recovered",
            Harm::WrongData => "Findings of wrong or repeated data",
            Harm::FailedCommands => "Failed commands",
            Harm::LongOutage => "The longest outage",
            Harm::Bounces => "Repeated redirects",
            Harm::ServerDefect | Harm::Degradation | Harm::Unnoticed => "Findings",
        }
    }

    /// Formats a figure of this kind of harm in its unit.
    pub(crate) fn format_figure(&self, figure: u64) -> String {
        if self.harm == Harm::LongOutage || self.is_time {
            short_span(figure)
        } else {
            grouped(figure)
        }
    }
}

impl fmt::Display for HarmChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.is_regression() { "rose" } else { "fell" };
        let before = self.format_figure(self.before);
        let after = self.format_figure(self.after);
        write!(f, "{} {verb} from {before} to {after}.", self.subject())
    }
}

/// Returns whether a run with this figure has the harm, as [`RunHarm::has`] does.
fn is_harmful(harm: Harm, figure: u64) -> bool {
    if harm == Harm::LongOutage {
        figure > RunHarm::LONG_OUTAGE.0
    } else {
        figure > 0
    }
}

fn is_clearly_worse(harm: Harm, figure: u64, other: u64) -> bool {
    if harm == Harm::LongOutage {
        // An outage that merely crosses the limit of a long one has not changed clearly.
        let has_multiplied =
            figure / OUTAGE_FACTOR >= other && Margin::OUTAGE_OF_BUILDS.is_worse(figure, other);
        has_multiplied || Margin::OUTAGE_OF_CHANGE.is_worse(figure, other)
    } else if other == 0 {
        // One lost or repeated write is already another kind of harm than none.
        Margin::ANY.is_worse(figure, other)
    } else {
        Margin::COUNT_OF_CHANGE.is_worse(figure, other)
    }
}

#[cfg(test)]
mod tests {
    use rebound_engine::Duration;
    use rebound_scenario::results::ClientGroupHarm;

    use super::HarmTrend::{Grown, Improved, New};
    use super::*;

    fn trend(harm: Harm, before: u64, after: u64) -> Option<HarmTrend> {
        HarmChange::of_figures(harm, before, after).map(|change| change.trend)
    }

    fn changes_between(stored: &RunHarm, current: &RunHarm) -> Vec<HarmChange> {
        HarmChange::of_all(|harm| [stored, current].map(|record| HarmChange::figure(record, harm)))
    }

    #[test]
    fn a_count_is_new_from_one_and_grows_only_beyond_its_margin() {
        for (before, after, expected) in [
            (0, 0, None),
            (0, 1, Some(New)),
            (1, 0, Some(Improved)),
            (1, 2, None),
            (1, 5, Some(Grown)),
            (100, 150, None),
            (150, 100, None),
            (3, 2_012, Some(Grown)),
            (2_012, 3, Some(Improved)),
        ] {
            let found = trend(Harm::LostData, before, after);
            assert_eq!(found, expected, "{before} to {after}");
        }
    }

    #[test]
    fn an_outage_must_outgrow_the_noise_of_timers_or_multiply() {
        for (before, after, expected) in [
            (4_900, 5_100, None),
            (1_000, 2_900, None),
            (1, 200, None),
            (30_000, 35_000, None),
            (100, 500, Some(Grown)),
            (1_000, 3_100, Some(Grown)),
            (3_000, 36_000, Some(New)),
            (30_000, 40_000, Some(Grown)),
            (36_000, 3_000, Some(Improved)),
        ] {
            let [before, after] = [before, after].map(|millis| Duration::millis(millis).0);
            let found = trend(Harm::LongOutage, before, after);
            assert_eq!(found, expected, "{before} to {after}");
        }
    }

    #[test]
    fn every_change_has_a_sentence_with_both_figures_and_the_worst_comes_first() {
        let stored = RunHarm {
            lost_writes: Some(3),
            outage_ns: Duration::secs(36).0,
            repeated_redirects: 65,
            ..RunHarm::default()
        };
        let current = RunHarm {
            lost_writes: Some(2_000),
            writes_at_risk: 12,
            wrong_data: 1,
            outage_ns: 3_004_000_000,
            repeated_redirects: 70,
            ..RunHarm::default()
        };

        let changes = changes_between(&stored, &current);
        let sentences: Vec<String> = changes.iter().map(ToString::to_string).collect();
        assert_eq!(
            sentences,
            [
                "Writes lost or at risk rose from 3 to 2,012.",
                "Findings of wrong or repeated data rose from 0 to 1.",
                "The longest outage fell from 36s to 3s.",
            ]
        );
    }

    #[test]
    fn a_stuck_client_neither_hides_another_outage_nor_grows_with_the_run() {
        let record = |unrecovered_clients, longest, recovered| RunHarm {
            unrecovered_clients,
            outage_ns: Duration::secs(longest).0,
            recovered_outage_ns: Some(Duration::secs(recovered).0),
            ..RunHarm::default()
        };
        let regresses = |current| {
            let changes = changes_between(&record(1, 48, 5), &current);
            changes.iter().any(HarmChange::is_regression)
        };

        assert!(regresses(record(1, 48, 12)));
        assert!(!regresses(record(1, 68, 5)));
        assert!(!regresses(record(0, 30, 30)));
    }

    #[test]
    fn a_record_equals_its_stored_form_which_has_no_groups() {
        let stuck = ClientGroupHarm {
            is_stuck: true,
            ..ClientGroupHarm::default()
        };
        let stored = RunHarm {
            unrecovered_clients: 4,
            ..RunHarm::default()
        };
        let current = RunHarm {
            groups: vec![stuck; 4],
            ..stored.clone()
        };
        assert_eq!(changes_between(&stored, &current), []);
    }
}
