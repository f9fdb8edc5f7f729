//! The ways in which presets leave a dead primary, against their libraries' measurements or sources.

use serde_json::{Value, json};

use crate::support::program::Lab;

/// The load lasts for 70 s after the fault, so an outage this long has not ended.
const STUCK: f64 = 69.0;

/// Returns the longest outage of one writer, in seconds.
fn outage(scenario: Value, policy: Value) -> f64 {
    outage_with_seed(scenario, policy, 1)
}

/// The scenario may have its own nodes, phases and pace.
fn outage_with_seed(mut scenario: Value, policy: Value, seed: u64) -> f64 {
    scenario["name"] = "outage".into();
    scenario["version"] = "9.1".into();
    let nodes = json!([{"name": "a"}, {"name": "b", "replica_of": "a"}]);
    set_default(&mut scenario["nodes"], nodes);
    let phases = json!({"faults_until": "20s", "load_until": "81s"});
    set_default(&mut scenario["phases"], phases);

    let client = &mut scenario["clients"][0];
    client["library"] = policy;
    client["workload"]["mix"] = json!({"set": 1});
    let pace = json!({"closed": {"think": "50ms"}});
    set_default(&mut client["workload"]["pace"], pace);

    let lab = Lab::empty();
    lab.write("outage.json", &scenario.to_string());
    let seed = seed.to_string();
    let (_, report) = lab.json(&["run", "outage.json", "--seed", &seed, "--no-advice"]);

    let seconds = |field: &str| report["outages"][0][field].as_f64().expect("an outage") / 1e9;
    seconds("until_ns") - seconds("since_ns")
}

fn set_default(value: &mut Value, default: Value) {
    if value.is_null() {
        *value = default;
    }
}

/// A cluster of three shards, in which only `a` has a replica. The load ends after 30 s.
fn cluster_with(timeline: Value) -> Value {
    json!({
        "cluster": {},
        "config": {"cluster-node-timeout": "2s"},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "a2", "replica_of": "a"}],
        "clients": [{"name": "app"}],
        "timeline": timeline,
        "phases": {"faults_until": "30s", "load_until": "30s"},
    })
}

/// The primary fails by `fault`. Two seconds later its replica is promoted, and the name follows.
fn replaced_primary(fault: Value) -> Value {
    json!({
        "names": [{"name": "db", "leads_to": "a"}],
        "clients": [{"name": "app", "start": "db"}],
        "timeline": [
            {"at": "2s", "do": fault},
            {"at": "4s", "do": {"command": {"node": "b", "run": ["REPLICAOF NO ONE"]}}},
            {"at": "4.1s", "do": {"point": {"name": "db", "to": "b"}}},
        ],
        "phases": {"faults_until": "30s", "load_until": "30s"},
    })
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
    let predicted = outage(silent_host(), json!("stackexchange-redis-2-sentinel"));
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

/// The library's unanswered `PING` closes the connection before TCP retransmits, after 54 s.
#[test]
fn redisson_replaces_a_connection_after_30_s_of_silence() {
    let mut scenario = silent_host();
    scenario["timeline"] = json!([{"at": "2s", "do": {"cut": {
        "from": "clients", "to": "a", "both_ways": true, "lasts": "30s"
    }}}]);
    scenario["phases"] = json!({"faults_until": "33s", "load_until": "60s"});

    let predicted = outage(scenario, json!("redisson-sentinel"));
    assert!((30.0..40.0).contains(&predicted), "{predicted}");
}

/// In the scorecard, valkey-glide 2.6.2 is served after 5.5 s, and stays with a frozen server.
#[test]
fn glide_leaves_a_lost_host_but_not_a_frozen_server() {
    let lost = replaced_primary(json!({"host_down": {"node": "a"}}));
    let predicted = outage(lost, json!("valkey-glide"));
    assert!((5.0..6.0).contains(&predicted), "{predicted}");

    let frozen = replaced_primary(json!({"pause": {"node": "a", "lasts": "27s"}}));
    assert!(outage(frozen, json!("valkey-glide")) > 26.0);
}

#[test]
fn node_redis_times_out_only_if_its_caller_stops_sending() {
    let mut scenario = replaced_primary(json!({"host_down": {"node": "a"}}));
    let sequential = outage(scenario.clone(), json!("node-redis-recipe"));
    assert!((5.0..6.0).contains(&sequential), "{sequential}");

    scenario["clients"][0]["workload"] =
        json!({"pace": {"open": {"every": "250ms", "max_open": 200}}});
    let overlapping = outage(scenario, json!("node-redis-recipe"));
    assert!(overlapping > 27.0, "{overlapping}");
}

/// The scorecard has 3.5 s for 9.24.1, which refreshes only while its breaker is closed.
#[test]
fn go_redis_finds_the_successor_of_a_crashed_node_if_the_failover_is_quick() {
    let mut scenario = cluster_with(json!([{"at": "2s", "do": {"crash": {"node": "a"}}}]));
    let predicted = outage(scenario.clone(), json!("go-redis-cluster"));
    assert!(predicted < 5.0, "{predicted}");
    assert!(outage(scenario.clone(), json!("go-redis-9.22-cluster")) > 27.0);

    scenario["config"]["cluster-node-timeout"] = "15s".into();
    assert!(outage(scenario, json!("go-redis-cluster")) > 27.0);
}

/// The scorecard has 15.5 s: a timeout of 10 s, and 5 s for a call that precedes the refresh.
#[test]
fn valkey_go_leaves_a_frozen_node_five_seconds_after_its_refresh() {
    let pause = json!({"pause": {"node": "a", "lasts": "27s"}});
    let scenario = cluster_with(json!([{"at": "2s", "do": pause}]));

    // The seed decides which nodes the refresh asks.
    for seed in 0..6 {
        let predicted = outage_with_seed(scenario.clone(), json!("valkey-go-cluster"), seed);
        assert!((10.0..16.5).contains(&predicted), "{seed}: {predicted}");
    }
}

#[test]
fn lettuce_reroutes_the_commands_for_a_dead_node_once_it_is_forgotten() {
    let mut steps = vec![json!({"at": "2s", "do": {"crash": {"node": "a"}}})];
    let remembered = outage(cluster_with(json!(steps)), json!("lettuce-cluster"));
    assert!(remembered > 27.0, "{remembered}");

    for node in ["b", "c", "a2"] {
        let forget = json!({"command": {"node": node, "run": ["CLUSTER FORGET a"]}});
        steps.push(json!({"at": "7s", "do": forget}));
    }
    let forgotten = outage(cluster_with(json!(steps)), json!("lettuce-cluster"));
    assert!(forgotten < 20.0, "{forgotten}");
}

/// In the scorecard, valkey-go and valkey-py stay with the demoted primary.
#[test]
fn a_plain_name_has_the_defaults_and_follows_no_redirect() {
    for library in ["valkey-go", "rueidis", "valkey-py", "valkey-java"] {
        assert!(outage(moved_name(), json!(library)) > STUCK, "{library}");
    }
}

/// In the scorecard, valkey-py is stuck in `silent-host-and-sentinel`, and its recipe is not.
#[test]
fn valkey_py_waits_for_a_silent_sentinel() {
    let mut scenario = silent_host();
    let steps = scenario["timeline"].as_array_mut().expect("steps");
    steps.push(json!({"at": "11s", "do": {"host_down": {"node": "sentinel/0"}}}));

    assert!(outage(scenario.clone(), json!("valkey-py-sentinel")) > STUCK);
    assert!(outage(scenario, json!("valkey-py-sentinel-recipe")) < 20.0);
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
