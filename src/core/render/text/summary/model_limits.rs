//! Warnings that a run on the model uses something that the model ignores or is known to get wrong.
//!
//! Each entry is a difference that can change a verdict. Also list it in
//! `reports/fidelity.md#known-differences`.

use itertools::Itertools;
use rebound_engine::{Duration, Time};
use rebound_sim::client::Workload;
use rebound_sim::scenario::{Action, ActionKind, Plan, StepTiming, is_access_setting};
use rebound_sim::valkey::{
    Base, Behaviour, ClusterFailover, Command, CommandKind, Config, DisklessLoad, Persistence,
};

/// A save or a load that takes this long can overlap a fault or a timeout.
const SLOW: Duration = Duration::secs(1);

/// A difference from real servers, with the test of whether a scenario can meet it.
type ModelLimit = (&'static str, fn(&Plan) -> bool);

type VersionTest = fn(&Behaviour) -> bool;

const LIMITS: &[ModelLimit] = &[
    (
        "its cluster nodes learn new addresses at once, whereas a real cluster stays down if all nodes move",
        |plan| {
            plan.cluster.is_some()
                && plan
                    .restart_changes()
                    .any(|(_, changes)| changes.address.is_some())
        },
    ),
    (
        "its nodes keep loading while their process is paused",
        |plan| {
            has_action(plan, ActionKind::Pause)
                && any_node(plan, |config| {
                    config.dataset_load.max(config.snapshot_load) >= SLOW
                })
        },
    ),
    (
        "its replicas answer at once during a diskless load, so they are never marked down",
        |plan| {
            (plan.cluster.is_some() || plan.sentinel.is_some())
                && any_node(plan, |config| {
                    config.repl_diskless_load != DisklessLoad::Disabled
                        && config.snapshot_load >= SLOW
                })
        },
    ),
    (
        "its replicas can shut down during their first append-only rewrite",
        |plan| {
            (has_action(plan, ActionKind::Terminate) || runs_command(plan, CommandKind::Shutdown))
                && any_node(plan, |config| {
                    config.appendonly && config.snapshot_save >= SLOW
                })
        },
    ),
    (
        "it may accept FAILOVER to a replica whose link was reset during a pause",
        |plan| {
            has_action(plan, ActionKind::Pause)
                && has_action(plan, ActionKind::Reset)
                && runs_command(plan, CommandKind::Failover)
        },
    ),
    (
        "its FAILOVER without TO prefers the nearest replica",
        |plan| {
            let mut commands = plan.operators_commands();
            plan.nodes.len() > 2
                && !plan.document.network.paths.is_empty()
                && commands.any(|command| matches!(command, Command::Failover { to: None, .. }))
        },
    ),
    (
        "its new Sentinels can miss a replica for the first 10s",
        |plan| plan.sentinel.as_ref().is_some_and(|sentinel| sentinel.new),
    ),
    (
        "its servers neither announce nor resolve host names",
        |plan| plan.dns.is_configured,
    ),
    (
        "it lacks the known crashes of atomic slot migrations",
        |plan| runs_command(plan, CommandKind::ClusterMigrateSlots) && changes_primary(plan),
    ),
    (
        "it lacks the known defects of a failover to a replica that has just joined its shard",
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
        |plan| any_node(plan, |config| config.dual_channel_replication_enabled) && stops_node(plan),
    ),
    (
        "it loses all unsynced writes when a host goes down",
        |plan| {
            plan.actions().any(|action| {
                let Action::HostDown(node, _) = action else {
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
        any_node(plan, |config| {
            (1..32 << 10).contains(&config.repl_backlog_size)
        })
    }),
    (
        "the cluster state flaps if a zone fails in the first 4s",
        |plan| {
            let mut steps = plan.timeline.iter();
            plan.cluster.is_some()
            && steps.any(|step| {
                matches!(step.action, Action::Zone(zone, _) if !plan.zones.is_machine(zone))
                    && matches!(step.occasion, StepTiming::At(at) if at < Time::ZERO + Duration::secs(4))
            })
        },
    ),
];

/// The differences from certain versions, each after the test for those versions.
const VERSION_LIMITS: &[(VersionTest, ModelLimit)] = &[
    (
        |version| version.release.has_defect("split-pipeline-paused"),
        (
            "it lacks the hang of a pipeline that is split during a write pause",
            |plan| {
                pauses_writes(plan)
                    && any_workload(plan, |load| load.pipeline > 1 || load.mix.multi > 0)
            },
        ),
    ),
    (
        |version| version.base == Base::Redis8_0,
        (
            "its blocking commands keep their timeout after a write pause (unlike Redis 8.0.2)",
            |plan| pauses_writes(plan) && any_workload(plan, |load| load.mix.blpop > 0),
        ),
    ),
    (
        |version| version.base >= Base::V9_0,
        (
            "its REPLICAOF never blocks on a download from a silent primary",
            |plan| {
                let silences = [
                    ActionKind::Pause,
                    ActionKind::HostDown,
                    ActionKind::Cut,
                    ActionKind::Clog,
                ];
                (plan.sentinel.is_some() || runs_command(plan, CommandKind::ReplicaOf))
                    && silences.into_iter().any(|kind| has_action(plan, kind))
                    && any_node(plan, |config| config.snapshot_save >= SLOW)
            },
        ),
    ),
    (
        |version| version.base < Base::V9_0,
        (
            "its older replicas can still restart after they reject a newer snapshot",
            |plan| {
                let is_mixed =
                    plan.changes_versions() || plan.nodes.iter().any(|node| node.version.is_some());
                is_mixed && stops_node(plan)
            },
        ),
    ),
    (
        |version| version.base <= Base::V6_2,
        (
            "its scripts obey min-replicas-to-write even before Redis 6.2.7",
            |plan| {
                any_node(plan, |config| config.min_replicas_to_write > 0)
                    && any_workload(plan, |load| load.mix.eval_set > 0)
            },
        ),
    ),
    (
        |version| version.base <= Base::V6_2,
        (
            "it ignores hostname, with which Redis 6.2 does not start",
            |plan| {
                let mut nodes = plan.document.nodes.iter();
                nodes.any(|node| node.hostname.is_some())
            },
        ),
    ),
];

/// Returns the differences that runs of `plan` under `versions` can meet.
fn met_limits(plan: &Plan, behaviours: &[&'static Behaviour]) -> Vec<&'static str> {
    let of_nodes = plan.nodes.iter().filter_map(|node| node.version);
    let upgrades = plan
        .restart_changes()
        .filter_map(|(_, changes)| Some(changes.version.as_ref()?.version));
    let versions: Vec<&Behaviour> = behaviours
        .iter()
        .copied()
        .chain(of_nodes)
        .chain(upgrades)
        .collect();
    let of_versions = VERSION_LIMITS
        .iter()
        .filter(|(applies, _)| versions.iter().copied().any(applies));
    let limits = LIMITS.iter().chain(of_versions.map(|(_, limit)| limit));
    limits
        .filter(|(_, applies)| applies(plan))
        .map(|(text, _)| *text)
        .collect()
}

fn has_action(plan: &Plan, kind: ActionKind) -> bool {
    plan.actions().any(|action| action.kind() == kind)
}

fn any_workload(plan: &Plan, test: impl Fn(&Workload) -> bool) -> bool {
    plan.modelled_groups()
        .iter()
        .any(|group| test(&group.workload))
}

fn runs_command(plan: &Plan, kind: CommandKind) -> bool {
    (plan.operators_commands()).any(|command| command.kind() == kind)
}

fn any_node(plan: &Plan, test: impl Fn(&Config) -> bool) -> bool {
    plan.nodes.iter().any(|node| test(&node.config))
}

fn pauses_writes(plan: &Plan) -> bool {
    let pauses = [
        CommandKind::ClientPause,
        CommandKind::Failover,
        CommandKind::ClusterFailover,
    ];
    pauses.into_iter().any(|kind| runs_command(plan, kind))
}

fn stops_node(plan: &Plan) -> bool {
    plan.actions()
        .any(|action| matches!(action, Action::Crash(..) | Action::HostDown(..)))
}

fn changes_primary(plan: &Plan) -> bool {
    stops_node(plan) || runs_command(plan, CommandKind::ClusterFailover)
}

/// Returns the [`warning`] without its reasons, unless it says that the figures do not apply.
pub fn brief_warning(plan: &Plan) -> Option<&'static str> {
    let is_grave = plan.describe_known_problems().is_some() || plan.unsimulated_setting().is_some();
    (!is_grave).then_some("The model may differ from real servers here (see --verbose).")
}

/// Returns the warning for runs of `plan` under `versions`, if they need one.
pub fn warning(plan: &Plan, versions: &[&'static Behaviour]) -> Option<String> {
    if let Some(problems) = plan.describe_known_problems() {
        return Some(format!("The figures do not apply. {problems}"));
    }
    if versions.iter().all(|version| version.binaries().is_some()) {
        return None;
    }

    // Real servers refuse a stated rule.
    let advice = |sentence| plan.stated_rule().map_or(sentence, |_| "");
    if let Some(setting) = plan.unsimulated_setting() {
        return Some(format!(
            "The model's figures do not apply: {setting}, which it does not simulate.{}",
            advice(" Use --server.")
        ));
    }

    let names = plan.real.all_settings().map(|(name, _)| name);
    let ignored = names
        .filter(|name| !is_access_setting(name))
        .unique()
        .join(", ");
    let mut reasons = Vec::new();
    if !ignored.is_empty() {
        reasons.push(format!("it ignores {ignored}"));
    }
    reasons.extend(met_limits(plan, versions).into_iter().map(str::to_owned));
    if reasons.is_empty() {
        return None;
    }

    let reasons = reasons.join("; ");
    Some(format!(
        "The model may differ from real servers here: {reasons}.{}",
        advice(" Confirm it with --server.")
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn warning_for(fields: &Value, actions: &Value) -> Option<String> {
        let steps = actions
            .as_array()
            .unwrap()
            .iter()
            .map(|action| json!({"at": "1s", "do": action}));
        let replica = |name| json!({"name": name, "replica_of": "a"});
        let mut scenario = json!({
            "name": "s", "version": "9.1", "timeline": steps.collect_vec(),
            "nodes": [{"name": "a"}, replica("b"), replica("c")],
        });
        for (name, value) in fields.as_object().unwrap() {
            scenario[name] = value.clone();
        }
        let plan = rebound_sim::scenario::parse(&scenario.to_string(), "s.json").unwrap();
        warning(&plan, &[plan.version])
    }

    #[test]
    fn a_limit_is_named_only_for_a_deployment_that_can_meet_it() {
        for (expected, fields, actions) in [
            (
                "learn new addresses",
                json!({"cluster": {}}),
                json!([{"crash": {"node": "a"}}, {"restart": {"node": "a", "address": "x"}}]),
            ),
            (
                "keep loading",
                json!({"config": {"dataset-load": "2s"}}),
                json!([{"pause": {"node": "a", "lasts": "1s"}}]),
            ),
            (
                "diskless load",
                json!({"cluster": {}, "config": {"repl-diskless-load": "swapdb", "snapshot-load": "2s"}}),
                json!([]),
            ),
            (
                "append-only rewrite",
                json!({"config": {"appendonly": true, "snapshot-save": "2s"}}),
                json!([{"terminate": {"node": "b"}}]),
            ),
            (
                "nearest replica",
                json!({"network": {"paths": [{"from": "b", "to": "a", "latency": "5ms"}]}}),
                json!([{"command": {"node": "a", "run": ["FAILOVER"]}}]),
            ),
            (
                "new Sentinels",
                json!({"sentinel": {"new": true}}),
                json!([]),
            ),
            (
                "never blocks",
                json!({"sentinel": {}, "config": {"snapshot-save": "2s"}}),
                json!([{"pause": {"node": "a", "lasts": "1s"}}]),
            ),
            (
                "newer snapshot",
                json!({"version": "8.1"}),
                json!([{"crash": {"node": "a"}}, {"restart": {"node": "a", "version": "9.1"}}]),
            ),
            (
                "scripts obey",
                json!({"version": "redis-6.2", "config": {"min-replicas-to-write": 1}, "clients": [{"name": "app", "workload": {"mix": {"eval_set": 1}}}]}),
                json!([]),
            ),
            (
                "keep their timeout",
                json!({"version": "redis-8.0", "clients": [{"name": "app", "workload": {"mix": {"blpop": 1}}}]}),
                json!([{"command": {"node": "a", "run": ["FAILOVER"]}}]),
            ),
            (
                "hang of a pipeline",
                json!({"version": "9.1.1", "clients": [{"name": "app", "workload": {"pipeline": 2}}]}),
                json!([{"command": {"node": "a", "run": ["FAILOVER"]}}]),
            ),
        ] {
            let warning = warning_for(&fields, &actions).expect(expected);
            assert!(warning.contains(expected), "{warning}");
            assert_eq!(warning_for(&json!({}), &actions), None);
        }
    }
}
