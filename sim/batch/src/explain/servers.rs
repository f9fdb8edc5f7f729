//! Finds the node that can serve a shard's requests, or the reason why there is none.

use std::cmp::Reverse;

use rebound_engine::CompactSort;
use rebound_net::HostId;
use rebound_sim::results::ReadOrWrite;

use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::{ClusterHealth, FailoverState, Gate, NodeId};

use super::report::{Obstacle, OutagePhaseCause};
use super::state::{DeploymentState, ProcessState};

/// The requests whose outage is explained.
#[derive(Copy, Clone)]
pub(super) struct Requests {
    pub(super) from: HostId,
    pub(super) kind: ReadOrWrite,
    pub(super) shard: usize,
}

impl DeploymentState<'_> {
    /// Returns the nodes that were primaries of a shard when they last ran, the newest first.
    pub(super) fn primaries(&self, shard: usize) -> Vec<NodeId> {
        let mut all: Vec<NodeId> = (self.shard_members(shard))
            .filter(|(_, node)| node.primary.is_none())
            .map(|(id, _)| id)
            .collect();
        all.compact_sort_by_key(|id| Reverse(self.node(*id).promoted_at));
        all
    }

    /// Returns the primaries that can serve `requests`, the newest first.
    ///
    /// # Errors
    /// The obstacle, if there is none.
    pub(super) fn servers_of(&self, requests: Requests) -> Result<Vec<NodeId>, Obstacle> {
        let primaries = self.primaries(requests.shard);
        let able = primaries.iter().copied();
        let able: Vec<NodeId> = able
            .filter(|node| self.obstacle_at(*node, requests).is_none())
            .collect();
        if !able.is_empty() {
            return Ok(able);
        }
        // A dead node that was replaced long ago still calls itself a primary.
        let newest = self.shard_members(requests.shard);
        let newest = newest.max_by_key(|(id, node)| (node.promoted_at, primaries.contains(id)));
        let current = primaries.iter().copied().find(|id| {
            self.node(*id).process == ProcessState::Running
                || newest.is_some_and(|(newest, _)| newest == *id)
        });
        let obstacle = current.and_then(|node| self.obstacle_at(node, requests));
        Err(obstacle.unwrap_or_else(|| self.why_only_replicas(requests.shard)))
    }

    /// Returns why no node of a shard accepts writes, whatever the paths of clients are.
    pub(super) fn why_no_primary(&self, shard: usize) -> Option<Obstacle> {
        // No fault affects the paths of a host that does not exist.
        let requests = Requests {
            from: HostId(u32::MAX),
            kind: ReadOrWrite::Write,
            shard,
        };
        self.servers_of(requests).err()
    }

    /// Returns why a node does not answer anyone, as a clause.
    pub(super) fn unresponsive_reason(&self, id: NodeId) -> Option<String> {
        let state = match self.node(id).process {
            ProcessState::HostDown | ProcessState::Dead => "down",
            ProcessState::Starting => "starting",
            _ if self.has_fault(id, FaultKind::Pause) => "stopped",
            ProcessState::Running | ProcessState::Loading => return None,
        };
        Some(format!("{} was {state}", self.name(id)))
    }

    /// Returns why a node that has the data cannot serve `requests`, if it cannot.
    pub(super) fn obstacle_at(&self, id: NodeId, requests: Requests) -> Option<Obstacle> {
        let (node, name) = (self.node(id), self.name(id));
        if let Some(silence) = self.unresponsive_reason(id) {
            return Some(self.awaiting_failover(id, &silence));
        }
        if node.process == ProcessState::Loading {
            let loading = format!("{name} was loading its dataset");
            return Some(match self.plan.sentinel {
                Some(_) if node.primary.is_none() && !self.is_suspected(id) => {
                    Obstacle::describe_no_primary("Sentinel counts a loading primary as alive")
                        .governed_by("master-reboot-down-after-period")
                        .with_condition(&loading)
                }
                Some(_) if node.primary.is_none() => self.awaiting_failover(id, &loading),
                Some(_) | None => Obstacle::describe_no_primary(loading),
            });
        }
        if self.is_cut(requests.from, self.plan.node_host(id)) {
            let cut = format!("the client could not reach {name}");
            let obstacle = if self.is_suspected(id) || self.is_cut_from_watchers(id) {
                self.awaiting_failover(id, &cut)
            } else {
                Obstacle::describe_no_primary(format!("{cut}, which no other node replaced"))
            };
            let cause = OutagePhaseCause::Unreachable;
            return Some(Obstacle { cause, ..obstacle });
        }
        if node.health != ClusterHealth::Ok {
            return Some(self.why_cluster_is_down(id));
        }
        (requests.kind == ReadOrWrite::Write)
            .then(|| self.write_obstacle_at(id))
            .flatten()
    }

    fn write_obstacle_at(&self, id: NodeId) -> Option<Obstacle> {
        let (node, name) = (self.node(id), self.name(id));
        let successor = node.successor.map(|it| self.plan.names().listener(it));
        let paused =
            |until: &str| Obstacle::describe_no_primary(format!("{name} paused writes {until}"));
        if node.failover == FailoverState::WaitForSync {
            let target = successor.as_deref().unwrap_or("a replica");
            Some(paused(&format!(
                "for FAILOVER until {target} acknowledged its offset"
            )))
        } else if let Some(replica) = successor {
            let obstacle = paused(&format!("for the manual failover of {replica}"));
            Some(obstacle.governed_by("cluster-manual-failover-timeout"))
        } else if node.is_shutting_down {
            let obstacle = paused("to let its replicas catch up before it shut down");
            Some(obstacle.governed_by("shutdown-timeout"))
        } else if node.write_gate == Some(Gate::ClientPause) {
            Some(paused("for CLIENT PAUSE"))
        } else if node.write_gate == Some(Gate::MinReplicas) {
            let why = format!("{name} refused writes, because too few replicas were current");
            Some(Obstacle::describe_no_primary(why).governed_by("min-replicas-to-write"))
        } else {
            None
        }
    }

    /// Returns whether a Sentinel or a cluster node considers a node down.
    fn is_suspected(&self, id: NodeId) -> bool {
        self.sentinels.iter().any(|it| it.sdown_nodes.contains(&id))
            || self
                .nodes()
                .any(|(_, node)| node.failed_nodes.contains(&id))
    }

    /// Returns whether a node is cut off from a process that watches it.
    fn is_cut_from_watchers(&self, id: NodeId) -> bool {
        let plan = self.plan;
        let mut sentinels = plan.sentinels().map(|it| plan.sentinel_host(it));
        sentinels.any(|host| self.is_cut(host, plan.node_host(id)))
            || (plan.buses()).any(|peer| self.is_cut(plan.bus_host(peer), plan.bus_host(id)))
    }

    /// Says why no replica has replaced the primary `id`, which has this `condition`.
    pub(super) fn awaiting_failover(&self, id: NodeId, condition: &str) -> Obstacle {
        if self.node(id).primary.is_some() {
            return Obstacle::describe_no_primary(condition);
        }
        let stage = if self.plan.cluster.is_some() {
            self.cluster_stage(id)
        } else if let Some(sentinels) = &self.plan.sentinel {
            self.sentinel_stage(sentinels, id)
        } else if self.plan.nodes.len() > 1 {
            Obstacle::describe_no_primary("no replica had been promoted")
        } else {
            return Obstacle::describe_no_primary(condition);
        };
        stage.with_condition(condition)
    }

    /// Says why a shard has replicas and no primary.
    fn why_only_replicas(&self, shard: usize) -> Obstacle {
        let upstream = |id: NodeId| self.resolve(self.node(id).primary?);
        let mut members = self.shard_members(shard);
        if let Some((id, node)) = members.find(|(_, it)| it.failover == FailoverState::InProgress) {
            let target = node.primary.map(|it| self.plan.names().listener(it));
            return Obstacle::describe_no_primary(format!(
                "{} had demoted itself for FAILOVER, and {} had not promoted itself yet",
                self.name(id),
                target.unwrap_or_default()
            ));
        }
        let count = self.shard_members(shard).count();
        let is_in_cycle = |id: &NodeId| {
            let chain = std::iter::successors(upstream(*id), |node| upstream(*node));
            chain.take(count).any(|node| node == *id)
        };
        let members = self.shard_members(shard).map(|(id, _)| id);
        let cycle: Vec<NodeId> = members.filter(is_in_cycle).collect();
        let last = self
            .shard_members(shard)
            .max_by_key(|(_, node)| node.promoted_at);
        let why = match (&cycle[..], last) {
            ([only], _) => format!("{} replicated itself", self.name(*only)),
            ([_, ..], _) => format!("{} replicated each other", self.list(&cycle)),
            ([], Some((id, node))) => {
                let primary = node.primary.map(|it| self.plan.names().listener(it));
                let primary = primary.unwrap_or_default();
                format!("{} was a replica of {primary}", self.name(id))
            }
            ([], None) => "the shard had no nodes".to_owned(),
        };
        Obstacle::describe_no_primary(format!("{why}, so there was no primary"))
    }
}
