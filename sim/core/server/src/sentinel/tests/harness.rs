//! A test harness that drives Sentinels against mock nodes, which reply at once.

use std::collections::VecDeque;

use super::A;
use crate::sentinel::*;
use crate::valkey::{
    Addr, AddressBook, Command, CommandKind, ErrorKind, FailoverState, LinkState, MessageId,
    NodeSet, ReplicationStatus, Reply, RequestTag, Role, StableInfoFields,
    StableInfoFieldsInterner,
};
use rebound_engine::{RandomChooser, StreamId};

/// A mock node.
pub(super) struct Node {
    pub(super) alive: bool,
    /// The node executes reconfiguration commands.
    pub(super) obeys: bool,
    pub(super) primary: Option<Addr>,
    pub(super) failing_over: bool,
    pub(super) offset: u64,
    pub(super) priority: u32,
    pub(super) run_id: u32,
    pub(super) loading: bool,
    pub(super) link_down_seconds: i16,
}

/// A Sentinel with its driver state.
pub(super) struct MockSentinel {
    pub(super) sentinel: Sentinel,
    pub(super) streams: [StreamId; 3],
    pub(super) wake: Time,
    pub(super) alive: bool,
}

pub(super) struct Harness {
    pub(super) watchers: Vec<MockSentinel>,
    pub(super) chooser: RandomChooser,
    pub(super) hellos: SentinelHelloInterner,
    pub(super) particulars: StableInfoFieldsInterner,
    pub(super) now: Time,
    pub(super) nodes: Vec<Node>,
    pub(super) inputs: VecDeque<(SentinelId, Input)>,
    pub(super) commands: Vec<(Time, NodeId, Command)>,
    /// The recipient of each INFO, including those that were lost.
    pub(super) infos: Vec<NodeId>,
    pub(super) events: Vec<(Time, SentinelId, SentinelEvent, InstanceId)>,
}

impl Harness {
    /// Creates primary A, its replicas, and one Sentinel with a quorum of 1.
    pub(super) fn new(config: SentinelConfig, nodes: u16) -> Harness {
        let config = SentinelConfig {
            quorum: 1,
            ..config
        };
        Harness::with_sentinels(config, nodes, 1)
    }

    pub(super) fn with_sentinels(config: SentinelConfig, nodes: u16, sentinels: u8) -> Harness {
        let mut chooser = RandomChooser::default();
        let watcher = |id| {
            let mut stream = |what: &str| chooser.stream(format!("sentinel/{id}/{what}"));
            MockSentinel {
                sentinel: Sentinel::new(SentinelId(id), config.clone(), A, []),
                streams: [stream("tick"), stream("desync"), stream("disk")],
                wake: Time::NEVER,
                alive: true,
            }
        };
        let watchers: Vec<MockSentinel> = (0..sentinels).map(watcher).collect();
        chooser.reset(7);
        let node = |n| Node {
            alive: true,
            obeys: true,
            primary: (n > 0).then_some(AddressBook::of(A)),
            failing_over: false,
            offset: 100,
            priority: 100,
            run_id: 10 * u32::from(n),
            loading: false,
            link_down_seconds: 0,
        };
        let mut harness = Harness {
            watchers,
            chooser,
            hellos: SentinelHelloInterner::default(),
            particulars: StableInfoFieldsInterner::default(),
            now: Time::ZERO,
            nodes: (0..nodes).map(node).collect(),
            inputs: VecDeque::new(),
            commands: Vec::new(),
            infos: Vec::new(),
            events: Vec::new(),
        };
        for id in (0..sentinels).map(SentinelId) {
            harness.watcher(id).sentinel.reset();
            harness.input(id, Input::Start);
        }
        harness
    }

    pub(super) fn node(&mut self, node: NodeId) -> &mut Node {
        &mut self.nodes[usize::from(node.0)]
    }

    pub(super) fn watcher(&mut self, id: SentinelId) -> &mut MockSentinel {
        &mut self.watchers[usize::from(id.0)]
    }

    /// Sends an operator command to the first Sentinel.
    pub(super) fn command(&mut self, command: SentinelCommand) {
        self.input(SentinelId(0), Input::Command(command));
    }

    pub(super) fn input(&mut self, id: SentinelId, input: Input) {
        self.inputs.push_back((id, input));
        let mut handled = 0;
        while let Some((id, input)) = self.inputs.pop_front() {
            handled += 1;
            assert!(handled < 100_000, "the Sentinels never come to rest");
            let watcher = &mut self.watchers[usize::from(id.0)];
            if !watcher.alive {
                continue;
            }
            let mut effects = Vec::new();
            let [tick_stream, desync_stream, disk_stream] = watcher.streams;
            let mut ctx = Context {
                now: self.now,
                chooser: &mut self.chooser,
                tick_stream,
                desync_stream,
                disk_stream,
                particulars: &self.particulars,
                hellos: &mut self.hellos,
                effects: &mut effects,
            };
            watcher.sentinel.handle(input, &mut ctx);
            for effect in effects {
                self.apply(id, effect);
            }
        }
    }

    pub(super) fn apply(&mut self, id: SentinelId, effect: Effect) {
        let then = |input| (id, input);
        match effect {
            Effect::Dial(slot) => {
                let alive = match slot.instance() {
                    InstanceId::Node(node) => self.node(node).alive,
                    InstanceId::Sentinel(other) => self.watcher(other).alive,
                };
                let result = if alive {
                    Input::Connected(slot)
                } else {
                    Input::Disconnected(slot)
                };
                self.inputs.push_back(then(result));
            }
            Effect::Close(_) | Effect::Write(_) => {}
            Effect::WakeAt(at) => self.watcher(id).wake = at,
            Effect::Note { what, about, .. } => self.events.push((self.now, id, what, about)),
            Effect::Send(slot, request) => match slot.instance() {
                InstanceId::Node(node) => {
                    if let Some(reply) = self.answer(node, request.command) {
                        let reply = Input::Reply(slot, request.tag, reply);
                        self.inputs.push_back(then(reply));
                    }
                }
                // An incoming connection is numbered after the Sentinel that opened it.
                InstanceId::Sentinel(other) => {
                    let peer = IncomingConnSlot(id.0.into());
                    self.inputs
                        .push_back((other, Input::Request(peer, request)));
                }
            },
            Effect::Answer(peer, tag, reply) => {
                let slot = ConnSlot::commands(InstanceId::Sentinel(id));
                let reply = Input::Reply(slot, tag, reply);
                self.inputs.push_back((SentinelId(peer.0 as u8), reply));
            }
            Effect::Die => self.kill(id),
        }
    }

    pub(super) fn kill(&mut self, id: SentinelId) {
        let watcher = self.watcher(id);
        watcher.alive = false;
        watcher.wake = Time::NEVER;
        watcher.sentinel.crash();
        for other in (0..self.watchers.len() as u8).map(SentinelId) {
            let slot = ConnSlot::commands(InstanceId::Sentinel(id));
            self.inputs.push_back((other, Input::Disconnected(slot)));
        }
    }

    pub(super) fn revive(&mut self, id: SentinelId) {
        self.watcher(id).alive = true;
        self.input(id, Input::Start);
    }

    pub(super) fn info(&mut self, node: NodeId) -> Reply {
        let state = &self.nodes[usize::from(node.0)];
        let (role, link) = match state.primary {
            Some(_) => (Role::Replica, LinkState::Up),
            None => (Role::Primary, LinkState::None),
        };
        let failover = if state.failing_over {
            FailoverState::InProgress
        } else {
            FailoverState::NoFailover
        };
        let mut replicas = NodeSet::default();
        for (index, other) in self.nodes.iter().enumerate() {
            if other.alive && other.primary == Some(AddressBook::of(node)) {
                replicas.insert(NodeId(index as u16));
            }
        }
        Reply::Info {
            belief: ReplicationStatus {
                role,
                failover,
                link,
            },
            primary: state.primary,
            offset: state.offset.into(),
            link_down_seconds: state.link_down_seconds,
            particulars: self.particulars.intern(StableInfoFields {
                run_id: state.run_id,
                priority: state.priority,
                replicas,
            }),
        }
    }

    pub(super) fn answer(&mut self, node: NodeId, command: Command) -> Option<Reply> {
        let now = self.now;
        if command == Command::Info {
            self.infos.push(node);
        }
        if !self.node(node).alive {
            return None;
        }
        if command == Command::Info {
            return Some(self.info(node));
        }
        if let Command::Hello(hello) = command {
            // Every Sentinel is subscribed.
            let message = Reply::Published(MessageId::of_hello(hello));
            let slot = ConnSlot::subscription(InstanceId::Node(node));
            for id in (0..self.watchers.len() as u8).map(SentinelId) {
                let heard = Input::Reply(slot, RequestTag::PUSHED, message);
                self.inputs.push_back((id, heard));
            }
            return Some(Reply::Int(1));
        }
        let state = self.node(node);
        if state.loading && command == Command::Ping {
            return Some(Reply::Error(ErrorKind::Loading));
        }
        if matches!(command.kind(), CommandKind::Ping) {
            return Some(Reply::Pong);
        }
        if matches!(command.kind(), CommandKind::Subscribe) {
            return Some(Reply::Subscribed);
        }
        if state.obeys
            && let Command::ReplicaOf(primary) = command
        {
            state.primary = primary;
        }
        if state.obeys && command == Command::FailoverAbort {
            state.failing_over = false;
        }
        self.commands.push((now, node, command));
        Some(Reply::Queued)
    }

    pub(super) fn run(&mut self, span: Duration) {
        let end = self.now + span;
        for wakes in 0.. {
            assert!(wakes < 1_000_000, "the Sentinels wake without end");
            let watchers = self.watchers.iter().enumerate();
            let next = watchers.min_by_key(|(_, watcher)| watcher.wake);
            let Some((id, wake)) = next.map(|(id, watcher)| (id, watcher.wake)) else {
                break;
            };
            if wake > end {
                break;
            }
            self.now = wake;
            self.input(SentinelId(id as u8), Input::Wake);
        }
        self.now = end;
    }

    /// Takes a node down: its connections close, and new ones fail.
    pub(super) fn silence(&mut self, node: NodeId) {
        self.node(node).alive = false;
        for id in (0..self.watchers.len() as u8).map(SentinelId) {
            let instance = InstanceId::Node(node);
            self.input(id, Input::Disconnected(ConnSlot::commands(instance)));
            self.input(id, Input::Disconnected(ConnSlot::subscription(instance)));
        }
    }

    /// Runs for `span` and returns the number of INFO requests to `node` in that time.
    pub(super) fn count_infos(&mut self, node: NodeId, span: Duration) -> usize {
        self.infos.clear();
        self.run(span);
        self.infos.iter().filter(|to| **to == node).count()
    }

    /// Sets the INFO phase that the first Sentinel would have if it had run before time zero.
    pub(super) fn set_info_phase(&mut self, phase: Duration) {
        for instance in &mut self.watcher(SentinelId(0)).sentinel.instances {
            instance.phases.info = Some(Time::ZERO + phase);
        }
    }

    pub(super) fn commands_to(&self, node: NodeId) -> Vec<Command> {
        let to = self.commands.iter().filter(|(_, to, _)| *to == node);
        to.map(|(_, _, command)| *command).collect()
    }

    /// Returns the time of the first such event.
    pub(super) fn when(&self, event: SentinelEvent) -> Option<Time> {
        let found = self.events.iter().find(|(_, _, other, _)| *other == event);
        found.map(|(at, ..)| *at)
    }

    pub(super) fn logged(&self, event: SentinelEvent, node: NodeId) -> bool {
        let mut logged = self.events.iter();
        logged.any(|(_, _, other, about)| (*other, *about) == (event, InstanceId::Node(node)))
    }

    /// Returns the Sentinel and time of each such event, in order.
    pub(super) fn each(&self, event: SentinelEvent) -> Vec<(SentinelId, Time)> {
        let logged = self
            .events
            .iter()
            .filter(|(_, _, other, _)| *other == event);
        logged.map(|(at, by, ..)| (*by, *at)).collect()
    }
}
