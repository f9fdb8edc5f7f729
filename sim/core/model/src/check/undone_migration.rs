//! The `undone-migration` check: a node that missed a slot migration takes the slots back.

use super::event_kind::{EventKind, EventKinds};
use super::{Cause, Check, CheckState, Findings, RawFinding};
use crate::trace::Event;
use rebound_engine::Time;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{
    ClusterEvent, Command, MigrationStep, NodeId, ServerEvent, SetSlot, SlotRange,
};

/// A completed migration, as its target reported it.
#[derive(Copy, Clone, Debug)]
struct CompletedMigration {
    at: Time,
    node: NodeId,
    from: NodeId,
    slots: SlotRange,
}

#[derive(Default)]
pub(super) struct UndoneMigrationCheck {
    migrations: Vec<CompletedMigration>,
}

impl Check for UndoneMigrationCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Nodes]);

    fn applies_to(plan: &Plan) -> bool {
        plan.cluster.is_some() && plan.moves_slots()
    }

    #[cold]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        let Event::Node(node, ServerEvent::Cluster(what)) = *event else {
            return;
        };
        let ClusterEvent::SlotMigration { slots, peer, step } = what else {
            return;
        };

        let shards = state.primaries.shards();
        if step == MigrationStep::Succeeds {
            self.migrations.push(CompletedMigration {
                at: now,
                node,
                from: peer,
                slots,
            });
        } else if step == MigrationStep::Undone
            && !is_moved_by_hand(&state.plan, slots, peer)
            && let Some(migration) = self
                .migrations
                .iter()
                .rfind(|earlier| earlier.node == node && earlier.slots == slots)
        {
            let is_same_shard = shards.shard_of(migration.from) == shards.shard_of(peer);
            let cause = if is_same_shard {
                Cause::BackToSource
            } else {
                Cause::ToAnotherShard
            };
            findings.add(cause, || {
                let name = |node| state.plan.quoted_node(node);
                let why = format!(
                    "{} had taken slots {slots} from {} at {}, and lost them to {}, although no migration had moved them there.",
                    name(node),
                    name(migration.from),
                    migration.at,
                    name(peer),
                );
                RawFinding::of_nodes(cause, now, why).about_node(node)
            });
        }
    }
}

/// Returns whether the operator assigns one of `slots` to `to` with `CLUSTER SETSLOT`.
fn is_moved_by_hand(plan: &Plan, slots: SlotRange, to: NodeId) -> bool {
    let is_resharded = plan.reshardings().any(|resharding| {
        resharding.target == to && resharding.each_slot().any(|slot| slots.contains(slot))
    });
    is_resharded
        || plan.operators_commands().any(|command| {
            matches!(*command, Command::ClusterSetSlot(slot, SetSlot::Node(node))
            if node == to && slots.contains(slot))
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::testing::{happens, shards};
    use crate::check::{CheckId, Checks};
    use rebound_server::valkey::HashSlot;

    #[test]
    fn an_undone_migration_names_the_previous_owner() {
        let plan = shards(
            r#"[{"at": "1s", "do": {"command": {"node": "a", "run": ["CLUSTER MIGRATESLOTS SLOTSRANGE 0 9 NODE b"]}}}]"#,
        );
        let mut checks = Checks::new(&plan, |check| check == CheckId::UndoneMigration);
        let slots = SlotRange {
            first: HashSlot(0),
            last: HashSlot(9),
        };
        let step = |peer, step| ClusterEvent::SlotMigration {
            slots,
            peer: NodeId(peer),
            step,
        };
        let at = Time(1_000_000_000);
        checks.observe(at, &happens(1, step(0, MigrationStep::Succeeds)));
        checks.observe(at, &happens(0, step(1, MigrationStep::Succeeds)));
        assert_eq!(checks.take_findings(), []);
        checks.observe(at, &happens(1, step(3, MigrationStep::Undone)));
        let found = checks.take_findings();
        assert_eq!(found[0].cause, Cause::BackToSource);
        assert_eq!(
            found[0].why,
            "`b` had taken slots 0-9 from `a` at 1.000000s, and lost them to `a2`, although no migration had moved them there."
        );
    }
}
