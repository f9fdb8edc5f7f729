//! Paths into a scenario's JSON, and edits by path.

use serde_json::Value;

/// A path into a JSON value, from the root.
pub type JsonPath = Vec<JsonPathSegment>;

/// One component of a [`JsonPath`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JsonPathSegment {
    /// The name of an object's member.
    Member(String),
    /// The index of an array's element.
    Element(usize),
}

/// Returns the paths of all nested values, in breadth-first order.
pub fn places(scenario: &Value) -> Vec<JsonPath> {
    let mut places: Vec<JsonPath> = vec![Vec::new()];
    let mut next = 0;
    while let Some(path) = places.get(next).cloned() {
        let steps: Vec<JsonPathSegment> = match at(scenario, &path) {
            Some(Value::Object(members)) => members
                .keys()
                .cloned()
                .map(JsonPathSegment::Member)
                .collect(),
            Some(Value::Array(elements)) => {
                (0..elements.len()).map(JsonPathSegment::Element).collect()
            }
            Some(Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) | None => {
                Vec::new()
            }
        };
        for step in steps {
            places.push([path.clone(), vec![step]].concat());
        }
        next += 1;
    }
    // The root is not a part.
    places.remove(0);
    places
}

/// Returns the value at `path`.
pub fn at<'v>(value: &'v Value, path: &[JsonPathSegment]) -> Option<&'v Value> {
    path.iter().try_fold(value, |value, step| match step {
        JsonPathSegment::Member(name) => value.get(name),
        JsonPathSegment::Element(index) => value.get(index),
    })
}

fn at_mut<'v>(value: &'v mut Value, path: &[JsonPathSegment]) -> Option<&'v mut Value> {
    path.iter().try_fold(value, |value, step| match step {
        JsonPathSegment::Member(name) => value.get_mut(name),
        JsonPathSegment::Element(index) => value.get_mut(index),
    })
}

/// Returns a copy of the scenario without the value at `path`.
pub fn without(scenario: &Value, path: &[JsonPathSegment]) -> Value {
    let mut smaller = scenario.clone();
    if let Some((last, outside)) = path.split_last() {
        match (at_mut(&mut smaller, outside), last) {
            (Some(Value::Object(members)), JsonPathSegment::Member(name)) => {
                members.remove(name);
            }
            (Some(Value::Array(elements)), JsonPathSegment::Element(index)) => {
                elements.remove(*index);
            }
            (_, JsonPathSegment::Member(_) | JsonPathSegment::Element(_)) => {}
        }
    }
    smaller
}

/// Returns a copy of the scenario with `part` at `path`, if that exists.
pub fn with(scenario: &Value, path: &[JsonPathSegment], part: Value) -> Value {
    let mut other = scenario.clone();
    if let Some(old) = at_mut(&mut other, path) {
        *old = part;
    }
    other
}
