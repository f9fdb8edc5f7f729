//! The risks that the files show without any run.

use itertools::Itertools;
use rebound_import::defect::{DefectKind, DeploymentDefect, FactOrigin};

use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Persistence;
use rebound_trial::fitness::{KnownSetting, UnfitValue};

use super::{DrillRisk, RiskKind};
use crate::cause::{RestartSource, RiskCause};

/// Returns the risk of a defect that no drill has shown.
pub(super) fn risk_of(defect: &DeploymentDefect, plan: &Plan) -> DrillRisk {
    let (kind, title) = match defect.kind {
        DefectKind::FailedOwner => (RiskKind::NoRecovery, "Slots belong to a failed node."),
        DefectKind::RefusedWrites => (RiskKind::NoRecovery, "A primary refuses all writes."),
        DefectKind::NoRoleCheck => (RiskKind::NoRecovery, "A proxy sends writes to replicas."),
        DefectKind::NoVolume => (
            RiskKind::OldDataLost,
            "A primary loses its data when it is replaced.",
        ),
        DefectKind::SharedFiles => (
            RiskKind::OldDataLost,
            "Servers overwrite each other's files.",
        ),
        DefectKind::NothingSaved => (
            RiskKind::OldDataLost,
            "A restart of the primary can erase all data.",
        ),
        DefectKind::UnsavedSetting if is_about_persistence(defect) => (
            RiskKind::OldDataLost,
            "A restart changes a server's persistence, and can erase data.",
        ),
        DefectKind::UnsavedSetting => (
            RiskKind::Misconfigured,
            "A restart changes a server's settings.",
        ),
        DefectKind::Access => (RiskKind::NoFailover, "One process lacks access to another."),
        DefectKind::NoReplica => (RiskKind::NoRecovery, "A primary has no replica."),
        DefectKind::NoCandidate => (RiskKind::NoRecovery, "No replica may take over."),
        DefectKind::NoMajority => (RiskKind::NoRecovery, "No failover can be elected."),
        DefectKind::MemoryLimit => (
            RiskKind::Misconfigured,
            "A server is killed when its data outgrows its container.",
        ),
        DefectKind::PinnedService => (
            RiskKind::NoRecovery,
            "A Service does not follow a failover.",
        ),
        DefectKind::UnnamedVolume => (
            RiskKind::OldDataLost,
            "`docker compose down` loses a primary's data.",
        ),
        DefectKind::UnfitSuccessor if is_about_persistence(defect) => (
            RiskKind::OldDataLost,
            "After a failover, a restart can erase data.",
        ),
        DefectKind::UnfitSuccessor => (
            RiskKind::Misconfigured,
            "A server is not fit for its role after a failover.",
        ),
    };

    // Without Sentinel or a cluster, a replica may never be meant to take over.
    let is_manual = plan.sentinel.is_none() && plan.cluster.is_none();
    let cause = RiskCause::Mistake {
        text: defect.text.clone(),
    };
    DrillRisk {
        defect: Some(defect.kind),
        is_rare: is_manual && defect.kind == DefectKind::UnfitSuccessor,
        ..DrillRisk::new(kind, Some(cause), title.to_owned(), describe(defect))
    }
}

fn is_about_persistence(defect: &DeploymentDefect) -> bool {
    matches!(defect.setting, Some("appendonly" | "save"))
}

/// Returns whether one failure, or one command of an operator, loses old data because of `defect`.
pub(crate) fn loses_old_data(defect: &DeploymentDefect, plan: &Plan) -> bool {
    let risk = risk_of(defect, plan);
    risk.kind == RiskKind::OldDataLost && !risk.is_rare
}

/// Returns whether the deployment is meant to fail over, and the files show that it cannot.
pub(crate) fn prevents_failover(defect: &DeploymentDefect, plan: &Plan) -> bool {
    use DefectKind::{Access, FailedOwner, NoCandidate, NoMajority, NoReplica, RefusedWrites};

    let is_assumed = |origin: &FactOrigin| matches!(origin, FactOrigin::Assumed(_));
    let is_read = defect.origins.is_empty() || !defect.origins.iter().all(is_assumed);
    let is_automatic = plan.sentinel.is_some() || plan.cluster.is_some();
    let is_grave = matches!(
        defect.kind,
        Access | FailedOwner | NoCandidate | NoMajority | NoReplica | RefusedWrites
    );
    is_grave && is_read && is_automatic && plan.platform.is_none()
}

/// Returns a defect's evidence and fix, with the places that show it and the assumptions behind it.
pub(super) fn describe(defect: &DeploymentDefect) -> String {
    let mut places = Vec::new();
    let mut assumed = Vec::new();
    for origin in defect.origins.iter().unique() {
        match origin {
            FactOrigin::Read(place) => places.push(place.as_str()),
            FactOrigin::Assumed(process) => assumed.push(process.as_str()),
        }
    }

    let mut text = defect.text.clone();
    if !places.is_empty() {
        text += &format!(" See {}.", places.join(", "));
    }
    if !assumed.is_empty() {
        text += &format!(
            " This rests on an assumption: no input has the settings of {}.",
            assumed.join(" and ")
        );
    }
    text
}

/// Returns whether a drill's `risk` has this defect as its cause, so that one risk stands for both.
pub(super) fn is_shown_by(defect: &DeploymentDefect, risk: &DrillRisk, plan: &Plan) -> bool {
    let Some(cause) = &risk.cause else {
        return false;
    };

    // The defects of these kinds are about the first primary.
    let is_of_successor = risk
        .primary
        .as_ref()
        .is_some_and(|primary| primary.is_successor);
    let restarts_from = |wanted| {
        !is_of_successor && matches!(cause, RiskCause::Restart { source, .. } if *source == wanted)
    };
    match defect.kind {
        DefectKind::NoVolume => {
            // A node whose volume has only `nodes.conf` is simulated as one without persistence.
            let keeps_only_identity = plan.nodes[0].config.persistence == Persistence::None;
            restarts_from(RestartSource::NoVolume)
                || (keeps_only_identity && restarts_from(RestartSource::NothingSaved))
        }
        DefectKind::NothingSaved => restarts_from(RestartSource::NothingSaved),
        DefectKind::UnsavedSetting => {
            let is_from_files = matches!(cause, RiskCause::Restart { source, .. } if *source != RestartSource::NoVolume);
            is_about_persistence(defect) && is_from_files && risk.defect.is_none()
        }
        DefectKind::NoReplica => *cause == RiskCause::NoReplica,
        DefectKind::NoMajority => matches!(
            cause,
            RiskCause::ImpossibleQuorum { .. } | RiskCause::FewVoters { .. }
        ),
        // Without Sentinel, that Service is the clients' only way to the primary.
        DefectKind::PinnedService => {
            let is_stale = matches!(
                cause,
                RiskCause::Obstacle {
                    is_of_client: true,
                    ..
                }
            );
            is_stale && risk.kind == RiskKind::NoRecovery && plan.sentinel.is_none()
        }
        DefectKind::NoCandidate => {
            let RiskCause::Obstacle { setting, .. } = cause else {
                return false;
            };
            let known = setting.as_deref().and_then(KnownSetting::find);
            matches!(
                known.and_then(KnownSetting::unfit),
                Some(UnfitValue::Barred(_))
            )
        }
        DefectKind::UnfitSuccessor => risk.primary.as_ref().is_some_and(|primary| {
            let mut settings = primary.settings.iter();
            primary.is_successor && settings.any(|name| Some(name.as_str()) == defect.setting)
        }),
        DefectKind::FailedOwner
        | DefectKind::RefusedWrites
        | DefectKind::NoRoleCheck
        | DefectKind::Access
        | DefectKind::MemoryLimit
        | DefectKind::SharedFiles
        | DefectKind::UnnamedVolume => false,
    }
}
