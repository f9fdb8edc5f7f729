//! Fills the record of what a run has exercised.

use std::borrow::Cow;
use std::sync::Arc;

use super::failover_phases::FailoverPhases;
use super::hand_overs::HandOverTracker;
use super::outages::OutageScope;
use super::rule_usage::RuleUsage;
use crate::trace::Event;
use rebound_client::{ClientEvent, ClientId, PendingCommandInfo};
use rebound_engine::Time;
use rebound_scenario::results::{
    CheckCoverage, CheckId, FailoverPhase, GroupCoverage, HandOverCounts, ReadOrWrite,
    RequestsByPhase, RunCoverage, StepCoverage, StepOutcome, StepReport, can_judge,
};
use rebound_scenario::scenario::{Action, ClientGroup, Plan};
use rebound_server::valkey::{Behaviour, CommandKind, NodeId, ServerEvent};
use strum::{EnumCount, VariantArray};

type CountsByPhase = [u64; FailoverPhase::COUNT];

/// The requests of one group.
#[derive(Clone, Default)]
struct GroupCounts {
    reads: CountsByPhase,
    writes: CountsByPhase,
    keyless: CountsByPhase,
}

impl GroupCounts {
    #[inline(always)]
    fn of(&mut self, kind: CommandKind) -> &mut CountsByPhase {
        use CommandKind::{Ping, Publish, Subscribe};
        if matches!(kind, Ping | Publish | Subscribe) {
            &mut self.keyless
        } else if ReadOrWrite::of(kind) == ReadOrWrite::Write {
            &mut self.writes
        } else {
            &mut self.reads
        }
    }

    fn report(&self, group: &ClientGroup) -> GroupCoverage {
        let mut coverage = GroupCoverage {
            group: group.name.clone(),
            writes: by_phase(&self.writes),
            keyless: by_phase(&self.keyless),
            ..GroupCoverage::default()
        };
        if group.policy.readonly {
            coverage.readonly_reads = by_phase(&self.reads);
        } else {
            coverage.reads = by_phase(&self.reads);
        }
        coverage
    }
}

pub(super) struct CoverageTracker {
    plan: Arc<Plan>,
    phases: FailoverPhases,
    hand_overs: HandOverTracker,
    rule: RuleUsage,
    groups: Vec<GroupCounts>,
    /// Indexed by client.
    group_indices: Vec<usize>,
    /// The indices of the random faults that have begun.
    pub(super) random_faults: Vec<usize>,
}

impl CoverageTracker {
    pub(super) fn new(plan: &Arc<Plan>) -> CoverageTracker {
        let group_indices = (0..plan.clients()).map(|client| plan.group_of(client).0);
        CoverageTracker {
            plan: Arc::clone(plan),
            phases: FailoverPhases::new(plan),
            hand_overs: HandOverTracker::new(plan),
            rule: RuleUsage::new(&plan.rule_lines),
            groups: vec![GroupCounts::default(); plan.groups.len()],
            group_indices: group_indices.collect(),
            random_faults: Vec::new(),
        }
    }

    #[inline(always)]
    pub(super) fn observe_node(&mut self, now: Time, node: NodeId, event: &ServerEvent) {
        let ServerEvent::Gate {
            peer,
            number,
            command,
            belief,
            rule_use,
            ..
        } = *event
        else {
            return self.observe_change(now, &Event::Node(node, *event));
        };

        if let Some(rule_use) = rule_use
            && let Some(number) = number
        {
            self.rule.add((peer, number), rule_use);
        }
        if let Some(client) = self.hand_overs.on_request(node, belief.role, peer, number) {
            // The first request of a transaction stands for all of it.
            let kind = if command == CommandKind::Multi {
                CommandKind::Exec
            } else {
                command
            };
            self.count(client, kind, FailoverPhase::HandOver);
        }
    }

    /// Takes a fault, or an event of a node other than a request.
    #[inline(never)]
    pub(super) fn observe_change(&mut self, now: Time, event: &Event) {
        self.hand_overs.observe(event);
        self.phases.observe(now, event);
    }

    #[inline(always)]
    pub(super) fn observe_client(&mut self, now: Time, client: ClientId, event: &ClientEvent) {
        if let ClientEvent::Ended {
            command,
            kind,
            took,
            key,
            from,
            ..
        } = *event
        {
            let issued = Time(now.0 - took.0);
            let period = self.phases.settled_period(self.plan.addresses.node(from));
            if issued < self.phases.unsettled_until {
                let shard = self.shard_of((client, command, kind), key);
                self.count_in_phases((client, kind), issued, shard, period);
            } else {
                self.count(client, kind, period);
            }
        }
    }

    /// Counts the commands that are open when the run ends. Their keys are not known.
    pub(super) fn count_unfinished(&mut self, client: ClientId, open: &[PendingCommandInfo]) {
        let period = self.phases.settled_period(None);
        for command in open {
            self.count_in_phases((client, command.kind), command.issued_at, None, period);
        }
    }

    #[inline(always)]
    fn count(&mut self, client: ClientId, kind: CommandKind, phase: FailoverPhase) {
        let group = self.group_indices[client.0 as usize];
        self.groups[group].of(kind)[phase as usize] += 1;
    }

    /// Returns the shard that a command needs, unless any will do.
    #[inline(never)]
    fn shard_of(
        &self,
        (client, number, kind): (ClientId, u32, CommandKind),
        key: u32,
    ) -> Option<usize> {
        let Some(cluster) = &self.plan.cluster else {
            return Some(0);
        };

        let owner = if self.plan.is_external(client) {
            cluster.initial_owner(self.plan.visit.as_ref()?.command_slot(client, number)?)?
        } else if let OutageScope::Shard(owner) = OutageScope::of(&self.plan, kind, key) {
            owner
        } else {
            return None;
        };
        Some(usize::from(owner.0))
    }

    /// Counts a request in each phase that it has met, or else in `period`.
    #[inline(never)]
    fn count_in_phases(
        &mut self,
        (client, kind): (ClientId, CommandKind),
        issued: Time,
        shard: Option<usize>,
        mut period: FailoverPhase,
    ) {
        let group = self.group_indices[client.0 as usize];
        let counts = self.groups[group].of(kind);

        for phase in self.phases.met_since(issued, shard) {
            period = FailoverPhase::During;
            // A write that was paused earlier stays open in the hand-over, and does not test it.
            if phase != FailoverPhase::HandOver {
                counts[phase as usize] += 1;
            }
        }
        counts[period as usize] += 1;
    }

    /// Returns the counts of hand-overs, if one has begun or the scenario states a rule.
    pub(super) fn hand_over_counts(&self) -> Option<HandOverCounts> {
        let counts = self.hand_overs.counts;
        if self.plan.stated_rule().is_some() {
            let requests = self.rule.requests();
            return Some(HandOverCounts { requests, ..counts });
        }
        (counts.total > 0).then_some(counts)
    }

    /// Returns the coverage of a run of `plan` whose steps have ended as `steps` says.
    pub(super) fn report(
        &self,
        plan: &Plan,
        version: &Behaviour,
        steps: &[StepReport],
        redirects: u64,
    ) -> RunCoverage {
        let groups = plan.groups.iter().zip(&self.groups);
        let groups = groups.map(|(group, counts)| counts.report(group));

        let mut actions = Vec::new();
        for (step, report) in plan.timeline.iter().zip(steps) {
            let has_run = matches!(
                report.outcome,
                StepOutcome::Applied | StepOutcome::Interrupted
            );
            actions.extend(action_coverage(&step.action, has_run));
        }
        for (index, fault) in plan.faults.specs.iter().enumerate() {
            let has_run = self.random_faults.contains(&index);
            actions.extend(action_coverage(&fault.action, has_run));
        }

        RunCoverage {
            runs: 1,
            steps: actions,
            failovers: self.phases.failovers,
            hand_overs: self.hand_overs.counts.total,
            migration_redirects: plan.moves_slots().then_some(redirects),
            groups: groups.collect(),
            rule: self.rule.report(plan, version),
            checks: check_coverage(plan, version),
        }
    }
}

fn by_phase(counts: &CountsByPhase) -> RequestsByPhase {
    let phases = FailoverPhase::VARIANTS.iter().copied().zip(*counts);
    phases.filter(|(_, count)| *count > 0).collect()
}

fn action_coverage(action: &Action, has_run: bool) -> Vec<StepCoverage> {
    let with_name = |name| StepCoverage {
        action: Cow::Borrowed(name),
        runs: has_run.into(),
    };

    if let Action::Operator(_, commands) = action {
        let names = commands.iter().map(|command| command.kind().name());
        names.map(with_name).collect()
    } else if matches!(action, Action::Wait) {
        Vec::new()
    } else {
        vec![with_name(action.kind().name())]
    }
}

fn check_coverage(plan: &Plan, version: &Behaviour) -> CheckCoverage {
    let can_flag = |check: &CheckId| {
        let has_evidence = match version.binaries() {
            Some(_) => can_judge(plan, *check),
            None => !check.needs_real_servers(),
        };
        let lacks_program = *check == CheckId::ProgramFailed && plan.programs().is_none();
        plan.has_check(*check) && has_evidence && !lacks_program && !check.is_inconclusive()
    };
    let on = CheckId::ALL.into_iter().filter(can_flag);
    CheckCoverage::new(on.collect(), &plan.checks)
}
