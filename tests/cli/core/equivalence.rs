//! Equivalent inputs give one verdict. `PROPTEST_CASES` sets the number of cases.
//!
//! An [`EquivalentRewrite`] applies to any scenario that lists its nodes, whichever command runs it.

use proptest::prelude::*;
use serde_json::{Value, json};

use crate::sampling::few_or_more;
use crate::support::equivalence::{
    EquivalentRewrite, assert_exit_code, command, list, scenario, stale_client,
};

/// Returns a scenario whose primary dies, and whose replica must not be promoted.
fn no_failover(sentinel: Value) -> Value {
    let crash = json!({"at": "2s", "do": {"crash": {"node": "a"}}});
    let mut scenario = scenario("redis-py-sentinel", &[crash]);
    scenario["sentinel"] = sentinel;
    scenario["config"] = json!({"replica-priority": 0});
    scenario
}

fn no_cluster_failover(timeout: &str) -> Value {
    let crash = json!({"at": "2s", "do": {"crash": {"node": "a"}}});
    let mut scenario = scenario("redis-py-cluster", &[crash]);
    scenario["cluster"] = json!({});
    scenario["config"] =
        json!({"cluster-node-timeout": timeout, "cluster-replica-no-failover": true});
    list(&mut scenario["nodes"]).extend([json!({"name": "c"}), json!({"name": "d"})]);
    scenario
}

/// Returns scenarios, each with an owner and the exit code of `--fail-on` for it.
fn known_verdicts() -> Vec<(Value, &'static str, i32)> {
    let pause = command("3500ms", "b", &["CLIENT PAUSE 60000 WRITE"]);
    let cycle = command("2s", "a", &["REPLICAOF b 6379"]);
    let mut misdirected = scenario("hiredis", &[]);
    misdirected["clients"][0]["start"] = json!(["b"]);
    misdirected["phases"] = json!({"faults_until": "1s", "load_until": "1s"});
    vec![
        (misdirected, "client", 1),
        (stale_client(&[]), "client", 1),
        (stale_client(&[pause]), "client", 0),
        (scenario("hiredis", &[cycle]), "client", 0),
        (no_failover(json!({"down_after": "2s"})), "servers", 1),
        (no_failover(json!({"down_after": "30s"})), "servers", 0),
        (no_cluster_failover("2s"), "servers", 1),
        (no_cluster_failover("30s"), "servers", 0),
    ]
}

#[test]
fn a_lifted_pause_does_not_excuse_a_client() {
    let lifted = command("1s", "b", &["CLIENT PAUSE 60000 WRITE", "CLIENT UNPAUSE"]);
    assert_exit_code(&stale_client(&[lifted]), &["client", "--no-advice"], 1);
}

#[test]
fn only_a_severe_delay_excuses_a_client() {
    let spike =
        |extra| json!({"spike": {"from": "app", "to": "nodes", "extra": extra, "lasts": "14s"}});
    let slow = |factor| json!({"slow": {"node": "b", "factor": factor, "lasts": "14s"}});
    for (fault, code) in [
        (spike("1us"), 1),
        (spike("300ms"), 0),
        (slow(2), 1),
        (slow(1000), 0),
    ] {
        let mut scenario = stale_client(&[json!({"at": "1s", "do": fault})]);
        scenario["phases"]["faults_until"] = json!("15s");
        assert_exit_code(&scenario, &["client", "--no-advice"], code);
    }
}

#[test]
fn sentinels_get_the_time_that_their_quorum_needs() {
    let slow = json!({"down_after": "30s"});
    for (instances, code) in [(json!([{}, slow, slow]), 0), (json!([{}, {}, slow]), 1)] {
        let scenario = no_failover(json!({"down_after": "2s", "instances": instances}));
        assert_exit_code(&scenario, &["servers", "--no-advice"], code);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(few_or_more(1, 4)))]

    #[test]
    fn rewrites_keep_the_verdict(
        // A single case must have some rewrites.
        rewrites in prop::collection::vec(EquivalentRewrite::any(), few_or_more(3, 0)..5),
    ) {
        for (scenario, owner, code) in known_verdicts() {
            let rewritten = rewrites.iter().fold(scenario, |it, rewrite| rewrite.apply(it));
            assert_exit_code(&rewritten, &[owner, "--no-advice"], code);
        }
    }
}
