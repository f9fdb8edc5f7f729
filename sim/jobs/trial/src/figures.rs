//! The figures of a trial.

use std::fmt;

use rebound_diagnosis::words::short_span;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The longest time without service.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "DrillOutage", rename_all = "kebab-case")]
pub enum OutageLength {
    /// It ended by itself after this many nanoseconds.
    Ns(u64),
    /// It lasted this many nanoseconds, but the trial does not show its whole length.
    AtLeastNs(u64),
    /// It ended only because the trial ended a partition or a freeze.
    UntilHealed,
    /// It ended only because the trial restarted a process or a host.
    UntilRestarted,
    /// It lasted until the end of the run.
    NeverEnds,
}

impl OutageLength {
    /// Returns a length, which is a lower bound unless the run shows the whole outage.
    pub(crate) fn observed(nanos: u64, is_whole: bool) -> OutageLength {
        if is_whole {
            Self::Ns(nanos)
        } else {
            Self::AtLeastNs(nanos)
        }
    }

    /// Returns a key by which a more severe outage is greater.
    pub fn severity(self) -> (u64, u8) {
        match self {
            Self::Ns(nanos) => (nanos, 0),
            Self::AtLeastNs(nanos) => (nanos, 1),
            Self::UntilHealed => (u64::MAX, 2),
            Self::UntilRestarted => (u64::MAX, 3),
            Self::NeverEnds => (u64::MAX, 4),
        }
    }

    /// Returns the longer of two outages. If either is a lower bound, so is the result.
    pub fn worst(self, other: Self) -> Self {
        match std::cmp::max_by_key(self, other, |length| length.severity()) {
            Self::Ns(nanos) if !(self.ends() && other.ends()) => Self::AtLeastNs(nanos),
            longer @ (Self::Ns(_)
            | Self::AtLeastNs(_)
            | Self::UntilHealed
            | Self::UntilRestarted
            | Self::NeverEnds) => longer,
        }
    }

    /// Returns the time for which it is known to last, or `None` if it lasts until a repair.
    pub fn known_ns(self) -> Option<u64> {
        Some(self.severity().0).filter(|nanos| *nanos < u64::MAX)
    }

    pub fn needs_repair(self) -> bool {
        self.known_ns().is_none()
    }

    pub fn ends(self) -> bool {
        matches!(self, Self::Ns(_))
    }

    pub fn ends_with_fault(self) -> bool {
        matches!(self, Self::UntilHealed | Self::UntilRestarted)
    }
}

/// Formats it as the words that follow "The outage lasted".
impl fmt::Display for OutageLength {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Ns(nanos) => f.write_str(&short_span(nanos)),
            Self::AtLeastNs(nanos) => write!(f, "at least {}", short_span(nanos)),
            Self::UntilHealed | Self::UntilRestarted => f.write_str("until the fault ends"),
            Self::NeverEnds => f.write_str("to the end"),
        }
    }
}

/// The harm of a failover to the user's clients, whoever caused it.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FailoverFigures {
    /// The longest outage. It is a lower bound unless `write_outage` and `read_outage` are lengths.
    pub outage_ns: u64,
    /// The longest part of an outage in which a correct client would have been served. Null if a
    /// longer part has an unknown owner.
    pub client_outage_ns: Option<u64>,
    /// False if an outage lasted until the end of the run.
    pub recovered: bool,
    /// Failed calls. Null, which means unknown, unless the program writes `REBOUND_CALLS`.
    pub failed_calls: Option<u64>,
    /// Acknowledged writes that were lost. Null if the run could not be judged for that.
    pub lost_writes: Option<u64>,
    /// Further acknowledged writes that may be lost once the roles settle, so that `lost_writes` is
    /// not final. Missing if there are none.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub writes_at_risk: u64,
    /// Published messages that a subscriber did not receive. Missing if none was seen to be lost.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub lost_messages: u64,
    /// Requests that never got a reply, although their client was served again on another
    /// connection. Missing if there were none.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unanswered_requests: u64,
    /// Resends that changed the data again or misled their caller. Null if the traffic does not
    /// show it.
    pub duplicates: Option<u64>,
    /// Redirects back to a node that had already redirected the command.
    pub bounces: u64,
    /// The worst client's outage of writes. The results of release `4180439` lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_outage: Option<OutageLength>,
    /// The same for reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_outage: Option<OutageLength>,
    /// True if writes from long before the failover were lost.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub loses_old_data: bool,
    /// True if a probe lost writes. Those are not in `lost_writes`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub probe_lost_writes: bool,
    /// True if a probe's outage did not end by itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub probe_needs_repair: bool,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl FailoverFigures {
    /// Returns the outages of writes and of reads.
    pub fn outages(self) -> [OutageLength; 2] {
        let longest = OutageLength::observed(self.outage_ns, self.recovered);
        [self.write_outage, self.read_outage].map(|outage| outage.unwrap_or(longest))
    }

    pub fn outage(self) -> OutageLength {
        let [writes, reads] = self.outages();
        writes.worst(reads)
    }

    /// Returns whether a client was still unserved at the end. An outage also stays open if one of a
    /// program's processes exits in it, but that process no longer waits.
    pub fn is_unserved_at_end(self) -> bool {
        !self.recovered && self.outage().needs_repair()
    }

    /// Returns the lost writes to print. A zero is unknown while writes are at risk.
    pub fn settled_lost_writes(self) -> Option<u64> {
        self.lost_writes
            .filter(|lost| *lost > 0 || self.writes_at_risk == 0)
    }

    /// Returns the worse value of each figure.
    pub fn worst(self, other: FailoverFigures) -> FailoverFigures {
        // Zero in one run says nothing about a run whose figure is unknown.
        let larger =
            |own: Option<u64>, other| own.max(other).filter(|most| *most > 0 || own == other);
        let longer = |own: Option<OutageLength>, other: Option<_>| Some(own?.worst(other?));
        FailoverFigures {
            outage_ns: self.outage_ns.max(other.outage_ns),
            client_outage_ns: larger(self.client_outage_ns, other.client_outage_ns),
            recovered: self.recovered && other.recovered,
            failed_calls: larger(self.failed_calls, other.failed_calls),
            lost_writes: larger(self.lost_writes, other.lost_writes),
            writes_at_risk: self.writes_at_risk.max(other.writes_at_risk),
            lost_messages: self.lost_messages.max(other.lost_messages),
            unanswered_requests: self.unanswered_requests.max(other.unanswered_requests),
            duplicates: larger(self.duplicates, other.duplicates),
            bounces: self.bounces.max(other.bounces),
            write_outage: longer(self.write_outage, other.write_outage),
            read_outage: longer(self.read_outage, other.read_outage),
            loses_old_data: self.loses_old_data || other.loses_old_data,
            probe_lost_writes: self.probe_lost_writes || other.probe_lost_writes,
            probe_needs_repair: self.probe_needs_repair || other.probe_needs_repair,
        }
    }
}
