//! The steps that change the processes of a deployment, or the platform around them.

use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::NodeId;

use super::checks::DeploymentCheck;
use super::rollout::PendingRollout;
use super::runbook::RunbookTarget::{Configuration, EachSentinel, NewNode, NewSentinel};
use super::runbook::{Runbook, await_replication, await_reply, confirm, manual, run};
use super::setting::{confirm_on_sentinels, set_on_sentinels, turn_on_aof};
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
}

/// Returns the number of Sentinels and the quorum with which `plan` survives the loss of one.
pub fn sentinel_majority(plan: &Plan) -> (usize, usize) {
    let count = plan.sentinels().count().max(3);
    (count, count / 2 + 1)
}

impl TopologyChange {
    /// Adds its steps up to the edit, and returns the rest.
    pub(crate) fn add_steps(
        self,
        plan: &Plan,
        site: &ChangeSite,
        runbook: &mut Runbook,
    ) -> PendingRollout {
        let mut pending = PendingRollout::default();
        match self {
            Self::CloseProxySessions => close_proxy_sessions(site, runbook),
            Self::PromptProxyRise => lower_proxy_rise(site, runbook),
            Self::SavedRoles => {
                pending.restarts_nodes = true;
                pending.adds_files = true;
                save_roles(site, runbook);
            }
            Self::ReadinessProbe => {
                pending.restarts_nodes = true;
                add_readiness_probe(site, runbook);
            }
            Self::FirstReplica | Self::SecondReplica => {
                pending.replicas = if self == Self::FirstReplica { 1 } else { 2 };
                add_replica(plan, site, runbook);
            }
            Self::SentinelMajority | Self::FirstSentinels => {
                if plan.sentinel.is_some() {
                    pending = PendingRollout::of(site);
                }
                pending.sentinels = sentinel_majority(plan).0;
                add_sentinels(plan, site, runbook);
            }
            Self::PersistentVolume => return add_volumes(site, runbook),
            Self::SeparateHosts => separate_hosts(runbook),
        }
        pending
    }
}

pub(crate) fn lacks_volume(plan: &Plan) -> bool {
    let mut nodes = plan.addresses.nodes();
    nodes.any(|(node, _)| plan.loses_volume(InstanceId::Node(node), false))
}

fn close_proxy_sessions(site: &ChangeSite, runbook: &mut Runbook) {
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
}

fn lower_proxy_rise(site: &ChangeSite, runbook: &mut Runbook) {
    let edit = site.edit_or(format!(
        "Set `rise {PROMPT_RISE}` for each server of the backend in haproxy.cfg."
    ));
    runbook.add(Configuration, [edit, manual("Reload HAProxy.")]);
}

fn save_roles(site: &ChangeSite, runbook: &mut Runbook) {
    let edit = site.edit_after(
        "Start each server with a file in its data directory as the first argument. Create that file \
         only if it is missing, let the server's user write it, and move `replicaof` into it.",
    );
    runbook.add(Configuration, [edit]);

    // Sentinel sends `CONFIG REWRITE` with each change of a role, so no operator can avoid it.
    let cause = match site.modules {
        ModuleArguments::Absent => return,
        ModuleArguments::Unknown => "If a server gets `--loadmodule`, as in the Redis 8 image,",
        ModuleArguments::Present => "Each server gets `--loadmodule` from its image or command, so",
    };
    let cleanup = format!(
        "{cause} a failover saves its modules in that file, and it then does not start. Let the \
         start script run `sed -i '/^loadmodule /d' <file>` first, pass your own modules as \
         arguments, and start the server through the image's entry point as before."
    );
    runbook.add(Configuration, [manual(cleanup)]);
}

/// Returns the shell command of a probe that passes on a primary, and on a replica that is in sync.
pub fn readiness_command(cli: &str) -> String {
    format!("{cli} INFO replication | grep -qE 'role:master|master_link_status:up'")
}

fn add_readiness_probe(site: &ChangeSite, runbook: &mut Runbook) {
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
}

fn add_replica(plan: &Plan, site: &ChangeSite, runbook: &mut Runbook) {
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
}

fn add_sentinels(plan: &Plan, site: &ChangeSite, runbook: &mut Runbook) {
    let service = plan.sentinel_service();
    let (count, quorum) = sentinel_majority(plan);
    let set = |setting: &str| run(format!("SENTINEL SET {service} {setting}"));
    if plan.sentinels().count() < count {
        runbook.require(
            "Each new Sentinel runs with a writable file, has the same logins as any others, and \
             monitors nothing yet.",
        );
        let monitor = format!("SENTINEL MONITOR {service} <primary-ip> <primary-port> {quorum}");
        runbook.add(NewSentinel, [run(monitor)]);

        let mut settings = plan.real.sentinel_settings.iter();
        let has_user = settings.any(|(name, _)| name == "sentinel auth-user");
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
        return;
    }

    set_on_sentinels(plan, "quorum", &quorum.to_string(), runbook);
    confirm_on_sentinels(plan, "quorum", &quorum.to_string(), runbook);
    let edit = site.edit_after(
        "List all Sentinels in the clients, and set the quorum in any template of sentinel.conf.",
    );
    runbook.add(Configuration, [edit]);
}

/// A node starts empty on its new volume in any case, so the same restart can turn on the AOF.
fn add_volumes(site: &ChangeSite, runbook: &mut Runbook) -> PendingRollout {
    let mut pending = turn_on_aof(site, runbook);
    if site.edit.is_none() {
        let edit = manual("Mount a persistent volume at each node's data directory.");
        runbook.add(Configuration, [edit]);
    }

    pending.restarts_nodes = true;
    pending.adds_volumes = true;
    pending
}

fn separate_hosts(runbook: &mut Runbook) {
    let edit = manual(
        "Give each node of a shard, and each Sentinel, a different host. Rebound has no steps for \
         that move, and any later steps are for the present hosts.",
    );
    runbook.add(Configuration, [edit]);
}
