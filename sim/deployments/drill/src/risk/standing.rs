//! The risk of a harm that needs no fault, with the risks of the drills that it explains.

use itertools::Itertools;
use rebound_import::defect::{DefectKind, DeploymentDefect};
use schemars::JsonSchema;
use serde::Serialize;

use super::{DrillRisk, RiskKind, defects};
use crate::cause::RiskCause;
use crate::control::{StandingHarm, StandingSymptom};

/// A risk of some drills whose cause exists without their faults. It gets no fix of its own.
#[derive(Clone, Serialize, JsonSchema)]
pub struct ExplainedRisk {
    /// The harm.
    pub kind: RiskKind,
    /// The drills that show it.
    pub drills: Vec<String>,
    /// The harm, as a sentence.
    pub title: String,
}

impl From<DrillRisk> for ExplainedRisk {
    fn from(risk: DrillRisk) -> Self {
        ExplainedRisk {
            kind: risk.kind,
            drills: risk.drills,
            title: risk.title,
        }
    }
}

/// Replaces the `risks` that `harm` explains with one risk.
pub(super) fn gather(risks: &mut Vec<DrillRisk>, harm: &StandingHarm, all: &[DeploymentDefect]) {
    let explained = risks.extract_if(.., |risk| explains(harm, risk));
    let explained = explained.map(ExplainedRisk::from).collect_vec();

    let wanted = if harm.is_misrouted {
        DefectKind::NoRoleCheck
    } else {
        DefectKind::RefusedWrites
    };
    let defect = all.iter().find(|defect| defect.kind == wanted);

    let mut why = match (defect, &harm.cause) {
        (Some(defect), _) => defects::describe(defect),
        (
            None,
            Some(RiskCause::Obstacle {
                clause, setting, ..
            }),
        ) => match setting {
            Some(name) => format!("In a run without any fault, {clause} ({name})."),
            None => format!("In a run without any fault, {clause}."),
        },
        (None, Some(_) | None) => "A run without any fault shows it, but not its cause.".to_owned(),
    };
    let drills = explained.iter().flat_map(|risk| &risk.drills).unique();
    let drills = drills.cloned().collect_vec();
    if !drills.is_empty() {
        why += &format!(" It also explains the harm of {}.", drills.join(", "));
    }

    // One drill is enough to measure a fix. A defect has the fix in its own words, whereas a search
    // could find a client that only hides it.
    let measured = drills.into_iter().take(usize::from(defect.is_none()));

    let (kind, title) = match harm.symptom {
        StandingSymptom::LostWrites => (
            RiskKind::RecentWritesLost,
            "Even without a fault, acknowledged writes can be lost.",
        ),
        StandingSymptom::LastingOutage => (
            RiskKind::NoRecovery,
            "Even without a fault, clients are not served.",
        ),
        StandingSymptom::Refusals => (
            RiskKind::Misconfigured,
            "Even without a fault, servers refuse requests.",
        ),
    };
    risks.push(DrillRisk {
        defect: defect.map(|defect| defect.kind),
        drills: measured.collect(),
        is_without_fault: true,
        explains: explained,
        ..DrillRisk::new(kind, harm.cause.clone(), title.to_owned(), why)
    });
}

/// Returns whether the drills of `risk` would show its harm even without their faults.
fn explains(harm: &StandingHarm, risk: &DrillRisk) -> bool {
    if matches!(risk.cause, Some(RiskCause::RepeatedFailovers { .. })) {
        return harm.has_failover;
    }

    match harm.symptom {
        // The reasons for a missing failover are in the topology, and would outlast the fix.
        StandingSymptom::LastingOutage => {
            let is_outage = matches!(risk.kind, RiskKind::NoRecovery | RiskKind::LongOutage);
            is_outage && matches!(risk.cause, Some(RiskCause::Obstacle { .. }) | None)
        }
        StandingSymptom::LostWrites => {
            matches!(
                risk.cause,
                Some(RiskCause::WritableReplica { .. } | RiskCause::StalePrimary)
            )
        }
        // The clients got past these, so they account for no long outage.
        StandingSymptom::Refusals => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lasting_outage_explains_neither_a_loss_nor_a_missing_replica() {
        let risk = |kind, cause| DrillRisk::new(kind, cause, String::new(), String::new());
        let mut risks = vec![
            risk(RiskKind::NoRecovery, None),
            risk(RiskKind::NoRecovery, Some(RiskCause::NoReplica)),
            risk(RiskKind::RecentWritesLost, Some(RiskCause::TwoPrimaries)),
        ];
        let harm = StandingHarm {
            symptom: StandingSymptom::LastingOutage,
            has_failover: false,
            is_misrouted: false,
            cause: None,
        };

        gather(&mut risks, &harm, &[]);
        let explained = risks.iter().map(|risk| risk.explains.len());
        assert_eq!(explained.collect_vec(), [0, 0, 1]);
        assert_eq!(risks[0].cause, Some(RiskCause::NoReplica));
    }
}
