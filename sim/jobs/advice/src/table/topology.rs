//! The remedies that change the processes of a deployment, or the platform around them.

use rebound_diagnosis::report::GoverningSetting;
use rebound_sim::results::Cause;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Config, NodeId};

use super::ROW;
use crate::patch::{NodeFieldEdit, ScenarioPatch};
use crate::remedy::Property::*;
use crate::remedy::Text::{Built, Fixed};
use crate::remedy::{Edit, Remedy, Steps};
use crate::setting_edit::SettingEdit;
use crate::steps::{PROMPT_RISE, TopologyChange, lacks_volume, sentinel_majority};
use crate::symptom::Symptom::*;

const REPLICA_SENTENCE: &str = "Add a replica that can stand in for a failed node.";
const REPLICA_PRICE: &str =
    "It needs as much memory as its primary, which forks for the first sync.";
const SENTINELS_PRICE: &str =
    "Each Sentinel needs its own host. A failover loses the writes that no replica has.";

pub(super) const ROWS: &[Remedy] = &[
    Remedy {
        name: "saved-roles",
        causes: &[
            Finding(Cause::MutualReplicas),
            Finding(Cause::PrimaryDemoted),
            Finding(Cause::PrimaryDied),
            RivalPrimaries,
            Loss,
            Disruption,
        ],
        // The file needs a volume.
        applies: |at| !at.plan.restart_roles.is_empty() && !lacks_volume(at.plan),
        edit: Edit::Topology {
            label: Fixed("each node's role in a writable file"),
            patch: |plan| ScenarioPatch::of_nodes(remove_fixed_roles(plan)),
        },
        sentence: Fixed(
            "Start each node from a writable configuration file, without `--replicaof`, so that it \
             can save its role.",
        ),
        price: "A later edit of the template does not reach a node that has its own file.",
        steps: Steps::Topology(TopologyChange::SavedRoles),
        properties: &[SuitsDeployments, Safeguards, NeedsRestart],
        ..ROW
    },
    Remedy {
        name: "close-proxy-sessions",
        causes: &[Loss, Disruption],
        applies: |at| {
            let proxies = &at.plan.proxies;
            proxies.iter().any(|(_, check)| !check.closes_connections)
        },
        edit: Edit::Topology {
            label: Fixed("`on-marked-down shutdown-sessions`"),
            patch: |_| ScenarioPatch {
                closes_sessions: true,
                ..ScenarioPatch::default()
            },
        },
        sentence: Fixed(
            "Make the proxy close its connections to a node that is no longer the primary.",
        ),
        price: "A primary that fails its health checks during a stall also loses its connections.",
        steps: Steps::Topology(TopologyChange::CloseProxySessions),
        properties: &[SuitsDeployments, Safeguards],
        ..ROW
    },
    Remedy {
        name: "prompt-proxy-rise",
        causes: &[GovernedBy(GoverningSetting::ProxyRise)],
        applies: |at| {
            let proxies = &at.plan.proxies;
            proxies.iter().any(|(_, check)| check.rise > PROMPT_RISE)
        },
        edit: Edit::Topology {
            label: Built(|_| format!("`rise {PROMPT_RISE}` in the proxy")),
            patch: |_| ScenarioPatch {
                proxy_rise: Some(PROMPT_RISE),
                ..ScenarioPatch::default()
            },
        },
        sentence: Fixed("Make the proxy use a new primary sooner."),
        price: "The proxy also uses a former primary that returns before it is demoted, and the \
                writes to that node are lost.",
        steps: Steps::Topology(TopologyChange::PromptProxyRise),
        properties: &[SuitsDeployments, RisksData, EnablesFailover],
        ..ROW
    },
    Remedy {
        name: "readiness-probe",
        causes: &[Loss, Disruption],
        // A scenario does not show a probe. If it is in place, this changes no drill.
        edit: regenerated("a readiness probe that waits for replication"),
        sentence: Fixed("Make a rollout wait until each restarted replica has the data."),
        price: "A rollout takes longer, and replicas are not ready while their primary is down.",
        steps: Steps::Topology(TopologyChange::ReadinessProbe),
        properties: &[SuitsDeployments, NeedsRestart],
        ..ROW
    },
    Remedy {
        name: "first-replica",
        causes: &[Outage],
        applies: |at| fewest_replicas(at.plan) == Some(0),
        edit: regenerated("a replica for each primary"),
        sentence: Fixed(REPLICA_SENTENCE),
        price: REPLICA_PRICE,
        steps: Steps::Topology(TopologyChange::FirstReplica),
        properties: &[SuitsDeployments, SuitsManagedServices, EnablesFailover],
        ..ROW
    },
    Remedy {
        name: "second-replica",
        causes: &[LossInFailover, FewReplicas],
        applies: |at| fewest_replicas(at.plan) == Some(1),
        edit: regenerated("a second replica"),
        sentence: Fixed(REPLICA_SENTENCE),
        price: REPLICA_PRICE,
        steps: Steps::Topology(TopologyChange::SecondReplica),
        properties: &[SuitsDeployments, SuitsManagedServices],
        ..ROW
    },
    Remedy {
        name: "sentinel-majority",
        // Two Sentinels that each vote for themselves wait for `failover-timeout`.
        causes: &[
            GovernedBy(GoverningSetting::Quorum),
            GovernedBy(GoverningSetting::FailoverTimeout),
            Outage,
        ],
        applies: |at| {
            let count = at.plan.sentinels().count();
            count > 0 && (count < 3 || at.plan.lowest_quorum() as usize >= count)
        },
        edit: Edit::Topology {
            label: Built(name_majority),
            patch: |plan| {
                let (count, quorum) = sentinel_majority(plan);
                ScenarioPatch::of_settings(vec![
                    SettingEdit::new("count", count).at("sentinel"),
                    SettingEdit::new("quorum", quorum),
                ])
            },
        },
        sentence: Built(describe_majority),
        price: SENTINELS_PRICE,
        steps: Steps::Topology(TopologyChange::SentinelMajority),
        properties: &[SuitsDeployments, EnablesFailover],
        ..ROW
    },
    Remedy {
        name: "first-sentinels",
        causes: &[Outage],
        applies: |at| at.plan.sentinel.is_none() && at.plan.cluster.is_none(),
        edit: regenerated("three Sentinels"),
        sentence: Built(describe_majority),
        price: SENTINELS_PRICE,
        steps: Steps::Topology(TopologyChange::FirstSentinels),
        properties: &[SuitsDeployments, EnablesFailover],
        ..ROW
    },
    Remedy {
        name: "persistent-volume",
        causes: &[LossInRestart],
        applies: |at| lacks_volume(at.plan),
        edit: Edit::Topology {
            label: Fixed("`appendonly yes` on a persistent volume"),
            patch: |_| {
                ScenarioPatch::of_settings(vec![
                    SettingEdit::new("appendonly", "yes"),
                    SettingEdit::new("persistence", "last-sync"),
                ])
            },
        },
        sentence: Fixed("Give each node a volume, and make it log its writes there."),
        price: "The move takes a failover, or an outage for a restore. Afterwards, each write goes \
                to the disk.",
        steps: Steps::Topology(TopologyChange::PersistentVolume),
        properties: &[SuitsDeployments, NeedsOrder, NeedsRestart],
        ..ROW
    },
    Remedy {
        name: "separate-hosts",
        causes: &[Outage],
        // A scenario does not show its hosts. If they are separate, this changes no drill.
        edit: regenerated("the processes on separate hosts"),
        sentence: Fixed(
            "Spread the processes, so that one host has neither all copies of the data nor a majority.",
        ),
        price: "It takes at least three hosts, and replication crosses the network.",
        steps: Steps::Topology(TopologyChange::SeparateHosts),
        properties: &[SuitsDeployments, LimitsLoss, NeedsRestart],
        ..ROW
    },
    Remedy {
        name: "direct-replicas",
        // Only direct replicas count towards `min-replicas-to-write`.
        causes: &[
            Finding(Cause::ReplicaChain),
            Finding(Cause::DeadPrimary),
            Finding(Cause::Error("NOREPLICAS")),
            FewReplicas,
        ],
        applies: |at| !unchain_replicas(at.plan).is_empty(),
        edit: Edit::Topology {
            label: Fixed("no chain of replicas"),
            patch: |plan| ScenarioPatch::of_nodes(unchain_replicas(plan)),
        },
        sentence: Fixed(
            "Run REPLICAOF on each replica of a replica, so that it follows the primary itself.",
        ),
        price: "The primary sends its replication stream to more replicas.",
        ..ROW
    },
    Remedy {
        name: "own-addresses",
        causes: &[Finding(Cause::OwnName)],
        applies: |at| !remove_shared_hostnames(at.plan).is_empty(),
        edit: Edit::Topology {
            label: Fixed("an address for each node"),
            patch: |plan| ScenarioPatch::of_nodes(remove_shared_hostnames(plan)),
        },
        sentence: Fixed(
            "Make each node announce an address of its own, instead of a host name that the shard \
             shares.",
        ),
        price: "Clients must be able to reach those addresses, and certificates must cover them.",
        ..ROW
    },
];

/// Returns the edit of a change that only a newly generated scenario can have.
const fn regenerated(label: &'static str) -> Edit {
    Edit::Topology {
        label: Fixed(label),
        patch: |_| ScenarioPatch::default(),
    }
}

fn name_majority(plan: &Plan) -> String {
    if plan.sentinels().count() < 3 {
        return "three Sentinels with a quorum of 2".to_owned();
    }
    let (_, quorum) = sentinel_majority(plan);
    format!("a quorum of {quorum}")
}

fn describe_majority(plan: &Plan) -> String {
    let (count, quorum) = sentinel_majority(plan);
    format!(
        "Run {count} Sentinels with a quorum of {quorum}, so that a failover does not need all of them."
    )
}

/// Returns the settings of the replicas of each primary that serves clients.
pub(super) fn replicas_by_primary(plan: &Plan) -> Vec<Vec<&Config>> {
    let mut shards = Vec::new();
    for (index, primary) in plan.nodes.iter().enumerate() {
        let lacks_slots = plan
            .cluster
            .as_ref()
            .is_some_and(|cluster| cluster.slots[index].is_empty());
        if primary.replica_of.is_none() && !lacks_slots {
            let replicas = plan
                .nodes
                .iter()
                .filter(|node| node.replica_of.is_some_and(|id| usize::from(id.0) == index));
            shards.push(replicas.map(|node| &node.config).collect());
        }
    }
    shards
}

fn fewest_replicas(plan: &Plan) -> Option<usize> {
    replicas_by_primary(plan).iter().map(Vec::len).min()
}

/// Returns the edits that make each replica of a replica follow the primary.
fn unchain_replicas(plan: &Plan) -> Vec<NodeFieldEdit> {
    let mut edits = Vec::new();
    for (id, node) in (0..).map(NodeId).zip(&plan.nodes) {
        let root = plan.root_of(id);
        if node.replica_of.is_some_and(|primary| primary != root) {
            edits.push(NodeFieldEdit {
                node: id.0.into(),
                field: "replica_of".to_owned(),
                value: Some(plan.node_name(root).to_owned()),
            });
        }
    }
    edits
}

/// Returns the edits that remove each host name which several nodes announce.
fn remove_shared_hostnames(plan: &Plan) -> Vec<NodeFieldEdit> {
    let nodes = plan.document.nodes.iter();
    let hostnames: Vec<Option<&str>> = nodes.map(|node| node.hostname.as_deref()).collect();

    let mut edits = Vec::new();
    for (index, hostname) in hostnames.iter().enumerate() {
        let users = hostnames.iter().filter(|other| *other == hostname).count();
        if hostname.is_some() && users > 1 {
            edits.push(NodeFieldEdit {
                node: index,
                field: "hostname".to_owned(),
                value: None,
            });
        }
    }
    edits
}

/// Returns the edits that let each node restart in its saved role.
fn remove_fixed_roles(plan: &Plan) -> Vec<NodeFieldEdit> {
    let remove = |node: &NodeId| NodeFieldEdit {
        node: node.0.into(),
        field: "restarts_as".to_owned(),
        value: None,
    };
    plan.restart_roles.keys().map(remove).collect()
}
