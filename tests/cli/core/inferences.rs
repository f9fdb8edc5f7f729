//! A report names a cause or a setting only if its run records the fact, or a rerun confirms it.

use serde_json::Value;

use crate::sampling::each_in_ci;
use crate::support::explanations::input;
use crate::support::program::Lab;

const SENTINEL: &str = "
nodes: [{name: a}, {name: b, replica_of: a}]
sentinel: {quorum: 1, down_after: 3s, failover_timeout: 5s}
clients: [{name: app, workload: {mix: {set: 1}, pace: {closed: {workers: 1, think: 200ms}}}}]
phases: {faults_until: 25s, load_until: 26s, settle_within: 2s}";

const CLUSTER: &str = "
cluster: {shards: 3, replicas: 1}
config: {cluster-node-timeout: 3s}
clients: [{name: app, library: valkey-go-cluster,
           workload: {mix: {set: 1}, pace: {closed: {workers: 1, think: 100ms}}}}]
phases: {faults_until: 15s, load_until: 16s, settle_within: 2s}";

const CRASH: &str = "{at: 2s, do: {crash: {node: a}}}";
const SHARD_CRASH: &str = "{at: 2s, do: {crash: {node: shard-0-0}}}";

/// Returns the report of `deployment` with these steps. `settings` are values of `--set`.
fn run(deployment: &str, steps: &[&str], settings: &str) -> Value {
    let lab = Lab::empty();
    let timeline = steps.join(", ");
    lab.write(
        "s.yaml",
        &format!("name: s\ntimeline: [{timeline}]{deployment}"),
    );
    run_file(&lab, "s.yaml", settings)
}

fn run_file(lab: &Lab, path: &str, settings: &str) -> Value {
    let mut arguments = vec!["run", path, "--no-advice"];
    arguments.extend(settings.split_whitespace().flat_map(|pair| ["--set", pair]));
    lab.json(&arguments).1
}

fn named_settings(report: &Value) -> Vec<&str> {
    let outages = report["outages"].as_array().into_iter().flatten();
    let phases = outages.flat_map(|outage| outage["phases"].as_array().unwrap());
    phases
        .filter_map(|phase| phase["setting"].as_str())
        .collect()
}

/// `deciding_facts` does the same for `FAILOVER TIMEOUT` and `maxclients`.
#[test]
fn changing_a_named_setting_shortens_the_outage() {
    let no_replica = ["{at: 2s, do: {crash: {node: b}}}"];
    let no_sentinel = ["{at: 1s, do: {crash: {node: sentinel/2}}}", CRASH];
    let lost_election = [
        "{at: 1s, do: {partition: {groups: [[sentinel/0], [sentinel/1], [sentinel/2]], lasts: 13s}}}",
        CRASH,
    ];
    let stale_replica = [
        "{at: 1s, do: {crash: {node: shard-0-1, restart_after: 1500ms}}}",
        SHARD_CRASH,
    ];
    #[rustfmt::skip]
    let cases: [(_, &[&str], _, _, _); 8] = [
        (SENTINEL, &[CRASH], "down-after-milliseconds", "3000", "1000"),
        (SENTINEL, &[CRASH], "replica-priority", "0", "100"),
        (SENTINEL, &no_sentinel, "quorum", "3", "2"),
        (SENTINEL, &lost_election, "failover-timeout", "8000", "3000"),
        (SENTINEL, &no_replica, "min-replicas-to-write", "1", "0"),
        (CLUSTER, &[SHARD_CRASH], "cluster-node-timeout", "3000", "1000"),
        (CLUSTER, &[SHARD_CRASH], "cluster-replica-no-failover", "yes", "no"),
        (CLUSTER, &stale_replica, "cluster-replica-validity-factor", "10", "0"),
    ];

    for (deployment, steps, setting, value, better) in cases {
        let before = run(deployment, steps, &format!("{setting}={value}"));
        let after = run(deployment, steps, &format!("{setting}={better}"));

        assert!(named_settings(&before).contains(&setting), "{setting}");
        let [old, new] = [before, after].map(|run| run["harm"]["outage_ns"].as_u64().unwrap());
        assert!(new + 1_000_000_000 < old, "{setting}: {old} to {new}");
    }
}

#[test]
fn full_coverage_is_named_only_if_it_stops_another_shard() {
    let steps = ["{at: 1s, do: {crash: {node: shard-0-1}}}", SHARD_CRASH];
    let setting = "cluster-require-full-coverage";
    for (value, is_named) in [("yes", true), ("no", false)] {
        // This key is in the last shard.
        let report = run(CLUSTER, &steps, &format!("{setting}={value} keys=1"));
        assert_eq!(named_settings(&report).contains(&setting), is_named);
        assert_eq!(report["harm"]["outage_ns"] != 0, is_named);
    }
}

#[test]
fn a_setting_that_cannot_change_the_harm_is_not_named() {
    let quick_restart = ["{at: 2s, do: {crash: {node: a, restart_after: 1500ms}}}"];
    let lost_majority = [
        "{at: 1s, do: {crash: {node: sentinel/1}}}",
        "{at: 1s, do: {crash: {node: sentinel/2}}}",
        CRASH,
    ];
    let two_shards = [SHARD_CRASH, "{at: 2s, do: {crash: {node: shard-1-0}}}"];
    let shutdown = ["{at: 2s, do: {terminate: {node: a}}}"];
    let cases: [(_, &[&str], _); 5] = [
        // No timer expires.
        (SENTINEL, &quick_restart, ""),
        // No quorum lets one of three Sentinels elect a leader.
        (SENTINEL, &lost_majority, "quorum=2"),
        (CLUSTER, &two_shards, ""),
        // The client never finds the new primary, however soon that is promoted.
        (SENTINEL, &shutdown, "library=jedis"),
        (CLUSTER, &[SHARD_CRASH], "library=lettuce-cluster"),
    ];

    for (deployment, steps, settings) in cases {
        let report = run(deployment, steps, settings);
        assert!(report["outages"].is_array(), "{steps:?}");
        assert_eq!(named_settings(&report), [""; 0], "{steps:?} {settings}");
    }
}

/// Each case has a scenario of `explanations`, a sentence, and a change that takes away the fact
/// behind that sentence.
#[test]
fn a_cause_is_absent_without_its_fact() {
    #[rustfmt::skip]
    let cases = [
        ("ask-moved-loop-after-failover", "a replica since", "without=timeline.2"),
        ("ask-moved-loop-after-failover", "was migrating the slot", "without=timeline.1"),
        ("forget-before-election", "CLUSTER FORGET had removed it", "without=timeline.1 without=timeline.2"),
        ("leader-names-old-primary", "until it had reconfigured the replicas", "without=timeline.1"),
        ("loading-primary", "counts a loading primary as alive", "a:dataset-load=0s"),
        ("missing-masterauth", "has no masterauth", "without=timeline.0 without=timeline.1"),
        ("moved-to-own-hostname", "reused its connection", "cluster.own_address=reconnect"),
        ("never-recovers", "replicated each other", "without=timeline.3"),
        ("never-recovers", "too few to elect a leader", "without=timeline.0"),
        ("old-sdown-of-another-sentinel", "disconnected for too long", "without=timeline.0 without=timeline.1"),
        ("operator-demotes-primary", "REPLICAOF had demoted", "without=timeline.2"),
        ("owners-disagree", "the owner of slot", "without=timeline.2"),
        ("replica-not-in-sync", "because it was not in sync", "replica-serve-stale-data=yes"),
        ("sentinel-hosts-restart", "no +switch-master", "without=timeline.0 without=timeline.3"),
        ("stale-slot-map", "does not refresh it after timeouts", "library=valkey-go-cluster"),
        ("worker-without-timeout", "because it has no timeout", "worker:command_timeout=2s"),
    ];

    let lab = Lab::empty();
    for (name, sentence, change) in each_in_ci(4, cases) {
        let says = |settings| {
            let report = run_file(&lab, &input(name), settings);
            report.to_string().contains(sentence)
        };
        assert!(says(""), "{name}: {sentence}");
        assert!(!says(change), "{name}: {sentence}");
    }
}

#[test]
fn a_redirect_to_its_sender_shows_no_second_node() {
    let deployment = "
nodes: [{name: a}, {name: b, replica_of: a}]
network: {latency: 50ms}
clients: [{name: app, library: valkey-go-redirect}]
phases: {faults_until: 2s, load_until: 3s, settle_within: 1s}";
    let step = "{at: 1s, do: {command: {node: a, run: [REPLICAOF a 6379]}}}";

    let report = run(deployment, &[step], "");
    let causes = report["causes"]["bounce"].as_object().unwrap();
    assert_eq!(causes.keys().collect::<Vec<_>>(), ["repeated-redirect"]);
}

#[test]
fn one_demotion_is_not_counted_as_several() {
    let ended = Lab::empty().run(&["run", &input("lossy-hand-over"), "--no-advice", "-v"]);
    assert!(ended.stdout.contains("demoted itself"), "{}", ended.stdout);
    assert!(!ended.stdout.contains("occasions"), "{}", ended.stdout);
}

/// Stopping the only server gives the same error, but is another bug.
#[test]
fn shrink_keeps_the_steps_that_cause_needs() {
    let lab = Lab::empty();
    lab.write(
        "s.yaml",
        "name: s
cluster: {shards: 1, replicas: 1}
clients: [{name: app, library: valkey-go-cluster,
           workload: {mix: {set: 1}, pace: {closed: {workers: 1, think: 400ms}}}}]
timeline:
  - {at: 100ms, do: {pause: {node: shard-0-1, lasts: 10ms}}}
  - {at: 1s, do: {command: {node: shard-0-1, run: [CLUSTER FAILOVER]}}}
  - {then: true, wait_for: {node: shard-0-1, is: primary}, do: {crash: {node: shard-0-0}}}
phases: {faults_until: 2s, load_until: 3s}",
    );

    let (_, cause) = lab.json(&["cause", "s.yaml"]);
    assert_eq!(cause["needed_steps"].as_array().unwrap().len(), 2);

    let (_, report) = lab.json(&["shrink", "s.yaml"]);
    let steps = report["shrunk"]["timeline"].as_array().unwrap();
    let [failover, crash] = &steps[..] else {
        panic!("{steps:?}");
    };
    assert!(failover.to_string().contains("CLUSTER FAILOVER"));
    assert_eq!(crash["wait_for"]["is"], "primary");
}
