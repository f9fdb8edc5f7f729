//! The judge, which turns the facts of one failover into its result.
//!
//! ```text
//! TrialFacts ─► rules ─► TrialReason ─► policy ─► TrialResult ─► Objection ─► verdict
//!                             └───────► words                       ▲
//!                                        findings of runs and kept seeds
//! ```
//!
//! - Each function in `rules` reads the [facts](TrialFacts), and returns the reasons why the trial is
//!   not "ok". No rule sees what another has returned.
//! - `TrialPolicy::severity` is the table that gives each reason its result. The fields of the
//!   policy are the only differences between the commands.
//! - [`verdict`] decides whether a command passes. Every command that can fail for harm calls it.
//! - `words` has the sentences. No result depends on them.
//! - `row` keeps the reasons of a drill after its runs, so that `--accept` (`acceptance`) and later
//!   doubts can act on them.
//!
//! To add a rule, add a variant of [`TrialReason`], a function in `rules` and a row in `tests`. The
//! compiler then asks for its severity and its words.

mod acceptance;
mod gate;
mod key_statement;
mod outages;
mod policy;
mod reason;
mod recovery;
mod result;
mod row;
mod rules;
mod words;

use crate::facts::TrialFacts;
pub use acceptance::AcceptedFailure;
pub use gate::{Objection, Tolerance, verdict};
pub use key_statement::{KeyHarm, KeyStatement, TestAcceptance};
pub use policy::TrialPolicy;
pub use reason::{ReasonKind, SessionProblem, TrialReason, UnknownFigure};
pub use result::{TrialResult, result_cell};
pub use row::RowJudgement;

/// The version of the facts, rules and advice behind a stored row. A checkpoint's rows are reused
/// only in the same version. These change in every release, even if the model version stays, so
/// `.ci/record-release` raises it.
pub const JUDGE_VERSION: u32 = 5;

/// Judges one failover.
pub fn judge(facts: &TrialFacts, policy: &TrialPolicy) -> TrialJudgement {
    let remarks = rules::ALL
        .iter()
        .flat_map(|rule| rule(facts, policy))
        .map(|reason| policy.weigh(reason))
        .filter(|remark| remark.result != TrialResult::Ok)
        .collect();

    TrialJudgement { remarks }
}

/// A reason, with the result that a policy gives it.
#[derive(Clone, Debug)]
pub struct TrialRemark {
    pub reason: TrialReason,
    pub result: TrialResult,
}

/// Every reason why a trial is not "ok", in the order of the rules.
#[derive(Clone, Debug)]
pub struct TrialJudgement {
    pub remarks: Vec<TrialRemark>,
}

impl TrialJudgement {
    /// Returns the worst result of any reason.
    pub fn result(&self) -> TrialResult {
        let results = self.remarks.iter().map(|remark| remark.result);
        results.max().unwrap_or(TrialResult::Ok)
    }

    /// Returns the reasons that have this result.
    pub fn reasons(&self, result: TrialResult) -> impl Iterator<Item = &TrialReason> {
        self.remarks
            .iter()
            .filter(move |remark| remark.result == result)
            .map(|remark| &remark.reason)
    }

    /// Returns the remarks that a report explains. The figures need no explanation of their own if
    /// another harm has one, but the program's errors explain no figure.
    pub fn explained(&self) -> impl Iterator<Item = &TrialRemark> {
        let has_other_harm = self
            .reasons(TrialResult::Harm)
            .filter(|reason| reason.kind() != ReasonKind::NewErrors)
            .count()
            > 1;
        self.remarks.iter().filter(move |remark| {
            !(has_other_harm && matches!(remark.reason, TrialReason::MeasuredHarm { .. }))
        })
    }
}

#[cfg(test)]
mod tests;
