//! Tests of the cause and the explanation that a finding gets in small runs.

use std::sync::Arc;

use rebound_sim::ScenarioRunner;
use rebound_sim::results::{CheckId, Finding};
use rebound_sim::scenario::parse;
use rebound_sim::trace::NoTrace;
use serde_json::{Value, json};

/// Runs a scenario with `fields` added, and returns the first finding of `check`.
fn first_finding(check: CheckId, mut scenario: Value, fields: Value) -> Finding {
    for (name, value) in fields.as_object().expect("an object") {
        scenario[name] = value.clone();
    }
    let plan = parse(&scenario.to_string(), "test.json").unwrap_or_else(|error| panic!("{error}"));
    let version = plan.version;
    let report = ScenarioRunner::new(Arc::new(plan), version).run(1, &mut NoTrace);
    let mut findings = report.findings.into_iter();
    let found = findings.find(|finding| finding.check == check);
    found.unwrap_or_else(|| panic!("no finding of {}", check.name()))
}

fn pair() -> Value {
    json!({
        "name": "test",
        "version": "8.0.1",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "phases": {"faults_until": "2s", "load_until": "3s"},
    })
}

fn cluster() -> Value {
    json!({
        "name": "test",
        "version": "8.0.1",
        "cluster": {},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "a2", "replica_of": "a"}],
        "phases": {"load_until": "8s"},
    })
}

fn command(at: &str, node: &str, run: &str) -> Value {
    json!({"at": at, "do": {"command": {"node": node, "run": [run]}}})
}

#[test]
fn the_owner_of_a_slot_follows_a_migration_and_then_a_failover() {
    let fields = json!({
        "version": "9.1",
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "b2", "replica_of": "b"}],
        "clients": [{"name": "app", "count": 4, "library": {"preset": "warm-cluster", "cluster": {"moved_corrects": false, "on_moved": "never"}}}],
        "timeline": [
            command("1s", "a", "CLUSTER MIGRATESLOTS SLOTSRANGE 0 5000 NODE b"),
            {"at": "1900ms", "do": {"cut": {"from": "b2", "to": "a", "both_ways": true, "lasts": "1s"}}},
            {"at": "1900ms", "do": {"cut": {"from": "b", "to": "a", "both_ways": true, "lasts": "1s"}}},
            command("2s", "b2", "CLUSTER FAILOVER TAKEOVER"),
        ],
    });
    let finding = first_finding(CheckId::Bounce, cluster(), fields);
    let stale = "`a` sent the client to `b`, though `b2` had owned slot";
    assert!(finding.why.contains(stale), "{}", finding.why);
}

#[test]
fn retries_at_one_replica_are_neither_a_chain_nor_a_role_change() {
    let refuse = json!({"refuse": {"node": "old", "lasts": "1s"}});
    let crash = json!({"crash": {"node": "old"}});
    for (fault, state) in [
        (refuse, ""),
        (crash, ", which had been down since 0.500000s"),
    ] {
        let fields = json!({
            "clients": [{
                "name": "app", "start": "new", "arrive": "1s", "library": "valkey-go-redirect",
                "workload": {"commands": 1, "mix": {"set": 1}},
            }],
            "timeline": [{"at": "500ms", "do": fault}],
        });
        let found = first_finding(CheckId::Bounce, pair(), fields);
        assert_eq!(found.cause, "repeated-redirect");
        let expected = format!(
            "The client retried at `new`, which sent {} consecutive redirects, the last one to `old`{state}.",
            found.chain.len()
        );
        assert!(found.why.contains(&expected), "{}", found.why);
    }
}

/// `b` misses a failover, so a command for slot 1584 is redirected twice.
#[test]
fn a_setslot_that_has_moved_no_slot_is_not_blamed() {
    for (change, cause) in [
        ("0 IMPORTING a", "late-news"),
        ("1584 STABLE", "late-news"),
        ("1584 IMPORTING a", "late-news"),
    ] {
        let fields = json!({
            "clients": [{
                "name": "app", "count": 8, "start": "b", "arrive": "2s",
                "library": "valkey-cli-cluster", "workload": {"commands": 1, "keys": 6},
            }],
            "timeline": [
                command("100ms", "c", &format!("CLUSTER SETSLOT {change}")),
                {"at": "900ms", "do": {"clog": {"from": "bus", "to": "b@bus", "lasts": "2s"}}},
                command("1s", "a2", "CLUSTER FAILOVER"),
            ],
            "phases": {"faults_until": "3s", "load_until": "3s"},
        });
        let found = first_finding(CheckId::Bounce, cluster(), fields);
        assert_eq!(found.cause, cause);
        assert!(found.why.contains("slot 1584"), "{}", found.why);
    }
}

#[test]
fn a_clusterdown_outage_keeps_its_cause_across_a_failover() {
    let fields = json!({
        "config": {"cluster-node-timeout": "1s"},
        "timeline": [
            {"at": "1s", "do": {"cut": {"from": "bus", "to": "bus", "lasts": "4s"}}},
            command("4s", "a2", "CLUSTER FAILOVER TAKEOVER"),
        ],
        "checks": {"no-primary": {"allowed_for": "500ms"}},
        "phases": {"faults_until": "5s", "load_until": "9s"},
    });
    let found = first_finding(CheckId::NoPrimary, cluster(), fields);
    assert_eq!(found.cause, "cluster-down");
    assert!(found.why.starts_with("The shard of `a` "), "{}", found.why);
}

#[test]
fn a_primary_that_dies_in_the_instant_of_its_promotion_begins_the_outage() {
    let fields = json!({
        "timeline": [
            command("500ms", "old", "FAILOVER"),
            {
                "when": {"node": "new", "becomes": "primary"},
                "do": {"host_down": {"node": "new", "lasts": "1s"}},
            },
        ],
        "checks": {"no-primary": {"allowed_for": "500ms"}},
    });
    let found = first_finding(CheckId::NoPrimary, pair(), fields);
    assert_eq!(found.cause, "primary-died");
    assert!(found.why.contains(", when `new` died,"), "{}", found.why);
}

/// Both primaries take one `INCR`, so they are at the same offset when `old` resyncs.
#[test]
fn a_lost_write_does_not_cite_an_unchanged_offset() {
    let fields = json!({
        "config": {"repl-diskless-sync-delay": "0s"},
        "clients": [{
            "name": "app", "count": 2, "start": ["old", "new"], "arrive": "200ms", "library": "warm",
            "workload": {"commands": 1, "keys": 1, "mix": {"incr": 1}},
        }],
        "timeline": [
            command("100ms", "new", "REPLICAOF NO ONE"),
            command("300ms", "old", "REPLICAOF new 6379"),
        ],
    });
    let found = first_finding(CheckId::LostWrite, pair(), fields);
    assert!(
        found.why.contains("in a full resync from `new`."),
        "{}",
        found.why
    );
}
