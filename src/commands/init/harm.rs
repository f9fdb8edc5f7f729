//! The figures of a drill as `rebound.init/1` has them, and the comparison of two answers.

use rebound_batch::advice::rule;
use rebound_trial::figures::{FailoverFigures, OutageLength};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::render::text::format::count;

pub const SECOND: u64 = 1_000_000_000;

/// The answer of a drill. Only `measured` tells an unknown figure from zero.
#[derive(Copy, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DrillHarm {
    /// The worst client's outage of writes. If it lasted until the fault ended although the probes
    /// recovered, this is the drill's longest outage, and only `measured` says what ended it.
    write_outage: OutageLength,
    /// The same for reads.
    read_outage: OutageLength,
    /// The longest part of an outage in which a node could have served the client, in nanoseconds.
    client_outage_ns: u64,
    /// The acknowledged writes of the application that were lost.
    lost_writes: u64,
    /// Whether any write was lost, even if only one of a probe.
    can_lose_writes: bool,
    /// Whether writes from long before the drill are among them.
    loses_old_data: bool,
    /// The same figures, with null for those that are unknown.
    pub measured: FailoverFigures,
}

impl From<FailoverFigures> for DrillHarm {
    fn from(figures: FailoverFigures) -> DrillHarm {
        // Released programs expect a length here whenever the probes recover by themselves.
        let [write_outage, read_outage] = figures.outages().map(|outage| {
            if outage.ends_with_fault() && !figures.probe_needs_repair {
                OutageLength::Ns(figures.outage_ns)
            } else {
                outage
            }
        });
        DrillHarm {
            write_outage,
            read_outage,
            client_outage_ns: figures.client_outage_ns.unwrap_or(0),
            lost_writes: figures.lost_writes.unwrap_or(0),
            can_lose_writes: figures.probe_lost_writes || figures.lost_writes > Some(0),
            loses_old_data: figures.loses_old_data,
            measured: figures,
        }
    }
}

impl DrillHarm {
    pub fn outage(self) -> OutageLength {
        self.measured.outage()
    }

    /// Returns the lost writes for a ranking, unless they are unknown. A probe's loss counts as one.
    pub fn loss(self) -> Option<u64> {
        rule::loss(self.measured)
    }

    /// Returns whether its outage is shorter by more than a fifth, and by more than a second.
    pub fn recovers_clearly_before(self, other: DrillHarm) -> bool {
        match (self.outage(), other.outage().known_ns()) {
            (OutageLength::Ns(length), Some(other)) => length + SECOND.max(other / 5) < other,
            (length, _) => length.ends(),
        }
    }

    pub fn agrees_on_loss(self, other: DrillHarm) -> bool {
        let kind = |harm: DrillHarm| {
            (
                harm.loss().map(|lost| lost > 0),
                harm.measured.loses_old_data,
            )
        };
        kind(self) == kind(other)
    }

    pub fn differs_from(self, other: DrillHarm) -> bool {
        !self.agrees_on_loss(other)
            || self.recovers_clearly_before(other)
            || other.recovers_clearly_before(self)
    }

    /// Returns the predicate of a sentence whose subject is the drill.
    pub fn describe(self) -> String {
        let loss = match self.measured.lost_writes {
            Some(lost @ 1..) => format!("loses {}", count(lost, "write")),
            _ if self.measured.probe_lost_writes => "can lose writes".to_owned(),
            Some(0) => "loses no writes".to_owned(),
            None => "may or may not lose writes".to_owned(),
        };
        let old = String::from_iter(
            self.measured
                .loses_old_data
                .then_some(", including old data,"),
        );
        let outage = match self.outage() {
            OutageLength::Ns(0) => "has no outage",
            OutageLength::AtLeastNs(0) => "may or may not have an outage",
            length @ (OutageLength::Ns(_) | OutageLength::AtLeastNs(_)) => {
                &format!("has an outage of {length}")
            }
            OutageLength::UntilHealed => "leaves the service down until healed",
            OutageLength::UntilRestarted => "leaves the service down until restarted",
            OutageLength::NeverEnds => "leaves the service down to the end",
        };
        // The harm comes before the reassurance.
        if self.loss() == Some(0) {
            return format!("{outage} and {loss}");
        }
        format!("{loss}{old} and {outage}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_figure_is_not_zero() {
        let [unknown, none] = [None, Some(0)].map(|lost_writes| {
            DrillHarm::from(FailoverFigures {
                lost_writes,
                ..FailoverFigures::default()
            })
        });
        assert_eq!(
            unknown.describe(),
            "may or may not lose writes and may or may not have an outage"
        );
        assert!(!unknown.agrees_on_loss(none));
    }
}
