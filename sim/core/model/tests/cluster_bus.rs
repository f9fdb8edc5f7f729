//! The connections of the cluster bus.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_net::TcpEvent;
use rebound_sim::ScenarioRunner;
use rebound_sim::scenario;
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::Message;
use serde_json::json;

/// Each node reopens its links during the clog. When the clog ends, a peer gets the PING of the old
/// link and the new connection together.
#[test]
fn a_ping_on_an_old_link_is_not_answered_on_the_new_one() {
    let clog = json!({"from": "nodes", "to": "nodes", "lasts": "2s"});
    let file = json!({
        "name": "bus",
        "version": "8.0.1",
        "cluster": {"shards": 4, "replicas": 1},
        "config": {"cluster-node-timeout": "700ms"},
        "clients": [],
        "timeline": [{"at": "1s", "do": {"clog": clog}}],
        "phases": {"faults_until": "3s", "load_until": "4s"},
    });
    let plan = scenario::parse(&file.to_string(), "bus.json").map(Arc::new);
    let plan = plan.unwrap_or_else(|error| panic!("{error}"));
    let mut records: Vec<Record> = Vec::new();
    ScenarioRunner::new(Arc::clone(&plan), plan.version).run(1, &mut records);

    let mut initiators = BTreeMap::new();
    let mut first_packets = BTreeMap::new();
    let mut answered = BTreeSet::new();
    for record in &records {
        if let Event::Net(TcpEvent::Dialled { conn, from, .. }) = record.event {
            initiators.insert(conn, from);
        } else if let Event::Net(TcpEvent::Delivered {
            conn,
            from,
            message: Message::Bus(_),
            sent_at,
            ..
        }) = record.event
        {
            if initiators[&conn] == from {
                first_packets.entry(conn).or_insert(record.at);
            } else {
                let is_reply = first_packets.get(&conn).is_some_and(|at| *at <= sent_at);
                assert!(is_reply, "{conn:?} has a reply before its first packet");
                answered.insert(conn);
            }
        }
    }
    // Eight nodes open 56 links at the start, and again during the clog.
    assert!(answered.len() >= 2 * 56, "{}", answered.len());
}
