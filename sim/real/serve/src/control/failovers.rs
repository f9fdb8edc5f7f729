//! Starts a failover of the catalogue at the current primary, and follows the servers' recovery.

use std::ops::Range;
use std::sync::Arc;
use std::task::Poll;

use rebound_engine::{Duration, Time};
use rebound_sim::results::StepOutcome;
use rebound_sim::scenario::programs::control::{FailoverTarget, RequestedFailover};
use rebound_sim::scenario::programs::requests::RequestNames;
use rebound_sim::scenario::steps::StepSpec;
use rebound_sim::valkey::{HashSlot, NodeId};
use rebound_sim::world::control::{ControlEffect, ControlView};
use rebound_trial::catalogue::{FailoverKind, FailoverScript, FailoverStart, TrialCommand};
use rebound_trial::site::{FailoverSite, failover_time, first_successor, successor_among};

use super::{ControlError, ControlResult, FailoverController};

/// A state must hold for this long, so that gossip and replication have spread it.
const SETTLING_TIME: Duration = Duration::millis(100);

pub(super) const NO_WRITES: &str = "no client can write to the newest primary";

/// A wait for some steps to complete, and for a state to hold.
pub(super) struct SettlingWait {
    steps: Range<usize>,
    deadline: Time,
    holds_since: Time,
    settles_in: Duration,
}

impl SettlingWait {
    /// `obstacle` is the reason why the state does not hold now. It is the error after the deadline.
    pub(super) fn poll(
        &mut self,
        run: &ControlView<'_>,
        obstacle: Option<String>,
    ) -> Poll<Result<(), String>> {
        let mut steps = self.steps.clone().map(run.step);
        let open_step = steps.find(|step| {
            step.failed() || step.lacks_reply || step.outcome == StepOutcome::NotReached
        });

        // A step that has failed ends the wait at once. Any other open step may still complete.
        if let Some(step) = &open_step
            && step.failed()
            && step.outcome != StepOutcome::NotReached
        {
            let reason = step.reason.as_deref().unwrap_or_default();
            return Poll::Ready(Err(format!(
                "the step \"{}\" failed: {}",
                step.action,
                reason.trim_end_matches('.')
            )));
        }
        let incomplete =
            open_step.map(|step| format!("the step \"{}\" did not complete", step.action));
        let obstacle = obstacle.or(incomplete);

        // The state must hold for `settles_in` without a break.
        self.holds_since = if obstacle.is_some() {
            Time::NEVER
        } else {
            self.holds_since.min(run.now)
        };
        match obstacle {
            Some(why) if run.now >= self.deadline => Poll::Ready(Err(why)),
            None if run.now >= self.holds_since + self.settles_in => Poll::Ready(Ok(())),
            Some(_) | None => Poll::Pending,
        }
    }
}

/// A failover whose effects have not been repaired.
pub(super) struct ActiveFailover {
    pub kind: FailoverKind,
    /// Its index among the failovers of the test.
    pub index: usize,
    pub names: RequestNames,
    pub undo: FailoverScript,
    recovery: SettlingWait,
}

impl FailoverController {
    fn site(&self, kind: FailoverKind, replica: Option<NodeId>) -> FailoverSite<'_> {
        FailoverSite::of_request(&self.plan, self.version, kind, replica)
    }

    fn misfit(&self, name: &str, why: &'static str, replica: Option<NodeId>) -> ControlError {
        let fitting = offered().filter(|kind| self.site(*kind, replica).script(*kind).is_ok());
        ControlError::Misfit {
            name: name.to_owned(),
            why,
            fitting: fitting.map(FailoverKind::name).collect(),
        }
    }

    /// Returns the failover with this name, if the deployment can have it.
    pub(super) fn find(&self, name: &str) -> ControlResult<FailoverKind> {
        let replica = first_successor(&self.plan);
        let kind = offered()
            .find(|kind| kind.name() == name)
            .ok_or("is not available");
        kind.and_then(|kind| self.site(kind, replica).script(kind).and(Ok(kind)))
            .map_err(|why| self.misfit(name, why, replica))
    }

    /// Returns the time after which a wait is given up. It allows for two failed elections.
    fn patience(&self) -> Duration {
        let retry = self
            .plan
            .sentinel
            .as_ref()
            .map(|sentinel| sentinel.config.failover_timeout);
        Duration::secs(120)
            + failover_time(&self.plan).unwrap_or_default().times(8)
            + retry.unwrap_or_default().times(4)
    }

    pub(super) fn wait_for(&self, steps: Range<usize>, now: Time) -> SettlingWait {
        SettlingWait {
            steps,
            deadline: now + self.patience(),
            holds_since: Time::NEVER,
            settles_in: SETTLING_TIME + self.plan.longest_round_trip(0),
        }
    }

    /// Starts the steps of a script, and returns their indices.
    pub(super) fn run_script(
        &mut self,
        script: &FailoverScript,
        names: &RequestNames,
        now: Time,
    ) -> ControlResult<Range<usize>> {
        let start = StepSpec {
            at: Some(Duration(now.0)),
            ..StepSpec::default()
        };
        let first = self.plan.timeline.len();
        self.plan = Arc::new(self.plan.with_more_steps(&script.timeline(&start), names)?);
        self.effects
            .push(ControlEffect::Extend(Arc::clone(&self.plan)));
        Ok(first..self.plan.timeline.len())
    }

    /// Returns a node of the slot's shard, or else `node`. A repair moves a migrated slot back.
    fn shard_member(&self, node: Option<NodeId>, slot: Option<HashSlot>) -> NodeId {
        let owner = slot.and_then(|slot| self.plan.cluster.as_ref()?.initial_owner(slot));
        owner
            .or(node)
            .or(first_successor(&self.plan))
            .unwrap_or(NodeId(0))
    }

    /// Returns whether there are earlier failovers, and all of them concern other shards.
    pub(super) fn can_overlap(&self, kind: FailoverKind, slot: Option<HashSlot>) -> bool {
        let shard = self.plan.shard_of(self.shard_member(None, slot));
        !self.active.is_empty()
            && self.active.iter().all(|earlier| {
                !kind.properties().moves_slot
                    && !earlier.kind.properties().moves_slot
                    && self
                        .plan
                        .shard_of(self.test.failovers[earlier.index].primary)
                        != shard
            })
    }

    /// Returns `node` if it is a replica of `primary`, or else the one that a program has last used.
    fn replica_in_use(
        &self,
        run: &ControlView<'_>,
        primary: NodeId,
        node: Option<NodeId>,
    ) -> Option<NodeId> {
        let replicas: Vec<NodeId> = run.service.linked_replicas(primary).collect();
        let mut candidates = node.into_iter().chain(self.last_replica);
        candidates.find(|candidate| replicas.contains(candidate))
    }

    /// Starts a failover at the current primary of the shard that `node` or else `slot` names.
    pub(super) fn begin(
        &mut self,
        run: &ControlView<'_>,
        kind: FailoverKind,
        target: FailoverTarget,
        node: Option<NodeId>,
        slot: Option<HashSlot>,
    ) -> ControlResult {
        // Earlier failovers may have changed the roles that the scenario states.
        let current = |node| run.service.current_primary(node).unwrap_or(node);
        let member = self.shard_member(node, slot);
        let primary = current(member);
        let replica = successor_among(&self.plan, run.service.linked_replicas(primary));
        let node = if kind.properties().start == FailoverStart::AtReplicaRequest {
            self.replica_in_use(run, primary, node).or(replica)
        } else {
            node
        };
        let names =
            RequestNames::with_roles(&self.plan, node.unwrap_or(member), slot, current, |_| {
                replica
            });

        let site = self.site(kind, replica);
        let script = site
            .script(kind)
            .map_err(|why| self.misfit(kind.name(), why, replica))?;
        let intent = script.intent;
        let undo = site.undo(kind, intent, primary);
        // An operator, as at a managed service, points the clients' DNS name at the new primary.
        let is_repointed = site.has_operator && intent.moves_primary;

        let mut steps = self.run_script(&script, &names, run.now)?;
        if intent.arbitrary_length.is_some() {
            // This fault's length is arbitrary, so the clients must recover while it lasts. The
            // later steps may wait for its end, so recovery awaits only the first.
            steps.end = steps.start + 1;
        }

        // Clients can follow a DNS name only once its change is published and their caches have expired.
        let mut recovery = self.wait_for(steps, run.now);
        let dns = &self.plan.dns;
        if is_repointed && let Some(index) = dns.record_at(self.plan.groups[0].start[0]) {
            let record = &dns.records[index];
            recovery.settles_in += record.delay + record.ttl;
        }

        self.active.push(ActiveFailover {
            kind,
            index: self.test.failovers.len(),
            names,
            undo,
            recovery,
        });
        self.test.failovers.push(RequestedFailover {
            name: kind.name(),
            description: script.description,
            began_at: run.now,
            primary,
            target,
            moves_primary: intent.moves_primary,
            fault_ends_at: intent.arbitrary_length.map(|length| run.now + length),
            repaired_at: None,
            downtime: None,
            recovery: None,
            is_open_at_teardown: false,
        });
        Ok(())
    }

    pub(super) fn follow_recoveries(&mut self, run: &ControlView<'_>) {
        for active in &mut self.active {
            let failover = &mut self.test.failovers[active.index];
            if failover.recovery.is_some() {
                continue;
            }
            // The old primary may serve until its replacement, or again after the fault.
            let obstacle = if failover.moves_primary
                && run.service.current_primary(failover.primary) == Some(failover.primary)
            {
                Some("no replica was promoted")
            } else {
                (!run.service.accepts_writes(run.now)).then_some(NO_WRITES)
            };
            if let Poll::Ready(result) = active.recovery.poll(run, obstacle.map(str::to_owned)) {
                failover.recovery = Some(result);
                failover.downtime = run
                    .service
                    .downtime(failover.primary, failover.began_at..run.now);
            }
        }
    }

    pub(super) fn is_recovering(&self) -> bool {
        self.test
            .failovers
            .iter()
            .any(|failover| failover.recovery.is_none())
    }

    /// Carries out `WAIT-RECOVERED`, which is pending while the servers recover.
    pub(super) fn wait_recovered(&self, run: &ControlView<'_>) -> Poll<ControlResult> {
        let mut outcomes = self
            .active
            .iter()
            .map(|active| &self.test.failovers[active.index].recovery);
        if let Some(why) = outcomes.find_map(|outcome| outcome.clone()?.err()) {
            return Poll::Ready(Err(ControlError::NotRecovered(why)));
        }

        let mut result = self.unfired();
        if result.is_ok() && !run.service.accepts_writes(run.now) {
            result = Err(ControlError::NotRecovered(NO_WRITES.to_owned()));
        }

        // Another thread may still send the request for which a failover is armed.
        let may_still_succeed = result.is_err() && run.now < self.blocked_since + self.patience();
        if self.is_recovering() || may_still_succeed {
            return Poll::Pending;
        }
        Poll::Ready(result)
    }
}

/// A timeline that names fixed nodes or times cannot start on request.
fn offered() -> impl Iterator<Item = FailoverKind> {
    FailoverKind::all_of(TrialCommand::Test).filter(|kind| kind.properties().is_on_request)
}
