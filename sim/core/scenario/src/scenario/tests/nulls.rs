//! Tests that `null` counts as omitting a field.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::spellings::meaning;
use super::{base, parse_value, set, shipped};
use crate::scenario::parse;

/// Appends the JSON pointer of every field below `value`.
fn collect_fields(value: &Value, pointer: &str, fields: &mut Vec<String>) {
    for (index, entry) in value.as_array().into_iter().flatten().enumerate() {
        collect_fields(entry, &format!("{pointer}/{index}"), fields);
    }
    for (key, inner) in value.as_object().into_iter().flatten() {
        let field = format!("{pointer}/{key}");
        if key != "choices" && key != "library" {
            collect_fields(inner, &field, fields);
        }
        fields.push(field);
    }
}

#[test]
fn each_field_of_the_library_means_the_same_if_null_and_if_omitted() {
    let mut tried = BTreeSet::new();
    let mut optional = 0;

    for file in shipped() {
        let document: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
        let mut fields = Vec::new();
        collect_fields(&document, "", &mut fields);

        for field in fields {
            let (parent, key) = field.rsplit_once('/').unwrap();
            let is_action = parent.ends_with("/do");
            let is_switch = ["/sentinel", "/cluster", "/dns", "/choices"].contains(&&*field)
                || key == "health_check";
            if is_action || is_switch || !tried.insert(field.replace(char::is_numeric, "")) {
                continue;
            }

            let mut with_null = document.clone();
            set(&mut with_null, &field, Value::Null);
            let mut without = document.clone();
            let siblings = without.pointer_mut(parent).unwrap();
            siblings.as_object_mut().unwrap().remove(key);

            let expected = parse_value(&without).ok().map(meaning);
            let found = parse_value(&with_null).map(meaning);
            assert!(
                found.as_ref().ok() == expected.as_ref(),
                "{}, {field}: {:?}",
                file.display(),
                found.err()
            );
            optional += usize::from(expected.is_some());
        }
    }
    assert!(optional > 100, "{optional}");
}

#[test]
fn empty_values_of_yaml_are_omitted() {
    let plan = |rest: &str| {
        let text = format!("name: s\nnodes: [{{name: a}}]\n{rest}");
        meaning(parse(&text, "s.yaml").unwrap_or_else(|error| panic!("{error}")))
    };

    for empty in [
        "network:\n  loss:",
        "network:\n  # loss: 2%",
        "timeline:\nclients:\nphases:\nchecks:\nversion:",
        "config:\n  maxclients:\n  slave-priority:",
    ] {
        assert_eq!(plan(empty), plan(""), "{empty}");
    }
}

#[test]
fn a_null_setting_of_a_node_keeps_that_of_the_scenario() {
    let mut document = base();
    let settings = json!({"save": "60 1", "requirepass": true, "repl-diskless-sync": false});
    set(&mut document, "/config", settings);
    let expected = meaning(parse_value(&document).unwrap());

    let nulls = json!({"save": null, "requirepass": null, "repl-diskless-sync": null});
    set(&mut document, "/nodes/0/config", nulls);
    assert_eq!(meaning(parse_value(&document).unwrap()), expected);
}

#[test]
fn null_hides_no_mistake() {
    for (field, value, expected) in [
        ("/sentinal", json!(null), "unknown field \"sentinal\""),
        ("/config", json!({"hertz": null}), "\"hertz\""),
        ("/name", json!(null), "missing field"),
        ("/timeline", json!([null]), "timeline[0]: found null"),
        (
            "/timeline",
            json!([{"at": "1s", "do": {"crash": null}}]),
            "do.crash: found null",
        ),
        (
            "/clients/0/library",
            json!({"preset": "valkey-go-redirect", "capa": null}),
            "capa",
        ),
    ] {
        let mut document = base();
        set(&mut document, field, value);
        let error = parse_value(&document).expect_err(field).to_string();
        assert!(error.contains(expected), "{error}");
    }
}
