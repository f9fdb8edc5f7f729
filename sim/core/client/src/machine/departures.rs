//! A cluster client's handling of nodes that are no longer in its slot map.

use super::Client;
use crate::interface::Context;
use crate::policy::ConnectBackoffScope;
use crate::spec::ClientSpec;
use crate::tables::batches::{AfterBackoffAction, BatchState};
use crate::tables::pool::ConnectionPurpose;
use rebound_engine::Duration;
use rebound_server::valkey::{Addr, ClusterSlotsEntry, ClusterSlotsReplyId};

fn lists_node(ranges: &[ClusterSlotsEntry], addr: Addr) -> bool {
    let mut ranges = ranges.iter();
    ranges.any(|range| range.primary == addr || range.replicas.contains(&addr))
}

impl Client {
    /// Records a `CLUSTER FORGET` of the node at `addr`.
    ///
    /// This stands for `CLUSTER NODES`, which lists a failed node but not a forgotten one. Modelled
    /// clients send `CLUSTER SLOTS`, which lists neither.
    pub fn note_forgotten_node(&mut self, addr: Addr) {
        if let Some(topology) = &mut self.topology
            && !topology.forgotten_nodes.contains(&addr)
        {
            topology.forgotten_nodes.push(addr);
        }
    }

    /// Returns true if the node was forgotten, and a refresh has removed it from the slot map.
    ///
    /// Only then does Lettuce reroute the commands that wait for it (`closeStaleConnections` and
    /// `ClusterNodeEndpoint.closeAsync`, 7.7.0).
    pub(super) fn has_left_cluster(&self, ctx: &Context<'_>, addr: Addr) -> bool {
        self.topology.as_ref().is_some_and(|topology| {
            topology.forgotten_nodes.contains(&addr)
                && !lists_node(topology.slots.ranges(ctx.topologies), addr)
        })
    }

    /// Wakes the commands that wait for the reconnect of a node that the slot map no longer lists.
    ///
    /// Lettuce's recipe removes such a node with a filter, and the refresh reroutes its commands. A
    /// command that stays with its node resumes its wait.
    pub(super) fn end_waits_for_unlisted_nodes(&mut self, spec: &ClientSpec, ctx: &Context<'_>) {
        if spec.policy.dial_schedule != ConnectBackoffScope::PerNode {
            return;
        }
        let Some(topology) = &self.topology else {
            return;
        };

        let ranges = topology.slots.ranges(ctx.topologies);
        for batch in self.batches.index_range() {
            let entry = &self.batches.table[batch];
            let is_waiting = entry.state == BatchState::Sleeping(AfterBackoffAction::Dial);
            if is_waiting && !lists_node(ranges, entry.addr) {
                self.batches.set_deadline(batch as u16, ctx.now);
            }
        }
    }

    /// Abandons the connections that await replies from a node that only `old_table` lists.
    ///
    /// valkey-go closes them 5 s after the refresh (`_refresh`, 1.0.80), which ends a command that
    /// waits for a frozen node. A library without `linger` leaves the command to its timeout.
    pub(super) fn abandon_unlisted_nodes(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        old_table: ClusterSlotsReplyId,
    ) {
        if spec.policy.linger == Duration::ZERO {
            return;
        }
        let Some(topology) = &self.topology else {
            return;
        };

        let old_ranges = ctx.topologies.get(old_table);
        let new_ranges = topology.slots.ranges(ctx.topologies);
        let mut slots = Vec::new();
        for (slot, conn) in self.conns.pooled_conns() {
            let is_busy = conn.class == ConnectionPurpose::Shared && conn.load > 0;
            if is_busy && lists_node(old_ranges, conn.addr) && !lists_node(new_ranges, conn.addr) {
                slots.push(slot);
            }
        }

        for slot in slots {
            let displaced = self.take_waiting(slot);
            self.abandon(spec, ctx, slot);
            self.redispatch(spec, ctx, displaced);
        }
    }
}
