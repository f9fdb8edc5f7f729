//! The figures of a drill as `rebound.init/1` has them, and the comparison of two answers.

use rebound_advice::rule;
use rebound_sim::results::Margin;
use rebound_trial::figures::{FailoverFigures, OutageLength};
use rebound_trial::measure::MeasuredTrial;
use rebound_view::short_span;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
    /// The length of the periods in which the lost writes were acknowledged, in nanoseconds. Unlike
    /// their number, it hardly depends on the load. Missing if it is zero or unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_span_ns: Option<u64>,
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
            lost_span_ns: None,
            can_lose_writes: figures.probe_lost_writes || figures.lost_writes > Some(0),
            loses_old_data: figures.loses_old_data,
            measured: figures,
        }
    }
}

impl DrillHarm {
    pub(crate) fn of_trial(measured: &MeasuredTrial) -> DrillHarm {
        let spans = measured.runs.iter().map(|run| run.extent.lost_span.0);
        let mut spans = spans.filter(|span| *span > 0);

        // Like the count, this leaves out a longer run that only measures its own fault.
        let lost_span_ns = if measured.figures.outage().ends_with_fault() {
            spans.next()
        } else {
            spans.max()
        };
        DrillHarm {
            lost_span_ns,
            ..measured.figures.into()
        }
    }

    /// Returns the worse value of each figure.
    pub(crate) fn worst(self, other: DrillHarm) -> DrillHarm {
        DrillHarm {
            lost_span_ns: self.lost_span_ns.max(other.lost_span_ns),
            ..self.measured.worst(other.measured).into()
        }
    }

    pub fn loses_writes(self) -> bool {
        self.loss() > Some(0)
    }

    /// Returns the time that the lost writes cover, no more precisely than it is measured.
    pub fn lost_time(self) -> Option<String> {
        let nanos = self.lost_span_ns?;
        if nanos < SECOND {
            return Some("under 1s".to_owned());
        }
        Some(short_span((nanos + SECOND / 2) / SECOND * SECOND))
    }

    pub fn outage(self) -> OutageLength {
        self.measured.outage()
    }

    /// Returns the lost writes for a ranking, unless they are unknown. A probe's loss counts as one.
    pub fn loss(self) -> Option<u64> {
        rule::loss(self.measured)
    }

    /// Returns whether its outage is shorter by more than timing explains.
    pub fn recovers_clearly_before(self, other: DrillHarm) -> bool {
        match (self.outage(), other.outage().known_ns()) {
            (OutageLength::Ns(length), Some(other)) => {
                Margin::OUTAGE_OF_DRILLS.is_worse(other, length)
            }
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

    /// Returns the loss as the predicate of a sentence whose subject is the drill.
    pub(crate) fn describe_loss(self) -> String {
        match (self.loss(), self.lost_time()) {
            _ if self.measured.loses_old_data => "loses old data".to_owned(),
            (None, _) => "may or may not lose writes".to_owned(),
            (Some(0), _) if self.measured.writes_at_risk > 0 => "leaves writes at risk".to_owned(),
            (Some(0), _) => "loses no writes".to_owned(),
            (Some(_), Some(time)) => format!("loses {time} of writes"),
            (Some(_), None) => "loses writes".to_owned(),
        }
    }

    /// Returns the outage as such a predicate.
    pub(crate) fn describe_outage(self) -> String {
        let outage = match self.outage() {
            OutageLength::Ns(0) => "has no outage",
            OutageLength::AtLeastNs(0) => "may or may not have an outage",
            length @ (OutageLength::Ns(_) | OutageLength::AtLeastNs(_)) => {
                &format!("has an outage of {length}")
            }
            OutageLength::UntilHealed => "leaves the service down until the network heals",
            OutageLength::UntilRestarted => "leaves the service down until the failed node returns",
            OutageLength::NeverEnds => "leaves the service down to the end",
        };
        outage.to_owned()
    }

    /// Returns both predicates.
    pub fn describe(self) -> String {
        let loss = self.describe_loss();
        let outage = self.describe_outage();

        // The harm comes before the reassurance.
        if self.loss() == Some(0) && self.measured.writes_at_risk == 0 {
            return format!("{outage} and {loss}");
        }
        format!("{loss} and {outage}")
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
