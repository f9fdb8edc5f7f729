//! The regression entries whose scenarios `test` has saved. They get the verdict of `test`, which
//! the part for real processes provides.

use std::collections::BTreeSet;
use std::fmt;

use itertools::Itertools;
use rebound_sim::results::Owner;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::change::KeptSeedChange;
use super::execute::JudgedTask;
use super::file::RegressionEntry;
use super::tasks::RegressionTask;
use crate::error::Error;

/// Returns the test that has saved the scenario of a task, for a seed of that task.
pub type KeptTestFinder = fn(&RegressionTask, u64) -> Option<Box<dyn RepeatableTest>>;

/// A saved test of a program.
pub trait RepeatableTest: Send + Sync {
    /// Returns the command that tests and explains the failover.
    fn command(&self) -> String;

    /// Repeats the test, and compares its result with `entry`.
    ///
    /// # Errors
    /// If a run is not deterministic or the model panics.
    fn judge(
        &self,
        task: &RegressionTask,
        entry: &RegressionEntry,
        fail_on: Option<&[Owner]>,
    ) -> Result<JudgedTask, Error>;
}

/// The harm of an outage that does not end by itself.
pub const NO_RECOVERY: &str = "no-recovery";

/// The result of a failover, without the figures that any change to the program moves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KeptTestResult {
    /// The checks, rules and limits that fail.
    pub failures: BTreeSet<String>,
    /// The checks that show harm for which the program is not to blame, and `no-recovery`.
    pub harms: BTreeSet<String>,
    /// The checks and limits that are undecided beside a failure.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub doubts: BTreeSet<String>,
    /// The messages with which the program fails. Their figures must not grow.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub assertions: BTreeSet<String>,
}

impl KeptTestResult {
    /// Returns the names of the failures and the harms.
    pub(super) fn problems(&self) -> BTreeSet<String> {
        self.failures.union(&self.harms).cloned().collect()
    }

    /// Adds the differences from `expected` to `change`.
    pub fn list_changes(&self, expected: &KeptTestResult, change: &mut KeptSeedChange) {
        for name in expected.problems().difference(&self.problems()) {
            if self.doubts.contains(name) {
                change.unconfirmed.push(name.clone());
            } else {
                change.gone.push(name.clone());
            }
        }

        let failures = self.failures.difference(&expected.failures);
        let harms = self.harms.difference(&expected.harms);
        let new: BTreeSet<&String> = failures.chain(harms).collect();
        change.new.extend(new.into_iter().cloned());
    }
}

impl fmt::Display for KeptTestResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let failures = self.failures.iter().join(", ");
        let harms = self.harms.iter().join(", ");
        match (self.failures.is_empty(), self.harms.is_empty()) {
            (true, true) => f.write_str("ok"),
            (false, true) => write!(f, "FAILED ({failures})"),
            (true, false) => write!(f, "harm ({harms})"),
            (false, false) => write!(f, "FAILED ({failures}), harm ({harms})"),
        }
    }
}
