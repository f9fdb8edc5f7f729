//! Restores a deployment after its failovers, and empties it for the next test.

use std::task::{Poll, ready};

use rebound_sim::scenario::programs::ProgramInput;
use rebound_sim::scenario::programs::requests::RequestNames;
use rebound_sim::world::control::{ControlEffect, ControlView};
use rebound_trial::catalogue::FailoverScript;

use super::failovers::{NO_WRITES, SettlingWait};
use super::{ControlError, ControlResult, FailoverController};

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum RepairGoal {
    NextFailover,
    /// The data are deleted too.
    NextTest,
    End,
}

pub(super) struct RepairProgress {
    wait: SettlingWait,
    has_flushed: bool,
}

impl FailoverController {
    /// Repairs the deployment once the servers have recovered. It is called again while it is pending.
    pub(super) fn repair(
        &mut self,
        run: &ControlView<'_>,
        goal: RepairGoal,
    ) -> Poll<ControlResult> {
        // A primary that returns before its replacement would be another fault than the requested one.
        if self.is_recovering() {
            return Poll::Pending;
        }

        let result = ready!(self.advance_repair(run, goal));
        self.repair = None;
        if goal != RepairGoal::NextFailover {
            self.test.repair = Some(
                result
                    .as_ref()
                    .map(|()| run.now)
                    .map_err(ToString::to_string),
            );
        }
        Poll::Ready(result)
    }

    /// Takes the next stage of a repair. The first ends the faults and undoes the failovers, and for
    /// the next test a second one deletes the data. Each waits until the deployment is healthy.
    fn advance_repair(&mut self, run: &ControlView<'_>, goal: RepairGoal) -> Poll<ControlResult> {
        let obstacle = match run.service.unhealthy_process() {
            Some((process, why)) => Some(format!(
                "{} {why}",
                self.plan.names().quoted().party(process)
            )),
            None if !run.service.accepts_writes(run.now) => Some(NO_WRITES.to_owned()),
            None => None,
        };

        let first_step = self.plan.timeline.len();
        let is_flush_stage = self.repair.is_some();
        if let Some(progress) = &mut self.repair {
            ready!(progress.wait.poll(run, obstacle)).map_err(ControlError::Unhealthy)?;
            if progress.has_flushed || goal != RepairGoal::NextTest {
                return Poll::Ready(Ok(()));
            }

            let flush = FailoverScript::flush(&self.plan, self.version, |node| {
                let is_primary = run.service.current_primary(node) == Some(node);
                is_primary.then(|| run.service.linked_replicas(node).count())
            });
            self.run_script(&flush, &RequestNames::default(), run.now)?;
            // The bridge applies this input to all programs, so the index 0 has no meaning.
            self.effects
                .push(ControlEffect::Input(0, ProgramInput::ScriptsFlushed));
            self.log.flushes.push(run.now);
        } else if !self.active.is_empty() || goal == RepairGoal::NextTest {
            self.effects.push(ControlEffect::Heal);
            for active in std::mem::take(&mut self.active) {
                self.test.failovers[active.index].repaired_at = Some(run.now);
                self.run_script(&active.undo, &active.names, run.now)?;
            }
        } else if obstacle.is_none() || goal == RepairGoal::End {
            return Poll::Ready(Ok(()));
        }

        let wait = self.wait_for(first_step..self.plan.timeline.len(), run.now);
        self.repair = Some(RepairProgress {
            wait,
            has_flushed: is_flush_stage,
        });
        Poll::Pending
    }
}
