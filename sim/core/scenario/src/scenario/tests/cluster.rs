//! Tests of cluster scenarios: slots, the names of the bus, commands and errors.

use serde_json::{Value, json};

use super::*;
use crate::scenario::action::Action;
use crate::scenario::plan::HostSelector;
use rebound_net::HostId;
use rebound_server::valkey::{ClusterFailover, HashSlot, SetSlot};

/// Three primaries and a replica.
fn base() -> Value {
    json!({
        "name": "test",
        "version": "9.1",
        "cluster": {},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "a2", "replica_of": "a"}],
        "clients": [{"name": "app"}],
    })
}

fn plan_with(pointer: &str, value: Value) -> Plan {
    let mut document = base();
    set(&mut document, pointer, value);
    parse_value(&document).unwrap_or_else(|error| panic!("{error}"))
}

fn slots(plan: &Plan) -> Vec<Vec<(u16, u16)>> {
    let cluster = plan.cluster.as_ref().expect("a cluster");
    let plain = |ranges: &Vec<(HashSlot, HashSlot)>| {
        ranges
            .iter()
            .map(|(first, last)| (first.0, last.0))
            .collect()
    };
    cluster.slots.iter().map(plain).collect()
}

#[test]
fn slots_are_divided_as_by_valkey_cli() {
    let plan = parse_value(&base()).expect("right");
    assert_eq!(
        slots(&plan),
        [
            vec![(0, 5_460)],
            vec![(5_461, 10_922)],
            vec![(10_923, 16_383)],
            vec![]
        ]
    );
    let five = json!([{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "d"}, {"name": "e"}]);
    let ends: Vec<u16> = slots(&plan_with("/nodes", five))
        .iter()
        .map(|s| s[0].1)
        .collect();
    assert_eq!(ends, [3_276, 6_553, 9_829, 13_106, 16_383]);
    assert_eq!(
        slots(&plan_with("/nodes", json!([{"name": "a"}]))),
        [vec![(0, 16_383)]]
    );
}

#[test]
fn slots_can_be_assigned_explicitly() {
    let nodes = json!([
        {"name": "a", "slots": ["7000", "0-99"]},
        {"name": "b", "slots": ["100-6999", "7001-16383"]},
        {"name": "empty"},
    ]);
    let plan = plan_with("/nodes", nodes);
    let expected = [
        vec![(0, 99), (7_000, 7_000)],
        vec![(100, 6_999), (7_001, 16_383)],
        vec![],
    ];
    assert_eq!(slots(&plan), expected);
}

#[test]
fn an_override_keeps_the_other_fields_of_the_preset() {
    let changes = json!({
        "preset": "go-redis-cluster",
        "command_timeout": null,
        "dial_backoff": {"high": "2s"},
        "on_readonly": {"rediscover": {"attempts": 1, "backoff": {"low": "0", "high": "0", "base": "0", "factor": 1}}},
        "cluster": {"on_trouble": "at-once", "every": null}
    });
    let mut expected = rebound_client::preset("go-redis-cluster")
        .expect("known")
        .policy();
    expected.command_timeout = None;
    expected.dial_backoff.high = Duration::secs(2);
    let cluster = expected.cluster.as_mut().expect("a cluster's");
    assert!(cluster.every.is_some());
    cluster.on_trouble = rebound_client::RefreshPolicy::AtOnce;
    cluster.every = None;
    let mut document = base();
    set(&mut document, "/clients/0/library", changes.clone());
    let error = parse_value(&document).expect_err("no single primary");
    assert!(error.message.contains("rediscover"), "{error}");
    let mut without = changes;
    without["on_readonly"] = json!("surface");
    expected.on_readonly = rebound_client::ErrorAction::Surface;
    let plan = plan_with("/clients/0/library", without);
    assert_eq!(plan.groups[0].policy, expected);
}

#[test]
fn an_invalid_override_is_reported_with_its_path() {
    for (cluster, path, part) in [
        (
            json!({"on_movd": "never"}),
            "on_movd",
            "nearest: \"on_moved\"",
        ),
        (
            json!({"on_moved": "nevr"}),
            "on_moved",
            "nearest: \"never\"",
        ),
        (json!({"every": 5}), "every", "found integer 5"),
    ] {
        let mut document = base();
        let changes = json!({"preset": "warm-cluster", "cluster": cluster});
        set(&mut document, "/clients/0/library", changes);
        let error = parse_value(&document).expect_err(path);
        assert_eq!(error.path, format!("clients[0].library.cluster.{path}"));
        assert!(error.message.contains(part), "{error}");
    }
}

#[test]
fn the_default_policy_in_a_cluster_is_cluster_aware() {
    let plan = parse_value(&base()).expect("right");
    assert!(plan.groups[0].policy.cluster.is_some());
    let plan = plan_with("/clients/0/library", json!("jedis-cluster"));
    assert_eq!(plan.groups[0].policy.max_redirects, Some(4));
}

#[test]
fn hosts_of_the_bus_have_names() {
    let paths = json!([
        {"from": "bus", "to": "bus", "latency": "200ms"},
        {"from": "a@bus", "to": "c@bus", "latency": "1s"},
        {"from": "nodes", "to": "a", "latency": "2ms"},
    ]);
    let plan = plan_with("/network", json!({"paths": paths}));
    let ends: Vec<_> = plan.network.paths[1..]
        .iter()
        .map(|p| (p.from, p.to))
        .collect();
    let node = |index| NodeId(index);
    assert_eq!(
        ends,
        [
            (HostSelector::Bus, HostSelector::Bus),
            (HostSelector::BusOf(node(0)), HostSelector::BusOf(node(2))),
            (HostSelector::Nodes, HostSelector::Node(node(0))),
        ]
    );
    // Four nodes, their four ends of the bus, the client.
    let selected = |selector| {
        (0..9)
            .filter(|h| plan.selects(selector, HostId(*h)))
            .collect()
    };
    let of = |selector| -> Vec<u32> { selected(selector) };
    assert_eq!(of(HostSelector::Bus), [4, 5, 6, 7]);
    assert_eq!(of(HostSelector::BusOf(node(2))), [6]);
    assert_eq!(of(HostSelector::Node(node(2))), [2, 6]);
    assert_eq!(of(HostSelector::Nodes), [0, 1, 2, 3, 4, 5, 6, 7]);
    assert_eq!(of(HostSelector::Clients), [8]);
}

#[test]
fn cluster_commands_are_parsed() {
    let run = json!([
        "CLUSTER FAILOVER",
        "cluster failover force",
        "CLUSTER FAILOVER TAKEOVER",
        "CLUSTER SLOTS",
        "CLUSTER NODES",
        "cluster shards",
        "CLUSTER SETSLOT 7000 MIGRATING b",
        "CLUSTER SETSLOT 7000 IMPORTING a",
        "CLUSTER SETSLOT 16383 NODE c",
        "CLUSTER SETSLOT 0 STABLE",
    ]);
    let item = json!([{"at": "1s", "do": {"command": {"node": "a2", "run": run}}}]);
    let plan = plan_with("/timeline", item);
    let Action::Operator(NodeId(3), commands) = &plan.timeline[0].action else {
        panic!("{:?}", plan.timeline[0].action);
    };
    let set_slot = |slot, what| Command::ClusterSetSlot(HashSlot(slot), what);
    assert_eq!(
        commands[..],
        [
            Command::ClusterFailover(ClusterFailover::Agreed),
            Command::ClusterFailover(ClusterFailover::Force),
            Command::ClusterFailover(ClusterFailover::Takeover),
            Command::ClusterSlots,
            Command::ClusterNodes,
            Command::ClusterShards,
            set_slot(7_000, SetSlot::Migrating(NodeId(1))),
            set_slot(7_000, SetSlot::Importing(NodeId(0))),
            set_slot(16_383, SetSlot::Node(NodeId(2))),
            set_slot(0, SetSlot::Stable),
        ]
    );
}

fn rejects(pointer: &str, value: Value, path: &str, parts: &[&str]) {
    let mut document = base();
    set(&mut document, pointer, value.clone());
    let error = match parse_value(&document) {
        Ok(_) => panic!("{pointer} = {value} is accepted"),
        Err(error) => error,
    };
    let message = error.to_string();
    assert_eq!(error.path, path, "{message}");
    assert_eq!(message.lines().count(), 1, "{message}");
    for part in parts {
        assert!(message.contains(part), "{message:?} lacks {part:?}");
    }
}

#[test]
fn slots_that_contradict_each_other() {
    rejects(
        "/nodes",
        json!([{"name": "a", "slots": ["0-100"]}, {"name": "b", "slots": ["100-16383"]}]),
        "nodes[1].slots[0]",
        &["slot 100 already belongs to \"a\""],
    );
    rejects(
        "/nodes",
        json!([{"name": "a", "slots": ["0-100"]}, {"name": "b", "slots": ["102-16383"]}]),
        "nodes",
        &["no node owns slot 101", "\"uncovered\": true"],
    );
    rejects(
        "/nodes",
        json!([{"name": "a", "slots": ["5-16000"]}]),
        "nodes",
        &["no node owns slots 0 to 4"],
    );
    rejects(
        "/nodes",
        json!([{"name": "a"}, {"name": "r", "replica_of": "a", "slots": ["7"]}]),
        "nodes[1].slots",
        &["at its primary"],
    );
    for text in [
        "", "x", "-5", "5-", "7-5", "16384", "0-16384", "05", "1 - 2",
    ] {
        rejects(
            "/nodes/0/slots",
            json!([text]),
            "nodes[0].slots[0]",
            &["such as \"7000\"", "from 0 to 16383"],
        );
    }
    let uncovered = json!([{"name": "a", "slots": ["0-100"]}]);
    let mut document = base();
    set(&mut document, "/nodes", uncovered);
    set(&mut document, "/cluster", json!({"uncovered": true}));
    assert!(parse_value(&document).is_ok());
}

#[test]
fn a_cluster_rejects_standalone_features() {
    let run =
        |command: &str| json!([{"at": "1s", "do": {"command": {"node": "a", "run": [command]}}}]);
    for (command, part) in [
        ("FAILOVER TO a2 6379", "CLUSTER FAILOVER"),
        ("REPLICAOF NO ONE", "TAKEOVER"),
        ("CLUSTER FAILOVER FORC", "nearest: \"FORCE\""),
        ("CLUSTER FAILOVR", "nearest: \"FAILOVER\""),
        ("CLUSTER", "takes a subcommand"),
        (
            "CLUSTER SETSLOT 16384 STABLE",
            "slot \"16384\": expected 0 to 16383",
        ),
        ("CLUSTER SETSLOT 7 NODE z", "no node \"z\""),
        ("CLUSTER SETSLOT 7 NODES a", "nearest: \"NODE\""),
        ("CLUSTER SETSLOT 7 NODE", "expected for example"),
    ] {
        let path = "timeline[0].do.command.run[0]";
        rejects("/timeline", run(command), path, &[part]);
    }
    for trigger in ["failover_state", "sends", "receives"] {
        let what = match trigger {
            "failover_state" => "waiting-for-sync",
            _ => "psync-failover",
        };
        let when =
            json!([{"when": {"node": "a", trigger: what}, "do": {"restart": {"node": "a"}}}]);
        let path = format!("timeline[0].when.{trigger}");
        rejects("/timeline", when, &path, &["no FAILOVER"]);
    }
    rejects(
        "/nodes/-",
        json!({"name": "a3", "replica_of": "a2"}),
        "nodes[4].replica_of",
        &["\"a2\" is a replica itself"],
    );
    rejects(
        "/nodes/-",
        json!({"name": "bus"}),
        "nodes[4].name",
        &["set of hosts"],
    );
    rejects(
        "/cluster/keys_per_tag",
        json!(0),
        "cluster.keys_per_tag",
        &["1 to 1000000"],
    );
    rejects(
        "/cluster/keys_pr_tag",
        json!(1),
        "cluster.keys_pr_tag",
        &["keys_per_tag"],
    );
    rejects(
        "/network",
        json!({"paths": [{"from": "d@bus", "to": "bus"}]}),
        "network.paths[0].from",
        &["no node \"d\""],
    );
}

#[test]
fn clients_that_do_not_fit_a_cluster() {
    let group = |value: Value| json!([value]);
    rejects(
        "/clients",
        group(json!({"name": "app", "library": "valkey-go-redirect"})),
        "clients[0].library",
        &["does not support clusters", "\"jedis-cluster\""],
    );
    for (workload, part) in [
        (json!({"mix": {"mget": 1}}), "keys_per_tag is 1"),
        (json!({"mix": {"multi": 1}}), "transaction_size is 2"),
    ] {
        rejects(
            "/clients",
            group(json!({"name": "app", "workload": workload})),
            "clients[0]",
            &[part],
        );
    }
    let mut document = base();
    set(&mut document, "/cluster", json!({"keys_per_tag": 3}));
    set(
        &mut document,
        "/clients",
        group(json!({"name": "app", "workload": {"mix": {"mget": 1}}})),
    );
    let error = parse_value(&document).expect_err("100 is no multiple of 3");
    assert!(
        error
            .to_string()
            .contains("a multiple of cluster.keys_per_tag (3)"),
        "{error}"
    );
    set(
        &mut document,
        "/clients",
        group(json!({"name": "app", "workload": {"mix": {"mget": 1}, "keys": 99}})),
    );
    assert!(parse_value(&document).is_ok());
    rejects(
        "/clients",
        group(json!({"name": "app", "library": {"preset": "warm-cluster", "scope": "client"}})),
        "clients[0]",
        &["library.scope"],
    );
}

#[test]
fn standalone_servers_reject_cluster_features() {
    let standalone = |pointer: &str, value: Value, path: &str, part: &str| {
        let mut document = super::base();
        set(&mut document, pointer, value);
        let error = parse_value(&document).expect_err(part);
        assert_eq!(error.path, path, "{error}");
        assert!(error.to_string().contains(part), "{error}");
    };
    standalone(
        "/nodes/0/slots",
        json!(["0-16383"]),
        "nodes[0].slots",
        "\"cluster\": {}",
    );
    standalone(
        "/clients/0/library",
        json!("jedis-cluster"),
        "clients[0].library",
        "is for clusters",
    );
    standalone(
        "/timeline",
        json!([{"at": "1s", "do": {"command": {"node": "new", "run": ["CLUSTER FAILOVER"]}}}]),
        "timeline[0].do.command.run[0]",
        "standalone servers refuse CLUSTER FAILOVER",
    );
    for from in ["bus", "old@bus"] {
        standalone(
            "/network",
            json!({"paths": [{"from": from, "to": "nodes"}]}),
            "network.paths[0].from",
            "no cluster bus",
        );
    }
}

/// A contradictory policy is a scenario error and must not panic.
#[test]
fn a_policy_that_contradicts_itself_is_a_mistake() {
    let mut document = super::base();
    set(
        &mut document,
        "/clients/0/library",
        json!({"preset": "valkey-go-redirect", "scope": "command"}),
    );
    let error = parse_value(&document).expect_err("a new connection moves the whole client");
    assert_eq!(error.path, "clients[0]");
    assert!(error.to_string().contains("library.scope"), "{error}");
}

#[test]
fn if_empty_needs_9_2_and_is_inherited_by_nodes() {
    let (key, path) = (
        "cluster-replica-no-failover",
        "config.cluster-replica-no-failover",
    );
    rejects("/config", json!({key: "if-empty"}), path, &["new in 9.2"]);
    rejects("/config", json!({key: "never"}), path, &["\"if-empty\""]);
    let mut document = base();
    set(&mut document, "/version", json!("9.2"));
    set(&mut document, "/config", json!({key: "if-empty"}));
    set(&mut document, "/nodes/0/config", json!({"hz": 20}));
    set(&mut document, "/nodes/1/config", json!({key: true}));
    let plan = parse_value(&document).expect("a scenario");
    let parameter = rebound_server::valkey::Parameter::ClusterReplicaNoFailover;
    let lines = [0, 1].map(|node| parameter.directives(&plan.nodes[node].config).concat());
    assert_eq!(
        lines,
        ["if-empty", "yes"].map(|value| format!("{key} {value}"))
    );
}
