//! Paths into a scenario's JSON, and edits by path.

use serde_json::Value;

/// A path into a JSON value, from the root.
pub type Place = Vec<Step>;

/// One component of a [`Place`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The name of an object's member.
    Member(String),
    /// The index of an array's element.
    Element(usize),
}

/// Returns the paths of all nested values, in breadth-first order.
pub fn places(scenario: &Value) -> Vec<Place> {
    let mut places: Vec<Place> = vec![Vec::new()];
    let mut next = 0;
    while let Some(place) = places.get(next).cloned() {
        let steps: Vec<Step> = match at(scenario, &place) {
            Some(Value::Object(members)) => members.keys().cloned().map(Step::Member).collect(),
            Some(Value::Array(elements)) => (0..elements.len()).map(Step::Element).collect(),
            Some(Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) | None => {
                Vec::new()
            }
        };
        let inner = steps.into_iter().map(|step| {
            let mut inner = place.clone();
            inner.push(step);
            inner
        });
        places.extend(inner);
        next += 1;
    }
    // The root is not a part.
    places.remove(0);
    places
}

/// Returns the value at `place`.
pub fn at<'v>(value: &'v Value, place: &[Step]) -> Option<&'v Value> {
    place.iter().try_fold(value, |value, step| match step {
        Step::Member(name) => value.get(name),
        Step::Element(index) => value.get(index),
    })
}

fn at_mut<'v>(value: &'v mut Value, place: &[Step]) -> Option<&'v mut Value> {
    place.iter().try_fold(value, |value, step| match step {
        Step::Member(name) => value.get_mut(name),
        Step::Element(index) => value.get_mut(index),
    })
}

/// Returns a copy of the scenario without the value at `place`.
pub fn without(scenario: &Value, place: &[Step]) -> Value {
    let mut smaller = scenario.clone();
    if let Some((last, outside)) = place.split_last() {
        match (at_mut(&mut smaller, outside), last) {
            (Some(Value::Object(members)), Step::Member(name)) => {
                members.remove(name);
            }
            (Some(Value::Array(elements)), Step::Element(index)) => {
                elements.remove(*index);
            }
            (_, Step::Member(_) | Step::Element(_)) => {}
        }
    }
    smaller
}

/// Returns a copy of the scenario with `part` at `place`, if that exists.
pub fn with(scenario: &Value, place: &[Step], part: Value) -> Value {
    let mut other = scenario.clone();
    if let Some(old) = at_mut(&mut other, place) {
        *old = part;
    }
    other
}
