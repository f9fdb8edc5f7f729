//! `SHUTDOWN` and `SIGTERM`: a clean exit after the replicas have caught up (`prepareForShutdown`,
//! `isReadyToShutdown`, `finishShutdown`, 8.0.1, server.c:4236–4400; the same since 7.0).
//!
//! A shutdown ignores a failover in progress. 6.2 does not wait for replicas.

use super::persistence::has_save_points;
use super::replicas::Replica;
use super::{ConnSlot, Effect, EventLoopTurn, Server};
use crate::valkey::pause::PausePurpose;
use crate::valkey::{
    ClusterFailover, ErrorKind, NodeId, ProcessEvent, ReplOp, Reply, RequestTag,
    RoleChangeUnblockRule, ServerEvent, Shutdown, ShutdownOnSignal,
};
use rebound_engine::Time;

/// A `SHUTDOWN` that waits for replicas.
#[derive(Clone, Debug, Hash)]
pub(super) struct PendingShutdown {
    options: Shutdown,
    /// `shutdown_mstime`
    until: Time,
    /// The clients that sent `SHUTDOWN`. They get a reply only if it is aborted, or if the node
    /// changes its primary.
    clients: Vec<(ConnSlot, RequestTag)>,
}

impl Server {
    /// `shutdownCommand` (8.0.1, db.c). Returns `None` if the process exits or waits.
    pub(super) fn shutdown_command(
        &mut self,
        slot: ConnSlot,
        tag: RequestTag,
        how: Shutdown,
        turn: &mut EventLoopTurn<'_>,
    ) -> Option<Reply> {
        if !how.exists_in(turn.version) {
            return Some(Reply::Error(ErrorKind::Syntax));
        }
        if self.shutdown.is_none() && self.prepare_for_shutdown(how, turn) {
            return None;
        }
        let Some(shutdown) = &mut self.shutdown else {
            return Some(Reply::Error(ErrorKind::ShutdownFailed));
        };
        shutdown.clients.push((slot, tag));
        None
    }

    /// `sigShutdownHandler` (9.1.2, server.c:6988) leaves the shutdown to `serverCron`. A loading
    /// server exits without saving (`whileBlockedCron`, server.c:1779).
    pub(super) fn handle_sigterm(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.loading.is_some() {
            self.finish_shutdown(Shutdown::default(), turn);
        } else {
            self.shutdown_asap = true;
        }
    }

    /// `prepareForShutdown`. Returns `true` if the process exits, and `false` if it waits or refuses.
    fn prepare_for_shutdown(&mut self, how: Shutdown, turn: &mut EventLoopTurn<'_>) -> bool {
        let waits = turn.version.redis.shutdown_waits;
        let limit = turn.config.shutdown_timeout;
        if how.now || !waits || limit.0 == 0 || self.is_ready_to_shut_down() {
            return self.finish_shutdown(how, turn);
        }
        let lagging = ProcessEvent::WaitsToShutDown {
            replicas: self.count_lagging_replicas(),
        };
        turn.effects
            .push(Effect::Note(ServerEvent::Process(lagging)));
        if !self.pause.replicas() {
            self.send_getack();
        }
        self.pause_writes(PausePurpose::DuringShutdown, Time::NEVER, turn);
        self.shutdown = Some(PendingShutdown {
            options: how,
            until: turn.now + limit,
            clients: Vec::new(),
        });
        false
    }

    /// `SHUTDOWN ABORT` (`abortShutdown`, `cancelShutdown`)
    pub(super) fn shutdown_abort_command(&mut self, turn: &mut EventLoopTurn<'_>) -> Reply {
        if !turn.version.redis.shutdown_waits {
            return Reply::Error(ErrorKind::Syntax);
        }
        if self.shutdown.is_none() && !self.shutdown_asap {
            return Reply::Error(ErrorKind::NoShutdown);
        }
        self.cancel_shutdown(turn);
        Reply::Ok
    }

    /// `cancelShutdown`
    fn cancel_shutdown(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.shutdown_asap = false;
        let Some(shutdown) = self.shutdown.take() else {
            return;
        };
        for (slot, tag) in shutdown.clients {
            if self.clients[slot.0 as usize].is_open() {
                self.reply(slot, tag, Reply::Error(ErrorKind::ShutdownFailed), turn);
            }
        }
        self.unpause(PausePurpose::DuringShutdown, turn);
    }

    /// The part of `disconnectAllBlockedClients` (8.0.1, blocked.c:279) for the clients that wait
    /// in `SHUTDOWN`. The shutdown continues without them. In 9.x a cluster node unblocks only
    /// clients that wait for a key (`disconnectOrRedirectAllBlockedClients`, 9.1.2, blocked.c:341).
    pub(super) fn unblock_shutdown_clients(&mut self, turn: &mut EventLoopTurn<'_>) {
        let redirects = turn.version.blocked_clients == RoleChangeUnblockRule::RedirectAtCompletion;
        let Some(shutdown) = &mut self.shutdown else {
            return;
        };

        let stays = |(slot, _): &(ConnSlot, RequestTag)| {
            redirects && (self.cluster.is_some() || self.clients[slot.0 as usize].readonly)
        };
        let unblocked: Vec<_> = shutdown
            .clients
            .extract_if(.., |client| !stays(client))
            .collect();

        for (slot, tag) in unblocked {
            if self.clients[slot.0 as usize].is_open() {
                self.reply(slot, tag, Reply::Error(ErrorKind::Unblocked), turn);
                if slot != ConnSlot::OPERATOR {
                    self.close_asap(slot);
                }
            }
        }
    }

    /// The shutdown check in `serverCron`: exits once the replicas have caught up or the timeout
    /// has expired, and starts the shutdown after `SIGTERM` (9.1.2, server.c:1541). Returns whether
    /// the process exits.
    pub(super) fn shutdown_cron(&mut self, turn: &mut EventLoopTurn<'_>) -> bool {
        let Some(shutdown) = &self.shutdown else {
            if !self.shutdown_asap {
                return false;
            }
            // A version that lacks the value would not have started with it.
            let configured = turn.config.shutdown_on_sigterm;
            let on_sigterm = if configured.exists_in(turn.version) {
                configured
            } else {
                ShutdownOnSignal::default()
            };
            return self.prepare_for_shutdown(on_sigterm.options(), turn);
        };

        let options = shutdown.options;
        let is_due = shutdown.until <= turn.now || self.is_ready_to_shut_down();
        is_due && self.finish_shutdown(options, turn)
    }

    /// Returns the number of replicas that have not acknowledged the current offset.
    fn count_lagging_replicas(&self) -> u32 {
        let lags = |replica: &&Replica| replica.acked_offset != self.offset;
        self.replicas.iter().filter(lags).count() as u32
    }

    fn is_ready_to_shut_down(&self) -> bool {
        self.count_lagging_replicas() == 0
    }

    /// `finishShutdown` saves the data if there are save points, unless they are still loading.
    /// Returns `false` if `SAFE` keeps a voting primary running (9.1.2, server.c:4834).
    fn finish_shutdown(&mut self, how: Shutdown, turn: &mut EventLoopTurn<'_>) -> bool {
        let votes = self.primary.is_none() && self.claim().is_some_and(|claim| claim.slots > 0);
        if how.safe && !how.force && votes {
            self.cancel_shutdown(turn);
            return false;
        }
        let ends = ProcessEvent::ShutsDown {
            lagging: self.count_lagging_replicas(),
        };
        turn.effects.push(Effect::Note(ServerEvent::Process(ends)));
        if how.failover {
            self.hand_over_on_shutdown(turn);
        }
        if !how.nosave && self.loading.is_none() && (how.save || has_save_points(turn.config)) {
            self.save(turn);
        }
        self.complete_rewrite();
        self.suspend_append_only_file(turn.config);
        // `flushReplicasOutputBuffers`
        self.flush_replicas(turn);
        turn.effects.push(Effect::Exit);
        true
    }

    /// Tells the last caught-up replica to take over, through the replication stream (9.0, PR
    /// 2292). Valkey skips this if any replica is older than 9.0. Here it is sent, and such a
    /// replica ignores it.
    fn hand_over_on_shutdown(&mut self, turn: &EventLoopTurn<'_>) {
        let Some(cluster) = &self.cluster else {
            return;
        };
        if self.primary.is_some() {
            return;
        }

        let caught_up =
            |replica: &&Replica| replica.is_online() && replica.acked_offset == self.offset;
        let is_eligible = |node: &NodeId| {
            !turn.version.cluster.shutdown_respects_no_failover || cluster.may_fail_over_to(*node)
        };
        let replicas = self.replicas.iter().rev().filter(caught_up);
        let mut nodes = replicas.filter_map(|replica| turn.addresses.node(replica.address?));
        if let Some(node) = nodes.find(is_eligible) {
            self.propagate(ReplOp::TakeOver(node));
        }
    }

    /// `CLUSTER FAILOVER FORCE REPLICAID id`, from the primary.
    pub(super) fn handle_takeover_request(
        &mut self,
        replica: NodeId,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if replica == self.node && turn.version.cluster.shutdown_failover {
            self.cluster_failover_command(ClusterFailover::Force, turn);
        }
    }
}
