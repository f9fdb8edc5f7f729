//! The source lines that an audit watches, and the summary of those that it reached.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Changed lines that are further apart are separate changes, and so form no stretch.
const MAX_CHANGE_GAP: u32 = 10;

/// The watched lines of one source file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WatchedSourceFile {
    path: String,
    pub(super) changed: bool,
    lines: BTreeMap<u32, u32>,
}

impl WatchedSourceFile {
    /// Describes the lines of `path` that have code: those that a patch has `changed`, or else all.
    /// `lines` maps each line number to the ID by which runs report that line.
    pub fn new(path: String, changed: bool, lines: BTreeMap<u32, u32>) -> WatchedSourceFile {
        WatchedSourceFile {
            path,
            changed,
            lines,
        }
    }

    /// Returns the ID of each line, with a name such as `src/aof.c:17`.
    pub(super) fn named_lines(&self) -> impl Iterator<Item = (u32, String)> {
        self.lines
            .iter()
            .map(|(line, id)| (*id, format!("{}:{line}", self.path)))
    }

    /// Returns whether such a name is in this file. `--lines` gives only the end of a path.
    pub(super) fn has_line(&self, name: &str) -> bool {
        name.rsplit_once(':')
            .is_some_and(|(path, _)| self.path.ends_with(path))
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = u32> {
        self.lines.values().copied()
    }

    /// Groups neighbouring lines whose IDs have the same entry in `hits`. Returns each entry with a
    /// text such as `src/aof.c:17-19`.
    pub(super) fn stretches<T: Copy + PartialEq>(
        &self,
        hits: &BTreeMap<u32, T>,
    ) -> Vec<(T, String)> {
        let lines: Vec<_> = self
            .lines
            .iter()
            .map(|(line, id)| (*line, hits.get(id)))
            .collect();
        let describe = |stretch: &[(u32, Option<&T>)]| {
            let (first, hit) = stretch[0];
            let (last, _) = stretch[stretch.len() - 1];
            let end = if first == last {
                String::new()
            } else {
                format!("-{last}")
            };
            Some((*hit?, format!("{}:{first}{end}", self.path)))
        };

        // A few lines without code may lie between two neighbours.
        let stretches = lines.chunk_by(|(line, hit), (next_line, next_hit)| {
            hit == next_hit && next_line - line <= 5
        });
        stretches.filter_map(describe).collect()
    }

    /// Summarizes the file, given the IDs of the lines that were `reached`.
    pub(crate) fn summarize(&self, reached: &BTreeSet<u32>) -> SourceFileCoverage {
        let lines = self.lines.iter();
        let lines: Vec<(u32, bool)> = lines.map(|(at, id)| (*at, reached.contains(id))).collect();
        let stretches = lines.chunk_by(|line, next| {
            let is_other_change = self.changed && next.0 - line.0 > MAX_CHANGE_GAP;
            line.1 == next.1 && !is_other_change
        });
        let missed = stretches.filter(|stretch| !stretch[0].1);
        SourceFileCoverage {
            path: self.path.clone(),
            lines: lines.len() as u64,
            reached: lines.iter().filter(|(_, reached)| *reached).count() as u64,
            not_reached: missed
                .map(|stretch| [stretch[0].0, stretch[stretch.len() - 1].0])
                .collect(),
        }
    }
}

/// The lines of one source file that an audit reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SourceFileCoverage {
    /// The file.
    pub path: String,
    /// The watched lines that have code in the binary.
    pub lines: u64,
    /// The lines that some run reached.
    pub reached: u64,
    /// The first and last line of each stretch that no run reached.
    pub not_reached: Vec<[u32; 2]>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distant_changes_are_named_separately() {
        let file = WatchedSourceFile::new("a.c".to_owned(), true, [(657, 0), (3259, 1)].into());
        let summary = file.summarize(&BTreeSet::new());
        assert_eq!(summary.not_reached, [[657, 657], [3259, 3259]]);
    }

    #[test]
    fn a_line_without_code_does_not_split_a_stretch() {
        let lines = [10, 11, 14, 20, 21].into_iter().zip(0..).collect();
        let file = WatchedSourceFile::new("a.c".to_owned(), true, lines);
        let summary = file.summarize(&BTreeSet::from([0, 3, 99]));
        assert_eq!((summary.lines, summary.reached), (5, 2));
        assert_eq!(summary.not_reached, [[11, 14], [21, 21]]);
    }
}
