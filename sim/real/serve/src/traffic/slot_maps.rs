//! Finds the owner of a slot in each slot map that a process has received.

use rebound_engine::Time;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::wire_state::SlotMapAnswer;
use rebound_sim::valkey::{HashSlot, NodeId};

use crate::observer::{ObservedSlotMap, RequestAttempt, TrafficObserver};

/// Returns what each map of an attempt's process has said about the attempt's slot, in order.
pub(super) fn answers_for(
    plan: &Plan,
    facts: &TrafficObserver,
    attempt: &RequestAttempt,
) -> Vec<SlotMapAnswer> {
    let Some(slot) = attempt.shard_slot() else {
        return Vec::new();
    };
    let own = facts.connection(attempt.connection);

    let mut answers = Vec::new();
    for (request, map) in &facts.slot_maps {
        // A library may fetch the map on a connection of its own, so a map belongs to the process.
        let asking = facts.connection(facts.texts.connection_of(*request));
        let is_own = asking.program == own.program && asking.process == own.process;
        if is_own
            && map.received_at != Time::NEVER
            && let Some(answer) = answer(plan, facts, map, slot)
        {
            answers.push(answer);
        }
    }
    answers.sort_by_key(|answer| answer.received_at);
    answers
}

/// Returns `None` if the map lists a name that can lead to several nodes.
fn answer(
    plan: &Plan,
    facts: &TrafficObserver,
    map: &ObservedSlotMap,
    slot: HashSlot,
) -> Option<SlotMapAnswer> {
    let owner = match map.contents.owner(slot) {
        Some(address) => Some(plan.addresses.node(*address)?),
        None => None,
    };

    Some(SlotMapAnswer {
        received_at: map.received_at,
        command: map.command,
        owner,
        is_wrong: owner.is_none_or(|node| is_replaced(plan, facts, node, map.asked_at)),
        ip_addresses: map.contents.ip_addresses.clone(),
    })
}

/// Returns whether another node of the shard was promoted last, before `time`.
fn is_replaced(plan: &Plan, facts: &TrafficObserver, node: NodeId, time: Time) -> bool {
    let mut promotions = facts.servers.promotions.iter();
    let last =
        promotions.rfind(|(at, other)| *at < time && plan.shard_of(node) == plan.shard_of(*other));
    last.is_some_and(|(_, promoted)| *promoted != node)
}
