//! Periodic tasks: `serverCron`, `replicationCron` and `clientsCron`.

use super::client::BlockingOperation;
use super::primary_link::ReplState;
use super::{ConnSlot, Effect, EventLoopTurn, Server};
use crate::valkey::{FailoverState, LinkState};
use rebound_engine::Duration;

/// The minimum number of clients that one `clientsCron` visits (`CLIENTS_CRON_MIN_ITERATIONS`).
const CLIENTS_CRON_MIN: usize = 5;

impl Server {
    /// `serverCron` (8.0.1, server.c:1260) runs `hz` times a second and expires pauses. It runs
    /// `replicationCron` every second, or every 100 ms during a failover (line 1445).
    #[cold]
    pub(super) fn server_cron(&mut self, turn: &mut EventLoopTurn<'_>) {
        let period = Duration(1_000_000_000 / u64::from(turn.config.hz));
        // `late` is the time that this host's event loop takes to wake for a timer.
        self.next_cron = turn.now + period + self.clock.late;
        if self.shutdown_cron(turn) {
            return;
        }

        self.update_paused_actions(turn);
        self.save_cron(turn);
        // From 9.0 a thread downloads a snapshot, and its wait for the first line can time out.
        self.link.header_wait.expire(turn.now);

        let replication_period = match self.failover.state {
            FailoverState::NoFailover => Duration::secs(1),
            FailoverState::WaitForSync | FailoverState::InProgress => Duration::millis(100),
        };
        if self.is_cron_task_due(replication_period, period) {
            self.replication_cron(turn);
        }

        // `clients_cron` only closes idle clients and, in a cluster, redirects blocked ones.
        if self.cluster.is_some() || turn.config.timeout.0 > 0 {
            self.clients_cron(turn);
        }

        // `clientsCron` (8.0.1, server.c:1047) lets a soft limit expire while the stream is idle.
        if !self
            .replicas
            .iter()
            .all(|replica| replica.keeps_up_with_stream(turn.now))
        {
            self.limit_replica_buffers(turn);
        }

        self.active_expire(turn);
        if self.cluster.is_some() {
            let cluster_period = Duration::millis(100);
            if self.is_cron_task_due(cluster_period, period) {
                self.cluster_cron(turn);
            }
            self.migrate.close_idle_sockets(turn);
        }

        self.cron_loops += 1;
    }

    /// `run_with_period`: returns whether a task that runs every `task_period` is due in this run
    /// of `serverCron`, which itself runs every `cron_period`.
    #[inline]
    fn is_cron_task_due(&self, task_period: Duration, cron_period: Duration) -> bool {
        cron_period >= task_period
            || self
                .cron_loops
                .is_multiple_of(task_period.0 / cron_period.0)
    }

    /// `replicationCron` (8.0.1, replication.c:4496): times out and restores the link to the
    /// primary, acknowledges the stream, and then attends to this node's replicas.
    fn replication_cron(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.update_failover_status(turn);

        let timeout = turn.config.repl_timeout;
        let silent = self.clock.longer_than(timeout, self.link.last_io, turn.now);
        if silent || self.link.download_has_failed() {
            match self.link.state() {
                LinkState::Up => {
                    // The primary has timed out: `freeClient`, then reconnect at once.
                    turn.effects.push(Effect::LinkClose(self.link.number));
                    self.link_lost(self.link.number, turn);
                }
                LinkState::Down if self.link.in_handshake() => {
                    // `cancelReplicationHandshake(1)`
                    turn.effects.push(Effect::LinkClose(self.link.number));
                    self.connect_with_primary(turn);
                }
                LinkState::Sync => {
                    turn.effects.push(Effect::LinkClose(self.link.number));
                    self.link.repl_state = ReplState::Connect;
                    self.trace_role(turn);
                }
                LinkState::None | LinkState::Down => {}
            }
        }

        if self.link.repl_state == ReplState::Connect {
            self.connect_with_primary(turn);
        }
        if self.link.repl_state == ReplState::Connected {
            self.send_ack(turn);
        }

        self.replicas_cron(turn);
        if matches!(self.link.repl_state, ReplState::Received { .. }) {
            // `handleBioThreadFinishedRDBDownload` (9.x)
            self.load_snapshot(turn);
        }
        self.replication_cron_loops += 1;
    }

    /// `clientsCron` (8.0.1, server.c) visits some clients in each tick, round-robin, so that it
    /// sees each about once a second.
    pub(super) fn clients_cron(&mut self, turn: &mut EventLoopTurn<'_>) {
        let slots = self.clients.len();
        let open = slots - self.free.len();
        let hz = turn.config.hz as usize;
        let mut left = (open / hz).max(CLIENTS_CRON_MIN).min(open);
        let idle_matters = turn.config.timeout.0 > 0;
        if self.blocked.is_empty() && !idle_matters {
            // No visit can have an effect, so only the cursor advances.
            self.clients_cron_cursor += left;
            return;
        }
        for _ in 0..slots {
            if left == 0 {
                return;
            }
            let index = self.clients_cron_cursor % slots;
            self.clients_cron_cursor = index + 1;
            if self.clients[index].is_open() {
                left -= 1;
                let slot = ConnSlot(index as u32);
                if !(idle_matters && self.close_if_idle(slot, turn)) {
                    self.redirect_blocked_client_if_needed(slot, turn);
                }
            }
        }
    }

    /// `clientsCronHandleTimeout` (8.0.1, timeout.c:35) closes a connection that has been idle for
    /// longer than `timeout`. Blocked and postponed clients, subscribers and replicas are exempt.
    /// Returns whether it closed the connection.
    fn close_if_idle(&mut self, slot: ConnSlot, turn: &mut EventLoopTurn<'_>) -> bool {
        let client = &mut self.clients[slot.0 as usize];
        let exempt = client.replica
            || client.subscriptions > 0
            || client.closing
            || client.blocked != BlockingOperation::No
            || slot == ConnSlot::OPERATOR;
        let last = *client.last_interaction.get_or_insert(turn.now);
        if exempt || !self.clock.longer_than(turn.config.timeout, last, turn.now) {
            return false;
        }
        turn.effects.push(Effect::Close(slot));
        self.release_slot(slot, turn);
        true
    }
}
