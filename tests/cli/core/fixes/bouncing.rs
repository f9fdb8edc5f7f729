//! Random scenarios in which clients may bounce, with a family for each way of bringing that about.

use rebound_generate::Draw;
use serde_json::{Value, json};

const VERSIONS: [&str; 5] = ["8.0.0-rc1", "8.0.1", "8.1", "9.0", "9.1"];

const LIBRARIES: [&str; 6] = [
    "warm",
    "valkey-go-redirect",
    "valkey-java-redirect",
    "valkey-swift",
    "redisson-redirect",
    "cap-16",
];

const CLUSTER_LIBRARIES: [&str; 8] = [
    "warm-cluster",
    "valkey-go-cluster",
    "jedis-cluster",
    "lettuce-cluster",
    "go-redis-cluster",
    "redis-py-cluster",
    "ioredis-cluster",
    "valkey-cli-cluster",
];

const FAMILIES: [fn(&mut Draw) -> Value; 13] = [
    slow_hand_over,
    demotion_before_promotion,
    arrival_at_the_target,
    forgotten_replica,
    chained_replicas,
    client_with_one_node,
    dead_shard,
    shared_host_name,
    open_migration,
    source_told_first,
    third_node_not_told,
    stalled_bus,
    slow_client_in_a_failover,
];

pub fn scenario(seed: u64) -> Value {
    let family = FAMILIES[seed as usize % FAMILIES.len()];
    family(&mut Draw::of(seed, "bouncing"))
}

fn millis(draw: &mut Draw, least: u64, most: u64) -> String {
    format!("{}ms", draw.between(least, most))
}

fn command(at: &str, node: &str, text: &str) -> Value {
    json!({"at": at, "do": {"command": {"node": node, "run": [text]}}})
}

fn base(draw: &mut Draw, nodes: Value, libraries: &[&str], timeline: Value) -> Value {
    let mix = [
        json!({"get": 1}),
        json!({"get": 1, "set": 1}),
        json!({"get": 3, "incr": 1}),
    ];
    json!({
        "name": "bouncing",
        "version": draw.one_of(&VERSIONS),
        "nodes": nodes,
        "network": {"latency": millis(draw, 1, 4), "loss": draw.one_of(&["0%", "0%", "1%"])},
        "clients": [{
            "name": "app",
            "count": draw.between(3, 10),
            "library": draw.one_of(libraries),
            "workload": {
                "mix": draw.entry(&mix),
                "pace": {"closed": {"workers": 1, "think": millis(draw, 20, 80)}},
            },
        }],
        "timeline": timeline,
        "phases": {"faults_until": "3s", "load_until": "4s"},
    })
}

fn standalone(draw: &mut Draw, third_follows: Option<&str>, timeline: Value) -> Value {
    let mut nodes = vec![
        json!({"name": "old"}),
        json!({"name": "new", "replica_of": "old"}),
    ];
    nodes.extend(third_follows.map(|primary| json!({"name": "third", "replica_of": primary})));
    base(draw, nodes.into(), &LIBRARIES, timeline)
}

fn cluster(draw: &mut Draw, timeline: Value) -> Value {
    let nodes =
        json!([{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "a2", "replica_of": "a"}]);
    let mut scenario = base(draw, nodes, &CLUSTER_LIBRARIES, timeline);
    scenario["cluster"] = json!({});
    scenario["clients"][0]["start"] = json!(["a", "b", "c"]);
    scenario
}

/// Returns a cluster whose clients read only slot 13907, which `c` owns.
fn one_slot(draw: &mut Draw, timeline: Value) -> Value {
    let mut scenario = cluster(draw, timeline);
    scenario["cluster"] = json!({"keys_per_tag": 100});
    scenario["clients"][0]["workload"]["mix"] = json!({"get": 1});
    scenario
}

fn arrive(scenario: &mut Value, start: &str, from: &str, to: &str) {
    scenario["clients"][0]["start"] = start.into();
    scenario["clients"][0]["arrive"] = json!({"from": from, "to": to});
}

fn stalled_failover(draw: &mut Draw) -> Value {
    let stall = json!({"clog": {"from": "old", "to": "new", "lasts": millis(draw, 20, 900)}});
    json!([
        command("1s", "old", draw.one_of(&["FAILOVER", "FAILOVER TIMEOUT 5000"])),
        {"when": {"node": "old", "failover_state": "failover-in-progress"}, "do": stall},
    ])
}

fn slow_hand_over(draw: &mut Draw) -> Value {
    let timeline = stalled_failover(draw);
    let mut scenario = standalone(draw, None, timeline);
    scenario["version"] = draw
        .one_of(&["8.0.0-rc1", "8.0.0-rc1", "pause-first"])
        .into();
    scenario
}

fn demotion_before_promotion(draw: &mut Draw) -> Value {
    let timeline = json!([
        command("1s", "old", "REPLICAOF new 6379"),
        command(&millis(draw, 1_020, 2_000), "new", "REPLICAOF NO ONE"),
    ]);
    standalone(draw, None, timeline)
}

fn arrival_at_the_target(draw: &mut Draw) -> Value {
    let timeline = stalled_failover(draw);
    let mut scenario = standalone(draw, None, timeline);
    arrive(&mut scenario, "new", "900ms", "2s");
    scenario
}

fn forgotten_replica(draw: &mut Draw) -> Value {
    let failover = command("500ms", "old", "FAILOVER TO new 6379 TIMEOUT 5000");
    let mut scenario = standalone(draw, Some("old"), json!([failover]));
    arrive(&mut scenario, "third", "2s", "3s");
    scenario
}

fn chained_replicas(draw: &mut Draw) -> Value {
    let mut scenario = standalone(draw, Some("new"), json!([]));
    arrive(&mut scenario, "third", "0s", "1s");
    scenario
}

fn client_with_one_node(draw: &mut Draw) -> Value {
    // Without the failback, the main finding would be a stuck client.
    let timeline = json!([
        command("1s", "old", "FAILOVER TIMEOUT 5000"),
        command(&millis(draw, 1_600, 2_000), "new", "FAILOVER TIMEOUT 5000"),
    ]);
    let mut scenario = standalone(draw, None, timeline);
    scenario["clients"][0]["library"] = "redisson-single-redirect".into();
    scenario
}

fn dead_shard(draw: &mut Draw) -> Value {
    let crash = json!({"crash": {"node": "a", "restart_after": millis(draw, 500, 1_500)}});
    let mut scenario = cluster(draw, json!([{"at": "1s", "do": crash}]));
    let retry_at = draw.one_of(&["any-primary", "other-node"]);
    scenario["config"] = json!({"persistence": "everything"});
    scenario["clients"][0]["library"] =
        json!({"preset": "warm-cluster", "cluster": {"retry_at": retry_at}});
    scenario
}

fn shared_host_name(draw: &mut Draw) -> Value {
    let point = json!({"point": {"name": "shard", "to": "a2"}});
    let timeline = json!([
        command("1s", "a2", "CLUSTER FAILOVER"),
        {"when": {"node": "a2", "becomes": "primary"}, "after": millis(draw, 1, 300), "do": point},
    ]);
    let mut scenario = cluster(draw, timeline);
    scenario["names"] = json!([{"name": "shard", "leads_to": "a"}]);
    scenario["nodes"][0]["hostname"] = "shard".into();
    scenario["nodes"][3]["hostname"] = "shard".into();
    scenario["clients"][0]["start"] = "b".into();
    scenario
}

fn setslot(at: &str, node: &str, action: &str) -> Value {
    command(at, node, &format!("CLUSTER SETSLOT 13907 {action}"))
}

fn open_migration(draw: &mut Draw) -> Value {
    let importing_at = if draw.once_in(2) { "900ms" } else { "1300ms" };
    let mut opening = [
        setslot(importing_at, "b", "IMPORTING c"),
        setslot("1s", "c", "MIGRATING b"),
    ];
    if importing_at != "900ms" {
        opening.reverse();
    }

    let closing = [
        setslot("2s", "b", "NODE b"),
        setslot("2010ms", "c", "NODE b"),
    ];
    one_slot(draw, [opening, closing].concat().into())
}

fn source_told_first(draw: &mut Draw) -> Value {
    let timeline = json!([
        setslot("1s", "b", "IMPORTING c"),
        setslot("1100ms", "c", "MIGRATING b"),
        setslot("1200ms", "c", "NODE b"),
        setslot(&millis(draw, 1_230, 2_000), "b", "NODE b"),
    ]);
    one_slot(draw, timeline)
}

fn stall_bus_of(node: &str) -> Value {
    let path =
        json!({"from": "bus", "to": format!("{node}@bus"), "both_ways": true, "lasts": "2s"});
    json!({"at": "900ms", "do": {"clog": path}})
}

fn third_node_not_told(draw: &mut Draw) -> Value {
    let timeline = json!([
        stall_bus_of("a"),
        setslot("1s", "b", "IMPORTING c"),
        setslot("1010ms", "c", "MIGRATING b"),
        setslot("1020ms", "b", "NODE b"),
        setslot("1030ms", "c", "NODE b"),
    ]);
    let mut scenario = one_slot(draw, timeline);
    scenario["clients"][0]["library"] = "valkey-cli-cluster".into();
    arrive(&mut scenario, "a", "1500ms", "2500ms");
    scenario
}

fn stalled_bus(draw: &mut Draw) -> Value {
    let timeline = json!([stall_bus_of("b"), command("1s", "a2", "CLUSTER FAILOVER")]);
    let mut scenario = cluster(draw, timeline);
    scenario["clients"][0]["library"] = "valkey-cli-cluster".into();
    arrive(&mut scenario, "b", "1500ms", "2500ms");
    scenario
}

fn slow_client_in_a_failover(draw: &mut Draw) -> Value {
    let mut scenario = cluster(draw, json!([command("1s", "a2", "CLUSTER FAILOVER")]));
    let latency = millis(draw, 20, 80);
    let (from, to) = *draw.entry(&[("clients", "nodes"), ("bus", "bus")]);
    scenario["network"]["paths"] = json!([{"from": from, "to": to, "latency": latency}]);
    scenario["clients"][0]["count"] = 20.into();
    if from == "clients" {
        scenario["clients"][0]["library"] = "valkey-cli-cluster".into();
    }
    scenario
}
