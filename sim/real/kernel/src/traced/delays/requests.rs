//! Pairs the requests of a test with the replies of its servers, and holds one request back.
//!
//! A *request* is a write to a server by a process that is none. Further writes on that connection
//! belong to it until the server replies. Its *reply* is all that the server writes there before the
//! next request.

use std::collections::{BTreeMap, VecDeque};

use rebound_engine::{Duration, Time};

use crate::arch::{self, Sysno};
use crate::calls::{AwaitedKernelEvent, Caller};
use crate::files::FileId;
use crate::traced::TracedKernel;
use crate::traced::descriptors::DescriptorTarget;
use crate::traced::threads::TracedThreadState;

/// The most bytes of one reply that are kept. All sections of `INFO` fit.
const MAX_REPLY_BYTES: usize = 16 << 10;

/// The approximate size of the record, beyond which it is dropped.
const MAX_TOTAL_BYTES: usize = 64 << 20;

/// The nanoseconds without a running thread after which the machine has been waiting for a timer.
const IDLE_GAP: u64 = 200_000;

/// The traffic of a machine's servers. It refers to observations by their numbers.
#[derive(Default)]
pub struct ServerTraffic {
    pub requests: Vec<ObservedRequest>,
    /// The index of the request that was held back. Those of other threads may have overtaken it.
    pub held: Option<usize>,
    pub reads: Vec<ObservedRead>,
    /// The observations that a server's timer has set off, without any part of the test. Only the
    /// calm schedule shows that, because a delayed thread looks like one that has slept.
    pub after_timers: Vec<std::ops::Range<u64>>,
}

pub struct ObservedRequest {
    /// The observation of its first write.
    pub observation: u64,
    pub server: u32,
    /// The observation of the first write of its reply.
    pub reply_observation: Option<u64>,
    /// The start of its reply.
    pub reply: Vec<u8>,
}

/// The moment at which a server has read the last byte of a message.
pub struct ObservedRead {
    /// The observation of the message.
    pub message: u64,
    pub at: Time,
    /// The number of the machine's next observation.
    pub position: u64,
}

/// One write to a connection within the machine.
pub(super) struct LocalWrite<'a> {
    pub socket: FileId,
    pub peer: FileId,
    pub sender: u32,
    pub receiver: Option<u32>,
    pub bytes: &'a [u8],
}

#[derive(Default)]
pub(super) struct TrafficTracker {
    record: ServerTraffic,
    total_bytes: usize,
    /// By the test's end of a connection: the index of its latest request.
    latest_requests: BTreeMap<FileId, usize>,
    /// By a server's end of a connection: the observation and the unread bytes of each message.
    unread: BTreeMap<FileId, VecDeque<(u64, usize)>>,
    /// The time at which a thread last began to run, on the machine's clock.
    last_run: u64,
    /// The first observation since a server's timer ended an idle time, until the test runs.
    after_timer_since: Option<u64>,
    /// The test's end of the connection of the request that has been held back.
    held_socket: Option<FileId>,
}

impl TrafficTracker {
    fn is_full(&self) -> bool {
        self.total_bytes > MAX_TOTAL_BYTES
    }

    /// Returns whether a write of the test to this connection would begin a request.
    fn begins_request(&self, socket: FileId) -> bool {
        let latest = self.latest_requests.get(&socket);
        latest.is_none_or(|index| self.record.requests[*index].reply_observation.is_some())
    }

    fn on_request(&mut self, socket: FileId, server: u32, observation: u64) {
        if !self.begins_request(socket) {
            return;
        }

        self.total_bytes += size_of::<ObservedRequest>();
        let requests = &mut self.record.requests;
        if self.held_socket == Some(socket) {
            self.record.held.get_or_insert(requests.len());
        }
        self.latest_requests.insert(socket, requests.len());
        requests.push(ObservedRequest {
            observation,
            server,
            reply_observation: None,
            reply: Vec::new(),
        });
    }

    fn on_reply(&mut self, receiving_socket: FileId, bytes: &[u8], observation: u64) {
        let Some(index) = self.latest_requests.get(&receiving_socket) else {
            return;
        };

        let request = &mut self.record.requests[*index];
        let kept = bytes.len().min(MAX_REPLY_BYTES - request.reply.len());
        request.reply_observation.get_or_insert(observation);
        request.reply.extend(&bytes[..kept]);
        self.total_bytes += kept;
    }

    fn on_read(&mut self, socket: FileId, mut count: usize, at: Time, position: u64) {
        let Some(messages) = self.unread.get_mut(&socket) else {
            return;
        };

        while let Some((message, unread_bytes)) = messages.front_mut() {
            if count < *unread_bytes {
                *unread_bytes -= count;
                return;
            }

            count -= *unread_bytes;
            self.record.reads.push(ObservedRead {
                message: *message,
                at,
                position,
            });
            messages.pop_front();
        }
        self.unread.remove(&socket);
    }

    /// Notes that a thread begins to run, before the observation with the number `position`.
    pub(super) fn on_run(&mut self, is_server: bool, now: u64, position: u64) {
        let was_idle = now - self.last_run > IDLE_GAP;
        self.last_run = now;

        if !is_server {
            self.end_timer_span(position);
        } else if was_idle {
            self.after_timer_since.get_or_insert(position);
        }
    }

    fn end_timer_span(&mut self, position: u64) {
        if let Some(start) = self.after_timer_since.take()
            && start < position
            && !self.is_full()
        {
            self.record.after_timers.push(start..position);
        }
    }
}

impl TracedKernel {
    /// Records a write, which is the machine's next observation.
    pub(super) fn track_write(&mut self, write: &LocalWrite<'_>) {
        let Some(tracker) = &mut self.delays else {
            return;
        };
        let traffic = &mut tracker.traffic;
        if traffic.is_full() {
            return;
        }

        let observation = tracker.observations;
        let is_from_server = tracker.namer.is_server(write.sender);
        if is_from_server {
            traffic.on_reply(write.peer, write.bytes, observation);
        }

        if let Some(receiver) = write.receiver
            && tracker.namer.is_server(receiver)
        {
            let unread = traffic.unread.entry(write.peer).or_default();
            unread.push_back((observation, write.bytes.len()));
            traffic.total_bytes += size_of::<ObservedRead>();
            if !is_from_server {
                traffic.on_request(write.socket, receiver, observation);
            }
        }
    }

    pub(super) fn track_read(&mut self, socket: FileId, count: usize) {
        if let Some(tracker) = &mut self.delays {
            let traffic = &mut tracker.traffic;
            traffic.on_read(socket, count, tracker.turn, tracker.observations);
        }
    }

    /// Suspends the current thread if its call begins the request that the rules hold back. Returns
    /// whether it does. That takes no random number, so runs that differ only in the length of the
    /// hold are equal until the shorter one ends.
    pub(in crate::traced) fn hold_request(&mut self) -> bool {
        let Some(length) = self.hold_of_next_request() else {
            return false;
        };
        let Some(socket) = self.socket_of_new_request() else {
            return false;
        };

        if let Some(tracker) = &mut self.delays {
            tracker.traffic.held_socket = Some(socket);
        }

        let now = self.clock();
        let thread = self.thread();
        thread.state = TracedThreadState::Blocked(AwaitedKernelEvent::WakeUp);
        thread.is_woken = true;
        thread.was_delayed = true;
        thread.not_before = now + length.as_nanos();
        true
    }

    fn hold_of_next_request(&self) -> Option<Duration> {
        let tracker = self.delays.as_ref()?;
        let (number, length) = tracker.rules.held_request?;
        let is_next = tracker.traffic.record.requests.len() as u64 + 1 == number;
        (is_next && tracker.traffic.held_socket.is_none()).then_some(length)
    }

    /// Returns the socket on which the current call begins a request, if it does.
    fn socket_of_new_request(&mut self) -> Option<FileId> {
        let registers = self.thread().registers;
        let is_write = matches!(
            arch::call_of(registers.call_number()),
            Some(Sysno::write | Sysno::writev | Sysno::sendto | Sysno::sendmsg)
        );
        if !is_write {
            return None;
        }

        let [fd, ..] = registers.arguments();
        let DescriptorTarget::Emulated(socket) = *self.descriptor(fd as i32).ok()? else {
            return None;
        };
        let receiver = self.holder_of(self.files.local_peer(socket)?)?;

        let tracker = self.delays.as_ref()?;
        let is_request = tracker.namer.is_server(receiver)
            && !tracker.namer.is_server(self.current_pid)
            && tracker.traffic.begins_request(socket);
        is_request.then_some(socket)
    }

    /// Returns the number of requests so far, if the one that the rules hold back is not among them.
    pub fn requests_without_hold(&self) -> Option<usize> {
        let tracker = self.delays.as_ref()?;
        let is_unused =
            tracker.rules.held_request.is_some() && tracker.traffic.held_socket.is_none();
        is_unused.then_some(tracker.traffic.record.requests.len())
    }

    /// Returns the traffic of the servers, which is empty if it did not fit. Call this after the last
    /// turn.
    pub fn take_traffic(&mut self) -> ServerTraffic {
        match &mut self.delays {
            Some(tracker) if !tracker.traffic.is_full() => {
                tracker.traffic.end_timer_span(tracker.observations);
                std::mem::take(&mut tracker.traffic.record)
            }
            Some(_) | None => ServerTraffic::default(),
        }
    }
}
