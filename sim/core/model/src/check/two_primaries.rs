//! The `two-primaries` check: two nodes, in a cluster two of one shard, accept writes at the same
//! time.

use super::event_kind::{EventKind, EventKinds};
use super::primaries::NodeRoleOrDown;
use super::{Cause, Check, CheckState, Findings, RawFinding, RunEnd};
use crate::trace::Event;
use rebound_client::{ClientEvent, CommandOutcome};
use rebound_diagnosis::diagnosis::owners::{DEMOTION_TIME, ELECTION_TIME};
use rebound_diagnosis::words::{join_nodes, join_with_and};
use rebound_engine::{Duration, Time};
use rebound_scenario::results::Owner;
use rebound_scenario::scenario::Plan;
use rebound_server::text::grouped;
use rebound_server::valkey::NodeId;

/// A period in which a shard has several primaries.
#[derive(Clone, Debug)]
struct PrimaryOverlap {
    since: Time,
    /// The current primaries.
    now: Vec<NodeId>,
    /// Every node that was a primary during the period, in order of appearance.
    all_primaries: Vec<NodeId>,
    /// The largest number of simultaneous primaries.
    max_simultaneous: usize,
    /// The node whose promotion began the period.
    newcomer: Option<NodeId>,
}

#[derive(Default)]
pub(super) struct TwoPrimariesCheck {
    allowed_duration: Duration,
    /// Indexed by shard. There are no more shards than nodes.
    overlap: Vec<Option<PrimaryOverlap>>,
    /// `true` while any shard has several primaries.
    any: bool,
    /// Indexed by node: the writes that it acknowledged since its shard has had several primaries.
    acknowledged_writes: Vec<u64>,
}

impl Check for TwoPrimariesCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Nodes, EventKind::Ended]);

    fn new(plan: &Plan) -> TwoPrimariesCheck {
        TwoPrimariesCheck {
            allowed_duration: plan.checks.two_primaries.allowed_for,
            overlap: vec![None; plan.nodes.len()],
            any: false,
            acknowledged_writes: vec![0; plan.nodes.len()],
        }
    }

    #[inline]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        if let Event::Client(..) = event {
            if self.any {
                self.acknowledge(now, event, state);
            }
        } else if let Some((shard, accepting)) = state.primaries.changed() {
            self.update_overlap(now, shard, accepting, state, findings);
        }
    }

    fn end(&mut self, ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        for overlap in self.overlap.iter().flatten() {
            let repair_time = state
                .plan
                .sentinel
                .as_ref()
                .map_or(ELECTION_TIME, |_| DEMOTION_TIME);
            let period = overlap.since.max(state.service.last_fault_at)..ending.at;
            let owner = state
                .service
                .owner_of_final_state(None, period, repair_time);
            self.judge(
                &state.plan,
                ending.at,
                overlap,
                "the end of the run",
                owner,
                findings,
            );
        }
    }
}

impl TwoPrimariesCheck {
    /// Counts the acknowledged writes of a command that ended.
    #[cold]
    fn acknowledge(&mut self, now: Time, event: &Event, state: &CheckState) {
        if let Event::Client(
            _,
            ClientEvent::Ended {
                outcome: CommandOutcome::Served,
                writes,
                from,
                ..
            },
        ) = event
            && let Some(node) = state.node_at(*from, now)
        {
            self.acknowledged_writes[usize::from(node.0)] += u64::from(writes.count);
        }
    }

    /// Begins, extends or ends the overlap of `shard` after its primaries changed.
    fn update_overlap(
        &mut self,
        now: Time,
        shard: usize,
        primaries: &[NodeId],
        state: &CheckState,
        findings: &mut Findings,
    ) {
        if primaries.len() > 1 {
            let newcomer = state.role_log.promotion_at(now).map(|entry| entry.node);
            self.extend_overlap(now, shard, primaries, newcomer);
            return;
        }
        let Some(overlap) = self.overlap[shard].take() else {
            return;
        };
        self.any = self.overlap.iter().any(Option::is_some);
        let gone = overlap.now.iter().find(|node| !primaries.contains(node));
        let until = gone.map_or(String::new(), |node| {
            let name = state.plan.quoted_node(*node);
            match state.primaries.status_of(*node) {
                NodeRoleOrDown::Replica => format!("{name} became a replica"),
                NodeRoleOrDown::Gone => format!("{name} was down"),
                NodeRoleOrDown::Primary => format!("{name} stopped accepting writes"),
            }
        });
        let owner = state.service.owner_of_state(overlap.since..now);
        self.judge(&state.plan, now, &overlap, &until, owner, findings);
    }

    /// Records that `shard` has several `primaries`.
    fn extend_overlap(
        &mut self,
        now: Time,
        shard: usize,
        primaries: &[NodeId],
        newcomer: Option<NodeId>,
    ) {
        let acknowledged = &mut self.acknowledged_writes;
        let overlap = self.overlap[shard].get_or_insert_with(|| PrimaryOverlap {
            since: now,
            now: Vec::new(),
            all_primaries: Vec::new(),
            max_simultaneous: 0,
            newcomer,
        });
        for node in primaries {
            if !overlap.all_primaries.contains(node) {
                overlap.all_primaries.push(*node);
                acknowledged[usize::from(node.0)] = 0;
            }
        }
        overlap.now.clear();
        overlap.now.extend(primaries);
        overlap.max_simultaneous = overlap.max_simultaneous.max(primaries.len());
        self.any = true;
    }

    /// Reports an overlap that lasted too long. Its cause is how many of the primaries took writes.
    fn judge(
        &self,
        plan: &Plan,
        now: Time,
        overlap: &PrimaryOverlap,
        until: &str,
        owner: Owner,
        findings: &mut Findings,
    ) {
        let PrimaryOverlap {
            since,
            all_primaries,
            ..
        } = overlap;
        let lasted = now.since(*since);
        if lasted <= self.allowed_duration {
            return;
        }

        let took_writes = |node: &&NodeId| self.acknowledged_writes[usize::from(node.0)] > 0;
        let cause = match all_primaries.iter().filter(took_writes).count() {
            0 => Cause::NoneWritten,
            1 => Cause::OneWritten,
            _ => Cause::SeveralWritten,
        };

        findings.add_owned(cause, owner, || {
            let names: Vec<String> = all_primaries
                .iter()
                .map(|node| plan.quoted_node(*node).to_string())
                .collect();
            let how = if overlap.max_simultaneous == all_primaries.len() {
                "were primaries at the same time".to_owned()
            } else {
                format!("were primaries, {} at a time,", overlap.max_simultaneous)
            };
            let why = format!(
                "{} {how} for {lasted}, until {until}. {}",
                join_nodes(&names),
                self.describe_writes(plan, all_primaries)
            );
            RawFinding::of_nodes(cause, *since, why)
                .about_node(overlap.newcomer.unwrap_or(all_primaries[0]))
                .during(*since, now)
        });
    }

    /// Describes how many writes each of `nodes` acknowledged during the overlap.
    fn describe_writes(&self, plan: &Plan, nodes: &[NodeId]) -> String {
        let writes = |node: &NodeId| self.acknowledged_writes[usize::from(node.0)];
        if nodes.iter().all(|node| writes(node) == 0) {
            return "No client had a write acknowledged in that time.".to_owned();
        }
        let by = |node: &NodeId| {
            let name = plan.quoted_node(*node);
            match writes(node) {
                0 => format!("none by {name}"),
                writes => format!("{} by {name}", grouped(writes)),
            }
        };
        let all: Vec<String> = nodes.iter().map(by).collect();
        format!(
            "Writes acknowledged to clients in that time: {}.",
            join_with_and(&all)
        )
    }
}
