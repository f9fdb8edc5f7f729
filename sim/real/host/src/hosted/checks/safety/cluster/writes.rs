//! The rules for when a primary accepts writes: "Write safety", `clusterUpdateState` (9.1.2,
//! cluster_legacy.c:6634), and the pause of a manual failover (`clusterProcessPacket`,
//! cluster_legacy.c:3848).

use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};
use rebound_kernel::FileId;
use rebound_sim::results::Cause;

use super::bus::{BusGossipEntry, ClusterNodeName, ParsedBusMessage};
use super::nodes_conf::SavedClusterView;
use super::unlogged::WitnessedAction;
use super::{ClusterNodeRules, WRITABLE_DELAY};
use crate::hosted::checks::safety::context::{RuleContext, majority};
use crate::hosted::checks::safety::failover::has_writes_between;

/// The pause that a replica has requested with `MFSTART`.
#[derive(Debug)]
struct RequestedWritePause {
    /// The connection on which the primary answers.
    socket: FileId,
    replica: ClusterNodeName,
    at: Time,
    /// The offset in that answer.
    offset: Option<u64>,
}

/// The facts that decide whether a primary may accept writes.
#[derive(Debug, Default)]
pub(super) struct WriteGateState {
    /// True while a node that started as a primary has been neither a replica nor `ok`.
    pub(super) is_starting: bool,
    /// The last sign of life of each node: its own message, or a newer `PONG` time in gossip.
    heard_at: BTreeMap<ClusterNodeName, Time>,
    gossiped_pongs: BTreeMap<ClusterNodeName, u32>,
    /// The last time at which the node, as a primary, must have known that it was in a minority.
    in_minority_at: Option<Time>,
    pause: Option<RequestedWritePause>,
}

impl WriteGateState {
    pub(super) fn new(is_primary: bool) -> WriteGateState {
        WriteGateState {
            is_starting: is_primary,
            ..WriteGateState::default()
        }
    }

    pub(super) fn hear_from(&mut self, node: ClusterNodeName, now: Time) {
        self.heard_at.insert(node, now);
    }

    pub(super) fn read_gossip(&mut self, gossip: &[BusGossipEntry], now: Time) {
        for entry in gossip {
            let latest = self.gossiped_pongs.entry(entry.node).or_default();
            if entry.pong > *latest {
                *latest = entry.pong;
                self.heard_at.insert(entry.node, now);
            }
        }
    }

    pub(super) fn start_pause(&mut self, socket: FileId, replica: ClusterNodeName, at: Time) {
        self.pause = Some(RequestedWritePause {
            socket,
            replica,
            at,
            offset: None,
        });
    }

    pub(super) fn advance_view(
        &mut self,
        old: &SavedClusterView,
        new: &SavedClusterView,
        now: Time,
    ) {
        for (name, node) in &new.nodes {
            if old
                .nodes
                .get(name)
                .is_none_or(|old| old.has_address != node.has_address)
            {
                self.hear_from(*name, now);
            }
        }
        if !new.myself().is_primary {
            self.is_starting = false;
            self.in_minority_at = None;
        }
    }
}

impl ClusterNodeRules {
    /// Notes whether the node must know by now that it cannot reach a majority of the primaries.
    pub(super) fn track_minority(&mut self, context: &RuleContext) {
        let Some(running_since) = context.running_since else {
            return;
        };
        if !self.previous_view.myself().is_voter {
            return;
        }

        // A `PING` is due after half the timeout. It may wait for a new connection, and then has the
        // whole timeout to be answered.
        let timeout = self.config.cluster_node_timeout.as_nanos();
        let limit = (Duration(timeout / 5 * 8) + Duration::millis(500)).max(WRITABLE_DELAY);
        let reachable = self.previous_view.voters().filter(|(name, node)| {
            let heard = self.writes.heard_at.get(name).copied().unwrap_or_default();
            **name == self.previous_view.me
                || !node.has_address
                || !context.is_past(heard.max(running_since), limit)
        });

        let needed = majority(self.previous_view.voters().count());
        if reachable.take(needed).count() < needed {
            self.writes.in_minority_at = Some(context.now);
        }
    }

    /// Judges a client's write that the node has acknowledged.
    pub(in crate::hosted::checks::safety) fn judge_write(&mut self, context: &mut RuleContext) {
        self.judge_start("acknowledged a write", context);
        let Some(in_minority_at) = self.writes.in_minority_at else {
            return;
        };
        let timeout = self.config.cluster_node_timeout;
        let delay = timeout.clamp(Duration::millis(500), Duration::secs(5));
        if in_minority_at == context.now {
            let text = format!(
                "acknowledged a write, although it had not heard from a majority of the primaries \
                 for well over the node timeout of {timeout}."
            );
            context.report(Cause::WriteInMinority, text);
        } else if context.is_within(in_minority_at, delay) {
            let text = format!(
                "acknowledged a write {} after it was in a minority. It must wait {delay} for news \
                 of a failover.",
                context.elapsed_since(in_minority_at)
            );
            context.report(Cause::WritableAfterRejoin, text);
        }
    }

    fn judge_start(&mut self, action: &str, context: &mut RuleContext) {
        if std::mem::take(&mut self.writes.is_starting)
            && context.is_within(self.started_at, WRITABLE_DELAY)
        {
            let text = format!(
                "{action} {} after it started as a primary. It must wait {WRITABLE_DELAY} for news \
                 of a failover.",
                context.elapsed_since(self.started_at)
            );
            context.report(Cause::WritableAfterStart, text);
        }
    }

    /// Judges the cluster state and the offset in a header that the node sends.
    pub(super) fn judge_announced_state(
        &mut self,
        socket: FileId,
        message: &ParsedBusMessage,
        context: &mut RuleContext,
    ) {
        if message.state_ok && message.primary.is_none() {
            self.judge_start("announced the cluster state ok", context);
        }

        // The trace takes the start and the timeout of the pause from here if the log lacks them.
        if let Some(pause) = &self.writes.pause
            && self.saved.myself().is_voter
        {
            if message.paused && pause.socket == socket && pause.offset.is_none() {
                self.unlogged.witness(WitnessedAction::Pause(pause.replica));
            } else if context.is_past(pause.at, self.config.cluster_manual_failover_timeout) {
                self.unlogged.witness(WitnessedAction::PauseTimeout);
            }
        }

        // The offset must stay where it was when the node first announced the pause to the replica.
        if !message.paused {
            return;
        }
        let Some(pause) = &mut self.writes.pause else {
            return;
        };
        if pause.socket == socket {
            pause.offset.get_or_insert(message.offset);
        }

        // Before 8.1, the timeout is five seconds whatever the scenario says.
        let timeout = (self.config.cluster_manual_failover_timeout).min(Duration::secs(5));
        // A node also replicates the deletion of the keys in a slot that it loses.
        if let Some(paused) = pause.offset
            && has_writes_between(paused, message.offset, context)
            && context.is_within(pause.at, timeout)
            && !context.resharded
        {
            let text = format!(
                "advanced from offset {paused} to {} while it was paused for a manual failover.",
                message.offset
            );
            context.report(Cause::WriteWhilePaused, text);
        }
    }
}
