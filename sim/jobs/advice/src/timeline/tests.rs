//! Tests of the procedures that timelines get.

use rebound_sim::scenario::{Plan, parse};
use serde_json::{Value, json};

use crate::change::{Change, ChangeSet};
use crate::remedy::{Remedy, Situation};
use crate::symptom::HarmSymptoms;

fn applicable(plan: &Plan) -> Vec<Change> {
    let situation = Situation {
        plan,
        version: plan.version,
        symptoms: &HarmSymptoms::default(),
    };
    Remedy::all()
        .flat_map(|remedy| situation.fit(remedy))
        .collect()
}

/// Returns the label and the changed scenario of each procedure that applies.
fn procedures(plan: &Plan) -> Vec<(String, Plan)> {
    let mut changes = applicable(plan);
    changes.retain(|change| change.remedy.is_procedure());

    let apply = |change: Change| {
        let label = change.label.clone();
        let changed = ChangeSet::new(&[change], plan)
            .unwrap()
            .apply(plan, plan.version);
        let changed = Plan::clone(&changed.expect(&label).0);
        (label, changed)
    };
    changes.into_iter().map(apply).collect()
}

fn baseline(version: &str, topology: &str, step: &Value) -> Plan {
    let scenario = json!({
        "name": "drill",
        "version": version,
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        topology: {},
        "phases": {"faults_until": "60s", "load_until": "63s"},
        "timeline": [step],
    });
    parse(&scenario.to_string(), "drill.json").expect("a scenario")
}

fn command_at(at: &str, node: &str, text: &str) -> Value {
    json!({"at": at, "do": {"command": {"node": node, "run": [text]}}})
}

/// Returns the labels of the timeline's candidates, each of which must load.
fn labels(plan: &Plan) -> Vec<String> {
    let procedures = procedures(plan).into_iter();
    procedures.map(|(label, _)| label).collect()
}

#[test]
fn a_pause_precedes_a_classic_failover_which_keeps_its_time() {
    let failover = command_at("10s", "sentinel/0", "sentinel failover mymaster");
    let baseline = baseline("8.1", "sentinel", &failover);
    let [_, (_, paused), _] = &procedures(&baseline)[..] else {
        panic!("{:?}", labels(&baseline));
    };
    let expected = command_at("9.9s", "a", "CLIENT PAUSE 25000 WRITE");
    assert_eq!(paused.written["timeline"], json!([expected, failover]));
    assert!(labels(paused).is_empty());
}

#[test]
fn only_features_of_the_version_are_suggested() {
    let shutdown = command_at("30s", "a", "SHUTDOWN");
    for (topology, feature) in [
        ("sentinel", "coordinated failover first"),
        ("cluster", "SHUTDOWN FAILOVER"),
    ] {
        for (version, expected) in [("8.1", false), ("redis-8.0", false), ("9.0", true)] {
            let labels = labels(&baseline(version, topology, &shutdown));
            assert!(
                labels
                    .iter()
                    .any(|label| label == "fail over before stopping")
            );
            let found = labels.iter().any(|label| label == feature);
            assert_eq!(found, expected, "{feature} in {version}");
        }
    }
}

#[test]
fn replicas_are_required_only_if_every_primary_has_one() {
    let requires_replicas = |last_node: Value| {
        let scenario = json!({
            "name": "shards",
            "version": "9.1",
            "cluster": {},
            "nodes": [{"name": "a"}, {"name": "a2", "replica_of": "a"}, {"name": "b"}, last_node],
        });
        let plan = parse(&scenario.to_string(), "shards.json").expect("a scenario");
        let changes = applicable(&plan);
        changes
            .into_iter()
            .any(|change| change.phrase(&plan).contains("min-replicas-to-write 1"))
    };

    assert!(requires_replicas(json!({"name": "b2", "replica_of": "b"})));
    assert!(!requires_replicas(json!({"name": "a3", "replica_of": "a"})));
}

#[test]
fn stopping_a_replica_needs_no_failover() {
    let shutdown = command_at("30s", "b", "SHUTDOWN");
    assert!(labels(&baseline("9.1", "sentinel", &shutdown)).is_empty());
}

#[test]
fn a_sequenced_stop_gives_its_trigger_to_the_failover_and_waits_for_it() {
    let (ready, terminate) = (
        json!({"node": "b", "is": "in-sync"}),
        json!({"terminate": {"node": "a"}}),
    );
    let step = json!({"then": true, "wait_for": ready, "do": terminate});
    assert_eq!(labels(&baseline("9.1", "sentinel", &step)).len(), 3);
    let cluster = baseline("9.1", "cluster", &step);
    let (_, changed) = procedures(&cluster).remove(0);
    let failover = json!({"command": {"node": "b", "run": ["CLUSTER FAILOVER"]}});
    let expected = json!([
        {"then": true, "wait_for": ready, "do": failover},
        {"then": true, "wait_for": {"node": "a", "is": "replica"}},
        {"then": true, "do": terminate},
    ]);
    assert_eq!(changed.written["timeline"], expected);
}

/// Returns the commands of a timeline after the procedure with `label`, each as `NODE: COMMAND`.
/// The nodes are `a`, `b` and `c`, and `commands` are a second apart.
fn rewritten(label: &str, is_cluster: bool, commands: &[&str]) -> Option<Vec<String>> {
    let fields = if is_cluster {
        json!({"cluster": {}})
    } else {
        json!({})
    };
    rewritten_with(label, &fields, commands)
}

/// Like [`rewritten`], with further `fields` in the scenario. A command that begins with a brace is
/// another action, and is left out of the result. Several commands of a step are joined by `; `.
fn rewritten_with(label: &str, fields: &Value, commands: &[&str]) -> Option<Vec<String>> {
    let mut timeline = Vec::new();
    for (second, command) in (1..).zip(commands) {
        let at = format!("{second}s");
        if command.starts_with('{') {
            let action: Value = serde_json::from_str(command).unwrap();
            timeline.push(json!({"at": at, "do": action}));
        } else {
            let (node, text) = command.split_once(": ").unwrap();
            timeline.push(command_at(&at, node, text));
        }
    }
    let replica_of = fields["cluster"].is_null().then_some("a");
    let mut scenario = json!({
        "name": "s",
        "version": "9.1",
        "phases": {"faults_until": "9s", "load_until": "10s"},
        "nodes": [
            {"name": "a"},
            {"name": "b", "replica_of": replica_of},
            {"name": "c", "replica_of": replica_of},
        ],
        "timeline": timeline,
    });
    for (name, value) in fields.as_object().unwrap() {
        scenario[name] = value.clone();
    }

    let plan = parse(&scenario.to_string(), "s.json").unwrap();
    let (_, changed) = procedures(&plan)
        .into_iter()
        .find(|found| found.0 == label)?;
    let steps = changed.written["timeline"].as_array().unwrap().iter();
    let describe = |step: &Value| {
        let command = &step["do"]["command"];
        let texts = command["run"].as_array()?.iter();
        let texts: Vec<&str> = texts.filter_map(Value::as_str).collect();
        Some(format!(
            "{}: {}",
            command["node"].as_str()?,
            texts.join("; ")
        ))
    };
    Some(steps.filter_map(describe).collect())
}

#[test]
fn only_a_failover_without_a_timeout_gets_one() {
    let limited = |commands| rewritten("FAILOVER with TIMEOUT", false, commands);
    assert_eq!(
        limited(&["a: failover TO b 6379", "a: FAILOVER ABORT"]).unwrap(),
        ["a: failover TO b 6379 TIMEOUT 5000", "a: FAILOVER ABORT"]
    );
    assert_eq!(limited(&["a: FAILOVER TIMEOUT 100"]), None);
}

#[test]
fn two_replicaof_commands_become_one_failover_in_either_order() {
    let mut swap = ["a: REPLICAOF b 6379", "b: REPLICAOF NO ONE"];
    for _ in 0..2 {
        assert_eq!(
            rewritten("FAILOVER instead of REPLICAOF", false, &swap).unwrap(),
            ["a: FAILOVER TO b 6379 TIMEOUT 5000", "c: REPLICAOF b 6379"]
        );
        swap.reverse();
    }
}

#[test]
fn each_of_two_swaps_becomes_a_failover() {
    let swaps = [
        "b: REPLICAOF NO ONE",
        "a: REPLICAOF b 6379",
        "c: REPLICAOF b 6379",
        "c: REPLICAOF NO ONE",
        "b: REPLICAOF c 6379",
    ];
    assert_eq!(
        rewritten("FAILOVER instead of REPLICAOF", false, &swaps).unwrap(),
        [
            "a: FAILOVER TO b 6379 TIMEOUT 5000",
            "c: REPLICAOF b 6379",
            "b: FAILOVER TO c 6379 TIMEOUT 5000",
            "a: REPLICAOF c 6379",
        ]
    );
}

#[test]
fn the_other_replica_follows_whichever_one_is_promoted() {
    let repointed = |command| rewritten("repoint the other replicas", false, &[command]).unwrap();
    assert_eq!(
        repointed("a: FAILOVER TO b 6379")[1..],
        ["c: REPLICAOF b 6379"]
    );
    assert_eq!(
        repointed("a: FAILOVER")[1..],
        ["c: REPLICAOF b 6379", "b: REPLICAOF c 6379"]
    );
}

#[test]
fn setslot_is_put_in_order_and_completed_unless_it_is_in_order() {
    let right = [
        "b: CLUSTER SETSLOT 1 IMPORTING a",
        "a: CLUSTER SETSLOT 1 MIGRATING b",
        "b: CLUSTER SETSLOT 1 NODE b",
        "a: CLUSTER SETSLOT 1 NODE b",
    ];
    let ordered = |order: &[usize]| {
        let commands: Vec<&str> = order.iter().map(|index| right[*index]).collect();
        rewritten("SETSLOT at the target first", true, &commands)
    };

    for wrong in [&[1, 0, 2, 3][..], &[0, 1, 3, 2], &[1, 3], &[3, 2]] {
        assert_eq!(ordered(wrong).unwrap(), right, "{wrong:?}");
    }
    assert_eq!(ordered(&[0, 1, 2, 3]), None);
    assert_eq!(
        rewritten("CLUSTER MIGRATESLOTS", true, &right).unwrap(),
        ["a: CLUSTER MIGRATESLOTS SLOTSRANGE 1 1 NODE b"]
    );
}

const RESTART_B: &str = r#"{"crash": {"node": "b", "restart_after": "500ms"}}"#;

#[test]
fn changed_roles_are_saved_only_if_a_node_restarts_before_the_script_saves_them() {
    let saved = |commands| rewritten("CONFIG REWRITE after a change of roles", false, commands);
    let failover = "a: FAILOVER TO b 6379";

    let with_restart = [failover, "c: SLAVEOF b 6379", RESTART_B];
    assert_eq!(
        saved(&with_restart).unwrap()[1..],
        [
            "c: SLAVEOF b 6379; CONFIG REWRITE",
            "a: CONFIG REWRITE",
            "b: CONFIG REWRITE"
        ]
    );

    let earlier_restart = [RESTART_B, failover];
    assert_eq!(saved(&earlier_restart), None);
    let in_place = [
        failover,
        "a: CONFIG REWRITE",
        "b: CONFIG REWRITE",
        RESTART_B,
    ];
    assert_eq!(saved(&in_place), None);
}

#[test]
fn a_script_under_sentinel_becomes_the_failover_that_the_version_has() {
    let scripts: [&[&str]; 4] = [
        &["a: REPLICAOF b 6379", "b: REPLICAOF NO ONE"],
        &[
            "b: SLAVEOF NO ONE",
            "a: SLAVEOF b 6379",
            "c: SLAVEOF b 6379",
        ],
        &["b: REPLICAOF NO ONE"],
        &["a: FAILOVER"],
    ];
    let new = json!({"sentinel": {}});
    let old = json!({"sentinel": {}, "version": "8.1"});
    let coordinated = "coordinated failover instead of the script";

    for script in scripts {
        assert_eq!(
            rewritten_with(coordinated, &new, script).unwrap(),
            ["sentinel/0: SENTINEL FAILOVER mymaster COORDINATED"]
        );
        assert_eq!(rewritten_with(coordinated, &old, script), None);
        assert_eq!(
            rewritten_with("paused failover instead of the script", &old, script).unwrap()[..2],
            [
                "a: CLIENT PAUSE 25000 WRITE",
                "sentinel/0: SENTINEL FAILOVER mymaster"
            ]
        );
    }
}

#[test]
fn no_failover_replaces_the_promotion_that_answers_a_crash() {
    let rescue = [r#"{"crash": {"node": "a"}}"#, "b: REPLICAOF NO ONE"];
    assert_eq!(
        rewritten("FAILOVER instead of REPLICAOF", false, &rescue),
        None
    );
}

#[test]
fn a_name_in_replicaof_means_the_node_to_which_it_is_pointed() {
    let names = json!({"names": [{"name": "db", "leads_to": "a"}]});
    let point = r#"{"point": {"name": "db", "to": "b"}}"#;
    let promotion = "b: REPLICAOF NO ONE";
    let demotion = "a: REPLICAOF db 6379";

    for script in [[promotion, point, demotion], [promotion, demotion, point]] {
        assert_eq!(
            rewritten_with("REPLICAOF an address instead of a name", &names, &script).unwrap(),
            [promotion, "a: REPLICAOF b 6379"]
        );
        assert_eq!(
            rewritten_with("FAILOVER instead of REPLICAOF", &names, &script).unwrap(),
            ["a: FAILOVER TO b 6379 TIMEOUT 5000", "c: REPLICAOF b 6379"]
        );
    }
}

#[test]
fn a_failover_is_aborted_only_if_its_target_stays_down() {
    let aborted = |fault| rewritten("FAILOVER ABORT", false, &["a: FAILOVER TO b 6379", fault]);
    assert_eq!(
        aborted(r#"{"crash": {"node": "b"}}"#).unwrap()[1..],
        ["a: FAILOVER ABORT"]
    );
    assert_eq!(aborted(RESTART_B), None);
}

#[test]
fn a_forced_failover_keeps_its_other_arguments() {
    let forced = ["a: FAILOVER TO b 6379 force TIMEOUT 100"];
    assert_eq!(
        rewritten("unforced FAILOVER", false, &forced).unwrap(),
        ["a: FAILOVER TO b 6379 TIMEOUT 100"]
    );
}
