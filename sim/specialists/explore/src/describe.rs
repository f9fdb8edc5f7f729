//! Describes the steps of a model checker's counterexample as text.

use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_net::{ConnId, HostId, TcpEvent};
use rebound_sim::client::ClientId;
use rebound_sim::scenario::QuotedName;
use rebound_sim::trace::{Event, Record};
use rebound_view::{RunState, render_line};

use crate::scenario::{UntimedScenario, UntimedTimelineStep};
use crate::state::ModelCheckerState;
use crate::step::SearchStep;
use crate::timed_run::InterleavingWithNetEvents;
use crate::wire::{ConnectionDirection, ConnectionOpener, ExploredConnection, InFlightPayload};

impl UntimedScenario {
    /// Describes each step in one line, skipping handshake messages.
    pub(crate) fn describe_steps(&self, path: &InterleavingWithNetEvents) -> Vec<String> {
        let mut words = Vec::new();
        for (step, states) in path.steps.iter().zip(path.states.windows(2)) {
            if !matches!(*step, SearchStep::Deliver(wire, direction)
                if states[0].wires[usize::from(wire)].is_handshake_next(direction))
            {
                words.push(self.describe_step(&states[0], *step, states[1].now));
            }
        }
        words
    }

    /// Describes a step that leads from the state `before` to one at `now`.
    pub(crate) fn describe_step(
        &self,
        before: &ModelCheckerState,
        step: SearchStep,
        now: Time,
    ) -> String {
        let node = |node| self.plan.quoted_node(node);
        let wire = |index: u8| &before.wires[usize::from(index)];
        match step {
            SearchStep::Begin { client, start, .. } => {
                let start = self.clients[usize::from(client)].start[usize::from(start)];
                let at = QuotedName(self.plan.names().host_at(start));
                format!("{} starts at {at}", self.client_name(client))
            }
            SearchStep::Deliver(index, direction) => {
                self.describe_delivery(wire(index), direction, now)
            }
            SearchStep::Scripted => match &self.steps[usize::from(before.steps)].1 {
                UntimedTimelineStep::Operator(at, commands) => {
                    let kinds = commands.iter().map(|command| command.kind().name());
                    let kinds: Vec<&str> = kinds.collect();
                    format!("the operator runs {} on {}", kinds.join(" and "), node(*at))
                }
                UntimedTimelineStep::Crash(at) => format!("{} crashes", node(*at)),
                UntimedTimelineStep::Restart(at) => format!("{} restarts", node(*at)),
            },
            SearchStep::Break(index) => {
                let wire = wire(index);
                let lost = if wire.is_busy() {
                    ", losing the data in flight"
                } else {
                    ""
                };
                let opener = self.opener_name(wire.opener);
                format!(
                    "the connection of {opener} to {} breaks{lost}",
                    node(wire.to)
                )
            }
            SearchStep::Crash(at) => format!("{} crashes", node(at)),
            SearchStep::Restart(at) => format!("{} restarts", node(at)),
            SearchStep::Wait => {
                let passed = Duration(now.since(before.now).0 / 1_000_000 * 1_000_000);
                format!("{passed} pass")
            }
        }
    }

    fn client_name(&self, client: u8) -> String {
        self.plan.client_name(self.client_id(client))
    }

    /// Returns the scenario's client that corresponds to a client of the exploration.
    fn client_id(&self, client: u8) -> ClientId {
        let group = self.clients[usize::from(client)].group;
        let before = self.plan.groups[..group].iter().map(|group| group.count);
        let matching = self.clients[..usize::from(client)].iter();
        let place = matching.filter(|caller| caller.group == group).count();
        ClientId(before.sum::<u32>() + place as u32)
    }

    fn host_of(&self, opener: ConnectionOpener) -> HostId {
        match opener {
            ConnectionOpener::Node(node, _) => self.plan.node_host(node),
            ConnectionOpener::Client(client, _) => self.plan.client_host(self.client_id(client)),
        }
    }

    fn opener_name(&self, opener: ConnectionOpener) -> String {
        match opener {
            ConnectionOpener::Node(node, _) => self.plan.quoted_node(node).to_string(),
            ConnectionOpener::Client(client, _) => self.client_name(client),
        }
    }

    /// Describes the next arrival on `wire` in the words of a run's trace.
    fn describe_delivery(
        &self,
        wire: &ExploredConnection,
        direction: ConnectionDirection,
        now: Time,
    ) -> String {
        let opener = self.host_of(wire.opener);
        let acceptor = self.plan.node_host(wire.to);
        let (from, to) = match direction {
            ConnectionDirection::Forward => (opener, acceptor),
            ConnectionDirection::Backward => (acceptor, opener),
        };

        // The ID is a placeholder, since the sentence does not name the connection.
        let conn = ConnId {
            index: 0,
            generation: 0,
        };
        let event = match wire.peek_past_header(direction) {
            Some(InFlightPayload::Message(message)) => TcpEvent::Delivered {
                conn,
                from,
                to,
                sent_at: now,
                message,
            },
            Some(InFlightPayload::End(how)) => TcpEvent::Closed {
                conn,
                from,
                to,
                how,
            },
            None => return String::new(),
        };

        let run = RunState::new(&Arc::clone(&self.plan), self.version);
        let record = Record {
            at: now,
            event: Event::Net(event),
        };
        let line = render_line(&run, &record);
        format!("{} {}", run.names().quoted().host(to), line.words)
    }
}
