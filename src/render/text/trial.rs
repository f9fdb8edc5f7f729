//! The words for the results of trials, which `test` and `init` share.

use itertools::Itertools;
use rebound_trial::judge::TrialResult;

use super::format::count;

/// Returns "ok", or counts the other results, as in "FAILED in 1, harm in 2 of 9 drills".
pub fn headline(results: impl Iterator<Item = TrialResult>, noun: &str) -> String {
    let results = results.sorted().rev().collect_vec();
    let counts = results
        .iter()
        .filter(|it| **it != TrialResult::Ok)
        .dedup_with_count();
    match counts
        .map(|(number, it)| format!("{} in {number}", it.word()))
        .join(", ")
    {
        _ if results.is_empty() => TrialResult::NotTested.word().to_owned(),
        text if text.is_empty() => TrialResult::Ok.word().to_owned(),
        text => format!("{text} of {}", count(results.len() as u64, noun)),
    }
}

/// Returns the last cell of a row: the result with its `reason`, and then the harm itself.
pub fn result_cell(result: TrialResult, reason: &str, harm: &[String]) -> String {
    let head = [result.word(), reason]
        .into_iter()
        .filter(|it| !it.is_empty())
        .join(": ");
    (result != TrialResult::Harm)
        .then_some(&head)
        .into_iter()
        .chain(harm)
        .join("; ")
}
