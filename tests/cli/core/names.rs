//! The names that users meet in errors, in lists and in the YAML that Rebound writes.

use std::path::Path;

use rebound_sim::scenario::{load, parse, to_yaml};
use serde_json::{Value, json};

use crate::ROOT;
use crate::support::program::Lab;

const RETIRED_FIELDS: [&str; 5] = [
    "behaviour",
    "behaviours",
    "policy",
    "loss_ppm",
    "chance_ppm",
];

#[test]
fn errors_name_only_the_documented_fields() {
    let lab = Lab::empty();
    for (field, options, expected) in [
        ("network: {los: 2%}", "", "nearest: \"loss\""),
        (
            "clients: [{name: c, libary: warm}]",
            "",
            "nearest: \"library\"",
        ),
        ("clients: [{name: c, library: x}]", "", "no library \"x\""),
        (
            "clients: [{name: c}]",
            "--set library=x",
            "clients[0].library",
        ),
        ("expect: [{version: [9.1]}]", "", "nearest: \"versions\""),
        ("", "--set version=x", "version: no version \"x\""),
        (
            "timeline: [{at: 1s, do: {loss: {from: a, to: a}}}]",
            "",
            "missing field \"loss\"",
        ),
    ] {
        lab.write(
            "s.yaml",
            &format!("name: s\nnodes: [{{name: a}}]\n{field}\n"),
        );
        let error = lab.shell(&format!("rebound run s.yaml {options}")).stderr;

        assert!(error.contains(expected), "{error}");
        assert!(
            !RETIRED_FIELDS.iter().any(|name| error.contains(name)),
            "{error}"
        );
    }
}

#[test]
fn lists_are_short_and_a_name_gives_the_details() {
    let lab = Lab::empty();
    for (command, name, detail) in [
        ("versions", "9.1", "A command passes these gates"),
        ("versions", "target-holds", "Cures: "),
        ("libraries", "ioredis-cluster", "max_redirects"),
    ] {
        let list = lab.run(&[command]).stdout;
        assert!(list.lines().count() <= 45 && list.contains(name), "{list}");
        assert!(lab.run(&[command, name]).stdout.contains(detail), "{name}");
    }
}

#[test]
#[ignore = "large: converts and parses every built-in scenario"]
fn every_built_in_scenario_means_the_same_in_yaml() {
    let (_, list) = Lab::empty().json(&["scenarios"]);
    for entry in list["scenarios"].as_array().unwrap() {
        let file = format!("scenarios/{}.json", entry["name"].as_str().unwrap());
        let path = Path::new(ROOT).join(file);
        let yaml = to_yaml(&std::fs::read_to_string(&path).unwrap()).unwrap();

        let converted = parse(&yaml, "s.yaml").expect(&yaml);
        assert_eq!(converted.written, load(&path).unwrap().written, "{yaml}");
        for name in RETIRED_FIELDS {
            let key = format!("{name}:");
            assert!(
                !yaml.split([' ', '\n', '{']).any(|word| word == key),
                "{yaml}"
            );
        }
    }
}

#[test]
fn built_in_scenarios_have_todays_fields_and_their_stored_hashes() {
    let folder = Path::new(ROOT).join("scenarios");
    let (_, list) = Lab::empty().json(&["scenarios"]);
    for entry in list["scenarios"].as_array().unwrap() {
        let file = folder.join(format!("{}.json", entry["name"].as_str().unwrap()));
        let text = std::fs::read_to_string(&file).unwrap();
        for name in RETIRED_FIELDS {
            assert!(
                !text.contains(&format!("\"{name}\":")),
                "{}",
                file.display()
            );
        }
    }

    // Checkpoints know this scenario by the hash of its text in release `905181a`.
    let text = std::fs::read_to_string(folder.join("handover-slow.json")).unwrap();
    let hash = |text| parse(text, "s.json").unwrap().hash;
    assert_eq!(hash(&text), 0xc879_40ef_eb20_c725_95c9_4c40_e087_eb6c);
    assert_ne!(hash(&text), hash(text.trim_end()));
}

#[test]
fn text_stays_text_in_yaml() {
    for text in [
        "", "no", "null", "8.10", "1e3", "a: b", "a #b", "*a", "a, b]", "a\n\"b\"", "é ",
    ] {
        let document = json!({"description": text, "names": [text]});
        let yaml = to_yaml(&document.to_string()).unwrap();
        assert_eq!(serde_saphyr::from_str::<Value>(&yaml).unwrap(), document);
    }
}
