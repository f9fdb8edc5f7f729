//! The faults that a remedy is known to worsen, as scenarios that test it.

use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::draft::{ClientGroupDraft, RunPhase, ScenarioDraft};
use rebound_sim::scenario::steps::{ActionSpec, StepSpec};
use rebound_trial::site::first_successor;

/// The most clients of each group. A light load shows a loss as well as a heavy one.
const MAX_WRITERS: u64 = 3;

/// A fault of the primary that needs no failover, and in which one loses writes. It displays as a
/// clause.
#[derive(Copy, Clone, Debug, PartialEq, Eq, strum::Display)]
pub(crate) enum AdverseFault {
    /// The drill `quick-restart`.
    #[strum(to_string = "the primary restarts after 1s")]
    QuickRestart,
    #[strum(to_string = "the primary stalls for 4s")]
    Stall,
}

impl AdverseFault {
    /// Returns the deployment of `plan` with only this fault, and with clients that only write.
    pub(crate) fn scenario(self, plan: &Plan) -> Option<Plan> {
        let primary = plan.root_of(first_successor(plan)?);
        let node = plan.nodes[usize::from(primary.0)].name.clone();
        let action = match self {
            Self::QuickRestart => ActionSpec::Crash {
                node,
                restart_after: Some(Duration::secs(1)),
            },
            Self::Stall => ActionSpec::Pause {
                node,
                lasts: Some(Duration::secs(4)),
            },
        };

        let mut draft = ScenarioDraft::of_runnable_fields(plan);
        draft.remove_faults_and_choices();
        draft.set_timeline(&[StepSpec {
            at: Some(Duration::secs(1)),
            action: Some(action),
            ..StepSpec::default()
        }]);
        draft.remove_phases();
        draft.set_phase(RunPhase::FaultsUntil, Duration::secs(6));
        draft.set_phase(RunPhase::LoadUntil, Duration::secs(20));

        if draft.client_groups().is_empty() {
            draft.set_client_groups(vec![ClientGroupDraft::new("writer")]);
        }
        draft.edit_client_groups(|group| {
            group.set_count(group.count().unwrap_or(1).min(MAX_WRITERS));
            group.set_arrival(Duration::ZERO);
            group.set_only_command("set");
            group.set_think_time(Duration::millis(50));
        });
        draft.validate(&plan.path).ok()
    }
}
