//! Passes every trace event to the trace hash, the counters, the checks and the caller's sink.
//!
//! An event is hashed and counted in place. It is copied into an [`Event`] only if a sink or a
//! check wants it. Where the caller knows the variant, inlining removes the code for all others.

use std::sync::Arc;

use super::ActiveRun;
use super::client_metrics::ClientMetrics;
use super::counters::RunCounters;
use super::coverage::CoverageTracker;
use super::steps::TimelineStepTracker;
use super::warm_up::ClientStartBarrier;
use crate::check::{Checks, EventKind};
use crate::trace::{Annotation, Event, SinkWithTraceLevel, TraceHasher};
use rebound_client::{ClientEvent, ClientId, CommandOutcome, ReadResult};
use rebound_diagnosis::words::Wording;
use rebound_engine::Time;
use rebound_net::{HostId, TcpEvent};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{Message, MgetValueTable, NodeId, ServerEvent};

/// The consumers of a run's trace.
pub(super) struct TraceRecorder {
    pub(super) hash: TraceHasher,
    pub(super) counters: RunCounters,
    pub(super) coverage: CoverageTracker,
    pub(super) metrics: ClientMetrics,
    pub(super) checks: Checks,
    pub(super) steps: TimelineStepTracker,
    pub(super) warm_up: ClientStartBarrier,
}

impl TraceRecorder {
    pub(super) fn new(plan: &Arc<Plan>, checks: Checks) -> TraceRecorder {
        TraceRecorder {
            hash: TraceHasher::default(),
            counters: RunCounters::default(),
            coverage: CoverageTracker::new(plan),
            metrics: ClientMetrics::new(plan),
            checks,
            steps: TimelineStepTracker::new(plan),
            warm_up: ClientStartBarrier::new(plan),
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self, plan: &Arc<Plan>) {
        self.hash.reset();
        self.counters = RunCounters::default();
        self.coverage = CoverageTracker::new(plan);
        self.metrics.reset();
        self.checks.reset(plan);
        self.steps.reset();
        self.warm_up = ClientStartBarrier::new(plan);
    }

    /// Emits one `Element` event per value if `event` ends a served `MGET`.
    ///
    /// These events are not hashed, because the hash already covers the reply.
    #[inline]
    pub(super) fn record_elements(
        &mut self,
        sink: &mut SinkWithTraceLevel<'_>,
        now: Time,
        (client, event): (ClientId, &ClientEvent),
        log: &MgetValueTable,
    ) {
        if let &ClientEvent::Ended {
            command,
            outcome: CommandOutcome::Served,
            took,
            from,
            key,
            saw: ReadResult::Elements(elements),
            ..
        } = event
        {
            for (index, value) in log.values(elements).iter().enumerate() {
                let element = ClientEvent::Element {
                    command,
                    from,
                    key: key.wrapping_add(index as u32),
                    value: *value,
                    took,
                };
                self.publish(sink, now, &Event::Client(client, element));
            }
        }
    }

    /// Records any event.
    #[inline(never)]
    pub(super) fn record(&mut self, sink: &mut SinkWithTraceLevel<'_>, now: Time, event: &Event) {
        if !matches!(event, Event::Net(_) | Event::Client(..)) {
            self.steps.observe(event);
            self.warm_up.observe(event);
        }
        match event {
            Event::Net(event) => self.record_net(sink, now, event),
            Event::Node(id, event) => self.record_node(sink, now, *id, event),
            Event::Client(id, event) => self.record_client(sink, now, *id, event),
            Event::Sentinel { .. } | Event::Fault { .. } => {
                self.hash.absorb(now, event);
                if let Event::Fault { kind, from, .. } = *event {
                    self.coverage.observe_change(now, event);
                    self.metrics.observe_fault(now, kind, from);
                }
                self.publish(sink, now, event);
            }
        }
    }

    /// Records a network event.
    #[inline(always)]
    pub(super) fn record_net(
        &mut self,
        sink: &mut SinkWithTraceLevel<'_>,
        now: Time,
        event: &TcpEvent<Message>,
    ) {
        self.hash.absorb_net(now, event);
        self.counters.observe_net(event);
        if let TcpEvent::Dialled { from, to, .. } = *event {
            self.steps.on_dial(now, from, to);
        }
        self.metrics.observe_net(now, event);
        if sink.wants_records() || self.checks.has_subscriber(EventKind::of_net(event)) {
            self.publish(sink, now, &Event::Net(*event));
        }
    }

    /// Records an event of a node.
    #[inline(always)]
    pub(super) fn record_node(
        &mut self,
        sink: &mut SinkWithTraceLevel<'_>,
        now: Time,
        id: NodeId,
        event: &ServerEvent,
    ) {
        self.hash.absorb_node(now, id, event);
        self.counters.observe_node(event);
        self.coverage.observe_node(now, id, event);
        self.metrics.observe_node(now, id, event);

        // Admitted reads are frequent, and their few checks are cheaper inline.
        let kind = EventKind::of_node(event);
        if kind == EventKind::ReadGate && !sink.wants_records() {
            let record = Event::Node(id, *event);
            self.checks.observe_kind(EventKind::ReadGate, now, &record);
        } else if sink.wants_records() || self.checks.has_subscriber(kind) {
            self.publish(sink, now, &Event::Node(id, *event));
        }
    }

    /// Records an event of a client.
    #[inline(always)]
    pub(super) fn record_client(
        &mut self,
        sink: &mut SinkWithTraceLevel<'_>,
        now: Time,
        id: ClientId,
        event: &ClientEvent,
    ) {
        let kind = EventKind::of_client(event);
        self.hash.absorb_client(now, id, event);
        self.counters.observe_client(event);
        self.coverage.observe_client(now, id, event);
        self.metrics.observe_client(now, id, event);

        // Each branch compiles to the checks of its own kind.
        let record = || Event::Client(id, *event);
        if sink.wants_records() {
            self.publish(sink, now, &record());
        } else if kind == EventKind::Ended {
            self.checks.observe_kind(EventKind::Ended, now, &record());
        } else if kind == EventKind::IssuedWrite {
            self.checks
                .observe_kind(EventKind::IssuedWrite, now, &record());
        } else if self.checks.has_subscriber(kind) {
            self.publish(sink, now, &record());
        }
    }

    /// Passes an event to the sink and the checks.
    #[cold]
    fn publish(&mut self, sink: &mut SinkWithTraceLevel<'_>, now: Time, event: &Event) {
        sink.record(now, event);
        self.checks.observe(now, event);
    }
}

impl ActiveRun<'_> {
    /// Passes the packets that the latest event has lost to the sink. The checks do not get them,
    /// because the network logs none in a sweep.
    #[inline(always)]
    pub(super) fn report_losses(&mut self) {
        if self.state.net.has_losses() {
            self.annotate_losses();
        }
    }

    #[cold]
    fn annotate_losses(&mut self) {
        for loss in self.state.net.take_losses() {
            // Views expect a server at one end of each connection.
            if loss.from.min(loss.to).0 < self.state.plan.servers() {
                self.sink
                    .inner
                    .annotate(loss.logged_at, loss.from, &Annotation::PacketLost(loss));
            }
        }
    }

    /// Passes an annotation to the sink. Its line, if it has one, goes to the log and the hash.
    pub(super) fn annotate(&mut self, now: Time, host: HostId, annotation: &Annotation) {
        self.sink.inner.annotate(now, host, annotation);
        self.state.recorder.checks.annotate(now, host, annotation);
        if let Annotation::ErrorText(_, text) = annotation {
            self.state.recorder.steps.real_error = Some(text[1..].to_owned());
        }
        if let Some(line) = Wording(&self.state.plan).annotation(annotation) {
            self.state.recorder.hash.absorb_log(now, host, &line);
            self.sink.log(now, host, &line);
        }
    }
}
