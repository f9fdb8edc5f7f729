//! A simple scenario minimiser, for failures that are slow or flaky to reproduce.

use std::collections::BTreeSet;

use rebound_sim::scenario::validate_document;
use serde_json::Value;

use crate::parts::{places, without};

/// Removes parts of a scenario, large ones first, while it stays valid and `reproduces` returns
/// `true`. Calls `reproduces` at most `tries` times.
///
/// A removed part takes its default, so each remaining part either matters or is required.
///
/// # Errors
/// The first error of `reproduces`.
pub fn smallest<E>(
    scenario: Value,
    mut tries: u32,
    mut reproduces: impl FnMut(&Value) -> Result<bool, E>,
) -> Result<Value, E> {
    let mut smallest = scenario;
    let mut rejected = BTreeSet::new();
    let mut next = 0;
    // A node can be removed only once nothing refers to it, so passes repeat until none succeeds.
    let mut changed = false;
    loop {
        let places = places(&smallest);
        let Some(path) = places.get(next) else {
            if !changed {
                return Ok(smallest);
            }
            next = 0;
            changed = false;
            continue;
        };

        let smaller = without(&smallest, path);
        let text = smaller.to_string();
        if rejected.contains(&text) || validate_document(&smaller, "smaller.json").is_err() {
            next += 1;
            continue;
        }

        if tries == 0 {
            return Ok(smallest);
        }
        tries -= 1;
        if reproduces(&smaller)? {
            // The next part has moved up to this index.
            smallest = smaller;
            changed = true;
        } else {
            rejected.insert(text);
            next += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use serde_json::json;

    use super::*;

    /// A scenario of three nodes, two groups and three steps, of which one matters.
    fn large() -> Value {
        json!({
            "name": "large",
            "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}, {"name": "c", "replica_of": "a"}],
            "config": {"hz": 100, "repl-timeout": "2s"},
            "clients": [
                {"name": "x", "count": 5, "library": "warm", "workload": {"mix": {"get": 1, "set": 1}}},
                {"name": "y", "library": "warm"},
            ],
            "timeline": [
                {"at": "1s", "do": {"command": {"node": "a", "run": ["PING", "FAILOVER", "ROLE"]}}},
                {"at": "2s", "do": {"crash": {"node": "c"}}},
                {"at": "2s", "do": {"pause": {"node": "b", "lasts": "1s"}}},
            ],
        })
    }

    #[test]
    fn only_what_matters_is_left() {
        let reproduces =
            |scenario: &Value| Ok::<_, Infallible>(scenario.to_string().contains("FAILOVER"));
        let Ok(smallest) = smallest(large(), 1_000, reproduces);
        let expected = json!({
            "name": "large",
            "nodes": [{"name": "a"}],
            "timeline": [{"at": "1s", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}}],
        });
        assert_eq!(smallest, expected);
    }

    #[test]
    fn it_ends_after_so_many_tries_with_the_best_so_far() {
        let mut tries = 0;
        let reproduces = |_: &Value| {
            tries += 1;
            Ok::<_, Infallible>(true)
        };
        let Ok(smallest) = smallest(large(), 2, reproduces);
        assert_eq!(tries, 2);
        assert!(smallest.to_string().len() < large().to_string().len());
    }

    #[test]
    fn an_error_of_the_oracle_ends_it() {
        assert_eq!(smallest(large(), 9, |_| Err("no server")), Err("no server"));
    }
}
