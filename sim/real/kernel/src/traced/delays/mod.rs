//! Records the delays of a machine's threads, and runs it with only some of them.
//!
//! The *calm* schedule has no delay. A thread runs until it blocks, and the next is the one that
//! has been ready for longest. Servers go first, because a test that lacks a wait assumes that they
//! are infinitely fast.
//!
//! A seed *departs* from that schedule whenever it delays a wake-up, stalls a thread or picks
//! another one. A run follows its seed for a given number of departures, and is calm from then on.
//! It can also have delays at named places.

mod names;
mod observation;
mod requests;
mod server_logs;

use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};

use self::names::{Place, PlaceNamer, PlaceNames};
pub use self::observation::MachineObservation;
use self::requests::TrafficTracker;
pub use self::requests::{ObservedRead, ObservedRequest, ServerTraffic};
use self::server_logs::ServerLogTracker;
use super::TracedKernel;
use super::threads::TracedThreadState;
use crate::calls::Caller;
use crate::files::{FileId, KernelOutput};

/// The nanoseconds after which a ready thread goes before a busy server.
const SERVER_PRIORITY: u64 = 1_000_000;

/// The shortest delay by name. It lets the other ready threads run first.
const SHORTEST_DELAY: u64 = 1_000;

/// The delays that a machine has.
pub struct DelayRules {
    /// The number of departures for which it follows its seed.
    pub departures: u64,
    /// The length of each further delay, by the name of its place.
    pub named: BTreeMap<u64, Duration>,
    /// The number of a request that the test sends late, counted from one, and by how much.
    pub held_request: Option<(u64, Duration)>,
}

/// A time in which a thread was ready, and did not run.
pub struct ThreadDelay {
    pub process: u32,
    pub thread: u32,
    /// True if the thread had been blocked, and false if it was stalled between two calls.
    pub is_wake_up: bool,
    /// The start of the turn in which it began.
    pub at: Time,
    pub length: Duration,
    /// The numbers of the machine's observations in that time.
    pub observations: std::ops::Range<u64>,
    /// The number of the first message that waited for the thread, if that is a server's.
    pub unread: Option<u64>,
    /// The number of its last departure, counted from one. A delay by name has none.
    pub last_departure: Option<u64>,
    /// The names and lengths that may repeat it in another run, the most promising first.
    pub names: Vec<(u64, Duration)>,
}

/// A thread that is ready and has not run yet. Times are on the machine's clock.
struct WaitingThread {
    pid: u32,
    place: Place,
    names: PlaceNames,
    since: u64,
    /// The end of a delay that has been decided.
    held_until: u64,
    turn: Time,
    first_observation: u64,
    last_departure: Option<u64>,
    is_held_by_name: bool,
}

/// A message or a connection that has reached a server.
#[derive(Copy, Clone)]
struct Arrival {
    names: PlaceNames,
    at: u64,
    /// The number of the machine's next observation at that time.
    observation: u64,
}

pub(super) struct DelayTracker {
    rules: DelayRules,
    departures: u64,
    namer: PlaceNamer,
    waiting: BTreeMap<u32, WaitingThread>,
    /// By server: the first message, and the first connection, since it last ran.
    unread: BTreeMap<u32, Arrival>,
    unaccepted: BTreeMap<u32, Arrival>,
    finished: Vec<ThreadDelay>,
    traffic: TrafficTracker,
    pub(super) turn: Time,
    observations: u64,
    /// The process that holds each socket, and that which listens on each port.
    holders: BTreeMap<FileId, u32>,
    listeners: BTreeMap<u16, u32>,
    logs: ServerLogTracker,
}

impl DelayTracker {
    /// Returns the length of the delay at a place, if the rules name it.
    fn named_delay(&self, names: PlaceNames) -> Option<u64> {
        let mut lengths = names.iter().filter_map(|name| self.rules.named.get(name));
        lengths.next().map(|length| length.as_nanos())
    }

    fn begin_wait(&mut self, tid: u32, pid: u32, place: Place, names: PlaceNames, now: u64) {
        self.waiting.entry(tid).or_insert(WaitingThread {
            pid,
            place,
            names,
            since: now,
            held_until: now,
            turn: self.turn,
            first_observation: self.observations,
            last_departure: None,
            is_held_by_name: false,
        });
    }

    /// Counts a departure that keeps a waiting thread from running before `until`.
    fn depart(&mut self, tid: u32, until: u64) {
        self.departures += 1;
        if let Some(waiting) = self.waiting.get_mut(&tid) {
            waiting.last_departure = Some(self.departures);
            waiting.held_until = waiting.held_until.max(until);
        }
    }

    /// Ends the wait of a thread, and records it if it was a delay.
    fn end_wait(&mut self, tid: u32, now: u64) {
        let unread = self.unread.remove(&tid);
        let unaccepted = self.unaccepted.remove(&tid);
        let Some(waiting) = self.waiting.remove(&tid) else {
            return;
        };
        if waiting.last_departure.is_none() && !waiting.is_held_by_name {
            return;
        }

        let end = now.max(waiting.held_until);
        let length_from = |since: u64| Duration((end - since).max(SHORTEST_DELAY));
        let own = waiting.names.map(|name| (name, length_from(waiting.since)));
        let mut names = own.to_vec();

        // A server's own timers shift with every earlier delay, whereas a message keeps its name.
        let is_wake_up = matches!(waiting.place, Place::WakeUp);
        let arrivals = unread.iter().chain(&unaccepted);
        let of_arrivals =
            arrivals.flat_map(|arrival| arrival.names.map(|name| (name, length_from(arrival.at))));
        let position = if is_wake_up { 0 } else { names.len() };
        names.splice(position..position, of_arrivals);

        self.finished.push(ThreadDelay {
            process: waiting.pid,
            thread: tid,
            is_wake_up,
            at: waiting.turn,
            length: Duration(end - waiting.since),
            observations: waiting.first_observation..self.observations,
            unread: unread.map(|message| message.observation),
            last_departure: waiting.last_departure,
            names,
        });
    }

    /// Returns the key by which the calm schedule picks a thread.
    fn rank(&self, tid: u32) -> (u64, u32) {
        let waiting = &self.waiting[&tid];
        let handicap = if self.namer.is_server(waiting.pid) {
            0
        } else {
            SERVER_PRIORITY
        };
        (waiting.held_until + handicap, tid)
    }
}

impl TracedKernel {
    /// Applies `rules`, and reports [observations](MachineObservation) from now on. Call this before
    /// the first turn. Following the whole seed, the machine runs exactly as it does without this.
    pub fn track_delays(&mut self, rules: DelayRules) {
        self.delays = Some(DelayTracker {
            rules,
            departures: 0,
            namer: PlaceNamer::default(),
            waiting: BTreeMap::new(),
            unread: BTreeMap::new(),
            unaccepted: BTreeMap::new(),
            finished: Vec::new(),
            traffic: TrafficTracker::default(),
            turn: Time::ZERO,
            observations: 0,
            holders: BTreeMap::new(),
            listeners: BTreeMap::new(),
            logs: ServerLogTracker::default(),
        });
    }

    /// Returns the number of departures and the delays. Call this after the last turn.
    pub fn take_delays(&mut self) -> (u64, Vec<ThreadDelay>) {
        let now = self.clock();
        let Some(tracker) = &mut self.delays else {
            return (0, Vec::new());
        };

        while let Some(&tid) = tracker.waiting.keys().next() {
            tracker.end_wait(tid, now);
        }
        (tracker.departures, std::mem::take(&mut tracker.finished))
    }

    pub(super) fn follows_seed(&self) -> bool {
        let tracker = self.delays.as_ref();
        tracker.is_none_or(|tracker| tracker.departures < tracker.rules.departures)
    }

    /// Begins the wait of each thread that has become ready, and ends that of any other.
    pub(super) fn track_ready_threads(&mut self) {
        if self.delays.is_none() {
            return;
        }

        let now = self.clock();
        let ready: Vec<u32> = (self.threads.iter())
            .filter(|(_, thread)| self.is_unblocked(thread, now))
            .map(|(tid, _)| *tid)
            .collect();

        if let Some(tracker) = &mut self.delays {
            let waiting = tracker.waiting.keys().copied();
            let gone: Vec<u32> = waiting.filter(|tid| !ready.contains(tid)).collect();
            for tid in gone {
                tracker.end_wait(tid, now);
            }
        }
        for tid in ready {
            self.track_wake_up(tid);
        }
    }

    /// Begins the wait of a thread that is ready, unless that has begun.
    pub(super) fn track_wake_up(&mut self, tid: u32) {
        let now = self.clock();
        let Some(tracker) = &mut self.delays else {
            return;
        };
        if tracker.waiting.contains_key(&tid) {
            return;
        }

        let thread = &self.threads[&tid];
        let place = if matches!(thread.state, TracedThreadState::Blocked(_)) {
            Place::WakeUp
        } else {
            Place::Other
        };
        let names = tracker.namer.visit(thread.pid, tid, place);
        tracker.begin_wait(tid, thread.pid, place, names, now);
        self.hold_if_named(tid, names);
    }

    /// Counts a call of the current thread that others can notice. Returns the names of the place
    /// after it.
    pub(super) fn track_call(&mut self) -> Option<PlaceNames> {
        let tracker = self.delays.as_mut()?;
        for output in &self.files.output {
            if let KernelOutput::Wrote { bytes, .. } = output {
                tracker
                    .namer
                    .on_send(self.current_pid, self.current_tid, bytes);
            }
        }

        let namer = &mut tracker.namer;
        Some(namer.visit(self.current_pid, self.current_tid, Place::AfterCall))
    }

    /// Stalls the current thread if the rules name the place after its call. Returns whether they do.
    pub(super) fn stall_if_named(&mut self, names: PlaceNames) -> bool {
        let tracker = self.delays.as_ref();
        if tracker.is_none_or(|tracker| tracker.named_delay(names).is_none()) {
            return false;
        }

        self.track_stall(names);
        self.hold_if_named(self.current_tid, names);
        true
    }

    /// Begins the wait of the current thread, which loses the processor after a call.
    pub(super) fn track_stall(&mut self, names: PlaceNames) {
        let now = self.clock();
        if let Some(tracker) = &mut self.delays {
            tracker.begin_wait(
                self.current_tid,
                self.current_pid,
                Place::AfterCall,
                names,
                now,
            );
        }
    }

    fn hold_if_named(&mut self, tid: u32, names: PlaceNames) {
        let now = self.clock();
        if let Some(tracker) = &mut self.delays
            && let Some(length) = tracker.named_delay(names)
            && let Some(waiting) = tracker.waiting.get_mut(&tid)
            && let Some(thread) = self.threads.get_mut(&tid)
        {
            thread.not_before = thread.not_before.max(now.saturating_add(length));
            waiting.held_until = thread.not_before;
            waiting.is_held_by_name = true;
        }
    }

    /// Counts the seed's decision to keep a waiting thread from running.
    pub(super) fn track_departure(&mut self, tid: u32) {
        if let Some(tracker) = &mut self.delays {
            tracker.depart(tid, self.threads[&tid].not_before);
        }
    }

    /// Returns the thread that the calm schedule picks, if delays are tracked.
    pub(super) fn calm_choice(&self, ready: &[(u32, u32)]) -> Option<(u32, u32)> {
        let tracker = self.delays.as_ref()?;
        let all = ready.iter().copied();
        all.min_by_key(|(tid, _)| tracker.rank(*tid))
    }

    /// Ends the wait of the current thread, which now runs.
    pub(super) fn track_run(&mut self) {
        let now = self.clock();
        if let Some(tracker) = &mut self.delays {
            tracker.end_wait(self.current_tid, now);

            let is_server = tracker.namer.is_server(self.current_pid);
            tracker.traffic.on_run(is_server, now, tracker.observations);
        }
    }
}
