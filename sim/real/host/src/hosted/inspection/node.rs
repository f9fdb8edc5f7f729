//! The queries that the inspection sends to one node.

use rebound_sim::real::{Context, ServerError};
use rebound_sim::valkey::NodeId;

use crate::hosted::checks::keyspace::{KeyspaceSnapshot, Query, to_query};
use crate::hosted::cluster_ids::ClusterIds;
use crate::hosted::deployment::RealServerDeployment;
use crate::hosted::observe::status::{self, NodeStatus};
use crate::reply::Resp;

/// The result of a query. It is `None` if the node is dead or paused, or has no such answer.
pub(super) type Answer<T> = Result<Option<T>, ServerError>;

/// A node at the end of a run.
pub(super) struct InspectedNode<'a, 'c> {
    deployment: &'a mut RealServerDeployment,
    node: NodeId,
    context: &'a mut Context<'c>,
}

impl<'a, 'c> InspectedNode<'a, 'c> {
    pub(super) fn new(
        deployment: &'a mut RealServerDeployment,
        node: NodeId,
        context: &'a mut Context<'c>,
    ) -> Self {
        InspectedNode {
            deployment,
            node,
            context,
        }
    }

    pub(super) fn cluster_ids(&self) -> &ClusterIds {
        &self.deployment.servers.cluster_ids
    }

    pub(super) fn ask(&mut self, queries: &[Query]) -> Answer<Vec<Resp>> {
        self.deployment
            .ask(usize::from(self.node.0), queries, self.context)
    }

    pub(super) fn ask_for_text(&mut self, words: &[&str]) -> Answer<String> {
        let replies = self.ask(&[to_query(words)])?;
        Ok(replies.and_then(|mut replies| replies.pop()?.text()))
    }

    /// Returns the commands that read its data.
    pub(super) fn data_queries(&mut self) -> Vec<Query> {
        self.deployment.checks.comparisons.queries.clone()
    }

    /// Returns its status, unless it is loading.
    pub(super) fn read_status(&mut self) -> Answer<NodeStatus> {
        let queries = status::status_queries(&self.deployment.plan).iter();
        let Some(replies) = self.ask(&queries.map(|words| to_query(words)).collect::<Vec<_>>())?
        else {
            return Ok(None);
        };
        let text: String = replies.iter().filter_map(Resp::text).collect();
        let status = NodeStatus::parse(&self.deployment.plan, self.cluster_ids(), self.node, &text);
        Ok(status.filter(|status| !status.loading))
    }

    /// Returns its status and its data, if both are of the same replication offset.
    pub(super) fn read_data(&mut self) -> Answer<(NodeStatus, KeyspaceSnapshot)> {
        let queries = self.data_queries();
        let Some(keys) = self.ask(&queries)?.and_then(KeyspaceSnapshot::parse) else {
            return Ok(None);
        };
        let is_same =
            |status: &NodeStatus| keys.replid == status.replid && keys.offset == status.offset;
        Ok(self
            .read_status()?
            .filter(is_same)
            .map(|status| (status, keys)))
    }

    /// Returns its reply to `CLUSTER NODES` and its `nodes.conf`, unless it may have been unable to save.
    pub(super) fn read_node_tables(&mut self) -> Answer<(String, String)> {
        let reply = self.ask_for_text(&["CLUSTER", "NODES"])?;
        let servers = &self.deployment.servers;
        let index = usize::from(self.node.0);
        if servers[index].disk().has_refused_write {
            return Ok(None);
        }
        let file = std::fs::read_to_string(servers.directory_of(index).join("nodes.conf")).ok();
        Ok(reply.zip(file))
    }

    /// Returns whether a pause may be holding back a replica's stream.
    pub(super) fn may_hold_stream(&mut self) -> Result<bool, ServerError> {
        let line = self.ask_for_text(&["CLIENT", "LIST", "TYPE", "master"])?;
        Ok(!line.is_some_and(|line| is_unblocked_client(&line)))
    }
}

/// Returns whether a line of `CLIENT LIST` lacks the flag `b`, which a postponed client has too.
fn is_unblocked_client(line: &str) -> bool {
    let flags = line.split(' ').find_map(|word| word.strip_prefix("flags="));
    flags.is_some_and(|flags| !flags.contains('b'))
}
