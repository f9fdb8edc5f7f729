//! `processCommand`: runs the server version's checks, which may redirect or stop a command.

use super::client::BlockingOperation;
use super::loading::loading_error;
use super::stated_rule::RuleOutcome;
use super::{ConnSlot, Effect, EventLoopTurn, OPERATOR_HOST, Server};
use crate::valkey::RuleUse;
use crate::valkey::{
    AddressBook, Command, CommandKind, ErrorKind, ErrorWording, FailoverState,
    FailoverTargetRedirectRule, Flags, Gate, GateVerdict, InjectedDefect, LinkState,
    RedirectInMulti, Reply, Request, RequestTag, ServerEvent,
};

/// A single gate's decision on a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum CommandGateDecision {
    Pass,
    Redirect,
    /// Cluster mode: the decision depends on the command's keys.
    RouteByKeys,
    /// The decision is in the gate's [`HandOverRule`](crate::valkey::HandOverRule).
    FollowRule,
    Postpone,
    Reject(ErrorKind),
}

impl Server {
    /// Processes a request, or queues it behind the connection's blocked command.
    #[inline(always)]
    pub(super) fn read_request(
        &mut self,
        slot: ConnSlot,
        request: Request,
        turn: &mut EventLoopTurn<'_>,
    ) {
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

    /// `processPendingCommandAndInputBuffer`: processes queued requests after a client is
    /// unblocked.
    pub(super) fn process_pending_input(&mut self, slot: ConnSlot, turn: &mut EventLoopTurn<'_>) {
        loop {
            let client = &mut self.clients[slot.0 as usize];
            if client.is_waiting()
                || client.closing
                || !client.is_open()
                || self.migrate.is_blocking()
            {
                return;
            }
            let Some(request) = client.input.pop_front() else {
                return;
            };
            self.process_command(slot, request, turn);
        }
    }

    /// `processCommand` (8.0.1, server.c:3808). Each version's gates are in
    /// [`Behaviour`](crate::valkey::Behaviour).
    pub(super) fn process_command(
        &mut self,
        slot: ConnSlot,
        request: Request,
        turn: &mut EventLoopTurn<'_>,
    ) {
        // A constant kind lets the compiler drop the other commands' code for the most frequent two.
        if let Command::Get(_) = request.command {
            self.process_inline(slot, &request, CommandKind::Get, turn);
        } else if let Command::Set(..) = request.command {
            self.process_inline(slot, &request, CommandKind::Set, turn);
        } else {
            self.process_inline(slot, &request, request.command.kind(), turn);
        }
    }

    /// The body of `process_command`, which inlining specializes for `kind`.
    #[inline(always)]
    fn process_inline(
        &mut self,
        slot: ConnSlot,
        request: &Request,
        kind: CommandKind,
        turn: &mut EventLoopTurn<'_>,
    ) {
        self.commands_this_turn += 1;
        if let Command::Module(_, call) = request.command
            && self.reject_module_command(slot, *request, call, turn)
        {
            return;
        }

        let flags = self.effective_flags(slot, kind, turn);
        // A gate is one check of `processCommand`. The order of the gates matters only if some of
        // them do not simply pass the command, which is rare.
        let verdict = match self.active_gates(slot, kind, flags, turn) {
            0 => Some(GateVerdict::Passed),
            active => self.verdict(active, slot, request, kind, flags, turn),
        };
        let Some(verdict) = verdict else { return };
        self.trace_gate(slot, request.tag, kind, verdict, turn);

        match verdict {
            GateVerdict::Passed => {
                if self.clients[slot.0 as usize].in_multi && is_queued_in_transaction(kind) {
                    self.queue_command(slot, *request, turn);
                } else {
                    self.execute(slot, request.tag, &request.command, turn);
                }
            }
            GateVerdict::Redirected(_, to) => {
                // 8.0.0-rc1 leaves the client's transaction untouched; PR 895 flags it.
                match turn.version.redirect_in_multi {
                    RedirectInMulti::LeaveUntouched => {}
                    RedirectInMulti::Spoil => self.flag_transaction(slot, kind),
                }
                let redirect = self.redirect_to(to, turn);
                self.reply(slot, request.tag, redirect, turn);
            }
            GateVerdict::Postponed(_) => {
                // `blockPostponeClient` (8.0.1, blocked.c:613): at the end of the list.
                let client = &mut self.clients[slot.0 as usize];
                client.blocked = BlockingOperation::Postponed(*request);
                client.ticket = self.postponed.push(slot);
            }
            GateVerdict::Rejected(_, error) => {
                let error = self.reject(slot, kind, error);
                self.reply(slot, request.tag, Reply::Error(error), turn);
            }
            GateVerdict::Forwarded { to, hops } => self.forward(slot, *request, to, hops, turn),
        }

        if self.cluster.is_some() {
            self.reset_asking(slot, kind, verdict);
        }
    }

    /// `queueMultiCommand` (8.0.1, multi.c:66). A transaction that is bound to fail stores no more
    /// commands, although it answers `+QUEUED`.
    fn queue_command(&mut self, slot: ConnSlot, request: Request, turn: &mut EventLoopTurn<'_>) {
        let client = &mut self.clients[slot.0 as usize];
        let is_aborted =
            client.dirty_exec && !turn.has_defect(InjectedDefect::IncompleteTransactionRuns);
        let is_outdated = client.dirty_cas && !turn.version.base.queues_after_watched_change();
        if !is_aborted && !is_outdated {
            client.queue.push((request.tag, request.command));
        }
        self.reply(slot, request.tag, Reply::Queued, turn);
    }

    /// Returns the queued commands whose keys and flags count for `EXEC`.
    pub(super) fn commands_of_exec(
        &self,
        slot: ConnSlot,
        turn: &EventLoopTurn<'_>,
    ) -> &[(RequestTag, Command)] {
        let client = &self.clients[slot.0 as usize];
        let will_fail = client.dirty_exec || client.dirty_cas;
        if will_fail && turn.version.base.frees_failed_transaction() {
            &[]
        } else {
            &client.queue
        }
    }

    /// Returns the gates that do not simply pass the command, as a bitmask.
    ///
    /// This is the hot path, and the mask is usually empty, in which case the gates' order is
    /// irrelevant. Evaluating each gate by name is much faster than walking the version's list.
    /// `verdict` evaluates the few set bits again, which spares this path from storing decisions.
    #[inline(always)]
    fn active_gates(
        &self,
        slot: ConnSlot,
        kind: CommandKind,
        flags: Flags,
        turn: &EventLoopTurn<'_>,
    ) -> u16 {
        let mut active = 0;
        macro_rules! evaluate_gate {
            ($($gate:ident)*) => {
                // This pattern fails to compile if a gate is missing from the list.
                const _: fn(Gate) = |($(Gate::$gate)|*)| {};
                $(if self.evaluate_gate(Gate::$gate, slot, kind, flags, turn) != CommandGateDecision::Pass {
                    active |= gate_bit(Gate::$gate);
                })*
            };
        }
        evaluate_gate!(UnknownCommand Authentication NoMulti ClusterRedirect StandaloneRedirect MinReplicas
             ReadOnlyReplica PubSubContext StaleData Loading ClientPause StatedRule);
        active
    }

    /// Returns the verdict of the first gate in `active`, in the version's order, that stops
    /// the command. Returns `None` if the cluster gate stopped it, since that gate sends its own
    /// reply.
    #[inline(never)]
    fn verdict(
        &mut self,
        mut active: u16,
        slot: ConnSlot,
        request: &Request,
        kind: CommandKind,
        flags: Flags,
        turn: &mut EventLoopTurn<'_>,
    ) -> Option<GateVerdict> {
        let mut gates = turn.version.gates.iter().copied();
        let mut next_gate = |active: u16| {
            if active & gate_bit(Gate::StatedRule) != 0 {
                return Some(Gate::StatedRule);
            }
            gates.find(|gate| active & gate_bit(*gate) != 0)
        };
        while active != 0
            && let Some(gate) = next_gate(active)
        {
            active &= !gate_bit(gate);
            let verdict = match self.evaluate_gate(gate, slot, kind, flags, turn) {
                CommandGateDecision::Pass => continue,
                CommandGateDecision::RouteByKeys => {
                    if self.redirect_in_cluster(slot, *request, flags, turn) {
                        return None;
                    }
                    continue;
                }
                CommandGateDecision::FollowRule => {
                    match self.follow_rule(gate, slot, kind, flags, turn) {
                        RuleOutcome::Skips(skipped) => {
                            skipped.iter().for_each(|gate| active &= !gate_bit(*gate));
                            continue;
                        }
                        RuleOutcome::Stops(verdict) => verdict,
                    }
                }
                CommandGateDecision::Redirect => self.redirect_verdict(gate, turn),
                CommandGateDecision::Postpone => GateVerdict::Postponed(gate),
                CommandGateDecision::Reject(error) => GateVerdict::Rejected(gate, error),
            };
            return Some(verdict);
        }
        Some(GateVerdict::Passed)
    }

    /// Returns the verdict with which a replica sends a command to its primary.
    #[inline]
    pub(super) fn redirect_verdict(&self, gate: Gate, turn: &EventLoopTurn<'_>) -> GateVerdict {
        let to = if turn.has_defect(InjectedDefect::RedirectsToItself) {
            AddressBook::of(self.node)
        } else {
            self.primary.expect("only a replica redirects")
        };
        GateVerdict::Redirected(gate, to)
    }

    /// Returns the command's flags. EXEC combines those of the queued commands.
    #[inline(always)]
    pub(super) fn effective_flags(
        &self,
        slot: ConnSlot,
        kind: CommandKind,
        turn: &EventLoopTurn<'_>,
    ) -> Flags {
        let flags_of = |kind: CommandKind| {
            let flags = turn.version.redis.command_flags(kind);
            // These versions replicate `CLUSTER SETSLOT`, so a write pause postpones it.
            if kind == CommandKind::ClusterSetSlot && turn.version.cluster.replicates_setslot {
                flags.with(Flags::MAY_REPLICATE)
            } else {
                flags
            }
        };
        let command_flags = flags_of(kind);
        if kind != CommandKind::Exec {
            return command_flags;
        }

        let mut any = command_flags;
        let mut all = command_flags;
        for (_, command) in self.commands_of_exec(slot, turn) {
            let mut flags = flags_of(command.kind());
            if checks_staleness_itself(command.kind(), turn) {
                flags = flags.with(Flags::STALE);
            }
            any = any.with(flags);
            all = all.and(flags);
        }

        // A transaction has the effects of any of its commands, but is allowed on stale data or
        // while loading only if all of them are.
        let allowances = Flags::STALE.with(Flags::LOADING);
        any.without(allowances).with(all.and(allowances))
    }

    /// Evaluates one gate.
    #[inline(always)]
    fn evaluate_gate(
        &self,
        gate: Gate,
        slot: ConnSlot,
        kind: CommandKind,
        flags: Flags,
        turn: &EventLoopTurn<'_>,
    ) -> CommandGateDecision {
        let client = &self.clients[slot.0 as usize];
        match gate {
            Gate::ClusterRedirect => {
                if self.cluster.is_some() {
                    return CommandGateDecision::RouteByKeys;
                }
            }
            Gate::Authentication => {
                // Only replicas are checked. Simulated clients are assumed to have authenticated.
                if turn.config.requirepass
                    && !client.authenticated
                    && matches!(kind, CommandKind::ReplConf | CommandKind::Psync)
                {
                    return CommandGateDecision::Reject(ErrorKind::NoAuth);
                }
            }
            Gate::UnknownCommand => {
                if let Some(error) = unknown_command_error(kind) {
                    return CommandGateDecision::Reject(error);
                }
            }
            Gate::NoMulti => {
                if client.in_multi && flags.any(Flags::NO_MULTI) {
                    return no_multi(kind, turn);
                }
            }
            Gate::StandaloneRedirect => {
                if client.capa && self.primary.is_some() {
                    return self.evaluate_redirect_gate(flags, client.readonly, turn);
                }
            }
            Gate::StatedRule => {
                if self.primary.is_some()
                    && turn.config.rule.is_some()
                    && client.peer != Some(OPERATOR_HOST)
                    && needs_primary(flags, client.readonly)
                {
                    return CommandGateDecision::FollowRule;
                }
            }
            Gate::MinReplicas => {
                if self.lacks_good_replicas(turn.config) && flags.any(Flags::WRITE) {
                    return CommandGateDecision::Reject(ErrorKind::NoReplicas);
                }
            }
            Gate::ReadOnlyReplica => {
                if flags.any(Flags::WRITE)
                    && self.primary.is_some()
                    && turn.config.replica_read_only
                {
                    return CommandGateDecision::Reject(ErrorKind::ReadOnly);
                }
            }
            Gate::PubSubContext => {
                if client.subscriptions > 0 && !client.resp3 && !flags.any(Flags::PUBSUB) {
                    return CommandGateDecision::Reject(match turn.version.wording {
                        ErrorWording::V6_2 => ErrorKind::SubscriberContextUnsharded,
                        ErrorWording::V7_2
                        | ErrorWording::V8
                        | ErrorWording::V9_0
                        | ErrorWording::V9_1 => ErrorKind::SubscriberContext,
                    });
                }
            }
            Gate::StaleData => {
                // From 7.0 a script without a shebang is tested after all gates, so loading, a
                // pause or MULTI comes first.
                if self.refuses_stale_data(turn)
                    && !flags.any(Flags::STALE)
                    && !self.stops_script_first(slot, kind, flags, turn)
                {
                    return CommandGateDecision::Reject(ErrorKind::MasterDown);
                }
            }
            Gate::Loading => {
                if (self.loading).is_some_and(|loading| loading.refuses(kind, flags)) {
                    return CommandGateDecision::Reject(loading_error(turn.version.wording));
                }
            }
            Gate::ClientPause => {
                if !self.pause.is_empty() && !client.replica && self.pause.postpones(flags) {
                    return CommandGateDecision::Postpone;
                }
            }
        }
        CommandGateDecision::Pass
    }

    /// Returns whether the node is a replica whose link is not up and that may not serve stale data.
    #[inline(always)]
    pub(super) fn refuses_stale_data(&self, turn: &EventLoopTurn<'_>) -> bool {
        self.primary.is_some()
            && !turn.config.replica_serve_stale_data
            && self.link.state() != LinkState::Up
    }

    /// Returns whether loading, a pause or `MULTI` stops a script before it is rejected for stale
    /// data.
    fn stops_script_first(
        &self,
        slot: ConnSlot,
        kind: CommandKind,
        flags: Flags,
        turn: &EventLoopTurn<'_>,
    ) -> bool {
        checks_staleness_itself(kind, turn)
            && (self.clients[slot.0 as usize].in_multi
                || (self.loading).is_some_and(|loading| loading.refuses(kind, flags))
                || (!self.pause.is_empty() && self.pause.postpones(flags)))
    }

    /// Evaluates the redirect gate on a replica, for a client with the capability. Valkey ignores
    /// the link, the pause, and whether `primary_host` really is a primary.
    #[inline]
    fn evaluate_redirect_gate(
        &self,
        flags: Flags,
        readonly: bool,
        turn: &EventLoopTurn<'_>,
    ) -> CommandGateDecision {
        if self.cluster.is_some() {
            // The cluster gate has already redirected commands with keys.
            let accesses_data = flags.any(Flags::WRITE.with(Flags::READ));
            return if turn.version.cluster.keyless_redirect && accesses_data && !readonly {
                CommandGateDecision::Redirect
            } else {
                CommandGateDecision::Pass
            };
        }

        let serves_reads = readonly && !turn.has_defect(InjectedDefect::ReadersRedirected);
        if !needs_primary(flags, serves_reads) {
            CommandGateDecision::Pass
        } else if self.failover.state == FailoverState::InProgress {
            CommandGateDecision::FollowRule
        } else if self.is_announced_target
            && turn.version.failover_target == FailoverTargetRedirectRule::Holds
        {
            CommandGateDecision::Postpone
        } else {
            CommandGateDecision::Redirect
        }
    }

    /// `flagTransaction`: makes a later EXEC abort. If the command is EXEC itself, this discards
    /// the transaction.
    pub(super) fn flag_transaction(&mut self, slot: ConnSlot, kind: CommandKind) {
        let client = &mut self.clients[slot.0 as usize];
        if kind == CommandKind::Exec {
            self.discard_transaction(slot);
        } else if client.in_multi {
            client.dirty_exec = true;
        }
    }

    /// `resetClient` (9.1.2, networking.c:3423): ASKING lasts for the next command, or for a whole
    /// transaction. This runs after the command, so `MULTI` keeps the flag and `EXEC` clears it.
    #[cold]
    pub(super) fn reset_asking(&mut self, slot: ConnSlot, kind: CommandKind, verdict: GateVerdict) {
        let postponed = matches!(verdict, GateVerdict::Postponed(_));
        let client = &mut self.clients[slot.0 as usize];
        if !postponed && !client.in_multi && kind != CommandKind::Asking {
            client.asking = false;
        }
    }

    /// `rejectCommand` (8.0.1, server.c): flags a transaction; a rejected EXEC aborts it
    /// (`execCommandAbort`) and wraps the error.
    fn reject(&mut self, slot: ConnSlot, kind: CommandKind, error: ErrorKind) -> ErrorKind {
        if !self.clients[slot.0 as usize].in_multi {
            return error;
        }
        self.flag_transaction(slot, kind);
        if kind == CommandKind::Exec {
            error.wrapped_in_execabort()
        } else {
            error
        }
    }

    #[inline(always)]
    pub(super) fn trace_gate(
        &self,
        slot: ConnSlot,
        tag: RequestTag,
        command: CommandKind,
        verdict: GateVerdict,
        turn: &mut EventLoopTurn<'_>,
    ) {
        // The operator's commands are traced with their replies.
        let peer = self.clients[slot.0 as usize].peer;
        let Some(peer) = peer.filter(|peer| *peer != OPERATOR_HOST) else {
            return;
        };

        turn.effects.push(Effect::Note(ServerEvent::Gate {
            peer,
            number: tag.part_of(),
            command,
            verdict,
            belief: self.replication_status(),
            rule_use: (turn.config.rule.as_ref()).and_then(|_| self.rule_use(slot, command, turn)),
        }));
    }

    #[cold]
    fn rule_use(
        &self,
        slot: ConnSlot,
        kind: CommandKind,
        turn: &EventLoopTurn<'_>,
    ) -> Option<RuleUse> {
        let gate = Gate::StatedRule;
        let flags = self.effective_flags(slot, kind, turn);
        if self.evaluate_gate(gate, slot, kind, flags, turn) != CommandGateDecision::FollowRule {
            return None;
        }

        let (case, response) = self.rule_response(gate, slot, flags, turn)?;
        let held_until = self.clients[slot.0 as usize].held_until;
        let is_past_limit = held_until.is_some_and(|end| end <= turn.now);
        Some(RuleUse {
            case,
            has_hold_ended: response.hold_limit.is_some() && is_past_limit,
        })
    }
}

/// Returns whether a command is for a primary. A replica serves those that touch no data, and reads
/// after `READONLY`.
#[inline(always)]
fn needs_primary(flags: Flags, readonly: bool) -> bool {
    flags.any(Flags::WRITE) || (flags.any(Flags::READ) && !readonly)
}

/// Returns whether the command is a script without a shebang. From 7.0 it has the flag `STALE`, so
/// only `scriptPrepareForRun` (8.0.1, script.c:209) rejects it for stale data, after all gates.
fn checks_staleness_itself(kind: CommandKind, turn: &EventLoopTurn<'_>) -> bool {
    turn.version.redis.newer_flags && matches!(kind, CommandKind::Eval | CommandKind::EvalRo)
}

/// Returns a gate's bit in a gate mask.
const fn gate_bit(gate: Gate) -> u16 {
    const { assert!(Gate::ALL.len() <= u16::BITS as usize) };
    1 << gate as u16
}

/// Returns the error for a script command that 6.2 lacks. It has only `EVAL`.
fn unknown_command_error(kind: CommandKind) -> Option<ErrorKind> {
    let errors = [
        (CommandKind::EvalRo, ErrorKind::UnknownEvalRo),
        (CommandKind::FCall, ErrorKind::UnknownFCall),
        (CommandKind::FCallNoWrites, ErrorKind::UnknownFCall),
        (CommandKind::FCallRo, ErrorKind::UnknownFCallRo),
        (CommandKind::SSubscribe, ErrorKind::UnknownCommand),
        (CommandKind::SPublish, ErrorKind::UnknownCommand),
    ];
    let error = errors.iter().find(|(unknown, _)| *unknown == kind);
    error.map(|(_, error)| *error)
}

/// Returns whether a command inside MULTI is queued. The others run at once.
#[inline(always)]
fn is_queued_in_transaction(kind: CommandKind) -> bool {
    !matches!(
        kind,
        CommandKind::Exec
            | CommandKind::Discard
            | CommandKind::Multi
            | CommandKind::Watch
            | CommandKind::Reset
            | CommandKind::Quit
    )
}

/// Evaluates the gate for a `NO_MULTI` command inside MULTI. 9.0 names the command in the error. Up
/// to 7.2, MULTI and WATCH pass and return their own errors.
fn no_multi(kind: CommandKind, turn: &EventLoopTurn<'_>) -> CommandGateDecision {
    let is_multi = kind == CommandKind::Multi;
    let is_watch = kind == CommandKind::Watch;
    CommandGateDecision::Reject(match turn.version.wording {
        ErrorWording::V6_2 | ErrorWording::V7_2 if is_multi || is_watch => {
            return CommandGateDecision::Pass;
        }
        ErrorWording::V6_2 | ErrorWording::V7_2 | ErrorWording::V8 => ErrorKind::NotInTransaction,
        ErrorWording::V9_0 | ErrorWording::V9_1 if is_multi => ErrorKind::MultiInTransaction,
        ErrorWording::V9_0 | ErrorWording::V9_1 if is_watch => ErrorKind::WatchInTransaction,
        ErrorWording::V9_0 | ErrorWording::V9_1 => ErrorKind::PsyncInTransaction,
    })
}
