//! The current roles and health of a deployment, for a program that waits for its recovery.

use std::ops::Range;

use rebound_engine::Time;
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{ClusterHealth, LinkState, NodeId};

use super::service::{Demand, Route, ServiceHistory};

impl ServiceHistory {
    fn writes_to(&self, route: Route) -> Demand {
        Demand {
            client: self.state.plan.first_client_of_program(0),
            route,
            writes: true,
        }
    }

    /// Returns the newest primary of the shard in which `node` started.
    pub fn current_primary(&self, node: NodeId) -> Option<NodeId> {
        self.state
            .primaries(self.state.plan.shard_of(node))
            .first()
            .copied()
    }

    /// Returns the running replicas whose link to `primary` is up.
    pub fn linked_replicas(&self, primary: NodeId) -> impl Iterator<Item = NodeId> {
        self.state.nodes().filter_map(move |(id, node)| {
            let is_linked = self.state.is_running(id) && node.is.link == LinkState::Up;
            (is_linked && self.state.resolve(node.is.primary?)? == primary).then_some(id)
        })
    }

    /// Returns whether a correct client could write to the newest primary of every shard.
    pub fn accepts_writes(&self, now: Time) -> bool {
        let primaries = self.servers(self.writes_to(Route::UnknownShard), now);
        !primaries.is_empty()
            && primaries.into_iter().all(|id| {
                let needed = self.state.plan.nodes[usize::from(id.0)]
                    .config
                    .min_replicas_to_write;
                self.current_primary(id) == Some(id)
                    && self.linked_replicas(id).count() >= needed as usize
            })
    }

    /// Returns the longest part of `period` in which no client could write to the shard of `node`.
    pub fn downtime(&self, node: NodeId, period: Range<Time>) -> Option<Range<Time>> {
        let spans = self
            .spans(self.writes_to(Route::Shard(node)), period)
            .into_iter();
        let down = spans.filter_map(|(span, servers)| servers.is_empty().then_some(span));
        down.max_by_key(|span| span.end.since(span.start))
    }

    /// Returns a process that is not ready for another failover, with the reason as a predicate.
    pub fn unhealthy_process(&self) -> Option<(InstanceId, &'static str)> {
        let state = &self.state;
        let unhealthy_node = state.nodes().find_map(|(id, node)| {
            let is_primary = self.current_primary(id) == Some(id);
            let cluster = &node.membership;
            let is_known = state.sentinels.iter().all(|sentinel| {
                !sentinel.sdown_nodes.contains(&id) && (is_primary || sentinel.may_list(id))
            });

            let why = if !state.is_running(id) {
                "is not running"
            } else if !is_primary && node.is.link != LinkState::Up {
                "does not replicate from the primary"
            } else if cluster.health != ClusterHealth::Ok {
                "considers the cluster down"
            } else if !is_known || !cluster.flagged_by.is_empty() {
                "is considered down"
            } else {
                return None;
            };
            Some((InstanceId::Node(id), why))
        });

        let mut sentinels = state.plan.sentinels().zip(&state.sentinels);
        let stalled = sentinels.find(|(_, sentinel)| !sentinel.is_running || sentinel.is_in_tilt);
        unhealthy_node
            .or(stalled.map(|(id, _)| (InstanceId::Sentinel(id), "is down or in TILT mode")))
    }
}
