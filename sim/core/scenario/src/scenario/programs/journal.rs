//! The events within the machine of a program that starts its own servers, and the choice of that
//! machine's delays.

use std::collections::BTreeMap;
use std::ops::Range;

use rebound_engine::{ChoiceValue, Duration, RandomChoiceName, Schedule, Time};

/// The delays that a run has in place of all of its seed's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DelaySelection {
    /// The number of times for which the run departs from a calm schedule as its seed does.
    pub departures: u64,
    pub named: Vec<NamedDelay>,
}

/// A delay at a place that other runs have too.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct NamedDelay {
    pub place: u64,
    pub length: Duration,
}

impl DelaySelection {
    /// The topics of the random choices that store a selection.
    pub const IS_CALM: &str = "calm";
    pub const DEPARTURES: &str = "seeded-delays";
    pub const COUNT: &str = "delays";
    pub const PLACE: &str = "delay-place";
    pub const LENGTH: &str = "delay";

    /// Returns the delays that [`store_in`](Self::store_in) has named in `schedule`.
    pub fn named_in(schedule: &Schedule, program: &str) -> Vec<NamedDelay> {
        let value = |what: &str, number: u32| {
            let name = RandomChoiceName {
                subject: program.into(),
                what: what.into(),
                part: None,
                number,
            };
            match schedule.choices.get(&name)? {
                ChoiceValue::Number(number) => Some(*number),
                ChoiceValue::Time(length) => Some(length.as_nanos()),
            }
        };
        let named = |number: u32| {
            Some(NamedDelay {
                place: value(Self::PLACE, number)?,
                length: Duration(value(Self::LENGTH, number)?),
            })
        };

        let count = value(Self::COUNT, 1).unwrap_or(0) as usize;
        (1..).take(count).map_while(named).collect()
    }

    /// Returns `schedule` with this selection for `program`, in place of any other.
    pub fn store_in(&self, schedule: &Schedule, program: &str) -> Schedule {
        let topics = [
            Self::IS_CALM,
            Self::DEPARTURES,
            Self::COUNT,
            Self::PLACE,
            Self::LENGTH,
        ];
        let mut choices = schedule.choices.clone();
        choices.retain(|name, _| !topics.contains(&&*name.what));

        // A schedule omits the choices that have their default.
        let mut choose = |what: &str, number: u32, value: ChoiceValue| {
            if value != ChoiceValue::Number(0) {
                let name = RandomChoiceName {
                    subject: program.into(),
                    what: what.into(),
                    part: None,
                    number,
                };
                choices.insert(name, value);
            }
        };
        choose(Self::IS_CALM, 1, ChoiceValue::Number(1));
        choose(Self::DEPARTURES, 1, ChoiceValue::Number(self.departures));
        choose(Self::COUNT, 1, ChoiceValue::Number(self.named.len() as u64));
        for (number, delay) in (1..).zip(&self.named) {
            choose(Self::PLACE, number, ChoiceValue::Number(delay.place));
            choose(Self::LENGTH, number, ChoiceValue::Time(delay.length));
        }
        Schedule { choices }
    }
}

/// The record of one machine. It is no part of the trace, and all of its text is masked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MachineJournal {
    /// By process ID.
    pub processes: BTreeMap<u32, JournalProcess>,
    pub entries: Vec<JournalEntry>,
    /// The number of later entries that did not fit.
    pub omitted: u64,
    /// In the order in which they began.
    pub delays: Vec<InjectedDelay>,
    /// The number of times that the seed has departed from a calm schedule.
    pub departures: u64,
    /// The requests of the test to its servers, in order. Empty if they did not all fit.
    pub requests: Vec<JournalRequest>,
    /// The moments at which servers have read messages, in order.
    pub reads: Vec<JournalRead>,
    /// The indices of the entries that a server's timer has set off, without any part of the test.
    /// They are reliable only in a run without delays.
    pub after_timers: Vec<Range<usize>>,
    /// The index of the request that was held back, and the length of that hold.
    pub held: Option<(usize, Duration)>,
}

/// A write of the test to a server, with any further ones on its connection before the reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalRequest {
    /// The index of the entry of its first write.
    pub entry: usize,
    pub server: u32,
    /// The index of the first entry of its reply.
    pub reply_entry: Option<usize>,
    /// The words that the server wrote to the connection before the next request.
    pub reply: String,
}

/// The moment at which a server has read the last byte of a message.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct JournalRead {
    /// The index of the message's entry.
    pub message: usize,
    pub at: Time,
    /// The number of earlier entries.
    pub position: usize,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JournalProcess {
    /// The file name of its program.
    pub program: String,
    pub is_server: bool,
    /// The first port on which it listened, if it is a server.
    pub port: Option<u16>,
    /// The server that has forked it, as for a snapshot.
    pub child_of: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalEntry {
    pub at: Time,
    pub process: u32,
    pub event: JournalEvent,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JournalEvent {
    Listens(u16),
    Sent {
        thread: u32,
        receiver: Option<u32>,
        message: JournalMessage,
    },
    /// One or more lines of a server's log.
    Logged(String),
}

/// The bytes of one write to a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JournalMessage {
    /// The start of its commands, its replies or its other text.
    Text(String),
    /// This many bytes, as of a snapshot or the cluster bus.
    Binary(usize),
}

/// A time in which a thread was ready, and the seed kept it from running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InjectedDelay {
    pub process: u32,
    /// Equal to `process` for the main thread.
    pub thread: u32,
    /// True if the thread had been blocked, and false if it was stalled between two calls.
    pub is_wake_up: bool,
    pub at: Time,
    pub length: Duration,
    /// The indices of the entries in that time.
    pub entries: Range<usize>,
    /// The index of the first message that waited for the thread, if that is a server's.
    pub unread: Option<usize>,
    /// The number of its last departure, counted from one. A [`NamedDelay`] has none.
    pub last_departure: Option<u64>,
    /// The delays that may repeat it in another run, the most promising first.
    pub repeats: Vec<NamedDelay>,
}

impl MachineJournal {
    /// Returns a short name, such as `valkey-server:7002`.
    pub fn label(&self, pid: u32) -> String {
        let Some(process) = self.processes.get(&pid) else {
            return "another process".to_owned();
        };

        match (process.port, process.child_of) {
            (Some(port), _) => format!("{}:{port}", process.program),
            (None, Some(server)) => format!("{}/child", self.label(server)),
            (None, None) => process.program.clone(),
        }
    }
}
