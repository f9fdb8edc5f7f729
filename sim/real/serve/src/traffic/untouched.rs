//! Finds a run whose programs stayed clear of everything that the scenario did.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use itertools::Itertools;
use rebound_engine::Time;
use rebound_sim::check::RawFinding;
use rebound_sim::results::Cause;
use rebound_sim::scenario::programs::OPERATOR;
use rebound_sim::scenario::{ActionTarget, Plan};
use rebound_sim::valkey::{Command, NodeId};

use super::commands::ClientCommands;
use super::outages::shard_of;
use crate::observer::RequestAttempt;

/// The parts of a cluster on which a scenario acts.
#[derive(Default)]
struct AffectedParts {
    slots: Vec<RangeInclusive<u16>>,
    /// Each shard by its first primary.
    shards: BTreeSet<NodeId>,
}

impl AffectedParts {
    /// Returns `None` if the scenario may affect any request.
    fn of(plan: &Plan) -> Option<AffectedParts> {
        // Outside a cluster there is one shard, and an operator program's actions are not planned.
        if plan.cluster.is_none() || plan.has_operator_program() {
            return None;
        }

        let mut parts = AffectedParts::default();
        for action in plan.actions() {
            if let Some(resharding) = action.resharding() {
                parts.slots.extend(
                    resharding
                        .slots
                        .iter()
                        .map(|range| range.first.0..=range.last.0),
                );
                continue;
            }
            let slots = action.commands().iter().map(|command| {
                if let Command::ClusterMigrateSlots(range, _) = command {
                    Some(range.first.0..=range.last.0)
                } else if let Command::ClusterSetSlot(slot, _) = command {
                    Some(slot.0..=slot.0)
                } else {
                    None
                }
            });
            match (slots.collect::<Option<Vec<_>>>(), action.target()) {
                (Some(slots), _) if !slots.is_empty() => parts.slots.extend(slots),
                (_, ActionTarget::Node(node)) => {
                    parts.shards.insert(plan.root_of(node));
                }
                (_, ActionTarget::Paths(paths)) => {
                    let hosts = plan.pairs(paths).into_iter().flat_map(<[_; 2]>::from);
                    parts
                        .shards
                        .extend(hosts.filter_map(|host| Some(plan.root_of(plan.node_at(host)?))));
                }
                _ => return None,
            }
        }

        let is_empty = parts.slots.is_empty() && parts.shards.is_empty();
        if is_empty { None } else { Some(parts) }
    }

    fn describe(&self, plan: &Plan) -> String {
        let slots = self
            .slots
            .iter()
            .map(|range| match (range.start(), range.end()) {
                (first, last) if first == last => format!("slot {first}"),
                (first, last) => format!("slots {first}-{last}"),
            });
        let shards = self
            .shards
            .iter()
            .map(|node| format!("the shard of {}", plan.quoted_node(*node)));
        slots.chain(shards).unique().join(", ")
    }
}

/// Returns a finding if no request of a program concerned what the steps and faults affected.
pub(super) fn find(plan: &Plan, all: &ClientCommands) -> Option<RawFinding> {
    let facts = &all.facts;
    let since = facts.servers.disturbed_at?;
    let parts = AffectedParts::of(plan);

    let is_of_client = |attempt: &&RequestAttempt| {
        all.connection_of(attempt)
            .program
            .is_some_and(|program| plan.program_name(program) != OPERATOR)
    };
    let mut attempts = facts.attempts.iter().filter(is_of_client).peekable();
    // `no-commands` reports a program that sent nothing at all.
    attempts.peek()?;

    let touches = |attempt: &RequestAttempt| {
        let connection = all.connection_of(attempt);
        let shard = shard_of(plan, attempt).or(connection.node.map(|node| plan.root_of(node)));
        let is_affected = parts.as_ref().is_none_or(|parts| {
            shard.is_some_and(|shard| parts.shards.contains(&shard))
                || attempt
                    .slot
                    .is_some_and(|slot| parts.slots.iter().any(|range| range.contains(&slot.0)))
        });
        // A fault can end a subscription long after the request.
        let until = if attempt.is_wait() {
            facts.end_of(connection)
        } else {
            attempt.ended
        };
        until >= since && is_affected
    };
    if attempts.any(touches) {
        return None;
    }

    let why = match parts {
        Some(parts) => format!(
            "No request of a program touched what the scenario affected from {since} on ({}), so the run tested nothing. Use keys there, or aim the steps at the program's keys.",
            parts.describe(plan)
        ),
        None => format!(
            "No program sent a request after the first fault or command, at {since}, so the run tested nothing. Keep the program busy for REBOUND_SECONDS."
        ),
    };
    Some(RawFinding::of_nodes(Cause::Untouched, Time::ZERO, why))
}
