//! The sink that both measures a run and records it for a diagnosis.

use std::collections::BTreeSet;

use rebound_client::{ClientId, PendingCommandInfo};
use rebound_diagnosis::events::{
    Annotation, ClientOutage, OutgoingMessage, Record, ServerCoverage, Sink, TraceLevel,
};
use rebound_diagnosis::state::recording::OutageRecorder;
use rebound_engine::Time;
use rebound_net::HostId;

use super::pause::WritePauseTimer;
use super::recovery::KEPT_FINDINGS;
use crate::observation::TrialObserver;

/// Passes each call to the sinks that use it.
pub(super) struct RecordingObserver<'a, 'p> {
    pub observer: &'a mut TrialObserver,
    pub pauses: &'a mut WritePauseTimer,
    /// `None` if a second run records the longest outage.
    pub recorder: Option<&'a mut OutageRecorder<'p>>,
    /// The IDs of the watched source lines that the servers have executed.
    pub reached_lines: &'a mut BTreeSet<u32>,
}

impl Sink for RecordingObserver<'_, '_> {
    fn wants(&self) -> TraceLevel {
        match &self.recorder {
            Some(recorder) => recorder.wants(),
            None => self.observer.wants(),
        }
    }

    fn findings(&self) -> u64 {
        KEPT_FINDINGS
    }

    fn record(&mut self, record: &Record) {
        self.observer.record(record);
        self.pauses.record(record);
        if let Some(recorder) = &mut self.recorder {
            recorder.record(record);
        }
    }

    fn sent(&mut self, message: &OutgoingMessage) {
        if let Some(recorder) = &mut self.recorder {
            recorder.sent(message);
        }
    }

    fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        self.pauses.annotate(at, host, annotation);
        if let Some(recorder) = &mut self.recorder {
            recorder.annotate(at, host, annotation);
        }
    }

    fn open_commands(
        &mut self,
        at: Time,
        client: ClientId,
        commands: &mut dyn Iterator<Item = PendingCommandInfo>,
    ) {
        if let Some(recorder) = &mut self.recorder {
            recorder.open_commands(at, client, commands);
        }
    }

    fn step(&mut self, at: Time, index: usize) {
        self.observer.step(at, index);
    }

    fn server_coverage(&mut self, coverage: &ServerCoverage) {
        self.reached_lines.extend(&coverage.lines);
    }

    fn outages(&mut self, outages: &mut dyn Iterator<Item = ClientOutage>) {
        self.observer.outages(outages);
    }
}
