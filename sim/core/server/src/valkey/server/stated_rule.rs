//! The application of a [`HandOverRule`](crate::valkey::HandOverRule) to a command, and the limits
//! of its holds.
//!
//! The rule that a scenario states is the first gate. The version's own is in its redirect gate.

use super::client::BlockingOperation;
use super::{ConnSlot, Effect, EventLoopTurn, Server};
use crate::valkey::{
    CommandKind, ErrorKind, FailoverState, Flags, Gate, GateVerdict, RuleAccess, RuleAction,
    RuleCase, RuleClients, RuleMoment, RuleResponse, ServerEvent,
};
use rebound_engine::Time;

/// The result of a rule for one command.
pub(super) enum RuleOutcome {
    /// The command goes on to the later gates, except these.
    Skips(&'static [Gate]),
    Stops(GateVerdict),
}

/// The gates that keep a replica from executing a write during the hand-over.
const WRITE_GATES: &[Gate] = &[
    Gate::StandaloneRedirect,
    Gate::ReadOnlyReplica,
    Gate::ClientPause,
];

impl Server {
    /// Applies the rule of `gate` to a command that accesses data.
    #[inline]
    pub(super) fn follow_rule(
        &mut self,
        gate: Gate,
        slot: ConnSlot,
        kind: CommandKind,
        flags: Flags,
        turn: &EventLoopTurn<'_>,
    ) -> RuleOutcome {
        let Some((case, response)) = self.rule_response(gate, slot, flags, turn) else {
            return RuleOutcome::Skips(&[]);
        };
        if let Some(limit) = response.hold_limit
            && self.hold_until(slot, turn.now + limit) > turn.now
        {
            return RuleOutcome::Stops(GateVerdict::Postponed(Gate::StatedRule));
        }

        // A decision that a release can make too is traced under that release's gate, so a rule that
        // restates a version has its traces.
        let traced_gate = if case.clients == RuleClients::Capable {
            Gate::StandaloneRedirect
        } else {
            Gate::StatedRule
        };
        let is_write = case.access == RuleAccess::Writes;
        match response.action {
            RuleAction::Redirect => RuleOutcome::Stops(self.redirect_verdict(traced_gate, turn)),
            RuleAction::Hold => RuleOutcome::Stops(GateVerdict::Postponed(traced_gate)),
            RuleAction::Error(ErrorKind::ReadOnly) if is_write => {
                // The read-only gate gives this error. Only a stated rule is ahead of every pause.
                if gate == Gate::StatedRule && turn.config.replica_read_only {
                    RuleOutcome::Skips(&[Gate::StandaloneRedirect, Gate::ClientPause])
                } else {
                    RuleOutcome::Skips(&[Gate::StandaloneRedirect])
                }
            }
            RuleAction::Error(error) => {
                RuleOutcome::Stops(GateVerdict::Rejected(Gate::StatedRule, error))
            }
            RuleAction::Serve if is_write => RuleOutcome::Skips(WRITE_GATES),
            RuleAction::Serve => RuleOutcome::Skips(&[Gate::StandaloneRedirect]),
            RuleAction::Forward => self.forward_outcome(slot, kind, turn),
        }
    }

    /// Returns the case of a command, with the response of the rule of `gate`, if that has one.
    #[inline]
    pub(super) fn rule_response(
        &self,
        gate: Gate,
        slot: ConnSlot,
        flags: Flags,
        turn: &EventLoopTurn<'_>,
    ) -> Option<(RuleCase, RuleResponse)> {
        let moment = if self.failover.state == FailoverState::InProgress {
            RuleMoment::HandOver
        } else if self.is_announced_target {
            RuleMoment::Target
        } else if self.has_handed_over {
            RuleMoment::After
        } else {
            return None;
        };
        let case = RuleCase {
            moment,
            access: if flags.any(Flags::WRITE) {
                RuleAccess::Writes
            } else {
                RuleAccess::Reads
            },
            clients: if self.clients[slot.0 as usize].capa {
                RuleClients::Capable
            } else {
                RuleClients::Plain
            },
        };

        let rule = if gate == Gate::StatedRule {
            turn.config.rule.as_deref()?
        } else {
            &turn.version.while_in_progress
        };
        Some((case, rule.response(case)?))
    }

    fn forward_outcome(
        &self,
        slot: ConnSlot,
        kind: CommandKind,
        turn: &EventLoopTurn<'_>,
    ) -> RuleOutcome {
        // The state of a real client's connection cannot move to another node. Such a run is
        // reported as not simulated.
        let (Some(to), None) = (self.primary, &turn.module) else {
            return RuleOutcome::Skips(&[]);
        };

        // A transaction is queued here, and forwarded as a whole by an `EXEC` that can succeed.
        let client = &self.clients[slot.0 as usize];
        let will_fail = client.dirty_exec || client.dirty_cas;
        if client.in_multi && (kind != CommandKind::Exec || will_fail) {
            return RuleOutcome::Skips(WRITE_GATES);
        }

        let hops = client.forwarded_hops.saturating_add(1);
        RuleOutcome::Stops(GateVerdict::Forwarded { to, hops })
    }

    /// Returns the end of the connection's hold, which is `end` if it begins now. The commands that
    /// are pipelined behind a held one share its limit.
    fn hold_until(&mut self, slot: ConnSlot, end: Time) -> Time {
        let client = &mut self.clients[slot.0 as usize];
        if client.held_until.is_none() {
            self.hold_ends.insert((end, slot));
        }
        *client.held_until.get_or_insert(end)
    }

    /// Returns whether the stated rule holds a command until a limit.
    pub fn has_limited_hold(&self) -> bool {
        self.clients.iter().any(|client| {
            client.held_until.is_some() && matches!(client.blocked, BlockingOperation::Postponed(_))
        })
    }

    /// Applies the limits of the stated rule to the writes that `waiting-for-sync` has postponed.
    pub(super) fn limit_earlier_holds(&mut self, turn: &EventLoopTurn<'_>) {
        if turn.config.rule.is_none() {
            return;
        }
        for slot in (0..self.clients.len() as u32).map(ConnSlot) {
            let BlockingOperation::Postponed(request) = self.clients[slot.0 as usize].blocked
            else {
                continue;
            };
            let flags = self.effective_flags(slot, request.command.kind(), turn);
            if flags.any(Flags::WRITE)
                && let Some((_, response)) = self.rule_response(Gate::StatedRule, slot, flags, turn)
                && let Some(limit) = response.hold_limit
            {
                self.hold_until(slot, turn.now + limit);
            }
        }
    }

    /// Releases the commands whose hold has reached its limit. They pass all gates again.
    #[cold]
    pub(super) fn end_due_holds(&mut self, turn: &mut EventLoopTurn<'_>) {
        while let Some(&(end, slot)) = self.hold_ends.first()
            && end <= turn.now
        {
            self.hold_ends.pop_first();
            let client = &mut self.clients[slot.0 as usize];
            let is_held = matches!(client.blocked, BlockingOperation::Postponed(_));
            if is_held && client.held_until == Some(end) {
                self.postponed.remove(client.ticket);
                client.unpostpone();
                client.ticket = self.unblocked.push(slot);
                turn.effects.push(Effect::Note(ServerEvent::Released {
                    commands: 1,
                    peer: client.peer,
                }));
            }
        }
    }
}
