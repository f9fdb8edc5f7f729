//! The JSON paths of a fault search that exist only if the search happens to find a certain step,
//! cause or chain of redirects. Any change of the model can lead the search elsewhere, so these
//! paths are looked up in the schemas when the output lacks them.

use std::collections::BTreeSet;

use rebound_sim::results::Cause;
use serde_json::Value;

use crate::release::Release;

/// The current schemas of a fault search's result and of the scenarios in it.
pub struct SearchSchema {
    result: Value,
    scenario: Value,
}

impl SearchSchema {
    /// Asks the current binary for the schemas.
    pub fn of(release: &Release) -> SearchSchema {
        let schema = |name| {
            let text = release.expect(&format!("schema {name}"), &[0]).stdout;
            serde_json::from_str(&text).expect("JSON")
        };
        SearchSchema {
            result: schema("swarm"),
            scenario: schema("scenario"),
        }
    }

    /// Returns whether `path` depends on what a search finds, and can still have all of `types`.
    pub fn allows(&self, path: &str, types: &BTreeSet<String>) -> bool {
        let declared = if let Some(inner) = path.strip_prefix(".finds[].ways[].scenario") {
            types_at(&self.scenario, &self.scenario, inner)
        } else if path.strip_prefix(".sweep.causes.").is_some_and(names_cause) {
            types_at(&self.result, &self.result, path)
        } else {
            return false;
        };
        types.iter().all(|kind| declared.contains(&kind.as_str()))
    }
}

/// Returns whether `path` is an existing check, or starts with a check and one of its causes. The
/// schema accepts any key in these places.
fn names_cause(path: &str) -> bool {
    let mut keys = path.split('.');
    let (check, name) = (keys.next(), keys.next());
    Cause::all().any(|cause| {
        check == Some(cause.check().name()) && name.is_none_or(|name| name == cause.name())
    })
}

/// Returns the types that `schema`, a part of `root`, declares at `path`.
fn types_at<'a>(root: &'a Value, schema: &'a Value, path: &str) -> Vec<&'a str> {
    let reference = schema["$ref"].as_str();
    let target = reference.and_then(|it| root.pointer(it.trim_start_matches('#')));
    let lists = ["anyOf", "oneOf", "allOf"].map(|keyword| schema[keyword].as_array());
    let alternatives = lists.into_iter().flatten().flatten().chain(target);
    let mut types: Vec<&str> = alternatives
        .flat_map(|alternative| types_at(root, alternative, path))
        .collect();
    if let Some(rest) = path.strip_prefix("[]") {
        types.extend(types_at(root, &schema["items"], rest));
    } else if let Some(path) = path.strip_prefix('.') {
        let (key, rest) = path.split_at(path.find(['.', '[']).unwrap_or(path.len()));
        let field = schema["properties"].get(key);
        let field = field.unwrap_or(&schema["additionalProperties"]);
        types.extend(types_at(root, field, rest));
    } else {
        let listed = schema["type"].as_array().into_iter().flatten();
        types.extend(listed.chain([&schema["type"]]).filter_map(Value::as_str));
    }
    types
}

#[test]
fn a_path_must_exist_in_the_schema_with_its_type() {
    let schema = SearchSchema::of(&Release::named("5b112ed"));
    let allows = |path: &str, kind: &str| schema.allows(path, &[kind.to_owned()].into());
    let step = ".finds[].ways[].scenario.timeline[]";
    assert!(allows(&format!("{step}.do.command.run[]"), "string"));
    assert!(!allows(&format!("{step}.do.command.run[]"), "boolean"));
    assert!(!allows(&format!("{step}.do.command.gone"), "string"));
    let cause = ".sweep.causes.bounce.hand-over";
    assert!(allows(&format!("{cause}.hops.A B.runs"), "integer"));
    assert!(!allows(&format!("{cause}.hops.A B.gone"), "integer"));
    assert!(!allows(".sweep.causes.bounce.gone.runs", "integer"));
    // Every search prints this field, so the schema is no excuse for its absence.
    assert!(!allows(".budget", "integer"));
}
