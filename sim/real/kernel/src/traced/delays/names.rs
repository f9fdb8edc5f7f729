//! Names for the places at which a thread can be delayed. A name stays the same if other delays
//! are turned off.
//!
//! A count of a thread's wake-ups would not do, because timers and polling loops wake it more often
//! in a slower run. A place is therefore named after a message: "the second stall of the first
//! server since the third `SET k` reached it". A message may be polled too, so it has two names. One
//! counts it from the start of the run, and the other from the latest request of a new kind.

use std::collections::{BTreeMap, BTreeSet};

use xxhash_rust::xxh3::xxh3_64;

/// The two names of one place. They have 48 bits, so that any reader of JSON keeps them.
pub(super) type PlaceNames = [u64; 2];

/// A point at which a thread can be delayed.
#[derive(Copy, Clone)]
pub(super) enum Place {
    WakeUp,
    /// The end of a call that others can notice.
    AfterCall,
    /// The start of a thread, or any other point at which it has given up the processor.
    Other,
}

/// The identity of a process, apart from its ID.
#[derive(Copy, Clone)]
enum Actor {
    /// The hash of its program's name.
    Program(u64),
    Server,
    /// A process that the server with this ID has forked.
    ChildOf(u32),
}

#[derive(Default)]
pub(super) struct PlaceNamer {
    actors: BTreeMap<u32, Actor>,
    /// The processes that have been servers. Their order is that in which the program started them.
    servers: BTreeSet<u32>,
    /// By thread: its latest message. For a server, that is the latest one that it has received.
    contexts: BTreeMap<u32, PlaceNames>,
    /// The processes that have sent a message of their own.
    senders: BTreeSet<u32>,
    kinds_of_request: BTreeSet<u64>,
    newest_kind: u64,
    counts: BTreeMap<u64, u64>,
}

fn hash(parts: &[u64]) -> u64 {
    let bytes: Vec<u8> = parts.iter().flat_map(|part| part.to_le_bytes()).collect();
    xxh3_64(&bytes) >> 16
}

/// Returns a hash of a message's first two words, such as a command and its key. Numbers and
/// binary data differ between runs.
fn kind_of(message: &[u8]) -> u64 {
    const SCANNED_BYTES: usize = 64;

    let start = &message[..message.len().min(SCANNED_BYTES)];
    let is_binary = |byte: &u8| !byte.is_ascii_graphic() && !byte.is_ascii_whitespace();
    let text = start.split(is_binary).next().unwrap_or_default();
    let words = text
        .split(|byte| !byte.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty() && word.iter().all(u8::is_ascii_alphabetic));
    hash(&words.take(2).map(xxh3_64).collect::<Vec<_>>())
}

impl PlaceNamer {
    pub(super) fn is_server(&self, pid: u32) -> bool {
        matches!(
            self.actors.get(&pid),
            Some(Actor::Server | Actor::ChildOf(_))
        )
    }

    pub(super) fn on_fork(&mut self, parent: u32, parent_thread: u32, child: u32) {
        let actor = match self.actors.get(&parent) {
            Some(Actor::Server) => Actor::ChildOf(parent),
            Some(actor) => *actor,
            None => Actor::Program(0),
        };
        self.actors.insert(child, actor);
        self.contexts
            .insert(child, self.context(parent, parent_thread));
    }

    /// A server stays one if it executes another program, because it may have been a wrapper.
    pub(super) fn on_exec(&mut self, pid: u32, name: &[u8], is_server: bool) {
        if is_server {
            self.servers.insert(pid);
            self.actors.insert(pid, Actor::Server);
            self.contexts.remove(&pid);
        } else if !self.servers.contains(&pid) {
            self.actors.insert(pid, Actor::Program(xxh3_64(name)));
        }
    }

    /// A script sends its requests through child processes, so it takes over their last message.
    pub(super) fn on_exit(&mut self, pid: u32, parent: u32) {
        let context = self.contexts.remove(&pid);
        if self.senders.remove(&pid)
            && let Some(context) = context
        {
            self.contexts.insert(parent, context);
            self.senders.insert(parent);
        }
        self.actors.remove(&pid);
    }

    pub(super) fn on_send(&mut self, pid: u32, tid: u32, message: &[u8]) {
        if self.is_server(pid) {
            return;
        }

        let kind = kind_of(message);
        if self.kinds_of_request.insert(kind) {
            self.newest_kind = kind;
        }
        let names = self.name_message(pid, kind);
        self.contexts.insert(tid, names);
        self.senders.insert(pid);
    }

    /// Returns the names of a message's arrival at a server.
    pub(super) fn on_arrival(&mut self, server: u32, message: &[u8]) -> PlaceNames {
        let names = self.name_message(server, kind_of(message));
        self.contexts.insert(server, names);
        names
    }

    /// Returns the names of a connection's arrival at a server.
    pub(super) fn on_connect(&mut self, server: u32) -> PlaceNames {
        const CONNECTION: u64 = 0;
        self.name_message(server, CONNECTION)
    }

    /// Counts a thread's visit to `place`, and returns the names of that visit.
    pub(super) fn visit(&mut self, pid: u32, tid: u32, place: Place) -> PlaceNames {
        let identity = self.identity(pid);
        let is_main = u64::from(tid == pid);
        let context = self.context(pid, tid);

        [0, 1].map(|index| {
            let parts = [
                context[index],
                identity,
                is_main,
                place as u64,
                index as u64,
            ];
            self.count(hash(&parts))
        })
    }

    fn name_message(&mut self, pid: u32, kind: u64) -> PlaceNames {
        let key = hash(&[self.identity(pid), kind]);
        [self.count(key), self.count(hash(&[key, self.newest_kind]))]
    }

    /// Returns a name for the next occurrence of `key`.
    fn count(&mut self, key: u64) -> u64 {
        let count = self.counts.entry(key).or_default();
        *count += 1;
        hash(&[key, *count])
    }

    fn context(&self, pid: u32, tid: u32) -> PlaceNames {
        let context = self.contexts.get(&tid).or(self.contexts.get(&pid));
        context.copied().unwrap_or_default()
    }

    fn identity(&self, pid: u32) -> u64 {
        let ordinal = |server: u32| self.servers.range(..server).count() as u64;
        match self.actors.get(&pid) {
            Some(Actor::Program(name)) => hash(&[*name]),
            Some(Actor::Server) => hash(&[ordinal(pid), 0]),
            Some(Actor::ChildOf(server)) => hash(&[ordinal(*server), 1]),
            None => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SERVER: u32 = 7;
    const TEST: u32 = 5;

    /// Returns the names of a server's stall after a write, which follows `polls` other requests.
    fn stall_after(polls: usize, write: &[u8]) -> PlaceNames {
        let mut namer = PlaceNamer::default();
        namer.on_exec(SERVER, b"server", true);

        let mut last = PlaceNames::default();
        for message in std::iter::repeat_n(&b"INFO\r\n"[..], polls).chain([write]) {
            namer.on_send(TEST, TEST, message);
            namer.on_arrival(SERVER, message);
            last = namer.visit(SERVER, SERVER, Place::AfterCall);
        }
        last
    }

    #[test]
    fn a_name_depends_on_the_request_but_not_on_earlier_polls_or_on_numbers() {
        let names = stall_after(1, b"SET k 17\r\n");

        assert_eq!(names, stall_after(9, b"SET k 3f0\r\n"));
        assert_ne!(names, stall_after(1, b"SET other 17\r\n"));
        assert_ne!(stall_after(1, b"INFO\r\n"), stall_after(2, b"INFO\r\n"));
    }
}
