//! The topology that servers report before and after a failover, with the ports that clients can
//! reach.

use serde_json::json;

use crate::script::{Script, operator};

#[track_caller]
fn assert_in_order(heard: &str, parts: &[&str]) {
    // Ids have forty digits.
    let heard = heard.replace(&"0".repeat(39), "#");
    parts
        .iter()
        .fold(&*heard, |rest, part| match rest.split_once(part) {
            Some((_, after)) => after,
            None => panic!("no {part:?} in {rest:?}"),
        });
}

#[test]
fn roles_follow_a_failover() {
    let mut script = Script::of(json!({"timeline": [operator("1s", "old", "FAILOVER")]}));
    let on = script.open(0, "ROLE\nINFO");
    script.at(3_000).say(on, "ROLE\nINFO replication");
    let parts = [
        "*3 master",
        "*1 *3 127.0.0.1 6380",
        "valkey_version:8.0.1 server_mode:standalone",
        "tcp_port:6379",
        "connected_clients:1",
        "loading:0",
        "role:master connected_slaves:1 slave0:ip=127.0.0.1,port=6380,state=online",
        "*5 slave 127.0.0.1 :6380 connected",
        "role:slave master_host:127.0.0.1 master_port:6380 master_link_status:up",
    ];
    assert_in_order(&script.heard(on), &parts);
}

#[test]
fn a_cluster_reports_its_election() {
    let mut script = Script::of(json!({
        "cluster": {},
        "config": {"cluster-node-timeout": "1s"},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "a2", "replica_of": "a"}],
        "timeline": [{"at": "1s", "do": {"crash": {"node": "a"}}}],
    }));
    script.open(0, "SET bar kept");
    let on = script.open(1, "GET bar\nGET foo\nCLUSTER MYID\nCLUSTER NODES");
    script.at(6_000).say(
        on,
        "GET bar\nCLUSTER SLOTS\nCLUSTER SHARDS\nCLUSTER NODES\nCLUSTER INFO",
    );
    let reader = script.open(3, "GET bar");
    let parts = [
        "-MOVED 5061 127.0.0.1:6379 -MOVED 12182 127.0.0.1:6381 #2",
        "#2 127.0.0.1:6380@0 myself,master - ",
        "#4 127.0.0.1:6382@0 slave #1 ",
        "-MOVED 5061 127.0.0.1:6382 *3 *3 :0 :5460 *4 127.0.0.1 :6382 #4 *0",
        "slots *2 :0 :5460 nodes *2 *14 id #1 port :6379",
        "health fail *14 id #4 port :6382 ip 127.0.0.1 endpoint 127.0.0.1 role master",
        "#1 127.0.0.1:6379@0 master,fail - ",
        "#4 127.0.0.1:6382@0 master - ",
        " connected 0-5460",
        "cluster_state:ok cluster_slots_assigned:16384",
    ];
    assert_in_order(&script.heard(on), &parts);
    assert_eq!(script.heard(reader), "kept");
}

#[test]
fn keys_go_with_their_slots() {
    let mut script = Script::of(json!({
        "version": "9.0",
        "cluster": {},
        "nodes": [{"name": "a"}, {"name": "b"}],
        "timeline": [operator("1s", "a", "CLUSTER MIGRATESLOTS SLOTSRANGE 5000 5100 NODE b")],
    }));
    let first = script.open(0, "RPUSH bar 1 2");
    let second = script.at(4_000).say(first, "LPOP bar").open(1, "LPOP bar");
    assert_eq!(script.heard(first), ":2 -MOVED 5061 127.0.0.1:6380");
    assert_eq!(script.heard(second), "1");
}

#[test]
fn a_sentinel_reports_its_failover() {
    let mut script = Script::of(json!({
        "sentinel": {"count": 1, "down_after": "2s"},
        "timeline": [{"at": "1s", "do": {"crash": {"node": "old"}}}],
    }));
    let events = script.open(2, "SUBSCRIBE +switch-master\nPSUBSCRIBE +?down +slave");
    let on = script.open(2, "SENTINEL masters");
    script.at(9_000).say(
        on,
        "SENTINEL master mymaster\nSENTINEL replicas mymaster\nINFO",
    );
    let published = [
        "pmessage +?down +sdown master mymaster 127.0.0.1 6379 ",
        "+odown master mymaster 127.0.0.1 6379 #quorum 1/1",
        "*3 message +switch-master mymaster 127.0.0.1 6379 127.0.0.1 6380",
        "+slave slave 127.0.0.1:6379 127.0.0.1 6379 @ mymaster 127.0.0.1 6380",
    ];
    assert_in_order(&script.heard(events), &published);
    let parts = [
        "name mymaster ip 127.0.0.1 port 6379",
        "flags master link",
        "num-slaves 1 num-other-sentinels 0",
        "name mymaster ip 127.0.0.1 port 6380",
        "name 127.0.0.1:6379",
        "flags s_down,slave",
        "status=ok,address=127.0.0.1:6380",
    ];
    assert_in_order(&script.heard(on), &parts);
}

#[test]
fn commands_say_where_their_keys_are() {
    let mut script = Script::of(json!({}));
    let on = script.open(0, "COMMAND INFO blpop publish\nCOMMAND DOCS get\nCOMMAND");
    let parts = [
        "*2 *10 blpop :-3 *2 +write +blocking :1 :-2 :1",
        "publish :3 *3 +pubsub",
        "*2 get *4 summary",
        "client|id :2",
    ];
    assert_in_order(&script.heard(on), &parts);
}

#[test]
fn blocked_clients_meet_the_rules_of_their_version() {
    for (version, reply) in [("8.0.1", "-UNBLOCKED"), ("9.0", "-REDIRECT 127.0.0.1:6380")] {
        let timeline = [operator("1s", "old", "FAILOVER")];
        let mut script = Script::of(json!({"version": version, "timeline": timeline}));
        let on = script.open(0, "CLIENT CAPA redirect\nBRPOP a b 0");
        assert_in_order(&script.at(3_000).heard(on), &[reply]);
    }
}

#[test]
fn real_clients_meet_the_faults_of_their_group() {
    let scenario = json!({
        "clients": [{"name": "near"}, {"name": "far"}],
        "timeline": [{"at": "100ms", "do": {"cut": {"from": "far", "to": "old", "lasts": "1s"}}}],
    });
    for (group, heard) in [(None, "+PONG"), (Some("far"), "")] {
        let mut script = Script::in_group(scenario.clone(), group);
        let on = script.open(0, "PING");
        assert_eq!(script.heard(on), heard);
    }
}

#[test]
fn a_node_that_is_full_says_so() {
    // The replica is one of the two.
    let mut script = Script::of(json!({"config": {"maxclients": 2}}));
    let heard = [0; 2]
        .map(|to| script.open(to, "PING"))
        .map(|on| script.heard(on));
    assert_eq!(heard, ["+PONG", "-ERR max number of clients reached"]);
}

#[test]
fn a_paused_sentinel_answers_only_the_connection_that_asked() {
    let mut script = Script::of(json!({
        "sentinel": {"count": 1},
        "timeline": [{"at": "1s", "do": {"pause": {"node": "sentinel/0", "lasts": "1s"}}}],
    }));
    let on = script.at(1_100).open(2, "PING first");
    script.act(rebound_serve::ClientAction::Close { on });
    let next = script.at(1_500).open(2, "PING second");
    assert_eq!(script.at(2_500).heard(next), "second");
}
