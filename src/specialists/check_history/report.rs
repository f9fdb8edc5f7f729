//! The JSON output of `rebound check-history`.

use std::path::Path;

use rebound_history::{
    History, HistoryParseOptions, LinearizabilityResult, LinearizabilityViolation,
};
use schemars::JsonSchema;
use serde::Serialize;

/// The output of `rebound check-history --format json`.
#[derive(Serialize, JsonSchema)]
pub struct HistoriesReport {
    /// Always `rebound.check-history/1`.
    schema: String,
    /// The histories, in command-line order.
    pub histories: Vec<HistoryReport>,
    /// The number of histories with each verdict.
    pub totals: HistoryTotals,
}

/// Histories by verdict.
#[derive(Default, Serialize, JsonSchema)]
pub struct HistoryTotals {
    /// Histories that are linearizable.
    pub linearizable: u64,
    /// Histories that are not linearizable.
    pub not_linearizable: u64,
    /// Histories without a verdict.
    pub undecided: u64,
}

/// The verdict on a history.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum HistoryVerdict {
    /// Some order of the operations explains every result.
    Linearizable,
    /// No order of the operations explains every result.
    NotLinearizable,
    /// The search reached its bounds, or no operation took effect.
    Undecided,
}

/// The result for one history.
#[derive(Serialize, JsonSchema)]
pub struct HistoryReport {
    /// The history's path.
    pub file: String,
    /// The verdict.
    pub verdict: HistoryVerdict,
    /// The data type: `register`, `cas-register`, `multi-register`, `mutex` or `kv`.
    pub model: String,
    /// True if `model` was guessed from the operations.
    pub guessed: bool,
    /// The value of `--initial`, in EDN.
    pub initial: Option<String>,
    /// The number of operations with each outcome.
    pub operations: OperationCounts,
    /// For each object that is not linearizable, the first operation that shows this.
    pub misfits: Vec<NonLinearizableOperation>,
    /// The reason for an `undecided` verdict.
    pub why: Option<String>,
}

/// Operations by their outcome.
#[derive(Serialize, JsonSchema)]
pub struct OperationCounts {
    /// All operations.
    pub total: u64,
    /// Operations that took effect.
    pub ok: u64,
    /// Operations that had no effect.
    pub failed: u64,
    /// Operations that may or may not have taken effect.
    pub unknown: u64,
}

/// An operation that no linearization of the preceding history explains.
#[derive(Serialize, JsonSchema)]
pub struct NonLinearizableOperation {
    /// The operation's keys, in EDN; empty if the history has a single object.
    pub keys: Vec<String>,
    /// The process that invoked it.
    pub process: i64,
    /// The operation, such as `cas [1 2]`.
    pub operation: String,
    /// The value that it returned, if any.
    pub returned: Option<String>,
    /// The line of its invocation.
    pub begins: u64,
    /// The line of its completion.
    pub ends: Option<u64>,
    /// The number of operations on the same object that completed earlier. They are linearizable.
    pub before: u64,
    /// Up to eight values that the object could have held; empty if unknown.
    pub possible: Vec<String>,
    /// The number of possible values that `possible` omits.
    pub more_possible: u64,
    /// The value that it read, if no operation had written that value yet.
    pub unwritten: Option<String>,
}

impl HistoriesReport {
    pub fn new(histories: Vec<HistoryReport>) -> HistoriesReport {
        let mut totals = HistoryTotals::default();
        for history in &histories {
            *match history.verdict {
                HistoryVerdict::Linearizable => &mut totals.linearizable,
                HistoryVerdict::NotLinearizable => &mut totals.not_linearizable,
                HistoryVerdict::Undecided => &mut totals.undecided,
            } += 1;
        }
        HistoriesReport {
            schema: "rebound.check-history/1".to_owned(),
            histories,
            totals,
        }
    }
}

impl HistoryReport {
    /// Checks `history`.
    pub fn new(path: &Path, history: &History, reading: &HistoryParseOptions) -> HistoryReport {
        let (verdict, misfits, why) = match history.judge() {
            // Such a history is trivially linearizable, which says nothing about the system.
            LinearizabilityResult::Linearizable if history.counts.ok == 0 => {
                let why = "no operation is known to have taken effect".to_owned();
                (HistoryVerdict::Undecided, Vec::new(), Some(why))
            }
            LinearizabilityResult::Linearizable => (HistoryVerdict::Linearizable, Vec::new(), None),
            LinearizabilityResult::NotLinearizable(misfits) => {
                (HistoryVerdict::NotLinearizable, misfits, None)
            }
            LinearizabilityResult::Undecided(why) => {
                (HistoryVerdict::Undecided, Vec::new(), Some(why))
            }
        };

        let counts = history.counts;
        HistoryReport {
            file: path.display().to_string(),
            verdict,
            model: history.object.name().to_owned(),
            guessed: reading.object.is_none(),
            initial: reading.initial.clone(),
            operations: OperationCounts {
                total: (counts.ok + counts.failed + counts.unknown) as u64,
                ok: counts.ok as u64,
                failed: counts.failed as u64,
                unknown: counts.unknown as u64,
            },
            misfits: misfits
                .into_iter()
                .map(NonLinearizableOperation::from)
                .collect(),
            why,
        }
    }

    /// Returns whether the history gave nothing to check.
    pub fn is_empty(&self) -> bool {
        self.operations.ok == 0 && self.verdict == HistoryVerdict::Undecided
    }
}

impl From<LinearizabilityViolation> for NonLinearizableOperation {
    fn from(violation: LinearizabilityViolation) -> NonLinearizableOperation {
        let operation = violation.operation;
        NonLinearizableOperation {
            keys: violation.keys,
            process: operation.process,
            operation: operation.what,
            returned: operation.returned,
            begins: operation.begins as u64,
            ends: operation.ends.map(|line| line as u64),
            before: violation.before as u64,
            possible: violation.possible,
            more_possible: violation.more as u64,
            unwritten: violation.unwritten,
        }
    }
}
