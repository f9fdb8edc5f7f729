//! The problems of a run on request that belong to none of its failovers.

use rebound_engine::Time;
use rebound_scenario::results::{Cause, CheckId, Finding};

use super::ControlledRun;
use crate::judge::{SessionProblem, TrialReason};

/// Returns whether a finding means that the run did not simulate the user's deployment.
fn invalidates_run(finding: &Finding) -> bool {
    matches!(finding.check, CheckId::NotSimulated | CheckId::ServerCrash)
        || finding.cause == Cause::UnknownInput.name()
}

/// Returns whether a finding is about the command as a whole, so that its time names no failover.
pub(super) fn concerns_whole_run(finding: &Finding) -> bool {
    use CheckId::{BudgetExceeded, NotSimulated, ProgramFailed};

    let causes = [Cause::UnknownInput, Cause::NoCommands, Cause::Untouched];
    matches!(finding.check, NotSimulated | ProgramFailed | BudgetExceeded)
        || causes.iter().any(|cause| finding.cause == cause.name())
}

impl ControlledRun<'_> {
    pub(super) fn session_reasons(&self) -> Vec<TrialReason> {
        let findings = self.run.report.findings.iter();
        let doubts = findings
            .filter(|finding| invalidates_run(finding))
            .map(|finding| TrialReason::NotMeasured {
                check: finding.check,
                why: finding.why.clone(),
            });

        doubts
            .chain(self.failures().into_iter().map(TrialReason::Session))
            .chain(self.unfinished())
            .chain(self.omissions().into_iter().map(TrialReason::Session))
            .collect()
    }

    /// Returns whether the model has rejected a command that real servers have.
    pub fn lacks_command(&self) -> bool {
        self.run.report.count_findings(Cause::UnsimulatedCommand) > 0
    }

    fn failures(&self) -> Vec<SessionProblem> {
        let lacks_command = self.lacks_command();
        let mut problems = Vec::new();

        if let Some(message) = &self.log.failure {
            problems.push(SessionProblem::Failure {
                test: None,
                message: message.clone(),
                lacks_command,
            });
        }

        for test in &self.log.tests {
            let name = test.name.as_deref().unwrap_or("A test");

            // The rows of a test with failovers have its failure.
            if let Some(message) = &test.failure
                && test.failovers.is_empty()
            {
                problems.push(SessionProblem::Failure {
                    test: Some(name.to_owned()),
                    message: message.clone(),
                    lacks_command,
                });
            }

            if let Some(Err(why)) = &test.repair {
                problems.push(SessionProblem::NotRepaired {
                    test: name.to_owned(),
                    why: why.clone(),
                });
            }
        }

        problems
    }

    /// Returns the reason why the command did not end by itself.
    fn unfinished(&self) -> Option<TrialReason> {
        let report = &self.run.report;
        let limit = self.run.plan.program_deadline();

        if self.log.exited_at.unwrap_or(Time(report.virtual_ns)) >= limit {
            let test = self.log.tests.last().and_then(|test| test.name.clone());
            let problem = SessionProblem::StillRunning { test, limit };
            return Some(TrialReason::Session(problem));
        }

        if self.log.exited_at.is_some() && report.stopped.is_none() {
            return None;
        }

        let check = CheckId::BudgetExceeded;
        let why = match self.run.finding(check) {
            Some(finding) => finding.why.clone(),
            None => "The run was stopped.".to_owned(),
        };
        Some(TrialReason::NotMeasured { check, why })
    }

    /// Returns the requests that the command left out, or that were refused.
    fn omissions(&self) -> Vec<SessionProblem> {
        let mut problems = Vec::new();

        for refusal in &self.log.refusals {
            problems.push(SessionProblem::Refusal(refusal.clone()));
        }

        let mut tests = self.log.tests.iter();
        if tests.all(|test| test.failovers.is_empty() && test.unfired.is_none()) {
            problems.push(SessionProblem::NoFailover);
        }

        problems
    }
}
