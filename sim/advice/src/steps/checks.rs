//! The checks of a whole deployment, before a step that can lose data and at the end of a runbook.

use rebound_sim::scenario::Plan;
use rebound_sim::valkey::NodeId;

use super::runbook::RunbookTarget::{EachNode, EachReplica, EachSentinel, Primary};
use super::runbook::{Runbook, RunbookAction, await_replication, await_reply, confirm, run};

const STOP_RULE: &str = "If a process is down, a command fails or a wait does not end, stop and repair \
    that first. A failover to a replica that lacks the data erases them.";

const RESET_RULE: &str = "`SENTINEL RESET` makes a Sentinel forget peers that no longer exist. Run it \
    only while every server is up, and on one Sentinel at a time, or a node can return as a second \
    primary.";

/// The processes that a deployment has when it is whole.
#[derive(Copy, Clone)]
pub(super) struct DeploymentCheck<'a> {
    plan: &'a Plan,
    pub replicas: usize,
    pub sentinels: usize,
}

impl<'a> DeploymentCheck<'a> {
    pub fn of(plan: &'a Plan) -> Self {
        let replicas = plan.nodes.iter().filter(|node| node.replica_of.is_some());
        DeploymentCheck {
            plan,
            replicas: replicas.count(),
            sentinels: plan.sentinels().count(),
        }
    }

    /// Returns whether one primary counts all replicas, as it does without shards or chains.
    fn has_one_primary(self) -> bool {
        let mut primaries = self.plan.nodes.iter().filter_map(|node| node.replica_of);
        let first: Option<NodeId> = primaries.next();
        self.plan.cluster.is_none() && primaries.all(|primary| Some(primary) == first)
    }

    /// Adds the wait until each replica has the data, which must precede a failover or a restart.
    pub fn add_replicas(self, runbook: &mut Runbook) {
        runbook.require(STOP_RULE);
        if self.replicas > 0 {
            runbook.add_step(EachReplica, [await_replication()]);
        }
    }

    /// Adds the wait until every node is up and in its role.
    pub fn add_nodes(self, runbook: &mut Runbook) {
        self.add_replicas(runbook);

        if self.plan.cluster.is_some() {
            let shows = ["cluster_state:ok", "cluster_slots_pfail:0"];
            runbook.add_step(EachNode, [await_reply("CLUSTER INFO", &shows)]);
        } else if self.has_one_primary() {
            let replicas = format!("connected_slaves:{}", self.replicas);
            let primary = await_reply("INFO replication", &["role:master", &replicas]);
            runbook.add_step(Primary, [primary]);
        }
    }

    /// Adds the wait until the deployment is whole and can fail over.
    pub fn add_all(self, runbook: &mut Runbook) {
        self.add_nodes(runbook);
        if self.plan.cluster.is_none() {
            runbook
                .require("If you run more or fewer processes than a step counts, use your number.");
        }
        if self.sentinels == 0 {
            return;
        }

        runbook.require(RESET_RULE);
        let service = self.plan.sentinel_service();
        let mut actions = vec![self.await_view(&[]), self.await_quorum()];
        if self.replicas > 0 {
            let query = format!("SENTINEL REPLICAS {service}");
            actions.push(await_reply(&query, &["flags slave"]));
        }
        runbook.add_step(EachSentinel, actions);
    }

    /// Makes the Sentinels forget those that were replaced. A Sentinel that has lost its file has a
    /// new ID, and the others count the old one towards the majority. A reset also forgets each node
    /// that is down, so a former primary would never be demoted.
    pub fn add_reset(self, runbook: &mut Runbook) {
        runbook.require(RESET_RULE);
        let service = self.plan.sentinel_service();
        let replicas = format!("connected_slaves:{}", self.replicas);
        let is_whole = confirm(Primary, "INFO replication", &[&replicas]);
        let reset = run(format!("SENTINEL RESET {service}"));
        let relearned = self.await_view(&[&format!("num-slaves {}", self.replicas)]);
        runbook.add_step(EachSentinel, [is_whole, reset, relearned]);
    }

    pub fn await_quorum(self) -> RunbookAction {
        await_reply(
            &format!("SENTINEL CKQUORUM {}", self.plan.sentinel_service()),
            &[&format!("OK {} usable", self.sentinels)],
        )
    }

    /// Waits until a Sentinel sees a healthy primary and exactly its peers, and shows `more`.
    fn await_view(self, more: &[&str]) -> RunbookAction {
        let peers = format!("num-other-sentinels {}", self.sentinels.saturating_sub(1));
        await_reply(
            &format!("SENTINEL MASTER {}", self.plan.sentinel_service()),
            &[&["flags master", &peers], more].concat(),
        )
    }
}
