//! The lines that a unified diff changes.

use std::collections::BTreeSet;

use diffy::patch_set::{ParseOptions, PatchSet};
use diffy::{Hunk, Line};

use super::error::CoverageError;
use super::source_path::SourcePath;

/// The changes to one file, by the line numbers of its new version.
#[derive(Clone, Debug)]
pub(super) struct ChangedFile {
    pub(super) path: SourcePath,
    pub(super) added_lines: BTreeSet<u32>,
    /// The line after each deletion that nothing replaces.
    pub(super) after_deletions: BTreeSet<u32>,
    /// The added lines that have more than a comment or a brace.
    pub(super) added_statements: BTreeSet<u32>,
    /// Such lines of the old version, by their old numbers, wherever it deletes more than it adds.
    pub(super) deleted_statements: BTreeSet<u32>,
}

fn is_statement(line: &str) -> bool {
    let line = line.trim();
    let is_comment = ["//", "/*", "* "]
        .iter()
        .any(|start| line.starts_with(start))
        && line
            .split_once("*/")
            .is_none_or(|(_, rest)| rest.is_empty());
    !is_comment && !["", "{", "}", "*", "*/"].contains(&line)
}

impl ChangedFile {
    /// Records the statements of each run of changed lines that deletes more of them than it adds.
    fn add_deletions(&mut self, hunk: &Hunk<'_, str>) {
        let mut number = u32::try_from(hunk.old_range().start()).unwrap_or(u32::MAX);
        for changed_run in hunk.lines().split(|line| matches!(line, Line::Context(_))) {
            let mut deleted = Vec::new();
            let mut added = 0;
            for line in changed_run {
                if let Line::Delete(text) = line {
                    if is_statement(text) {
                        deleted.push(number);
                    }
                    number = number.saturating_add(1);
                } else if matches!(line, Line::Insert(text) if is_statement(text)) {
                    added += 1;
                }
            }

            if deleted.len() > added {
                self.deleted_statements.extend(deleted);
            }
            // One line of context follows the run.
            number = number.saturating_add(1);
        }
    }

    /// Records the lines that a hunk changes, by their numbers in the new file.
    fn add_hunk(&mut self, hunk: &Hunk<'_, str>) {
        self.add_deletions(hunk);

        let range = hunk.new_range();
        // An empty range names the line before it.
        let first = range.start().saturating_add(range.is_empty().into());
        let mut number = u32::try_from(first).unwrap_or(u32::MAX);
        let mut lines = hunk.lines().iter().peekable();
        while let Some(line) = lines.next() {
            if let Line::Delete(_) = line {
                if matches!(lines.peek(), None | Some(Line::Context(_))) {
                    self.after_deletions.insert(number);
                }
                continue;
            }

            if let Line::Insert(text) = line {
                self.added_lines.insert(number);
                if is_statement(text) {
                    self.added_statements.insert(number);
                }
            }
            number = number.saturating_add(1);
        }
    }
}

/// The lines that a patch adds or modifies, and the places where it deletes lines.
#[derive(Clone, Debug)]
pub struct ChangedLines {
    pub(super) files: Vec<ChangedFile>,
}

impl ChangedLines {
    /// Parses the output of `git diff`, `git format-patch` or `diff -u`.
    ///
    /// # Errors
    /// If the text is not a unified diff, or changes a file more than once. The message does not
    /// name the diff's own file.
    pub fn parse(diff: &str) -> Result<ChangedLines, CoverageError> {
        if diff.contains("\n***************") && !diff.contains("\n@@ ") {
            return Err(CoverageError(
                "this is a context diff; expected the output of `git diff` or `diff -u`".to_owned(),
            ));
        }

        let mut files: Vec<ChangedFile> = Vec::new();
        for patch in PatchSet::parse(diff, ParseOptions::unidiff()) {
            let patch = patch.map_err(|error| {
                let place = files.last().map(|file| &file.path.text);
                let place = place.map_or(String::new(), |path| format!(" after {path}"));
                CoverageError(format!(
                    "not a unified diff{place} ({error}); expected the output of `git diff --no-color` or `diff -u`"
                ))
            })?;
            let Some(patch) = patch.patch().as_text() else {
                continue;
            };

            let [old, new] = [patch.original(), patch.modified()]
                .map(|path| path.filter(|path| *path != "/dev/null"));
            // A deleted file has no lines to watch.
            let Some(new) = new else { continue };
            let mut file = ChangedFile {
                path: SourcePath::of_diff(old, new),
                added_lines: BTreeSet::new(),
                after_deletions: BTreeSet::new(),
                added_statements: BTreeSet::new(),
                deleted_statements: BTreeSet::new(),
            };

            let path = &file.path.text;
            if patch.hunks().is_empty() {
                return Err(CoverageError(format!(
                    "the diff names {path} but has no hunk for it; expected a line such as `@@ -1,3 +1,4 @@`"
                )));
            }
            if files.iter().any(|other| other.path.text == *path) {
                return Err(CoverageError(format!(
                    "the diff changes {path} more than once, so its line numbers are ambiguous; \
                     use one diff of the whole series, such as `git diff BASE`"
                )));
            }

            for hunk in patch.hunks() {
                file.add_hunk(hunk);
            }
            files.push(file);
        }
        Ok(ChangedLines { files })
    }

    /// Returns the statements that the patch deletes, as lines of the build without the patch.
    pub fn deletions(&self) -> Option<ChangedLines> {
        let mut files = self.files.clone();
        files.retain(|file| !file.deleted_statements.is_empty());
        for file in &mut files {
            file.added_statements = std::mem::take(&mut file.deleted_statements);
            file.added_lines.clone_from(&file.added_statements);
            file.after_deletions.clear();
        }
        (!files.is_empty()).then_some(ChangedLines { files })
    }

    /// Returns the patch without its [deletions](Self::deletions), for which no neighbouring line then
    /// stands in.
    #[must_use]
    pub fn without_deletions(mut self) -> ChangedLines {
        for file in &mut self.files {
            file.deleted_statements.clear();
            file.after_deletions.clear();
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_context_diff_is_named_as_such() {
        let error =
            ChangedLines::parse("*** a.c\n--- a.c\n***************\n*** 1 ****\n").unwrap_err();
        assert!(error.to_string().contains("context diff"));
    }

    const GIT: &str = "\
From 1234 Mon Sep 17 00:00:00 2001
Subject: [PATCH] Fix

---
 src/a.c | 3 ++-

diff --git a/src/a.c b/src/a.c
index 1..2 100644
--- a/src/a.c
+++ b/src/a.c
@@ -10,5 +10,5 @@ int main(void) {
 one
--- two
+++ two
+more
 three
-four
 five
diff --git a/gone.c b/gone.c
deleted file mode 100644
--- a/gone.c
+++ /dev/null
@@ -1 +0,0 @@
-gone
diff --git a/logo.png b/logo.png
Binary files a/logo.png and b/logo.png differ
diff --git a/new.c b/new.c
new file mode 100644
--- /dev/null
+++ b/new.c
@@ -0,0 +1 @@
+new
\\ No newline at end of file
-- \n2.39.5
";

    fn changes(diff: &str) -> Vec<String> {
        let files = ChangedLines::parse(diff).unwrap().files.into_iter();
        files
            .map(|file| {
                format!(
                    "{} {:?} {:?}",
                    file.path.text, file.added_lines, file.after_deletions
                )
            })
            .collect()
    }

    #[test]
    fn a_git_patch_gives_the_lines_of_the_new_side_with_either_line_ending() {
        let expected = ["src/a.c {11, 12} {14}", "new.c {1} {}"];
        assert_eq!(changes(GIT), expected);
        assert_eq!(changes(&GIT.replace('\n', "\r\n")), expected);
    }

    #[test]
    fn deletions_have_the_numbers_of_the_old_side_and_leave_out_replaced_lines() {
        let patch = ChangedLines::parse(GIT).unwrap();
        let deletions = patch.deletions().unwrap();
        assert_eq!(deletions.files.len(), 1);
        assert_eq!(deletions.files[0].added_lines, BTreeSet::from([13]));
        assert!(patch.without_deletions().deletions().is_none());
    }

    #[test]
    fn a_plain_diff_may_have_dates_and_no_context() {
        let diff = "--- old/a.c\t2026-01-01 00:00:00 +0000\n+++ new/a.c\t2026-01-02 00:00:00 +0000\n\
                    @@ -3 +2,0 @@\n-x\n@@ -9,0 +9 @@\n+y\n";
        assert_eq!(changes(diff), ["new/a.c {9} {3}"]);
    }

    #[test]
    fn other_text_is_refused() {
        let one = "--- a/a.c\n+++ b/a.c\n@@ -1 +1 @@\n-x\n+y\n";
        for (diff, expected) in [
            ("", "not a unified diff"),
            ("3c3\n< x\n---\n> y\n", "not a unified diff"),
            (&one.replace("+y\n", ""), "not a unified diff"),
            ("--- a/a.c\n+++ b/a.c\n", "no hunk"),
            (&one.repeat(2), "changes a.c more than once"),
        ] {
            let message = ChangedLines::parse(diff).unwrap_err().to_string();
            assert!(message.contains(expected), "{diff:?}: {message}");
        }
    }
}
