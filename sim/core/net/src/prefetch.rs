//! CPU cache prefetching for the state of simulated connections. It cannot change a run.

use std::mem::offset_of;

use crate::connection::Connection;
use crate::network::Network;
use crate::types::{ConnId, ConnectionSide};
use rebound_engine::{RandomChooser, prefetch};

impl<M> Network<M> {
    /// Prefetches the fields of a connection that every message needs. The connection may be gone.
    #[inline]
    pub fn prefetch(&self, conn: ConnId) {
        let connection = &self.connections[conn.index as usize];
        prefetch::beginning(connection, offset_of!(Connection, handshake));
    }

    /// Prefetches the draws for the next segment that `side` sends. It reads the connection.
    #[inline]
    pub fn prefetch_sending(&self, conn: ConnId, side: ConnectionSide, chooser: &RandomChooser) {
        let connection = &self.connections[conn.index as usize];
        if let Some(route) = connection.pipes[side.sends().index()].route {
            chooser.prefetch(route.latency_stream);
            if let Some(losses) = route.losses() {
                chooser.prefetch(losses);
            }
            if self.paths.has_had_faults() {
                prefetch::whole(&self.paths.path(connection.path).faults);
            }
        }
    }

    /// Prefetches the arena node for the next message of any sender.
    #[inline]
    pub fn prefetch_room(&self) {
        self.items.prefetch_free();
    }

    /// Prefetches the next arrival at `side`. It reads the connection.
    #[inline]
    pub fn prefetch_arrival(&self, conn: ConnId, side: ConnectionSide) {
        let pipes = &self.connections[conn.index as usize].pipes;
        if let Some(item) = pipes[side.other().sends().index()].front(&self.items) {
            prefetch::whole(item);
        }
    }
}
