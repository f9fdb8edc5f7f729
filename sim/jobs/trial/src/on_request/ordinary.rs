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

        // With `--require-data`, each named test is meant to meet a failover.
        let has_failover_test = self.log.tests.iter().any(|test| {
            let has_asked = !test.failovers.is_empty() || test.unfired.is_some();
            has_asked || (self.requires_data && test.name.is_some())
        });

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
