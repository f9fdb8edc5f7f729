//! Released names of renamed items.

pub use crate::arena::{ListArena as Pool, ListIndex as LinkId, ListNode as Link};
pub use crate::choice::{
    ChoiceValue as Answer, RandomChoicePurpose as Topic, RecordedChoice as Decided,
};
pub use crate::distribution::QuantileTable as Table;
pub use crate::event_loop::{Scheduler as Agenda, StopReason as Stop};
pub use crate::hashed::MAX_RECORD_BYTES as MOST_BYTES;
pub use crate::probability::Probability as Odds;
pub use crate::queue::EventQueue as Queue;
pub use crate::replay::{DefaultChoice as Calm, ReplayFallback as Unnamed};
pub use crate::{
    PostFaultPhase as Phase, RandomChoiceName as ChoiceName, RandomStreamName as StreamName,
    SimulatedSystem as World, TraceHashable as Hashed,
};
pub use crate::{RandomChooser as Chooser, RunLimits as Limits};

use crate::time::Time;

impl<E: Copy> Agenda<E> {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `reseed_at`")]
    pub fn redraw_at(&mut self, at: Time, future: u64) {
        self.reseed_at(at, future);
    }
}
