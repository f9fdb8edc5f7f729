//! Changes to the processes of a deployment, and to the platform around them.

use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::NodeId;
use serde_json::Value;

use super::patch::NodeFieldEdit;
use super::procedure::HandOverProcedure;
use super::runbook::RunbookTarget::{
    Configuration, EachReplica, EachSentinel, NewNode, NewSentinel, OldPrimary,
};
use super::runbook::{Runbook, RunbookAction, await_replication, await_reply, manual, run};
use super::setting::SettingChange;

/// Sentinels learn of a replica and its state from `INFO`, which they send every 10 s.
const DISCOVERY_SECONDS: u64 = 20;

/// A change that takes more than a setting of the servers.
#[derive(Copy, Clone, Debug, PartialEq, Eq, strum::VariantArray)]
pub enum TopologyChange {
    CloseProxySessions,
    ReadinessProbe,
    FirstReplica,
    SecondReplica,
    /// At least three Sentinels, of which a majority is the quorum.
    SentinelMajority,
    FirstSentinels,
    PersistentVolume,
    SeparateHosts,
    /// Each replica follows its primary, and not another replica.
    DirectReplicas,
    /// Each cluster node announces its own address, and not a name that moves.
    OwnAddresses,
}

/// Returns the number of Sentinels and the quorum with which `plan` survives the loss of one.
pub(super) fn sentinel_majority(plan: &Plan) -> (usize, usize) {
    let count = plan.sentinels().count().max(3);
    (count, count / 2 + 1)
}

impl TopologyChange {
    pub(super) fn phrase(self, plan: &Plan) -> String {
        let phrase = match self {
            Self::CloseProxySessions => "`on-marked-down shutdown-sessions`",
            Self::ReadinessProbe => "a readiness probe that waits for replication",
            Self::FirstReplica => "a replica for each primary",
            Self::SecondReplica => "a second replica",
            Self::SentinelMajority if plan.sentinels().count() < 3 => {
                "three Sentinels with a quorum of 2"
            }
            Self::SentinelMajority => &format!("a quorum of {}", sentinel_majority(plan).1),
            Self::FirstSentinels => "three Sentinels",
            Self::PersistentVolume => "`appendonly yes` on a persistent volume",
            Self::SeparateHosts => "the processes on separate hosts",
            Self::DirectReplicas => "no chain of replicas",
            Self::OwnAddresses => "an address for each node",
        };
        phrase.to_owned()
    }

    pub(super) fn runbook(self, plan: &Plan) -> Runbook {
        match self {
            Self::CloseProxySessions => close_proxy_sessions(),
            Self::ReadinessProbe => add_readiness_probe(),
            Self::FirstReplica | Self::SecondReplica => add_replica(plan),
            Self::SentinelMajority | Self::FirstSentinels => add_sentinels(plan),
            Self::PersistentVolume => add_volumes(plan),
            Self::SeparateHosts => separate_hosts(plan),
            Self::DirectReplicas => Runbook::new(
                "Run REPLICAOF on each replica of a replica, so that it follows the primary itself.",
                "The primary sends its replication stream to more replicas.",
            ),
            Self::OwnAddresses => Runbook::new(
                "Make each node announce an address of its own, instead of a host name that the \
                 shard shares.",
                "Clients must be able to reach those addresses, and certificates must cover them.",
            ),
        }
    }
}

/// Returns the edits that make each replica of a replica follow the primary.
pub(super) fn unchain_replicas(plan: &Plan) -> Vec<NodeFieldEdit> {
    let mut edits = Vec::new();
    for (id, node) in (0..).map(NodeId).zip(&plan.nodes) {
        let root = plan.root_of(id);
        if node.replica_of.is_some_and(|primary| primary != root)
            && let Some(index) = written_nodes(plan).position(|entry| entry["name"] == *node.name)
        {
            edits.push(NodeFieldEdit {
                node: index,
                field: "replica_of".to_owned(),
                value: Some(plan.node_name(root).to_owned()),
            });
        }
    }
    edits
}

/// Returns the edits that remove each host name which several nodes announce.
pub(super) fn remove_shared_hostnames(plan: &Plan) -> Vec<NodeFieldEdit> {
    let hostnames: Vec<Option<&str>> = written_nodes(plan)
        .map(|entry| entry["hostname"].as_str())
        .collect();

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

fn written_nodes(plan: &Plan) -> impl Iterator<Item = &Value> {
    plan.written["nodes"].as_array().into_iter().flatten()
}

fn close_proxy_sessions() -> Runbook {
    let mut runbook = Runbook::new(
        "Make the proxy close its connections to a node that is no longer the primary.",
        "A primary that fails its health checks during a stall also loses its connections.",
    );
    let edit = manual(
        "Add `on-marked-down shutdown-sessions` to each `server` and `server-template` line of the \
         backend in haproxy.cfg, and reload HAProxy. Its old process keeps the open connections \
         without the option, so stop that once the new one has marked the replicas down.",
    );
    runbook.require("The clients reconnect when their connection closes.");
    runbook.add(Configuration, [edit]);
    runbook
}

fn add_readiness_probe() -> Runbook {
    let mut runbook = Runbook::new(
        "Make a rollout wait until each restarted replica has the data.",
        "A rollout takes longer, and replicas are not ready while their primary is down.",
    );
    runbook.require("The headless Service has `publishNotReadyAddresses: true`.");
    runbook.require("`valkey-cli` can log in from within the pod, as with `REDISCLI_AUTH`.");

    let edit = manual(
        "Let the readiness probe, but no liveness probe, run `valkey-cli INFO replication | grep -qE \
         'role:master|master_link_status:up'` in a shell. This edit starts a rollout.",
    );
    runbook.add(EachReplica, [await_replication()]);
    runbook.add(Configuration, [edit]);
    runbook
}

fn add_replica(plan: &Plan) -> Runbook {
    let mut runbook = Runbook::new(
        "Add a replica that can stand in for a failed node.",
        "It needs as much memory as its primary, which forks for the first sync.",
    );
    runbook.require(
        "A new, empty node runs on another host, with the primary's settings and with its password \
         as `masterauth`.",
    );

    if plan.cluster.is_some() {
        let join = [
            run("CLUSTER MEET <primary-ip> <primary-port>"),
            await_reply("CLUSTER NODES", &["<primary-id>"]),
            await_reply("CLUSTER INFO", &["cluster_state:ok"]),
            run("CLUSTER REPLICATE <primary-id>"),
        ];
        runbook.add(NewNode, join);
    } else {
        let follow = ["REPLICAOF <primary-ip> <primary-port>", "CONFIG REWRITE"];
        runbook.add(NewNode, follow.map(run));
    }
    runbook.add(NewNode, [await_replication()]);
    runbook
}

fn add_sentinels(plan: &Plan) -> Runbook {
    let service = plan.sentinel_service();
    let (count, quorum) = sentinel_majority(plan);
    let set = |setting: &str| run(format!("SENTINEL SET {service} {setting}"));
    let mut runbook = Runbook::new(
        format!(
            "Run {count} Sentinels with a quorum of {quorum}, so that a failover does not need all of them."
        ),
        "Each Sentinel needs its own host. A failover loses the writes that no replica has.",
    );

    if plan.sentinels().count() < count {
        runbook.require(
            "Each new Sentinel runs with a writable file, has the same logins as any others, and \
             monitors nothing yet.",
        );
        let monitor = format!("SENTINEL MONITOR {service} <primary-ip> <primary-port> {quorum}");
        runbook.add(NewSentinel, [run(monitor)]);

        let has_user = !plan.written["sentinel"]["server_config"]["sentinel auth-user"].is_null();
        let access = plan.access_of(InstanceId::Node(NodeId(0)));
        if has_user {
            runbook.add(NewSentinel, [set("auth-user <user>")]);
        }
        if has_user || access.required_password.is_some() {
            runbook.add(NewSentinel, [set("auth-pass <password>")]);
        }

        if let Some(sentinel) = &plan.sentinel {
            for (name, time) in [
                ("down-after-milliseconds", sentinel.config.down_after),
                ("failover-timeout", sentinel.config.failover_timeout),
            ] {
                let millis = time.as_nanos() / 1_000_000;
                runbook.add(NewSentinel, [set(&format!("{name} {millis}"))]);
            }
        }
    }

    let keep = if plan.sentinel.is_some() {
        runbook.add(EachSentinel, [set(&format!("quorum {quorum}"))]);
        "List all Sentinels in the clients, and set the quorum in any template of sentinel.conf."
    } else {
        "Make the clients ask these Sentinels for the primary. Until then, they miss a failover."
    };
    runbook.add(EachSentinel, [await_sentinels(service, count)]);
    runbook.add(Configuration, [manual(keep)]);
    runbook
}

fn await_sentinels(service: &str, count: usize) -> RunbookAction {
    await_reply(
        &format!("SENTINEL CKQUORUM {service}"),
        &[&format!("OK {count} usable")],
    )
}

fn add_volumes(plan: &Plan) -> Runbook {
    let mut runbook = Runbook::new(
        "Give each node a volume, and make it log its writes there.",
        "The move takes a failover. Afterwards, each write goes to the disk.",
    );
    let how = "as a replica of the current primary, with a volume for its data directory";
    replace_nodes(plan, how, &mut runbook);
    SettingChange::AppendOnly.set_on_nodes(&mut runbook);
    runbook
}

fn separate_hosts(plan: &Plan) -> Runbook {
    let mut runbook = Runbook::new(
        "Spread the processes, so that one host has neither all copies of the data nor a majority.",
        "It takes at least three hosts, and replication crosses the network.",
    );
    let how = "on its new host, with its files";

    if plan.sentinel.is_some() {
        let restart = RunbookAction::Restart {
            how: how.to_owned(),
        };
        let rejoined = await_sentinels(plan.sentinel_service(), plan.sentinels().count());
        runbook.add(EachSentinel, [restart, rejoined]);
    } else {
        runbook.require("You follow the steps for one shard at a time.");
    }
    replace_nodes(plan, how, &mut runbook);
    runbook
}

/// Restarts each node while it is a replica, so that a primary always has the data.
fn replace_nodes(plan: &Plan, how: &str, runbook: &mut Runbook) {
    runbook.require(
        "The platform replaces a process only when you stop it, as with `updateStrategy: OnDelete`.",
    );
    let restart = RunbookAction::Restart {
        how: how.to_owned(),
    };
    let settle = RunbookAction::Sleep {
        seconds: DISCOVERY_SECONDS,
    };
    runbook.add(EachReplica, [restart.clone(), await_replication(), settle]);

    let hand_over = if plan.cluster.is_some() {
        HandOverProcedure::ClusterBeforeStop
    } else {
        HandOverProcedure::PauseAndDemote
    };
    hand_over.add_steps(plan.sentinel_service(), runbook);
    runbook.add(OldPrimary, [restart, await_replication()]);
}
