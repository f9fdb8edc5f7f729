//! The scenario file of a minimised run: its description, expectation and formatting.

use itertools::Itertools;
use rebound_engine::CompactSort;
use rebound_sim::results::FindingSignature;
use rebound_sim::scenario::{
    ActionKind, AwaitedState, QuotedName, describe_connections, spell_out,
};
use rebound_view::describe_choice;
use serde_json::{Value, json};

use super::candidate::{ShrinkCandidate, list};
use crate::run_spec::RunSpec;

/// The order of a scenario's fields. Unlisted fields follow.
const ORDER: [&str; 21] = [
    "name",
    "format",
    "description",
    "source",
    "reproduces",
    "unknowns",
    "known_problems",
    "version",
    "platform",
    "nodes",
    "names",
    "dns",
    "cluster",
    "config",
    "server_config",
    "network",
    "clients",
    "sentinel",
    "timeline",
    "phases",
    "choices",
];

/// Returns the scenario for `run`, the minimised form of `case`.
pub(super) fn minimised_scenario(
    run: &ShrinkCandidate,
    same: &FindingSignature,
    case: &RunSpec,
) -> Value {
    let origin = &case.plan.name;
    let version = case.version.name;
    let seed = case.seed;

    let mut scenario = run.scenario.clone();
    // A name may have 100 characters, and the suffix takes up to 26.
    let stem: String = origin.chars().take(74).collect();
    scenario["name"] = json!(format!("{stem}-seed-{seed}"));
    scenario["description"] = json!(description(run, same));
    scenario["source"] = json!(format!(
        "Written by rebound shrink from {origin}, seed {seed}, under {version}."
    ));
    scenario["choices"] = json!(*run.choices);
    scenario["version"] = json!(case.version.name_in_scenarios());
    spell_out(&mut scenario);

    // An expectation would also apply to the model, which may not have the defect of a real server
    // or of a program.
    if case.version.binaries().is_none() && case.plan.programs().is_none() {
        scenario["expect"] = json!([{
            "versions": [version],
            "verdict": "flagged",
            "findings": [same.check.name()],
        }]);
    }
    scenario
}

fn description(run: &ShrinkCandidate, same: &FindingSignature) -> String {
    let timeline = list(&run.scenario, "timeline");
    let previous = |index: usize| timeline[..index].last().unwrap_or(&Value::Null);
    // A description is part of the scenario, whose hash must not change.
    let steps = timeline.iter().enumerate();
    let steps = steps.map(|(index, step)| step_clause(step, previous(index), str::to_owned));
    let choices = run.choices.choices.iter();
    let choices = choices.map(|(name, answer)| describe_choice(name, *answer));
    let steps = first_sentences(steps, "steps");
    let choices = first_sentences(choices, "random choices");
    format!("{steps}{choices}It shows {same}.")
}

/// Makes a sentence of each of the first clauses, and counts the others as `things`.
fn first_sentences(clauses: impl ExactSizeIterator<Item = String>, things: &str) -> String {
    const MOST: usize = 3;

    // The count takes a sentence too, so it never stands for a single clause.
    let all = clauses.len();
    let shown = if all <= MOST { all } else { MOST - 1 };
    let mut text: String = clauses
        .take(shown)
        .map(|clause| to_sentence(&clause) + " ")
        .collect();
    if shown < all {
        text += &format!("It has {} more {things}. ", all - shown);
    }
    text
}

fn to_sentence(clause: &str) -> String {
    let mut letters = clause.chars();
    let first = letters.next().map(|first| first.to_uppercase().to_string());
    format!("{}{}.", first.unwrap_or_default(), letters.as_str())
}

/// Describes a timeline step as a clause. `previous` is the step before it, or null.
pub fn describe_step(item: &Value, previous: &Value) -> String {
    step_clause(item, previous, |name| QuotedName(name).to_string())
}

/// Returns a string without its quotes, and any other value as JSON.
pub fn plain_text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// Describes a timeline step: when it runs, then what it does. `spell` formats a host's name.
fn step_clause(item: &Value, previous: &Value, spell: fn(&str) -> String) -> String {
    format!(
        "{}, {}",
        timing_clause(item, previous, spell),
        action_clause(item, spell)
    )
}

/// Describes when a step runs: its time or trigger, its delay, and the state that it waits for.
fn timing_clause(item: &Value, previous: &Value, spell: fn(&str) -> String) -> String {
    let awaits_previous = item["wait_for"]["is"] == AwaitedState::Accepted.name();
    let host = |value: &Value| spell(&plain_text(value));
    let when = match (item.get("at"), item.get("when").and_then(Value::as_object)) {
        (Some(at), _) => format!("at {}", plain_text(at)),
        (None, Some(when)) if when.contains_key("request") => {
            let stage = when
                .get("stage")
                .map_or(String::new(), |stage| format!(" ({})", plain_text(stage)));
            format!(
                "when the program sends {}{stage}",
                plain_text(&when["request"])
            )
        }
        (None, Some(when)) => {
            let node = when.get("node").map_or_else(|| "Sentinel".to_owned(), host);
            let rest = when.iter().filter(|(field, _)| *field != "node");
            let rest = rest.map(|(field, value)| match field.as_str() {
                "failover_state" => format!("enters {}", plain_text(value)),
                _ => format!("{field} {}", plain_text(value)),
            });
            format!("when {node} {}", rest.collect::<Vec<_>>().join(" and "))
        }
        (None, None) if awaits_previous && previous["do"].get("reshard").is_some() => {
            "once the resharding has ended".to_owned()
        }
        (None, None) if awaits_previous => "once the previous step has succeeded".to_owned(),
        (None, None) if item["then"] == true && !previous.is_null() => {
            "once the previous step has run".to_owned()
        }
        (None, None) => "at the start".to_owned(),
    };

    let after = item.get("after").map_or(String::new(), |after| {
        format!(" and after {}", plain_text(after))
    });
    let wait = item
        .get("wait_for")
        .map_or(String::new(), |wait| match wait.get("node") {
            Some(node) => format!(" and {} is {}", host(node), plain_text(&wait["is"])),
            None if awaits_previous => String::new(),
            None => " and the cluster is healthy".to_owned(),
        });
    format!("{when}{after}{wait}")
}

/// Describes what a step does.
fn action_clause(item: &Value, spell: fn(&str) -> String) -> String {
    let action = item["do"].as_object().and_then(|all| all.iter().next());
    let Some((kind, fields)) = action else {
        return "continue".to_owned();
    };

    let host = |value: &Value| spell(&plain_text(value));
    match (kind.as_str(), fields.get("run").and_then(Value::as_array)) {
        ("command" | "send", Some(run)) => {
            let commands: Vec<String> = run.iter().map(plain_text).collect();
            let node = fields.get("node").map(host).unwrap_or_default();
            format!("run {} on {node}", commands.join(", "))
        }
        ("exercise", _) => {
            let families = fields.get("families").and_then(Value::as_array);
            let names: Vec<String> = families.into_iter().flatten().map(plain_text).collect();
            if names.is_empty() {
                "send commands of all families".to_owned()
            } else {
                format!("send commands of these families: {}", names.join(", "))
            }
        }
        ("sentinel", _) if fields["failover"].is_string() => format!(
            "ask a Sentinel for a {} failover",
            plain_text(&fields["failover"])
        ),
        (kind, _) => describe_action(kind, fields, spell),
    }
}

/// Describes an action that sends no commands, from its key and its fields in a scenario.
fn describe_action(kind: &str, fields: &Value, spell: fn(&str) -> String) -> String {
    let names_in = |value: &Value| -> Vec<String> {
        let values = value
            .as_array()
            .map_or(std::slice::from_ref(value), Vec::as_slice);
        values.iter().filter_map(Value::as_str).map(spell).collect()
    };
    let names = |field: &str| names_in(&fields[field]);

    let groups = fields["groups"].as_array().into_iter().flatten();
    let groups: Vec<String> = groups.map(|group| names_in(group).join(", ")).collect();
    let target = match (names("from"), names("to")) {
        _ if !groups.is_empty() => groups.join(" from "),
        (_, to) if to.is_empty() => [names("node"), names("name")].concat().join(", "),
        (from, to) if from.is_empty() => format!("{} to {}", names("name").concat(), to.join(", ")),
        (from, to) if kind == "reshard" => format!("{} to {}", from.concat(), to.concat()),
        (from, to) => describe_connections(from, to, fields["both_ways"] == true),
    };

    let mut text =
        ActionKind::named(kind).map_or_else(|| kind.to_owned(), |kind| kind.instruction(&target));
    if fields["direction"].is_string() {
        text.push_str(" in one direction");
    }
    for (field, lead) in [
        ("version", "as"),
        ("address", "at"),
        ("lasts", "for"),
        ("restart_after", "and restart it after"),
    ] {
        if let Some(value) = fields[field].as_str() {
            text += &format!(" {lead} {value}");
        }
    }
    text
}

/// Formats a scenario with one line per field, and per element of a list of objects.
pub fn text(scenario: &Value) -> String {
    let Some(fields) = scenario.as_object() else {
        return scenario.to_string();
    };
    let rank = |name: &str| ORDER.iter().take_while(|known| **known != name).count();
    let mut names: Vec<&String> = fields.keys().collect();
    names.compact_sort_by_key(|name| (rank(name), name.as_str()));
    let lines = names.into_iter().map(|name| {
        let value = &fields[name];
        let value = match (value.as_array(), value.as_object()) {
            (Some(items), _) if items.iter().any(Value::is_object) => {
                let items = items.iter().map(format_on_one_line).join(",\n    ");
                format!("[\n    {items}\n  ]")
            }
            (_, Some(members)) if is_long(name, members.len()) => {
                let members = members.iter();
                let members = members.map(|(name, value)| format!("    {}: {value}", json!(name)));
                format!("{{\n{}\n  }}", members.collect::<Vec<_>>().join(",\n"))
            }
            (_, _) => format_on_one_line(value),
        };
        format!("  {}: {value}", json!(name))
    });
    format!("{{\n{}\n}}\n", lines.collect::<Vec<_>>().join(",\n"))
}

/// Returns whether the object in this field gets a line for each member.
fn is_long(field: &str, members: usize) -> bool {
    match field {
        "choices" => members > 1,
        "config" | "server_config" => members > 3,
        _ => false,
    }
}

/// Formats a value on one line, with identifying members first.
fn format_on_one_line(value: &Value) -> String {
    match value {
        Value::Object(members) => {
            let mut members: Vec<_> = members.iter().collect();
            members.compact_sort_by_key(|(name, _)| !FIRST.contains(&name.as_str()));
            let members = members
                .into_iter()
                .map(|(name, value)| format!("{}: {}", json!(name), format_on_one_line(value)));
            format!("{{{}}}", members.collect::<Vec<_>>().join(", "))
        }
        Value::Array(items) => {
            format!("[{}]", items.iter().map(format_on_one_line).join(", "))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value.to_string(),
    }
}

/// The members that come first in an object.
const FIRST: [&str; 7] = ["name", "at", "when", "then", "wait_for", "node", "from"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_description_counts_what_follows_its_first_sentences() {
        let text = |count: u32| first_sentences((0..count).map(|n| format!("step {n}")), "steps");
        assert_eq!(text(3), "Step 0. Step 1. Step 2. ");
        assert_eq!(text(900), "Step 0. Step 1. It has 898 more steps. ");
    }
}
