//! The figures of a trial.

use derive_more::Display;
use rebound_diagnosis::words::short_span;
use rebound_scenario::results::{Harm, RunHarm, larger_count};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::Value;

/// The longest time without service.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Display)]
#[serde(rename_all = "kebab-case")]
pub enum OutageLength {
    /// It ended by itself after this many nanoseconds.
    #[display("{}", short_span(*_0))]
    Ns(u64),
    /// It lasted this many nanoseconds, but the trial does not show its whole length.
    #[display("at least {}", short_span(*_0))]
    AtLeastNs(u64),
    /// It ended only because the trial ended a partition or a freeze.
    #[display("until the fault ends")]
    UntilHealed,
    /// It ended only because the trial restarted a process or a host.
    #[display("until the fault ends")]
    UntilRestarted,
    /// It lasted until the end of the run.
    #[display("to the end")]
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

/// The harm of a failover to the user's clients: the record of its run, and the figures that only a
/// trial knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(remote = "Self")]
#[schemars(!remote)]
pub struct FailoverFigures {
    /// Its lost writes leave out those of the probes. Its outage is a lower bound unless
    /// `write_outage` and `read_outage` are lengths.
    #[serde(flatten)]
    pub harm: RunHarm,
    /// The longest part of an outage in which a correct client would have been served. Null if a
    /// longer part has an unknown owner.
    pub client_outage_ns: Option<u64>,
    /// False if an outage lasted until the end of the run.
    pub recovered: bool,
    /// Failed calls. Null, which means unknown, unless the program writes `REBOUND_CALLS`.
    pub failed_calls: Option<u64>,
    /// The length of the periods in which the lost writes were acknowledged, in nanoseconds. Unlike
    /// their number, it hardly depends on the load. Missing if it is zero or unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_span_ns: Option<u64>,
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
    /// The redirects after the first of each command that has more than the `bounce` check allows.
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

impl Serialize for FailoverFigures {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        FailoverFigures::serialize(self, serializer)
    }
}

/// Five kinds of file have figures, so they are migrated here and not by each reader.
impl<'de> Deserialize<'de> for FailoverFigures {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut stored = Value::deserialize(deserializer)?;
        rebound_stored::migrations::figures::migrate(&mut stored);

        let mut figures = FailoverFigures::deserialize(stored).map_err(de::Error::custom)?;
        figures.update_worst();
        Ok(figures)
    }
}

impl FailoverFigures {
    /// Returns the figures of a failover with no other harm than this loss and this outage.
    pub fn new(lost_writes: Option<u64>, outage: OutageLength) -> FailoverFigures {
        FailoverFigures {
            harm: RunHarm {
                lost_writes,
                outage_ns: outage.known_ns().unwrap_or(0),
                ..RunHarm::default()
            },
            recovered: outage.ends(),
            write_outage: Some(outage),
            read_outage: Some(outage),
            ..FailoverFigures::default()
        }
    }

    /// Returns the outages of writes and of reads.
    pub fn outages(&self) -> [OutageLength; 2] {
        let longest = OutageLength::observed(self.harm.outage_ns, self.recovered);
        [self.write_outage, self.read_outage].map(|outage| outage.unwrap_or(longest))
    }

    pub fn outage(&self) -> OutageLength {
        let [writes, reads] = self.outages();
        writes.worst(reads)
    }

    /// Returns whether a client was still unserved at the end. An outage also stays open if one of a
    /// program's processes exits in it, but that process no longer waits.
    pub(crate) fn is_unserved_at_end(&self) -> bool {
        !self.recovered && self.outage().needs_repair()
    }

    /// Returns the lost writes to print. A zero is unknown while writes are at risk.
    pub fn settled_lost_writes(&self) -> Option<u64> {
        let is_settled = |lost: &u64| *lost > 0 || self.harm.writes_at_risk == 0;
        self.harm.lost_writes.filter(is_settled)
    }

    /// Returns the lost writes for a ranking, unless they are unknown. A probe's loss counts as one.
    pub fn loss(&self) -> Option<u64> {
        let of_probes = self.probe_lost_writes.then_some(1);
        self.harm.lost_writes.max(of_probes)
    }

    pub fn loses_writes(&self) -> bool {
        self.loss() > Some(0)
    }

    /// Derives the worst kind of harm. A probe's loss is one, as it is in the run.
    pub(crate) fn update_worst(&mut self) {
        self.harm.update_worst();
        if self.probe_lost_writes {
            self.harm.worst = Some(Harm::LostData);
        }
    }

    /// Returns the worse value of each figure.
    pub fn worst(mut self, other: &FailoverFigures) -> FailoverFigures {
        let longer = |own: Option<OutageLength>, other: Option<_>| Some(own?.worst(other?));
        self.harm.merge(&other.harm);

        let mut worst = FailoverFigures {
            harm: self.harm,
            client_outage_ns: larger_count(self.client_outage_ns, other.client_outage_ns),
            recovered: self.recovered && other.recovered,
            failed_calls: larger_count(self.failed_calls, other.failed_calls),
            lost_span_ns: self.lost_span_ns.max(other.lost_span_ns),
            lost_messages: self.lost_messages.max(other.lost_messages),
            unanswered_requests: self.unanswered_requests.max(other.unanswered_requests),
            duplicates: larger_count(self.duplicates, other.duplicates),
            bounces: self.bounces.max(other.bounces),
            write_outage: longer(self.write_outage, other.write_outage),
            read_outage: longer(self.read_outage, other.read_outage),
            loses_old_data: self.loses_old_data || other.loses_old_data,
            probe_lost_writes: self.probe_lost_writes || other.probe_lost_writes,
            probe_needs_repair: self.probe_needs_repair || other.probe_needs_repair,
        };
        worst.update_worst();
        worst
    }

    /// Returns the worst value of each figure, unless `all` is empty.
    pub fn worst_of<'a>(all: impl IntoIterator<Item = &'a FailoverFigures>) -> Option<Self> {
        let mut all = all.into_iter();
        let first = all.next()?.clone();
        Some(all.fold(first, FailoverFigures::worst))
    }
}
