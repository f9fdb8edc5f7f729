//! The removal of a setup's steps, settings and commands in large groups.

use rebound_sim::scenario::validate_document;
use serde_json::Value;

/// The most candidates that are run for the steps, for the settings, and for the commands.
const MAX_TRIES: u32 = 24;

/// Removes halves of the steps, of the settings and of each step's commands, then quarters and so on,
/// while `reproduces` returns `true`. A setup has too many of them to try each one alone.
///
/// # Errors
/// The first error of `reproduces`.
pub fn without_unneeded_groups<E>(
    mut scenario: Value,
    mut reproduces: impl FnMut(&Value) -> Result<bool, E>,
) -> Result<Value, E> {
    for pointer in ["/timeline", "/server_config"] {
        reduce_collection(&mut scenario, pointer, MAX_TRIES, &mut reproduces)?;
    }
    let mut tries = MAX_TRIES;
    for step in (0..length(&scenario["timeline"])).rev() {
        let pointer = format!("/timeline/{step}/do/send/run");
        tries = reduce_collection(&mut scenario, &pointer, tries, &mut reproduces)?;
    }
    Ok(scenario)
}

/// Reduces the list or map at the JSON `pointer`. Returns how many of the `tries` are left.
fn reduce_collection<E>(
    scenario: &mut Value,
    pointer: &str,
    mut tries: u32,
    reproduces: &mut impl FnMut(&Value) -> Result<bool, E>,
) -> Result<u32, E> {
    let mut size = scenario.pointer(pointer).map_or(0, length);
    while size > 2 {
        size = size.div_ceil(2);
        // The drawn steps are at the end, and are the least likely to matter.
        let mut end = scenario.pointer(pointer).map_or(0, length);
        while end > 0 && tries > 0 {
            let start = end.saturating_sub(size);
            let mut smaller = scenario.clone();
            if let Some(collection) = smaller.pointer_mut(pointer) {
                remove_range(collection, start, end);
            }
            if validate_document(&smaller, "smaller.json").is_ok() {
                tries -= 1;
                if reproduces(&smaller)? {
                    *scenario = smaller;
                }
            }
            end = start;
        }
    }
    Ok(tries)
}

fn length(collection: &Value) -> usize {
    let members = || collection.as_object().map_or(0, |members| members.len());
    collection.as_array().map_or_else(members, Vec::len)
}

fn remove_range(collection: &mut Value, start: usize, end: usize) {
    if let Value::Array(elements) = collection {
        elements.drain(start..end);
    } else if let Value::Object(members) = collection {
        let names: Vec<String> = members.keys().take(end).skip(start).cloned().collect();
        members.retain(|name, _| !names.contains(name));
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use serde_json::json;

    use super::*;

    #[test]
    fn one_command_of_a_long_step_is_found() {
        let run = Vec::from_iter((0..100).map(|index| format!("ECHO {index}")));
        let step = json!({"at": "1s", "do": {"send": {"node": "a", "run": run}}});
        let scenario = json!({"name": "long", "nodes": [{"name": "a"}], "timeline": [step]});
        let Ok(small) = without_unneeded_groups(scenario, |candidate| {
            Ok::<_, Infallible>(candidate.to_string().contains("ECHO 37"))
        });
        assert!(
            matches!(length(&small["timeline"][0]["do"]["send"]["run"]), 1 | 2),
            "{small}"
        );
    }

    #[test]
    fn one_step_and_one_setting_among_many_are_found_in_few_runs() {
        let step = |index| json!({"at": "1s", "do": {"send": {"node": "a", "run": [format!("ECHO {index}")]}}});
        let scenario = json!({
            "name": "many",
            "nodes": [{"name": "a"}],
            "timeline": Value::from_iter((0..60).map(step)),
            "server_config": Value::from_iter((0..30).map(|index| (format!("setting-{index}"), "1"))),
        });
        let has_both = |scenario: &Value| {
            ["ECHO 37", "setting-11"]
                .iter()
                .all(|part| scenario.to_string().contains(part))
        };
        let mut runs = 0;
        let Ok(small) = without_unneeded_groups(scenario, |candidate| {
            runs += 1;
            Ok::<_, Infallible>(has_both(candidate))
        });
        assert!(has_both(&small) && runs <= 20, "{runs}");
        assert!(length(&small["timeline"]) <= 2 && length(&small["server_config"]) <= 2);
    }
}
