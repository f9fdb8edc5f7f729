//! Setups with three shards `a`, `b` and `c`. Shard `a` has the replicas `a2` and `a3`, and shard
//! `b` has `b2`.

use serde_json::json;

use super::script::SetupScript;
use super::{NamedScript, SetupDeployment, recovery};
use crate::draw::Draw;

pub(super) const SCRIPTS: &[NamedScript] = &[
    ("manual-failover", add_manual_failover),
    ("crash", crash),
    ("partition", add_partition),
    ("slot-migration", add_slot_migration),
    ("two-elections", add_two_elections),
    ("new-identity", add_new_identity),
    ("stale-replica", add_stale_replica),
    ("key-migration", add_key_migration),
    ("scale-in", add_scale_in),
    ("forced-failover", add_forced_failover),
    ("failing-migration", add_failing_migration),
    ("replica-migration", add_replica_migration),
    ("shutdown", shutdown),
    ("membership", add_membership_changes),
    ("administration", add_admin_commands),
    ("new-address", add_address_change),
    ("abandoned-migration", add_abandoned_migration),
    ("failing-transfer", recovery::add_failing_transfer),
    ("repeated-restarts", recovery::add_repeated_restarts),
];

/// The slot of the hash tag `{b}`, which shard `a` owns.
const SLOT: u16 = 3_300;

/// Returns the cluster, with a random node timeout and random rules for partial availability.
pub(super) fn random_deployment(draw: &mut Draw) -> SetupDeployment {
    let timeout = draw.one_of(&["1s", "1500ms", "2s"]);
    let mut config = json!({"cluster-node-timeout": timeout});
    for (setting, value) in [
        ("cluster-require-full-coverage", false),
        ("cluster-allow-reads-when-down", true),
    ] {
        if draw.once_in(4) {
            config[setting] = json!(value);
        }
    }

    SetupDeployment {
        fields: json!({
            // Otherwise a node that restarts at a new address may go on announcing its old one.
            "cluster": {"announce_ip": true},
            "config": config,
            "nodes": [
                {"name": "a"},
                {"name": "b"},
                {"name": "c"},
                {"name": "a2", "replica_of": "a"},
                {"name": "a3", "replica_of": "a"},
                {"name": "b2", "replica_of": "b"},
            ],
            "phases": {"faults_until": "7s", "load_until": "12s", "settle_within": "3s"},
        }),
        policy: "warm-cluster",
        faults_until: 7_000,
        workload_once_in: 2,
        workload_period: "100ms",
        scripts: SCRIPTS,
    }
}

fn add_manual_failover(script: &mut SetupScript<'_>) {
    script.run("a2", "CLUSTER FAILOVER");
    script.wait(1_500, 3_000);
    let next = script.draw.one_of(&["a", "a3", "b2"]);
    script.run(next, "CLUSTER FAILOVER");
}

/// The primary returns after it has been replaced.
fn crash(script: &mut SetupScript<'_>) {
    script.kill("a", 3_200, 4_500);
}

fn add_partition(script: &mut SetupScript<'_>) {
    let others = ["b", "c", "a2", "b2"];
    if script.draw.once_in(2) {
        script.add_partition(&["a", "a3"], &others, 3_500, 5_000);
    } else {
        script.add_partition(&["a"], &[&others[..], &["a3"]].concat(), 3_500, 5_000);
    }
}

/// Slots move with their keys, and then the new owner fails over.
fn add_slot_migration(script: &mut SetupScript<'_>) {
    if script.release < (9, 0) {
        return add_key_migration(script);
    }
    script.run("a", "CLUSTER MIGRATESLOTS SLOTSRANGE 0 4000 NODE b");
    let replica = script.draw.one_of(&["b2", "b2", "a2"]);
    // A failover aborts the migration on any build, so most come after even a slow one has ended.
    if script.draw.once_in(3) {
        script.wait(0, 1_000);
    } else {
        script.wait(3_500, 4_500);
    }
    script.run(replica, "CLUSTER FAILOVER");
}

/// Shard `b` gives away its last slot, and its nodes either join the new owner or stay empty.
fn add_scale_in(script: &mut SetupScript<'_>) {
    /// The slot of the hash tag `{c}`.
    const LAST: u16 = 7_365;
    for (index, (first, last)) in [(0, LAST - 1), (LAST, LAST), (LAST + 1, 16_383)]
        .into_iter()
        .enumerate()
    {
        script.scenario["nodes"][index]["slots"] = json!([format!("{first}-{last}")]);
    }
    let joins = script.draw.once_in(2);
    script.set("cluster-allow-replica-migration", json!(joins));
    if script.release >= (9, 0) && !script.draw.once_in(3) {
        return script.run(
            "b",
            &format!("CLUSTER MIGRATESLOTS SLOTSRANGE {LAST} {LAST} NODE c"),
        );
    }
    for (node, what) in [
        ("c", "IMPORTING b"),
        ("b", "MIGRATING c"),
        ("c", "NODE c"),
        ("b", "NODE c"),
    ] {
        script.run(node, &format!("CLUSTER SETSLOT {LAST} {what}"));
        script.wait(0, 400);
    }
}

/// Two shards need the same voters, and one of those restarts meanwhile.
fn add_two_elections(script: &mut SetupScript<'_>) {
    script.run("b2", "CLUSTER FAILOVER");
    script.wait(0, 300);
    script.kill("a", 4_000, 5_000);
    let when = json!({"node": "c", "logs": "Failover auth granted"});
    let crash = json!({"crash": {"node": "c", "restart_after": "10ms"}});
    script.push(json!({"when": when, "not_before": "2s", "after": "1ms", "do": crash}));
}

/// One replica has missed writes when its primary dies.
fn add_stale_replica(script: &mut SetupScript<'_>) {
    let stale = script.draw.one_of(&["a2", "a3"]);
    if script.draw.once_in(2) {
        script.set("cluster-replica-validity-factor", json!(1));
        script.set("repl-ping-replica-period", json!(1));
        script.add_action(json!({"refuse": {"node": "a", "lasts": "2s"}}));
        script.reset_link(stale, "a");
    } else {
        script.add_partition(&[stale], &["a"], 2_000, 2_000);
    }
    script.wait(700, 1_500);
    script.kill("a", 3_500, 4_000);
}

/// A slot moves key by key, as with `valkey-cli --cluster reshard`.
fn add_key_migration(script: &mut SetupScript<'_>) {
    // `MIGRATE` would need the password.
    script.set("requirepass", json!(false));
    script.set("primaryauth", json!(false));
    let keys = ["SET {b}text x PX 60000", "HSET {b}hash field x"];
    script.send("a", json!(keys));
    let set_slot = |script: &mut SetupScript<'_>, node, what| {
        script.wait(200, 400);
        script.run(node, &format!("CLUSTER SETSLOT {SLOT} {what}"));
    };
    set_slot(script, "b", "IMPORTING a");
    set_slot(script, "a", "MIGRATING b");
    for key in ["{b}text", "{b}hash"] {
        script.wait(200, 400);
        script.send("a", json!([format!("MIGRATE <ip:b> 6379 {key} 0 500")]));
    }
    set_slot(script, "b", "NODE b");
    set_slot(script, "a", "NODE b");
    script.wait(200, 1_500);
    script.run("b2", "CLUSTER FAILOVER");
}

fn add_forced_failover(script: &mut SetupScript<'_>) {
    let lasts = script.draw.duration_text(300, 2_500);
    script.add_action(json!({"pause": {"node": "a", "lasts": lasts}}));
    script.wait(10, 200);
    // The plain failover times out, or ends late.
    let how = script.draw.one_of(&["", " FORCE", " TAKEOVER"]);
    script.run("a2", &format!("CLUSTER FAILOVER{how}"));
    script.wait(3_000, 4_000);
    script.run("a", "CLUSTER FAILOVER");
}

/// Shard `b` loses its replica, so one of shard `a` moves there after five seconds.
fn add_replica_migration(script: &mut SetupScript<'_>) {
    script.add_action(json!({"crash": {"node": "b2"}}));
}

fn shutdown(script: &mut SetupScript<'_>) {
    for node in ["a3", "a", "b"] {
        let hands_over = node != "a3" && script.release >= (9, 0) && !script.draw.once_in(3);
        let option = if hands_over { " FAILOVER" } else { "" };
        script.run(node, &format!("SHUTDOWN{option}"));
        script.restart_once_stopped(node);
        script.wait(1_200, 2_200);
    }
}

/// A node joins, a replica changes its shard, and another one is removed.
fn add_membership_changes(script: &mut SetupScript<'_>) {
    script.add_node(json!({"name": "d", "alone": true}));
    script.run("d", "CLUSTER MEET a 6379");
    script.run("a3", "CLUSTER REPLICATE c");
    script.wait(2_000, 2_500);
    script.run("d", "CLUSTER REPLICATE b");
    script.run("a3", "CLUSTER FAILOVER");
    script.wait(1_000, 1_500);
    for node in ["a", "b", "c", "a2", "a3", "d"] {
        script.run(node, "CLUSTER FORGET b2");
    }
    script.send("b2", json!(["CLUSTER RESET SOFT"]));
}

/// An operator inspects the cluster, prepares a new node and changes the replicas before a crash.
fn add_admin_commands(script: &mut SetupScript<'_>) {
    script.add_node(json!({"name": "d", "alone": true}));
    let alone = [
        "CLUSTER SET-CONFIG-EPOCH 1",
        "CLUSTER ADDSLOTS 1 2",
        "CLUSTER DELSLOTS 1",
        "CLUSTER ADDSLOTSRANGE 10 20",
        "CLUSTER DELSLOTSRANGE 10 15",
        "CLUSTER FLUSHSLOTS",
        "CLUSTER RESET HARD",
    ];
    script.send_each("d", &alone);

    let member = [
        "CLUSTER HELP",
        "CLUSTER LINKS",
        "CLUSTER SHARDS",
        "CLUSTER MYSHARDID",
        "CLUSTER REPLICAS <id:a>",
        "CLUSTER COUNT-FAILURE-REPORTS <id:b>",
        "CLUSTER GETSLOTMIGRATIONS",
        "CLUSTER BUMPEPOCH",
        "CLUSTER SAVECONFIG",
        "CONFIG SET availability-zone east",
        "SPUBLISH {b}channel x",
        "PUBLISH channel x",
    ];
    script.send_each("a", &member);

    let replica = [
        "CONFIG SET cluster-replica-no-failover yes",
        "CONFIG SET cluster-link-sendbuf-limit 1mb",
    ];
    script.send_each("a3", &replica);
    script.send_each("b2", &["CLUSTER REPLICATE NO ONE"]);

    script.wait(500, 1_000);
    script.kill("a", 3_200, 4_000);
}

/// A primary returns at another address, before or after it has been replaced.
fn add_address_change(script: &mut SetupScript<'_>) {
    script.add_action(json!({"crash": {"node": "a"}}));
    script.wait(200, 4_000);
    script.add_action(json!({"restart": {"node": "a", "address": "a-new"}}));
}

/// A slot stays open while the replicas of both shards resynchronize and one of them takes over.
fn add_abandoned_migration(script: &mut SetupScript<'_>) {
    script.run("b", &format!("CLUSTER SETSLOT {SLOT} IMPORTING a"));
    script.wait(200, 400);
    script.run("a", &format!("CLUSTER SETSLOT {SLOT} MIGRATING b"));
    script.wait(200, 400);
    script.run("a3", "CLUSTER REPLICATE b");
    script.kill("a2", 100, 300);
    script.wait(1_500, 2_000);
    let replica = script.draw.one_of(&["a2", "b2"]);
    script.run(replica, "CLUSTER FAILOVER");
    script.wait(1_000, 1_500);
    for node in ["a", "b", replica] {
        script.run(node, &format!("CLUSTER SETSLOT {SLOT} STABLE"));
    }
}

/// A primary and then a replica get new IDs, by a reset or by losing their volumes. The operator may
/// add them again.
fn add_new_identity(script: &mut SetupScript<'_>) {
    for node in ["a", "b2"] {
        if script.draw.once_in(2) {
            script.set_persistence_of(node, "no-volume");
            script.kill(node, 10, 600);
        } else {
            // A primary refuses the reset while it has keys.
            script.send(node, json!(["FLUSHALL", "CLUSTER RESET HARD"]));
        }
        script.wait(1_000, 1_500);
        if script.draw.once_in(2) {
            script.run(node, "CLUSTER MEET c 6379");
            script.wait(1_000, 1_300);
            script.run(node, "CLUSTER REPLICATE c");
        }
    }
}

/// A slot migration fails while its snapshot is under way, and the operator repeats it.
fn add_failing_migration(script: &mut SetupScript<'_>) {
    if script.release < (9, 0) {
        return recovery::add_failing_transfer(script);
    }
    const MIGRATE: &str = "CLUSTER MIGRATESLOTS SLOTSRANGE 0 4000 NODE b";
    script.set("snapshot-save", json!("500ms"));
    script.run("a", MIGRATE);
    script.wait(50, 700);
    if script.draw.once_in(4) {
        script.send("a", json!(["CLUSTER CANCELSLOTMIGRATIONS"]));
    } else {
        recovery::interrupt_transfer(script, "a", "b");
    }
    script.wait(2_500, 3_500);
    script.run("a", MIGRATE);
}
