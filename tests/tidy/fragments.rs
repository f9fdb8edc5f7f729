//! Checks that Rebound accepts every scenario fragment in the manual.
//!
//! A fragment is a `json` block, or a code span that starts like an object or a field. It is valid
//! if it fits somewhere in one of the [`hosts`]. The format rejects unknown fields, so a fragment
//! with a mistake fits nowhere.

use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag};
use rebound_sim::scenario::parse;
use serde_json::{Value, json};

use crate::complaint::{Complaint, assert_none};
use crate::repository::{Source, manual};

#[test]
fn every_scenario_fragment_is_accepted() {
    let pages = manual();
    let count: usize = pages.iter().map(|page| fragments(page).len()).sum();
    assert!(count > 20, "only {count} fragments");
    assert_none(pages.iter().flat_map(rejected_fragments).collect());
}

/// Returns scenarios that have the names that the manual uses, and a place for each fragment.
///
/// They have no `server_config` and no `choices`, which would accept any field.
fn hosts() -> [Value; 3] {
    let replica = |name| json!({"name": name, "replica_of": "old"});
    let standalone = json!({
        "name": "host",
        "version": "9.1",
        "config": {"snapshot-save": "20ms"},
        "nodes": [{"name": "old"}, replica("new"), replica("a"), replica("b"), replica("c")],
        "names": [],
        "sentinel": {},
        "network": {"latency": "1ms"},
        "clients": [{
            "name": "app",
            "arrive": "0",
            "library": {"preset": "valkey-go-redirect", "keepalive": null},
            "workload": {"pace": {"closed": {"workers": 1, "think": "10ms"}}},
        }],
        "timeline": [{"then": true, "after": "1s", "do": {"crash": {"node": "c"}}}],
        "phases": {},
        "expect": [{"verdict": "clean"}],
    });
    let cluster = json!({
        "name": "host",
        "version": "9.1",
        "cluster": {"shards": 8},
        "nodes": [],
        "clients": [{"name": "app"}],
    });
    // `"live": true` refuses some features of the other two.
    let minimal = json!({"name": "host", "nodes": [{"name": "old"}]});
    [minimal, standalone, cluster]
}

/// Returns the line and the text of each fragment on a page.
fn fragments(page: &Source) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    let mut in_json_block = false;
    for (event, range) in Parser::new_ext(&page.text, Options::ENABLE_TABLES).into_offset_iter() {
        let text = match event {
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(info))) => {
                in_json_block = info.split(' ').next() == Some("json");
                continue;
            }
            Event::End(_) => {
                in_json_block = false;
                continue;
            }
            Event::Text(text) if in_json_block => text,
            Event::Code(code) if is_fragment(&code) => code,
            _ => continue,
        };
        // Rebound's other JSON formats name their schema.
        if !text.contains(r#""schema": "rebound."#) {
            let line = 1 + page.text[..range.start].matches('\n').count();
            found.push((line, text.into_string()));
        }
    }
    found
}

fn is_fragment(span: &str) -> bool {
    let is_field = span.starts_with('"') && span.contains("\": ");
    (is_field || span.starts_with("{\"")) && !span.contains('…')
}

/// Reads a fragment as a value, as fields, as items of a list, or as one alternative per line.
fn values(text: &str) -> Option<Vec<Value>> {
    let read = |text: &str| serde_json::from_str::<Value>(text).ok();
    let value_or_fields = |text: &str| read(text).or_else(|| read(&format!("{{{text}}}")));
    match value_or_fields(text).or_else(|| read(&format!("[{text}]"))) {
        Some(value) => Some(vec![value]),
        None => text.lines().map(value_or_fields).collect(),
    }
}

/// Returns every copy of `host` in which `fragment` replaces a value or is added to one.
fn placements(host: &Value, fragment: &Value) -> Vec<Value> {
    let mut found = vec![fragment.clone()];
    match host {
        Value::Object(fields) => {
            if let Value::Object(added) = fragment {
                found.push(fields.clone().into_iter().chain(added.clone()).collect());
            }
            for (key, field) in fields {
                for placed in placements(field, fragment) {
                    let mut copy = host.clone();
                    copy[key] = placed;
                    found.push(copy);
                }
            }
        }
        Value::Array(items) => {
            found.push(items.iter().chain([fragment]).cloned().collect());
            for (index, item) in items.iter().enumerate() {
                for placed in placements(item, fragment) {
                    let mut copy = host.clone();
                    copy[index] = placed;
                    found.push(copy);
                }
            }
        }
        _ => {}
    }
    found
}

fn fits(fragment: &Value) -> bool {
    let hosts = hosts();
    let mut scenarios = hosts.iter().flat_map(|host| placements(host, fragment));
    scenarios.any(|scenario| parse(&scenario.to_string(), "fragment.json").is_ok())
}

fn rejected_fragments(page: &Source) -> Vec<Complaint> {
    let mut complaints = Vec::new();
    for (line, text) in fragments(page) {
        let expected = match values(&text) {
            None => "JSON",
            Some(values) if values.iter().all(fits) => continue,
            Some(_) => "a fragment that is valid in a host of tests/tidy/fragments.rs",
        };
        complaints.push(Complaint::new(&page.path, line, text.trim(), expected));
    }
    complaints
}

#[test]
fn a_misplaced_field_a_wrong_value_and_broken_json_are_reported() {
    let page = r#"
```json
{"when": {"node": "old", "writes": ".aof"}, "not_before": "1s", "do": {"crash": {"node": "old"}}}
```
```json
{"when": {"node": "old", "writes": ".aof", "not_before": "1s"}, "do": {"crash": {"node": "old"}}}
```
`"tie_break": "seeded"` and `{"retry": …}`
`"tie_break": "random"`
`"tie_break": seeded`
"#;
    let found = rejected_fragments(&Source::sample("a.md", page));
    let lines: Vec<usize> = found.iter().map(|complaint| complaint.line).collect();
    assert_eq!(lines, [6, 9, 10]);
}
