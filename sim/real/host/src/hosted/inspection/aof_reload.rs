//! Tests at the end of a run that each append-only file holds its node's data.
//!
//! A node that restarts from a wrong file gives its replicas the same wrong data, so no comparison
//! between nodes can find a defect in writing, rewriting or truncating the file.

use rebound_formats::info;
use rebound_sim::real::{Context, Effect, ServerError};
use rebound_sim::results::Cause;
use rebound_sim::valkey::NodeId;

use super::node::{Answer, InspectedNode};
use crate::hosted::checks::keyspace::{KeyspaceSnapshot, to_query};
use crate::hosted::deployment::RealServerDeployment;
use crate::hosted::launch::config::reloads_aof;
use crate::reply::Resp;

/// The fields of `INFO persistence` of a node whose file is complete.
const COMPLETE_AOF: [(&str, &str); 6] = [
    ("loading", "0"),
    ("aof_enabled", "1"),
    ("aof_rewrite_in_progress", "0"),
    ("aof_rewrite_scheduled", "0"),
    ("aof_last_bgrewrite_status", "ok"),
    ("aof_last_write_status", "ok"),
];

/// Makes each node with an append-only file load it, and reports any change of its data.
pub(super) fn check(
    deployment: &mut RealServerDeployment,
    context: &mut Context<'_>,
) -> Result<(), ServerError> {
    if !reloads_aof(&deployment.plan) {
        return Ok(());
    }

    for index in 0..deployment.plan.nodes.len() {
        // Redis 6.2 writes relative expiry times to the file.
        if !deployment.checks.durability.has_judged_aof(index)
            || !deployment.servers[index].binary.is_at_least(7, 0)
        {
            continue;
        }

        let mut node = InspectedNode::new(deployment, NodeId(index as u16), context);
        let Some([before, after]) = reload(&mut node)? else {
            continue;
        };
        if let Some(found) = before.differences(&after, false).into_iter().next() {
            let subject = if found.is_key { "key " } else { "" };
            // In the comparison, the data before the reload have the place of the primary's.
            let [before, after] = [found.at_primary, found.at_replica]
                .map(|value| value.unwrap_or_else(|| "missing".to_owned()));
            let why = format!(
                "The append-only file of {} does not hold its data: {subject}{} was {before} \
                 in memory, and is {after} after DEBUG LOADAOF.",
                deployment.servers[index].quoted_name, found.key
            );
            (context.effects).push(Effect::DetailedViolation(
                Cause::DifferentAfterReload,
                why,
                found.details,
            ));
        }
    }
    Ok(())
}

/// Returns a node's data before and after it loads its file, if it has a complete one.
fn reload(node: &mut InspectedNode<'_, '_>) -> Answer<[KeyspaceSnapshot; 2]> {
    let text = node
        .ask_for_text(&["INFO", "persistence"])?
        .unwrap_or_default();
    let fields = info::fields(&text);
    if !(COMPLETE_AOF.iter()).all(|(name, value)| fields.get(name) == Some(value)) {
        return Ok(None);
    }

    // No key expires between commands that arrive together.
    let read = &node.data_queries();
    let queries = [read, &[to_query(&["DEBUG", "LOADAOF"])][..], read].concat();
    let count = read.len();
    let Some(mut before) = node.ask(&queries)? else {
        return Ok(None);
    };

    let after = before.split_off(count + 1);
    let has_loaded = matches!(before.pop(), Some(Resp::Simple(_)));
    if !has_loaded {
        return Ok(None);
    }
    let both = KeyspaceSnapshot::parse(before).zip(KeyspaceSnapshot::parse(after));
    Ok(both.map(Into::into))
}
