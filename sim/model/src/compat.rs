//! Released names of renamed items.

use crate::check::{Checks, RawFinding};
use crate::trace::Sink;
use crate::world::ScenarioRunner;
use rebound_engine::Time;
use rebound_scenario::guests::Guests;
use rebound_scenario::results::RunReport;

impl ScenarioRunner {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `run_reseeded`")]
    pub fn with_future(&mut self, seed: u64, at: (Time, u64), sink: &mut dyn Sink) -> RunReport {
        self.run_reseeded(seed, at, sink)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `run_with_external`")]
    pub fn host(&mut self, seed: u64, guests: &mut dyn Guests, sink: &mut dyn Sink) {
        self.run_with_external(seed, guests, sink);
    }
}

impl Checks {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `take_findings`")]
    pub fn take_found(&mut self) -> Vec<RawFinding> {
        self.take_findings()
    }
}

pub mod check {
    pub use crate::check::OperationHistorySink as RunHistory;
    pub use crate::check::{
        DetectedStaleRead as Stale, PrimaryTracker as Primaries, RawFinding as Found,
        RunEnd as Ending, StaleReadDetector as Freshness, UnfinishedCommand as Unfinished,
    };
}

pub mod trace {
    pub use crate::trace::OutgoingMessage as Sending;
    pub use crate::trace::TraceHasher as TraceHash;
    pub use crate::trace::TraceLevel as Wants;
}

pub mod world {
    pub use crate::world::ScenarioRunner as Runner;
    pub use crate::world::{SampledFault as DrawnFault, random_faults as drawn_faults};
}

pub mod root {
    pub use crate::ScenarioRunner as Runner;
    pub use {rebound_engine as engine, rebound_net as net};
}
