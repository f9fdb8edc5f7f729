//! CPU cache prefetching of a simulated client's state before its next event is handled.

use super::Client;
use rebound_engine::prefetch;

/// A stage of prefetching, by the number of pointers followed from the client.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PrefetchDepth {
    /// The `Client` struct itself.
    Own,
    /// Its connection, batch and timer tables.
    Tables,
    /// The commands of its first batch.
    Members,
}

impl Client {
    /// [Prefetches](prefetch) the memory that the general path needs for a command, unless the
    /// client is on the fast path. Each depth reads memory that the previous one fetched.
    #[inline]
    pub fn prefetch(&self, depth: PrefetchDepth) {
        if self.needs_tables() {
            self.prefetch_tables(depth);
        }
    }

    #[inline(never)]
    fn prefetch_tables(&self, depth: PrefetchDepth) {
        match depth {
            PrefetchDepth::Own => prefetch::whole(self),
            PrefetchDepth::Tables => {
                prefetch::first(&self.in_flight, 1);
                self.conns.prefetch();
                self.batches.prefetch();
                self.command_index.prefetch();
                self.worker_timers.prefetch();
                if let Some(topology) = &self.topology {
                    prefetch::whole(&**topology);
                }
            }
            PrefetchDepth::Members => {
                if let Some(batch) = self.batches.table.first() {
                    prefetch::first(&batch.members, 1);
                }
            }
        }
    }
}
