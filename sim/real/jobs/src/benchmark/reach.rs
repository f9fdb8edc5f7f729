//! The changed lines of a patch that the cases of a benchmark have executed.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Serialize;

use crate::audit::{SourceFileCoverage, WatchedSourceFile};

/// A patch whose lines the last two builds report.
pub struct WatchedPatch {
    /// The changed lines, in the last build.
    pub files: Vec<WatchedSourceFile>,
    /// The deleted lines, in the build before it.
    pub baseline_files: Vec<WatchedSourceFile>,
    /// True if the patch can affect only the runs that reach one of those lines.
    pub changes_only_code: bool,
}

/// The coverage of a patch, in the seeds that were measured on both builds.
#[derive(Debug, Serialize, JsonSchema)]
pub struct PatchReach {
    /// The changed lines that the second build executed, for each file of the patch.
    pub changed_lines: Vec<SourceFileCoverage>,
    /// The deleted lines that the first build executed, by their old numbers. Empty if that build has
    /// no debug information. A deletion then counts as a change of the nearest line with code.
    pub deleted_lines: Vec<SourceFileCoverage>,
    /// False if those lists miss a part of the patch, such as a macro.
    pub changes_only_code: bool,
}

impl WatchedPatch {
    /// Summarizes the patch, given the IDs of the lines that the two builds have reached.
    pub(super) fn summarize(&self, [old, new]: &[BTreeSet<u32>; 2]) -> PatchReach {
        let summarize = |files: &[WatchedSourceFile], reached| {
            files.iter().map(|file| file.summarize(reached)).collect()
        };
        PatchReach {
            changed_lines: summarize(&self.files, new),
            deleted_lines: summarize(&self.baseline_files, old),
            changes_only_code: self.changes_only_code,
        }
    }
}

impl PatchReach {
    /// Returns the number of changed and deleted lines that have code.
    pub fn lines(&self) -> u64 {
        self.files().map(|file| file.lines).sum()
    }

    /// Returns the number of those that a case has executed.
    pub fn reached(&self) -> u64 {
        self.files().map(|file| file.reached).sum()
    }

    fn files(&self) -> impl Iterator<Item = &SourceFileCoverage> {
        self.changed_lines.iter().chain(&self.deleted_lines)
    }
}
