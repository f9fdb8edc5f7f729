//! Detection of steps that move only slots which no modelled client uses.

use rebound_client::ClientId;
use rebound_scenario::scenario::{Action, Plan, describe_slot_ranges};
use rebound_server::valkey::{HASH_SLOTS, HashSlot, RedirectLoopGuard, SlotRange};

use super::setup::client_specs;

/// Explains that the migrations of `plan` test nothing, if that is so.
pub(super) fn describe(plan: &Plan) -> Option<String> {
    let cluster = plan.cluster.as_ref()?;
    let mut required = plan.timeline.iter().filter(|step| !step.may_fail);
    if required.all(|step| step.action.moved_slots().is_empty()) || has_unplanned_keys(plan) {
        return None;
    }

    let mut moved: Vec<SlotRange> = plan
        .actions()
        .flat_map(|action| action.moved_slots())
        .collect();
    moved.sort_by_key(|range| (range.first, range.last));
    moved.dedup();
    let first_owner = cluster.initial_owner(moved.first()?.first);
    let (source, target) = match plan.reshardings().next() {
        Some(step) => (Some(step.source), Some(step.target)),
        None => (first_owner, None),
    };

    let mut is_moved = vec![false; usize::from(HASH_SLOTS)];
    for range in &moved {
        is_moved[usize::from(range.first.0)..=usize::from(range.last.0)].fill(true);
    }

    // The example should be a slot that the same steps could move, so not one that their target owns.
    let mut has_keys = false;
    let mut example: Option<(u32, HashSlot)> = None;
    let mut is_of_source = false;
    for key in used_keys(plan) {
        let slot = HashSlot::of_key(key, cluster.keys_per_tag);
        if is_moved[usize::from(slot.0)] {
            return None;
        }
        has_keys = true;

        let owner = cluster.initial_owner(slot);
        if !is_of_source && (target.is_none() || owner != target) {
            is_of_source = owner == source;
            if is_of_source || example.is_none() {
                example = Some((key, slot));
            }
        }
    }

    let unused = format!(
        "No client uses a key in {}, so the migration tested nothing.",
        describe_slot_ranges(&moved)
    );
    let Some((key, slot)) = example else {
        return has_keys.then_some(unused);
    };
    let owner = cluster.initial_owner(slot);
    let owner = owner.map_or(String::new(), |node| {
        format!(" of {}", plan.quoted_node(node))
    });
    Some(format!(
        "{unused} The key {} is in slot {}{owner}.",
        plan.names().key(key),
        slot.0
    ))
}

/// Returns whether real clients or raw commands use keys, which only the run shows.
fn has_unplanned_keys(plan: &Plan) -> bool {
    let is_raw = |action: &Action| matches!(action, Action::Send(..) | Action::Exercise(..));
    plan.modelled_clients() < plan.clients() || plan.actions().any(is_raw)
}

/// Returns the keys of all clients. The clients of a group share theirs, unless it has `own_keys`.
fn used_keys(plan: &Plan) -> impl Iterator<Item = u32> {
    let specs = client_specs(plan, RedirectLoopGuard::AsLibrary);
    plan.modelled_groups()
        .iter()
        .zip(specs)
        .flat_map(|(group, spec)| {
            let distinct = if group.workload.own_keys {
                group.count
            } else {
                group.count.min(1)
            };
            let clients = group.first_client..group.first_client + distinct;
            clients.flat_map(move |client| spec.routed_keys(ClientId(client)))
        })
}
