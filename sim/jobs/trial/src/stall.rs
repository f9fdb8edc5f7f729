//! A brief stall of a node, and the calls that a program gave up in it.

use std::ops::Range;

use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::{Action, ActionKind};

use crate::catalogue::STALL_TIME;
use crate::observation::TrialRun;

/// The commands that a program gave up, although their node was about to answer.
#[derive(Copy, Clone, Debug)]
pub struct StallTimeouts {
    pub count: u64,
    pub longest_wait: Duration,
}

impl TrialRun {
    /// Returns the period of a stall, if that was the run's only fault and no replica took over.
    pub(crate) fn brief_stall(&self) -> Option<Range<Time>> {
        let (first, others) = self.plan.timeline.split_first()?;
        let Action::Pause(_, length) = first.action else {
            return None;
        };

        let mut others = others.iter();
        let is_only_fault = others.all(|step| step.action.kind() == ActionKind::Command);
        if length > STALL_TIME || !is_only_fault || self.events.promoted_at.is_some() {
            return None;
        }

        let start = *self.events.step_times.get(&0)?;
        Some(start..start + length)
    }

    /// Returns the commands that timed out during a stall, unless there are none.
    pub(crate) fn timeouts_in(&self, stall: Range<Time>) -> Option<StallTimeouts> {
        let commands = self.events.timeouts.iter();
        let waits = commands
            .filter(|command| stall.contains(&command.ended_at))
            .map(|command| command.waited);

        Some(StallTimeouts {
            count: waits.clone().count() as u64,
            longest_wait: waits.max()?,
        })
    }
}
