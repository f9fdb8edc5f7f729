//! What is found of histories, as `rebound check-history --format json` prints it.

use std::path::Path;

use rebound_history::{History, Judgement, Misfit, Reading};
use schemars::JsonSchema;
use serde::Serialize;

/// The output of `rebound check-history --format json`.
#[derive(Serialize, JsonSchema)]
pub struct HistoriesReport {
    /// Name and version of this shape: `rebound.check-history/1`.
    schema: String,
    /// The histories, in the order in which they were named.
    pub histories: Vec<HistoryReport>,
    /// How many histories there are of each verdict.
    pub totals: HistoryTotals,
}

/// Histories by verdict.
#[derive(Default, Serialize, JsonSchema)]
#[schemars(rename = "Totals")]
pub struct HistoryTotals {
    /// Those with an order that explains everything.
    pub linearizable: u64,
    /// Those without one.
    pub not_linearizable: u64,
    /// Those that were given up.
    pub undecided: u64,
}

/// What was found of a history.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum HistoryVerdict {
    /// There is an order of its operations that explains what each was told.
    Linearizable,
    /// There is none.
    NotLinearizable,
    /// The search reached its bounds, or no operation took effect.
    Undecided,
}

/// A history.
#[derive(Serialize, JsonSchema)]
pub struct HistoryReport {
    /// Its file.
    pub file: String,
    /// What was found.
    pub verdict: HistoryVerdict,
    /// What it was taken for: `register`, `cas-register`, `multi-register`, `mutex` or `kv`.
    pub model: String,
    /// Whether that was guessed.
    pub guessed: bool,
    /// What each register held at first, if that was said, in EDN.
    pub initial: Option<String>,
    /// Its operations by their outcome.
    pub operations: OperationCounts,
    /// The first operation without a place, of each object that has such a one.
    pub misfits: Vec<ViolationReport>,
    /// Why it is not decided, if it is not.
    pub why: Option<String>,
}

/// Operations by their outcome.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Operations")]
pub struct OperationCounts {
    /// All of them.
    pub total: u64,
    /// Those that took effect.
    pub ok: u64,
    /// Those that had no effect.
    pub failed: u64,
    /// Those that may have taken effect, or not.
    pub unknown: u64,
}

/// An operation that has no place in any order of what came before it.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "MisfitReport")]
pub struct ViolationReport {
    /// The keys that it is about, in EDN; none where there is only one object.
    pub keys: Vec<String>,
    /// Who did it.
    pub process: i64,
    /// What it did, such as `cas [1 2]`.
    pub operation: String,
    /// What it returned, if it returned something.
    pub returned: Option<String>,
    /// The line on which it begins.
    pub begins: u64,
    /// The line on which it ends.
    pub ends: Option<u64>,
    /// Operations on the same object that had ended before. They have an order.
    pub before: u64,
    /// What the object could hold then, at most eight; nothing if that is not known.
    pub possible: Vec<String>,
    /// How many more possibilities there were.
    pub more_possible: u64,
    /// What it read, if nobody had written that by then.
    pub unwritten: Option<String>,
}

impl HistoriesReport {
    /// Of these histories.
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
    /// Judges a history.
    pub fn new(path: &Path, history: &History, guessed: bool, reading: &Reading) -> HistoryReport {
        let (verdict, misfits, why) = match history.judge() {
            // Such a history is trivially linearizable, which says nothing about the system.
            Judgement::Linearizable if history.counts.ok == 0 => {
                let why = "no operation is known to have taken effect".to_owned();
                (HistoryVerdict::Undecided, Vec::new(), Some(why))
            }
            Judgement::Linearizable => (HistoryVerdict::Linearizable, Vec::new(), None),
            Judgement::NotLinearizable(misfits) => (HistoryVerdict::NotLinearizable, misfits, None),
            Judgement::Undecided(why) => (HistoryVerdict::Undecided, Vec::new(), Some(why)),
        };
        let counts = history.counts;
        HistoryReport {
            file: path.display().to_string(),
            verdict,
            model: history.object.name().to_owned(),
            guessed,
            initial: reading.initial.clone(),
            operations: OperationCounts {
                total: (counts.ok + counts.failed + counts.unknown) as u64,
                ok: counts.ok as u64,
                failed: counts.failed as u64,
                unknown: counts.unknown as u64,
            },
            misfits: misfits.into_iter().map(ViolationReport::from).collect(),
            why,
        }
    }

    /// Returns whether the history gave nothing to check.
    pub fn is_empty(&self) -> bool {
        self.operations.ok == 0 && self.verdict == HistoryVerdict::Undecided
    }
}

impl From<Misfit> for ViolationReport {
    fn from(violation: Misfit) -> ViolationReport {
        let operation = violation.operation;
        ViolationReport {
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
