//! The risks that the files show without any run.

use rebound_batch::explain::ClientRemedy;
use rebound_import::defect::{DefectKind, DeploymentDefect};

use super::{DrillRisk, RiskKind};
use crate::cause::{RestartSource, RiskCause};

/// Returns the risk of a defect that no drill has shown.
pub(super) fn risk_of(defect: &DeploymentDefect) -> DrillRisk {
    let (kind, title) = match defect.kind {
        DefectKind::FailedOwner => (RiskKind::NoRecovery, "Slots belong to a failed node."),
        DefectKind::RefusedWrites => (RiskKind::NoRecovery, "A primary refuses all writes."),
        DefectKind::NoVolume => (
            RiskKind::OldDataLost,
            "A primary loses its data when it is replaced.",
        ),
        DefectKind::NothingSaved => (
            RiskKind::OldDataLost,
            "A restart of the primary can erase all data.",
        ),
        DefectKind::Access => (RiskKind::NoFailover, "One process lacks access to another."),
        DefectKind::NoReplica => (RiskKind::NoRecovery, "A primary has no replica."),
        DefectKind::NoCandidate => (RiskKind::NoRecovery, "No replica may take over."),
        DefectKind::NoMajority => (RiskKind::NoRecovery, "No failover can be elected."),
        DefectKind::PinnedService => (
            RiskKind::NoRecovery,
            "A Service does not follow a failover.",
        ),
        DefectKind::UnnamedVolume => (
            RiskKind::OldDataLost,
            "`docker compose down` loses a primary's data.",
        ),
    };

    DrillRisk {
        kind,
        cause: Some(RiskCause::Mistake {
            text: defect.text.clone(),
        }),
        defect: Some(defect.kind),
        drills: Vec::new(),
        title: title.to_owned(),
        why: defect.text.clone(),
        fix: None,
    }
}

/// Returns whether a drill's `cause` is this defect, so that one risk stands for both.
pub(super) fn is_shown_by(defect: DefectKind, cause: &RiskCause) -> bool {
    let restarts_from =
        |wanted| matches!(cause, RiskCause::Restart { source, .. } if *source == wanted);
    match defect {
        DefectKind::NoVolume => restarts_from(RestartSource::NoVolume),
        DefectKind::NothingSaved => restarts_from(RestartSource::NothingSaved),
        DefectKind::NoReplica => *cause == RiskCause::NoReplica,
        DefectKind::NoMajority => matches!(
            cause,
            RiskCause::ImpossibleQuorum { .. } | RiskCause::FewVoters { .. }
        ),
        DefectKind::PinnedService => matches!(
            cause,
            RiskCause::Obstacle {
                client_remedy: Some(ClientRemedy::FindPrimary),
                ..
            }
        ),
        DefectKind::FailedOwner
        | DefectKind::RefusedWrites
        | DefectKind::Access
        | DefectKind::NoCandidate
        | DefectKind::UnnamedVolume => false,
    }
}
