//! The sink that both measures a run and records it for a diagnosis.

use rebound_client::{ClientId, PendingCommandInfo};
use rebound_diagnosis::events::{
    Annotation, ClientOutage, OutgoingMessage, Record, Sink, TraceLevel,
};
use rebound_diagnosis::state::recording::OutageRecorder;
use rebound_engine::Time;
use rebound_net::HostId;

use crate::observation::TrialObserver;

/// Passes each call to the sinks that use it.
pub(super) struct RecordingObserver<'a, 'p> {
    pub observer: &'a mut TrialObserver,
    pub recorder: &'a mut OutageRecorder<'p>,
}

impl Sink for RecordingObserver<'_, '_> {
    fn wants(&self) -> TraceLevel {
        self.recorder.wants()
    }

    fn record(&mut self, record: &Record) {
        self.observer.record(record);
        self.recorder.record(record);
    }

    fn sent(&mut self, message: &OutgoingMessage) {
        self.recorder.sent(message);
    }

    fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        self.recorder.annotate(at, host, annotation);
    }

    fn open_commands(
        &mut self,
        at: Time,
        client: ClientId,
        commands: &mut dyn Iterator<Item = PendingCommandInfo>,
    ) {
        self.recorder.open_commands(at, client, commands);
    }

    fn step(&mut self, at: Time, index: usize) {
        self.observer.step(at, index);
    }

    fn outages(&mut self, outages: &mut dyn Iterator<Item = ClientOutage>) {
        self.observer.outages(outages);
    }

    fn active_outages(&mut self, outages: &mut dyn Iterator<Item = ClientOutage>) {
        self.observer.active_outages(outages);
    }
}
