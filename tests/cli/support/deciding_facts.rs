//! Checks the owners and the explanations of findings, on the model or on real servers.

use serde_json::Value;

use crate::ROOT;

const STALL: &str =
    "`new` had every write, but replication PINGs kept the offset ahead of its ACKs";

/// Returns the path of a scenario in the folder of this module.
pub fn input(name: &str) -> String {
    format!("{ROOT}/tests/cli/core/deciding_facts/{name}.yaml")
}

/// Joins the wrapped lines of a report.
pub fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

pub fn phases(report: &Value) -> impl Iterator<Item = &Value> {
    report["outages"][0]["phases"].as_array().unwrap().iter()
}

fn longest_phase(report: &Value) -> &Value {
    let longest = phases(report).max_by_key(|phase| phase["length_ns"].as_u64());
    longest.unwrap()
}

#[track_caller]
pub fn assert_servers_own_all(report: &Value, sentence: &str) {
    let findings = report["findings"].as_array().unwrap();
    assert!(!findings.is_empty());
    for finding in findings {
        assert_eq!(finding["owner"], "servers", "{finding}");
        let why = finding["why"].as_str().unwrap();
        assert!(why.contains(sentence), "{why}");
    }
}

/// Checks the report of a run whose `FAILOVER` stalls.
#[track_caller]
pub fn assert_stalled(report: &Value) {
    assert_servers_own_all(report, STALL);
    let phase = longest_phase(report);
    assert_eq!(phase["owner"], "servers", "{phase}");
    assert_eq!(phase["setting"], "FAILOVER TIMEOUT", "{phase}");
}

/// Checks the report of a run in which a client cannot connect because of `maxclients`.
#[track_caller]
pub fn assert_refused_at_maxclients(report: &Value) {
    let refusal = r#"refused the client with "ERR max number of clients reached" (maxclients)"#;
    assert_servers_own_all(report, refusal);
    let mut refused = phases(report).filter(|phase| phase["setting"] == "maxclients");
    assert!(refused.any(|phase| phase["owner"] == "servers"));
}

#[track_caller]
pub fn assert_client_owns_loop(report: &Value) {
    let phase = longest_phase(report);
    assert_eq!(phase["cause"], "redirect-loop", "{phase}");
    assert_eq!(phase["owner"], "client", "{phase}");
}
