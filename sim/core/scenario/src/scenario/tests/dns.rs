//! Validation of the `dns` section.

use crate::scenario::{Plan, parse};

fn with(fields: &str) -> Result<Plan, String> {
    let nodes = r#"[{"name": "a"}, {"name": "10.0.0.2", "replica_of": "a"}]"#;
    let text = format!(r#"{{"name": "dns", "nodes": {nodes}, {fields}}}"#);
    parse(&text, "dns.json").map_err(|error| error.to_string())
}

#[test]
fn every_process_and_every_announced_name_has_a_record() {
    let plan = with(r#""sentinel": {"count": 1}, "server_config": {"replica-announce-ip": "DB"}"#);
    let records = plan.unwrap().dns.records.clone();
    let names: Vec<&str> = records.iter().map(|record| &*record.name).collect();
    assert_eq!(names, ["a", "host-1", "sentinel-0", "db"]);
    assert_eq!(records[3].process(), None);
}

#[test]
fn the_model_does_not_simulate_a_sentinel_that_cannot_resolve_an_announced_name() {
    let reason = |fields| with(fields).unwrap().unsimulated_setting();
    assert_eq!(
        reason(r#""sentinel": {}, "dns": {"hostnames": true}"#),
        None
    );
    let why = reason(r#""sentinel": {}, "server_config": {"replica-announce-ip": "db"}"#);
    assert!(why.unwrap().ends_with("sentinel/0 lacks resolve-hostnames"));
}

#[test]
fn a_mistake_is_reported_with_its_place() {
    #[rustfmt::skip]
    let mistakes = [
        (r#""domain": "a b""#, "dns.domain"),
        (r#""records": [{"name": "x"}]"#, "missing field \"leads_to\""),
        (r#""records": [{"name": "x", "leads_to": "c"}]"#, "dns.records[0].leads_to"),
        (r#""records": [{"name": "x", "leads_to": []}]"#, "dns.records[0].leads_to"),
        (r#""records": [{"name": "a", "leads_to": "a"}]"#, "resolves already"),
        (r#""records": [{"name": "a"}, {"name": "A"}]"#, "listed twice"),
        (r#""records": [{"name": "10.0.0.9", "leads_to": "a"}]"#, "expected a host name"),
    ];
    for (fields, expected) in mistakes {
        let error = with(&format!(r#""dns": {{{fields}}}"#)).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn the_model_refuses_host_names_whose_records_change() {
    let needs = |fields| with(fields).unwrap().needs_real_servers();
    assert_eq!(needs(r#""dns": {"hostnames": true}"#), None);
    let place = needs(r#""dns": {"hostnames": true, "vanish": true}"#);
    assert_eq!(place.as_deref(), Some("dns.hostnames"));
}
