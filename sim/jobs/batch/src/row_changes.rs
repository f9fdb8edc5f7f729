//! The labels that `--since` gives the failures of a row of `test` or `drill`.

use rebound_sim::results::Harm;
use rebound_trial::growth::{HarmChangeStatus, RowHarmChange};
use rebound_trial::judge::ReasonKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::baseline::FindingBaselineStatus::{self, New, Ongoing, Regressed};

/// A kind of failure, with its status since earlier results.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FailureChange {
    /// The finding's `check`, or the name of a figure that has grown without a failure.
    pub check: String,
    /// The finding's `cause`.
    pub cause: String,
    /// The finding's `request_kind`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub request_kind: String,
    /// The status.
    pub status: FindingBaselineStatus,
}

impl FailureChange {
    /// Returns the change of a failure that has only a name.
    pub fn of_check(check: &str, status: FindingBaselineStatus) -> FailureChange {
        FailureChange {
            check: check.to_owned(),
            cause: String::new(),
            request_kind: String::new(),
            status,
        }
    }

    /// Returns whether the figure of `harm` says how bad this failure is.
    pub(crate) fn is_measured_by(&self, harm: Harm) -> bool {
        ReasonKind::named(&self.check).is_some_and(|kind| kind.is_measured_by(harm))
    }
}

/// Returns the status of a failure, given whether each earlier result has it, oldest first.
pub fn status_after(earlier: impl DoubleEndedIterator<Item = bool>) -> FindingBaselineStatus {
    match earlier.rev().position(|has_failure| has_failure) {
        None => New,
        Some(0) => Ongoing,
        Some(_) => Regressed,
    }
}

/// Returns whether any of `changes` has this status.
pub fn has_status(changes: &[RowHarmChange], status: HarmChangeStatus) -> bool {
    changes.iter().any(|change| change.status == status)
}

/// Labels the known failures whose harm has grown as regressed. A growth that belongs to no failure
/// gets an entry of its own, because a baseline vouches for each figure of its row.
pub fn mark_regressions(changes: &mut Vec<FailureChange>, harm_changes: &[RowHarmChange]) {
    for growth in harm_changes {
        if growth.status != HarmChangeStatus::Regressed {
            continue;
        }

        let harm = growth.change.harm;
        let mut has_failure = false;
        for change in changes.iter_mut() {
            if change.status <= Ongoing && change.is_measured_by(harm) {
                change.status = change.status.min(Regressed);
                has_failure = true;
            }
        }
        if !has_failure {
            changes.push(FailureChange::of_check(figure_name(harm), Regressed));
        }
    }
}

fn figure_name(harm: Harm) -> &'static str {
    match harm {
        Harm::LostData => ReasonKind::LOST_WRITE.name(),
        Harm::NoRecovery => ReasonKind::NoRecovery.name(),
        Harm::LongOutage => ReasonKind::Outage.name(),
        Harm::FailedCommands => "failed-calls",
        Harm::Bounces => "bounce",
        Harm::WrongData => "wrong-data",
        Harm::ServerDefect | Harm::Degradation | Harm::Unnoticed => "harm",
    }
}
