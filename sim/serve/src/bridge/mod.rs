//! Between real clients and the model: steps become dials and requests, and what the simulated network
//! brings becomes bytes. It does no I/O and reads no clock.

mod execution;
mod relay;
mod replies;

use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};
use rebound_net::Closing;
use rebound_sim::client::{ConnSlot, Effect, Input};
use rebound_sim::guests::{Effects, Guests, RealReply, RealServer};
use rebound_sim::sentinel::Survey;
use rebound_sim::trace::Sink;
use rebound_sim::valkey::{Addr, CallId, Command, CommandKind, Request, Tag};
use rebound_sim::world::Runner;
use xxhash_rust::xxh3::Xxh3;

use self::execution::Prepared;
use self::relay::Relay;
use crate::commands::{Client, Mode, Side, lookup};
use crate::hindsight::Hindsight;
use crate::resp::{Frame, Word};
use crate::session::Recorded;
use crate::setting::Setting;
use crate::step::Action;
use crate::transcript::{Closer, Connection, Exchange, Moment, Subscription, Transcript};

/// The commands whose subcommands do not read or write an application's data.
const ADMINISTRATIVE: [&str; 11] = [
    "acl", "client", "cluster", "command", "config", "function", "latency", "memory", "pubsub",
    "script", "slowlog",
];

/// Where steps come from and bytes go: sockets, or a recording.
pub(crate) trait Outside {
    /// When the next step comes, if that is before `until`.
    fn next_step(&mut self, now: Time, until: Time, status: &Status) -> Option<Time>;

    /// That step.
    fn take_step(&mut self, now: Time) -> Action;

    /// Bytes for a connection.
    fn send(&mut self, connection: u32, bytes: &[u8]);

    /// The server's end of a connection is gone.
    fn hang_up(&mut self, _connection: u32, _how: Closing) {}

    /// A request has got its reply.
    fn answered(&mut self, _: &Connection, _: &Exchange) {}
}

/// What the outside needs to know of the inside.
pub(crate) struct Status<'a> {
    /// Whether each of the network's servers accepts connections.
    pub listening: &'a [bool],
    /// Whether a request from before the end of the load still waits for its reply.
    pub is_busy: bool,
    /// Whether the session takes all the memory that it may.
    pub is_full: bool,
}

/// The guests of a run.
pub(crate) struct Bridge<'a, O> {
    setting: &'a Setting,
    hindsight: &'a Hindsight,
    pub outside: O,
    pub transcript: Transcript,
    /// Replies that are on their way.
    prepared: BTreeMap<CallId, Prepared>,
    /// The connections to real servers.
    relays: BTreeMap<u32, Relay>,
    /// Whether the servers are real.
    is_real: bool,
    /// Bytes that connections, requests and those replies take.
    size: usize,
    /// See [`Status::is_busy`].
    awaited: usize,
    digest: Xxh3,
}

impl<'a, O: Outside> Bridge<'a, O> {
    pub(crate) fn new(setting: &'a Setting, hindsight: &'a Hindsight, outside: O) -> Self {
        Bridge {
            setting,
            hindsight,
            outside,
            transcript: Transcript::default(),
            prepared: BTreeMap::new(),
            relays: BTreeMap::new(),
            is_real: setting.behaviour.binaries().is_some(),
            size: 0,
            awaited: 0,
            digest: Xxh3::new(),
        }
    }

    /// Runs the scenario without hindsight.
    pub(crate) fn run(setting: &'a Setting, outside: O, sink: &mut dyn Sink) -> Self {
        let mut bridge = Bridge::new(setting, const { &Hindsight::NONE }, outside);
        let mut runner = Runner::new(Recorded::nothing(setting), setting.behaviour);
        runner.host(setting.seed, &mut bridge, sink);
        bridge
    }

    /// A hash of all bytes that clients were sent, and of when.
    pub(crate) fn digest(&self) -> String {
        format!("{:032x}", self.digest.digest128())
    }

    fn is_full(&self) -> bool {
        self.size + self.transcript.store.size() > self.setting.room()
    }

    /// A new moment begins, with what is known of it by hindsight.
    fn advance(&mut self, at: Time, effects: &mut Effects) {
        let number = self.transcript.latest.number + 1;
        self.transcript.latest = Moment { number, at };
        let notes = self.hindsight.notes(number);
        effects.extend(notes.map(|(client, note)| (client, Effect::Note(note))));
    }

    fn open(&mut self, address: Addr, port: u16, effects: &mut Effects) {
        let on = self.transcript.connections.len() as u32;
        let sentinel = self.setting.plan.sentinel_listening(address);
        self.transcript.connections.push(Connection {
            client: Client::new(on + 1, address, port),
            mode: Mode::default(),
            side: sentinel.map_or(Side::Node, |_| Side::Sentinel),
            node: None,
            is_connected: false,
            is_quitting: false,
            closed: None,
            unanswered: [].into(),
        });
        self.size += 2 * size_of::<Connection>();
        effects.push((
            self.hindsight.owner(on),
            Effect::Dial(ConnSlot(on), address),
        ));
    }

    /// A request has been read from a real socket; none if its server reads no more.
    fn request(&mut self, on: u32, words: Vec<Word>, effects: &mut Effects) -> Option<CallId> {
        self.size += 2 * size_of::<Exchange>() + words.iter().map(Word::size).sum::<usize>();
        let Transcript {
            connections,
            exchanges,
            store,
            latest,
            ..
        } = &mut self.transcript;
        let connection = &mut connections[on as usize];
        if connection.closed.is_some() || connection.is_quitting {
            return None;
        }
        let spec = lookup(&words, connection.side);
        let kind = spec.map_or(CommandKind::Unknown, |spec| store.kind(spec, &words));
        let routed = spec.filter(|_| self.setting.plan.cluster.is_some());
        let keys = routed.into_iter().flat_map(|spec| spec.keys.of(&words));
        let keys = keys.filter_map(|key| store.key(0, key)).collect();
        let call = CallId(exchanges.len() as u32);
        connection.is_quitting = words.is_empty() || kind == CommandKind::Quit;
        connection.unanswered.push_back(call);
        // A real server knows many commands that the model's table lacks. Nearly all use data.
        let is_other_data = self.is_real
            && spec.is_none()
            && connection.side == Side::Node
            && words.len() > 1
            && !ADMINISTRATIVE.iter().any(|name| words[0].is(name));
        exchanges.push(Exchange {
            is_other_data,
            connection: on,
            words,
            spec,
            kind,
            keys,
            sent: *latest,
            writes: 0..0,
            subject: None,
            answer: None,
            told: String::new(),
        });
        if connection.is_connected {
            self.forward(call, effects);
        }
        self.awaited += usize::from(self.is_awaited(call));
        Some(call)
    }

    fn is_awaited(&self, call: CallId) -> bool {
        let exchange = self.transcript.exchange(call);
        exchange.sent.at < self.setting.plan.limits.load_until && !exchange.kind.is_blocking_pop()
    }

    /// Sends a request over the simulated network.
    fn forward(&self, call: CallId, effects: &mut Effects) {
        let exchange = self.transcript.exchange(call);
        let request = Request {
            tag: self.hindsight.tag(call),
            command: Command::Module(exchange.kind, call),
        };
        let on = exchange.connection;
        effects.push((
            self.hindsight.owner(on),
            Effect::Send(ConnSlot(on), request),
        ));
    }

    fn close(&mut self, on: u32, by: Closer, effects: &mut Effects) {
        let transcript = &mut self.transcript;
        let connection = &mut transcript.connections[on as usize];
        if connection.closed.is_some() {
            return;
        }
        connection.closed = Some((transcript.latest, by));
        effects.push((self.hindsight.owner(on), Effect::Close(ConnSlot(on))));
        for call in std::mem::take(&mut connection.unanswered) {
            self.awaited -= usize::from(self.is_awaited(call));
            self.take_prepared(call);
        }
        let gone = match by {
            Closer::Server => Subscription::Lost,
            Closer::Client | Closer::End => Subscription::Left,
        };
        let before = self.transcript.connection(on).mode.clone();
        self.note_channels(on, (&before, &Mode::default()), gone);
    }

    fn hang_up(&mut self, on: u32, how: Closing, effects: &mut Effects) {
        self.outside.hang_up(on, how);
        self.close(on, Closer::Server, effects);
    }

    /// Notes something of each channel that one mode has and the other has not.
    fn note_channels(
        &mut self,
        on: u32,
        (one, other): (&Mode, &Mode),
        what: impl Fn(u32) -> Subscription,
    ) {
        let transcript = &mut self.transcript;
        if transcript.connection(on).side == Side::Node {
            for channel in one
                .channels
                .iter()
                .filter(|it| !other.channels.contains(*it))
            {
                let what = what(transcript.store.channel(channel));
                transcript.subscriptions.push((transcript.latest, on, what));
            }
        }
    }
}

impl<O: Outside> Guests for Bridge<'_, O> {
    fn next_step(&mut self, now: Time, until: Time, listening: &[bool]) -> Option<Time> {
        self.transcript.latest.at = now;
        let status = Status {
            listening,
            is_busy: self.awaited > 0,
            is_full: self.is_full(),
        };
        self.outside.next_step(now, until, &status)
    }

    fn step(&mut self, now: Time, effects: &mut Effects) {
        self.advance(now, effects);
        match self.outside.take_step(now) {
            Action::Open { to, port } => self.open(Addr(to), port, effects),
            Action::Send { on, words } => drop(self.request(on, words, effects)),
            Action::Garble { on, error } => {
                if let Some(call) = self.request(on, Vec::new(), effects) {
                    self.prepare(call, Frame::Error(format!("ERR Protocol error: {error}")));
                }
            }
            Action::Close { on } => self.close(on, Closer::Client, effects),
            Action::End(end) => {
                self.transcript.end = Some(end);
                for on in 0..self.transcript.connections.len() as u32 {
                    self.close(on, Closer::End, effects);
                }
                if let Some(first) = &self.hindsight.digest {
                    assert_eq!(*first, self.digest(), "hindsight changes no reply");
                }
            }
        }
    }

    fn handle(&mut self, now: Time, input: Input, effects: &mut Effects) {
        self.advance(now, effects);
        match input {
            Input::Connected(ConnSlot(on)) => {
                self.transcript.connections[on as usize].is_connected = true;
                for call in &self.transcript.connection(on).unanswered {
                    self.forward(*call, effects);
                }
            }
            Input::ConnectFailed(ConnSlot(on), _) => self.hang_up(on, Closing::Reset, effects),
            Input::Closed(ConnSlot(on), how) => self.hang_up(on, how, effects),
            Input::Reply(ConnSlot(on), Tag::PUSHED, reply) => self.pushed(on, reply),
            Input::Reply(ConnSlot(on), _, reply) => self.replied(on, reply, effects),
            Input::Start | Input::Wake | Input::Drain => {
                unreachable!("only for the model's clients")
            }
        }
    }

    fn call_sentinel(&mut self, call: CallId, sentinel: &Survey<'_>) -> bool {
        self.execute_on_sentinel(call, sentinel)
    }

    fn are_gone(&self) -> bool {
        self.transcript.end.is_some()
    }

    fn request_bytes(&mut self, request: Request) -> Vec<u8> {
        self.relay_request(request)
    }

    fn server_wrote(
        &mut self,
        on: ConnSlot,
        bytes: &[u8],
        server: &RealServer<'_>,
    ) -> Vec<RealReply> {
        self.relay_output(on, bytes, server)
    }

    fn wall_clock(&self) -> Option<Duration> {
        Some(Duration::millis(self.setting.unix_ms.unsigned_abs()))
    }
}
