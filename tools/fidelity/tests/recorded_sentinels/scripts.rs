//! Tests of the conversion of a Sentinel recording's script to a timeline.

use rebound_fidelity::parse;
use rebound_fidelity::sentinels::RecordedSentinelScenario;
use rebound_sim::scenario;
use serde_json::Value;

/// Returns the timeline for a recording of three servers and three Sentinels with these actions.
fn timeline(done: &[&str]) -> Result<Vec<Value>, String> {
    let mut text = vec![
        r#"{"t":0,"who":"lab","ev":"meta","label":"9.1.2","version":"v=9.1.2","scenario":"S0","variant":"made","n":1,"sentinels":3,"quorum":2,"down_after":1500,"failover_timeout":6000,"parallel_syncs":1}"#.to_owned(),
    ];
    for (place, node) in ["A", "B", "C", "s1", "s2", "s3"].into_iter().enumerate() {
        let port = 7000 + 100 * place;
        text.push(format!(
            r#"{{"t":1,"who":"lab","ev":"start","node":"{node}","port":{port}}}"#
        ));
    }
    text.push(r#"{"t":5000,"who":"lab","ev":"paired"}"#.to_owned());
    text.push(r#"{"t":6000,"who":"lab","ev":"mark","what":"begins"}"#.to_owned());
    text.extend(done.iter().map(|line| (*line).to_owned()));
    text.push(r#"{"t":20000,"who":"lab","ev":"end","loop_maxlag_ms":1}"#.to_owned());
    let recording = parse(&text.join("\n")).map_err(|error| error.to_string())?;
    let script = RecordedSentinelScenario::of(&recording).map_err(|error| error.to_string())?;
    let made = script.scenario();
    scenario::parse(&made.to_string(), "made").map_err(|error| error.to_string())?;
    let items = made["timeline"].as_array().expect("a list");
    Ok(items.iter().map(|item| item["do"].clone()).collect())
}

#[test]
fn commands_name_nodes_instead_of_ports() {
    let done = timeline(&[
        r#"{"t":7000,"who":"admin","ev":"tx","node":"s2","cmd":"SENTINEL CKQUORUM m"}"#,
        r#"{"t":7000,"who":"admin","ev":"tx","node":"B","cmd":"CONFIG SET replica-priority 0"}"#,
        r#"{"t":7001,"who":"admin","ev":"tx","node":"C","cmd":"REPLICAOF 127.0.0.1 7100"}"#,
        r#"{"t":7002,"who":"admin","ev":"tx","node":"A","cmd":"DEBUG SLEEP 2"}"#,
    ]);
    let done: Vec<String> = done
        .expect("a script")
        .iter()
        .map(Value::to_string)
        .collect();
    assert_eq!(
        done,
        [
            r#"{"command":{"node":"b","run":["CONFIG SET replica-priority 0"]}}"#,
            r#"{"command":{"node":"c","run":["REPLICAOF b 6379"]}}"#,
            r#"{"pause":{"lasts":"2s","node":"a"}}"#,
        ]
    );
}

#[test]
fn a_proxy_that_holds_is_a_clog() {
    let done = timeline(&[
        r#"{"t":7000,"who":"Ps1","ev":"px_hold","dirs":["c2s"],"frm":"s3"}"#,
        r#"{"t":9500,"who":"Ps1","ev":"px_release","dirs":["c2s"],"frm":"s3"}"#,
    ]);
    let done = done.expect("a script");
    assert_eq!(
        done[0].to_string(),
        r#"{"clog":{"direction":"forward","from":"sentinel/2","lasts":"2500ms","to":"sentinel/0"}}"#
    );
}

#[test]
fn a_command_that_changes_sentinels_is_not_ignored() {
    let line = r#"{"t":7000,"who":"admin","ev":"tx","node":"s1","cmd":"SENTINEL SET m quorum 1"}"#;
    let error = timeline(&[line]).expect_err("the model has no SENTINEL SET");
    assert!(error.contains("SENTINEL SET m quorum 1"), "{error}");
}
