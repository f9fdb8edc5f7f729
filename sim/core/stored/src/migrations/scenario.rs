//! Scenarios. Releases up to `905181a` wrote five fields under other names, and hashed those names.

use serde_json::{Map, Value};

use super::scenario_format::without_format;

/// The former name of each field, and today's. The first entry of a field is the one that was written.
const RENAMED: [(&str, &str); 7] = [
    ("behaviour", "version"),
    ("behavior", "version"),
    ("behaviours", "versions"),
    ("behaviors", "versions"),
    ("policy", "library"),
    ("loss_ppm", "loss"),
    ("chance_ppm", "chance"),
];

/// The former fields with this suffix had parts per million, where today's have a percentage.
const PPM_SUFFIX: &str = "_ppm";
const PPM_PER_PERCENT: f64 = 10_000.0;

/// A line for each built-in scenario whose text has changed, but not its runs: the hash of its text,
/// the hash under which stored files know it, and its name.
const CONVERTED_TEXTS: &str = include_str!("scenario_hashes.txt");

/// A field that a document had under its former name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormerField {
    /// The path of its object, such as `clients[0]`.
    pub parent: String,
    pub former: &'static str,
    pub current: &'static str,
    /// True if the object had both names. The former field is then dropped.
    pub is_duplicate: bool,
}

/// Gives the former fields of a scenario today's names and units, and returns them for messages.
pub fn migrate(document: &mut Value) -> Vec<FormerField> {
    let mut migrated = Vec::new();
    visit_renamable(document, &mut |path, object, fields| {
        for (former, current) in RENAMED {
            if !fields.contains(&current) {
                continue;
            }
            let Some(mut value) = object.remove(former) else {
                continue;
            };

            if former.ends_with(PPM_SUFFIX)
                && let Some(ppm) = value.as_u64()
            {
                value = format!("{}%", ppm as f64 / PPM_PER_PERCENT).into();
            }
            migrated.push(FormerField {
                parent: path.to_owned(),
                former,
                current,
                is_duplicate: object.contains_key(current),
            });
            object.entry(current).or_insert(value);
        }
    });
    migrated
}

/// Returns today's name of a field, for the stored keys of `--set`.
pub fn current_name(field: &str) -> &str {
    let renamed = RENAMED.iter().find(|(former, _)| *former == field);
    renamed.map_or(field, |(_, current)| current)
}

/// Returns the text that the hash of a document covers. It has the former names and no `format`,
/// so that stored hashes still match.
pub fn hashed_text(document: &Value) -> String {
    let mut document = without_format(document);
    visit_renamable(&mut document, &mut |_, object, fields| {
        for (former, current) in RENAMED {
            if fields.contains(&current)
                && let Some(mut value) = object.remove(current)
            {
                if former.ends_with(PPM_SUFFIX)
                    && let Some(ppm) = ppm_of(&value)
                {
                    value = ppm.into();
                }
                object.insert(former.to_owned(), value);
            }
        }
    });
    document.to_string()
}

/// Returns the hash under which stored files know the text with this `hash`. The two differ only for
/// a built-in scenario whose text has changed, but not its runs.
pub fn stored_hash(hash: u128) -> u128 {
    let prefix = format!("{hash:032x} ");
    let former = CONVERTED_TEXTS.lines().find_map(|line| {
        let (former, _name) = line.strip_prefix(&prefix)?.split_once(' ')?;
        u128::from_str_radix(former, 16).ok()
    });
    former.unwrap_or(hash)
}

fn ppm_of(percentage: &Value) -> Option<u64> {
    let digits = percentage.as_str()?.trim().trim_end_matches('%');
    let percent: f64 = digits.trim().parse().ok()?;
    Some((percent * PPM_PER_PERCENT).round() as u64)
}

/// Receives the path of an object, the object, and today's names of its renamed fields.
type Visitor<'v> = dyn FnMut(&str, &mut Map<String, Value>, &[&str]) + 'v;

/// Visits each object of a scenario that can have a renamed field.
fn visit_renamable(document: &mut Value, visit: &mut Visitor<'_>) {
    const PLACES: [(&[&str], &[&str]); 12] = [
        (&[], &["version"]),
        (&["nodes"], &["version"]),
        (&["clients"], &["library"]),
        (&["expect"], &["versions"]),
        (&["network"], &["loss"]),
        (&["network", "paths"], &["loss"]),
        (&["network", "paths", "backward"], &["loss"]),
        (&["timeline", "do", "loss"], &["loss"]),
        (&["timeline", "do", "restart"], &["version"]),
        (&["faults", "may"], &["chance"]),
        (&["faults", "may", "do", "loss"], &["loss"]),
        (&["faults", "may", "do", "restart"], &["version"]),
    ];
    for (keys, fields) in PLACES {
        visit_place(document, "", keys, fields, visit);
    }
}

/// Visits the objects that `keys` lead to, in every entry of the lists on the way.
fn visit_place(
    value: &mut Value,
    path: &str,
    keys: &[&str],
    fields: &[&str],
    visit: &mut Visitor<'_>,
) {
    match (value, keys) {
        (Value::Array(entries), _) => {
            for (index, entry) in entries.iter_mut().enumerate() {
                visit_place(entry, &format!("{path}[{index}]"), keys, fields, visit);
            }
        }
        (Value::Object(object), []) => visit(path, object, fields),
        (Value::Object(object), [key, rest @ ..]) => {
            if let Some(inner) = object.get_mut(*key) {
                let dot = if path.is_empty() { "" } else { "." };
                visit_place(inner, &format!("{path}{dot}{key}"), rest, fields, visit);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn scenario([version, versions, library, loss, chance]: [&str; 5], rate: Value) -> Value {
        let actions = [
            json!({"loss": {loss: rate}}),
            json!({"restart": {version: "9.1"}}),
        ];
        json!({
            version: "8.1",
            "nodes": [{version: "9.0"}],
            "sentinel": {"version": "9.0"},
            "network": {loss: rate, "paths": [{loss: rate, "backward": {loss: rate}}]},
            "clients": [{library: "jedis"}],
            "timeline": actions.clone().map(|action| json!({"do": action})),
            "faults": {"may": actions.map(|action| json!({chance: rate, "do": action}))},
            "expect": [{versions: ["8.1"]}],
        })
    }

    #[test]
    fn a_migrated_scenario_has_todays_fields_and_its_former_hash() {
        let former_names = [
            "behaviour",
            "behaviours",
            "policy",
            "loss_ppm",
            "chance_ppm",
        ];
        let former = scenario(former_names, json!(12_345));
        let current = scenario(
            ["version", "versions", "library", "loss", "chance"],
            json!("1.2345%"),
        );

        let mut migrated = former.clone();
        assert_eq!(migrate(&mut migrated).len(), 13);
        assert_eq!(migrated, current);
        assert_eq!(migrate(&mut migrated), []);

        assert_eq!(hashed_text(&current), former.to_string());
        assert_eq!(hashed_text(&former), former.to_string());
    }
}
