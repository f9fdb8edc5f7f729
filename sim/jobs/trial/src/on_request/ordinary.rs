//! The runs whose result `--transparent` leaves to the command.

use super::{ControlledRun, RemarkSubject, RequestRemark};
use crate::judge::TrialResult;

impl ControlledRun<'_> {
    /// Returns whether the command ran only ordinary tests, given the remarks on the whole run.
    pub fn is_ordinary(&self, remarks: &[RequestRemark]) -> bool {
        // A test that ignores the refusal of a misspelled failover must not pass.
        if !self.log.refusals.is_empty() {
            return false;
        }

        let mut tests = self.log.tests.iter();
        let has_failover_test =
            tests.any(|test| !test.failovers.is_empty() || test.unfired.is_some());

        // The exit code would hide any other problem, such as a command that had to be stopped.
        let has_other_problem = remarks.iter().any(|remark| {
            let is_expected = matches!(
                remark.subject,
                Some(RemarkSubject::NoFailover | RemarkSubject::FailedCommand)
            );
            remark.result > TrialResult::Ok && !is_expected
        });

        !has_failover_test && !has_other_problem
    }
}
