//! The symptoms of a harm in one run.

use rebound_diagnosis::report::ExplainedOutage;
use rebound_sim::results::{Cause, CheckId, Finding, Harm, RunHarm, RunReport};
use rebound_sim::scenario::Plan;

use super::harm::{TargetHarm, longest_bounce};
use crate::symptom::{HarmSymptoms, Symptom};

/// The checks of roles, elections and slots. Their findings can be behind a loss as well as an outage.
const ROLE_CHECKS: [CheckId; 8] = [
    CheckId::TwoPrimaries,
    CheckId::NoPrimary,
    CheckId::SentinelDisagreement,
    CheckId::FalseQuorum,
    CheckId::UnvotedElection,
    CheckId::TwoInOneEpoch,
    CheckId::InconsistentSlots,
    CheckId::UndoneMigration,
];

/// The further checks whose findings can be behind an outage.
const SERVICE_CHECKS: [CheckId; 4] = [
    CheckId::Bounce,
    CheckId::ErrorSurfaced,
    CheckId::StuckClient,
    CheckId::OrphanedReplica,
];

/// A run that had a harm.
pub(super) struct DiagnosedRun<'a> {
    pub plan: &'a Plan,
    pub report: &'a RunReport,
    pub record: &'a RunHarm,
    /// Its outages, the longest first.
    pub outages: &'a [ExplainedOutage],
    pub harm: TargetHarm,
}

impl DiagnosedRun<'_> {
    pub(crate) fn symptoms(&self) -> HarmSymptoms {
        let mut symptoms = HarmSymptoms::default();
        symptoms.harmed_groups = self.harmed_groups();
        symptoms.longest_bounce = longest_bounce(self.report);

        for finding in self.report.worst_first() {
            if self.can_be_behind_harm(finding) {
                symptoms.add_finding(finding);
            }
        }

        if self.harm.is(Harm::LostData) {
            self.add_losses(&mut symptoms);
        } else {
            self.add_disruption(&mut symptoms);
        }
        symptoms
    }

    /// A bounce has its own causes, so no other finding counts for it.
    fn can_be_behind_harm(&self, finding: &Finding) -> bool {
        let is_own = self.harm.is_reported_by(finding.check);
        let upsets_roles = ROLE_CHECKS.contains(&finding.check) && !self.harm.is(Harm::Bounces);
        let denies_service = SERVICE_CHECKS.contains(&finding.check) && self.harm.follows_outages();
        is_own || upsets_roles || denies_service
    }

    fn add_losses(&self, symptoms: &mut HarmSymptoms) {
        let Some(causes) = self.report.causes.get(CheckId::LostWrite.name()) else {
            // Writes that only a replaced primary has are lost as soon as it resyncs.
            symptoms.add_loss(false);
            return;
        };
        for cause in causes.keys() {
            symptoms.add_loss(cause == Cause::Restart.name());
        }
    }

    fn add_disruption(&self, symptoms: &mut HarmSymptoms) {
        let has_error = |code| self.report.errors.contains_key(code);
        let follows_outages = self.harm.follows_outages();

        if follows_outages && let Some(outage) = self.groups_outage(&symptoms.harmed_groups) {
            symptoms.add_outage(outage);
        }

        let has_full_resync = self.report.resyncs.values().any(|node| node.full() > 0);
        let is_redirected =
            self.harm.is(Harm::Bounces) || (follows_outages && has_error("REDIRECT"));
        for (hint, is_present) in [
            (Symptom::Disruption, true),
            (Symptom::Outage, self.record.outage_ns > 0),
            (Symptom::FullResync, has_full_resync),
            (Symptom::FewReplicas, has_error("NOREPLICAS")),
            (Symptom::ClusterDown, has_error("CLUSTERDOWN")),
            (Symptom::Redirects, is_redirected),
        ] {
            if is_present {
                symptoms.add(hint);
            }
        }
    }

    /// Returns the longest outage of one of the `groups`.
    fn groups_outage(&self, groups: &[usize]) -> Option<&ExplainedOutage> {
        self.outages.iter().find(|outage| {
            let mut names = groups.iter().map(|index| &self.plan.groups[*index].name);
            names.any(|name| *name == outage.group)
        })
    }

    /// Returns the groups that suffered the harm. Some harms have no known victim, such as writes at
    /// risk and a finding about the servers, and so any group may have suffered them.
    fn harmed_groups(&self) -> Vec<usize> {
        let all = 0..self.plan.groups.len();
        let harmed: Vec<usize> = all.clone().filter(|index| self.harms(*index)).collect();
        if harmed.is_empty() {
            all.collect()
        } else {
            harmed
        }
    }

    fn harms(&self, group: usize) -> bool {
        let record = self.record.groups.get(group).copied().unwrap_or_default();
        let results = self.report.groups.get(group);

        match self.harm.kind() {
            Some(Harm::LostData) => record.lost_writes > 0,
            Some(Harm::NoRecovery) => !record.has_recovered(),
            Some(Harm::FailedCommands) => results.is_some_and(|group| group.commands.failed > 0),
            Some(Harm::LongOutage) => {
                record.outage_ns.into_iter().max() > Some(self.harm.tolerated)
            }
            Some(Harm::Bounces) => record.bounced_clients > 0,
            // A report keeps only the first findings of a check, so it cannot clear a group of these.
            Some(Harm::WrongData | Harm::ServerDefect | Harm::Degradation | Harm::Unnoticed)
            | None => false,
        }
    }
}
