//! Rewrites of a scenario that must not change its verdict.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::{Value, json};

use crate::support::program::Lab;

/// Commands that leave an unpaused node as it was.
const IDLE_COMMANDS: &[&[&str]] = &[
    &["CLIENT PAUSE 60000 WRITE", "CLIENT UNPAUSE"],
    &["CLIENT PAUSE 0"],
    &["PING"],
    &["MULTI", "CLIENT PAUSE 60000", "DISCARD"],
    &["CLIENT UNPAUSE"],
];

/// A change to a scenario that must not change its verdict.
#[derive(Clone, Debug)]
pub enum EquivalentRewrite {
    /// Runs idle commands on a node, at a time in milliseconds.
    IdleStep(Index, u32, &'static [&'static str]),
    /// Adds a step on a node that would do harm, if the last node were restarted or demoted.
    UnfiredStep(Index),
    /// Gives the nodes names with this prefix, which sort in reverse.
    RenameNodes(String),
    /// Wraps each step's commands in a transaction, unless it has one.
    Transactions,
    /// Turns `command` steps into `send` steps, which need real servers.
    #[cfg_attr(not(target_os = "linux"), expect(dead_code))]
    RawCommands,
    /// Moves the shared settings to each process, and leaves this failure timeout, which none uses.
    OwnSettings(&'static str),
}

impl EquivalentRewrite {
    /// Returns the rewrites that also work on the model.
    pub fn any() -> impl Strategy<Value = EquivalentRewrite> {
        prop_oneof![
            (any::<Index>(), 1..900_u32, select(IDLE_COMMANDS))
                .prop_map(|(node, at, run)| Self::IdleStep(node, at, run)),
            any::<Index>().prop_map(Self::UnfiredStep),
            "[a-z]{1,8}".prop_map(Self::RenameNodes),
            Just(Self::Transactions),
            select(&["1s", "90s"][..]).prop_map(Self::OwnSettings),
        ]
    }

    /// Returns the rewritten scenario.
    pub fn apply(&self, mut scenario: Value) -> Value {
        let name = |node: &mut Value| node["name"].as_str().unwrap().to_owned();
        let names = Vec::from_iter(list(&mut scenario["nodes"]).iter_mut().map(name));
        let is_cluster = scenario["cluster"].is_object();
        let steps = list(&mut scenario["timeline"]);
        match self {
            Self::IdleStep(node, at, run) => {
                let mut step = command(&format!("{at}ms"), node.get::<String>(&names), run);
                step["may_fail"] = json!(true);
                steps.push(step);
            }
            Self::UnfiredStep(node) => {
                let node = node.get(&names);
                let reassignment = if is_cluster {
                    &format!("CLUSTER SETSLOT 7 NODE {node}")
                } else {
                    "REPLICAOF NO ONE"
                };
                let run = ["CLIENT PAUSE 60000", reassignment];
                steps.push(json!({
                    "when": {"node": names.last(), "becomes": "replica"},
                    "may_fail": true, "do": {"command": {"node": node, "run": run}},
                }));
            }
            Self::RenameNodes(prefix) => rename(&mut scenario, &names, prefix),
            Self::Transactions => {
                for step in steps {
                    if let Some(Value::Array(run)) = step.pointer_mut("/do/command/run")
                        && !run.contains(&json!("MULTI"))
                    {
                        run.insert(0, json!("MULTI"));
                        run.push(json!("EXEC"));
                    }
                }
            }
            Self::RawCommands => {
                // `send` does not translate the names of nodes.
                let names_node = |line: &Value| {
                    line.as_str()
                        .unwrap()
                        .split(' ')
                        .any(|word| names.iter().any(|name| name == word))
                };
                for step in steps {
                    if let Some(Value::Array(run)) = step.pointer("/do/command/run")
                        && !run.iter().any(names_node)
                    {
                        step["do"] = json!({"send": step["do"]["command"]});
                    }
                }
            }
            Self::OwnSettings(unused) => distribute_settings(&mut scenario, unused),
        }
        scenario
    }
}

/// Returns an array, which it creates if the field was absent.
pub fn list(value: &mut Value) -> &mut Vec<Value> {
    if value.is_null() {
        *value = json!([]);
    }
    value.as_array_mut().unwrap()
}

fn rename(value: &mut Value, names: &[String], prefix: &str) {
    if let Value::String(text) = value {
        let renamed = |word: &str| match names.iter().rev().position(|name| name == word) {
            Some(index) => format!("{prefix}-{index}"),
            None => word.to_owned(),
        };
        *text = Vec::from_iter(text.split(' ').map(renamed)).join(" ");
    } else if let Value::Array(items) = value {
        items.iter_mut().for_each(|it| rename(it, names, prefix));
    } else if let Value::Object(fields) = value {
        // A node may be named after a role.
        for (_, field) in fields.iter_mut().filter(|(key, _)| *key != "becomes") {
            rename(field, names, prefix);
        }
    }
}

fn distribute_settings(scenario: &mut Value, unused: &str) {
    let inherit = |own: &mut Value, shared: &Value| {
        if own.is_null() {
            *own = shared.clone();
        }
    };
    if let Some(Value::Object(shared)) = scenario.as_object_mut().unwrap().remove("config") {
        for node in list(&mut scenario["nodes"]) {
            for (key, value) in &shared {
                inherit(&mut node["config"][key], value);
            }
        }
        if shared.contains_key("cluster-node-timeout") {
            scenario["config"] = json!({"cluster-node-timeout": unused});
        }
    }
    if let Some(shared) = scenario.pointer_mut("/sentinel/down_after") {
        let shared = std::mem::replace(shared, json!(unused));
        let count = scenario["sentinel"]["count"].as_u64().unwrap_or(3);
        let instances = list(&mut scenario["sentinel"]["instances"]);
        instances.resize(count as usize, json!({}));
        for instance in instances {
            inherit(&mut instance["down_after"], &shared);
        }
    }
}

/// Returns a `command` step.
pub fn command(at: &str, node: &str, run: &[&str]) -> Value {
    json!({"at": at, "do": {"command": {"node": node, "run": run}}})
}

pub fn scenario(library: &str, timeline: &[Value]) -> Value {
    let pace = json!({"closed": {"workers": 1, "think": "100ms"}});
    json!({
        "name": "s",
        "version": "9.1",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "clients": [{"name": "app", "library": library, "workload": {"mix": {"set": 1}, "pace": pace}}],
        "timeline": timeline,
        "phases": {"faults_until": "4s", "load_until": "15s", "settle_within": "1s"},
    })
}

/// Returns a scenario whose client keeps writing to `a`, which hands over to `b` after 2 s.
pub fn stale_client(further_steps: &[Value]) -> Value {
    scenario(
        "hiredis",
        &[&[command("2s", "a", &["FAILOVER"])], further_steps].concat(),
    )
}

/// Checks the exit code of `run --fail-on` with these further arguments.
#[track_caller]
pub fn assert_exit_code(scenario: &Value, arguments: &[&str], expected: i32) {
    let lab = Lab::empty();
    lab.write("s.json", &scenario.to_string());
    let ended = lab.run(&[&["run", "s.json", "--fail-on"], arguments].concat());
    assert_eq!(
        ended.code, expected,
        "{arguments:?} {scenario}\n{}{}",
        ended.stdout, ended.stderr
    );
}
