//! The format of a scenario: what selects it, what states it, and how reports name former defaults.

use std::sync::Arc;

use proptest::prelude::*;
use rebound_batch::verify::RunSpec;
use rebound_sim::scenario::{parse, to_yaml};
use rebound_sim::trace::NoTrace;
use rebound_stored::migrations::reproducer::seed_and_symptom;
use serde_json::{Value, json};

use crate::ROOT;
use crate::support::scenario_formats::{BOUNCING, lab, text, words};

/// Its clients get stuck, because `valkey-go` follows no redirect.
const PLAIN: &str = r#"name: same
version: "9.1"
nodes: [{name: old}, {name: new, replica_of: old}]
clients: [{name: app, count: 3, library: valkey-go}]
timeline:
  - {at: 1s, do: {command: {node: old, run: [FAILOVER TIMEOUT 10000]}}}
"#;

/// The file that `shrink` of `905181a` saved as YAML.
const FORMER_SHRUNK: &str = r#"name: small-seed-1
description: "At 10ms, run FAILOVER on old. It shows bounce by hand-over, redirected by A B A."
source: "Shrunk from small, seed 1, under 8.0.0-rc1."
version: 8.0.0-rc1
nodes:
  - {name: old}
  - {name: new, replica_of: old}
clients:
  - {name: app, arrive: 10ms, library: valkey-go, workload: {commands: 1}}
timeline:
  - {at: 10ms, do: {command: {node: old, run: [FAILOVER]}}}
  - when: {node: old, failover_state: failover-in-progress}
    do: {clog: {from: old, lasts: 500us, to: new}}
phases: {load_until: 20ms}
choices: {}
expect:
  - {versions: [8.0.0-rc1], findings: [bounce], verdict: flagged}
"#;

fn run(scenario: &str) -> (i32, Value) {
    lab(scenario).json(&words("run s.yaml --no-advice"))
}

#[test]
fn a_source_that_resembles_an_earlier_release_changes_nothing() {
    let (code, plain) = run(PLAIN);
    assert_eq!(code, 1);

    let (code, report) = run(&format!("source: Shrunk from our incident of May\n{PLAIN}"));
    assert_eq!(code, 1);
    assert_eq!(report["trace_hash"], plain["trace_hash"]);
    assert!(report["former_defaults"].is_null());
}

#[test]
fn a_former_field_selects_the_former_defaults_unless_the_format_is_stated() {
    let (_, plain) = run(PLAIN);

    for (current, former) in [("version:", "behaviour:"), ("library:", "policy:")] {
        let scenario = PLAIN.replace(current, former);
        let (code, report) = run(&scenario);
        assert_eq!(code, 0);
        let taken = &report["former_defaults"];
        assert_eq!(taken["clients[0].library"], "valkey-go-redirect");
        assert_eq!(taken["config.save"], "65535 65535");
        assert!(taken["version"].is_null(), "{taken}");

        let (_, stated) = run(&format!("format: 2\n{scenario}"));
        assert_eq!(stated["trace_hash"], plain["trace_hash"]);
        assert!(stated["former_defaults"].is_null());
        assert_ne!(stated["scenario_hash"], report["scenario_hash"]);
    }
}

#[test]
fn a_yaml_file_of_an_earlier_release_keeps_its_meaning_unless_it_states_another() {
    let (_, report) = run(FORMER_SHRUNK);
    assert_eq!(report["findings_total"]["bounce"], 1);
    assert!(report["former_defaults"].is_object());

    let (_, confirmed) = run(&format!("format: 1\n{FORMER_SHRUNK}"));
    assert_eq!(confirmed, report);

    let (_, stated) = run(&format!("format: 2\n{FORMER_SHRUNK}"));
    assert!(stated["findings_total"]["bounce"].is_null());
}

#[test]
fn an_unknown_format_is_refused() {
    let ended = lab(&format!("format: 3\n{PLAIN}")).run(&["run", "s.yaml"]);
    assert_eq!(ended.code, 2);
    assert!(ended.stderr.contains("format: found 3, expected 1 or 2"));
}

#[test]
fn a_report_omits_the_former_defaults_that_options_have_replaced() {
    let line = "run s.yaml --no-advice --set defaults=former --set library=jedis --version 9.1";
    let (_, report) = lab(BOUNCING).json(&words(line));
    assert_eq!(
        report["former_defaults"],
        json!({"config.save": "65535 65535"})
    );
}

#[test]
fn a_library_whose_name_has_changed_its_meaning_gets_a_notice() {
    let scenario = format!("version: 8.0.0-rc1\n{BOUNCING}");
    let notice = r#""valkey-go" follows no redirect. In earlier releases that name meant "valkey-go-redirect""#;
    assert!(text(&lab(&scenario), "run s.yaml").contains(notice));

    let confirmed = lab(&format!("format: 2\n{scenario}"));
    assert!(!text(&confirmed, "run s.yaml").contains("follows no redirect"));
}

#[test]
fn every_built_in_scenario_states_its_format() {
    let folder = &format!("{ROOT}/scenarios");
    for entry in std::fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.ends_with("schedules") {
            continue;
        }
        let text = std::fs::read_to_string(&path).expect("a text");
        let is_scenario = !path.ends_with("regressions.json");
        assert_eq!(
            text.contains("\n  \"format\": 2,\n"),
            is_scenario,
            "{path:?}"
        );
    }
}

#[test]
fn a_description_names_a_seed_only_as_a_search_of_an_earlier_release_wrote_it() {
    let source = "Found by rebound sweep --swarm in small, under 8.0.0-rc1.";
    let description = "With --seed 7 it shows bounce.";
    assert_eq!(seed_and_symptom(source, description), Some(("7", "bounce")));

    assert_eq!(seed_and_symptom("Our incident", description), None);
    assert_eq!(
        seed_and_symptom(source, &format!("Beware. {description}")),
        None
    );
}

/// Returns prose, which is often a part of a sentence that Rebound has written into scenarios.
fn prose() -> impl Strategy<Value = String> {
    let written = prop::sample::select(vec![
        "",
        "Shrunk from ",
        "Shrunk from small, seed 1, under 8.0.0-rc1.",
        "rebound init --drill ",
        "rebound init --drill primary-crash",
        "From an earlier release: ",
        "With --seed 7 it shows bounce.",
        "format: 1",
        "\"format\": 1,",
        "behaviour: 8.0.0-rc1",
    ]);
    let rest = prop_oneof![Just(String::new()), "[ -~é]{0,20}"];
    (written, rest).prop_map(|(written, rest)| written.to_owned() + &rest)
}

fn trace_hash(text: &str, file: &str) -> String {
    let plan = Arc::new(parse(text, file).expect("a valid scenario"));
    let version = plan.version;
    let report = RunSpec::new(plan, version, 1).run(&mut NoTrace);
    report.expect("a run").trace_hash
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn prose_and_comments_change_no_trace(
        base in prop::sample::select(vec![
            BOUNCING.to_owned(),
            format!("format: 1\n{BOUNCING}"),
            format!("format: 2\n{FORMER_SHRUNK}"),
            format!("format: 1\n{FORMER_SHRUNK}"),
        ]),
        name in "[a-z][a-z0-9 -]{0,20}[a-z]",
        [source, description, schema, comment] in [prose(), prose(), prose(), prose()],
    ) {
        let mut document = Value::clone(&parse(&base, "s.yaml").unwrap().written);
        // A plan has the former defaults spelled out, so the written fields are put back.
        if base.starts_with("format: 1") {
            document["format"] = 1.into();
            document["config"].take();
            document["clients"][0]["library"] = "valkey-go".into();
        }
        document["name"] = name.into();
        document["source"] = source.into();
        document["description"] = description.into();
        document["$schema"] = schema.into();

        let expected = trace_hash(&base, "s.yaml");
        let json = document.to_string();
        let yaml = to_yaml(&json).unwrap();
        for (text, file) in [
            (format!("// {comment}\n{json}"), "s.json"),
            (format!("# {comment}\n{json}"), "s.yaml"),
            (format!("# {comment}\n{yaml}# {comment}\n"), "s.yaml"),
        ] {
            prop_assert_eq!(&trace_hash(&text, file), &expected, "{}", text);
        }
    }
}
