//! The symptoms of one harm of a drill.

use itertools::Itertools;
use rebound_advice::rule::HarmKind;
use rebound_advice::symptom::{HarmSymptoms, Symptom};
use rebound_batch::explain::ExplainedOutage;
use rebound_sim::results::{Cause, CheckId, Margin, Owner};
use rebound_sim::scenario::Plan;
use rebound_trial::observation::is_probe;

use super::AdviceTarget;
use crate::cause::RiskCause;

impl<'a> AdviceTarget<'a> {
    /// Returns the symptoms, without any harmed clients.
    pub(super) fn symptoms(self) -> HarmSymptoms {
        let mut symptoms = HarmSymptoms::default();
        if self.row.causes.repeated_failovers.is_some() {
            symptoms.add(Symptom::RepeatedFailovers);
        }

        let runs = self.row.evidence.iter();
        let is_due_to_repetition = matches!(
            self.row.causes.loss,
            Some(RiskCause::RepeatedFailovers { .. })
        );
        match self.kind {
            HarmKind::Outage => {
                symptoms.add(Symptom::Disruption);
                for outage in runs.filter_map(|run| run.outage.as_ref()) {
                    symptoms.add_outage(outage);
                }
            }
            // Only an end to those failovers is a cure.
            HarmKind::Loss if is_due_to_repetition => {}
            HarmKind::Loss => {
                let blames_restart = runs.flat_map(|run| &run.reasons).any(|reason| {
                    reason.check == CheckId::LostWrite.name()
                        && reason.cause == Cause::Restart.name()
                });
                symptoms.add_loss(blames_restart || self.harm.loses_old_data);
            }
        }
        symptoms
    }

    /// Returns the outage to which a client added the most, if that is a notable part of the harm.
    pub(super) fn outage_of_client(self) -> Option<&'a ExplainedOutage> {
        if self.kind != HarmKind::Outage {
            return None;
        }

        let runs = self.row.evidence.iter();
        runs.filter_map(|run| run.outage.as_ref())
            .filter(|outage| outage.owned_ns(Owner::Client) > Margin::OUTAGE_NOISE.0)
            .max_by_key(|outage| outage.owned_ns(Owner::Client))
    }
}

/// Returns the groups that stand for the deployment's clients. A row has only the worst figures of them
/// all, so each counts as harmed. A probe gets the library of its group.
pub(super) fn client_groups(plan: &Plan) -> Vec<usize> {
    let groups = plan.groups.iter();
    groups.positions(|group| !is_probe(&group.name)).collect()
}
