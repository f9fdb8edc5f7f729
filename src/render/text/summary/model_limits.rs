//! Warnings that a run on the model uses something that the model ignores or is known to get wrong.
//!
//! Each entry stands for rows of "Known differences" in `docs/explanation/fidelity.md` that can
//! change a verdict.

use itertools::Itertools;
use rebound_engine::{Duration, Time};
use rebound_sim::scenario::{Plan, SentinelAction, StepTiming, TimelineAction, is_access_setting};
use rebound_sim::sentinel::{FailoverMode, SentinelCommand};
use rebound_sim::valkey::{Behaviour, ClusterFailover, Command, CommandKind, Config, Persistence};

/// A difference from real servers, with the test of whether a scenario can meet it.
type ModelLimit = (&'static str, fn(&Plan) -> bool);

const LIMITS: [ModelLimit; 11] = [
    (
        "its servers neither announce nor resolve host names",
        |plan| plan.dns().is_configured,
    ),
    (
        "it does not replicate CLUSTER SETSLOT, so a failover during a migration can end differently",
        |plan| runs_command(plan, CommandKind::ClusterSetSlot) && changes_primary(plan),
    ),
    (
        "it lacks the crash of CLUSTER SETSLOT in a transaction",
        |plan| {
            runs_command(plan, CommandKind::ClusterSetSlot)
                && runs_command(plan, CommandKind::Multi)
        },
    ),
    (
        "it lacks the known crashes of atomic slot migrations",
        |plan| runs_command(plan, CommandKind::ClusterMigrateSlots) && changes_primary(plan),
    ),
    (
        "it lacks the known defects of a failover to a replica that has just changed shard",
        |plan| {
            runs_command(plan, CommandKind::ClusterReplicate)
                && runs_command(plan, CommandKind::ClusterFailover)
        },
    ),
    (
        "it loses more writes after CLUSTER FAILOVER FORCE",
        |plan| {
            let forced = Command::ClusterFailover(ClusterFailover::Force);
            plan.operators_commands().any(|command| *command == forced)
        },
    ),
    (
        "its dual-channel resync uses one connection, and leaves no gap in the append-only file",
        |plan| any_node(plan, |it| it.dual_channel_replication_enabled) && stops_node(plan),
    ),
    (
        "it loses all unsynced writes when a host goes down",
        |plan| {
            plan.actions().any(|action| {
                let TimelineAction::HostDown(node, _) = action else {
                    return false;
                };
                let config = &plan.nodes[usize::from(node.0)].config;
                action.duration().is_some()
                    && config.appendonly
                    && config.persistence != Persistence::Everything
            })
        },
    ),
    ("its small backlogs need more full resyncs", |plan| {
        any_node(plan, |it| (1..32 << 10).contains(&it.repl_backlog_size))
    }),
    (
        "it lacks the crash of a Sentinel in a coordinated failover",
        |plan| {
            let is_coordinated = |action: &TimelineAction| {
                matches!(action, TimelineAction::Sentinel(_, SentinelAction::Commands(commands))
                if commands.contains(&SentinelCommand::Failover(FailoverMode::Coordinated)))
            };
            plan.actions().any(is_coordinated) && stops_node(plan)
        },
    ),
    (
        "the cluster state flaps if a zone fails in the first 4s",
        |plan| {
            let mut steps = plan.timeline.iter();
            plan.cluster.is_some()
            && steps.any(|step| {
                matches!(step.action, TimelineAction::Zone(zone, _) if !plan.zones.is_machine(zone))
                    && matches!(step.occasion, StepTiming::At(at) if at < Time::ZERO + Duration::secs(4))
            })
        },
    ),
];

fn runs_command(plan: &Plan, kind: CommandKind) -> bool {
    (plan.operators_commands()).any(|command| command.kind() == kind)
}

fn any_node(plan: &Plan, test: impl Fn(&Config) -> bool) -> bool {
    plan.nodes.iter().any(|node| test(&node.config))
}

fn stops_node(plan: &Plan) -> bool {
    (plan.actions())
        .any(|it| matches!(it, TimelineAction::Crash(..) | TimelineAction::HostDown(..)))
}

fn changes_primary(plan: &Plan) -> bool {
    stops_node(plan) || runs_command(plan, CommandKind::ClusterFailover)
}

/// Returns the warning for runs of `plan` under `behaviours`, if they need one.
pub fn warning(plan: &Plan, behaviours: &[&'static Behaviour]) -> Option<String> {
    if let Some(problems) = plan.describe_known_problems() {
        return Some(format!("The figures do not apply. {problems}"));
    }
    if behaviours.iter().all(|it| it.binaries().is_some()) {
        return None;
    }
    if let Some(setting) = plan.unsimulated_setting() {
        return Some(format!(
            "The model's figures do not apply: {setting}, which it does not simulate. Use --server."
        ));
    }
    let names = plan.real.all_settings().map(|(name, _)| name);
    let ignored = names
        .filter(|name| !is_access_setting(name))
        .unique()
        .join(", ");
    let ignored = (!ignored.is_empty()).then(|| format!("it ignores {ignored}"));
    let met = LIMITS.iter().filter(|(_, applies)| applies(plan));
    let all = ignored
        .into_iter()
        .chain(met.map(|(text, _)| (*text).to_owned()));
    let all = all.collect::<Vec<_>>().join("; ");
    (!all.is_empty()).then(|| {
        format!("The model may differ from real servers here: {all}. Confirm it with --server.")
    })
}
