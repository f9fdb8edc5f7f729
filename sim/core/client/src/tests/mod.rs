//! Tests of the client against scripted servers. Each reply is a function of address, command and
//! time. The one-way latency is 0.5 ms, and nothing is lost unless a test says so.

// A scripted server matches only the commands that its test cares about.
#![allow(clippy::wildcard_enum_match_arm)]

mod behaviour;
mod cluster;
mod epochs;
mod limits;
mod order;
mod presets;
mod random;
mod refresh;
mod retries;
mod sentinels;
mod subscriptions;

use std::collections::BTreeMap;

use super::event::{ClientEvent, CommandOutcome};
use super::*;
use rebound_engine::{Duration, RandomChooser, StreamId, Time};
use rebound_net::{CloseReason, ConnectFailure};
use rebound_server::sentinel::SentinelReply;
use rebound_server::valkey::{
    Addr, AddressBook, ClusterSlotsEntry, ClusterSlotsReplies, ClusterSlotsReplyId, Command,
    CommandKind, ErrorKind, HashSlot, NodeId, Redirect, RedirectKind, ReplicationStatus, Reply,
    Role, StableInfoFieldsId, WriteId,
};

fn policy_of(name: &str) -> Policy {
    preset(name)
        .unwrap_or_else(|| panic!("no preset {name}"))
        .policy()
}

pub(super) const OLD: Addr = Addr(0);
pub(super) const NEW: Addr = Addr(1);
pub(super) const RTT: Duration = Duration::millis(1);

/// The most inputs that a rig handles. Without it, a client that never settles would fill the
/// memory with its log instead of failing the test.
const MAX_INPUTS: u64 = 1_000_000;

pub(super) const KEYS_PER_TAG: u32 = 10;

/// A cluster of two nodes: the lower half of the slots is one's, the upper half the other's.
pub(super) fn halves(lower: Addr, upper: Addr) -> Vec<ClusterSlotsEntry> {
    let range = |first, last, primary| ClusterSlotsEntry {
        first: HashSlot(first),
        last: HashSlot(last),
        primary,
        replicas: Vec::new(),
    };
    vec![range(0, 8_191, lower), range(8_192, 16_383, upper)]
}

/// A scripted server's response to a command.
#[derive(Copy, Clone, Debug, PartialEq)]
pub(super) enum ServerResponse {
    Reply(Reply),
    /// Never replies.
    Silence,
    /// Closes the connection.
    Hangs,
}

pub(super) fn redirect(to: Addr) -> ServerResponse {
    redirect_by(RedirectKind::Redirect, to)
}

pub(super) fn redirect_by(kind: RedirectKind, to: Addr) -> ServerResponse {
    let redirect = Redirect::new(kind, to, ReplicationStatus::default());
    ServerResponse::Reply(Reply::Redirect(redirect))
}

pub(super) fn error(kind: ErrorKind) -> ServerResponse {
    ServerResponse::Reply(Reply::Error(kind))
}

pub(super) fn other(addr: Addr) -> Addr {
    if addr == OLD { NEW } else { OLD }
}

/// Returns the response of a healthy primary.
pub(super) fn served(command: Command) -> ServerResponse {
    ServerResponse::Reply(match command.kind() {
        CommandKind::Get => Reply::Value(WriteId(0)),
        CommandKind::MGet | CommandKind::Exec | CommandKind::BlPop => Reply::Array(1),
        CommandKind::Subscribe => Reply::Subscribed,
        CommandKind::Ping => Reply::Pong,
        CommandKind::Role => role(Role::Primary, None),
        CommandKind::ClusterSlots => Reply::Topology(ClusterSlotsReplyId(0)),
        CommandKind::Sentinel => named(OLD, false),
        _ => Reply::Ok,
    })
}

/// A Sentinel's answer.
pub(super) fn named(primary: Addr, down: bool) -> Reply {
    let node = NodeId(primary.0);
    Reply::Sentinel(SentinelReply::Primary {
        node,
        down,
        failing_over: false,
    })
}

pub(super) fn role(role: Role, primary: Option<Addr>) -> Reply {
    Reply::Info {
        belief: ReplicationStatus {
            role,
            ..ReplicationStatus::default()
        },
        primary,
        offset: 0.into(),
        link_down_seconds: 0,
        particulars: StableInfoFieldsId::default(),
    }
}

/// Both nodes redirect data commands to each other until `until`; then `new` serves.
pub(super) fn window(until: Time) -> impl FnMut(Addr, Command, Time) -> ServerResponse {
    move |addr, command, now| {
        let data = matches!(command, Command::Get(_) | Command::Set(..));
        if data && (now < until || addr == OLD) {
            redirect(other(addr))
        } else {
            served(command)
        }
    }
}

/// A client with a simulated network and clock.
pub(super) struct ClientRig {
    pub client: Client,
    pub spec: ClientSpec,
    pub chooser: RandomChooser,
    streams: (StreamId, StreamId),
    next_write: WriteId,
    pub addresses: AddressBook,
    pub topologies: ClusterSlotsReplies,
    pub now: Time,
    /// Every effect of the client, with its time.
    pub log: Vec<(Time, Effect)>,
    queue: BTreeMap<(Time, u64), (Option<u64>, Input)>,
    serial: u64,
    inputs: u64,
    /// The address and a unique ID of the connection in each slot.
    conns: BTreeMap<u32, (Addr, u64)>,
    /// Addresses that refuse connections.
    pub down: Vec<Addr>,
    /// If true, every input takes the general path.
    pub without_routine: bool,
}

impl ClientRig {
    pub(super) fn new(policy: Policy, workload: Workload) -> ClientRig {
        let mut chooser = RandomChooser::default();
        let streams = (chooser.stream("workload"), chooser.stream("policy"));
        chooser.reset(7);
        let mut client = Client::new(ClientId(3));
        client.reset(OLD);
        let in_cluster = policy.cluster.is_some();
        let spec = ClientSpec::new(policy, workload, 2).expect("sound");
        let spec = if in_cluster {
            spec.in_cluster(KEYS_PER_TAG).expect("sound")
        } else {
            spec
        };
        let mut topologies = ClusterSlotsReplies::default();
        topologies.intern(halves(OLD, NEW));
        let mut addresses = AddressBook::new([("old".into(), 6379), ("new".into(), 6379)]);
        addresses.intern("nowhere", 1).expect("room");
        let sentinels = ["sentinel/0", "sentinel/1"].map(|name| addresses.intern(name, 26379));
        let first = sentinels[0].clone().expect("room");
        let spec = spec.with_sentinels(first, 2);
        ClientRig {
            client,
            spec,
            chooser,
            streams,
            next_write: WriteId(0),
            addresses,
            topologies,
            now: Time::ZERO,
            log: Vec::new(),
            queue: BTreeMap::new(),
            serial: 0,
            inputs: 0,
            conns: BTreeMap::new(),
            down: Vec::new(),
            without_routine: false,
        }
    }

    /// A preset whose one worker issues `count` commands back to back.
    pub(super) fn preset(name: &str, mix: CommandMix, count: u64) -> ClientRig {
        ClientRig::new(policy_of(name), busy(1, mix, count))
    }

    /// Gives the client an input, and logs and returns its effects.
    pub(super) fn input(&mut self, input: Input) -> Vec<Effect> {
        self.inputs += 1;
        assert!(
            self.inputs <= MAX_INPUTS,
            "the client is still busy after {MAX_INPUTS} inputs; its last effects: {:?}",
            &self.log[self.log.len().saturating_sub(20)..]
        );
        let mut effects = Vec::new();
        self.client.handle(
            &self.spec,
            input,
            &mut Context {
                now: self.now,
                chooser: &mut self.chooser,
                workload_stream: self.streams.0,
                policy_stream: self.streams.1,
                next_write: &mut self.next_write,
                addresses: &self.addresses,
                topologies: &self.topologies,
                effects: &mut effects,
            },
        );
        if self.without_routine {
            self.client.leave_fast_path(&self.spec);
        }
        self.log
            .extend(effects.iter().map(|effect| (self.now, *effect)));
        effects
    }

    pub(super) fn schedule(&mut self, at: Time, conn: Option<u64>, input: Input) {
        self.serial += 1;
        self.queue.insert((at, self.serial), (conn, input));
    }

    /// Runs the client until `until`, or until nothing is pending.
    pub(super) fn run(
        &mut self,
        until: Time,
        mut serve: impl FnMut(Addr, Command, Time) -> ServerResponse,
    ) {
        if self.log.is_empty() {
            self.schedule(self.now, None, Input::Start);
        }
        while let Some((&(at, serial), _)) = self.queue.first_key_value() {
            if at > until {
                break;
            }
            let (conn, input) = self.queue.remove(&(at, serial)).expect("just seen");
            if conn.is_some_and(|conn| self.conns.values().all(|(_, live)| *live != conn)) {
                continue;
            }
            if let Input::ConnectFailed(slot, _) | Input::Closed(slot, _) = input {
                self.conns.remove(&slot.0);
            }
            self.now = at;
            for effect in self.input(input) {
                self.obey(effect, &mut serve);
            }
        }
        self.now = until;
    }

    fn obey(
        &mut self,
        effect: Effect,
        serve: &mut impl FnMut(Addr, Command, Time) -> ServerResponse,
    ) {
        match effect {
            Effect::Dial(slot, addr) => {
                self.serial += 1;
                let conn = self.serial;
                assert!(self.conns.insert(slot.0, (addr, conn)).is_none());
                let input = if self.down.contains(&addr) {
                    Input::ConnectFailed(slot, ConnectFailure::Refused)
                } else {
                    Input::Connected(slot)
                };
                self.schedule(self.now + RTT, Some(conn), input);
            }
            Effect::Send(slot, request) => {
                let (addr, conn) = self.conns[&slot.0];
                let input = match serve(addr, request.command, self.now) {
                    ServerResponse::Silence => return,
                    ServerResponse::Hangs => Input::Closed(slot, CloseReason::Fin),
                    ServerResponse::Reply(reply) => Input::Reply(slot, request.tag, reply),
                };
                self.schedule(self.now + RTT, Some(conn), input);
            }
            Effect::Close(slot) => {
                assert!(self.conns.remove(&slot.0).is_some(), "closed twice");
            }
            Effect::WakeAt(at) => {
                assert!(at > self.now);
                self.schedule(at, None, Input::Wake);
            }
            Effect::Note(_) => {}
        }
    }

    /// Returns the outcome, hops and bounces of each completed command.
    pub(super) fn ended(&self) -> Vec<(CommandOutcome, u32, u32)> {
        let ended = |(_, effect): &(Time, Effect)| match effect {
            Effect::Note(ClientEvent::Ended {
                outcome,
                hops,
                bounces,
                ..
            }) => Some((*outcome, *hops, *bounces)),
            _ => None,
        };
        self.log.iter().filter_map(ended).collect()
    }

    /// Returns the time and address of each dial.
    pub(super) fn dials(&self) -> Vec<(Time, Addr)> {
        let dial = |(at, effect): &(Time, Effect)| match effect {
            Effect::Dial(_, addr) => Some((*at, *addr)),
            _ => None,
        };
        self.log.iter().filter_map(dial).collect()
    }

    /// Returns each request with its time.
    pub(super) fn sends(&self) -> Vec<(Time, Command)> {
        let send = |(at, effect): &(Time, Effect)| match effect {
            Effect::Send(_, request) => Some((*at, request.command)),
            _ => None,
        };
        self.log.iter().filter_map(send).collect()
    }

    pub(super) fn count(&self, kind: CommandKind) -> usize {
        let sends = self.sends();
        sends.iter().filter(|(_, c)| c.kind() == kind).count()
    }

    pub(super) fn closes(&self) -> Vec<Time> {
        let close =
            |(at, effect): &(Time, Effect)| matches!(effect, Effect::Close(_)).then_some(*at);
        self.log.iter().filter_map(close).collect()
    }

    /// Connections that are open or being opened.
    pub(super) fn open(&self) -> usize {
        self.conns.len()
    }
}

/// `workers` workers that issue `count` commands in all, back to back.
pub(super) fn busy(workers: u16, mix: CommandMix, count: u64) -> Workload {
    Workload {
        pace: WorkloadPace::Closed {
            workers,
            think: Duration::ZERO,
        },
        mix,
        commands: Some(count),
        ..Workload::default()
    }
}

pub(super) fn sets() -> CommandMix {
    CommandMix {
        set: 1,
        ..CommandMix::default()
    }
}

pub(super) fn ms(millis: u64) -> Time {
    Time::ZERO + Duration::millis(millis)
}
