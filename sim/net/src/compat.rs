//! Released names of renamed items, and the released way to receive messages by handle.

pub use crate::LatencyLossProfile as PathProfile;
pub use crate::trace::TcpEvent as Note;
pub use crate::types::CloseReason as Closing;
pub use crate::{
    ConnectionSide as Side, MoreArrivalsHint as More, NetworkNotification as Notice,
    OutgoingMessage as Sending,
};

use crate::connection::TcpItemPayload;
use crate::network::Network;
use crate::types::{ConnId, ConnectionSide, MoreArrivalsHint, NetEvent};
use rebound_engine::{ListIndex, Scheduler, Time};

/// A handle to a received message, for [`Network::read`]. It is valid until the next send.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Parcel {
    slot: ListIndex,
    stamp: Time,
}

/// An arrival at one end of a connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Arrival {
    /// A message.
    Message(Parcel),
    /// The end of the connection. Nothing more will arrive.
    Closed(Closing),
}

impl<M: Copy> Network<M> {
    #[doc(hidden)]
    #[deprecated(note = "use `receive`, which returns the message")]
    pub fn take<E: Copy + From<NetEvent>>(
        &mut self,
        scheduler: &mut Scheduler<E>,
        conn: ConnId,
        side: ConnectionSide,
    ) -> Option<(Arrival, MoreArrivalsHint)> {
        let slot = self.head_slot(conn, side)?;
        let (received, more) = self.receive(scheduler, conn, side)?;
        let arrival = received.map_or_else(Arrival::Closed, |_| Arrival::Message(self.stamp(slot)));
        Some((arrival, more))
    }

    #[doc(hidden)]
    #[deprecated(note = "use `receive_single`, which returns the message")]
    pub fn take_single<E: Copy + From<NetEvent>>(
        &mut self,
        scheduler: &mut Scheduler<E>,
        conn: ConnId,
        side: ConnectionSide,
    ) -> Option<Parcel> {
        let slot = self.head_slot(conn, side)?;
        self.receive_single(scheduler, conn, side)?;
        Some(self.stamp(slot))
    }

    /// Returns the send time and the contents of a message from `take` or `take_single`.
    ///
    /// # Panics
    /// If a later send has reused the message's slot, or the network has been reset.
    #[doc(hidden)]
    #[deprecated(note = "use `receive`, which returns the message")]
    pub fn read(&self, parcel: Parcel) -> (Time, &M) {
        if let Some(item) = self.items.get(parcel.slot).map(|node| &node.value)
            && item.deliver_at == parcel.stamp
            && let TcpItemPayload::Message(message) = &item.content
        {
            return (item.timing.sent_at, message);
        }
        panic!("stale Parcel: read a message before the next send or reset, or use `receive`");
    }

    fn head_slot(&self, conn: ConnId, side: ConnectionSide) -> Option<ListIndex> {
        let pipes = &self.connections[self.live_slot(conn)?].pipes;
        Some(pipes[side.other().sends().index()].oldest_item)
    }

    /// Marks a freed slot as belonging to a new parcel.
    fn stamp(&mut self, slot: ListIndex) -> Parcel {
        // The stamp is a unique delivery time that no run reaches. A send that reuses the slot
        // overwrites it anyway, so the send path pays nothing for the check.
        self.parcels += 1;
        let stamp = Time(Time::NEVER.0 - self.parcels);
        self.items[slot].value.deliver_at = stamp;
        Parcel { slot, stamp }
    }
}
