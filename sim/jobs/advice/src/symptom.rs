//! The typed causes of one harm, by which the table's rows are selected.

use std::cmp::Reverse;

use rebound_diagnosis::report::{
    ClientRemedy, ExplainedOutage, GoverningSetting, OutagePhaseCause,
};
use rebound_engine::{CompactSort, Duration};
use rebound_sim::results::{Cause, CheckId, Finding, FindingDetail};
use rebound_sim::valkey::ErrorKind;

/// Whatever aborts an attempt, Sentinel waits for twice its `failover-timeout` before the next. A
/// longer wait than this is therefore worth a shorter timeout.
const SLOW_ELECTION: Duration = Duration::secs(40);

/// Something that went wrong in a run.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Symptom {
    /// The cause of a finding that reports the harm, or that can be behind it.
    Finding(Cause),
    /// Such a finding shows two primaries, or Sentinels that name the wrong one.
    RivalPrimaries,
    /// A command of a transaction was redirected.
    RedirectInMulti,
    /// A write took effect twice.
    RepeatedWrite,
    /// This setting decided a finding, or a fifth of the outage or more.
    GovernedBy(GoverningSetting),
    /// A client prolonged the outage, and the diagnosis names this change to it.
    ClientNeeds(ClientRemedy),
    /// Writes were lost, in either of the next two ways.
    Loss,
    /// A node restarted without some writes.
    LossInRestart,
    /// The writes of a former primary were discarded, or are at risk.
    LossInFailover,
    /// One fault led to several failovers.
    RepeatedFailovers,

    // The rest are [hints](Self::is_hint).
    /// Any harm but a loss in a restart, which no client or failover has a part in.
    Disruption,
    Outage,
    /// The servers had no primary for some time.
    NoPrimary,
    /// They had none for over `SLOW_ELECTION`, for one reason.
    SlowElection,
    FullResync,
    /// A primary refused writes for want of replicas.
    FewReplicas,
    /// A node answered `CLUSTERDOWN`.
    ClusterDown,
    /// Commands bounced, or failed with a redirect.
    Redirects,
}

impl Symptom {
    /// Returns whether it fits many causes, so that only runs can speak for a remedy that it selects.
    fn is_hint(self) -> bool {
        matches!(
            self,
            Symptom::Disruption
                | Symptom::Outage
                | Symptom::NoPrimary
                | Symptom::SlowElection
                | Symptom::FullResync
                | Symptom::FewReplicas
                | Symptom::ClusterDown
                | Symptom::Redirects
        )
    }
}

/// The symptoms of one harm, and the clients that suffered it.
#[derive(Clone, Debug, Default)]
pub struct HarmSymptoms {
    /// The most important first.
    found: Vec<Symptom>,
    /// The indices of the harmed groups. No change is tried for any other clients.
    pub harmed_groups: Vec<usize>,
    /// The longest time for which one command was redirected.
    pub longest_bounce: Duration,
}

impl HarmSymptoms {
    pub fn has(&self, symptom: Symptom) -> bool {
        self.found.contains(&symptom)
    }

    /// Returns the rank of the most important diagnosed symptom among `causes`. Hints have none.
    pub(crate) fn rank_of(&self, causes: &[Symptom]) -> Option<usize> {
        let mut found = self.found.iter();
        found.position(|symptom| !symptom.is_hint() && causes.contains(symptom))
    }

    pub fn add(&mut self, symptom: Symptom) {
        if !self.has(symptom) {
            self.found.push(symptom);
        }
    }

    pub fn add_loss(&mut self, is_in_restart: bool) {
        self.add(Symptom::Loss);
        if is_in_restart {
            self.add(Symptom::LossInRestart);
        } else {
            self.add(Symptom::LossInFailover);
            self.add(Symptom::Disruption);
        }
    }

    /// Adds a finding. A stall or a refusal that has decided it comes before its cause, which then
    /// only describes the effect.
    pub(crate) fn add_finding(&mut self, finding: &Finding) {
        use Cause::{
            DifferentPrimaries, NoneWritten, NotAPrimary, OneWritten, SeveralWritten, TwoHistories,
        };
        let Some(data) = &finding.data else {
            return;
        };

        for detail in &data.details {
            if *detail == FindingDetail::StalledFailover {
                self.add(Symptom::GovernedBy(GoverningSetting::FailoverPauseLimit));
            } else if matches!(detail, FindingDetail::Refusal(_, ErrorKind::MaxClients)) {
                self.add(Symptom::GovernedBy(GoverningSetting::Maxclients));
            } else if *detail == FindingDetail::RedirectInMulti {
                self.add(Symptom::RedirectInMulti);
            }
        }

        self.add(Symptom::Finding(data.cause));
        if matches!(
            data.cause,
            TwoHistories
                | SeveralWritten
                | OneWritten
                | NoneWritten
                | NotAPrimary
                | DifferentPrimaries
        ) {
            self.add(Symptom::RivalPrimaries);
        }
        if finding.check == CheckId::DuplicateWrite {
            self.add(Symptom::RepeatedWrite);
        }
    }

    /// Adds an outage, and the causes of the phases that take a fifth of it or more, the longest first.
    pub fn add_outage(&mut self, outage: &ExplainedOutage) {
        self.add(Symptom::Outage);
        let mut phases = outage.totals();
        phases.compact_sort_by_key(|(_, nanos, _)| Reverse(*nanos));

        for (phase, nanos, _) in phases {
            if phase.cause == OutagePhaseCause::NoPrimary {
                self.add(Symptom::NoPrimary);
                if Duration(nanos) > SLOW_ELECTION {
                    self.add(Symptom::SlowElection);
                }
            }
            if nanos < outage.length_ns() / 5 {
                continue;
            }

            if let Some(setting) = phase.governing_setting() {
                self.add(Symptom::GovernedBy(setting));
                if setting == GoverningSetting::MinReplicasToWrite {
                    self.add(Symptom::FewReplicas);
                }
            }

            // A client's wait can begin while the servers are down. Only its later part has a remedy.
            for part in outage.phases.iter().rev() {
                if part.obstacle == phase.obstacle
                    && let Some(remedy) = part.remedy
                {
                    self.add(Symptom::ClientNeeds(remedy));
                }
            }
        }
    }
}
