//! Storage for variable-size message payloads, which a server reaches through [`EventLoopTurn`].

use super::{BusPacketStore, Effect, EventLoopTurn, RandomSource, RdbSnapshotStore};
use crate::valkey::{
    AddressBook, Behaviour, ClusterSlotsReplies, Config, MgetValueTable, StableInfoFieldsInterner,
};
use rebound_engine::Time;

/// The variable-size payloads of a run's messages.
///
/// Messages are small and `Copy`, so they carry an index into one of these tables. All servers
/// that exchange messages must therefore share one `MessagePayloadStore`.
#[derive(Debug, Default)]
pub struct MessagePayloadStore {
    /// Datasets of full resyncs.
    pub snapshots: RdbSnapshotStore,
    /// Values in replies to `MGET`.
    pub elements: MgetValueTable,
    /// Packets of the cluster bus.
    pub packets: BusPacketStore,
    /// Replies to `CLUSTER SLOTS`.
    pub topologies: ClusterSlotsReplies,
    /// Fields of replies to `INFO`.
    pub particulars: StableInfoFieldsInterner,
}

impl MessagePayloadStore {
    /// Lends the tables to one server for one turn of its event loop.
    ///
    /// The turn has no [`EventLoopTurn::module`], and its [`EventLoopTurn::pops_until`] is [`Time::NEVER`].
    #[inline]
    pub fn turn<'a>(
        &'a mut self,
        now: Time,
        config: &'a mut Config,
        version: &'static Behaviour,
        addresses: &'a AddressBook,
        random: &'a mut dyn RandomSource,
        effects: &'a mut Vec<Effect>,
    ) -> EventLoopTurn<'a> {
        EventLoopTurn {
            now,
            pops_until: Time::NEVER,
            config,
            version,
            addresses,
            snapshots: &mut self.snapshots,
            elements: &mut self.elements,
            packets: &mut self.packets,
            topologies: &mut self.topologies,
            particulars: &mut self.particulars,
            chance: random,
            module: None,
            effects,
        }
    }

    /// Empties the tables and keeps their allocations.
    pub fn clear(&mut self) {
        self.snapshots.clear();
        self.elements.clear();
        self.packets.clear();
        self.topologies.clear();
        self.particulars.clear();
    }

    /// Returns the bytes in use, without spare capacity.
    pub fn memory(&self) -> u64 {
        self.snapshots.memory()
            + self.elements.memory()
            + self.packets.memory()
            + self.topologies.memory()
            + self.particulars.memory()
    }
}
