//! Blocked clients (`blocked.c`): `BLPOP`, `XREAD`, `WAIT`, postponed commands, `CLIENT UNBLOCK`,
//! and the effect of a role change on them.
//!
//! The model has one key for each `BLPOP`, and one stream without groups for each `XREAD`, whose
//! woken client skips the gates. `CLIENT UNBLOCK … ERROR` drops a postponed command, which Redis
//! 6.2 and 7.0 still run.

use super::client::BlockingOperation;
use super::execute::blocking_deadline;
use super::{ConnSlot, Effect, EventLoopTurn, Server};
use crate::valkey::{
    Addr, ClientUnblockMode, Command, CommandKind, ErrorKind, ErrorWording, Flags, InjectedDefect,
    PostponedUnblockRule, ReplOp, Reply, Request, RequestTag, RoleChangeUnblockRule, StoredValue,
    WriteDuplicateStatus, WriteId,
};
use rebound_engine::Time;

/// A role change that may unblock clients.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum RoleChange {
    /// A failover demotes the node, and its outcome is still open.
    FailoverInProgress,
    /// The failover has succeeded.
    FailoverSucceeded,
    /// REPLICAOF makes the node a replica or changes its primary.
    ReplicaOf,
    /// Cluster mode makes the node a replica or changes its primary.
    ClusterSetPrimary,
}

/// The treatment of a blocked client after a role change.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum UnblockAction {
    /// It stays blocked.
    Stay,
    /// `-REDIRECT` to the node's primary.
    Redirect(Addr),
    /// `-UNBLOCKED`, and its connection is closed.
    Disconnect,
}

impl Server {
    /// `blockedBeforeSleep` (8.0.1, blocked.c:718): handles timeouts and `WAIT`, then the command
    /// and pending input of every unblocked client in FIFO order.
    #[cold]
    pub(super) fn blocked_before_sleep(&mut self, turn: &mut EventLoopTurn<'_>) {
        for slot in self
            .blocked
            .due_clients(turn.now, |offset| self.count_acknowledged(offset))
        {
            let blocked = self.clients[slot.0 as usize].blocked;
            if let Some(request) = acknowledged_setslot(blocked, turn.now) {
                self.release_setslot(slot, request);
            } else if let Some((tag, reply)) = self.timeout_reply(blocked) {
                self.unblock(slot, tag, reply, turn);
            }
        }
        while !self.migrate.is_blocking()
            && let Some(slot) = self.unblocked.pop()
        {
            let client = &mut self.clients[slot.0 as usize];
            if let BlockingOperation::Released(request) = client.blocked {
                client.blocked = BlockingOperation::No;
                self.process_command(slot, request, turn);
                if turn.version.drops_postponed_timeout {
                    self.drop_timeout(slot);
                }
            }
            self.process_pending_input(slot, turn);

            let client = &mut self.clients[slot.0 as usize];
            if !client.is_waiting() {
                client.held_until = None;
            }
        }
    }

    /// `processClientsWaitingReplicas` (8.0.1, replication.c:4401) has `CLUSTER SETSLOT` pass the
    /// gates and run again.
    fn release_setslot(&mut self, slot: ConnSlot, request: Request) {
        self.stop_waiting(slot);
        let client = &mut self.clients[slot.0 as usize];
        client.is_setslot_replicated = true;
        client.blocked = BlockingOperation::Released(request);
        client.ticket = self.unblocked.push(slot);
    }

    /// Makes a client that has just blocked on a key wait without a timeout.
    fn drop_timeout(&mut self, slot: ConnSlot) {
        let client = &self.clients[slot.0 as usize];
        let mut blocked = client.blocked;
        if let BlockingOperation::List { until, .. } | BlockingOperation::Stream { until, .. } =
            &mut blocked
        {
            *until = Time::NEVER;
            self.blocked.remove(client.ticket, client.blocked);
            self.block_client(slot, blocked);
        }
    }

    /// `replyToBlockedClientTimedOut`: returns the reply to a blocking command that times out.
    fn timeout_reply(&self, blocked: BlockingOperation) -> Option<(RequestTag, Reply)> {
        match blocked {
            BlockingOperation::List { tag, .. } | BlockingOperation::Stream { tag, .. } => {
                Some((tag, Reply::Nil))
            }
            BlockingOperation::Wait {
                tag,
                setslot: Some(_),
                ..
            } => Some((tag, Reply::Error(ErrorKind::NoReplicas))),
            BlockingOperation::Wait { tag, offset, .. } => {
                Some((tag, Reply::Int(self.count_acknowledged(offset))))
            }
            BlockingOperation::No
            | BlockingOperation::Postponed(_)
            | BlockingOperation::Released(_)
            | BlockingOperation::Forwarded => None,
        }
    }

    /// Ends a blocking command with `reply`. Pipelined input is processed in `beforeSleep`.
    pub(super) fn unblock(
        &mut self,
        slot: ConnSlot,
        tag: RequestTag,
        reply: Reply,
        turn: &mut EventLoopTurn<'_>,
    ) {
        self.stop_waiting(slot);
        self.reply(slot, tag, reply, turn);
        let ticket = self.unblocked.push(slot);
        self.clients[slot.0 as usize].ticket = ticket;
    }

    /// Blocks a client behind those that are already waiting.
    pub(super) fn block_client(&mut self, slot: ConnSlot, blocked: BlockingOperation) {
        let client = &mut self.clients[slot.0 as usize];
        client.blocked = blocked;
        client.ticket = self.blocked.push(slot, blocked);
    }

    /// Blocks a client in `BLPOP` on an empty list.
    pub(super) fn block_for_element(
        &mut self,
        slot: ConnSlot,
        tag: RequestTag,
        key: u32,
        write: WriteId,
        timeout_ms: u32,
        turn: &EventLoopTurn<'_>,
    ) {
        let until = match timeout_ms {
            0 => turn.pops_until.max(turn.now),
            _ => blocking_deadline(turn, timeout_ms),
        };
        let blocked = BlockingOperation::List {
            tag,
            key,
            write,
            until,
        };
        self.block_client(slot, blocked);
    }

    /// `handleClientsBlockedOnKeys`: a list that has grown serves its waiters in FIFO order. A
    /// stream serves all of them.
    pub(super) fn handle_clients_blocked_on_keys(&mut self, turn: &mut EventLoopTurn<'_>) {
        while let Some(ready) = self.ready_keys.pop() {
            while self.data.list_len(ready) > 0 {
                let waiting = self.blocked.on_key(ready).find(|slot| {
                    matches!(self.clients[slot.0 as usize].blocked,
                        BlockingOperation::List { key, .. } if key == ready)
                });
                let Some(slot) = waiting else { break };
                let BlockingOperation::List {
                    tag, key, write, ..
                } = self.clients[slot.0 as usize].blocked
                else {
                    break;
                };
                let op = ReplOp::LPop(key, write);
                let popped = self.data.apply(op);
                debug_assert!(popped.is_ok(), "a list that grew is a list");
                if let Ok(WriteDuplicateStatus::Again { changed }) = popped {
                    self.trace_repeated(slot, op.write(), changed, turn);
                }
                self.propagate(op);
                self.unblock(slot, tag, Reply::Array(2), turn);
            }
            self.serve_module_calls(ready, turn);
            if matches!(self.data.get(ready), StoredValue::Stream(_)) {
                self.serve_stream(ready, turn);
            }
        }
    }

    /// Unblocks every client that waits for `stream`.
    pub(super) fn serve_stream(&mut self, stream: u32, turn: &mut EventLoopTurn<'_>) {
        loop {
            let waiting = self.blocked.on_key(stream).find_map(|slot| {
                match self.clients[slot.0 as usize].blocked {
                    BlockingOperation::Stream { tag, key, .. } if key == stream => {
                        Some((slot, tag))
                    }
                    BlockingOperation::Stream { .. }
                    | BlockingOperation::No
                    | BlockingOperation::Postponed(_)
                    | BlockingOperation::Released(_)
                    | BlockingOperation::Forwarded
                    | BlockingOperation::List { .. }
                    | BlockingOperation::Wait { .. } => None,
                }
            });
            let Some((slot, tag)) = waiting else { return };
            self.unblock(slot, tag, Reply::Array(1), turn);
        }
    }

    /// `WAIT` (8.0.1, replication.c:4314). Returns `None` if it blocks.
    pub(super) fn wait(
        &mut self,
        slot: ConnSlot,
        tag: RequestTag,
        replicas: u8,
        timeout_ms: u32,
        turn: &mut EventLoopTurn<'_>,
    ) -> Option<Reply> {
        if self.primary.is_some() {
            return Some(Reply::Error(match turn.version.wording {
                ErrorWording::V6_2 | ErrorWording::V7_2 => ErrorKind::WaitOnReplicaSinceRedis4,
                ErrorWording::V8 | ErrorWording::V9_0 | ErrorWording::V9_1 => {
                    ErrorKind::WaitOnReplica
                }
            }));
        }

        let client = &self.clients[slot.0 as usize];
        let offset = client.write_offset;
        let acknowledged = self.count_acknowledged(offset);
        let is_satisfied = acknowledged >= u32::from(replicas)
            || turn.has_defect(InjectedDefect::WaitReturnsAtOnce);
        // A transaction cannot block, so it gets the current count.
        if is_satisfied || client.in_multi {
            return Some(Reply::Int(acknowledged));
        }

        let until = blocking_deadline(turn, timeout_ms);
        let blocked = BlockingOperation::Wait {
            tag,
            replicas,
            offset,
            until,
            setslot: None,
        };
        self.block_client(slot, blocked);
        self.getack_pending = true;
        None
    }

    /// Unblocks clients if the version's [`RoleChangeUnblockRule`] rule applies to this role change.
    pub(super) fn role_changed_for_blocked_clients(
        &mut self,
        change: RoleChange,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let at_demotion = turn.version.blocked_clients == RoleChangeUnblockRule::UnblockAtDemotion;
        let due = match change {
            RoleChange::FailoverInProgress => at_demotion,
            RoleChange::FailoverSucceeded => !at_demotion,
            RoleChange::ReplicaOf | RoleChange::ClusterSetPrimary => true,
        };
        if due && !turn.has_defect(InjectedDefect::BlockedForgotten) {
            self.disconnect_or_redirect_all_blocked_clients(turn);
            self.unblock_shutdown_clients(turn);
        }
    }

    /// `disconnectAllBlockedClients` (8.0.1, blocked.c:279), or
    /// `disconnectOrRedirectAllBlockedClients` in 9.x. Postponed clients are not in `blocked`.
    /// Pipelined input is dropped if the connection closes, and processed otherwise.
    fn disconnect_or_redirect_all_blocked_clients(&mut self, turn: &mut EventLoopTurn<'_>) {
        for slot in self.blocked.newest_first() {
            let client = &self.clients[slot.0 as usize];
            let (tag, kind) = match client.blocked {
                BlockingOperation::List { tag, .. } => (tag, CommandKind::BlPop),
                BlockingOperation::Stream { tag, .. } => (tag, CommandKind::XRead),
                BlockingOperation::Wait { tag, .. } => (tag, CommandKind::Wait),
                BlockingOperation::No
                | BlockingOperation::Postponed(_)
                | BlockingOperation::Released(_)
                | BlockingOperation::Forwarded => continue,
            };

            if self.cluster.is_some()
                && turn.version.blocked_clients == RoleChangeUnblockRule::RedirectAtCompletion
            {
                // In cluster mode 9.x redirects by the key's owner, and other clients stay blocked.
                self.redirect_blocked_client_if_needed(slot, turn);
                continue;
            }

            match self.unblock_action(slot, kind, turn) {
                UnblockAction::Stay => {}
                UnblockAction::Redirect(to) => {
                    let redirect = self.redirect_to(to, turn);
                    self.unblock(slot, tag, redirect, turn);
                }
                UnblockAction::Disconnect => {
                    self.stop_waiting(slot);
                    self.clients[slot.0 as usize].input.clear();
                    self.reply(slot, tag, Reply::Error(ErrorKind::Unblocked), turn);
                    // A `CLIENT KILL` in the same turn takes this reply back.
                    self.clients[slot.0 as usize].has_unsent_unblock = true;
                    self.close_asap(slot);
                }
            }
        }
    }

    /// Decides the treatment of a client blocked in `kind`, with the checks in the order of
    /// `disconnectOrRedirectAllBlockedClients` (9.x, blocked.c). `WAIT` does not write, so it stays
    /// blocked after `READONLY`. It has no key, so it is never redirected.
    fn unblock_action(
        &self,
        slot: ConnSlot,
        kind: CommandKind,
        turn: &EventLoopTurn<'_>,
    ) -> UnblockAction {
        match turn.version.blocked_clients {
            RoleChangeUnblockRule::UnblockAtDemotion
            | RoleChangeUnblockRule::UnblockAtCompletion => UnblockAction::Disconnect,
            RoleChangeUnblockRule::RedirectAtCompletion => {
                let client = &self.clients[slot.0 as usize];
                if client.readonly && !kind.flags().any(Flags::WRITE) {
                    return UnblockAction::Stay;
                }
                match self.primary {
                    Some(primary) if client.capa && kind != CommandKind::Wait => {
                        UnblockAction::Redirect(primary)
                    }
                    _ => UnblockAction::Disconnect,
                }
            }
        }
    }

    /// Returns whether a pause holds back `op`. The pause gate exempts only replicas, so it also
    /// applies to the link from the primary (8.0.1, server.c:4134).
    pub(super) fn stream_is_paused(&self, op: ReplOp) -> bool {
        if self.pause.is_empty() {
            return false;
        }
        let flags = match op {
            ReplOp::Ping
            | ReplOp::GetAck
            | ReplOp::HandOver(_)
            | ReplOp::HandOverOff
            | ReplOp::TakeOver(_)
            | ReplOp::ImportBegins(_)
            | ReplOp::ImportEnds(_) => Flags::NONE,
            ReplOp::Publish(..) | ReplOp::SetSlot(..) => Flags::MAY_REPLICATE,
            ReplOp::Set(..)
            | ReplOp::Import(..)
            | ReplOp::Restore(..)
            | ReplOp::Incr(..)
            | ReplOp::Del(..)
            | ReplOp::LPush(..)
            | ReplOp::LPop(..)
            | ReplOp::RPush(..)
            | ReplOp::XAdd(..)
            | ReplOp::FlushAll(_)
            | ReplOp::ExpireAt(..)
            | ReplOp::Expired(_) => Flags::WRITE,
        };
        self.pause.postpones(flags)
    }

    /// `CLIENT UNBLOCK` (8.0.1, networking.c:3483 `clientCommand`) replies 1 if the client was
    /// blocked, and 0 otherwise. Returns `None` if the process panics.
    pub(super) fn client_unblock(
        &mut self,
        target: ConnSlot,
        reason: ClientUnblockMode,
        turn: &mut EventLoopTurn<'_>,
    ) -> Option<Reply> {
        let Some(client) = self.clients.get(target.0 as usize) else {
            return Some(Reply::Int(0));
        };
        if !client.is_open() || client.closing {
            return Some(Reply::Int(0));
        }

        let (tag, timeout_reply) = if let Some(tagged_reply) = self.timeout_reply(client.blocked) {
            tagged_reply
        } else if let BlockingOperation::Postponed(request) = client.blocked
            && turn.version.postponed_unblock == PostponedUnblockRule::Panics
        {
            // `replyToBlockedClientTimedOut` has no case for a postponed client (issue 2111).
            if reason == ClientUnblockMode::Timeout {
                turn.effects.push(Effect::Panic);
                return None;
            }
            (request.tag, Reply::Nil)
        } else {
            return Some(Reply::Int(0));
        };

        let reply = match reason {
            ClientUnblockMode::Timeout => timeout_reply,
            ClientUnblockMode::Error => Reply::Error(ErrorKind::UnblockedByClient),
        };
        self.unblock(target, tag, reply, turn);
        Some(Reply::Int(1))
    }
}

/// Returns the `CLUSTER SETSLOT` of a client that is due, unless its timeout has made it so.
fn acknowledged_setslot(blocked: BlockingOperation, now: Time) -> Option<Request> {
    let BlockingOperation::Wait {
        tag,
        until,
        setslot: Some((slot, subcommand)),
        ..
    } = blocked
    else {
        return None;
    };
    let command = Command::ClusterSetSlot(slot, subcommand);
    (now < until).then_some(Request { tag, command })
}
