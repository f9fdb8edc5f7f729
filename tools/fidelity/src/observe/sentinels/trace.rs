//! Extracts the Sentinel event history from the trace of a simulated or real run.

use rebound_engine::Time;
use rebound_sim::client::{ClientEvent, CommandOutcome};
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::{InstanceId, SentinelEvent};
use rebound_sim::trace::{Event, Record, Sink};
use rebound_sim::valkey::NodeId;

use super::history::{LIBRARIES, SentinelHistory, SentinelLogEntry};
use crate::observe::statistics::Millis;

/// A sink that keeps Sentinel events and command outcomes.
#[derive(Default)]
pub(crate) struct SentinelTraceSink(pub(crate) Vec<Record>);

impl Sink for SentinelTraceSink {
    fn record(&mut self, record: &Record) {
        let keep = matches!(
            record.event,
            Event::Sentinel { .. } | Event::Client(_, ClientEvent::Ended { .. })
        );
        if keep {
            self.0.push(*record);
        }
    }
}

impl SentinelHistory {
    /// Builds the history from `begins` on. Nodes are named by letters, as in recordings.
    pub(crate) fn from_trace(plan: &Plan, begins: Time, records: &[Record]) -> SentinelHistory {
        let millis = |at: Time| (at.nanos() as Millis - begins.nanos() as Millis) / 1e6;
        let name_of = |instance: InstanceId| match instance {
            InstanceId::Node(NodeId(node)) => char::from(b'a' + node as u8).to_string(),
            InstanceId::Sentinel(sentinel) => format!("s{}", sentinel.0 + 1),
        };

        let watched = plan.sentinel.as_ref().map(|sentinel| sentinel.primary);
        let mut history = SentinelHistory {
            end: millis(plan.limits.load_until),
            primary: name_of(InstanceId::Node(watched.unwrap_or(NodeId(0)))),
            ..SentinelHistory::default()
        };

        for Record { at, event } in records {
            let at = millis(*at);
            if let Event::Sentinel {
                by, what, about, ..
            } = *event
            {
                let by = name_of(InstanceId::Sentinel(by));
                // The log line of a new epoch has no subject.
                let about = if what == SentinelEvent::NewEpoch {
                    by.clone()
                } else {
                    name_of(about)
                };
                let entry = SentinelLogEntry {
                    at,
                    by,
                    what,
                    about,
                };
                if at >= 0.0 && at <= history.end && !what.is_process_event() {
                    history.said.push(entry);
                }
            } else if let Event::Client(id, ClientEvent::Ended { outcome, from, .. }) = *event {
                // A recording names a library's single client without its number.
                let name = plan.client_name(id);
                let name = name
                    .strip_suffix("/0")
                    .filter(|name| LIBRARIES.contains(name));
                let name = name.map_or_else(|| plan.client_name(id), str::to_owned);

                let client = history.clients.entry(name).or_default();
                if outcome == CommandOutcome::Served {
                    let by = plan.addresses.node(from);
                    let by = by.map(|node| name_of(InstanceId::Node(node)));
                    client.served.push((at, by.unwrap_or_default()));
                    // These clients only write.
                    history.writes.0 += 1;
                } else if at > 0.0 {
                    client.errors += 1;
                }
            }
        }
        history
    }
}
