//! Collects the real nodes' final state for the correctness checks ([`rebound_sim::inspection`]).

mod aof_reload;
mod node;
mod own_state;
mod slots;

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_sim::inspection::ReplicaDataDiff;
use rebound_sim::real::{Context, Effect, FinalNodeState, ServerError};
use rebound_sim::results::Cause;
use rebound_sim::scenario::request::key;
use rebound_sim::valkey::{LinkState, NodeId, Role};

use self::node::InspectedNode;
use super::checks::keyspace::{KeyspaceSnapshot, Query, to_query};
use super::deployment::RealServerDeployment;
use super::observe::status::NodeStatus;
use crate::reply::Resp;

/// A node's data, with the status that it had when they were read.
struct NodeData {
    node: NodeId,
    status: NodeStatus,
    keys: KeyspaceSnapshot,
}

/// Returns each node's final state.
pub(super) fn run(
    deployment: &mut RealServerDeployment,
    context: &mut Context<'_>,
) -> Result<Vec<FinalNodeState>, ServerError> {
    let plan = Arc::clone(&deployment.plan);
    let mut finals = read_writes(deployment, context)?;

    // Read each node's slots and data, and check them against each other.
    let mut datasets = Vec::new();
    for (node, state) in (0..).map(NodeId).zip(&mut finals) {
        let mut inspected = InspectedNode::new(deployment, node, context);
        if plan.checks.inconsistent_slots.enabled && plan.cluster.is_some() {
            state.inspection.slots = slots::read(&mut inspected)?;
        }
        if let Some(view) = &mut state.inspection.slots
            && let Some((reply, file)) = inspected.read_node_tables()?
        {
            // With Raft, the table in the file is an older snapshot, which a log follows.
            if plan.uses_gossip() {
                view.judged_causes.push(Cause::UnsavedSlots);
                view.contradictions
                    .extend(own_state::compare_with_file(&plan, node, &reply, &file));
            }
            if !own_state::may_add_slots(&plan) {
                view.contradictions
                    .extend(own_state::find_slots_on_replica(&plan, node, &reply));
            }
        }

        let is_compared = plan.checks.diverged_replica.enabled;
        if (is_compared || state.inspection.slots.is_some())
            && let Some((status, keys)) = inspected.read_data()?
        {
            if let Some(miscount) = &keys.miscount {
                let why = format!("{} {miscount}.", plan.quoted_node(node));
                let violation = Effect::Violation(Cause::WrongKeyCount, why);
                context.effects.push(violation);
            }

            // Rebound does not see the commands of scripts.
            if let Some(view) = &mut state.inspection.slots
                && !deployment.servers.has_scripts()
                && !own_state::may_strand_keys(&plan, node)
            {
                view.judged_causes.push(Cause::StrayKeys);
                view.contradictions
                    .extend(own_state::find_stray_key(&plan, node, &status, &keys));
            }
            if is_compared && plan.nodes.len() > 1 {
                datasets.push(NodeData { node, status, keys });
            }
        }
    }

    // Compare each replica with its primary.
    for replica in &datasets {
        let difference = compare_with_primary(deployment, replica, &datasets, context)?;
        let index = usize::from(replica.node.0);
        let source = deployment.relay.links.replication_source(index);

        // A node that takes a new ID disconnects its replicas (`replicationUnsetPrimary`, 8.0.1).
        let primary = datasets.iter().find(|other| {
            replica.status.replication.link == LinkState::Up
                && Some(usize::from(other.node.0)) == source
                && other.status.online_replicas > 0
                && other.status.replid != replica.status.replid
        });
        finals[index].inspection.primary_with_other_id = primary.map(|primary| primary.node);
        finals[index].inspection.data = difference;
    }

    deployment.hand_over(&mut finals);
    // This comes last, because it replaces the nodes' data.
    aof_reload::check(deployment, context)?;
    deployment.report_unfinished_crashes(context);
    Ok(finals)
}

/// Returns the final states with the clients' writes that each node has.
fn read_writes(
    deployment: &mut RealServerDeployment,
    context: &mut Context<'_>,
) -> Result<Vec<FinalNodeState>, ServerError> {
    let plan = Arc::clone(&deployment.plan);
    let keys = deployment.checks.keys_to_read();

    // For each key, the answers of the primaries that serve it.
    let mut values: BTreeMap<u32, Vec<Resp>> = BTreeMap::new();
    let mut statuses = Vec::new();
    for index in 0..plan.nodes.len() {
        let observer = &deployment.observers[index];
        statuses.push(observer.status().map(|status| status.replication));
        let reads: Vec<Query> = if observer.is_primary() {
            keys.iter()
                .map(|number| to_query(&["GET", &key(*number, plan.cluster.as_ref())]))
                .collect()
        } else {
            Vec::new()
        };

        // The status gives the node's final place in its replication history.
        deployment.observers[index].mark_stale();
        // A paused server does not answer, and then nothing is known to be lost.
        let replies = deployment.ask(index, &reads, context)?.unwrap_or_default();
        for (key, reply) in keys.iter().zip(replies) {
            if !matches!(reply, Resp::Error(_)) {
                values.entry(*key).or_default().push(reply);
            }
        }
    }

    let nodes = (0..).map(NodeId).zip(statuses);
    let finals = nodes.map(|(node, status)| deployment.checks.final_state(node, status, &values));
    Ok(finals.collect())
}

/// Compares a linked replica with its primary among `datasets`. Returns `None` for any other node,
/// and for a replica that is behind through no fault of its own.
fn compare_with_primary(
    deployment: &mut RealServerDeployment,
    replica: &NodeData,
    datasets: &[NodeData],
    context: &mut Context<'_>,
) -> Result<Option<ReplicaDataDiff>, ServerError> {
    let NodeData { node, status, keys } = replica;
    let primary = datasets.iter().find(|other| {
        other.status.replication.role == Role::Primary
            && status.replication.link == LinkState::Up
            && other.status.replid == status.replid
    });
    let Some(primary) = primary else {
        return Ok(None);
    };

    let is_behind = primary.status.offset != status.offset;
    let compares_metadata = deployment.checks.comparisons.compares_metadata;
    let mut differences = primary.keys.differences(keys, compares_metadata);
    differences.retain(|found| found.is_key || !is_behind);
    let mut data = ReplicaDataDiff::new(primary.node, status.offset, differences);
    if is_behind {
        // The lag is the replica's fault if the stream has reached it and no pause holds that back.
        data.unapplied_since = deployment
            .relay
            .links
            .stream_arrived_beyond(usize::from(node.0), status.offset);
        if data.unapplied_since.is_none()
            || InspectedNode::new(deployment, *node, context).may_hold_stream()?
        {
            return Ok(None);
        }
    }
    Ok(Some(data))
}
