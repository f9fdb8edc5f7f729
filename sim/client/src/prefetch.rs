//! What a client outside of its routine is about to need of the memory.

use super::state::Client;
use rebound_engine::prefetch;

/// How many pointers lie between a client and what is asked for.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Depth {
    /// None.
    Own,
    /// One.
    Tables,
    /// Two.
    Members,
}

impl Client {
    /// [Prefetches](prefetch) what the general rules need for a command, unless they will not be
    /// asked. It reads what the depth before has asked for.
    #[inline(always)]
    pub fn prefetch(&self, depth: Depth) {
        if self.needs_tables() {
            self.prefetch_tables(depth);
        }
    }

    #[inline(never)]
    fn prefetch_tables(&self, depth: Depth) {
        match depth {
            Depth::Own => prefetch::whole(self),
            Depth::Tables => {
                prefetch::first(&self.flights, 1);
                self.conns.prefetch();
                self.units.prefetch();
                self.numbers.prefetch();
                self.thinking.prefetch();
                if let Some(topology) = &self.topology {
                    prefetch::whole(&**topology);
                }
            }
            Depth::Members => {
                if let Some(unit) = self.units.table.first() {
                    prefetch::first(&unit.members, 1);
                }
            }
        }
    }
}
