//! Programs keep working: every command, flag, name and output field of the newest release still
//! exists, unless an upgrade step in the changelog names it.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::valkey::Behaviour;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::release::Release;
use crate::schema::SearchSchema;
use crate::upgrade_steps::{Break, UpgradeSteps};

/// Whether this platform runs programs in virtual time.
const CAN_RUN_PROGRAMS: bool = cfg!(target_os = "linux");

/// The exit code of a command line that is refused.
const USAGE_ERROR: i32 = 2;

/// The key of positional arguments among a command's flags.
const POSITIONAL: &str = "(argument)";

/// The possible values of each flag, or the types at each path of a document.
type Sets = BTreeMap<String, BTreeSet<String>>;

/// The contents of `offered.json`.
#[derive(Deserialize, Serialize)]
pub struct Offered {
    /// Flags by command.
    commands: BTreeMap<String, Sets>,
    /// Versions, remedies and libraries, each as `KIND NAME`.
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

/// Returns the current names of versions, remedies and libraries, each as `KIND NAME`.
fn names(release: &Release) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for command in ["versions", "libraries"] {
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

/// Asserts that the changelog announces each of the `breaks` since `release`.
fn assert_announced(release: &Release, breaks: Vec<Break>) {
    let steps = UpgradeSteps::since(&release.name, include_str!("../../CHANGELOG.md"));
    let mut unannounced = String::new();
    for found in breaks.iter().filter(|found| !steps.announce(found)) {
        let names = found.names.join("` or `");
        unannounced += &format!("{}, and no upgrade step names `{names}`\n", found.what);
    }
    assert!(unannounced.is_empty(), "{unannounced}");
}

#[test]
fn commands_flags_and_values_remain() {
    let release = Release::newest();
    let mut breaks = Vec::new();
    for (command, flags) in offered(&release).commands {
        let help = release.run(&format!("{command} --help"));
        if help.code == 0 {
            let mut listed = parse_flags(&help.stdout);
            // The help omits a global option that does not affect the command.
            for (flag, values) in &flags {
                if !listed.contains_key(flag) && accepts(&release, &command, flag, values) {
                    listed.insert(flag.clone(), values.clone());
                }
            }
            breaks.extend(lost_flags(&command, &flags, &listed));
        } else {
            breaks.push(Break::of(&command, format!("{command} is gone")));
        }
    }
    assert_announced(&release, breaks);
}

/// Returns whether `command` parses `flag` with each of its `values`.
fn accepts(release: &Release, command: &str, flag: &str, values: &BTreeSet<String>) -> bool {
    let parses = |word: &str| release.run(&format!("{command} {word} --help")).code == 0;
    if values.is_empty() {
        return flag != POSITIONAL && parses(flag);
    }
    values
        .iter()
        .all(|value| parses(&format!("{flag}={value}")))
}

/// Returns the flags and values of `command` that `new` lacks.
fn lost_flags(command: &str, old: &Sets, new: &Sets) -> Vec<Break> {
    let mut breaks = Vec::new();
    for (flag, old_values) in old {
        let Some(new_values) = new.get(flag) else {
            let name = if flag == POSITIONAL { command } else { flag };
            breaks.push(Break::of(name, format!("{command} {flag} is gone")));
            continue;
        };
        for value in old_values.difference(new_values) {
            let what = format!("{command} {flag} {value} is gone");
            breaks.push(Break::of(value, what));
        }
    }
    breaks
}

#[test]
fn versions_remedies_and_libraries_keep_their_names() {
    let release = Release::newest();
    let mut breaks = Vec::new();
    for lost in offered(&release).names.difference(&names(&release)) {
        let (kind, name) = lost.split_once(' ').expect("a kind and a name");
        let is_accepted = kind == "behaviours" && Behaviour::named(name).is_some();
        if !is_accepted {
            breaks.push(Break::of(name, format!("{lost} is gone")));
        }
    }
    assert_announced(&release, breaks);
}

#[test]
#[ignore = "large: repeats every command whose output the release has pinned"]
fn outputs_keep_their_exit_codes_fields_and_types() {
    let release = Release::newest();
    let mut breaks = Vec::new();
    for (line, mut old) in offered(&release).outputs {
        if line.contains(" -- ") && !CAN_RUN_PROGRAMS {
            continue;
        }

        let mut new = observe(&release, &line);
        if line.contains("--swarm") {
            let schema = SearchSchema::of(&release);
            for (path, types) in &old.paths {
                if !new.paths.contains_key(path) && schema.allows(path, types) {
                    new.paths.insert(path.clone(), types.clone());
                }
            }
        }
        // A shrunk scenario has only the fields that its run needs.
        old.paths
            .retain(|path, _| !path.starts_with(".shrunk.") || new.paths.contains_key(path));
        // The release ran on a processor that cannot trap `cpuid`, and that was its programs' only warning.
        if can_trap_cpuid() {
            old.paths
                .retain(|path, _| !path.ends_with("program.warnings[]"));
        }
        breaks.extend(compare(&line, &old, &new));
    }
    assert_announced(&release, breaks);
}

fn can_trap_cpuid() -> bool {
    std::fs::read_to_string("/proc/cpuinfo").is_ok_and(|text| text.contains(" cpuid_fault"))
}

#[test]
fn the_action_keeps_its_inputs_and_outputs() {
    let release = Release::newest();
    let parse = |yaml: &str| serde_saphyr::from_str::<Value>(yaml).expect("YAML");
    let old = parse(&release.read("action.yml"));
    let new = parse(include_str!("../../action.yml"));

    let mut breaks = Vec::new();
    for section in ["inputs", "outputs"] {
        for (name, old) in old[section].as_object().expect("a mapping") {
            let new = new[section].get(name);
            if new.is_none_or(|new| new["default"] != old["default"]) {
                let what = format!("{section}.{name} is gone or has another default");
                breaks.push(Break::of(name, what));
            }
        }
    }
    assert_announced(&release, breaks);
}

#[test]
fn a_lost_flag_and_a_lost_value_are_breaks() {
    let old = parse_flags("      --list\n      --mode <M>  [possible values: a, b]");
    let new = parse_flags("      --added\n      --mode <M>  [possible values: b, c]");

    let breaks = lost_flags("run", &old, &new).into_iter();
    let names: Vec<String> = breaks.flat_map(|found| found.names).collect();
    assert_eq!(names, ["--list", "a"]);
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
    let names = |code, json| -> Vec<String> {
        let breaks = compare("run --seed 1 --format json", &old, &shape(code, json));
        breaks.into_iter().flat_map(|found| found.names).collect()
    };

    assert!(names(0, r#"{"a": [{"b": 2, "new": 3}], "c": "set"}"#).is_empty());
    assert_eq!(names(0, r#"{"a": [{}], "c": null}"#), ["b"]);
    assert_eq!(names(0, r#"{"a": [{"b": "1"}], "c": null}"#), ["b"]);
    assert_eq!(names(0, r#"{"c": null}"#), ["a"]);
    assert_eq!(names(1, r#"{"a": [{"b": 1}], "c": null}"#), ["run"]);
    assert_eq!(names(USAGE_ERROR, "null"), ["--seed"]);
}

/// Returns the ways in which the output `new` of a command line breaks a reader of `old`.
fn compare(line: &str, old: &Shape, new: &Shape) -> Vec<Break> {
    if new.code == USAGE_ERROR && old.code != USAGE_ERROR {
        let flags = line.split(' ').filter(|word| word.starts_with("--"));
        let names = flags.filter(|flag| !["--", "--format"].contains(flag));
        return vec![Break {
            what: format!("`{line}` is refused"),
            names: names.map(str::to_owned).collect(),
        }];
    }

    let mut breaks = Vec::new();
    if (old.code, &old.schema) != (new.code, &new.schema) {
        let command = line.split(' ').next().expect("a command");
        let what = format!(
            "`{line}`: exit code {} and schema {:?} became {} and {:?}",
            old.code, old.schema, new.code, new.schema
        );
        breaks.push(Break::of(command, what));
    }

    for (path, types) in &old.paths {
        let (parent, field) = split_last_field(path);
        // The fixture does not show the type of a field that was always null.
        let is_unknown = types.iter().eq(["null"]);
        let change = match new.paths.get(path) {
            // The loss of the enclosing value is the break.
            None if !parent.is_empty() && !new.paths.contains_key(parent) => continue,
            None => "is gone".to_owned(),
            Some(now) if is_unknown || now.is_subset(types) => continue,
            Some(now) => format!("was {types:?}, is {now:?}"),
        };
        breaks.push(Break::of(field, format!("`{line}`: {path} {change}")));
    }
    breaks
}

/// Returns the path of the value that encloses the one at `path`, and the last name in `path`.
fn split_last_field(path: &str) -> (&str, &str) {
    let named = path.trim_end_matches("[]");
    let (parent, field) = named.rsplit_once(['.', '/', '@']).unwrap_or_default();
    (path.strip_suffix("[]").unwrap_or(parent), field)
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
