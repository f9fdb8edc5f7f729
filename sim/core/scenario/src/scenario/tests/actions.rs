//! Tests that the description of each action agrees with the schema and with validation.

use rebound_engine::Duration;
use serde_json::{Value, json};

use crate::scenario::{ActionKind, Plan, ScenarioError, fault_names, parse, schema};

/// Returns actions without their durations: each kind, and its other forms. Each comes with its
/// text if it lasts two seconds, and its name as a random fault.
fn examples() -> Vec<(Value, &'static str, &'static str)> {
    #[rustfmt::skip]
    let rows = [
        (r#"{"command": {"node": "a", "run": ["PING", "ROLE"]}}"#, "PING; ROLE on a", "command/a"),
        (r#"{"point": {"name": "db", "to": ["a", "b"]}}"#, "point db to a, b", "point/db"),
        (r#"{"sentinel": {"failover": "classic"}}"#, "SENTINEL FAILOVER on sentinel/0", "command/sentinel/0"),
        (r#"{"cut": {"from": "a", "to": "b"}}"#, "cut the connections from a to b for 2s", "cut/a>b"),
        (r#"{"partition": {"groups": ["a", ["b"]]}}"#, "cut the connections between a and b for 2s", "cut/a>b"),
        (r#"{"clog": {"from": "a", "to": "b"}}"#, "stall the connections from a to b for 2s", "clog/a>b"),
        (r#"{"spike": {"from": "a", "to": "b", "extra": "1ms"}}"#, "add latency to the connections from a to b for 2s", "spike/a>b"),
        (r#"{"loss": {"from": "a", "to": "b", "loss": "0.0001%"}}"#, "drop some packets of the connections from a to b for 2s", "loss/a>b"),
        (r#"{"reset": {"from": "a", "to": "b"}}"#, "reset the connections from a to b", "reset/a>b"),
        (r#"{"refuse": {"node": "a"}}"#, "make a refuse connections for 2s", "refuse/a"),
        (r#"{"pause": {"node": "a"}}"#, "pause a for 2s", "pause/a"),
        (r#"{"pause": {"node": "sentinel/leader"}}"#, "pause sentinel/leader for 2s", "pause/sentinel/leader"),
        (r#"{"slow": {"node": "a", "factor": 2}}"#, "slow down a for 2s", "slow/a"),
        (r#"{"host_down": {"node": "a"}}"#, "power off a for 2s", "host-down/a"),
        (r#"{"host_down": {"node": "sentinel/1"}}"#, "power off sentinel/1 for 2s", "host-down/sentinel/1"),
        (r#"{"crash": {"node": "a"}}"#, "crash a", "crash/a"),
        (r#"{"crash": {"node": "sentinel/1"}}"#, "crash sentinel/1", "crash/sentinel/1"),
        (r#"{"crash": {"node": "zone/east"}}"#, "crash zone/east", "crash/zone/east"),
        (r#"{"restart": {"node": "a"}}"#, "restart a", "restart/a"),
        (r#"{"restart": {"node": "a", "version": "8.0.1", "address": "c"}}"#, "restart a as 8.0.1 at c", "restart/a"),
        (r#"{"terminate": {"node": "a"}}"#, "terminate a", "terminate/a"),
        (r#"{"jump_clock": {"node": "a", "back": "1s"}}"#, "make the clock of a jump", "jump-clock/a"),
        (r#"{"send": {"node": "a", "run": ["GET k"]}}"#, "GET k on a", "send/a"),
        (r#"{"exercise": {}}"#, "send generated commands", "exercise"),
        (r#"{"fill_disk": {"node": "a"}}"#, "fill the disk of a for 2s", "fill-disk/a"),
        (r#"{"slow_disk": {"node": "a", "fsync": "1ms"}}"#, "slow down the disk of a for 2s", "slow-disk/a"),
        (r#"{"dns_down": {}}"#, "take DNS down for 2s", "dns-down"),
        (r#"{"slow_dns": {"latency": "1s"}}"#, "slow down DNS for 2s", "slow-dns"),
        (r#"{"remove_record": {"name": "a"}}"#, "remove the DNS record of a for 2s", "remove-record"),
        (r#"{"reshard": {"from": "a", "to": "b", "slots": ["0-9", "12"]}}"#, "reshard from a to b (slots 0-9, 12)", "reshard/a"),
    ];
    let read = |(action, text, name)| (serde_json::from_str(action).expect("JSON"), text, name);
    rows.map(read).into()
}

/// Returns the kind that the only key of `object` names.
fn kind_of(object: &Value) -> ActionKind {
    let key = object.as_object().and_then(|it| it.keys().next());
    ActionKind::named(key.expect("one key")).expect("a kind for each key")
}

fn plan_with(field: &str, value: Value) -> Result<Plan, ScenarioError> {
    let mut scenario = json!({
        "name": "actions",
        "nodes": [{"name": "a", "zone": "east"}, {"name": "b", "replica_of": "a", "zone": "east"}],
        "names": [{"name": "db", "leads_to": "a"}],
        "sentinel": {},
    });
    // Only a cluster has slots, and it has no Sentinels.
    if value.to_string().contains("reshard") {
        scenario =
            json!({"name": "actions", "cluster": {}, "nodes": [{"name": "a"}, {"name": "b"}]});
    }
    scenario[field] = value;
    parse(&scenario.to_string(), "actions.json")
}

/// Returns a plan whose only step is `action`, which lasts two seconds if it has a duration.
fn plan_with_step(mut action: Value) -> Plan {
    let kind = kind_of(&action);
    if let Some(field) = kind.description().duration_field {
        action[kind.name()][field] = json!("2s");
    }
    plan_with("timeline", json!([{"at": "1s", "do": action}])).expect("a valid step")
}

fn assert_has_every_kind(kinds: &[ActionKind]) {
    for kind in ActionKind::ALL {
        assert_eq!(kinds.contains(kind), *kind != ActionKind::Wait, "{kind:?}");
    }
}

#[test]
fn every_kind_has_an_example() {
    let kinds: Vec<ActionKind> = examples().iter().map(|row| kind_of(&row.0)).collect();
    assert_has_every_kind(&kinds);
}

#[test]
fn the_schema_has_every_kind_and_marks_those_for_real_servers() {
    let schema = schema();
    let mut kinds = Vec::new();
    for action in schema["$defs"]["ActionSpec"]["oneOf"]
        .as_array()
        .expect("a list")
    {
        let kind = kind_of(&action["properties"]);
        let text = action["description"].as_str().expect("a description");
        let is_marked = text.ends_with("Needs real servers.");
        assert_eq!(is_marked, kind.description().needs_real_servers, "{kind:?}");
        kinds.push(kind);
    }
    assert_has_every_kind(&kinds);
}

#[test]
fn the_duration_field_holds_the_duration_and_set_duration_replaces_it() {
    for (written, ..) in examples() {
        let field = kind_of(&written).description().duration_field;
        let mut action = plan_with_step(written).timeline.remove(0).action;
        assert_eq!(
            action.duration(),
            field.map(|_| Duration::secs(2)),
            "{action:?}"
        );
        action.set_duration(Duration::secs(3));
        for part in action.parts() {
            assert_eq!(
                part.duration(),
                field.map(|_| Duration::secs(3)),
                "{part:?}"
            );
        }
    }
}

#[test]
fn a_step_is_worded_by_its_kind_and_target() {
    for (written, text, _) in examples() {
        let plan = plan_with_step(written);
        assert_eq!(plan.timeline[0].action.text(&plan), text);
    }
}

#[test]
fn a_random_fault_is_named_by_its_kind_and_target() {
    for (written, _, name) in examples() {
        let mut fault = json!({"between": ["1s", "2s"], "do": written});
        if kind_of(&written).description().duration_field.is_some() {
            fault["lasts"] = json!(["1s", "2s"]);
        }
        let plan = plan_with("faults", json!({"may": [fault]})).expect("a valid fault");
        assert_eq!(fault_names(&plan), [name]);
    }
}
