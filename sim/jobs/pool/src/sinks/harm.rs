//! The sink with which a comparison of runs completes their [`RunHarm`].
//!
//! Every run has that record. Stale reads need the whole trace, which a sweep does not pay for.

use std::sync::Arc;

use rebound_sim::check::StaleReadDetector;
use rebound_sim::client::{ClientEvent, ClientId, CommandOutcome};
use rebound_sim::results::RunHarm;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, Record, Sink};
use rebound_sim::valkey::{CommandKind, Role, ServerEvent};

/// The harm of a run, with the facts that only its trace shows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TracedHarm {
    pub record: RunHarm,
    /// The reads of each client group, in the scenario's order.
    pub reads: Vec<GroupReads>,
    pub has_written: bool,
    /// True if a node that began as a replica has become a primary.
    pub has_promotion: bool,
}

/// The reads of one client group.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupReads {
    /// The reads that returned an overwritten value, whether or not their check is on.
    pub stale: u64,
    /// True if a read has returned a value, which is all that can be stale.
    pub has_value: bool,
}

impl TracedHarm {
    pub fn stale_reads(&self) -> u64 {
        self.reads.iter().map(|reads| reads.stale).sum()
    }
}

/// Collects a [`TracedHarm`].
#[derive(Debug)]
pub struct HarmSink {
    plan: Arc<Plan>,
    freshness: StaleReadDetector,
    traced: TracedHarm,
}

impl HarmSink {
    pub fn new(plan: &Arc<Plan>) -> HarmSink {
        HarmSink {
            plan: Arc::clone(plan),
            freshness: StaleReadDetector::new(plan),
            traced: TracedHarm {
                reads: vec![GroupReads::default(); plan.groups.len()],
                ..TracedHarm::default()
            },
        }
    }

    /// Joins what the sink has seen to the `record` of the same run.
    pub fn finish(self, record: RunHarm) -> TracedHarm {
        TracedHarm {
            record,
            ..self.traced
        }
    }

    fn reads_of(&mut self, client: ClientId) -> &mut GroupReads {
        let (group, _) = self.plan.group_of(client.0);
        &mut self.traced.reads[group]
    }

    fn observe_client(&mut self, client: ClientId, event: &ClientEvent) {
        if let ClientEvent::Ended {
            kind,
            outcome: CommandOutcome::Served,
            writes,
            ..
        } = *event
        {
            self.traced.has_written |= writes.count > 0;
            if matches!(kind, CommandKind::Get | CommandKind::MGet) {
                self.reads_of(client).has_value = true;
            }
        }
    }
}

impl Sink for HarmSink {
    fn record(&mut self, record: &Record) {
        if let Event::Client(client, event) = &record.event {
            self.observe_client(*client, event);
            if let Some(stale) = self.freshness.observe(record.at, &record.event) {
                let (reader, ..) = stale.command;
                self.reads_of(reader).stale += 1;
            }
        } else if let Event::Node(node, ServerEvent::Role { role, .. }) = record.event {
            let was_replica = self.plan.root_of(node) != node;
            self.traced.has_promotion |= was_replica && role == Role::Primary;
        }
    }
}
