//! The client side of a transition.

use rebound_engine::Duration;
use rebound_net::{ConnectFailure, HostId};
use rebound_sim::client::{CommandOutcome, Context, Effect, Input, Note, Saw};
use rebound_sim::results::CheckId;
use rebound_sim::valkey::{CommandKind, Message, Value};

use crate::moment::Moment;
use crate::wire::{Opener, Way};

/// The time that a refused connection attempt takes. In reality it is one round trip, but then some
/// libraries would retry thousands of times before anything else happened.
const ATTEMPT: Duration = Duration::millis(100);

impl Moment<'_> {
    /// Starts a client at its `start`th address, with this command sequence.
    pub(crate) fn begin(&mut self, client: u8, start: u8, program: u32) {
        let place = usize::from(client);
        let caller = &mut self.state.callers[place];
        caller.begun = true;
        caller.program = program;
        let start = self.setting.callers[place].start[usize::from(start)];
        caller.client.change().reset(start);
        self.call(client, Input::Start);
    }

    /// Passes an input to a client and applies its effects.
    pub(crate) fn call(&mut self, client: u8, input: Input) {
        let place = usize::from(client);
        let caller = &mut self.state.callers[place];
        if caller.left {
            return;
        }
        let specs = &self.setting.callers[place].specs;
        let kind = caller.program as usize % specs.len();
        let tools = &mut *self.tools;
        let mut context = Context {
            now: self.state.now,
            chooser: &mut tools.chooser,
            workload_stream: tools.stream,
            policy_stream: tools.stream,
            next_write: &mut caller.next_write,
            addresses: &self.setting.plan.addresses,
            topologies: &tools.payloads.topologies,
            effects: &mut tools.client_effects,
        };
        caller
            .client
            .change()
            .handle(&specs[kind], input, &mut context);
        self.begins_to_speak();
        let mut effects = std::mem::take(&mut self.tools.client_effects);
        for effect in effects.drain(..) {
            self.client_effect(client, effect);
        }
        self.tools.client_effects = effects;
    }

    fn client_effect(&mut self, client: u8, effect: Effect) {
        match effect {
            Effect::Dial(slot, address) => {
                let host = HostId(self.state.nodes.len() as u32 + u32::from(client));
                let opener = Opener::Client(client, slot);
                let made = (self.setting.plan.addresses.node(address))
                    .is_some_and(|to| self.connect(opener, host, to));
                if made {
                    self.news.push_back((client, Input::Connected(slot)));
                } else {
                    let fails = self.state.now + ATTEMPT;
                    self.state.failing.push((fails, client, slot));
                }
            }
            Effect::Send(slot, request) => {
                if let Some(wire) = self.opened(Opener::Client(client, slot)) {
                    self.state.wires[wire].asked += 1;
                    self.send(wire, Way::Forward, Message::Request(request));
                }
            }
            Effect::Close(slot) => {
                self.state
                    .failing
                    .retain(|(_, of, tried)| (*of, *tried) != (client, slot));
                if let Some(wire) = self.opened(Opener::Client(client, slot)) {
                    self.close(wire, Way::Forward);
                }
            }
            Effect::WakeAt(_) => {}
            Effect::Note(note) => self.heed(client, note),
        }
    }

    fn heed(&mut self, client: u8, note: Note) {
        self.busy = true;
        let checks = &self.setting.plan.checks;
        match note {
            Note::Issued { .. } => {
                let kinds = self.setting.callers[usize::from(client)].specs.len();
                self.state.callers[usize::from(client)].program /= kinds as u32;
            }
            Note::Hop { hops, .. } => {
                if hops > checks.bounce.max_hops {
                    self.state.broken.add(CheckId::Bounce);
                    self.leave_alone(client);
                }
            }
            Note::Ended {
                kind,
                outcome,
                writes,
                saw,
                ..
            } => {
                let wrote = kind != CommandKind::BlPop
                    && (kind != CommandKind::Del || saw != Saw::Value(Value::Number(0)));
                if outcome == CommandOutcome::Served && wrote {
                    for write in 0..u32::from(writes.count) {
                        self.state.acknowledged |= 1 << (writes.first.0 + write);
                    }
                }
                if let Some(code) = outcome.code()
                    && !checks
                        .error_surfaced
                        .ignore
                        .iter()
                        .any(|other| other == code)
                {
                    self.state.broken.add(CheckId::ErrorSurfaced);
                }
            }
            Note::Ignored { .. }
            | Note::Element { .. }
            | Note::Heard { .. }
            | Note::SubscriptionLost { .. } => {}
        }
    }

    /// Fails the connection attempts that are due.
    pub(crate) fn attempts_fail(&mut self) {
        let now = self.state.now;
        let failing = std::mem::take(&mut self.state.failing);
        let (due, others): (Vec<_>, Vec<_>) = failing.into_iter().partition(|(at, ..)| *at <= now);
        self.state.failing = others;
        for (_, client, slot) in due {
            self.call(client, Input::ConnectFailed(slot, ConnectFailure::Refused));
        }
    }

    /// Removes a client that violated `bounce`, because it would be redirected forever.
    fn leave_alone(&mut self, client: u8) {
        self.state.callers[usize::from(client)].left = true;
        for wire in &mut self.state.wires {
            if matches!(wire.opener, Opener::Client(of, _) if of == client) {
                wire.ways.iter_mut().for_each(Vec::clear);
                wire.has[0] = false;
            }
        }
        self.news.retain(|(of, _)| *of != client);
        self.state.failing.retain(|(_, of, _)| *of != client);
    }
}
