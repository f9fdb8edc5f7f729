//! Samples of the cases of costly tests, in three sizes.
//!
//! | Command | Variable | Cases |
//! |---|---|---|
//! | `cargo test --workspace` | None | Few |
//! | `.ci/run` | `REBOUND_MORE_CASES=1` | More |
//! | `.ci/gates/*` | `REBOUND_ALL_CASES=1` | All |
//!
//! The tests of each package include this file with `#[path]`.

#![allow(dead_code, reason = "no package uses every function")]

fn is_set(variable: &str) -> bool {
    std::env::var_os(variable).is_some()
}

/// Returns `more` in `.ci/run` and the gates, and otherwise `few`.
pub fn few_or_more<T>(few: T, more: T) -> T {
    if is_set("REBOUND_MORE_CASES") {
        more
    } else {
        few_or_all(few, more)
    }
}

/// Returns `all` in the gates, and otherwise `few`.
pub fn few_or_all<T>(few: T, all: T) -> T {
    if is_set("REBOUND_ALL_CASES") {
        all
    } else {
        few
    }
}

/// Returns every case in `.ci/run` and the gates, and otherwise the first and every `step`th after it.
pub fn each_in_ci<T>(step: usize, cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    cases.into_iter().step_by(few_or_more(step, 1))
}

/// Returns every case in the gates, and otherwise the first and every `step`th after it.
pub fn one_in<T>(step: usize, cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    cases.into_iter().step_by(few_or_all(step, 1))
}
