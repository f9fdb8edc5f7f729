//! Scheduled events, and their packed form in the queue.
//!
//! An enum of this size is written to memory in pieces and read back in other pieces, which stalls
//! store forwarding on every event. Two plain words travel in registers.

use crate::real::reshard::ReshardingId;
use rebound_client::ClientId;
use rebound_net::{ConnId, ConnectionSide, HostId, NetEvent};
use rebound_server::sentinel::SentinelId;
use rebound_server::valkey::NodeId;

/// An event that the world has scheduled.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum ScheduledEvent {
    /// An event of the network.
    Net(NetEvent),
    /// A server's timer fires, or its turn ends with input waiting.
    NodeWake(NodeId),
    /// A client's timer fires.
    ClientWake(ClientId),
    /// A client starts.
    ClientStart(ClientId),
    /// A client looks up its DNS name again.
    ClientLookup(ClientId),
    /// The timer of a Sentinel fires. The number is the generation of its process.
    SentinelWake(SentinelId, u16),
    /// A Sentinel's disk write completes.
    SentinelReady(SentinelId, u16),
    /// A Sentinel restarts.
    SentinelBoot(SentinelId),
    /// The timeline step at this index is due.
    Timeline(u16),
    /// The random fault at this index begins.
    Fault(u16),
    /// The active fault at this index ends.
    FaultOver(u16),
    /// A node finishes booting.
    Boot(NodeId),
    /// The next turn of the real process at a host.
    RealWake(HostId),
    /// The timeline step at this index checks the state that it waits for.
    Probe(u16),
    /// The grace period of the termination at this index ends.
    GraceOver(u16),
    /// A proxy checks the backend at this index.
    HealthCheck(u32),
    /// The run's controller checks the states that it waits for.
    ControlTick,
    /// A resharding sends its next command.
    Reshard(ReshardingId),
    /// The `MIGRATE` of a resharding has had the time that it usually needs.
    MigrateDue(ReshardingId),
    /// The replicas have had their time for an instant first handshake.
    HandshakesOver,
}

/// A [`ScheduledEvent`] in two words.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) struct PackedEvent {
    tag: EventTag,
    payload: u64,
}

/// The variant of a [`ScheduledEvent`], widened to a word.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u64)]
enum EventTag {
    ArrivesAtInitiator,
    ArrivesAtAcceptor,
    InitiatorsRetriesOver,
    AcceptorsRetriesOver,
    SynArrives,
    SynAnswered,
    SynGivenUp,
    NodeWake,
    ClientWake,
    ClientStart,
    Timeline,
    Fault,
    FaultOver,
    Boot,
    SentinelWake,
    SentinelBoot,
    SentinelReady,
    RealWake,
    Probe,
    GraceOver,
    HealthCheck,
    ControlTick,
    ClientLookup,
    Reshard,
    HandshakesOver,
    MigrateDue,
}

impl From<NetEvent> for PackedEvent {
    #[inline]
    fn from(event: NetEvent) -> PackedEvent {
        let (tag, conn) = match event {
            NetEvent::Arrives(conn, ConnectionSide::Initiator) => {
                (EventTag::ArrivesAtInitiator, conn)
            }
            NetEvent::Arrives(conn, ConnectionSide::Acceptor) => {
                (EventTag::ArrivesAtAcceptor, conn)
            }
            NetEvent::RetriesOver(conn, ConnectionSide::Initiator) => {
                (EventTag::InitiatorsRetriesOver, conn)
            }
            NetEvent::RetriesOver(conn, ConnectionSide::Acceptor) => {
                (EventTag::AcceptorsRetriesOver, conn)
            }
            NetEvent::SynArrives(conn) => (EventTag::SynArrives, conn),
            NetEvent::SynAnswered(conn) => (EventTag::SynAnswered, conn),
            NetEvent::SynGivenUp(conn) => (EventTag::SynGivenUp, conn),
        };
        let payload = u64::from(conn.index) | u64::from(conn.generation) << 32;
        PackedEvent { tag, payload }
    }
}

impl From<ScheduledEvent> for PackedEvent {
    #[inline(always)]
    fn from(event: ScheduledEvent) -> PackedEvent {
        let (tag, payload) = match event {
            ScheduledEvent::Net(event) => return event.into(),
            ScheduledEvent::NodeWake(node) => (EventTag::NodeWake, u64::from(node.0)),
            ScheduledEvent::ClientWake(client) => (EventTag::ClientWake, u64::from(client.0)),
            ScheduledEvent::ClientStart(client) => (EventTag::ClientStart, u64::from(client.0)),
            ScheduledEvent::ClientLookup(client) => (EventTag::ClientLookup, u64::from(client.0)),
            ScheduledEvent::SentinelWake(sentinel, process) => (
                EventTag::SentinelWake,
                pack_sentinel_process(sentinel, process),
            ),
            ScheduledEvent::SentinelReady(sentinel, process) => (
                EventTag::SentinelReady,
                pack_sentinel_process(sentinel, process),
            ),
            ScheduledEvent::SentinelBoot(sentinel) => {
                (EventTag::SentinelBoot, u64::from(sentinel.0))
            }
            ScheduledEvent::Timeline(item) => (EventTag::Timeline, u64::from(item)),
            ScheduledEvent::Probe(item) => (EventTag::Probe, u64::from(item)),
            ScheduledEvent::GraceOver(index) => (EventTag::GraceOver, u64::from(index)),
            ScheduledEvent::HealthCheck(index) => (EventTag::HealthCheck, u64::from(index)),
            ScheduledEvent::Reshard(id) => (EventTag::Reshard, u64::from(id.0)),
            ScheduledEvent::MigrateDue(id) => (EventTag::MigrateDue, u64::from(id.0)),
            ScheduledEvent::HandshakesOver => (EventTag::HandshakesOver, 0),
            ScheduledEvent::ControlTick => (EventTag::ControlTick, 0),
            ScheduledEvent::Fault(fault) => (EventTag::Fault, u64::from(fault)),
            ScheduledEvent::FaultOver(fault) => (EventTag::FaultOver, u64::from(fault)),
            ScheduledEvent::RealWake(host) => (EventTag::RealWake, u64::from(host.0)),
            ScheduledEvent::Boot(node) => (EventTag::Boot, u64::from(node.0)),
        };
        PackedEvent { tag, payload }
    }
}

/// Packs a Sentinel and the generation of its process.
fn pack_sentinel_process(sentinel: SentinelId, process: u16) -> u64 {
    u64::from(sentinel.0) << 16 | u64::from(process)
}

impl PackedEvent {
    #[inline]
    pub(super) fn unpack(self) -> ScheduledEvent {
        let small = self.payload as u16;
        let conn = ConnId {
            index: self.payload as u32,
            generation: (self.payload >> 32) as u32,
        };
        match self.tag {
            EventTag::ArrivesAtInitiator => {
                ScheduledEvent::Net(NetEvent::Arrives(conn, ConnectionSide::Initiator))
            }
            EventTag::ArrivesAtAcceptor => {
                ScheduledEvent::Net(NetEvent::Arrives(conn, ConnectionSide::Acceptor))
            }
            EventTag::InitiatorsRetriesOver => {
                ScheduledEvent::Net(NetEvent::RetriesOver(conn, ConnectionSide::Initiator))
            }
            EventTag::AcceptorsRetriesOver => {
                ScheduledEvent::Net(NetEvent::RetriesOver(conn, ConnectionSide::Acceptor))
            }
            EventTag::SynArrives => ScheduledEvent::Net(NetEvent::SynArrives(conn)),
            EventTag::SynAnswered => ScheduledEvent::Net(NetEvent::SynAnswered(conn)),
            EventTag::SynGivenUp => ScheduledEvent::Net(NetEvent::SynGivenUp(conn)),
            EventTag::NodeWake => ScheduledEvent::NodeWake(NodeId(small)),
            EventTag::ClientWake => ScheduledEvent::ClientWake(ClientId(self.payload as u32)),
            EventTag::ClientStart => ScheduledEvent::ClientStart(ClientId(self.payload as u32)),
            EventTag::ClientLookup => ScheduledEvent::ClientLookup(ClientId(self.payload as u32)),
            EventTag::Timeline => ScheduledEvent::Timeline(small),
            EventTag::Probe => ScheduledEvent::Probe(small),
            EventTag::GraceOver => ScheduledEvent::GraceOver(small),
            EventTag::Reshard => ScheduledEvent::Reshard(ReshardingId(small)),
            EventTag::MigrateDue => ScheduledEvent::MigrateDue(ReshardingId(small)),
            EventTag::HandshakesOver => ScheduledEvent::HandshakesOver,
            EventTag::ControlTick => ScheduledEvent::ControlTick,
            EventTag::HealthCheck => ScheduledEvent::HealthCheck(self.payload as u32),
            EventTag::Fault => ScheduledEvent::Fault(small),
            EventTag::FaultOver => ScheduledEvent::FaultOver(small),
            EventTag::RealWake => ScheduledEvent::RealWake(HostId(self.payload as u32)),
            EventTag::Boot => ScheduledEvent::Boot(NodeId(small)),
            EventTag::SentinelWake => {
                ScheduledEvent::SentinelWake(SentinelId((self.payload >> 16) as u8), small)
            }
            EventTag::SentinelReady => {
                ScheduledEvent::SentinelReady(SentinelId((self.payload >> 16) as u8), small)
            }
            EventTag::SentinelBoot => ScheduledEvent::SentinelBoot(SentinelId(small as u8)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_survive_packing() {
        let conn = ConnId {
            index: 0x8000_0001,
            generation: u32::MAX,
        };
        let mut events = vec![
            ScheduledEvent::Net(NetEvent::SynArrives(conn)),
            ScheduledEvent::Net(NetEvent::SynAnswered(conn)),
            ScheduledEvent::Net(NetEvent::SynGivenUp(conn)),
            ScheduledEvent::NodeWake(NodeId(u16::MAX)),
            ScheduledEvent::ClientWake(ClientId(u32::MAX)),
            ScheduledEvent::ClientStart(ClientId(u32::MAX)),
            ScheduledEvent::ClientLookup(ClientId(u32::MAX)),
            ScheduledEvent::Timeline(u16::MAX),
            ScheduledEvent::Fault(u16::MAX),
            ScheduledEvent::Probe(u16::MAX),
            ScheduledEvent::GraceOver(u16::MAX),
            ScheduledEvent::Reshard(ReshardingId(u16::MAX)),
            ScheduledEvent::MigrateDue(ReshardingId(u16::MAX)),
            ScheduledEvent::FaultOver(u16::MAX),
            ScheduledEvent::Boot(NodeId(u16::MAX)),
            ScheduledEvent::SentinelWake(SentinelId(u8::MAX), u16::MAX),
            ScheduledEvent::SentinelReady(SentinelId(0), 1),
            ScheduledEvent::SentinelBoot(SentinelId(u8::MAX)),
        ];
        for side in [ConnectionSide::Initiator, ConnectionSide::Acceptor] {
            events.push(ScheduledEvent::Net(NetEvent::Arrives(conn, side)));
            events.push(ScheduledEvent::Net(NetEvent::RetriesOver(conn, side)));
        }
        for event in events {
            assert_eq!(PackedEvent::from(event).unpack(), event);
        }
    }
}
