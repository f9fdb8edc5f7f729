//! Changes to the processes of a deployment, and to the platform around them.

use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::NodeId;
use serde_json::Value;

use super::checks::DeploymentCheck;
use super::patch::NodeFieldEdit;
use super::rollout::PendingRollout;
use super::runbook::RunbookTarget::{Configuration, EachSentinel, NewNode, NewSentinel};
use super::runbook::{Runbook, await_replication, await_reply, confirm, manual, run};
use super::setting::{SettingChange, set_on_sentinels};
use super::site::{ChangeSite, ModuleArguments};

/// HAProxy's default `rise`.
pub const PROMPT_RISE: u8 = 2;

/// A change that takes more than a setting of the servers.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum TopologyChange {
    CloseProxySessions,
    /// The proxy uses a new primary after [`PROMPT_RISE`] checks.
    PromptProxyRise,
    ReadinessProbe,
    /// Each node restarts in the role that it last had.
    SavedRoles,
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
pub fn sentinel_majority(plan: &Plan) -> (usize, usize) {
    let count = plan.sentinels().count().max(3);
    (count, count / 2 + 1)
}

impl TopologyChange {
    pub(super) fn phrase(self, plan: &Plan) -> String {
        let phrase = match self {
            Self::CloseProxySessions => "`on-marked-down shutdown-sessions`",
            Self::PromptProxyRise => &format!("`rise {PROMPT_RISE}` in the proxy"),
            Self::SavedRoles => "each node's role in a writable file",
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

    pub(super) fn runbook(self, plan: &Plan, site: &ChangeSite) -> (Runbook, PendingRollout) {
        let mut pending = PendingRollout::default();
        let runbook = match self {
            Self::CloseProxySessions => close_proxy_sessions(site),
            Self::PromptProxyRise => lower_proxy_rise(site),
            Self::SavedRoles => {
                pending.restarts_nodes = true;
                save_roles(site)
            }
            Self::ReadinessProbe => {
                pending.restarts_nodes = true;
                add_readiness_probe(site)
            }
            Self::FirstReplica | Self::SecondReplica => {
                pending.replicas = if self == Self::FirstReplica { 1 } else { 2 };
                add_replica(plan, site)
            }
            Self::SentinelMajority | Self::FirstSentinels => {
                if plan.sentinel.is_some() {
                    pending = PendingRollout::of(site);
                }
                pending.sentinels = sentinel_majority(plan).0;
                add_sentinels(plan, site)
            }
            Self::PersistentVolume => return add_volumes(site),
            Self::SeparateHosts => {
                pending.restarts_nodes = true;
                pending.restarts_sentinels = plan.sentinel.is_some();
                pending.moves_hosts = true;
                separate_hosts(site)
            }
            Self::DirectReplicas => Runbook::new(
                "Run REPLICAOF on each replica of a replica, so that it follows the primary itself.",
                "The primary sends its replication stream to more replicas.",
            ),
            Self::OwnAddresses => Runbook::new(
                "Make each node announce an address of its own, instead of a host name that the \
                 shard shares.",
                "Clients must be able to reach those addresses, and certificates must cover them.",
            ),
        };
        (runbook, pending)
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

/// Returns the edits that let each node restart in its saved role.
pub(super) fn remove_fixed_roles(plan: &Plan) -> Vec<NodeFieldEdit> {
    let remove = |node: &NodeId| NodeFieldEdit {
        node: node.0.into(),
        field: "restarts_as".to_owned(),
        value: None,
    };
    plan.extensions().restart_roles.keys().map(remove).collect()
}

pub(super) fn lacks_volume(plan: &Plan) -> bool {
    written_nodes(plan)
        .chain([&*plan.written])
        .any(|section| section["config"]["persistence"] == "no-volume")
}

fn written_nodes(plan: &Plan) -> impl Iterator<Item = &Value> {
    plan.written["nodes"].as_array().into_iter().flatten()
}

fn close_proxy_sessions(site: &ChangeSite) -> Runbook {
    let mut runbook = Runbook::new(
        "Make the proxy close its connections to a node that is no longer the primary.",
        "A primary that fails its health checks during a stall also loses its connections.",
    );
    let edit = site.edit_or(
        "Add `on-marked-down shutdown-sessions` to each `server` and `server-template` line of the \
         backend in haproxy.cfg.",
    );
    let reload = manual(
        "Reload HAProxy. Its old process keeps the open connections without the option, so stop that \
         once the new one has marked the replicas down.",
    );
    runbook.require("The clients reconnect when their connection closes.");
    runbook.add(Configuration, [edit, reload]);
    runbook
}

fn lower_proxy_rise(site: &ChangeSite) -> Runbook {
    let mut runbook = Runbook::new(
        "Make the proxy use a new primary sooner.",
        "The proxy also uses a former primary that returns before it is demoted, and the writes to \
         that node are lost.",
    );
    let edit = site.edit_or(format!(
        "Set `rise {PROMPT_RISE}` for each server of the backend in haproxy.cfg."
    ));
    runbook.add(Configuration, [edit, manual("Reload HAProxy.")]);
    runbook
}

fn save_roles(site: &ChangeSite) -> Runbook {
    let mut runbook = Runbook::new(
        "Let each node save its role, so that a restart does not undo a failover.",
        "A later edit of the template does not reach a node that has its own file.",
    );
    let edit = site.edit_after(
        "Start each server with a file in its data directory as the first argument. Create that file \
         only if it is missing, let the server's user write it, and move `replicaof` into it.",
    );
    runbook.add(Configuration, [edit]);

    // Sentinel sends `CONFIG REWRITE` with each change of a role, so no operator can avoid it.
    let cause = match site.modules {
        ModuleArguments::Absent => return runbook,
        ModuleArguments::Unknown => "If a server gets `--loadmodule`, as in the Redis 8 image,",
        ModuleArguments::Present => "Each server gets `--loadmodule` from its image or command, so",
    };
    let cleanup = format!(
        "{cause} a failover saves its modules in that file, and it then does not start. Let the \
         start script run `sed -i '/^loadmodule /d' <file>` first, pass your own modules as \
         arguments, and start the server through the image's entry point as before."
    );
    runbook.add(Configuration, [manual(cleanup)]);
    runbook
}

/// Returns the shell command of a probe that passes on a primary, and on a replica that is in sync.
pub fn readiness_command(cli: &str) -> String {
    format!("{cli} INFO replication | grep -qE 'role:master|master_link_status:up'")
}

fn add_readiness_probe(site: &ChangeSite) -> Runbook {
    let mut runbook = Runbook::new(
        "Make a rollout wait until each restarted replica has the data.",
        "A rollout takes longer, and replicas are not ready while their primary is down.",
    );
    runbook.require("The headless Service has `publishNotReadyAddresses: true`.");
    runbook.require(format!(
        "`{}` can connect and log in from within the pod, as with `REDISCLI_AUTH`.",
        site.cli
    ));

    let edit = site.edit_after(&format!(
        "Let the readiness probe, but no liveness probe, run `{}` in a shell.",
        readiness_command(&site.cli)
    ));
    runbook.add(Configuration, [edit]);
    runbook
}

fn add_replica(plan: &Plan, site: &ChangeSite) -> Runbook {
    let mut runbook = Runbook::new(
        "Add a replica that can stand in for a failed node.",
        "It needs as much memory as its primary, which forks for the first sync.",
    );
    runbook.require(
        "A new, empty node runs on another host, with the primary's settings and with its password \
         as `masterauth`.",
    );

    if plan.cluster.is_some() {
        runbook.require("If the primary sets `cluster-port`, append that port to CLUSTER MEET.");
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

    let keep = if plan.cluster.is_some() {
        "Add the node for good, with a volume for its nodes.conf."
    } else {
        "Add the node for good, with `replicaof` in its file or its command."
    };
    let check = confirm(NewNode, "INFO replication", &["role:slave"]);
    runbook.add(Configuration, [check, site.edit_after(keep)]);
    runbook
}

fn add_sentinels(plan: &Plan, site: &ChangeSite) -> Runbook {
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

    if plan.sentinel.is_none() {
        let edit = "Make the clients ask these Sentinels for the primary. Until then, they miss a failover.";
        let mut check = DeploymentCheck::of(plan);
        check.sentinels = count;
        runbook.add(EachSentinel, [check.await_quorum()]);
        runbook.add(Configuration, [manual(edit)]);
        return runbook;
    }

    set_on_sentinels(plan, "quorum", &quorum.to_string(), &mut runbook);
    let edit = site.edit_after(
        "List all Sentinels in the clients, and set the quorum in any template of sentinel.conf.",
    );
    runbook.add(Configuration, [edit]);
    runbook
}

/// A node starts empty on its new volume in any case, so the same restart can turn on the AOF.
fn add_volumes(site: &ChangeSite) -> (Runbook, PendingRollout) {
    let mut runbook = Runbook::new(
        "Give each node a volume, and make it log its writes there.",
        "The move takes a failover. Afterwards, each write goes to the disk.",
    );
    let mut pending = SettingChange::AppendOnly.set_on_nodes(site, &mut runbook);
    if site.edit.is_none() {
        let edit = manual("Mount a persistent volume at each node's data directory.");
        runbook.add(Configuration, [edit]);
    }

    pending.restarts_nodes = true;
    pending.adds_volumes = true;
    (runbook, pending)
}

fn separate_hosts(site: &ChangeSite) -> Runbook {
    let mut runbook = Runbook::new(
        "Spread the processes, so that one host has neither all copies of the data nor a majority.",
        "It takes at least three hosts, and replication crosses the network.",
    );
    runbook.require("There is a host for each process, and its files can move there.");

    let edit = site.edit_after("Give each node of a shard, and each Sentinel, a different host.");
    runbook.add(Configuration, [edit]);
    runbook
}
