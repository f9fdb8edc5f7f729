//! The checks of a whole deployment, before a step that can lose data and at the end of a runbook.
//!
//! `docs/operators/procedures.md` prints these steps too, and a test keeps its tables equal to them.

use rebound_sim::scenario::Plan;
use rebound_sim::valkey::NodeId;

use super::runbook::RunbookTarget::{EachNode, EachReplica, EachSentinel, Primary};
use super::runbook::{
    Runbook, RunbookAction, await_replication, await_reply, confirm, inspect, run,
};

const RESET_RULE: &str = "`SENTINEL RESET` makes a Sentinel forget peers that no longer exist. Run it \
    only while every server is up, and on one Sentinel at a time, or a node can return as a second \
    primary.";

/// The processes that a deployment has when it is whole.
#[derive(Copy, Clone)]
pub(super) struct DeploymentCheck<'a> {
    pub plan: &'a Plan,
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

    /// Adds the wait for each replica's link. Before its first sync, a replica is empty.
    pub(crate) fn add_links(self, runbook: &mut Runbook) {
        if self.replicas > 0 {
            runbook.add_step(EachReplica, [await_replication()]);
            runbook.at_stop(
                "Start it, or follow \"Reconnect a replica\" in docs/operators/procedures.md.",
            );
        }
    }

    /// Adds the wait until every node is in its role, and each replica has the data.
    pub(crate) fn add_replication(self, runbook: &mut Runbook) {
        self.add_links(runbook);

        let replicas = if self.has_one_primary() {
            runbook
                .require("If you run more or fewer processes than a step counts, use your number.");
            format!("connected_slaves:{}", self.replicas)
        } else {
            runbook.require(
                "You check each primary and its replicas by themselves, and `<replicas>` is their \
                 number.",
            );
            "connected_slaves:<replicas>".to_owned()
        };
        let shows = [
            "role:master",
            "master_failover_state:no-failover",
            &replicas,
        ];
        runbook.add_step(Primary, [await_reply("INFO replication", &shows)]);
        runbook.at_stop(
            "See \"Stalled failovers\" in docs/operators/procedures.md, or reconnect the missing replica.",
        );

        // A link can be up and apply nothing.
        if self.replicas > 0 {
            runbook.add_step(EachReplica, [RunbookAction::AwaitCatchUp]);
            runbook.at_stop("Do not promote it. Run `CLIENT UNPAUSE` on it, or read its log.");
        }
    }

    /// Adds the wait until the deployment is whole and can fail over.
    pub(crate) fn add_all(self, runbook: &mut Runbook) {
        self.add_replication(runbook);
        if self.plan.cluster.is_some() {
            add_cluster(runbook);
        }
        if self.sentinels == 0 {
            return;
        }

        runbook.add_step(EachSentinel, [self.await_view()]);
        runbook.at_stop(
            "If it counts too many, follow \"Forget replaced Sentinels\" in docs/operators/procedures.md. \
             Otherwise read its log.",
        );

        let mut actions = vec![self.await_quorum()];
        if self.replicas > 0 {
            let query = format!("SENTINEL REPLICAS {}", self.plan.sentinel_service());
            actions.push(await_reply(&query, &["flags slave"]));
        }
        runbook.add_step(EachSentinel, actions);
        runbook.at_stop("Repair its route or its login to the process that it considers down.");
    }

    /// Makes the Sentinels forget the processes that were replaced. A Sentinel that has lost its file
    /// has a new ID, and the others count the old one towards the majority. A reset also forgets each
    /// node that is down, so a former primary would never be demoted.
    pub(crate) fn add_reset(self, runbook: &mut Runbook) {
        runbook.require(RESET_RULE);
        let service = self.plan.sentinel_service();
        let replicas = format!("connected_slaves:{}", self.replicas);
        let is_whole = confirm(Primary, "INFO replication", &[&replicas]);
        let reset = run(format!("SENTINEL RESET {service}"));
        runbook.add_step(EachSentinel, [is_whole, reset, self.await_view()]);
        runbook.at_stop("Reset no other Sentinel. Repair its route or its login.");
    }

    pub(crate) fn await_quorum(self) -> RunbookAction {
        await_reply(
            &format!("SENTINEL CKQUORUM {}", self.plan.sentinel_service()),
            &[&format!("OK {} usable", self.sentinels)],
        )
    }

    /// Waits until a Sentinel sees a healthy primary, and exactly its replicas and peers.
    fn await_view(self) -> RunbookAction {
        let view = format!(
            "status=ok,address=<primary-ip>:<primary-port>,slaves={},sentinels={}",
            self.replicas, self.sentinels
        );
        await_reply("INFO sentinel", &[&view])
    }
}

fn add_cluster(runbook: &mut Runbook) {
    let shows = ["cluster_state:ok", "cluster_slots_ok:16384"];
    runbook.add_step(EachNode, [await_reply("CLUSTER INFO", &shows)]);
    runbook.at_stop("Repair the node that `CLUSTER NODES` flags.");

    let check = inspect(
        &["valkey-cli --cluster check <primary-ip>:<primary-port>"],
        "Wait until it has `All nodes agree`. Stop if it has `slots are open`.",
    );
    runbook.add_step(Primary, [check]);
    runbook.at_stop("Finish the migration of those slots.");
}
