//! JSON paths as errors print them, such as `timeline[2].do.crash`. A key may contain dots.

use serde_json::Value;

/// Returns the path of the field `key` of the object at `path`.
pub(super) fn join(path: &str, key: &str) -> String {
    if path.is_empty() {
        key.to_owned()
    } else {
        format!("{path}.{key}")
    }
}

/// Returns the rest of `path` if its first parts are `key`.
pub(super) fn strip_key<'p>(path: &'p str, key: &str) -> Option<&'p str> {
    let rest = path.strip_prefix('.').unwrap_or(path).strip_prefix(key)?;
    (!path.is_empty() && (rest.is_empty() || rest.starts_with(['.', '[']))).then_some(rest)
}

/// Splits a path that starts with `[index]`.
pub(super) fn split_index(path: &str) -> Option<(usize, &str)> {
    let (index, rest) = path.strip_prefix('[')?.split_once(']')?;
    Some((index.parse().ok()?, rest))
}

/// Returns the value at `path`, unless one of its keys has a dot or a slash.
pub(super) fn get_mut<'d>(document: &'d mut Value, path: &str) -> Option<&'d mut Value> {
    document.pointer_mut(&format!(
        "/{}",
        path.replace(']', "").replace(['.', '['], "/")
    ))
}

/// A value that [`remove`] has taken out of a document.
pub(super) struct RemovedJsonValue {
    pub path: String,
    /// The path of the list or object that held it.
    pub parent: String,
    /// Its index, if that was a list.
    pub index: Option<usize>,
}

/// Removes the value at `path`, or else its nearest ancestor. Returns `None` for the root.
pub(super) fn remove(document: &mut Value, path: &str) -> Option<RemovedJsonValue> {
    remove_below(document, path, path)
}

fn remove_below(value: &mut Value, path: &str, rest: &str) -> Option<RemovedJsonValue> {
    let removed = |after: &str, index| RemovedJsonValue {
        path: path[..path.len() - after.len()].to_owned(),
        parent: path[..path.len() - rest.len()].to_owned(),
        index,
    };
    match value {
        Value::Array(items) => {
            let (index, after) = split_index(rest)?;
            remove_below(items.get_mut(index)?, path, after).or_else(|| {
                items.remove(index);
                Some(removed(after, Some(index)))
            })
        }
        Value::Object(fields) => {
            let keys = fields.keys();
            let keys = keys.filter_map(|key| Some((key.clone(), strip_key(rest, key)?)));
            let (key, after) = keys.max_by_key(|(key, _)| key.len())?;
            remove_below(fields.get_mut(&key)?, path, after).or_else(|| {
                fields.remove(&key);
                Some(removed(after, None))
            })
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => None,
    }
}
