//! Forms a cluster with the commands that an operator would send.
//!
//! Otherwise each node starts with a `nodes.conf` of the formed cluster. That is faster, and gives the
//! nodes the model's epochs, but only the gossip protocol can load such a file.

use rebound_engine::Duration;
use rebound_sim::real::ServerError;
use rebound_sim::scenario::request::cluster_id;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::NodeId;

use super::{POLL_INTERVAL, SYNC_TIMEOUT, WarmUpScheduler};
use crate::addresses;
use crate::hosted::observe::ObserverQuery;
use crate::hosted::observe::status::ClusterView;
use crate::reply::Resp;

/// The time between two looks for a command's reply.
const REPLY_INTERVAL: Duration = Duration::millis(20);

impl WarmUpScheduler<'_, '_> {
    /// Introduces the nodes to each other, and gives them their slots and their primaries.
    pub(super) fn form_cluster(&mut self) -> Result<(), ServerError> {
        let plan = self.deployment.plan.clone();
        let Some(cluster) = &plan.cluster else {
            return Ok(());
        };
        let nodes = plan.addresses.nodes().map(|(node, _)| node);
        let members: Vec<NodeId> = nodes.filter(|node| !cluster.is_alone(*node)).collect();

        // As in `valkey-cli --cluster create`, distinct epochs spare the nodes their collisions.
        if plan.uses_gossip() {
            for (epoch, node) in (1u32..).zip(&members) {
                self.run_cluster_command(*node, "SET-CONFIG-EPOCH", [epoch.to_string()])?;
            }
        }

        // Raft commits nothing for a node that has not joined, so the slots come after this.
        if let [first, others @ ..] = &members[..] {
            for other in others {
                let address = addresses::of_process(&plan, InstanceId::Node(*other));
                let place = [address.ip().to_string(), address.port().to_string()];
                self.run_cluster_command(*first, "MEET", place)?;
            }
        }
        self.await_views(&members, "meet all other nodes", |view| {
            members.iter().all(|node| view.members.contains_key(node))
        })?;

        for (node, ranges) in (0..).map(NodeId).zip(&cluster.slots) {
            if !ranges.is_empty() {
                let slots = ranges.iter().flat_map(|(first, last)| first.0..=last.0);
                self.run_cluster_command(node, "ADDSLOTS", slots.map(|slot| slot.to_string()))?;
            }
        }

        let primary_of = |node: NodeId| Some(plan.root_of(node)).filter(|root| *root != node);
        for node in &members {
            if let Some(primary) = primary_of(*node) {
                self.run_cluster_command(*node, "REPLICATE", [cluster_id(primary)])?;
            }
        }
        self.await_views(&members, "learn the roles of the other nodes", |view| {
            let mut known = view.members.iter();
            known.all(|(node, member)| member.primary == primary_of(*node))
        })
    }

    /// Sends a subcommand of `CLUSTER`, and waits for its reply. With Raft, that needs a commit.
    fn run_cluster_command(
        &mut self,
        node: NodeId,
        subcommand: &str,
        arguments: impl IntoIterator<Item = String>,
    ) -> Result<(), ServerError> {
        let index = usize::from(node.0);
        let mut words = vec!["CLUSTER".to_owned(), subcommand.to_owned()];
        words.extend(arguments);
        self.deployment.observers[index].take_replies();
        self.deployment.send_as_observer(index, |observer| {
            observer.send(&words, ObserverQuery::Other);
        });

        let deadline = self.context.now + SYNC_TIMEOUT;
        let problem = loop {
            self.advance(REPLY_INTERVAL)?;
            match self.deployment.observers[index].take_replies().pop() {
                Some(Resp::Error(error)) => {
                    break format!("refused CLUSTER {subcommand} ({error})");
                }
                Some(_) => return Ok(()),
                None if self.context.now > deadline => {
                    break format!("did not answer CLUSTER {subcommand} within {SYNC_TIMEOUT}");
                }
                None => {}
            }
        };
        Err(self.formation_error(node, &problem))
    }

    /// Advances until the view of each of the `members` `is_ready`, which completes the `goal`.
    fn await_views(
        &mut self,
        members: &[NodeId],
        goal: &str,
        is_ready: impl Fn(&ClusterView) -> bool,
    ) -> Result<(), ServerError> {
        let deadline = self.context.now + SYNC_TIMEOUT;
        loop {
            self.advance(POLL_INTERVAL)?;
            self.refresh_statuses()?;

            let is_behind = |node: &&NodeId| {
                let status = self.deployment.observers[usize::from(node.0)].status();
                let view = status.and_then(|status| status.cluster.as_ref());
                !view.is_some_and(&is_ready)
            };
            let Some(node) = members.iter().find(is_behind) else {
                return Ok(());
            };
            if self.context.now > deadline {
                let problem = format!("did not {goal} within {SYNC_TIMEOUT}");
                return Err(self.formation_error(*node, &problem));
            }
        }
    }

    fn formation_error(&self, node: NodeId, problem: &str) -> ServerError {
        let server = &self.deployment.servers[usize::from(node.0)];
        server.failure_with_log(&format!("{problem} while Rebound formed the cluster"))
    }
}
