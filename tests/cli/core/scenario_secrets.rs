//! A secret in any field of a scenario appears in no output, whether the scenario is valid or not.

use std::collections::BTreeSet;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rebound_batch::files;
use rebound_sim::scenario::{mask_passwords, parse, schema};
use serde_json::{Value, json};

use crate::ROOT;
use crate::sampling::{each_in_ci, one_in};
use crate::support::program::Lab;

const SECRET: &str = "Zq7madeup31";

const FORMS: [&str; 5] = [
    "redis://:SECRET@old:6379",
    "AUTH SECRET",
    "valkey-cli -a SECRET FAILOVER",
    "auth app SECRET",
    "CONFIG SET requirepass SECRET",
];

/// The step of a path that enters a list.
const FIRST: &str = "0";

/// The step of a path that enters a map with any keys.
const ANY_KEY: &str = "any";

fn forms() -> impl Iterator<Item = String> {
    FORMS.into_iter().map(|form| form.replace("SECRET", SECRET))
}

fn base() -> Value {
    json!({
        "name": "base",
        "version": "8.0.0-rc1",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}, {"name": "c", "replica_of": "b"}],
        "clients": [{"name": "web", "start": "c"}],
        "phases": {"faults_until": "200ms", "load_until": "200ms"},
    })
}

/// Collects the path of each field below `node` of the JSON Schema that accepts a string.
fn string_fields(root: &Value, node: &Value, path: &[String], found: &mut BTreeSet<Vec<String>>) {
    const MAX_DEPTH: usize = 7;
    if path.len() > MAX_DEPTH {
        return;
    }
    if node["type"].to_string().contains("string") || *node == json!(true) {
        found.insert(path.to_vec());
    }

    if let Some(pointer) = node["$ref"].as_str() {
        string_fields(root, root.pointer(&pointer[1..]).unwrap(), path, found);
    }
    for keyword in ["anyOf", "oneOf", "allOf"] {
        for choice in node[keyword].as_array().into_iter().flatten() {
            string_fields(root, choice, path, found);
        }
    }

    let fields = node["properties"].as_object().into_iter().flatten();
    let fields = fields.map(|(name, inner)| (name.as_str(), inner));
    let others = [
        (FIRST, &node["items"]),
        (ANY_KEY, &node["additionalProperties"]),
    ];
    for (step, inner) in fields.chain(others).filter(|(_, inner)| !inner.is_null()) {
        string_fields(root, inner, &[path, &[step.to_owned()]].concat(), found);
    }
}

fn set(value: &mut Value, path: &[String], text: &str) {
    let Some((step, rest)) = path.split_first() else {
        *value = text.into();
        return;
    };
    if step == FIRST {
        if !value.is_array() {
            *value = json!([null]);
        }
        set(&mut value[0], rest, text);
    } else {
        if !value.is_object() {
            *value = json!({});
        }
        set(&mut value[step], rest, text);
    }
}

/// Returns the base scenario with the secret in each string field in turn, in each form.
fn variants_of_base() -> Vec<Value> {
    let schema = schema();
    let mut paths = BTreeSet::new();
    string_fields(&schema, &schema, &[], &mut paths);
    assert!(paths.len() > 200, "{paths:?}");

    let variant = |(path, form): (&Vec<String>, String)| {
        let mut scenario = base();
        set(&mut scenario, path, &form);
        scenario
    };
    let forms: Vec<String> = forms().collect();
    itertools::iproduct!(&paths, forms).map(variant).collect()
}

fn library() -> impl Iterator<Item = Value> {
    let folder = Path::new(ROOT).join("scenarios");
    let paths = files::list(&folder, &["json"]).unwrap().into_iter();
    let paths = paths.filter(|path| !path.ends_with("regressions.json"));
    paths.map(|path| files::read_json(&path, "a scenario").unwrap())
}

/// Collects the JSON pointer of each string below `value`.
fn string_pointers(value: &Value, pointer: &str, found: &mut Vec<String>) {
    if value.is_string() {
        found.push(pointer.to_owned());
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        string_pointers(item, &format!("{pointer}/{index}"), found);
    }
    for (key, inner) in value.as_object().into_iter().flatten() {
        string_pointers(
            inner,
            &format!("{pointer}/{}", key.replace('/', "~1")),
            found,
        );
    }
}

/// Returns a built-in scenario for each field that one has, with the secret there. Unlike in the
/// base, the field's neighbours are valid, so validation gets as far as its value.
fn variants_of_library() -> Vec<Value> {
    let mut seen = BTreeSet::new();
    let mut variants = Vec::new();
    for scenario in library() {
        let mut pointers = Vec::new();
        string_pointers(&scenario, "", &mut pointers);
        pointers
            .retain(|pointer| seen.insert(pointer.replace(|char: char| char.is_ascii_digit(), "")));

        for (pointer, form) in itertools::iproduct!(pointers, forms().collect::<Vec<_>>()) {
            let mut variant = scenario.clone();
            *variant.pointer_mut(&pointer).unwrap() = form.into();
            variants.push(variant);
        }
    }
    variants
}

#[test]
fn no_plan_and_no_error_has_the_secret() {
    let mut valid = 0;
    let mut quoting = 0;
    for scenario in each_in_ci(7, [variants_of_base(), variants_of_library()].concat()) {
        let shown = match parse(&scenario.to_string(), "s.json") {
            Ok(plan) => {
                valid += 1;
                format!("{:?} {}", plan.document, plan.spelled_out(plan.version))
            }
            Err(error) => error.to_string(),
        };

        assert!(!shown.contains(&SECRET[..6]), "{scenario}: {shown}");
        quoting += usize::from(shown.contains("password-1"));
    }
    assert!(
        valid > 0 && quoting > valid,
        "{valid} valid, {quoting} quoting"
    );
}

/// Returns `text` and all that its runs of Base64 inflate to, as in the timeline of a page.
fn with_inflated_parts(text: &str) -> String {
    let runs = text.split(|char: char| !char.is_ascii_alphanumeric() && !"+/=".contains(char));
    let decoded = runs.filter_map(|run| STANDARD.decode(run).ok());
    let inflate =
        |data: Vec<u8>| std::io::read_to_string(flate2::read::ZlibDecoder::new(&data[..]));
    decoded
        .filter_map(|data| inflate(data).ok())
        .collect::<String>()
        + text
}

#[test]
fn no_output_has_the_secret() {
    const OUTPUTS: &str = "--junit out/r.xml --sarif out/r.sarif --summary out/r.md \
                           --html out/r.html --annotations";
    let is_valid = |scenario: &Value| parse(&scenario.to_string(), "s.json").is_ok();
    let (valid, invalid): (Vec<_>, Vec<_>) = variants_of_base().into_iter().partition(is_valid);
    let sample = each_in_ci(8, one_in(3, valid)).chain(each_in_ci(8, one_in(61, invalid)));

    for scenario in sample {
        let lab = Lab::empty();
        lab.write("s.json", &scenario.to_string());
        let ended = lab.shell(&format!(
            "mkdir out; exec 2>&1; \
             rebound sweep s.json --seeds 0..1 -j 1 --no-advice --resume out/state.json {OUTPUTS}; \
             rebound run s.json --no-advice --json --html out/run.html; \
             rebound check s.json --keep --seed 1 --scenarios out --json; \
             rebound shrink s.json -j 1; \
             find out -type f -exec cat {{}} +"
        ));

        let shown = with_inflated_parts(&ended.stdout);
        assert!(shown.contains("<testsuites"), "{scenario}: {shown}");
        assert!(!shown.contains(&SECRET[..6]), "{scenario}: {shown}");
    }
}

#[test]
fn no_built_in_scenario_is_taken_to_have_a_secret() {
    for scenario in library() {
        let mut masked = scenario.clone();
        mask_passwords(&mut masked);
        assert_eq!(masked, scenario);
    }
}
