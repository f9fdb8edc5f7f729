//! The names of client libraries in stored scenarios and overrides.

use serde_json::Value;

/// The name in format 1 of each library whose name has another meaning today, and today's.
const REUSED: [(&str, &str); 5] = [
    ("rueidis", "rueidis-redirect"),
    (
        "stackexchange-redis-sentinel",
        "stackexchange-redis-2-sentinel",
    ),
    ("valkey-go", "valkey-go-redirect"),
    ("valkey-java", "valkey-java-redirect"),
    ("valkey-py", "valkey-py-redirect"),
];

/// The names that releases up to `b33b1f9` accepted, each with its successor.
const REMOVED: [(&str, &str); 5] = [
    ("valkey-go-plain", "valkey-go"),
    ("valkey-go-plain-recipe", "valkey-go-recipe"),
    ("valkey-java-plain", "valkey-java"),
    ("valkey-py-plain", "valkey-py"),
    ("valkey-py-plain-recipe", "valkey-py-recipe"),
];

fn look_up(table: &[(&str, &'static str)], name: &str) -> Option<&'static str> {
    let mut rows = table.iter();
    let (_, current) = rows.find(|(former, _)| former.eq_ignore_ascii_case(name))?;
    Some(current)
}

/// Returns today's name of the library that `name` meant in format 1, if it means another today.
pub fn former_meaning(name: &str) -> Option<&'static str> {
    look_up(&REUSED, name)
}

/// Returns the name that has replaced `name`, if that was removed.
pub fn successor(name: &str) -> Option<&'static str> {
    look_up(&REMOVED, name)
}

/// Returns the name of a client group's library, if it states one.
pub fn library_of(group: &Value) -> Option<&str> {
    let library = &group["library"];
    library.get("preset").unwrap_or(library).as_str()
}

/// Replaces each library of a scenario for which `new_name` has a name.
///
/// [`former_meaning`] must come before [`successor`], whose results it would rename again.
pub fn rename_libraries(document: &mut Value, new_name: fn(&str) -> Option<&'static str>) {
    let groups = document.get_mut("clients").and_then(Value::as_array_mut);
    for group in groups.into_iter().flatten() {
        let Some(current) = library_of(group).and_then(new_name) else {
            continue;
        };
        let library = &mut group["library"];
        if library.is_object() {
            library["preset"] = current.into();
        } else {
            *library = current.into();
        }
    }
}

/// Returns the first removed name in the value of an override, which may be JSON, and its successor.
pub fn find_removed(value: &str) -> Option<(&str, &'static str)> {
    let mut words = value.split(|char: char| !char.is_ascii_alphanumeric() && char != '-');
    words.find_map(|word| Some((word, successor(word)?)))
}
