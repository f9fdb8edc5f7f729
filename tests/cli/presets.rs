//! The ways in which presets leave a dead primary, against their libraries' measurements or sources.

use serde_json::{Value, json};

use crate::program::Lab;

/// The load lasts for 70 s after the fault, so an outage this long has not ended.
const STUCK: f64 = 69.0;

/// Returns the longest outage of one writer, in seconds.
fn outage(scenario: Value, policy: Value) -> f64 {
    outage_with_seed(scenario, policy, 1)
}

fn outage_with_seed(mut scenario: Value, policy: Value, seed: u64) -> f64 {
    scenario["name"] = "outage".into();
    scenario["behaviour"] = "9.1".into();
    scenario["nodes"] = json!([{"name": "a"}, {"name": "b", "replica_of": "a"}]);
    scenario["phases"] = json!({"faults_until": "20s", "load_until": "81s"});

    let client = &mut scenario["clients"][0];
    client["policy"] = policy;
    client["workload"] = json!({"mix": {"set": 1}, "pace": {"closed": {"think": "50ms"}}});

    let lab = Lab::empty();
    lab.write("outage.json", &scenario.to_string());
    let seed = seed.to_string();
    let (_, report) = lab.json(&["run", "outage.json", "--seed", &seed, "--no-advice"]);

    let seconds = |field: &str| report["outages"][0][field].as_f64().expect("an outage") / 1e9;
    seconds("until_ns") - seconds("since_ns")
}

fn silent_host() -> Value {
    json!({
        "sentinel": {"down_after": "5s"},
        "clients": [{"name": "app"}],
        "timeline": [{"at": "11s", "do": {"host_down": {"node": "a"}}}],
    })
}

/// The primary hands over, and the Service `db` follows.
fn moved_name() -> Value {
    json!({
        "names": [{"name": "db", "leads_to": "a"}],
        "clients": [{"name": "app", "start": "db", "arrive": "0"}],
        "timeline": [
            {"at": "11s", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}},
            {"at": "12s", "do": {"point": {"name": "db", "to": "b"}}},
        ],
    })
}

/// On plain servers, neither library recovered with a command timeout of 2 s.
#[test]
fn a_command_timeout_does_not_free_lettuce_or_ioredis_but_the_recipe_does() {
    for preset in ["lettuce-sentinel", "ioredis-sentinel"] {
        let with_timeout = json!({"preset": preset, "command_timeout": "2s"});
        assert!(outage(silent_host(), with_timeout) > STUCK, "{preset}");

        let recipe = json!(format!("{preset}-recipe"));
        // A read timeout and a connect timeout can follow each other.
        assert!(outage(silent_host(), recipe) < 12.0, "{preset}");
    }
}

/// The figures are those of Lettuce 7.7.0 on plain servers.
#[test]
#[ignore = "large: the mean outage of ten seeds of 81 s, for each of two timeouts"]
fn master_replica_leaves_a_silent_primary_when_its_refresh_ends() {
    for (timeout, measured) in [("60s", 16.6), ("2s", 12.6)] {
        let policy =
            json!({"preset": "lettuce-master-replica-sentinel", "command_timeout": timeout});

        // The Sentinels' timers move a single run by more than the tolerance.
        let outages = (0..10).map(|seed| outage_with_seed(silent_host(), policy.clone(), seed));
        let predicted = outages.sum::<f64>() / 10.0;
        assert!((predicted - measured).abs() < 1.5, "{timeout}: {predicted}");
    }
}

/// Jedis 8.0.2 survives `silent-host-and-sentinel`, because it listens to every Sentinel.
#[test]
fn jedis_follows_a_switch_despite_a_silent_sentinel() {
    let mut scenario = silent_host();
    let steps = scenario["timeline"].as_array_mut().expect("steps");
    steps.push(json!({"at": "11s", "do": {"host_down": {"node": "sentinel/0"}}}));

    let predicted = outage(scenario, json!("jedis-sentinel"));
    assert!(predicted < 12.0, "{predicted}");
}

/// Before 3.0.25 the library ignores `+switch-master`, so only the closed connection frees it.
#[test]
fn stackexchange_redis_closes_a_connection_after_four_timeouts() {
    let predicted = outage(silent_host(), json!("stackexchange-redis-sentinel"));
    assert!((20.0..30.0).contains(&predicted), "{predicted}");
}

#[test]
fn redisson_follows_a_dns_record_but_not_a_service() {
    let mut scenario = moved_name();
    assert!(outage(scenario.clone(), json!("redisson")) > STUCK);

    // The next lookup is 4 s after the hand-over, and a retry follows within 2 s.
    scenario["dns"] = json!({"records": [{"name": "db"}]});
    let predicted = outage(scenario, json!("redisson"));
    assert!((3.5..6.5).contains(&predicted), "{predicted}");
}

/// In the scorecard, Redisson 4.8.0 keeps its connections, so it waits for a late retransmission.
#[test]
fn redisson_waits_for_tcp_after_a_partition() {
    let mut scenario = silent_host();
    scenario["timeline"] = json!([{"at": "2s", "do": {"cut": {
        "from": "clients", "to": "a", "both_ways": true, "lasts": "15s"
    }}}]);

    let predicted = outage(scenario, json!("redisson-sentinel"));
    assert!(predicted > 24.0, "{predicted}");
}

#[test]
fn jedis_dials_a_cached_address_and_keeps_a_demoted_primary() {
    let mut scenario = moved_name();
    scenario["dns"] = json!({"records": [{"name": "db"}]});
    assert!(outage(scenario.clone(), json!("jedis")) > STUCK);

    // The first lookup expires 19 s after the hand-over.
    let steps = scenario["timeline"].as_array_mut().expect("steps");
    steps.push(json!({"at": "13s", "do": {"crash": {"node": "a"}}}));
    let predicted = outage(scenario, json!("jedis"));
    assert!((18.0..20.0).contains(&predicted), "{predicted}");
}

#[test]
fn a_preset_that_was_never_compared_says_so() {
    let lab = Lab::light();
    for (preset, is_marked) in [("valkey-swift", true), ("jedis", false), ("warm", false)] {
        let listed = lab.run(&["libraries", preset]).stdout;
        assert_eq!(listed.contains("Never compared"), is_marked, "{listed}");

        let run = lab.shell(&format!(
            "rebound run clean-failover --set library={preset} 2>&1"
        ));
        assert_eq!(run.stdout.contains("never compared"), is_marked, "{preset}");
    }
}
