//! Continues validation after an error, so that all mistakes in a scenario are reported at once.
//!
//! Validation stops at the first mistake. Recovery removes the mistaken value from the document and
//! validates again. It drops the errors that a removal may have caused.

use serde_json::Value;

use super::error::FieldError;
use super::json_path::{RemovedJsonValue, remove, split_index, strip_key};
use rebound_server::text::lookalike;

/// The maximum number of times that a document is validated again.
const MAX_ROUNDS: usize = 50;

/// The parts of a scenario that others refer to, each with the parts whose validity depends on it.
/// The first match counts, and the empty path is the whole scenario.
const DEPENDENTS: [(&str, &[&str]); 23] = [
    ("version", &["expect"]),
    ("checks", &["expect"]),
    ("config", &["password"]),
    ("budget", &["clients"]),
    ("phases", &["phases", "clients", "timeline", "faults"]),
    ("nodes[].name", &[""]),
    ("nodes[].zone", &["network", "timeline", "faults"]),
    ("nodes[].config", &["password"]),
    ("nodes[].*", &["sentinel.primary"]),
    ("nodes", &[""]),
    ("clients[].name", &["network", "timeline", "faults"]),
    ("clients[].zone", &["network", "timeline", "faults"]),
    ("clients[].*", &[]),
    ("clients", &["network", "timeline", "faults"]),
    ("sentinel.count", &[""]),
    ("sentinel.version", &["timeline", "faults"]),
    ("sentinel.service", &["timeline", "faults"]),
    ("sentinel.*", &["sentinel"]),
    ("sentinel", &[""]),
    ("cluster", &[""]),
    ("names", &[""]),
    ("dns", &["dns.records", "timeline", "faults"]),
    ("allow_several_primaries", &["nodes"]),
];

/// Returns the paths at which an error may be due to the removal of `path`.
fn dependent_paths(path: &str) -> Vec<String> {
    let mut paths = Vec::new();
    let mut pattern = path.to_owned();
    if let (Some(open), Some(close)) = (path.find('['), path.find(']'))
        && open < close
    {
        // The fields of a list's entry depend on each other.
        paths.push(path[..=close].to_owned());
        pattern.replace_range(open + 1..close, "");
    } else if !path.contains('.') {
        // An unknown section may be a misspelling of one that others need.
        let sections = [&["name"][..], &DEPENDENTS.map(|(section, _)| section)].concat();
        pattern = lookalike(path, &sections).unwrap_or(path).to_owned();
    }

    let entry = DEPENDENTS
        .iter()
        .find(|(part, _)| match part.strip_suffix('*') {
            Some(start) => pattern.starts_with(start),
            None => strip_key(&pattern, part).is_some(),
        });
    if let Some((_, dependents)) = entry {
        paths.extend(dependents.iter().map(|&dependent| dependent.to_owned()));
    }
    paths
}

/// Converts a path in the document after `removals` to the path in the original document.
fn original_path(path: &str, removals: &[RemovedJsonValue]) -> String {
    removals
        .iter()
        .rev()
        .fold(path.to_owned(), |path, removed| {
            let entry = path.strip_prefix(&removed.parent).and_then(split_index);
            match (entry, removed.index) {
                (Some((index, rest)), Some(gap)) if index >= gap => {
                    format!("{}[{}]{rest}", removed.parent, index + 1)
                }
                _ => path,
            }
        })
}

/// Returns the mistakes of `document` that do not depend on each other.
pub(super) fn independent_errors(
    mut document: Value,
    validate: impl Fn(&Value) -> Option<FieldError>,
) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut removals = Vec::new();
    // The original paths of the values that have lost a part, and of those that depend on one.
    let mut incomplete: Vec<String> = Vec::new();
    let mut doubtful: Vec<String> = Vec::new();

    for _ in 0..MAX_ROUNDS {
        let Some(error) = validate(&document) else {
            break;
        };

        // Report the error, unless an earlier removal may have caused it.
        let path = error.path.clone();
        let original = original_path(&path, &removals);
        let covers = |part: &String| part.is_empty() || strip_key(&original, part).is_some();
        let lacks_removed_part = incomplete.contains(&original);
        let depends_on_removal = error.concerns_meaning && doubtful.iter().any(covers);
        let is_consequence = lacks_removed_part || depends_on_removal;
        if !is_consequence {
            errors.push(FieldError {
                path: original,
                ..error
            });
        }

        // Remove the mistake, and supply what the next validation needs to get further.
        let removed = remove(&mut document, &path);
        let Some(fields) = document.as_object_mut() else {
            break;
        };
        let lacks_name = !fields.contains_key("name");
        if lacks_name {
            fields.insert("name".to_owned(), "unnamed".into());
        }
        if path.starts_with("nodes[") && !fields.contains_key("cluster") {
            // The node may have lost its `replica_of`.
            fields.insert("allow_several_primaries".to_owned(), true.into());
        }

        match removed {
            Some(removed) => {
                incomplete.push(original_path(&removed.parent, &removals));
                doubtful.extend(dependent_paths(&original_path(&removed.path, &removals)));
                removals.push(removed);
            }
            // The added name is progress, although nothing was removed.
            None if lacks_name => {}
            None => break,
        }
    }
    errors
}
