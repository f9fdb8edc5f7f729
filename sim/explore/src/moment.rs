//! State transitions: a step delivers input to processes, which react by sending messages.

use std::collections::VecDeque;

use rebound_engine::{Calm, Chooser, Duration, Schedule, StreamId, Time, Unnamed};
use rebound_net::{Closing, ConnectFailure, HostId};
use rebound_sim::client;
use rebound_sim::valkey::{
    AddressBook, Chance, Clock, Command, ConnSlot, Effect, Input, Message, NodeId, Payloads,
    Request, Server, Start, Tag, Turn,
};

use crate::setting::{Setting, Sure};
use crate::state::{Node, Parts, Process, State};
use crate::step::Step;
use crate::wire::{Carried, Opener, Way, Wire, WireState};

/// Scratch space for transitions. It is not part of any state.
pub(crate) struct Tools {
    pub chooser: Chooser,
    pub stream: StreamId,
    pub payloads: Payloads,
    node_effects: Vec<Effect>,
    pub client_effects: Vec<client::Effect>,
    parts: Parts,
    /// The number of connections opened so far.
    made: u32,
    /// The connection events, while they are being recorded.
    pub told: Option<Vec<Told>>,
}

impl Default for Tools {
    fn default() -> Tools {
        let mut chooser = Chooser::default();
        let stream = chooser.stream("exploration");
        chooser.follow(&Schedule::default(), Unnamed::Calm);
        Tools {
            chooser,
            stream,
            payloads: Payloads::default(),
            node_effects: Vec::new(),
            client_effects: Vec::new(),
            parts: Parts::default(),
            made: 0,
            told: None,
        }
    }
}

/// An event on a connection, which is identified by its number.
#[derive(Copy, Clone, Debug)]
pub(crate) enum Told {
    Made(u32, Opener, NodeId),
    /// The flag is set if the payload starts a segment.
    Sent(u32, Way, Carried, bool),
    /// A segment arrived. The payload is its first.
    Arrived(u32, Way, Carried),
}

/// A source of randomness that always gives the default.
struct NoChance;

impl Chance for NoChance {
    fn below(&mut self, _: &'static str, _: u64, calm: Calm) -> u64 {
        match calm {
            Calm::Always(answer) => answer,
            Calm::InTurn => 0,
        }
    }
}

/// A step in progress.
pub(crate) struct Moment<'m> {
    pub setting: &'m Setting,
    pub tools: &'m mut Tools,
    pub state: &'m mut State,
    /// Inputs that clients receive within this step.
    pub news: VecDeque<(u8, client::Input)>,
    /// The connections on which the current process has already sent, in this turn.
    said: Vec<(usize, Way)>,
    /// Set if anything happened besides the passing of time.
    pub busy: bool,
}

impl<'m> Moment<'m> {
    pub(crate) fn new(
        setting: &'m Setting,
        tools: &'m mut Tools,
        state: &'m mut State,
    ) -> Moment<'m> {
        Moment {
            setting,
            tools,
            state,
            news: VecDeque::new(),
            said: Vec::new(),
            busy: false,
        }
    }

    /// Takes a step, with all its immediate consequences.
    pub(crate) fn take(&mut self, step: Step) {
        let chosen = match step {
            Step::Deliver(wire, way) => {
                self.deliver(usize::from(wire), way);
                false
            }
            Step::Wait => self.wait(),
            Step::Begin {
                client,
                start,
                program,
            } => {
                self.begin(client, start, program);
                true
            }
            Step::Sure => {
                let (_, step) = self.setting.steps[usize::from(self.state.steps)].clone();
                self.state.steps += 1;
                self.sure(step);
                true
            }
            Step::Break(wire) => {
                self.state.left.losses -= 1;
                self.tear(usize::from(wire));
                true
            }
            Step::Crash(node) => {
                self.state.left.crashes -= 1;
                self.die(node, Closing::Reset);
                true
            }
            Step::Restart(node) => {
                self.restart(node);
                true
            }
        };
        self.settle();
        if chosen {
            self.state.until = self.state.now + self.setting.patience;
        }
        self.judge();
        self.forget();
        self.state.seal(&mut self.tools.parts);
    }

    /// Canonicalises the changed processes, so that equivalent states have equal hashes.
    fn forget(&mut self) {
        let now = self.state.now;
        for node in &mut self.state.nodes {
            if let Some(Process { server, config }) = node.process.changed() {
                server.forget_the_past(now, config);
            }
        }
        for (caller, own) in self.state.callers.iter_mut().zip(&self.setting.callers) {
            if let Some(client) = caller.client.changed() {
                client.forget_the_past(&own.specs[0]);
            }
        }
    }

    fn sure(&mut self, step: Sure) {
        match step {
            Sure::Operator(node, commands) => {
                for (order, command) in commands.into_iter().enumerate() {
                    if self.state.nodes[usize::from(node.0)].up {
                        self.server(node).operator(Tag::own(order as u32), command);
                    }
                }
            }
            Sure::Crash(node) => self.die(node, Closing::Reset),
            Sure::Restart(node) => self.restart(node),
        }
    }

    /// Runs everything that needs no step of its own: pending turns, and deliveries that commute
    /// with all other steps.
    pub(crate) fn settle(&mut self) {
        loop {
            if let Some((client, input)) = self.news.pop_front() {
                self.call(client, input);
            } else if let Some(node) = self.ready() {
                self.turn(node);
            } else if let Some((wire, way)) = self.hurried() {
                self.deliver(wire, way);
            } else {
                return;
            }
        }
    }

    /// Returns a server that has unprocessed input.
    pub(crate) fn ready(&self) -> Option<NodeId> {
        let ready = |node: &Node| node.up && node.process.get().server.has_input();
        let place = self.state.nodes.iter().position(ready)?;
        Some(NodeId(place as u16))
    }

    pub(crate) fn server(&mut self, node: NodeId) -> &mut Server {
        &mut self.state.nodes[usize::from(node.0)]
            .process
            .change()
            .server
    }

    /// Runs one turn of a server's event loop.
    pub(crate) fn turn(&mut self, node: NodeId) {
        self.with_turn(node, |process, turn| {
            process.turn(turn);
        });
        self.effects(node);
    }

    fn with_turn(&mut self, node: NodeId, act: impl FnOnce(&mut Server, &mut Turn<'_>)) {
        let Process { server, config } = self.state.nodes[usize::from(node.0)].process.change();
        let tools = &mut *self.tools;
        let mut chance = NoChance;
        let mut turn = tools.payloads.turn(
            self.state.now,
            config,
            self.setting.behaviours[usize::from(node.0)],
            &self.setting.plan.addresses,
            &mut chance,
            &mut tools.node_effects,
        );
        turn.pops_until = self.state.until;
        // A snapshot in transit is part of the state that the search branches on.
        turn.snapshots = self.state.snapshots.change();
        act(server, &mut turn);
    }

    /// Applies a server's effects.
    fn effects(&mut self, node: NodeId) {
        self.begins_to_speak();
        let mut effects = std::mem::take(&mut self.tools.node_effects);
        for effect in effects.drain(..) {
            self.effect(node, effect);
        }
        self.tools.node_effects = effects;
    }

    fn effect(&mut self, node: NodeId, effect: Effect) {
        match effect {
            Effect::Send(slot, message) => {
                if let Some(wire) = self.accepted(node, slot) {
                    self.send(wire, Way::Backward, message);
                }
            }
            Effect::Close(slot) => {
                if let Some(wire) = self.accepted(node, slot) {
                    self.close(wire, Way::Backward);
                }
            }
            Effect::Dial(link, to) => {
                let opener = Opener::Node(node, link);
                let host = HostId(node.0.into());
                let made = (self.setting.plan.addresses.node(to))
                    .is_some_and(|to| self.connect(opener, host, to));
                let input = if made {
                    Input::LinkConnected(link)
                } else {
                    Input::LinkFailed(link, ConnectFailure::Refused)
                };
                self.server(node).deliver(input);
            }
            Effect::LinkSend(link, message) => {
                if let Some(wire) = self.opened(Opener::Node(node, link))
                    && !self.says_again(wire, message)
                {
                    self.send(wire, Way::Forward, message);
                }
            }
            Effect::LinkClose(link) => {
                if let Some(wire) = self.opened(Opener::Node(node, link)) {
                    self.close(wire, Way::Forward);
                }
            }
            Effect::Panic => self.die(node, Closing::Reset),
            Effect::Exit => self.die(node, Closing::Fin),
            Effect::Note(_) => {}
            Effect::BusDial(_) | Effect::BusSend(..) | Effect::BusClose(..) => {
                unreachable!("standalone servers have no bus")
            }
        }
    }

    /// Returns whether `message` repeats the previous `REPLCONF ACK`, which is then not queued. On
    /// an idle connection it is delivered at once, as a sign of life. Otherwise the next one serves
    /// that purpose.
    fn says_again(&mut self, wire: usize, message: Message) -> bool {
        let Message::Request(Request {
            command: Command::ReplConfAck(offset),
            ..
        }) = message
        else {
            return false;
        };
        let offset = offset.bytes();
        let wire = &mut self.state.wires[wire];
        if std::mem::replace(&mut wire.acked, offset) != offset {
            return false;
        }
        let (to, slot) = (wire.to, wire.slot);
        if wire.ways[0].is_empty()
            && wire.has[1]
            && !wire.cut
            && let Message::Request(request) = message
        {
            self.server(to).deliver(Input::Request(slot, request));
        }
        true
    }

    fn accepted(&self, node: NodeId, slot: ConnSlot) -> Option<usize> {
        let is = |wire: &Wire| wire.to == node && wire.slot == slot && wire.has[1];
        self.state.wires.iter().position(is)
    }

    pub(crate) fn opened(&self, opener: Opener) -> Option<usize> {
        let is = |wire: &Wire| wire.opener == opener && wire.has[0];
        self.state.wires.iter().position(is)
    }

    /// Queues a message. Messages that one turn sends in one direction share a segment.
    pub(crate) fn send(&mut self, wire: usize, way: Way, message: Message) {
        self.busy = true;
        let first = !self.said.contains(&(wire, way));
        if first {
            self.said.push((wire, way));
        }
        self.put(wire, way, Carried::Message(message), first);
    }

    fn put(&mut self, wire: usize, way: Way, what: Carried, first: bool) {
        let wire = &mut self.state.wires[wire];
        wire.send(way, what, first);
        let number = wire.number;
        self.tell(Told::Sent(number, way, what, first));
    }

    /// Breaks a connection. Its data in flight is lost, and each end sees the reset in a step of
    /// its own.
    fn tear(&mut self, wire: usize) {
        for way in [Way::Forward, Way::Backward] {
            self.state.wires[wire].way(way).clear();
            self.put(wire, way, Carried::End(Closing::Reset), true);
        }
        self.state.wires[wire].cut = true;
    }

    /// Closes the end that sends in direction `way`.
    pub(crate) fn close(&mut self, wire: usize, way: Way) {
        self.busy = true;
        self.put(wire, way, Carried::End(Closing::Fin), true);
        self.state.wires[wire].leave(way);
    }

    fn tell(&mut self, what: Told) {
        if let Some(told) = &mut self.tools.told {
            told.push(what);
        }
    }

    /// Makes the next message on each connection start a new segment.
    pub(crate) fn begins_to_speak(&mut self) {
        self.said.clear();
    }

    /// Opens a connection instantly. Returns `false` if it is refused.
    pub(crate) fn connect(&mut self, opener: Opener, host: HostId, to: NodeId) -> bool {
        self.busy = true;
        let node = &mut self.state.nodes[usize::from(to.0)];
        if !node.up {
            return false;
        }
        let Process { server, config } = node.process.change();
        let Some(slot) = server.accept(host, config) else {
            return false;
        };
        self.tools.made += 1;
        let number = self.tools.made;
        self.state.wires.push(Wire::new(opener, to, slot, number));
        self.tell(Told::Made(number, opener, to));
        true
    }

    /// Delivers the next segment in one direction.
    pub(crate) fn deliver(&mut self, wire: usize, way: Way) {
        let carried = self.state.wires[wire].take(way);
        let Wire { number, ref state } = self.state.wires[wire];
        let WireState {
            opener, to, slot, ..
        } = *state.get();
        self.tell(Told::Arrived(number, way, carried[0]));
        for what in carried {
            if let Carried::End(_) = what {
                self.state.wires[wire].has[1 - way as usize] = false;
            }
            match (way, opener) {
                (Way::Forward, _) => {
                    let input = match what {
                        Carried::Message(Message::Request(request)) => {
                            Input::Request(slot, request)
                        }
                        Carried::Message(_) => continue,
                        Carried::End(how) => Input::Closed(slot, how),
                    };
                    self.server(to).deliver(input);
                }
                (Way::Backward, Opener::Node(node, link)) => {
                    let input = match what {
                        Carried::Message(message) => Input::LinkMessage(link, message),
                        Carried::End(_) => Input::LinkClosed(link),
                    };
                    self.server(node).deliver(input);
                }
                (Way::Backward, Opener::Client(client, slot)) => {
                    let input = match what {
                        Carried::Message(Message::Reply { tag, reply }) => {
                            let wire = &mut self.state.wires[wire];
                            wire.asked = wire.asked.saturating_sub(1);
                            client::Input::Reply(slot, tag, reply)
                        }
                        Carried::Message(_) => continue,
                        Carried::End(how) => client::Input::Closed(slot, how),
                    };
                    self.news.push_back((client, input));
                }
            }
        }
    }

    /// Ends a process and closes its connections.
    fn die(&mut self, node: NodeId, how: Closing) {
        self.busy = true;
        let place = usize::from(node.0);
        if !std::mem::replace(&mut self.state.nodes[place].up, false) {
            return;
        }
        let Process { server, config } = self.state.nodes[place].process.change();
        server.crash(config);
        for place in 0..self.state.wires.len() {
            let wire = &self.state.wires[place];
            let opened = matches!(wire.opener, Opener::Node(opener, _) if opener == node);
            let ends = [(Way::Forward, opened), (Way::Backward, wire.to == node)];
            for (way, own) in ends {
                if own && self.state.wires[place].has[way as usize] {
                    self.put(place, way, Carried::End(how), true);
                    self.state.wires[place].leave(way);
                }
            }
        }
    }

    fn restart(&mut self, node: NodeId) {
        if !std::mem::replace(&mut self.state.nodes[usize::from(node.0)].up, true) {
            self.boot(node, Start::Now);
            self.effects(node);
        }
    }

    fn boot(&mut self, node: NodeId, start: Start) {
        let primary = self.setting.plan.nodes[usize::from(node.0)].replica_of;
        self.with_turn(node, |server, turn| {
            server.boot(primary.map(AddressBook::of), start, turn);
        });
    }

    /// Boots all nodes as at the start of a run, and advances time to `begins`.
    pub(crate) fn start(&mut self, begins: Time) {
        let clock = Clock {
            ahead: Duration::ZERO,
            late: Duration::micros(400),
        };
        let nodes = (0..self.state.nodes.len() as u16).map(NodeId);
        let mut wanted = Vec::new();
        for node in nodes {
            let start = Start::Earlier {
                phase: Duration::ZERO,
                clock,
                in_turn: true,
            };
            self.boot(node, start);
            let effects = std::mem::take(&mut self.tools.node_effects);
            wanted.extend(effects.into_iter().map(|effect| (node, effect)));
        }
        // Effects are applied only now, so that every primary is up when its replicas dial.
        for (node, effect) in wanted {
            self.effect(node, effect);
        }
        self.calmly_until(begins);
        self.state.until = begins + self.setting.patience;
        self.state.seal(&mut self.tools.parts);
    }
}
