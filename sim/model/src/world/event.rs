//! Scheduled events, and their packed form in the queue.
//!
//! An enum of this size is written to memory in pieces and read back in other pieces, which stalls
//! store forwarding on every event. Two plain words travel in registers.

use rebound_client::ClientId;
use rebound_net::{ConnId, HostId, NetEvent, Side};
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
pub(crate) struct Packed {
    what: What,
    whom: u64,
}

/// The variant of an [`Event`], widened to a word.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u64)]
enum What {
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

impl From<NetEvent> for Packed {
    #[inline(always)]
    fn from(event: NetEvent) -> Packed {
        let (what, conn) = match event {
            NetEvent::Arrives(conn, Side::Initiator) => (What::ArrivesAtInitiator, conn),
            NetEvent::Arrives(conn, Side::Acceptor) => (What::ArrivesAtAcceptor, conn),
            NetEvent::RetriesOver(conn, Side::Initiator) => (What::InitiatorsRetriesOver, conn),
            NetEvent::RetriesOver(conn, Side::Acceptor) => (What::AcceptorsRetriesOver, conn),
            NetEvent::SynArrives(conn) => (What::SynArrives, conn),
            NetEvent::SynAnswered(conn) => (What::SynAnswered, conn),
            NetEvent::SynGivenUp(conn) => (What::SynGivenUp, conn),
        };
        let whom = u64::from(conn.index) | u64::from(conn.generation) << 32;
        Packed { what, whom }
    }
}

impl From<Event> for Packed {
    #[inline(always)]
    fn from(event: Event) -> Packed {
        let (what, whom) = match event {
            Event::Net(event) => return event.into(),
            Event::NodeWake(node) => (What::NodeWake, u64::from(node.0)),
            Event::ClientWake(client) => (What::ClientWake, u64::from(client.0)),
            Event::ClientStart(client) => (What::ClientStart, u64::from(client.0)),
            Event::SentinelWake(sentinel, process) => {
                (What::SentinelWake, process_of(sentinel, process))
            }
            Event::SentinelReady(sentinel, process) => {
                (What::SentinelReady, process_of(sentinel, process))
            }
            Event::SentinelBoot(sentinel) => (What::SentinelBoot, u64::from(sentinel.0)),
            Event::Timeline(item) => (What::Timeline, u64::from(item)),
            Event::Fault(fault) => (What::Fault, u64::from(fault)),
            Event::FaultOver(fault) => (What::FaultOver, u64::from(fault)),
            Event::RealWake(host) => (What::RealWake, u64::from(host.0)),
            Event::Boot(node) => (What::Boot, u64::from(node.0)),
        };
        Packed { what, whom }
    }
}

/// Packs a Sentinel and the generation of its process.
fn process_of(sentinel: SentinelId, process: u16) -> u64 {
    u64::from(sentinel.0) << 16 | u64::from(process)
}

impl Packed {
    #[inline(always)]
    pub(super) fn unpack(self) -> Event {
        let small = self.whom as u16;
        let conn = ConnId {
            index: self.whom as u32,
            generation: (self.whom >> 32) as u32,
        };
        match self.what {
            What::ArrivesAtInitiator => Event::Net(NetEvent::Arrives(conn, Side::Initiator)),
            What::ArrivesAtAcceptor => Event::Net(NetEvent::Arrives(conn, Side::Acceptor)),
            What::InitiatorsRetriesOver => Event::Net(NetEvent::RetriesOver(conn, Side::Initiator)),
            What::AcceptorsRetriesOver => Event::Net(NetEvent::RetriesOver(conn, Side::Acceptor)),
            What::SynArrives => Event::Net(NetEvent::SynArrives(conn)),
            What::SynAnswered => Event::Net(NetEvent::SynAnswered(conn)),
            What::SynGivenUp => Event::Net(NetEvent::SynGivenUp(conn)),
            What::NodeWake => Event::NodeWake(NodeId(small)),
            What::ClientWake => Event::ClientWake(ClientId(self.whom as u32)),
            What::ClientStart => Event::ClientStart(ClientId(self.whom as u32)),
            What::Timeline => Event::Timeline(small),
            What::Fault => Event::Fault(small),
            What::FaultOver => Event::FaultOver(small),
            What::RealWake => Event::RealWake(HostId(self.whom as u32)),
            What::Boot => Event::Boot(NodeId(small)),
            What::SentinelWake => Event::SentinelWake(SentinelId((self.whom >> 16) as u8), small),
            What::SentinelReady => Event::SentinelReady(SentinelId((self.whom >> 16) as u8), small),
            What::SentinelBoot => Event::SentinelBoot(SentinelId(small as u8)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_packed_is_unpacked() {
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
        for side in [Side::Initiator, Side::Acceptor] {
            events.push(Event::Net(NetEvent::Arrives(conn, side)));
            events.push(Event::Net(NetEvent::RetriesOver(conn, side)));
        }
        for event in events {
            assert_eq!(Packed::from(event).unpack(), event);
        }
    }
}
