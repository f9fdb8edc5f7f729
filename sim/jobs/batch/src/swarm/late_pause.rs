//! Detection of an injected `CLIENT PAUSE` that outlasts the fault phase.
//!
//! The generator limits a pause by its expected start. Another fault can delay the trigger or stop
//! the node, so only the run shows when the pause ends.

use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_sim::results::Cause;
use rebound_sim::scenario::{Action, Plan};
use rebound_sim::trace::{Event, OutgoingMessage, Record, ServerCoverage, Sink, TraceLevel};
use rebound_sim::valkey::{Command, CommandKind, NodeId, Reply, ServerEvent};

/// Many pauses are planned to end exactly with the fault phase, and start slightly late.
const TOLERANCE: Duration = Duration::millis(100);

/// A sink that watches the pauses of a run, and passes everything on to `inner`.
pub(super) struct LatePauseDetector<'p, S> {
    pub(super) inner: S,
    /// `true` once a watched pause is known to outlast the fault phase.
    pub(super) has_late_pause: bool,
    plan: &'p Plan,
    /// The index of the first timeline step to watch.
    first_step: usize,
    /// The pauses that are due and have no reply yet.
    pending: Vec<PendingPause>,
}

struct PendingPause {
    step: usize,
    node: NodeId,
    duration: Duration,
}

impl<'p, S> LatePauseDetector<'p, S> {
    pub(super) fn new(plan: &'p Plan, first_step: usize, inner: S) -> LatePauseDetector<'p, S> {
        LatePauseDetector {
            inner,
            has_late_pause: false,
            plan,
            first_step,
            pending: Vec::new(),
        }
    }
}

impl<S: Sink> Sink for LatePauseDetector<'_, S> {
    fn wants(&self) -> TraceLevel {
        if self.first_step < self.plan.timeline.len() {
            self.inner.wants().max(TraceLevel::Records)
        } else {
            self.inner.wants()
        }
    }

    fn findings(&self) -> u64 {
        self.inner.findings()
    }

    fn record(&mut self, record: &Record) {
        if let Event::Node(node, ServerEvent::Operator { command, reply, .. }) = record.event
            && command == CommandKind::ClientPause
            // The latest pause matches, because one that was sent to a dead node stays pending.
            && let Some(index) = self.pending.iter().rposition(|pause| pause.node == node)
        {
            let pause = self.pending.remove(index);
            let is_late = record.at + pause.duration > self.plan.limits.heal_at + TOLERANCE;
            self.has_late_pause |= is_late && reply == Reply::Ok && pause.step >= self.first_step;
        }
        self.inner.record(record);
    }

    fn sent(&mut self, message: &OutgoingMessage) {
        self.inner.sent(message);
    }

    fn log(&mut self, at: Time, host: HostId, line: &str) {
        self.inner.log(at, host, line);
    }

    fn server_coverage(&mut self, coverage: &ServerCoverage) {
        self.inner.server_coverage(coverage);
    }

    fn judged_causes(&mut self, causes: &[Cause]) {
        self.inner.judged_causes(causes);
    }

    fn step(&mut self, at: Time, step: usize) {
        if let Action::Operator(node, ref commands) = self.plan.timeline[step].action {
            for command in commands {
                if let Command::ClientPause(_, ms) = *command {
                    let lasts = Duration::millis(u64::from(ms));
                    self.pending.push(PendingPause {
                        step,
                        node,
                        duration: lasts,
                    });
                }
            }
        }
        self.inner.step(at, step);
    }
}
