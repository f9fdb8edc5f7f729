//! The judgement of a row, which outlives the runs that it came from.

use itertools::Itertools;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::TrialResult::{Accepted, Failed, Harm, Inconclusive, NotTested};
use super::{AcceptedFailure, ReasonKind, TrialJudgement, TrialReason, TrialResult, result_cell};
use crate::figures::FailoverFigures;

/// The reasons why a row is not "ok". Its result and its summary follow from them.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RowJudgement {
    /// Each kind of reason, once for each result that it has.
    remarks: Vec<RowRemark>,
    /// A phrase for each harm that has no figure.
    other_harms: Vec<String>,
}

/// A kind of reason, with its result.
#[derive(Copy, Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
struct RowRemark {
    /// The name of a check or a rule, or the option of a limit.
    #[schemars(with = "String")]
    check: ReasonKind,
    /// The result that it implies.
    result: TrialResult,
}

impl From<&TrialJudgement> for RowJudgement {
    fn from(judgement: &TrialJudgement) -> RowJudgement {
        let phrases = judgement.reasons(Harm).filter_map(TrialReason::summary);
        let mut row = RowJudgement {
            remarks: Vec::new(),
            other_harms: phrases.unique().collect(),
        };
        for remark in &judgement.remarks {
            row.add(remark.reason.kind(), remark.result);
        }
        row
    }
}

impl RowJudgement {
    /// Returns the judgement of a row that has no run.
    pub fn without_run(result: TrialResult) -> RowJudgement {
        let mut row = RowJudgement::default();
        row.add(ReasonKind::NOT_JUDGED, result);
        row
    }

    fn add(&mut self, check: ReasonKind, result: TrialResult) {
        let remark = RowRemark { check, result };
        if !self.remarks.contains(&remark) {
            self.remarks.push(remark);
        }
    }

    /// Returns the worst result of any reason.
    pub fn result(&self) -> TrialResult {
        let results = self.remarks.iter().map(|remark| remark.result);
        results.max().unwrap_or(TrialResult::Ok)
    }

    /// Returns the kinds of reason that have this result.
    pub fn kinds(&self, result: TrialResult) -> impl Iterator<Item = ReasonKind> {
        let matching = self
            .remarks
            .iter()
            .filter(move |remark| remark.result == result);
        matching.map(|remark| remark.check)
    }

    /// Adds the failures of another run of the row. Accepting one failure must not hide another.
    pub fn add_failures_of(&mut self, other: &RowJudgement) {
        for check in other.kinds(Failed) {
            self.add(check, Failed);
        }
    }

    /// Takes away the row's firm answer. A failure stays one.
    pub fn doubt(&mut self) {
        self.add(ReasonKind::NOT_JUDGED, Inconclusive);
    }

    /// Notes that the row passes, but fails with a library that the clients may have.
    pub fn depend_on_library(&mut self) {
        self.add(ReasonKind::Library, Inconclusive);
    }

    /// Accepts the failures that `values` cover. If none remains, the row passes only if its figures
    /// are firm, because a doubt may hide another failure.
    pub fn accept(&mut self, values: &[&AcceptedFailure], has_firm_figures: bool) {
        let has_failed = self.result() == Failed;
        for remark in &mut self.remarks {
            // A harm does not cover its limit, so a user can accept a loss and still bound it.
            let is_covered = values
                .iter()
                .any(|value| value.check.is_none_or(|named| named == remark.check));
            if remark.result == Failed && is_covered {
                remark.result = Accepted;
            }
        }
        if !has_failed || self.result() == Failed {
            return;
        }

        if has_firm_figures {
            self.remarks
                .retain(|remark| !matches!(remark.result, NotTested | Inconclusive));
        } else {
            self.doubt();
        }
    }

    /// Returns the names of the checks, rules and limits that a row gives after its result.
    pub(crate) fn deciding_names(&self) -> Vec<&'static str> {
        if self.result() == Harm {
            return Vec::new();
        }

        self.kinds(self.result())
            .filter(|kind| kind.is_specific())
            .map(ReasonKind::name)
            .collect()
    }

    /// Returns a phrase for the harm in `figures`, and for each harm that has no figure.
    pub(crate) fn harms(&self, figures: &FailoverFigures) -> Vec<String> {
        let measured = figures.harms().into_iter();
        measured.chain(self.other_harms.clone()).unique().collect()
    }

    /// Returns the result with its checks and its harm.
    pub fn summary(&self, figures: &FailoverFigures) -> String {
        let checks = self.deciding_names().join(", ");
        result_cell(self.result(), &checks, &self.harms(figures))
    }

    /// Returns the result with its first check or its main harm, and the harm that has no column.
    pub fn short_summary(&self, figures: &FailoverFigures) -> String {
        let mut harms = Vec::new();
        // The column of lost writes does not show that they include old data.
        if self.result() == Harm || figures.loses_old_data {
            harms = self.harms(figures);
            harms.truncate(1);
        }

        let without_column = FailoverFigures {
            duplicates: figures.duplicates,
            lost_messages: figures.lost_messages,
            probe_lost_writes: figures.probe_lost_writes && figures.harm.lost_writes < Some(1),
            recovered: true,
            ..FailoverFigures::default()
        };
        harms.extend(self.harms(&without_column));

        let check = self.deciding_names().first().copied().unwrap_or("");
        result_cell(
            self.result(),
            check,
            &harms.into_iter().unique().collect_vec(),
        )
    }
}
