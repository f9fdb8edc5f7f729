//! Scheduled events, and their packed form in the queue.
//!
//! An enum of this size is written to memory in pieces and read back in other pieces, which stalls
//! store forwarding on every event. Two plain words travel in registers.

use rebound_client::ClientId;
use rebound_net::{ConnId, ConnectionSide, HostId, NetEvent};
use rebound_server::sentinel::SentinelId;
use rebound_server::valkey::NodeId;

/// An event that the world has scheduled.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Event {
    /// An event of the network.
    Net(NetEvent),
    /// A server's timer fires, or its turn ends with input waiting.
    NodeWake(NodeId),
    /// A client's timer fires.
    ClientWake(ClientId),
    /// A client starts.
    ClientStart(ClientId),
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
}

/// An [`Event`] in two words.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) struct PackedEvent {
    tag: EventTag,
    payload: u64,
}

/// The variant of an [`Event`], widened to a word.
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

impl From<Event> for PackedEvent {
    #[inline]
    fn from(event: Event) -> PackedEvent {
        let (tag, payload) = match event {
            Event::Net(event) => return event.into(),
            Event::NodeWake(node) => (EventTag::NodeWake, u64::from(node.0)),
            Event::ClientWake(client) => (EventTag::ClientWake, u64::from(client.0)),
            Event::ClientStart(client) => (EventTag::ClientStart, u64::from(client.0)),
            Event::SentinelWake(sentinel, process) => {
                (EventTag::SentinelWake, process_of(sentinel, process))
            }
            Event::SentinelReady(sentinel, process) => {
                (EventTag::SentinelReady, process_of(sentinel, process))
            }
            Event::SentinelBoot(sentinel) => (EventTag::SentinelBoot, u64::from(sentinel.0)),
            Event::Timeline(item) => (EventTag::Timeline, u64::from(item)),
            Event::Fault(fault) => (EventTag::Fault, u64::from(fault)),
            Event::FaultOver(fault) => (EventTag::FaultOver, u64::from(fault)),
            Event::RealWake(host) => (EventTag::RealWake, u64::from(host.0)),
            Event::Boot(node) => (EventTag::Boot, u64::from(node.0)),
        };
        PackedEvent { tag, payload }
    }
}

/// Packs a Sentinel and the generation of its process.
fn process_of(sentinel: SentinelId, process: u16) -> u64 {
    u64::from(sentinel.0) << 16 | u64::from(process)
}

impl PackedEvent {
    #[inline]
    pub(super) fn unpack(self) -> Event {
        let small = self.payload as u16;
        let conn = ConnId {
            index: self.payload as u32,
            generation: (self.payload >> 32) as u32,
        };
        match self.tag {
            EventTag::ArrivesAtInitiator => {
                Event::Net(NetEvent::Arrives(conn, ConnectionSide::Initiator))
            }
            EventTag::ArrivesAtAcceptor => {
                Event::Net(NetEvent::Arrives(conn, ConnectionSide::Acceptor))
            }
            EventTag::InitiatorsRetriesOver => {
                Event::Net(NetEvent::RetriesOver(conn, ConnectionSide::Initiator))
            }
            EventTag::AcceptorsRetriesOver => {
                Event::Net(NetEvent::RetriesOver(conn, ConnectionSide::Acceptor))
            }
            EventTag::SynArrives => Event::Net(NetEvent::SynArrives(conn)),
            EventTag::SynAnswered => Event::Net(NetEvent::SynAnswered(conn)),
            EventTag::SynGivenUp => Event::Net(NetEvent::SynGivenUp(conn)),
            EventTag::NodeWake => Event::NodeWake(NodeId(small)),
            EventTag::ClientWake => Event::ClientWake(ClientId(self.payload as u32)),
            EventTag::ClientStart => Event::ClientStart(ClientId(self.payload as u32)),
            EventTag::Timeline => Event::Timeline(small),
            EventTag::Fault => Event::Fault(small),
            EventTag::FaultOver => Event::FaultOver(small),
            EventTag::RealWake => Event::RealWake(HostId(self.payload as u32)),
            EventTag::Boot => Event::Boot(NodeId(small)),
            EventTag::SentinelWake => {
                Event::SentinelWake(SentinelId((self.payload >> 16) as u8), small)
            }
            EventTag::SentinelReady => {
                Event::SentinelReady(SentinelId((self.payload >> 16) as u8), small)
            }
            EventTag::SentinelBoot => Event::SentinelBoot(SentinelId(small as u8)),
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
            Event::Net(NetEvent::SynArrives(conn)),
            Event::Net(NetEvent::SynAnswered(conn)),
            Event::Net(NetEvent::SynGivenUp(conn)),
            Event::NodeWake(NodeId(u16::MAX)),
            Event::ClientWake(ClientId(u32::MAX)),
            Event::ClientStart(ClientId(u32::MAX)),
            Event::Timeline(u16::MAX),
            Event::Fault(u16::MAX),
            Event::FaultOver(u16::MAX),
            Event::Boot(NodeId(u16::MAX)),
            Event::SentinelWake(SentinelId(u8::MAX), u16::MAX),
            Event::SentinelReady(SentinelId(0), 1),
            Event::SentinelBoot(SentinelId(u8::MAX)),
        ];
        for side in [ConnectionSide::Initiator, ConnectionSide::Acceptor] {
            events.push(Event::Net(NetEvent::Arrives(conn, side)));
            events.push(Event::Net(NetEvent::RetriesOver(conn, side)));
        }
        for event in events {
            assert_eq!(PackedEvent::from(event).unpack(), event);
        }
    }
}
