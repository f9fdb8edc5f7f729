//! The replies of real servers, byte for byte. `dialogues/record.py` records them, and explains the
//! files.

use std::collections::BTreeMap;

use regex::bytes::Regex;
use serde_json::{Value, json};

use crate::script::Script;

const VERSIONS: [&str; 4] = ["8.0.1", "8.1.1", "9.0.3", "9.1.0"];

/// Escapes bytes as the dialogue files do.
fn written(bytes: &[u8]) -> String {
    let greeting = r"(?s)(.\d+)\r\n\$6\r\nserver\r\n.*?\nmode\r\n(.*?)\$7\r\nmodules\r\n\*0\r\n";
    let bytes = Regex::new(greeting)
        .expect("a pattern")
        .replace_all(bytes, b"<HELLO $1 $2>");
    bytes
        .escape_ascii()
        .to_string()
        .replace(r"\'", "'")
        .replace(r#"\""#, "\"")
}

/// The first reply that differs on each connection.
fn differences(dialogue: &str, mut scenario: Value, version: &str) -> Vec<String> {
    scenario["version"] = json!(version);
    let (mut script, mut connections) = (Script::of(scenario), BTreeMap::new());
    let (mut expected, mut request) = (Vec::new(), "");
    for line in dialogue.lines() {
        let (head, text) = line.split_once(' ').unwrap_or_default();
        if let Some(name) = head.strip_suffix('>') {
            let to = "_rs".find(&name[..1]).unwrap_or(0) as u16;
            let on = *connections
                .entry(name)
                .or_insert_with(|| script.open(to, ""));
            script.say(on, &text.replace(r"\r\n", "\r\n"));
            request = line;
        } else if let Some(name) = head.strip_suffix('<') {
            let marked = text
                .strip_prefix('[')
                .and_then(|text| text.split_once("] "));
            let (versions, reply) = marked.unwrap_or((version, text));
            expected.extend(
                versions
                    .contains(version)
                    .then(|| (connections[name], request, reply)),
            );
        }
    }
    assert!(expected.len() > 10, "nothing is recorded");
    let different = (0..).zip(script.play().1).filter_map(|(on, bytes)| {
        let all = written(&bytes);
        let mut rest = &*all;
        for (_, request, reply) in expected.iter().filter(|(of, ..)| *of == on) {
            let Some(after) = rest.strip_prefix(reply) else {
                return Some(format!(
                    "{version}: {request}\n  real  {reply}\n  here  {rest:.200}"
                ));
            };
            rest = after;
        }
        (!rest.is_empty()).then(|| format!("{version}: no real server said {rest}"))
    });
    different.collect()
}

fn compare(dialogue: &str, scenario: &Value) {
    let found = VERSIONS
        .map(|version| differences(dialogue, scenario.clone(), version))
        .concat();
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn data() {
    compare(include_str!("dialogues/data.txt"), &json!({}));
}

#[test]
fn scripts() {
    compare(include_str!("dialogues/scripts.txt"), &json!({}));
}

#[test]
fn connections() {
    compare(
        include_str!("dialogues/connections.txt"),
        &json!({"sentinel": {"count": 1}}),
    );
}

#[test]
fn password() {
    let scenario = json!({"config": {"requirepass": true}, "password": "secret"});
    compare(include_str!("dialogues/password.txt"), &scenario);
}

#[test]
fn cluster() {
    let scenario = json!({"cluster": {}, "nodes": [{"name": "a"}]});
    compare(include_str!("dialogues/cluster.txt"), &scenario);
}
