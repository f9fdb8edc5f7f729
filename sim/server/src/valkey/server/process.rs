//! `processCommand`: a command passes the gates of the node's behaviour, in their order.

use super::client::Blocked;
use super::hold::Hold;
use super::loading::loading_error;
use super::{ConnSlot, Effect, Server, Turn};
use crate::valkey::address::AddressBook;
use crate::valkey::behaviour::{RedirectInMulti, WhileInProgress, Wording};
use crate::valkey::command::Command;
use crate::valkey::command_table::{CommandKind, Flags};
use crate::valkey::defect::Defect;
use crate::valkey::error::ErrorKind;
use crate::valkey::gate::Gate;
use crate::valkey::message::{FailoverState, LinkState, Reply, Request, Tag};
use crate::valkey::note::{GateVerdict, Note};

/// What a gate says to a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum Answer {
    Pass,
    Redirect,
    /// Cluster mode: it depends on the keys.
    AskCluster,
    Postpone,
    Reject(ErrorKind),
}

impl Server {
    /// A request has been read from a connection. Behind a command that blocks it waits unread.
    #[inline(always)]
    pub(super) fn read_request(&mut self, slot: ConnSlot, request: Request, turn: &mut Turn<'_>) {
        let client = &mut self.clients[slot.0 as usize];
        if client.closing || !client.is_open() {
            return;
        }
        client.last_interaction = Some(turn.now);
        if client.is_waiting() || !client.input.is_empty() {
            client.input.push_back(request);
            return;
        }
        self.process_command(slot, request, turn);
    }

    /// Reads on after a blocking command has ended (`processPendingCommandAndInputBuffer`).
    pub(super) fn read_on(&mut self, slot: ConnSlot, turn: &mut Turn<'_>) {
        loop {
            let client = &mut self.clients[slot.0 as usize];
            if client.is_waiting() || client.closing || !client.is_open() {
                return;
            }
            let Some(request) = client.input.pop_front() else {
                return;
            };
            self.process_command(slot, request, turn);
        }
    }

    /// `processCommand` (8.0.1, server.c:3808). Each behaviour's gates are in
    /// [`Behaviour`](crate::valkey::Behaviour).
    pub(super) fn process_command(
        &mut self,
        slot: ConnSlot,
        request: Request,
        turn: &mut Turn<'_>,
    ) {
        self.handled += 1;
        if let Command::Module(_, call) = request.command
            && self.module_refuses(slot, request, call, turn)
        {
            return;
        }
        let kind = request.command.kind();
        let flags = self.effective_flags(slot, kind, turn);
        let verdict = match self.concerned_gates(slot, (kind, flags), turn) {
            0 => Some(GateVerdict::Passed),
            concerned => self.verdict(concerned, slot, &request, (kind, flags), turn),
        };
        let Some(verdict) = verdict else { return };
        self.trace_gate(slot, (request.tag, kind), verdict, turn);
        if self.cluster.is_some() {
            self.forget_asking(slot, kind, verdict);
        }
        match verdict {
            GateVerdict::Passed => {
                let client = &mut self.clients[slot.0 as usize];
                if client.in_multi
                    && !matches!(
                        kind,
                        CommandKind::Exec
                            | CommandKind::Discard
                            | CommandKind::Multi
                            | CommandKind::Watch
                            | CommandKind::Reset
                            | CommandKind::Quit
                    )
                {
                    client.queue.push((request.tag, request.command));
                    self.reply(slot, request.tag, Reply::Queued, turn);
                } else {
                    self.execute(slot, request.tag, request.command, turn);
                }
            }
            GateVerdict::Redirected(_, to) => {
                self.redirect_spoils(slot, kind, turn);
                let redirect = self.redirect_to(to, turn);
                self.reply(slot, request.tag, redirect, turn);
            }
            GateVerdict::Postponed(_) => {
                // `blockPostponeClient` (8.0.1, blocked.c:613): at the end of the list.
                let client = &mut self.clients[slot.0 as usize];
                client.blocked = Blocked::Postponed(request);
                client.place = self.postponed.join(slot);
            }
            GateVerdict::Rejected(_, error) => {
                let error = self.reject(slot, kind, error);
                self.reply(slot, request.tag, Reply::Error(error), turn);
            }
        }
    }

    /// The gates that do not simply let a command pass, a bit for each. Mostly there are none, and
    /// their order does not matter. Asking each by its name is much faster than going through a list.
    #[inline(always)]
    fn concerned_gates(
        &self,
        slot: ConnSlot,
        command: (CommandKind, Flags),
        turn: &Turn<'_>,
    ) -> u16 {
        let mut concerned = 0;
        macro_rules! ask {
            ($($gate:ident)*) => {
                // No gate is left out.
                const _: fn(Gate) = |($(Gate::$gate)|*)| {};
                $(if self.ask(Gate::$gate, slot, command, turn) != Answer::Pass {
                    concerned |= bit(Gate::$gate);
                })*
            };
        }
        ask!(UnknownCommand Authentication NoMulti ClusterRedirect StandaloneRedirect MinReplicas
             ReadOnlyReplica PubSubContext StaleData Loading ClientPause);
        concerned
    }

    /// The verdict of the first among the `concerned` gates, in the behaviour's order, that stops a
    /// command. None if that is the cluster's, which has answered the command then.
    #[inline(never)]
    fn verdict(
        &mut self,
        mut concerned: u16,
        slot: ConnSlot,
        request: &Request,
        (kind, flags): (CommandKind, Flags),
        turn: &mut Turn<'_>,
    ) -> Option<GateVerdict> {
        let mut gates = turn.behaviour.gates.iter().copied();
        while concerned != 0
            && let Some(gate) = gates.find(|gate| concerned & bit(*gate) != 0)
        {
            concerned &= !bit(gate);
            return Some(match self.ask(gate, slot, (kind, flags), turn) {
                Answer::AskCluster if self.sent_elsewhere(slot, *request, flags, turn) => {
                    return None;
                }
                Answer::Pass | Answer::AskCluster => continue,
                Answer::Redirect => match self.primary {
                    Some(_) if turn.has(Defect::RedirectsToItself) => {
                        GateVerdict::Redirected(gate, AddressBook::of(self.node))
                    }
                    Some(primary) => GateVerdict::Redirected(gate, primary),
                    None => continue,
                },
                Answer::Postpone => GateVerdict::Postponed(gate),
                Answer::Reject(error) => GateVerdict::Rejected(gate, error),
            });
        }
        Some(GateVerdict::Passed)
    }

    /// The command's flags; EXEC takes the union of what is queued.
    #[inline]
    fn effective_flags(&self, slot: ConnSlot, kind: CommandKind, turn: &Turn<'_>) -> Flags {
        let redis = &turn.behaviour.redis;
        let own = redis.flags(kind);
        if kind != CommandKind::Exec {
            return own;
        }
        let (mut any, mut all) = (own, own);
        for (_, command) in &self.clients[slot.0 as usize].queue {
            let flags = redis.flags(command.kind());
            any = any.with(flags);
            all = all.and(flags);
        }
        // What is queued may do what any of it does, but is allowed on stale data or while
        // loading only if all of it is.
        let allowances = Flags::STALE.with(Flags::LOADING);
        any.without(allowances).with(all.and(allowances))
    }

    /// One gate's answer.
    #[inline(always)]
    fn ask(
        &self,
        gate: Gate,
        slot: ConnSlot,
        (kind, flags): (CommandKind, Flags),
        turn: &Turn<'_>,
    ) -> Answer {
        let client = &self.clients[slot.0 as usize];
        match gate {
            Gate::ClusterRedirect => {
                if self.cluster.is_some() {
                    return Answer::AskCluster;
                }
            }
            Gate::Authentication => {
                // Who says neither of these is a client, and knows the password.
                if turn.config.requirepass
                    && !client.authenticated
                    && matches!(kind, CommandKind::ReplConf | CommandKind::Psync)
                {
                    return Answer::Reject(ErrorKind::NoAuth);
                }
            }
            Gate::UnknownCommand => {
                if let Some(error) = unknown(kind) {
                    return Answer::Reject(error);
                }
            }
            Gate::NoMulti => {
                if client.in_multi && flags.any(Flags::NO_MULTI) {
                    return no_multi(kind, turn);
                }
            }
            Gate::StandaloneRedirect => {
                if client.capa && self.primary.is_some() {
                    return self.redirect(flags, client.readonly, turn);
                }
            }
            Gate::MinReplicas => {
                if turn.config.min_replicas_to_write > 0
                    && flags.any(Flags::WRITE)
                    && self.primary.is_none()
                    && self.good_replicas(turn) < turn.config.min_replicas_to_write
                {
                    return Answer::Reject(ErrorKind::NoReplicas);
                }
            }
            Gate::ReadOnlyReplica => {
                if flags.any(Flags::WRITE)
                    && self.primary.is_some()
                    && turn.config.replica_read_only
                {
                    return Answer::Reject(ErrorKind::ReadOnly);
                }
            }
            Gate::PubSubContext => {
                if client.subscriptions > 0 && !client.resp3 && !flags.any(Flags::PUBSUB) {
                    return Answer::Reject(match turn.behaviour.wording {
                        Wording::V6_2 => ErrorKind::SubscriberContextUnsharded,
                        Wording::V7_2 | Wording::V8 | Wording::V9_0 | Wording::V9_1 => {
                            ErrorKind::SubscriberContext
                        }
                    });
                }
            }
            Gate::StaleData => {
                if self.primary.is_some()
                    && !turn.config.replica_serve_stale_data
                    && self.link.state() != LinkState::Up
                    && !flags.any(Flags::STALE)
                {
                    return Answer::Reject(ErrorKind::MasterDown);
                }
            }
            Gate::Loading => {
                if self.loading.is_some() && !flags.any(Flags::LOADING) {
                    return Answer::Reject(loading_error(turn.behaviour.wording));
                }
            }
            Gate::ClientPause => {
                if !self.pause.is_empty()
                    && !client.replica
                    && (self.pause.all()
                        || (self.pause.writes()
                            && flags.any(Flags::WRITE.with(Flags::MAY_REPLICATE))))
                {
                    return Answer::Postpone;
                }
            }
        }
        Answer::Pass
    }

    /// What a replica tells a client that has declared the capability. The condition looks at
    /// nothing else: not at the link, not at the pause, not at whether `primary_host` is a primary.
    #[inline]
    fn redirect(&self, flags: Flags, readonly: bool, turn: &Turn<'_>) -> Answer {
        if self.cluster.is_some() {
            // Commands with keys have been sent on by the cluster's gate.
            let by_data = flags.any(Flags::WRITE.with(Flags::READ));
            return if turn.behaviour.cluster.keyless_redirect && by_data && !readonly {
                Answer::Redirect
            } else {
                Answer::Pass
            };
        }
        let served = readonly && !turn.has(Defect::ReadersRedirected);
        if !flags.any(Flags::WRITE) && (served || !flags.any(Flags::READ)) {
            return Answer::Pass;
        }
        if self.failover.state != FailoverState::InProgress {
            // A target that knows of a failover holds (target-holds); no version tells it.
            return match self.hold {
                Hold::Nothing => Answer::Redirect,
                Hold::Redirects => Answer::Postpone,
            };
        }
        match turn.behaviour.while_in_progress {
            WhileInProgress::Redirect => Answer::Redirect,
            WhileInProgress::FallThrough => Answer::Pass,
            WhileInProgress::Postpone => Answer::Postpone,
        }
    }

    /// What a redirect does to a transaction (8.0.0-rc1: nothing; PR 895: see
    /// [`RedirectInMulti::Spoil`]).
    fn redirect_spoils(&mut self, slot: ConnSlot, kind: CommandKind, turn: &Turn<'_>) {
        match turn.behaviour.redirect_in_multi {
            RedirectInMulti::LeaveUntouched => {}
            RedirectInMulti::Spoil => self.spoil(slot, kind),
        }
    }

    /// Discards a transaction whose EXEC is redirected, and flags the transaction if the command is
    /// queued in one, so that EXEC aborts.
    pub(super) fn spoil(&mut self, slot: ConnSlot, kind: CommandKind) {
        let client = &mut self.clients[slot.0 as usize];
        if kind == CommandKind::Exec {
            self.discard_transaction(slot);
        } else if client.in_multi {
            client.dirty_exec = true;
        }
    }

    /// `resetClient`: ASKING holds for the next command, and all of a transaction.
    #[cold]
    pub(super) fn forget_asking(
        &mut self,
        slot: ConnSlot,
        kind: CommandKind,
        verdict: GateVerdict,
    ) {
        let postponed = matches!(verdict, GateVerdict::Postponed(_));
        let client = &mut self.clients[slot.0 as usize];
        if !postponed && !client.in_multi && kind != CommandKind::Asking {
            client.asking = false;
        }
    }

    /// `rejectCommand` (8.0.1, server.c): flags a transaction; a rejected EXEC aborts it
    /// (`execCommandAbort`) and wraps the error.
    fn reject(&mut self, slot: ConnSlot, kind: CommandKind, error: ErrorKind) -> ErrorKind {
        let client = &mut self.clients[slot.0 as usize];
        if kind == CommandKind::Exec && client.in_multi {
            self.discard_transaction(slot);
            return error.wrapped_in_execabort();
        }
        if client.in_multi {
            client.dirty_exec = true;
        }
        error
    }

    #[inline(always)]
    pub(super) fn trace_gate(
        &self,
        slot: ConnSlot,
        (tag, command): (Tag, CommandKind),
        verdict: GateVerdict,
        turn: &mut Turn<'_>,
    ) {
        // The operator's commands are traced with their replies.
        let Some(peer) = self.clients[slot.0 as usize]
            .peer
            .filter(|_| slot != ConnSlot::OPERATOR)
        else {
            return;
        };
        turn.effects.push(Effect::Note(Note::Gate {
            peer,
            number: tag.part_of(),
            command,
            verdict,
            belief: self.belief(),
        }));
    }
}

/// A gate's bit in a set of them.
const fn bit(gate: Gate) -> u16 {
    const { assert!(Gate::ALL.len() <= u16::BITS as usize) };
    1 << gate as u16
}

/// The error of a server that has no scripts but `EVAL`'s.
fn unknown(kind: CommandKind) -> Option<ErrorKind> {
    let errors = [
        (CommandKind::EvalRo, ErrorKind::UnknownEvalRo),
        (CommandKind::FCall, ErrorKind::UnknownFCall),
        (CommandKind::FCallNoWrites, ErrorKind::UnknownFCall),
        (CommandKind::FCallRo, ErrorKind::UnknownFCallRo),
    ];
    let error = errors.iter().find(|(unknown, _)| *unknown == kind);
    error.map(|(_, error)| *error)
}

/// The answer to a command that may not stand inside MULTI. 9.0 names it; up to 7.2 MULTI and WATCH
/// are executed, and refuse themselves.
fn no_multi(kind: CommandKind, turn: &Turn<'_>) -> Answer {
    let (multi, watch) = (kind == CommandKind::Multi, kind == CommandKind::Watch);
    Answer::Reject(match turn.behaviour.wording {
        Wording::V6_2 | Wording::V7_2 if multi || watch => return Answer::Pass,
        Wording::V6_2 | Wording::V7_2 | Wording::V8 => ErrorKind::NotInTransaction,
        Wording::V9_0 | Wording::V9_1 if multi => ErrorKind::MultiInTransaction,
        Wording::V9_0 | Wording::V9_1 if watch => ErrorKind::WatchInTransaction,
        Wording::V9_0 | Wording::V9_1 => ErrorKind::PsyncInTransaction,
    })
}
