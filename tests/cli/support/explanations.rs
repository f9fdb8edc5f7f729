//! Scenarios from public reports, and a check of how their reports open.

use crate::ROOT;

/// Returns the path of a scenario in the folder of this module.
pub fn input(name: &str) -> String {
    format!("{ROOT}/tests/cli/core/explanations/{name}.json")
}

/// Checks that the first 15 lines of `output` have each of `sentences`.
#[track_caller]
pub fn assert_opens_with(output: &str, sentences: &[&str]) {
    let words = output.lines().take(15).flat_map(str::split_whitespace);
    let text = words.collect::<Vec<_>>().join(" ");
    for sentence in sentences {
        assert!(text.contains(sentence), "no {sentence:?} in {text}");
    }
}
