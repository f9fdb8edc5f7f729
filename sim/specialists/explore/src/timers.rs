//! The model checker's timer steps, partial-order reduction and invariant checks. Virtual time
//! advances only when the search fires a timer.

use rebound_engine::{Duration, Time};
use rebound_sim::client::Input;
use rebound_sim::results::CheckId;
use rebound_sim::valkey::{FailoverState, Message, NodeId, WriteId};

use crate::scenario::MAX_WRITES;
use crate::state::{ExploredClientState, ExploredNodeState, ModelCheckerState};
use crate::transition::TransitionExecutor;
use crate::wire::{ConnectionDirection, ConnectionOpener, ExploredConnection, InFlightPayload};

impl ModelCheckerState {
    /// Returns whether a command or a failover is in progress.
    pub(crate) fn is_unfinished(&self) -> bool {
        let fails_over = |node: &ExploredNodeState| {
            node.up && node.process.get().server.failover_state() != FailoverState::NoFailover
        };
        self.has_open_commands() || self.nodes.iter().any(fails_over)
    }

    /// Returns whether a hold with a limit is pending, and may still be let reach it.
    pub(crate) fn may_wait_for_hold(&self) -> bool {
        let holds =
            |node: &ExploredNodeState| node.up && node.process.get().server.has_limited_hold();
        self.remaining_faults.hold_waits > 0 && self.nodes.iter().any(holds)
    }

    fn has_open_commands(&self) -> bool {
        let open = |snapshot: &ExploredClientState| {
            !snapshot.is_removed && snapshot.client.get().open_commands() > 0
        };
        self.clients.iter().any(open)
    }

    /// Returns the earliest timer of any process.
    fn next_timer(&self) -> Time {
        let nodes = self.nodes.iter().filter(|node| node.up);
        let nodes = nodes.map(|node| node.process.get().server.next_wake());
        let clients = self.clients.iter();
        let clients = clients.filter(|snapshot| snapshot.begun && !snapshot.is_removed);
        let clients = clients.map(|snapshot| snapshot.client.get().next_due());
        let failing = self.failing_attempts.iter().map(|(at, ..)| *at);
        let timers = nodes.chain(clients).chain(failing);
        timers.min().unwrap_or(Time::NEVER)
    }
}

impl TransitionExecutor<'_> {
    /// Advances time until a timer has an effect. Returns whether a message was in flight, which
    /// uses up one of the bounded waits.
    pub(crate) fn wait(&mut self) -> bool {
        let chosen = self.state.wires.iter().any(|wire| wire.is_busy());
        let is_for_hold = chosen && self.state.may_wait_for_hold();
        let budget = &mut self.state.remaining_faults;
        if is_for_hold {
            budget.hold_waits -= 1;
        } else if chosen {
            budget.waits = budget.waits.saturating_sub(1);
        }

        self.busy = false;
        while !self.busy {
            let next = self.state.next_timer();
            if next > self.state.until {
                self.state.now = self.state.until;
                break;
            }
            self.fire_timers(next);
        }
        // Marks all nodes as changed, so that their timestamps are canonicalised against the new
        // time.
        for node in &mut self.state.nodes {
            node.process.make_mut();
        }
        chosen
    }

    /// Fires the timers that are due at `at`.
    fn fire_timers(&mut self, at: Time) {
        self.state.now = self.state.now.max(at);
        let now = self.state.now;
        for node in 0..self.state.nodes.len() {
            let ExploredNodeState { process, up } = &self.state.nodes[node];
            if *up && process.get().server.next_wake() <= now {
                self.run_turn(NodeId(node as u16));
            }
        }
        self.fail_due_connects();
        for client in 0..self.state.clients.len() {
            let snapshot = &self.state.clients[client];
            if snapshot.begun && !snapshot.is_removed && snapshot.client.get().next_due() <= now {
                self.call(client as u8, Input::Wake);
            }
        }
        // Repeated acknowledgements were delivered directly, and still need a turn.
        while let Some(node) = self.server_with_input() {
            self.run_turn(node);
        }
    }

    /// Delivers messages without delay and fires timers, until `end`.
    pub(crate) fn run_until(&mut self, end: Time) {
        loop {
            self.settle();
            let wires = &self.state.wires;
            let carries = |direction: ConnectionDirection| {
                wires
                    .iter()
                    .position(move |wire| !wire.queues[direction as usize].is_empty())
            };
            if let Some(wire) = carries(ConnectionDirection::Forward) {
                self.deliver(wire, ConnectionDirection::Forward);
            } else if let Some(wire) = carries(ConnectionDirection::Backward) {
                self.deliver(wire, ConnectionDirection::Backward);
            } else if self.state.next_timer() <= end {
                self.fire_timers(self.state.next_timer());
            } else {
                break;
            }
        }
        self.state.now = end;
    }

    /// Returns a delivery that affects only its receiver and so can happen at once: delaying it is
    /// equivalent to delaying its consequences. This does not hold while a timer or a fault could
    /// still intervene.
    pub(crate) fn commuting_delivery(&self) -> Option<(usize, ConnectionDirection)> {
        if !self.scenario.reduced || !self.state.remaining_faults.is_spent() {
            return None;
        }
        let find = |(index, wire): (usize, &ExploredConnection)| {
            let direction = [ConnectionDirection::Forward, ConnectionDirection::Backward]
                .into_iter()
                .find(|direction| {
                    wire.is_handshake_next(*direction) || self.is_awaited(wire, *direction)
                })?;
            Some((index, direction))
        };
        self.state.wires.iter().enumerate().find_map(find)
    }

    /// Returns whether the next delivery is the only reply that a client is waiting for.
    fn is_awaited(&self, wire: &ExploredConnection, direction: ConnectionDirection) -> bool {
        let ConnectionOpener::Client(client, _) = wire.opener else {
            return false;
        };
        let is_reply = direction == ConnectionDirection::Backward
            && matches!(
                wire.peek(direction),
                Some(InFlightPayload::Message(Message::Reply { .. }))
            );
        if !is_reply {
            return false;
        }

        let is_held_by_client = |wire: &&ExploredConnection| {
            matches!(wire.opener, ConnectionOpener::Client(opener, _) if opener == client)
                && wire.has[0]
        };
        let open_requests: u32 = self
            .state
            .wires
            .iter()
            .filter(is_held_by_client)
            .map(|wire| u32::from(wire.open_requests))
            .sum();
        open_requests == 1
    }

    /// Records the checks that the state violates.
    pub(crate) fn check_properties(&mut self) {
        let primaries = self
            .state
            .nodes
            .iter()
            .filter(|node| node.is_primary())
            .count();
        let now = self.state.now;
        let since = self.state.several_since.take().unwrap_or(now);
        self.state.several_since = (primaries > 1).then_some(since);
        let allowed = self.scenario.plan.checks.two_primaries.allowed_for;
        let too_long = |since| allowed == Duration::ZERO || now.since(since) > allowed;
        if self.state.several_since.is_some_and(too_long) {
            self.state.broken.add(CheckId::TwoPrimaries);
        }

        // The remaining checks judge only a state in which nothing is left to happen.
        let in_flight = self.state.wires.iter().any(|wire| wire.is_busy());
        let has_pending_steps = self.state.now < self.state.until && self.state.is_unfinished();
        if in_flight || has_pending_steps || self.scenario.has_pending_steps(self.state) {
            return;
        }

        if self.state.several_since.is_some() {
            self.state.broken.add(CheckId::TwoPrimaries);
        }
        if self.state.has_open_commands() {
            self.state.broken.add(CheckId::StuckClient);
        }
        if self.loses_a_write() {
            self.state.broken.add(CheckId::LostWrite);
        }
    }

    /// Returns whether an acknowledged write is missing from all primaries, or from all nodes if
    /// there is no primary.
    fn loses_a_write(&self) -> bool {
        let nodes = &self.state.nodes;
        let has =
            |node: &ExploredNodeState, write| node.process.get().server.data().has(WriteId(write));
        let acknowledged =
            (0..MAX_WRITES).filter(|write| self.state.acknowledged_writes >> write & 1 == 1);
        let any_primary = nodes.iter().any(ExploredNodeState::is_primary);
        acknowledged.into_iter().any(|write| {
            let mut holders = nodes
                .iter()
                .filter(|node| !any_primary || node.is_primary());
            !holders.any(|node| has(node, write))
        })
    }
}
