//! Coverage points of a fault search (event, failover phase, message in flight), and their
//! numbering.

use itertools::iproduct;
use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::{Gate, Role};
use strum::{EnumCount, VariantArray};

/// The failover phase of the whole deployment.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, EnumCount, VariantArray)]
#[repr(u8)]
pub enum CoveragePhase {
    /// No failover, and as many primaries as at the start.
    #[default]
    Usual,
    /// A primary waits for its target to catch up.
    WaitingForSync,
    /// A primary has demoted itself and is handing over.
    InProgress,
    /// Nodes or Sentinels ask for votes.
    Election,
    /// No failover, and fewer primaries than at the start.
    TooFewPrimaries,
    /// No failover, and more primaries than at the start.
    TooManyPrimaries,
}

/// The most failover-critical message in flight between servers, in ascending order of priority.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, EnumCount, VariantArray)]
#[repr(u8)]
pub enum InFlightMessageKind {
    /// None of the following.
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

/// The role of a message's receiver.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount, VariantArray)]
#[repr(u8)]
pub enum ReceiverRole {
    Client,
    Primary,
    Replica,
    Sentinel,
}

/// A kind of message.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount, VariantArray)]
#[repr(u8)]
pub enum CoverageMessage {
    /// An application's command.
    Command,
    /// Any other request.
    Request,
    ReplConf,
    Psync,
    HandOver,
    /// A reply that has no variant of its own.
    Answer,
    Redirect,
    Error,
    SyncReply,
    Stream,
    Snapshot,
    /// This variant and the following ones are cluster bus messages.
    Gossip,
    Vote,
    Failed,
    Update,
}

/// The action of a gate that stops a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount, VariantArray)]
#[repr(u8)]
pub enum CommandRefusalKind {
    Redirects,
    Postpones,
    Rejects,
}

/// The access class of a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount, VariantArray)]
#[repr(u8)]
pub enum CommandReadWriteKind {
    Reads,
    Writes,
    Otherwise,
}

/// A kind of event.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum CoverageEventKind {
    /// A node handles a command, which a gate may stop.
    Decided(
        Role,
        Option<(Gate, CommandRefusalKind)>,
        CommandReadWriteKind,
    ),
    /// A message arrives.
    Arrived(ReceiverRole, CoverageMessage),
    /// A fault begins.
    Began(FaultKind),
    /// The phase or the message in flight changes.
    Changed,
}

/// The index of a coverage point.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CoveragePoint(pub(super) usize);

const ROLES: [Role; 2] = [Role::Primary, Role::Replica];
/// The number of gate results, including a pass.
const GATE_RESULTS: usize = 1 + Gate::COUNT * CommandRefusalKind::COUNT;
const DECIDED: usize = ROLES.len() * GATE_RESULTS * CommandReadWriteKind::COUNT;
const ARRIVED: usize = ReceiverRole::COUNT * CoverageMessage::COUNT;
/// The number of kinds of event.
const EVENT_KINDS: usize = DECIDED + ARRIVED + FaultKind::VARIANTS.len() + 1;
/// The number of coverage points.
pub(crate) const POINTS: usize = CoveragePhase::COUNT * InFlightMessageKind::COUNT * EVENT_KINDS;

impl CoverageEventKind {
    /// Returns all kinds of event, in the order of their numbers.
    pub fn all() -> impl Iterator<Item = CoverageEventKind> {
        let refusals = iproduct!(Gate::ALL, CommandRefusalKind::VARIANTS.iter().copied());
        let ends = std::iter::once(None).chain(refusals.map(Some));
        let decided = iproduct!(ROLES, ends, CommandReadWriteKind::VARIANTS)
            .map(|(role, end, purpose)| CoverageEventKind::Decided(role, end, *purpose));
        let arrived = iproduct!(ReceiverRole::VARIANTS, CoverageMessage::VARIANTS)
            .map(|(receiver, message)| CoverageEventKind::Arrived(*receiver, *message));
        let began = FaultKind::VARIANTS
            .iter()
            .map(|kind| CoverageEventKind::Began(*kind));
        decided
            .chain(arrived)
            .chain(began)
            .chain([CoverageEventKind::Changed])
    }

    fn number(self) -> usize {
        match self {
            CoverageEventKind::Decided(role, end, purpose) => {
                let end = end.map_or(0, |(gate, outcome)| {
                    1 + gate as usize * CommandRefusalKind::COUNT + outcome as usize
                });
                (role as usize * GATE_RESULTS + end) * CommandReadWriteKind::COUNT
                    + purpose as usize
            }
            CoverageEventKind::Arrived(receiver, message_class) => {
                DECIDED + receiver as usize * CoverageMessage::COUNT + message_class as usize
            }
            CoverageEventKind::Began(kind) => DECIDED + ARRIVED + kind as usize,
            CoverageEventKind::Changed => EVENT_KINDS - 1,
        }
    }

    /// Returns the point for this event, phase and message in flight.
    #[inline]
    pub fn point(self, phase: CoveragePhase, in_flight: InFlightMessageKind) -> CoveragePoint {
        let state = phase as usize * InFlightMessageKind::COUNT + in_flight as usize;
        CoveragePoint(state * EVENT_KINDS + self.number())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_point_has_a_number_of_its_own() {
        let all: Vec<CoverageEventKind> = CoverageEventKind::all().collect();
        assert_eq!(all.len(), EVENT_KINDS);
        let mut number = 0;
        for phase in CoveragePhase::VARIANTS {
            for in_flight in InFlightMessageKind::VARIANTS {
                for event_kind in &all {
                    assert_eq!(
                        event_kind.point(*phase, *in_flight).0,
                        number,
                        "{event_kind:?}"
                    );
                    number += 1;
                }
            }
        }
        assert_eq!(number, POINTS);
    }
}
