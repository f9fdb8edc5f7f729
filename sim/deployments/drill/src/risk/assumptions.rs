//! The assumptions on which the cause of a risk rests.

use rebound_import::variation::{AssumedSubject, Assumption};

use super::DrillRisk;
use crate::cause::{RestartSource, RiskCause};

/// Adds to the cause of `risk` the assumption that stands in for the fact behind it, if any.
pub(super) fn state_basis(risk: &mut DrillRisk, assumptions: &[Assumption]) {
    let Some(subject) = risk.cause.as_ref().and_then(deciding_fact) else {
        return;
    };

    let mut all = assumptions.iter();
    if let Some(assumed) = all.find(|assumption| assumption.subject == Some(subject)) {
        risk.why += &format!(" This rests on an assumption: {}", assumed.text);
    }
}

/// Returns the property of the deployment that the sentence of `cause` states as a fact.
fn deciding_fact(cause: &RiskCause) -> Option<AssumedSubject> {
    use RestartSource::{AppendOnlyFile, NoVolume, NothingSaved, Snapshot};

    match cause {
        RiskCause::Restart { source, .. } => match source {
            NothingSaved | Snapshot => Some(AssumedSubject::Persistence),
            // Only an input gives a server an AOF, or takes its volume away.
            AppendOnlyFile | NoVolume => None,
        },
        RiskCause::SharedHost => Some(AssumedSubject::Placement),
        RiskCause::NoReplica => Some(AssumedSubject::Replicas),
        RiskCause::ImpossibleQuorum { .. } => Some(AssumedSubject::Sentinels),
        RiskCause::Obstacle { is_of_client, .. } => is_of_client.then_some(AssumedSubject::Library),
        RiskCause::StalePrimary
        | RiskCause::TwoPrimaries
        | RiskCause::RivalPrimary
        | RiskCause::WritableReplica { .. }
        | RiskCause::Unreplicated
        | RiskCause::NewAddresses
        | RiskCause::DetachedSuccessor { .. }
        | RiskCause::RepeatedFailovers { .. }
        | RiskCause::NoAutomaticFailover
        | RiskCause::FewVoters { .. }
        | RiskCause::Bounce { .. }
        | RiskCause::Mistake { .. } => None,
    }
}
