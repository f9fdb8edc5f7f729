//! Setups with a primary `a` and its replicas `b` and `c`, which an operator fails over.

use serde_json::json;

use super::script::SetupScript;
use super::{NamedScript, SetupDeployment, recovery};
use crate::draw::Draw;

pub(super) const SCRIPTS: &[NamedScript] = &[
    ("failover", add_failover),
    ("broken-links", add_broken_links),
    ("repeated-restarts", recovery::add_repeated_restarts),
    ("split-brain", add_split_brain),
    ("power-loss", add_power_loss),
    ("full-resync", add_full_resync),
    ("slow-failover", add_slow_failover),
    ("failing-transfer", recovery::add_failing_transfer),
    ("rolling-restart", add_rolling_restart),
    ("crash", crash),
    ("switch-over", switch_over),
    ("isolated-primary", add_isolated_primary),
    ("torn-writes", add_torn_writes),
];

pub(super) fn random_deployment(draw: &mut Draw) -> SetupDeployment {
    let chained = if draw.once_in(4) { "b" } else { "a" };
    SetupDeployment {
        fields: json!({
            "nodes": [
                {"name": "a"},
                {"name": "b", "replica_of": "a"},
                {"name": "c", "replica_of": chained},
            ],
            "phases": {"faults_until": "6s", "load_until": "11s", "settle_within": "3s"},
        }),
        // Without a limit on redirects, a run that has no primary would spend all its events on them.
        policy: "cap-5",
        faults_until: 6_000,
        workload_once_in: 1,
        workload_period: "30ms",
        scripts: SCRIPTS,
    }
}

fn add_failover(script: &mut SetupScript<'_>) {
    script.run("a", "FAILOVER TO b 6379");
    script.wait(2_000, 3_000);
    script.run("b", "FAILOVER TO a 6379");
}

fn add_broken_links(script: &mut SetupScript<'_>) {
    for _ in 0..8 {
        let replica = script.draw.one_of(&["b", "c"]);
        script.reset_link(replica, "nodes");
        script.wait(200, 600);
    }
}

/// Both primaries take writes before one follows the other.
fn add_split_brain(script: &mut SetupScript<'_>) {
    script.run("b", "REPLICAOF NO ONE");
    script.wait(50, 600);
    let (loser, winner) = *script.draw.entry(&[("a", "b"), ("a", "b"), ("b", "a")]);
    // The loser's offset then falls within the winner's backlog.
    script.run(loser, "CLIENT PAUSE 1000 WRITE");
    script.wait(1_000, 1_100);
    script.run(loser, &format!("REPLICAOF {winner} 6379"));
    script.wait(0, 1_000);
    script.run("c", &format!("REPLICAOF {winner} 6379"));
}

fn add_power_loss(script: &mut SetupScript<'_>) {
    script.reset_setting("appendonly");
    script.set("persistence", json!("everything"));
    script.send("a", json!(["BGREWRITEAOF"]));
    script.wait(0, 1_000);
    script.add_action(json!({"host_down": {"node": "a", "lasts": "500ms"}}));
    script.wait(1_500, 2_500);
    script.kill("b", 100, 500);
}

/// A replica falls out of the backlog, and another one restarts.
fn add_full_resync(script: &mut SetupScript<'_>) {
    script.set("repl-backlog-size", json!("16kb"));
    script.add_action(json!({"refuse": {"node": "a", "lasts": "1500ms"}}));
    script.reset_link("b", "a");
    script.wait(500, 2_500);
    script.kill("c", 100, 500);
    script.wait(1_000, 2_000);
    script.run("a", "FAILOVER");
}

/// The target stalls, so the primary's write pause is long.
fn add_slow_failover(script: &mut SetupScript<'_>) {
    let lasts = script.draw.duration_text(400, 1_500);
    script.add_action(json!({"pause": {"node": "b", "lasts": lasts}}));
    script.wait(50, 200);
    let limit = script
        .draw
        .one_of(&["", " TIMEOUT 700", " FORCE TIMEOUT 700"]);
    script.run("a", &format!("FAILOVER TO b 6379{limit}"));
    if script.draw.once_in(4) {
        script.wait(100, 400);
        script.run("a", "FAILOVER ABORT");
    }
    script.wait(2_000, 3_000);
    let node = script.draw.one_of(&["a", "b"]);
    script.run(node, "CLIENT PAUSE 600 WRITE");
}

fn add_rolling_restart(script: &mut SetupScript<'_>) {
    for node in ["c", "b", "a"] {
        script.add_action(json!({"terminate": {"node": node}}));
        script.restart_once_stopped(node);
        script.wait(1_200, 1_800);
    }
}

fn crash(script: &mut SetupScript<'_>) {
    script.kill("a", 300, 900);
    script.wait(200, 500);
    script.run("b", "REPLICAOF NO ONE");
    script.run("c", "REPLICAOF b 6379");
    script.wait(1_000, 2_000);
    script.run("a", "REPLICAOF b 6379");
}

/// The manual procedure that loses no write: pause, let the replicas catch up, and swap the roles.
fn switch_over(script: &mut SetupScript<'_>) {
    for (old, new) in [("a", "b"), ("b", "c")] {
        script.run(old, "CLIENT PAUSE 700 WRITE");
        script.wait(400, 500);
        script.run(new, "REPLICAOF NO ONE");
        for other in ["a", "b", "c"].into_iter().filter(|node| *node != new) {
            script.run(other, &format!("REPLICAOF {new} 6379"));
        }
        script.wait(1_500, 2_500);
    }
}

/// The primary must refuse writes once it has not heard from its replicas for too long.
fn add_isolated_primary(script: &mut SetupScript<'_>) {
    script.set("min-replicas-to-write", json!(1));
    script.set("min-replicas-max-lag", json!("1s"));
    script.set("repl-timeout", json!("60s"));
    script.add_partition(&["a"], &["b", "c"], 4_000, 4_700);
}

/// The primary loses power again and again, so each start loads a file that the last one repaired.
fn add_torn_writes(script: &mut SetupScript<'_>) {
    script.set("appendonly", json!(true));
    script.reset_setting("persistence");
    script.set_unmodelled("auto-aof-rewrite-percentage", "0");
    // Other values, which a setup could draw, would leave no torn file to load.
    script.set_unmodelled("aof-load-truncated", "yes");
    script.set_unmodelled("appendfsync", "everysec");
    // A tear is hardest to repair inside a transaction.
    script.add_action(
        json!({"exercise": {"families": ["transaction"], "every": "20ms", "lasts": "4s"}}),
    );
    for _ in 0..8 {
        script.add_action(json!({"host_down": {"node": "a", "lasts": "20ms"}}));
        script.wait(400, 580);
    }
}
