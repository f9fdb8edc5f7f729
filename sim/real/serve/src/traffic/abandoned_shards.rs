//! Finds a program that has given up on a shard before its first request there.
//!
//! Such a shard has no outage, because no request shows that the program needs it. Libraries also
//! dial nodes that they never use, so the evidence is a message that begins with the refusals, and
//! that the program keeps printing long after the shard has returned.

use std::collections::BTreeSet;

use rebound_sim::scenario::Plan;
use rebound_sim::scenario::wire_evidence::{ClientStall, StallReason};
use rebound_sim::valkey::NodeId;

use super::commands::ClientCommands;
use super::outages::shard_of;
use super::resends::MAX_RESEND_DELAY;
use crate::observer::ObservedConnection;

/// Returns a stall for each program and each shard that it has abandoned.
pub(super) fn find(plan: &Plan, all: &ClientCommands) -> Vec<ClientStall> {
    let connections = all.facts.connections.iter();
    let failed: BTreeSet<(usize, NodeId)> = connections
        .filter(|connection| connection.failure.is_some())
        .filter_map(|connection| Some((connection.program?, plan.root_of(connection.node?))))
        .collect();

    let stalls = failed.into_iter();
    stalls
        .filter_map(|(program, shard)| stall_at(plan, all, program, shard))
        .collect()
}

fn stall_at(
    plan: &Plan,
    all: &ClientCommands,
    program: usize,
    shard: NodeId,
) -> Option<ClientStall> {
    let facts = &all.facts;
    let is_own = |connection: &ObservedConnection| connection.program == Some(program);
    let is_in_shard = |node| plan.root_of(node) == shard;

    let mut attempts = facts.attempts.iter();
    if attempts
        .any(|attempt| is_own(all.connection_of(attempt)) && shard_of(plan, attempt) == Some(shard))
    {
        return None;
    }

    // The last dials to the shard must all have failed.
    let dials = facts.connections.iter().rev();
    let failed: Vec<&ObservedConnection> = dials
        .filter(|dial| is_own(dial) && dial.node.is_some_and(is_in_shard))
        .take_while(|dial| dial.failure.is_some())
        .collect();
    let since = failed.last()?.opened_at;
    let last_dial = failed.first()?;

    let (returned_at, primary) = facts
        .servers
        .next_primary(last_dial.opened_at, is_in_shard)?;
    let overdue_at = returned_at + plan.checks.stuck_client.within;
    let onset = since..facts.end_of(last_dial) + MAX_RESEND_DELAY;
    if !facts.callers[program].keeps_printing(onset, overdue_at) {
        return None;
    }

    let mut commands = all.commands.iter();
    let stand_in =
        commands.find(|command| is_own(all.connection_of(facts.attempt(command.first))))?;
    let until = all.present_until(facts.attempt(stand_in.first));

    let description = format!(
        "The client could not connect to the shard of {} from {since} on. {} was up from \
         {returned_at} on, but the client never dialled that shard again, and kept printing a \
         message that had begun with those failures.",
        plan.quoted_node(shard),
        plan.quoted_node(primary),
    );
    let reason = StallReason::NoConnection;
    let mut stall = ClientStall::new(reason, all.identify(stand_in), [since, until], description);
    stall.is_stand_in = true;
    Some(stall)
}
