//! What a connection is about to need of the memory.

use std::mem::offset_of;

use super::connection::Connection;
use super::network::Network;
use super::types::{ConnId, Side};
use rebound_engine::{Chooser, prefetch};

impl<M> Network<M> {
    /// [Prefetches](prefetch) what each message needs of a connection, which may be gone.
    #[inline(always)]
    pub fn prefetch(&self, conn: ConnId) {
        let connection = &self.connections[conn.index as usize];
        prefetch::beginning(connection, offset_of!(Connection, handshake));
    }

    /// Prefetches the delay of what `side` sends next. It reads the connection.
    #[inline(always)]
    pub fn prefetch_sending(&self, conn: ConnId, side: Side, chooser: &Chooser) {
        let connection = &self.connections[conn.index as usize];
        if let Some(route) = connection.pipes[side.sends().place()].route {
            chooser.prefetch(route.latencies);
            self.paths.prefetch_faults(connection.path);
        }
    }

    /// Prefetches the room for the next message, whoever sends it.
    #[inline(always)]
    pub fn prefetch_room(&self) {
        self.items.prefetch_free();
    }

    /// Prefetches what arrives at `side` next. It reads the connection.
    #[inline(always)]
    pub fn prefetch_arrival(&self, conn: ConnId, side: Side) {
        let pipes = &self.connections[conn.index as usize].pipes;
        if let Some(item) = pipes[side.other().sends().place()].front(&self.items) {
            prefetch::whole(item);
        }
    }
}
