//! Tests of generated shards, of zones, and of the members of client groups.

use super::*;
use rebound_net::HostId;
use rebound_server::sentinel::InstanceId;

fn sharded(cluster: Value) -> Value {
    json!({"name": "test", "cluster": cluster, "clients": [{"name": "app"}]})
}

fn zone_of(plan: &Plan, node: NodeId) -> Option<ZoneId> {
    plan.zones.of_process(InstanceId::Node(node))
}

fn mistake(document: &Value) -> String {
    let error = parse_value(document).expect_err("invalid");
    format!("{}: {}", error.path, error.message)
}

#[test]
fn replicas_are_in_other_zones_than_their_primary() {
    for (replicas, zones) in [(2, 3), (1, 3), (3, 2), (5, 3)] {
        let document = sharded(json!({"shards": 48, "replicas": replicas, "zones": zones}));
        let plan = parse_value(&document).expect("valid");
        assert_eq!(plan.nodes.len(), 48 * (1 + replicas));
        for (id, node) in (0..).map(NodeId).zip(&plan.nodes) {
            let beside = node.replica_of.map(|primary| zone_of(&plan, primary));
            assert_ne!(beside, Some(zone_of(&plan, id)), "{}", node.name);
        }
        for zone in plan.zones.iter() {
            let nodes = (0..plan.nodes.len() as u16).map(rebound_server::valkey::NodeId);
            let members = nodes.filter(|node| zone_of(&plan, *node) == Some(zone));
            assert_eq!(members.count(), plan.nodes.len() / zones);
        }
    }
}

#[test]
fn entries_of_nodes_change_generated_nodes_or_add_others() {
    let mut document = sharded(json!({"shards": 3, "zones": ["east", "west"]}));
    document["nodes"] = json!([
        {"name": "spare", "alone": true, "zone": "north"},
        {"name": "shard-1-1", "config": {"hz": 50}},
    ]);
    let plan = parse_value(&document).expect("valid");
    let changed = &plan.nodes[3];
    assert_eq!((&*changed.name, changed.config.hz), ("shard-1-1", 50));
    assert_eq!(changed.replica_of, Some(NodeId(2)));
    let zone = |node| zone_of(&plan, NodeId(node)).map(|zone| plan.zones.name(zone));
    assert_eq!([2, 3, 6].map(zone), ["west", "east", "north"].map(Some));
    let overridden = plan.with_overrides(&["shard-2-0:hz=20".parse().expect("valid")]);
    assert_eq!(overridden.expect("valid").nodes[4].config.hz, 20);
    document["nodes"][1]["config"]["hz"] = json!(0);
    assert!(mistake(&document).starts_with("nodes[1].config.hz: "));
}

#[test]
fn a_zone_selects_its_nodes_their_bus_ports_and_its_clients() {
    let mut document = sharded(json!({"shards": 3, "replicas": 0, "zones": 3}));
    document["clients"] = json!([{"name": "far"}, {"name": "near", "zone": "b"}]);
    document["timeline"] = json!([
        {"at": "1s", "do": {"cut": {"from": "zone/b", "to": "outside/b", "lasts": "1s"}}},
    ]);
    let plan = parse_value(&document).expect("valid");
    let Action::Paths(paths, ..) = &plan.timeline[0].action else {
        panic!("a cut");
    };
    let selected = |end| -> Vec<u32> {
        let hosts = 0..plan.hosts();
        hosts.filter(|it| plan.selects(end, HostId(*it))).collect()
    };
    assert_eq!(selected(paths.ends[0].0), [1, 4, 7]);
    assert_eq!(selected(paths.ends[0].1), [0, 2, 3, 5, 6]);
}

#[test]
fn mistakes_in_a_layout_name_their_field() {
    for (cluster, expected) in [
        (
            json!({"shards": 0}),
            "cluster.shards: found 0, expected a whole number from 1 to 2000",
        ),
        (
            json!({"shards": 667, "replicas": 2}),
            "cluster.shards: the shards and their replicas are 2001 nodes",
        ),
        (
            json!({"shards": 3, "replicas": "2"}),
            "cluster.replicas: found string \"2\", expected a whole number",
        ),
        (
            json!({"shards": 3, "zones": 27}),
            "cluster.zones: found 27, expected a whole number from 1 to 26, or",
        ),
        (
            json!({"shards": 3, "zones": ["a", "a"]}),
            "cluster.zones[1]: expected a name",
        ),
        (
            json!({"shards": 3, "zones": ["a b"]}),
            "cluster.zones[0]: name \"a b\"",
        ),
        (
            json!({"zones": 3}),
            "cluster.zones: \"zones\" applies to generated nodes",
        ),
    ] {
        let found = mistake(&sharded(cluster));
        assert!(found.starts_with(expected), "{found}");
    }
    for (action, expected) in [
        (
            json!({"crash": {"node": "zone/d"}}),
            "crash.node: no zone \"d\"",
        ),
        (
            json!({"command": {"node": "zone/a", "run": ["PING"]}}),
            "is a zone: expected a node",
        ),
        (
            json!({"restart": {"node": "zone/a", "address": "x"}}),
            "is a zone: expected a node",
        ),
        (
            json!({"pause": {"node": "zone/a", "lasts": "1m"}}),
            "everything heals",
        ),
    ] {
        let mut document = sharded(json!({"shards": 3, "zones": 3}));
        document["timeline"] = json!([{"at": "1s", "do": action}]);
        document["phases"] = json!({"faults_until": "5s"});
        let found = mistake(&document);
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn each_client_belongs_to_the_group_that_counts_it() {
    let counts = [3, 1, 2];
    let groups = counts.map(|count| json!({"name": format!("of-{count}"), "count": count}));
    let document = json!({"name": "test", "nodes": [{"name": "a"}], "clients": groups});
    let plan = parse_value(&document).expect("valid");

    let places: Vec<_> = (0..plan.clients()).map(|id| plan.group_of(id)).collect();
    assert_eq!(places, [(0, 0), (0, 1), (0, 2), (1, 0), (2, 0), (2, 1)]);
    assert_eq!(plan.client_at(HostId(plan.hosts())), None);
}
