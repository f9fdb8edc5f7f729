//! The recorder, which passes every trace event to the hash, the counters, the checks and the sink.
//!
//! An event is hashed and counted in place. It is copied into an [`Event`] only if a sink or a
//! check wants it. Where the caller knows the variant, inlining removes the code for all others.

use std::sync::Arc;

use super::applications::Applications;
use super::steps::StepTracker;
use super::tally::Tally;
use super::warm_up::WarmUp;
use crate::check::{Checks, Topic};
use crate::trace::{Event, Listener, TraceHash};
use rebound_client::{ClientId, CommandOutcome, Note as ClientNote, Saw};
use rebound_engine::Time;
use rebound_net::{ConnId, HostId, Note as NetNote};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{ElementLog, Message, NodeId, Note as NodeNote};

/// The consumers of a run's trace.
pub(super) struct Recorder {
    pub(super) hash: TraceHash,
    pub(super) tally: Tally,
    pub(super) applications: Applications,
    pub(super) checks: Checks,
    pub(super) steps: StepTracker,
    pub(super) warm_up: WarmUp,
}

impl Recorder {
    pub(super) fn new(plan: &Arc<Plan>, checks: Checks) -> Recorder {
        Recorder {
            hash: TraceHash::default(),
            tally: Tally::default(),
            applications: Applications::new(plan),
            checks,
            steps: StepTracker::new(plan),
            warm_up: WarmUp::new(plan),
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        self.hash.reset();
        self.tally = Tally::default();
        self.applications.reset();
        self.checks.reset();
        self.steps.reset();
        self.warm_up.reset();
    }

    /// Emits one `Element` event per value if `note` ends a served `MGET`.
    ///
    /// These events are not hashed, because the hash already covers the reply.
    #[inline(always)]
    pub(super) fn note_elements(
        &mut self,
        sink: &mut Listener<'_>,
        now: Time,
        (client, note): (ClientId, &ClientNote),
        log: &ElementLog,
    ) {
        if let &ClientNote::Ended {
            command,
            outcome: CommandOutcome::Served,
            took,
            from,
            key,
            saw: Saw::Elements(elements),
            ..
        } = note
        {
            for (index, value) in log.values(elements).iter().enumerate() {
                let element = ClientNote::Element {
                    command,
                    from,
                    key: key.wrapping_add(index as u32),
                    value: *value,
                    took,
                };
                self.tell(sink, now, &Event::Client(client, element));
            }
        }
    }

    /// Records any event.
    #[inline(never)]
    pub(super) fn note(&mut self, sink: &mut Listener<'_>, now: Time, event: &Event) {
        if !matches!(event, Event::Net(_) | Event::Client(..)) {
            self.steps.observe(event);
            self.warm_up.observe(event);
        }
        match event {
            Event::Net(note) => self.note_of_net(sink, now, note),
            Event::Node(id, note) => self.note_of_node(sink, now, *id, note),
            Event::Client(id, note) => self.note_of_client(sink, now, *id, note),
            Event::Sentinel { .. } | Event::Fault { .. } => {
                self.hash.absorb(now, event);
                if let Event::Fault { kind, from, .. } = *event {
                    self.applications.observe_fault(now, kind, from);
                }
                self.tell(sink, now, event);
            }
        }
    }

    /// Records a network event.
    #[inline(always)]
    fn note_of_net(&mut self, sink: &mut Listener<'_>, now: Time, note: &NetNote<Message>) {
        self.hash.absorb_net(now, note);
        self.tally.observe_net(note);
        self.applications.observe_net(now, note);
        if sink.wants_records() || self.checks.wants(Topic::of_net(note)) {
            self.tell(sink, now, &Event::Net(*note));
        }
    }

    /// The same as of a [`NetNote::Delivered`], which is put together only if somebody wants it. Neither
    /// the tally nor the applications do.
    #[inline(always)]
    pub(super) fn note_delivery(
        &mut self,
        sink: &mut Listener<'_>,
        now: Time,
        way @ (conn, from, to): (ConnId, HostId, HostId),
        sent_at: Time,
        message: &Message,
    ) {
        self.hash.absorb_delivery(now, way, sent_at, message);
        if sink.wants_records() || self.checks.wants(Topic::Delivered) {
            let delivered = NetNote::Delivered {
                conn,
                from,
                to,
                sent_at,
                message: *message,
            };
            self.tell(sink, now, &Event::Net(delivered));
        }
    }

    /// Records an event of a node.
    #[inline(always)]
    pub(super) fn note_of_node(
        &mut self,
        sink: &mut Listener<'_>,
        now: Time,
        id: NodeId,
        note: &NodeNote,
    ) {
        self.hash.absorb_node(now, id, note);
        self.tally.observe_node(note);
        self.applications.observe_node(now, id, note);
        if sink.wants_records() || self.checks.wants(Topic::of_node(note)) {
            self.tell(sink, now, &Event::Node(id, *note));
        }
    }

    /// Records an event of a client.
    #[inline(always)]
    pub(super) fn note_of_client(
        &mut self,
        sink: &mut Listener<'_>,
        now: Time,
        id: ClientId,
        note: &ClientNote,
    ) {
        let topic = Topic::of_client(note);
        self.hash.absorb_client(now, id, note);
        self.tally.observe_client(note);
        self.applications.observe_client(now, id, note);
        if sink.wants_records() || self.checks.wants(topic) {
            let event = Event::Client(id, *note);
            sink.record(now, &event);
            self.checks.observe_about(topic, now, &event);
        }
    }

    /// Passes an event to the sink and the checks.
    #[inline(never)]
    fn tell(&mut self, sink: &mut Listener<'_>, now: Time, event: &Event) {
        sink.record(now, event);
        self.checks.observe(now, event);
    }
}
