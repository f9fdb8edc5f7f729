//! The comparison of a deployment's drills with the earlier results of `--since`.

use itertools::Itertools;
use rebound_batch::baseline::FindingBaselineStatus::{self, Ongoing, Regressed, Resolved};
use rebound_batch::row_changes::{FailureChange, mark_regressions, status_after};
use rebound_batch::{Error, trials};
use rebound_import::defect::{DefectKind, DeploymentDefect};
use rebound_sim::harm_change::HarmChange;
use rebound_sim::results::{CheckId, Harm, Margin, Owner};
use rebound_sim::scenario::Plan;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::growth::{FURTHER_SEEDS, HarmChangeStatus, StoredHarm};
use rebound_trial::judge::{ReasonKind, TrialResult};
use schemars::JsonSchema;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use crate::cause::RiskCause;
use crate::outcome::DrillOutcome;
use crate::rehearsal::Rehearsal;
use crate::risk::{loses_old_data, prevents_failover};
use crate::settings::FIRST_SEED;

/// The parts of a report of `drill` with which a later one is compared.
#[derive(Deserialize)]
pub struct DrillBaseline {
    #[serde(default)]
    drills: Vec<DrillOutcome>,
    /// Missing in the output of `init`, and of a release up to `28c4946`.
    defects: Option<Vec<ReportedDefect>>,
    #[serde(default)]
    risks: Vec<StoredRisk>,
    /// The model version.
    #[serde(default)]
    pub model: String,
    scenario: StoredScenario,
}

/// The fields of a scenario that show its kind of deployment.
#[derive(Default, Deserialize)]
struct StoredScenario {
    cluster: Option<IgnoredAny>,
    sentinel: Option<IgnoredAny>,
    platform: Option<String>,
}

/// Names a kind of deployment. Names and addresses may change between two results of the same one.
fn kind_of_deployment(is_cluster: bool, has_sentinels: bool, platform: Option<&str>) -> String {
    let kind = if is_cluster {
        "a cluster"
    } else if has_sentinels {
        "a Sentinel deployment"
    } else {
        "standalone servers"
    };
    platform.map_or(kind.to_owned(), |platform| format!("{kind} on {platform}"))
}

/// The part of a risk that no row and no defect records.
#[derive(Deserialize)]
struct StoredRisk {
    #[serde(default)]
    is_without_fault: bool,
}

/// A defect that the files show without any run.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct ReportedDefect {
    /// Its kind.
    pub kind: DefectKind,
    /// The evidence and the fix.
    pub text: String,
    /// True if it can lose old data. It then fails the command unless it `is_accepted`.
    #[serde(default)]
    pub loses_old_data: bool,
    /// True if no failover can work with it. It then fails the command unless it `is_accepted`, or
    /// the baseline has it.
    #[serde(default)]
    pub prevents_failover: bool,
    /// True if `--accept` names it, or names its harm in each drill that shows it.
    #[serde(default)]
    pub is_accepted: bool,
    /// `ongoing` or `regressed`, compared with the latest result of `--since`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<FindingBaselineStatus>,
}

impl DrillBaseline {
    /// Returns the reason why it cannot be the baseline of the deployment of `plan`, as a clause.
    pub fn obstacle(&self, plan: &Plan) -> Option<String> {
        if self.defects.is_none() {
            return Some(
                "`rebound init` or an earlier release wrote it, so it has no record of harm"
                    .to_owned(),
            );
        }

        let unfinished = self
            .drills
            .iter()
            .filter(|row| row.figures.is_none() && row.result() == Some(TrialResult::NotTested));
        let names = unfinished.map(|row| row.failover.name()).join(", ");
        if !names.is_empty() {
            return Some(format!("it was interrupted, and lacks {names}"));
        }

        let StoredScenario {
            cluster,
            sentinel,
            platform,
        } = &self.scenario;
        let stored = kind_of_deployment(cluster.is_some(), sentinel.is_some(), platform.as_deref());
        let own_platform = plan.platform.map(<&str>::from);
        let own = kind_of_deployment(
            plan.cluster.is_some(),
            plan.sentinel.is_some(),
            own_platform,
        );
        (stored != own).then(|| format!("it is a result of {stored}, but the inputs show {own}"))
    }

    /// Returns whether it shows that the deployment worked without a fault.
    pub fn rules_out_standing_harm(&self) -> bool {
        !self.risks.iter().any(|risk| risk.is_without_fault)
    }

    /// Returns its row of the same drill, if that has run.
    fn row_like(&self, row: &DrillOutcome) -> Option<&DrillOutcome> {
        let mut rows = self.drills.iter();
        rows.find(|old| old.failover == row.failover && old.figures.is_some())
    }
}

/// Returns the `defects` of the files, each with its status since the `last` result.
pub fn label_defects(
    defects: &[DeploymentDefect],
    plan: &Plan,
    last: Option<&DrillBaseline>,
) -> Vec<ReportedDefect> {
    let mut reported = Vec::new();
    for defect in defects
        .iter()
        .unique_by(|defect| (defect.kind, &defect.text))
    {
        reported.push(ReportedDefect {
            kind: defect.kind,
            text: defect.text.clone(),
            loses_old_data: loses_old_data(defect, plan),
            prevents_failover: prevents_failover(defect, plan),
            is_accepted: false,
            status: None,
        });
    }
    let Some(known) = last.and_then(|last| last.defects.as_ref()) else {
        return reported;
    };

    // The text has the names of servers, which may change. So a known defect stands for any one of
    // its kind, after those whose text is the same.
    let mut unmatched = known.iter().collect_vec();
    for needs_same_text in [true, false] {
        for defect in reported.iter_mut().filter(|defect| defect.status.is_none()) {
            let is_match = |old: &&ReportedDefect| {
                old.kind == defect.kind && (old.text == defect.text || !needs_same_text)
            };
            if let Some(index) = unmatched.iter().position(is_match) {
                unmatched.remove(index);
                defect.status = Some(Ongoing);
            }
        }
    }

    for defect in &mut reported {
        defect.status.get_or_insert(Regressed);
    }
    reported
}

impl DrillOutcome {
    /// Labels its failures and its harm by comparing them with `earlier` results, oldest first. If a
    /// harm has grown, this runs further seeds.
    ///
    /// # Errors
    /// If those runs fail or are interrupted. The growth is then unconfirmed.
    pub fn compare_with(
        &mut self,
        earlier: &[DrillBaseline],
        rehearsal: &Rehearsal<'_>,
    ) -> Result<(), Error> {
        let earlier_rows = earlier
            .iter()
            .filter_map(|report| report.row_like(self))
            .collect_vec();

        let mut ended = Ok(());
        if let Some(last) = earlier_rows.last()
            && let Some(before) = &last.sample.worst()
            && let Some(now) = self.harm()
        {
            let stored = StoredHarm {
                has_other_traffic: false,
                worst: before,
                seeds: last.sample.by_seed().len() as u64,
            };
            let knows_library = rehearsal.possible_libraries(self.failover).is_empty();
            let has_server_bounce = [&**last, &*self].into_iter().any(|row| {
                matches!(
                    row.causes.bounce,
                    Some(RiskCause::Bounce {
                        owner: Owner::Servers,
                        ..
                    })
                )
            });
            let mut changes = stored.changes_in(now);
            changes.retain(|change| {
                is_of_deployment(change, before, now, knows_library, has_server_bounce)
            });

            let mut by_seed = Vec::new();
            if changes.iter().any(HarmChange::is_regression) {
                ended = self.with_further_seeds(rehearsal).map(|all| by_seed = all);
            }
            let weighed = changes
                .into_iter()
                .map(|change| stored.weigh(change, &by_seed));
            self.harm_changes = weighed.collect();
            self.confirm_proven_harm(last);
        }

        let has_answer = |last: &&DrillOutcome| last.whole_harm().is_some() || !last.is_open();
        self.lacks_baseline =
            self.figures.is_some() && !earlier_rows.last().is_some_and(has_answer);

        self.changes = self.changes_since(&earlier_rows);
        mark_regressions(&mut self.changes, &self.harm_changes);
        ended
    }

    /// Returns the figures of its own seeds and of further ones, or nothing if those cannot run.
    fn with_further_seeds(
        &self,
        rehearsal: &Rehearsal<'_>,
    ) -> Result<Vec<Option<FailoverFigures>>, Error> {
        let positions = rehearsal.positions(self.failover, &[]);
        if positions
            .iter()
            .any(|(_, trial)| trial.obstacle().is_some())
        {
            return Ok(Vec::new());
        }

        let mut by_seed = self.sample.by_seed().into_iter().map(Some).collect_vec();
        let first = FIRST_SEED + by_seed.len() as u64;
        for seed in first..first + FURTHER_SEEDS {
            let mut figures = Vec::new();
            for (_, trial) in &positions {
                rehearsal.settings.check_interrupt()?;
                figures.push(trials::measure(trial, seed)?.figures);
            }
            by_seed.push(FailoverFigures::worst_of(&figures));
        }
        Ok(by_seed)
    }

    /// Returns whether this earlier row has a failure, or one that includes it.
    fn knows(&self, failure: ReasonKind) -> bool {
        let includes = |known| {
            known == failure
                || (known == ReasonKind::OldDataLost && failure == ReasonKind::LOST_WRITE)
        };
        // A loss that noise has moved across its bound is not new. Its figure shows any real growth.
        if failure == ReasonKind::LOST_WRITE && self.unavoidable.loss {
            return true;
        }

        let accepted = self.reasons(TrialResult::Accepted);
        self.reasons(TrialResult::Failed)
            .chain(accepted)
            .any(includes)
    }

    /// One run proves a loss of old data or a bounce of the servers, so a new one is never chance.
    fn confirm_proven_harm(&mut self, last: &DrillOutcome) {
        let provable = [ReasonKind::OldDataLost, ReasonKind::Check(CheckId::Bounce)];
        let proven = self
            .reasons(TrialResult::Failed)
            .filter(|failure| provable.contains(failure) && !last.knows(*failure))
            .collect_vec();

        for growth in &mut self.harm_changes {
            let harm = growth.change.harm;
            if growth.status == HarmChangeStatus::Chance
                && proven.iter().any(|failure| failure.is_measured_by(harm))
            {
                growth.status = HarmChangeStatus::Regressed;
            }
        }
    }

    /// Returns whether too few seeds show the harm behind a failure, so that the baseline may have
    /// missed it by luck.
    fn is_by_chance(&self, failure: ReasonKind) -> bool {
        let behind = self.harm_changes.iter().filter(|growth| {
            growth.change.is_regression() && failure.is_measured_by(growth.change.harm)
        });
        let statuses = behind.map(|growth| growth.status).dedup().collect_vec();
        statuses == [HarmChangeStatus::Chance]
    }

    fn changes_since(&self, earlier: &[&DrillOutcome]) -> Vec<FailureChange> {
        let mut changes = Vec::new();
        for failure in self.reasons(TrialResult::Failed) {
            let status = status_after(earlier.iter().map(|row| row.knows(failure)));
            if status == Ongoing || !self.is_by_chance(failure) {
                changes.push(FailureChange::of_check(failure.name(), status));
            }
        }

        // A row without a firm answer does not show that a failure is gone.
        if let Some(last) = earlier.last()
            && self.figures.is_some()
            && !self.is_open()
        {
            for old in last
                .reasons(TrialResult::Failed)
                .filter(|old| !self.knows(*old))
            {
                changes.push(FailureChange::of_check(old.name(), Resolved));
            }
        }
        changes
    }
}

/// Returns false for a change that only the modelled clients or their load can have caused.
fn is_of_deployment(
    change: &HarmChange,
    before: &FailoverFigures,
    now: &FailoverFigures,
    knows_library: bool,
    has_server_bounce: bool,
) -> bool {
    match change.harm {
        // More clients lose more writes in the same time.
        Harm::LostData => match before.lost_span_ns.zip(now.lost_span_ns) {
            Some((before, now)) => {
                Margin::OUTAGE_OF_BUILDS.is_worse(before.max(now), before.min(now))
                    && (now > before) == change.is_regression()
            }
            None => true,
        },
        Harm::NoRecovery | Harm::LongOutage => true,
        Harm::WrongData => knows_library,
        Harm::Bounces => has_server_bounce || knows_library,
        // The table has no such figure.
        Harm::FailedCommands | Harm::ServerDefect | Harm::Degradation | Harm::Unnoticed => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn defects(all: &[(DefectKind, &str)]) -> Vec<DeploymentDefect> {
        let defect = |(kind, text): &(DefectKind, &str)| DeploymentDefect {
            kind: *kind,
            text: (*text).to_owned(),
            origins: Vec::new(),
            setting: None,
        };
        all.iter().map(defect).collect()
    }

    #[test]
    fn a_renamed_defect_is_known_but_a_further_one_is_not() {
        use DefectKind::{Access, NoVolume};

        let plan = rebound_sim::scenario::parse(r#"{"name": "a", "nodes": [{"name": "a"}]}"#, "a")
            .unwrap();
        let last = DrillBaseline {
            drills: Vec::new(),
            risks: Vec::new(),
            model: String::new(),
            scenario: StoredScenario::default(),
            defects: Some(label_defects(
                &defects(&[(Access, "a"), (NoVolume, "b")]),
                &plan,
                None,
            )),
        };
        let now = defects(&[(Access, "other"), (Access, "a"), (NoVolume, "renamed")]);

        let statuses = label_defects(&now, &plan, Some(&last))
            .into_iter()
            .map(|defect| defect.status);
        assert_eq!(
            statuses.collect_vec(),
            [Some(Regressed), Some(Ongoing), Some(Ongoing)]
        );
    }
}
