//! Where a run can come: what happens, in which phase, while what is on its way.
//!
//! Each point has a number, so that a set of them is a row of bits.

use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::{Gate, Role};
use strum::{EnumCount, VariantArray};

/// What all servers together are about.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, EnumCount, VariantArray)]
#[repr(u8)]
pub(crate) enum Phase {
    /// No failover, and as many primaries as at the start.
    #[default]
    Usual,
    /// A primary waits until its target has caught up.
    WaitingForSync,
    /// It has demoted itself, and hands over.
    InProgress,
    /// Nodes or Sentinels ask for votes.
    Election,
    /// No failover, and fewer primaries than at the start.
    TooFewPrimaries,
    /// No failover, and more.
    TooManyPrimaries,
}

/// What is on its way between servers: the most delicate of it.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, EnumCount, VariantArray)]
#[repr(u8)]
pub(crate) enum InFlight {
    /// Nothing of the following.
    #[default]
    Nothing,
    /// A snapshot.
    Snapshot,
    /// A vote, or the request for one.
    Vote,
    /// `+CONTINUE` or `+FULLRESYNC`.
    SyncReply,
    /// `PSYNC … FAILOVER`.
    HandOver,
}

/// Who receives something.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount, VariantArray)]
#[repr(u8)]
pub(crate) enum Receiver {
    Client,
    Primary,
    Replica,
    Sentinel,
}

/// A kind of message.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount, VariantArray)]
#[repr(u8)]
pub(crate) enum Carried {
    /// What an application asks for.
    Command,
    /// Any other request.
    Request,
    ReplConf,
    Psync,
    HandOver,
    /// An answer that is none of the following.
    Answer,
    Redirect,
    Error,
    SyncReply,
    Stream,
    Snapshot,
    /// On the cluster bus.
    Gossip,
    Vote,
    Failed,
    Update,
}

/// What a gate makes of a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount, VariantArray)]
#[repr(u8)]
pub(crate) enum Outcome {
    Redirects,
    Postpones,
    Rejects,
}

/// What a command is for.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount, VariantArray)]
#[repr(u8)]
pub(crate) enum Purpose {
    Reads,
    Writes,
    Otherwise,
}

/// Something that happens.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum Seen {
    /// A node decides about a command: a gate stops it, or none does.
    Decided(Role, Option<(Gate, Outcome)>, Purpose),
    /// A message arrives.
    Arrived(Receiver, Carried),
    /// A fault begins.
    Began(FaultKind),
    /// The phase is another, or what is on its way.
    Changed,
}

const ROLES: [Role; 2] = [Role::Primary, Role::Replica];
/// What can become of a command.
const ENDS: usize = 1 + Gate::COUNT * Outcome::COUNT;
const DECIDED: usize = ROLES.len() * ENDS * Purpose::COUNT;
const ARRIVED: usize = Receiver::COUNT * Carried::COUNT;
/// How many things can happen.
const SEEN: usize = DECIDED + ARRIVED + FaultKind::VARIANTS.len() + 1;
/// How many points there are.
pub(crate) const POINTS: usize = Phase::COUNT * InFlight::COUNT * SEEN;

impl Seen {
    /// Everything that can happen, in the order of numbers.
    pub(crate) fn all() -> impl Iterator<Item = Seen> {
        let gates = Gate::ALL.into_iter().flat_map(|gate| {
            let outcomes = Outcome::VARIANTS.iter();
            outcomes.map(move |outcome| Some((gate, *outcome)))
        });
        let ends: Vec<_> = std::iter::once(None).chain(gates).collect();
        let decided = ROLES.into_iter().flat_map(move |role| {
            let ends = ends.clone().into_iter();
            ends.flat_map(move |end| {
                let purposes = Purpose::VARIANTS.iter();
                purposes.map(move |purpose| Seen::Decided(role, end, *purpose))
            })
        });
        let arrived = Receiver::VARIANTS.iter().flat_map(|receiver| {
            let carried = Carried::VARIANTS.iter();
            carried.map(|carried| Seen::Arrived(*receiver, *carried))
        });
        let began = FaultKind::VARIANTS.iter().map(|kind| Seen::Began(*kind));
        decided.chain(arrived).chain(began).chain([Seen::Changed])
    }

    fn number(self) -> usize {
        match self {
            Seen::Decided(role, end, purpose) => {
                let end = end.map_or(0, |(gate, outcome)| {
                    1 + gate as usize * Outcome::COUNT + outcome as usize
                });
                (role as usize * ENDS + end) * Purpose::COUNT + purpose as usize
            }
            Seen::Arrived(receiver, carried) => {
                DECIDED + receiver as usize * Carried::COUNT + carried as usize
            }
            Seen::Began(kind) => DECIDED + ARRIVED + kind as usize,
            Seen::Changed => SEEN - 1,
        }
    }

    /// The number of the point at which it happens in this phase, with that in flight.
    #[inline]
    pub(crate) fn point(self, phase: Phase, in_flight: InFlight) -> usize {
        (phase as usize * InFlight::COUNT + in_flight as usize) * SEEN + self.number()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_point_has_a_number_of_its_own() {
        let all: Vec<Seen> = Seen::all().collect();
        assert_eq!(all.len(), SEEN);
        let mut number = 0;
        for phase in Phase::VARIANTS {
            for in_flight in InFlight::VARIANTS {
                for seen in &all {
                    assert_eq!(seen.point(*phase, *in_flight), number, "{seen:?}");
                    number += 1;
                }
            }
        }
        assert_eq!(number, POINTS);
    }
}
