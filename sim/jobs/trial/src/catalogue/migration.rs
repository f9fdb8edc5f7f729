//! The scripts of the failovers that move the request's slot.

use rebound_engine::Duration;
use rebound_scenario::scenario::AwaitedState::{Accepted, Primary};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::steps::{ActionSpec, PathOutageSpec, ReshardSpec, StepSpec};
use rebound_server::valkey::NodeId;

use super::{FailoverScript, OTHER_PRIMARY, ScriptOrMisfit};
use crate::site::{FailoverSite, RestartPolicy};
use crate::steps::{after, command, first, once, path, then};

/// The time for which requests are redirected with `ASK` before the slot changes its owner.
const HOLD: Duration = Duration::secs(3);

/// The time for which requests are redirected with `ASK` before the crash, and for which the
/// operator waits after the promotion.
const OPEN_SLOT_TIME: Duration = Duration::secs(1);

/// A hold that outlasts a trial, so that the slot is still open when the successor takes over.
const UNTIL_ABANDONED: Duration = Duration::secs(1_800);

/// Returns a primary of the cluster that has no slots, if there is one.
pub fn empty_primary(plan: &Plan) -> Option<NodeId> {
    let cluster = plan.cluster.as_ref()?;
    plan.buses().find(|node| {
        let has_slots = !cluster.slots[usize::from(node.0)].is_empty();
        plan.root_of(*node) == *node && !has_slots && !cluster.is_alone(*node)
    })
}

/// Moves the request's slot. A deployment may have slots without an owner, which only `resume` allows.
fn reshard(source: &str, target: &str, hold: Duration) -> ActionSpec {
    ActionSpec::Reshard(ReshardSpec {
        from: source.to_owned(),
        to: target.to_owned(),
        slots: vec!["request/slot".to_owned()],
        delay: None,
        hold: Some(hold),
        resume: true,
    })
}

/// Returns the steps that move the request's slot, and wait until that is done.
fn move_slot(source: &str, target: &str, hold: Duration) -> Vec<StepSpec> {
    vec![
        first(reshard(source, target, hold)),
        once(None, Accepted, None),
    ]
}

impl FailoverSite<'_> {
    pub(super) fn slot_migration(&self) -> FailoverScript {
        let description = "The request's slot moves to another shard, key by key.";
        FailoverScript::new(description, move_slot(self.primary, OTHER_PRIMARY, HOLD))
    }

    /// Returns the steps that undo a [slot migration](Self::slot_migration).
    pub(super) fn return_slot(&self) -> FailoverScript {
        let steps = move_slot(OTHER_PRIMARY, self.primary, Duration::ZERO);
        FailoverScript::new("The operator moves the slot back.", steps)
    }

    /// The target is in no slot map when a client gets its first `ASK`.
    pub(super) fn scale_out(&self) -> ScriptOrMisfit {
        let target = empty_primary(self.plan).ok_or("needs a primary without slots")?;
        let steps = move_slot(self.primary, self.plan.node_name(target), HOLD);
        let description = "The request's slot moves to a new primary, which has no slots yet.";
        Ok(FailoverScript::new(description, steps))
    }

    /// `redis-cli` 6.2 assigns a slot in this order (`clusterManagerMoveSlot`, Redis issue 7116).
    /// Until the target has it too, the two nodes redirect to each other.
    pub(super) fn source_first_migration(&self) -> FailoverScript {
        let assign = format!("CLUSTER SETSLOT request/slot NODE {OTHER_PRIMARY}");
        let hold = OPEN_SLOT_TIME.times(2);

        // Since Valkey 8.0, the target takes the slot once it hears that the source has given it up.
        let stall = ActionSpec::Clog(PathOutageSpec {
            both_ways: true,
            ..path(self.primary, &[OTHER_PRIMARY], OPEN_SLOT_TIME)
        });
        let steps = vec![
            first(reshard(self.primary, OTHER_PRIMARY, hold)),
            after(OPEN_SLOT_TIME, stall),
            then(command(self.primary, assign)),
        ];

        let description = "The request's slot moves to another shard. Its source gives it up 1 s \
                           before the target takes it, so the two redirect to each other.";
        FailoverScript::new(description, steps)
    }

    /// The source of a migration dies while the slot is open. The operator then repeats the
    /// migration from its successor.
    pub(super) fn crash_in_migration(&self) -> ScriptOrMisfit {
        let (successor, _) = self.successor()?;
        let mut steps = vec![first(reshard(self.primary, OTHER_PRIMARY, UNTIL_ABANDONED))];

        let mut crash = self.crash(RestartPolicy::Never).steps;
        crash[0].then = true;
        crash[0].after = Some(OPEN_SLOT_TIME);
        steps.extend(crash);
        steps.push(once(successor, Primary, None));

        let mut repetition = move_slot(successor, OTHER_PRIMARY, HOLD);
        repetition[0].then = true;
        repetition[0].after = Some(OPEN_SLOT_TIME);
        steps.extend(repetition);

        let description = "The primary crashes while the request's slot moves to another shard. \
                           The migration then continues from its successor.";
        Ok(FailoverScript::new(description, steps).moving_primary(true))
    }
}
