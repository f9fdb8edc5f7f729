//! The one decision whether a command passes.

use rebound_scenario::results::Verdict;

use super::TrialResult;
use crate::growth::HarmChangeStatus;

/// A reason why a command may not pass.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Objection {
    /// A loss of old data, or a defect that causes one. Only `--accept` removes this objection.
    OldDataLoss,
    /// A failure that the baseline lacks or had less of. Without a baseline, every failure is new.
    NewFailure,
    /// A failure that the baseline has too, or whose absence from it chance explains.
    KnownFailure,
    /// Something was not compared, finished or decided.
    Doubt,
}

/// The failures despite which the user wants a command to pass.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum Tolerance {
    #[default]
    None,
    /// Those that a baseline has.
    Known,
    /// All that have no baseline to be compared with.
    All,
}

impl Objection {
    /// Returns the objection to a failure, given whether the baseline has it.
    pub fn of_failure(is_known: bool) -> Objection {
        if is_known {
            Objection::KnownFailure
        } else {
            Objection::NewFailure
        }
    }

    /// Returns the objection to a result, given whether the baseline has its failure.
    pub fn of_result(result: TrialResult, is_known: bool) -> Option<Objection> {
        match result.verdict() {
            Verdict::Clean => None,
            Verdict::Inconclusive => Some(Objection::Doubt),
            Verdict::Flagged => Some(Objection::of_failure(is_known)),
        }
    }

    /// Returns the objection to a change of harm since the baseline.
    pub fn of_change(status: HarmChangeStatus) -> Option<Objection> {
        match status {
            HarmChangeStatus::Regressed => Some(Objection::NewFailure),
            HarmChangeStatus::Unconfirmed => Some(Objection::Doubt),
            HarmChangeStatus::Chance | HarmChangeStatus::Improved => None,
        }
    }

    /// Returns whether it makes the exit code 1.
    pub fn fails(self, tolerance: Tolerance) -> bool {
        match self {
            Objection::OldDataLoss => true,
            Objection::NewFailure => tolerance != Tolerance::All,
            Objection::KnownFailure => tolerance == Tolerance::None,
            Objection::Doubt => false,
        }
    }
}

/// Returns the verdict that gives a command its exit code. No tolerance excuses a doubt.
pub fn verdict(objections: impl IntoIterator<Item = Objection>, tolerance: Tolerance) -> Verdict {
    let mut verdict = Verdict::Clean;
    for objection in objections {
        if objection.fails(tolerance) {
            return Verdict::Flagged;
        }
        if objection == Objection::Doubt {
            verdict = Verdict::Inconclusive;
        }
    }
    verdict
}

#[cfg(test)]
mod tests {
    use super::Objection::{Doubt, KnownFailure, NewFailure, OldDataLoss};
    use super::Verdict::{Clean, Flagged, Inconclusive};
    use super::*;

    #[test]
    fn a_tolerance_excuses_neither_lost_old_data_nor_a_doubt() {
        for (objections, expected) in [
            (&[][..], [Clean, Clean, Clean]),
            (&[KnownFailure], [Flagged, Clean, Clean]),
            (&[KnownFailure, NewFailure], [Flagged, Flagged, Clean]),
            (
                &[Doubt, KnownFailure],
                [Flagged, Inconclusive, Inconclusive],
            ),
            (&[Doubt, OldDataLoss], [Flagged, Flagged, Flagged]),
        ] {
            let verdicts = [Tolerance::None, Tolerance::Known, Tolerance::All]
                .map(|tolerance| verdict(objections.iter().copied(), tolerance));
            assert_eq!(verdicts, expected, "{objections:?}");
        }
    }
}
