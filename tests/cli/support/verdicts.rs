//! The inputs of the tests of verdicts.

use std::path::Path;

use crate::ROOT;

pub fn fixture(name: &str) -> String {
    let directory = Path::new(ROOT).join("tests/cli/core/verdicts");
    directory.join(name).display().to_string()
}

/// Asserts that the first `lines` lines of `text` contain each part, however they are wrapped.
#[track_caller]
pub fn assert_says(text: &str, lines: usize, parts: &[&str]) {
    let words = text.lines().take(lines).flat_map(str::split_whitespace);
    let joined = words.collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(joined.contains(part), "no {part:?} in:\n{text}");
    }
}
