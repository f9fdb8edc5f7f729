//! Separates the parts of a broadcast, such as `FLUSHALL` at each primary of a cluster.

use std::collections::BTreeMap;

use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{HASH_SLOTS, HashSlot};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::observer::TrafficObserver;

/// The commands that act on the data of the node that receives them. Valkey's command table gives
/// them the tip `request_policy:all_shards`, or `all_nodes` or `special`.
const PER_SHARD_COMMANDS: [&str; 7] = [
    "dbsize", "flushall", "flushdb", "function", "keys", "scan", "script",
];

/// Ties each such request to the shard that it was sent to. No other shard can do its work, so the
/// same bytes there are another request, and never its resend.
pub(super) fn separate_parts(plan: &Plan, facts: &mut TrafficObserver) {
    let Some(cluster) = &plan.cluster else {
        return;
    };

    let mut first_slots = BTreeMap::new();
    for attempt in &mut facts.attempts {
        let Some(node) = facts.connections[attempt.connection as usize].node else {
            continue;
        };
        let request = || facts.texts.request(attempt.request);
        if attempt.slot.is_some() || !request().is_some_and(is_per_shard) {
            continue;
        }

        let shard = plan.root_of(node);
        attempt.fingerprint = xxh3_64_with_seed(&shard.0.to_le_bytes(), attempt.fingerprint);
        attempt.broadcast_slot = *first_slots.entry(shard).or_insert_with(|| {
            let mut slots = (0..HASH_SLOTS).map(HashSlot);
            slots.find(|slot| cluster.initial_owner(*slot) == Some(shard))
        });
    }
}

fn is_per_shard(request: &str) -> bool {
    let name = request.split(' ').next().unwrap_or_default();
    PER_SHARD_COMMANDS
        .iter()
        .any(|command| name.eq_ignore_ascii_case(command))
}
