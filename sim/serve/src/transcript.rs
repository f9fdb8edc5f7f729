//! What went over the real clients' connections, and when.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use rebound_engine::Time;
use rebound_sim::valkey::{CallId, CommandKind, Flags, MessageId, NodeId, Reply, WriteId};

use crate::commands::{Client, Mode, Side, Spec, Store};
use crate::resp::Word;
use crate::step::End;

/// An instant at which clients did something or were handed something. Each has a number of its own,
/// which is the same whenever the session is run.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Moment {
    pub number: u64,
    pub at: Time,
}

/// A session so far.
#[derive(Debug, Default)]
pub(crate) struct Transcript {
    pub connections: Vec<Connection>,
    /// By [`CallId`].
    pub exchanges: Vec<Exchange>,
    pub store: Store,
    /// What became of subscriptions at nodes, and on which connection.
    pub subscriptions: Vec<(Moment, u32, Subscription)>,
    /// How often each command that Rebound lacks was said.
    pub unknown: BTreeMap<String, u64>,
    pub latest: Moment,
    pub end: Option<End>,
}

impl Transcript {
    pub(crate) fn exchange(&self, call: CallId) -> &Exchange {
        &self.exchanges[call.0 as usize]
    }

    pub(crate) fn connection(&self, number: u32) -> &Connection {
        &self.connections[number as usize]
    }
}

/// A real client's connection.
#[derive(Debug)]
pub(crate) struct Connection {
    /// What the server keeps of it.
    pub client: Client,
    /// Its mode as of the replies that have arrived.
    pub mode: Mode,
    pub side: Side,
    /// The node that has read from it.
    pub node: Option<NodeId>,
    /// Whether the simulated network has made it. The real one did at once.
    pub is_connected: bool,
    /// Whether it is closed after the last request's reply.
    pub is_quitting: bool,
    pub closed: Option<(Moment, Closer)>,
    /// Requests without a reply, in order.
    pub unanswered: VecDeque<CallId>,
}

/// Who closed a connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum Closer {
    Client,
    /// The server, or the network.
    Server,
    /// The session's end.
    End,
}

/// A request, and what became of it.
#[derive(Debug)]
pub(crate) struct Exchange {
    pub connection: u32,
    /// Empty for what was not RESP.
    pub words: Vec<Word>,
    pub spec: Option<&'static Spec>,
    pub kind: CommandKind,
    /// Whether it is a data command that only a real server knows.
    pub is_other_data: bool,
    /// In a cluster, the numbers of its keys.
    pub keys: Vec<u32>,
    pub sent: Moment,
    /// The numbers of the writes that it made.
    pub writes: Range<u32>,
    /// If it is a plain command on one key and was carried out: the key, and what that had afterwards.
    pub subject: Option<(u32, Option<WriteId>)>,
    pub answer: Option<(Moment, Reply)>,
    /// The reply, shortened.
    pub told: String,
}

impl Exchange {
    /// Whether an application wanted it: what a library says by itself is not about data.
    pub(crate) fn is_about_data(&self) -> bool {
        let data = Flags::READ.with(Flags::WRITE).with(Flags::MAY_REPLICATE);
        self.kind.flags().any(data) || self.kind == CommandKind::EvalNoWrites || self.is_other_data
    }

    /// The first word of its reply, if that is an error or a redirect.
    pub(crate) fn error_code(&self) -> Option<&str> {
        self.told.strip_prefix('-')?.split(' ').next()
    }

    /// The request, shortened, and without a password.
    pub(crate) fn said(&self) -> String {
        let auth = self.words.iter().position(|word| word.is("auth"));
        let shown = auth.map_or(4, |place| place + 1).min(4);
        let words = self.words.iter().take(shown).map(Word::to_string);
        let more = (self.words.len() > shown).then(|| "…".to_owned());
        if self.words.is_empty() {
            "bytes that are not RESP".to_owned()
        } else {
            words.chain(more).collect::<Vec<_>>().join(" ")
        }
    }
}

/// Something that happened to a subscriber.
#[derive(Copy, Clone, Debug)]
pub(crate) enum Subscription {
    /// A channel was confirmed, which this request had asked for.
    Joined(u32, CallId),
    /// The client gave up a channel.
    Left(u32),
    /// It lost a channel with its connection.
    Lost(u32),
    Heard(MessageId),
}
