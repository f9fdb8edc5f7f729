//! Setups in which Sentinels watch a primary `a` and its replicas `b` and `c`.

use serde_json::json;

use super::script::SetupScript;
use super::{NamedScript, SetupDeployment, ValkeyRelease, recovery};
use crate::draw::Draw;

pub(super) const SCRIPTS: &[NamedScript] = &[
    ("crash", crash),
    ("partition", add_partition),
    ("requested-failover", add_requested_failover),
    ("voter-restart", add_voter_restart),
    ("failing-transfer", recovery::add_failing_transfer),
    ("minority", add_minority_partition),
    ("two-outages", add_two_outages),
    ("stale-replica", add_stale_replica),
    ("reconfiguration", add_reconfiguration),
    ("administration", add_admin_commands),
    ("reset", reset),
    ("new-identity", add_new_identity),
    ("repeated-restarts", recovery::add_repeated_restarts),
];

pub(super) fn random_deployment(draw: &mut Draw, release: ValkeyRelease) -> SetupDeployment {
    let mut replicas = ["b", "c"].map(|name| json!({"name": name, "replica_of": "a"}));
    if draw.once_in(3) {
        let priority = draw.entry(&[0, 10, 200]);
        replicas[draw.between(0, 1) as usize]["config"] = json!({"replica-priority": priority});
    }
    let [b, c] = replicas;
    SetupDeployment {
        fields: json!({
            "nodes": [{"name": "a"}, b, c],
            "sentinel": {
                "version": if release >= (9, 0) { "9.1" } else { "8.0" },
                "quorum": draw.entry(&[1, 2, 2, 2, 3]),
                "down_after": draw.one_of(&["1200ms", "1500ms"]),
                "failover_timeout": "3s",
                "parallel_syncs": draw.between(1, 2),
            },
            "phases": {"faults_until": "9s", "load_until": "22s", "settle_within": "3s"},
        }),
        policy: "sentinel-aware",
        faults_until: 9_000,
        workload_once_in: 3,
        workload_period: "100ms",
        scripts: SCRIPTS,
    }
}

fn crash(script: &mut SetupScript<'_>) {
    script.kill("a", 3_000, 7_000);
}

fn add_partition(script: &mut SetupScript<'_>) {
    let majority = ["b", "c", "sentinel/1", "sentinel/2"];
    script.add_partition(&["a", "sentinel/0"], &majority, 4_000, 7_000);
}

fn add_requested_failover(script: &mut SetupScript<'_>) {
    for _ in 0..2 {
        let coordinates = script.release >= (9, 0) && !script.draw.once_in(3);
        let how = if coordinates {
            "coordinated"
        } else {
            "classic"
        };
        script.add_action(json!({"sentinel": {"failover": how}}));
        script.wait(5_000, 7_000);
    }
}

fn add_voter_restart(script: &mut SetupScript<'_>) {
    script.kill("a", 5_000, 7_000);
    let voter = format!("sentinel/{}", script.draw.between(0, 2));
    let when = json!({"node": voter, "logs": "+vote-for-leader"});
    let crash = json!({"crash": {"node": voter, "restart_after": "10ms"}});
    let after = script.draw.duration_text(1, 500);
    script.push(json!({"when": when, "after": after, "do": crash}));
}

/// One Sentinel alone loses the primary, and perhaps its peers.
fn add_minority_partition(script: &mut SetupScript<'_>) {
    if script.draw.once_in(2) {
        let others = ["a", "sentinel/1", "sentinel/2"];
        script.add_partition(&["sentinel/0"], &others, 4_000, 7_000);
    } else {
        script.add_partition(&["sentinel/0"], &["a"], 4_000, 7_000);
    }
}

/// An outage that is about as long as `down-after-milliseconds`, and then a second one.
fn add_two_outages(script: &mut SetupScript<'_>) {
    let lasts = script.draw.duration_text(1_200, 2_800);
    script.add_action(json!({"pause": {"node": "a", "lasts": lasts}}));
    script.wait(4_000, 5_000);
    let node = script.draw.one_of(&["a", "b", "c"]);
    script.kill(node, 2_000, 2_700);
}

/// One replica has missed writes, or is down, when its primary dies.
fn add_stale_replica(script: &mut SetupScript<'_>) {
    let stale = script.draw.one_of(&["b", "c"]);
    if script.draw.once_in(3) {
        script.kill(stale, 2_000, 6_000);
    } else {
        script.add_partition(&[stale], &["a"], 3_000, 3_000);
    }
    script.wait(500, 1_500);
    script.kill("a", 4_000, 6_000);
}

fn add_reconfiguration(script: &mut SetupScript<'_>) {
    script.run("sentinel/0", "SENTINEL SET mymaster quorum 2");
    let down_after = "SENTINEL SET mymaster down-after-milliseconds 1100";
    script.run("sentinel/1", down_after);
    script.run("sentinel/2", "SENTINEL REMOVE mymaster");
    script.run("sentinel/2", "SENTINEL MONITOR mymaster a 6379 2");
    let queries = [
        "SENTINEL CKQUORUM mymaster",
        "SENTINEL MASTERS",
        "SENTINEL REPLICAS mymaster",
        "SENTINEL SENTINELS mymaster",
        "SENTINEL FLUSHCONFIG",
    ];
    script.send("sentinel/0", json!(queries));
    script.wait(500, 2_500);
    script.kill("a", 3_000, 5_000);
}

/// An operator inspects and tunes the Sentinels, and one restarts with its new settings.
fn add_admin_commands(script: &mut SetupScript<'_>) {
    const QUERIES: [&str; 10] = [
        "INFO",
        "ROLE",
        "SENTINEL HELP",
        "SENTINEL MYID",
        "SENTINEL MASTER mymaster",
        "SENTINEL REPLICAS mymaster",
        "SENTINEL SENTINELS mymaster",
        "SENTINEL INFO-CACHE mymaster",
        "SENTINEL PENDING-SCRIPTS",
        "SENTINEL CONFIG GET *",
    ];

    let settings = [
        "SENTINEL SET mymaster failover-timeout 3100 parallel-syncs 2",
        "SENTINEL SET mymaster master-reboot-down-after-period 0",
        "SENTINEL SET mymaster rename-command SHUTDOWN HALT",
        "SENTINEL CONFIG SET resolve-hostnames yes",
        "SENTINEL CONFIG SET loglevel notice",
        "SENTINEL CONFIG SET sentinel-user default",
        "SENTINEL CONFIG GET loglevel",
    ];
    script.send_each("sentinel/0", &settings);
    script.add_action(json!({"crash": {"node": "sentinel/0", "restart_after": "10ms"}}));

    // These are the default values, which the other Sentinels keep too.
    let timers = [
        "SENTINEL DEBUG",
        "SENTINEL DEBUG info-period 10000 ping-period 1000 ask-period 1000 publish-period 2000",
        "SENTINEL DEBUG default-down-after 30000 tilt-trigger 2000 tilt-period 30000",
        "SENTINEL DEBUG slave-reconf-timeout 10000 min-link-reconnect-period 15000",
        "SENTINEL DEBUG default-failover-timeout 180000 election-timeout 10000",
        "SENTINEL DEBUG script-max-runtime 60000 script-retry-delay 30000",
        "SENTINEL SIMULATE-FAILURE help",
    ];
    script.send_each("sentinel/2", &timers);

    // Query the Sentinels while the primary is down.
    script.kill("a", 4_000, 6_000);
    for _ in 0..3 {
        script.wait(700, 1_000);
        let sentinel = format!("sentinel/{}", script.draw.between(0, 2));
        script.send_each(&sentinel, &QUERIES);
    }
}

/// The Sentinels forget the replicas and each other, and must find them again before a crash.
fn reset(script: &mut SetupScript<'_>) {
    for sentinel in ["sentinel/0", "sentinel/1"] {
        script.run(sentinel, "SENTINEL RESET mymaster");
        script.wait(1_000, 2_200);
    }
    script.kill("a", 3_000, 3_500);
}

/// A Sentinel returns with a new ID, shortly before or during an election.
fn add_new_identity(script: &mut SetupScript<'_>) {
    script.scenario["sentinel"]["volume"] = json!(false);
    let sentinel = format!("sentinel/{}", script.draw.between(0, 2));
    script.kill(&sentinel, 10, 2_000);
    script.wait(0, 2_500);
    script.kill("a", 3_500, 5_000);
}
