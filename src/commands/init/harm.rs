//! The figures of a drill as `rebound.init/1` has them, and the comparison of two answers.

use rebound_trial::figures::{FailoverFigures, OutageLength};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::render::text::format::count;

pub const SECOND: u64 = 1_000_000_000;

/// The answer of a drill.
#[derive(Copy, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DrillHarm {
    /// The worst client's outage of writes.
    pub write_outage: OutageLength,
    /// The worst client's outage of reads.
    pub read_outage: OutageLength,
    /// The longest part of an outage in which a node could have served the client, in nanoseconds.
    pub client_outage_ns: u64,
    /// The acknowledged writes of the application that were lost.
    pub lost_writes: u64,
    /// Whether any write was lost, even if only one of a probe.
    pub can_lose_writes: bool,
    /// Whether writes from long before the drill are among them.
    pub loses_old_data: bool,
}

impl From<FailoverFigures> for DrillHarm {
    fn from(figures: FailoverFigures) -> DrillHarm {
        let [write_outage, read_outage] = figures.outages();
        DrillHarm {
            write_outage,
            read_outage,
            client_outage_ns: figures.client_outage_ns.unwrap_or(0),
            lost_writes: figures.lost_writes.unwrap_or(0),
            can_lose_writes: figures.probe_lost_writes || figures.lost_writes > Some(0),
            loses_old_data: figures.loses_old_data,
        }
    }
}

impl DrillHarm {
    pub fn outage(self) -> OutageLength {
        self.write_outage.worst(self.read_outage)
    }

    /// Returns the lost writes for a ranking, in which a possible loss counts as one.
    pub fn loss(self) -> u64 {
        self.lost_writes.max(self.can_lose_writes.into())
    }

    /// Returns whether its outage is shorter by more than a fifth, and by more than a second.
    pub fn recovers_clearly_before(self, other: DrillHarm) -> bool {
        match (self.outage(), other.outage().known_ns()) {
            (OutageLength::Ns(own), Some(other)) => own + SECOND.max(other / 5) < other,
            (own, _) => own.ends(),
        }
    }

    pub fn agrees_on_loss(self, other: DrillHarm) -> bool {
        (self.can_lose_writes, self.loses_old_data) == (other.can_lose_writes, other.loses_old_data)
    }

    pub fn differs_from(self, other: DrillHarm) -> bool {
        !self.agrees_on_loss(other)
            || self.recovers_clearly_before(other)
            || other.recovers_clearly_before(self)
    }

    /// Returns the predicate of a sentence whose subject is the drill.
    pub fn describe(self) -> String {
        let loss = match self.lost_writes {
            0 if self.can_lose_writes => "can lose writes".to_owned(),
            0 => "loses no writes".to_owned(),
            lost => format!("loses {}", count(lost, "write")),
        };
        let old = String::from_iter(self.loses_old_data.then_some(", old ones too,"));
        let outage = match self.outage() {
            OutageLength::Ns(0) => "has no outage",
            length @ (OutageLength::Ns(_) | OutageLength::AtLeastNs(_)) => {
                &format!("has an outage of {length}")
            }
            OutageLength::UntilHealed => "leaves the service down until healed",
            OutageLength::UntilRestarted => "leaves the service down until restarted",
            OutageLength::NeverEnds => "leaves the service down to the end",
        };
        format!("{loss}{old} and {outage}")
    }
}
