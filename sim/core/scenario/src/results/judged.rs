//! The extent to which a check has judged a run or a sweep, which says what a count of zero means.

use super::{Cause, Causes, CheckId, RealServersReport, RunReport, SweepReport};

/// The part of a run or a sweep in which a check would have found a violation.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum JudgedExtent {
    /// The check was off, or could not work.
    Nothing,
    /// A run stopped early, or Rebound did not understand a program or a part of the deployment.
    Part,
    /// A count of zero means that there was none.
    Whole,
}

impl JudgedExtent {
    /// Returns the extent to which `check` has judged a run.
    pub fn of_run(check: CheckId, run: &RunReport) -> JudgedExtent {
        let real = run.real_servers.as_ref();
        Self::of(
            check,
            &run.checks_off,
            &run.causes,
            real,
            run.stopped.is_some(),
        )
    }

    /// Returns the extent to which `check` has judged the runs of a sweep.
    pub fn of_sweep(check: CheckId, sweep: &SweepReport) -> JudgedExtent {
        let real = sweep.real_servers.as_ref();
        Self::of(
            check,
            &sweep.checks_off,
            &sweep.causes,
            real,
            sweep.stopped.is_some(),
        )
    }

    fn of<T>(
        check: CheckId,
        checks_off: &[CheckId],
        causes: &Causes<T>,
        real: Option<&RealServersReport>,
        has_stopped: bool,
    ) -> JudgedExtent {
        let has_cause = |cause: Cause| {
            let of_check = causes.get(cause.check().name());
            of_check.is_some_and(|of_check| of_check.contains_key(cause.name()))
        };
        let gaps = [Cause::NoCommands, Cause::UnknownInput, Cause::MissingDefect];
        // A run counts duplicates even if their check is off.
        if (check != CheckId::DuplicateWrite && checks_off.contains(&check))
            || causes.contains_key(CheckId::NotSimulated.name())
            || real.is_some_and(|real| real.not_judged.contains(&check))
        {
            JudgedExtent::Nothing
        } else if has_stopped || gaps.into_iter().any(has_cause) {
            JudgedExtent::Part
        } else {
            JudgedExtent::Whole
        }
    }

    /// Returns `count`, unless it is a zero that the check could not establish.
    pub fn known(self, count: u64) -> Option<u64> {
        (count > 0 || self == JudgedExtent::Whole).then_some(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_cause_that_can_hide_a_lost_write_makes_zero_unknown() {
        for (cause, expected) in [
            (Cause::Untouched, Some(0)),
            (Cause::IdenticalRequests, Some(0)),
            (Cause::NoCommands, None),
            (Cause::UnknownInput, None),
            (Cause::MissingDefect, None),
        ] {
            let counts = [(cause.name().to_owned(), 1)].into();
            let causes = [(cause.check().name().to_owned(), counts)].into();
            let extent = JudgedExtent::of(CheckId::LostWrite, &[], &causes, None, false);
            assert_eq!((extent.known(0), extent.known(2)), (expected, Some(2)));
        }
    }
}
