//! Samples of the cases of costly tests. `REBOUND_ALL_CASES=1`, which `.ci/full` sets, runs all.
//!
//! The integration tests of each package include this file with `#[path]`.

/// Returns `few` by default, and `all` if all cases are wanted.
pub fn few_or_all<T>(few: T, all: T) -> T {
    if std::env::var_os("REBOUND_ALL_CASES").is_some() {
        all
    } else {
        few
    }
}

/// Returns the first case and every `step`th after it, or all if all cases are wanted.
pub fn one_in<T>(step: usize, cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    cases.into_iter().step_by(few_or_all(step, 1))
}
