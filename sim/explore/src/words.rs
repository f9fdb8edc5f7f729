//! Descriptions of the steps of an interleaving.

use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_net::{ConnId, HostId, Note as NetNote};
use rebound_sim::client::ClientId;
use rebound_sim::trace::{Event, Record};
use rebound_view::{Run, line};

use crate::model::Exploration;
use crate::setting::{Setting, Sure};
use crate::state::State;
use crate::step::Step;
use crate::wire::{Carried, Opener, Way, Wire};

impl Exploration {
    /// Describes each step in one line, skipping handshake messages.
    pub(crate) fn in_words(&self, steps: &[Step]) -> Vec<String> {
        let mut state = self.first();
        let mut words = Vec::new();
        for step in steps {
            let next = self.after(&state, *step);
            let introduces = match *step {
                Step::Deliver(wire, way) => state.wires[usize::from(wire)].introduces(way),
                Step::Begin { .. }
                | Step::Sure
                | Step::Break(_)
                | Step::Crash(_)
                | Step::Restart(_)
                | Step::Wait => false,
            };
            if !introduces {
                words.push(self.setting().told(&state, *step, next.now));
            }
            state = next;
        }
        words
    }
}

impl Setting {
    pub(crate) fn told(&self, before: &State, step: Step, now: Time) -> String {
        let node = |node| self.plan.node_name(node);
        let wire = |place: u8| &before.wires[usize::from(place)];
        match step {
            Step::Begin { client, start, .. } => {
                let start = self.callers[usize::from(client)].start[usize::from(start)];
                let at = &self.plan.addresses.entry(start).host;
                format!("{} starts at {at}", self.client(client))
            }
            Step::Deliver(place, way) => self.delivered(wire(place), way, now),
            Step::Sure => match &self.steps[usize::from(before.steps)].1 {
                Sure::Operator(at, commands) => {
                    let kinds = commands.iter().map(|command| command.kind().name());
                    let kinds: Vec<&str> = kinds.collect();
                    format!("the operator runs {} on {}", kinds.join(" and "), node(*at))
                }
                Sure::Crash(at) => format!("{} crashes", node(*at)),
                Sure::Restart(at) => format!("{} restarts", node(*at)),
            },
            Step::Break(place) => {
                let wire = wire(place);
                let lost = if wire.is_busy() {
                    ", losing the data in flight"
                } else {
                    ""
                };
                let opener = self.opener(wire.opener);
                format!(
                    "the connection of {opener} to {} breaks{lost}",
                    node(wire.to)
                )
            }
            Step::Crash(at) => format!("{} crashes", node(at)),
            Step::Restart(at) => format!("{} restarts", node(at)),
            Step::Wait => {
                let passed = Duration(now.since(before.now).0 / 1_000_000 * 1_000_000);
                format!("{passed} pass")
            }
        }
    }

    fn client(&self, client: u8) -> String {
        self.plan.client_name(self.client_id(client))
    }

    /// Returns the scenario's client that corresponds to a client of the exploration.
    fn client_id(&self, client: u8) -> ClientId {
        let group = self.callers[usize::from(client)].group;
        let before = self.plan.groups[..group].iter().map(|group| group.count);
        let alike = self.callers[..usize::from(client)].iter();
        let place = alike.filter(|caller| caller.group == group).count();
        ClientId(before.sum::<u32>() + place as u32)
    }

    fn host(&self, opener: Opener) -> HostId {
        match opener {
            Opener::Node(node, _) => self.plan.node_host(node),
            Opener::Client(client, _) => self.plan.client_host(self.client_id(client)),
        }
    }

    fn opener(&self, opener: Opener) -> String {
        match opener {
            Opener::Node(node, _) => self.plan.node_name(node).to_owned(),
            Opener::Client(client, _) => self.client(client),
        }
    }

    fn delivered(&self, wire: &Wire, way: Way, now: Time) -> String {
        let (opener, to) = (self.host(wire.opener), self.plan.node_host(wire.to));
        let (from, to) = match way {
            Way::Forward => (opener, to),
            Way::Backward => (to, opener),
        };
        let conn = ConnId {
            index: 0,
            generation: 0,
        };
        let event = match wire.ways[way as usize].first().map(|item| item.what) {
            Some(Carried::Message(message)) => NetNote::Delivered {
                conn,
                from,
                to,
                sent_at: now,
                message,
            },
            Some(Carried::End(how)) => NetNote::Closed {
                conn,
                from,
                to,
                how,
            },
            None => return String::new(),
        };
        let run = Run::new(&Arc::clone(&self.plan), self.behaviour);
        let record = Record {
            at: now,
            event: Event::Net(event),
        };
        let line = line(&run, &record);
        format!("{} {}", line.who, line.words)
    }
}
