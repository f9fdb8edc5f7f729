//! Programs keep working: every command, flag, name and output field of a release still exists.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::release::Release;
use crate::sampling::one_in;
use crate::schema::SearchSchema;

/// Fields of a sweep's report that now need `--timing`.
const TIMING_FIELDS: [&str; 3] = [".wall_ns", ".events_per_s", ".seeds_per_s"];

/// Whether this platform runs programs in virtual time.
const CAN_RUN_PROGRAMS: bool = cfg!(target_os = "linux");

/// The key of positional arguments among a command's flags.
const POSITIONAL: &str = "(argument)";

/// The possible values of each flag, or the types at each path of a document.
type Sets = BTreeMap<String, BTreeSet<String>>;

/// The contents of `offered.json`.
#[derive(Deserialize, Serialize)]
pub struct Offered {
    /// Flags by command.
    commands: BTreeMap<String, Sets>,
    /// Behaviours, remedies and policies, each as `KIND NAME`.
    names: BTreeSet<String>,
    /// Outputs by command line.
    outputs: BTreeMap<String, Shape>,
}

#[derive(Deserialize, Serialize)]
struct Shape {
    code: i32,
    schema: Option<String>,
    paths: Sets,
}

impl Offered {
    /// Returns what the current binary offers, with the outputs of `lines` in `release`.
    pub fn observe<'a>(release: &Release, lines: impl Iterator<Item = &'a str>) -> Offered {
        let help = release.expect("--help", &[0]).stdout;
        let entries = help.lines().filter_map(|line| line.strip_prefix("  "));
        let words = entries.filter_map(|entry| entry.split("  ").next());
        let is_name = |word: &&str| {
            word.starts_with(char::is_lowercase) && !word.contains(' ') && *word != "help"
        };
        let commands = words.filter(is_name).map(|command| {
            let help = release.expect(&format!("{command} --help"), &[0]).stdout;
            (command.to_owned(), parse_flags(&help))
        });
        let outputs = lines.map(|line| (line.to_owned(), observe(release, line)));
        Offered {
            commands: commands.collect(),
            names: names(release),
            outputs: outputs.collect(),
        }
    }
}

/// Returns the current names of behaviours, remedies and policies, each as `KIND NAME`.
fn names(release: &Release) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for command in ["behaviours", "policies"] {
        let report = release.report(command, 0);
        for (kind, entries) in report.as_object().expect("an object") {
            for entry in entries.as_array().into_iter().flatten() {
                let aliases = entry["aliases"].as_array().into_iter().flatten();
                let all = aliases.chain([&entry["name"]]).filter_map(Value::as_str);
                names.extend(all.map(|name| format!("{kind} {name}")));
            }
        }
    }
    names
}

fn offered(release: &Release) -> Offered {
    serde_json::from_str(&release.read("offered.json")).expect("offered.json")
}

/// Asserts that `find_breaks` returns nothing for any release.
fn assert_no_breaks(find_breaks: impl Fn(&Release) -> Vec<String>) {
    let mut breaks = Vec::new();
    let releases = Release::all();
    // The sample is the newest release, which itself had to offer what the earlier ones did.
    for release in one_in(releases.len(), releases) {
        let found = find_breaks(&release).into_iter();
        breaks.extend(found.map(|what| format!("{}: {what}", release.name)));
    }
    assert!(breaks.is_empty(), "{}", breaks.join("\n"));
}

#[test]
fn commands_flags_and_values_remain() {
    assert_no_breaks(|release| {
        let mut breaks = Vec::new();
        for (command, old) in offered(release).commands {
            let new = parse_flags(&release.expect(&format!("{command} --help"), &[0]).stdout);
            for (flag, values) in old {
                // The help may hide a flag or a value that still parses. An invalid one fails
                // before `--help`.
                let parses = |value: &str| {
                    let line = if flag == POSITIONAL {
                        format!("{command} {value} --help")
                    } else {
                        format!("{command} {flag} {value} --help")
                    };
                    release.run(&line).code == 0
                };
                let remains = match new.get(&flag) {
                    Some(listed) => values.difference(listed).all(|value| parses(value)),
                    None if values.is_empty() => parses("1"),
                    None => values.iter().all(|value| parses(value)),
                };
                if !remains {
                    breaks.push(format!(
                        "{command} {flag} {values:?} is {:?}",
                        new.get(&flag)
                    ));
                }
            }
        }
        breaks
    });
}

#[test]
fn versions_remedies_and_policies_keep_their_names() {
    assert_no_breaks(|release| {
        let old = offered(release).names;
        old.difference(&names(release)).cloned().collect()
    });
}

#[test]
#[ignore = "large: repeats every command whose output a release has pinned"]
fn outputs_keep_their_exit_codes_fields_and_types() {
    assert_no_breaks(|release| {
        let mut breaks = Vec::new();
        for (line, old) in offered(release).outputs {
            if line.contains(" -- ") && !CAN_RUN_PROGRAMS {
                continue;
            }

            let mut new = observe(release, &line);
            if old.paths.contains_key(TIMING_FIELDS[0]) {
                let mut timed = observe(release, &format!("{line} --timing")).paths;
                timed.retain(|path, _| TIMING_FIELDS.contains(&path.as_str()));
                new.paths.extend(timed);
            }
            if line.contains("--swarm") {
                let schema = SearchSchema::of(release);
                for (path, types) in &old.paths {
                    if !new.paths.contains_key(path) && schema.allows(path, types) {
                        new.paths.insert(path.clone(), types.clone());
                    }
                }
            }
            let found = compare(&old, &new).into_iter();
            breaks.extend(found.map(|what| format!("`{line}`: {what}")));
        }
        breaks
    });
}

#[test]
fn the_action_keeps_its_inputs_and_outputs() {
    let parse = |yaml: &str| serde_saphyr::from_str::<Value>(yaml).expect("YAML");
    let new = parse(include_str!("../../action.yml"));
    assert_no_breaks(|release| {
        let old = parse(&release.read("action.yml"));
        let mut breaks = Vec::new();
        for section in ["inputs", "outputs"] {
            for (name, old) in old[section].as_object().expect("a mapping") {
                let new = new[section].get(name);
                if new.is_none_or(|new| new["default"] != old["default"]) {
                    breaks.push(format!("{section}.{name} is gone or has another default"));
                }
            }
        }
        breaks
    });
}

#[test]
fn a_lost_field_a_new_type_and_another_exit_code_are_breaks() {
    let shape = |code, json: &str| {
        let mut paths = Sets::new();
        json_paths(&serde_json::from_str(json).expect("JSON"), "", &mut paths);
        Shape {
            code,
            schema: None,
            paths,
        }
    };
    let old = shape(0, r#"{"a": [{"b": 1}], "c": null}"#);
    let count = |code, json| compare(&old, &shape(code, json)).len();
    assert_eq!(count(0, r#"{"a": [{"b": 2, "new": 3}], "c": "set"}"#), 0);
    assert_eq!(count(0, r#"{"a": [{}], "c": null}"#), 1);
    assert_eq!(count(0, r#"{"a": [{"b": "1"}], "c": null}"#), 1);
    assert_eq!(count(1, r#"{"a": [{"b": 1}], "c": null}"#), 1);
}

/// Returns the ways in which `new` breaks a reader of `old`.
fn compare(old: &Shape, new: &Shape) -> Vec<String> {
    let mut breaks = Vec::new();
    if (old.code, &old.schema) != (new.code, &new.schema) {
        breaks.push(format!(
            "exit code {} and schema {:?} became {} and {:?}",
            old.code, old.schema, new.code, new.schema
        ));
    }
    for (path, types) in &old.paths {
        // The fixture does not show the type of a field that was always null.
        let is_unknown = types.iter().eq(["null"]);
        match new.paths.get(path) {
            None => breaks.push(format!("{path} is gone")),
            Some(now) if is_unknown || now.is_subset(types) => {}
            Some(now) => breaks.push(format!("{path} was {types:?}, is {now:?}")),
        }
    }
    breaks
}

/// Runs `line` and returns the shape of what it prints, or of what it writes to a file `out.*`.
fn observe(release: &Release, line: &str) -> Shape {
    let outcome = release.run(line);
    let file = line.split(' ').find(|word| word.starts_with("out."));
    let text = file.map_or(outcome.stdout, |file| {
        let text = release.read(file);
        std::fs::remove_file(release.path(file)).expect("a removable file");
        text
    });
    let mut shape = Shape {
        code: outcome.code,
        schema: None,
        paths: Sets::new(),
    };
    if file == Some("out.xml") {
        let document = roxmltree::Document::parse(&text).expect("XML");
        xml_paths(document.root_element(), "", &mut shape.paths);
    } else {
        // `replay` prints one value per line.
        for value in serde_json::Deserializer::from_str(&text).into_iter::<Value>() {
            let value = value.unwrap_or_else(|error| panic!("`{line}`: {error}"));
            shape.schema = value["schema"].as_str().map(str::to_owned);
            json_paths(&value, "", &mut shape.paths);
        }
    }
    shape
}

fn json_paths(value: &Value, path: &str, paths: &mut Sets) {
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(items) => {
            for item in items {
                json_paths(item, &format!("{path}[]"), paths);
            }
            "array"
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                json_paths(field, &format!("{path}.{name}"), paths);
            }
            "object"
        }
    };
    let types = paths.entry(path.to_owned()).or_default();
    types.insert(kind.to_owned());
}

fn xml_paths(element: roxmltree::Node<'_, '_>, parent: &str, paths: &mut Sets) {
    let path = format!("{parent}/{}", element.tag_name().name());
    for attribute in element.attributes() {
        let path = format!("{path}@{}", attribute.name());
        paths.insert(path, ["attribute".to_owned()].into());
    }
    for child in element.children().filter(roxmltree::Node::is_element) {
        xml_paths(child, &path, paths);
    }
    paths.insert(path, ["element".to_owned()].into());
}

/// Extracts the flags and their possible values from a command's `--help`.
fn parse_flags(help: &str) -> Sets {
    let mut entries: Vec<Vec<&str>> = Vec::new();
    for line in help.lines() {
        let starts = ["  -", "      --", "  <", "  ["];
        if starts.iter().any(|start| line.starts_with(start)) {
            entries.push(Vec::new());
        }
        if let Some(entry) = entries.last_mut() {
            entry.push(line.trim());
        }
    }
    let mut flags = Sets::new();
    for entry in entries {
        let listed = entry.iter().filter_map(|line| line.strip_prefix("- "));
        let listed = listed.filter_map(|line| line.split(':').next());
        let text = entry.join(" ");
        let inline = text.split_once("[possible values: ");
        let inline = inline.and_then(|(_, rest)| rest.split(']').next());
        let values = listed.chain(inline.into_iter().flat_map(|list| list.split(", ")));
        let values: Vec<String> = values.map(str::to_owned).collect();

        let usage = entry[0].split("  ").next().unwrap_or_default();
        let words = usage.split([' ', ',', '[', '=']);
        let mut names: Vec<&str> = words.filter(|word| word.starts_with('-')).collect();
        if names.is_empty() {
            names.push(POSITIONAL);
        }
        for name in names {
            let known = flags.entry(name.to_owned()).or_default();
            known.extend(values.clone());
        }
    }
    flags
}
