//! Extracts the Sentinel event history from the recorded logs and client commands of a real run.

use std::collections::BTreeMap;

use rebound_engine::CompactSort;
use rebound_host::server_log::{SentinelLogEvent, SentinelLogSubject};
use rebound_sim::sentinel::SentinelEvent;

use super::history::{SentinelHistory, SentinelLogEntry};
use super::script::RecordedSentinelScenario;
use crate::observe::statistics::Millis;
use crate::recording::{RecordedEvent, RecordingFileLine};

/// The error of log timestamps, which have whole milliseconds and come from another clock.
const CLOCK: Millis = 10.0;

impl SentinelHistory {
    /// Reads the history of a recording from the first action of its script on.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
    pub(super) fn from_recording(
        recording: &[RecordingFileLine],
        script: &RecordedSentinelScenario,
    ) -> SentinelHistory {
        let mut history = SentinelHistory {
            primary: "a".to_owned(),
            ..SentinelHistory::default()
        };

        let begins = script.began;
        for line in recording {
            let at = line.t - begins;
            match &line.event {
                RecordedEvent::Log { line: text } if script.is_sentinel(&line.who) => {
                    if let Some((what, about)) = script.names.parse_event(text) {
                        history.said.push(SentinelLogEntry {
                            at,
                            about: about.unwrap_or_else(|| line.who.clone()),
                            by: line.who.clone(),
                            what,
                        });
                    }
                }
                RecordedEvent::Op { last, node, .. } if script.is_client(&line.who) => {
                    let is_error = last.as_str().is_some_and(|reply| reply.starts_with('-'));
                    if !last.is_null() && !is_error {
                        let client = history.clients.entry(line.who.clone()).or_default();
                        client.served.push((at, node.to_lowercase()));
                    }
                }
                RecordedEvent::Error {} if at > 0.0 => {
                    history.clients.entry(line.who.clone()).or_default().errors += 1;
                }
                RecordedEvent::Lost { acked, missing, .. } => {
                    history.writes.0 = history.writes.0.max(*acked);
                    history.writes.1 = history.writes.1.max(*missing);
                }
                RecordedEvent::End { loop_maxlag_ms } => history.late = *loop_maxlag_ms,
                _ => {}
            }
        }

        // Events after the last command or the count of lost writes belong to the teardown.
        let is_from_client = |event: &RecordedEvent| {
            matches!(
                event,
                RecordedEvent::Op { .. }
                    | RecordedEvent::Probe { .. }
                    | RecordedEvent::Error {}
                    | RecordedEvent::Lost { .. }
            )
        };
        let last = recording
            .iter()
            .rev()
            .find(|line| is_from_client(&line.event));
        history.end = last.map_or(0.0, |line| line.t - begins);

        let end = history.end;
        let is_within_run = |entry: &SentinelLogEntry| entry.at >= -CLOCK && entry.at <= end;
        history.said.retain(is_within_run);
        history.said.compact_sort_by(|a, b| a.at.total_cmp(&b.at));
        history
    }
}

/// The mapping from the addresses and IDs in Sentinel logs to instance names.
#[derive(Default)]
pub(crate) struct SentinelLogNameMap {
    /// Nodes and Sentinels, by their announced ports.
    pub(crate) ports: BTreeMap<u16, String>,
    /// Sentinels, by their IDs.
    pub(crate) ids: BTreeMap<String, String>,
}

impl SentinelLogNameMap {
    /// Parses a logged event into its kind and its subject. An event without a subject concerns the
    /// Sentinel itself.
    pub(crate) fn parse_event(&self, text: &str) -> Option<(SentinelEvent, Option<String>)> {
        let event = SentinelLogEvent::parse(text)?;
        let about = event.subject.and_then(|subject| match subject {
            SentinelLogSubject::Address(_, port) => self.ports.get(&port),
            SentinelLogSubject::Id(id) => self.ids.get(id),
        });
        Some((event.kind, about.cloned()))
    }
}
