//! Manual failover (`CLUSTER FAILOVER`), on the replica and on its primary
//! (`clusterHandleManualFailover`, `manualFailoverCheckTimeout`, `resetManualFailover`, 8.0.1,
//! cluster_legacy.c:4776–4855).

use super::packet::Packet;
use super::{BusDirection, Cluster, ClusterToServerAction};
use crate::valkey::{
    BusKind, ClusterEvent, ClusterFailover, ElectionReset, ErrorKind, EventLoopTurn,
    InjectedDefect, ManualFailoverOutcome, NodeId, Reply,
};
use rebound_engine::{Duration, Time};

/// A manual failover (`mf_…`).
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct ManualFailover {
    /// `mf_end`: the deadline, or `None` if no manual failover is running.
    pub(super) end: Option<Time>,
    /// On the replica: its election may begin (`mf_can_start`).
    pub(super) can_start: bool,
    /// On the primary: the replica that takes over (`mf_replica`).
    pub(super) replica: Option<NodeId>,
    /// On the replica: the offset at which the primary has paused (`mf_primary_offset`).
    primary_offset: Option<u64>,
    /// On the primary: an MFSTART that waits for the end of a slot migration
    /// (failover-after-slots).
    deferred_mfstart: Option<(NodeId, BusDirection)>,
}

/// `CLUSTER_MF_TIMEOUT`
const TIMEOUT_BEFORE_8_1: Duration = Duration::millis(5_000);
/// `CLUSTER_MF_PAUSE_MULT`: the primary's pause as a multiple of the timeout. It bounds the pause
/// if the primary never learns the outcome.
pub(super) const PAUSE_MULT: u64 = 2;

/// Returns the timeout of a manual failover.
pub(super) fn manual_failover_timeout(turn: &EventLoopTurn<'_>) -> Duration {
    if turn.version.cluster.manual_timeout_option {
        turn.config.cluster_manual_failover_timeout
    } else {
        TIMEOUT_BEFORE_8_1
    }
}

impl Cluster {
    /// `CLUSTER FAILOVER` (8.0.1, cluster_legacy.c:6690).
    pub(super) fn failover_command(
        &mut self,
        mode: ClusterFailover,
        turn: &mut EventLoopTurn<'_>,
    ) -> Result<Reply, ErrorKind> {
        let Some(primary) = self.myself().replicaof else {
            return Err(ErrorKind::ClusterFailoverOnPrimary);
        };
        if mode == ClusterFailover::Agreed
            && (self.node(primary).is_failed() || !self.has_link(primary))
        {
            return Err(ErrorKind::ClusterFailoverPrimaryDown);
        }

        self.reset_manual_failover(turn);
        self.manual.end = Some(turn.now + manual_failover_timeout(turn));
        self.trace(
            ClusterEvent::ManualFailoverStarted { replica: self.me },
            turn,
        );

        match mode {
            ClusterFailover::Agreed => self.send_bare(primary, BusKind::MfStart, turn),
            ClusterFailover::Force => {
                self.manual_failover_can_start(turn);
                // In 8.0.1 the election begins with the next `clusterCron`.
                self.todo.handle_failover |= turn.version.cluster.manual_resets_election;
            }
            ClusterFailover::Takeover => {
                self.bump_config_epoch(turn);
                self.replace_your_primary(turn);
            }
        }
        Ok(Reply::Ok)
    }

    /// Handles MFSTART: the primary pauses writes and sends the replica its offset.
    pub(super) fn manual_failover_requested(
        &mut self,
        sender: NodeId,
        direction: BusDirection,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if self.node(sender).replicaof != Some(self.me) {
            return;
        }
        if turn.version.cluster.failover_after_slots && self.has_granted_export() {
            self.manual.deferred_mfstart = Some((sender, direction));
            return;
        }
        self.reset_manual_failover(turn);
        self.manual.end = Some(turn.now + manual_failover_timeout(turn));
        self.manual.replica = Some(sender);
        self.actions.push(ClusterToServerAction::PauseWrites {
            until: turn.now + manual_failover_timeout(turn).times(PAUSE_MULT),
        });
        self.trace(
            ClusterEvent::ManualFailoverStarted { replica: sender },
            turn,
        );
        self.send_ping(sender, direction, BusKind::Ping, turn);
    }

    pub(super) fn manual_failover_waits(&self) -> bool {
        self.manual.deferred_mfstart.is_some()
    }

    /// Starts a manual failover that was waiting for the end of a slot migration.
    pub(super) fn resume_manual_failover(&mut self, turn: &mut EventLoopTurn<'_>) {
        if !self.has_granted_export()
            && let Some((sender, direction)) = self.manual.deferred_mfstart.take()
        {
            self.manual_failover_requested(sender, direction, turn);
        }
    }

    /// On the replica: records the first offset that its paused primary reports.
    pub(super) fn record_paused_offset(&mut self, sender: NodeId, packet: &Packet) {
        if self.manual.end.is_some()
            && self.myself().replicaof == Some(sender)
            && packet.paused
            && self.manual.primary_offset.is_none()
        {
            self.manual.primary_offset = Some(packet.offset);
            self.todo.handle_manual_failover = true;
        }
    }

    /// `clusterHandleManualFailover`, on the replica: the election may start once the replica has
    /// reached the primary's paused offset.
    pub(super) fn handle_manual_failover(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.manual.end.is_none() || self.manual.can_start {
            return;
        }
        let Some(offset) = self.manual.primary_offset else {
            return;
        };

        if offset == self.server_view.replica_offset
            || turn.has_defect(InjectedDefect::ManualOffsetUnchecked)
        {
            self.manual_failover_can_start(turn);
            self.todo.handle_failover = true;
        } else {
            self.todo.handle_manual_failover = true;
        }
    }

    /// `manualFailoverCanStart` (8.0.5) resets any earlier election, which would otherwise block a
    /// new one until it has expired.
    fn manual_failover_can_start(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.manual.can_start = true;
        if turn.version.cluster.manual_resets_election {
            self.reset_election(ElectionReset::ManualFailover, turn);
        }
    }

    /// `manualFailoverCheckTimeout`
    pub(super) fn manual_failover_check_timeout(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.manual.end.is_some_and(|end| end < turn.now) {
            self.end_manual_failover(ManualFailoverOutcome::TimedOut, turn);
        }
    }

    /// `resetManualFailover`. This also ends the primary's pause, except up to 6.2.7.
    pub(super) fn reset_manual_failover(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.end_manual_failover(ManualFailoverOutcome::Over, turn);
    }

    fn end_manual_failover(&mut self, how: ManualFailoverOutcome, turn: &mut EventLoopTurn<'_>) {
        if self.manual.end.is_none() {
            return;
        }
        if self.manual.replica.is_some() && turn.version.redis.manual_failover_unpauses {
            self.actions.push(ClusterToServerAction::Unpause);
        }
        self.manual = ManualFailover::default();
        self.trace(ClusterEvent::ManualFailoverEnded { how }, turn);
    }
}
