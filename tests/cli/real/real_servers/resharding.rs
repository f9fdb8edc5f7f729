//! The `reshard` step and the waiting `CLUSTER SETSLOT` on real servers.

use super::{Workspace, assert_has, findings, server};
use crate::support::resharding::{MIGRATE_BLOCKS, NEW_NODE_JOINS, SHARDS, SLOW_REPLICA};

/// Of the two slots that move, the second has the 25 keys with the tag `{0}`.
const CLUSTER: &str = r#"
name: resharding
version: "9.1"
cluster: {keys_per_tag: 100}
nodes:
  - {name: a, slots: ["0-9999"]}
  - {name: b, slots: ["10000-13905"]}
  - {name: c, slots: ["13906-16383"]}
  - {name: b2, replica_of: b}
phases: {faults_until: 3s, load_until: 3s}
clients:
  - {name: app, library: lettuce-cluster, workload: {keys: 25, mix: {set: 1}}}
"#;

const BY_STEP: &str =
    r#"timeline: [{at: 2s, do: {reshard: {from: c, to: b, slots: ["13906-13907"]}}}]"#;
const BY_PROGRAM: &str = "  - {name: operator, arrive: {from: 2s, to: 2001ms}}";

/// The tool takes the lowest slots of the source.
const TOOL: &str = r#"
b=$(echo "$REBOUND_NODES" | cut -d, -f2)
c=$(echo "$REBOUND_NODES" | cut -d, -f3)
node_id() { valkey-cli -h "${1%:*}" -p "${1#*:}" cluster myid; }
valkey-cli --cluster reshard "$c" --cluster-slots 2 --cluster-yes \
    --cluster-from "$(node_id "$c")" --cluster-to "$(node_id "$b")"
"#;

/// Returns the receiver and the first words of each command that a replay prints between two marks.
fn commands(story: &str, before: &str, after: &str) -> Vec<String> {
    let parse = |line: &str| {
        let (head, rest) = line.split_once(before)?;
        let (command, _) = rest.split_once(after)?;
        let node = head.split_whitespace().nth(1)?;

        // The two sides print node IDs, addresses and keys differently.
        let compared = if command.starts_with("MIGRATE") { 1 } else { 4 };
        let words: Vec<&str> = command.split(' ').take(compared).collect();
        Some(format!("{node} {}", words.join(" ")).to_lowercase())
    };
    let commands = story.lines().filter_map(parse);
    commands
        .filter(|command| !command.ends_with("myid"))
        .collect()
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn the_step_sends_the_commands_of_valkey_cli() {
    let server = server("9.1.0");
    let workspace = Workspace::new();
    workspace.write("step.yaml", &format!("{CLUSTER}{BY_STEP}"));
    workspace.write("tool.yaml", &format!("{CLUSTER}{BY_PROGRAM}"));
    workspace.write("tool.sh", TOOL);

    let story = workspace.text("replay step.yaml --all --kind log", &server);
    let of_step = commands(&story, "(the resharding sends ", ")");

    let tools = server.parent().unwrap().display();
    let output = workspace
        .command("replay tool.yaml --all --kind message", &server)
        .env("PATH", format!("{tools}:/usr/bin:/bin"))
        .args(["--program", "operator=sh tool.sh"])
        .output()
        .unwrap();
    let story = String::from_utf8(output.stdout).unwrap();
    let of_tool = commands(&story, " receives ", " from operator/0");

    assert_eq!(of_step, of_tool);
    let batches = of_step.iter().filter(|command| *command == "c migrate");
    assert_eq!(batches.count(), 3, "{of_step:?}");
    assert!(findings(&workspace.json("run step.yaml", &server)).is_empty());
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn valkey_cli_9_crashes_when_it_reshards_older_servers() {
    let workspace = Workspace::new();
    workspace.write("tool.yaml", &format!("{CLUSTER}{BY_PROGRAM}"));
    let check = r#"valkey-cli -h "${c%:*}" -p "${c#*:}" cluster nodes"#;
    workspace.write("tool.sh", &format!("exec 2>&1{TOOL}{check}"));

    let tools = server("9.1.0").parent().unwrap().display().to_string();
    let output = workspace
        .command("replay tool.yaml --all --kind log", &server("8.1.1"))
        .env("PATH", format!("{tools}:/usr/bin:/bin"))
        .args(["--program", "operator=sh tool.sh"])
        .output()
        .unwrap();
    let story = String::from_utf8(output.stdout).unwrap();
    assert!(story.contains("getDatabases: Assertion"), "{story}");
    assert!(story.contains("[13906->-"), "{story}");
}

/// No client has written to the new node, whose only snapshot is older than the keys.
const NEW_NODE_RESTARTS: &str = r#"
name: new-node-restarts
version: "9.1"
cluster: {keys_per_tag: 100}
nodes:
  - {name: a, slots: ["0-9999"]}
  - {name: b, slots: ["10000-13905"]}
  - {name: c, slots: ["13906-16383"]}
  - {name: d}
  - {name: d2, replica_of: d}
config: {repl-diskless-sync-delay: 0s}
clients: [{name: app, library: jedis-cluster, workload: {keys: 5, mix: {set: 1}}}]
timeline:
  - {at: 1s, do: {reshard: {from: c, to: d, slots: ["13907"]}}}
  - {at: 1100ms, do: {crash: {node: d, restart_after: 200ms}}}
phases: {faults_until: 2s, load_until: 4s}
"#;

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_write_that_the_new_owner_loses_is_lost() {
    let workspace = Workspace::new();
    workspace.write("s.yaml", NEW_NODE_RESTARTS);
    let report = workspace.json("run s.yaml --no-advice", &server("9.1.0"));
    assert_has(
        &report["findings"].to_string(),
        &["Its key then moved to `d`."],
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_bounce_names_the_replica_for_which_setslot_waits() {
    let workspace = Workspace::new();
    workspace.write("s.yaml", SLOW_REPLICA);
    let report = workspace.json("run s.yaml --no-advice", &server("9.1.0"));
    assert_has(
        report["findings"][0]["why"].as_str().unwrap(),
        &["CLUSTER SETSLOT had been waiting on `b` since 1.000000s for `b2`"],
    );
}

/// The source is replaced while it waits in `MIGRATE`, so its old value overrides the later writes.
const STALE_KEY_ARRIVES: &str = r#"
name: stale
version: "9.1"
cluster: {shards: 3, replicas: 1}
config: {cluster-node-timeout: 2s}
clients:
  - {name: late, arrive: 6s, start: shard-2-0, library: go-redis-cluster, workload: {keys: 4, commands: 30, mix: {set: 1}}}
timeline:
  - {at: 0s, do: {command: {node: shard-0-0, run: [SET 3 1, DEL 2]}}}
  - {at: 1s, do: {reshard: {from: shard-0-0, to: shard-1-0, slots: ["1584"], delay: 100ms}}}
  - {at: 1250ms, do: {partition: {groups: [[shard-0-0], [shard-1-0]], lasts: 6s}}}
phases: {faults_until: 8s, load_until: 12s}
"#;

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn writes_are_lost_with_their_slot_although_the_operator_changes_keys() {
    let workspace = Workspace::new();
    workspace.write("s.yaml", STALE_KEY_ARRIVES);
    let report = workspace.json("run s.yaml --no-advice", &server("9.1.0"));
    assert_has(
        &report["findings"].to_string(),
        &["lost-write", "the slot belonged to another shard"],
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn an_outage_names_the_migrate_that_blocks_the_source() {
    let workspace = Workspace::new();
    workspace.write("s.yaml", &format!("{SHARDS}{MIGRATE_BLOCKS}"));
    let text = workspace.text("run s.yaml --no-advice", &server("9.1.0"));
    assert_has(
        &text,
        &["`shard-0-0` was blocked in the resharding's MIGRATE"],
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_node_that_joins_is_awaited_and_needs_no_primary() {
    let workspace = Workspace::new();
    workspace.write("s.yaml", &format!("{SHARDS}{NEW_NODE_JOINS}"));
    let report = workspace.json("run s.yaml --no-advice", &server("9.1.0"));
    assert_eq!(report["verdict"], "clean", "{report}");
}

/// The clients give up on their commands while the source is blocked, and it then runs each attempt.
const LONG_BLOCKED_SOURCE: &str = r#"
name: frozen
version: "9.1"
cluster: {shards: 3, replicas: 1}
clients: [{name: app, count: 3, library: go-redis-cluster, workload: {pace: {open: {every: 50ms, max_open: 100}}}}]
timeline:
  - {at: 1s, do: {reshard: {from: shard-0-0, to: shard-1-0, slots: ["1584"], delay: 100ms}}}
  - {at: 0s, do: {command: {node: shard-0-0, run: [SET 3 1]}}}
  - {at: 1250ms, do: {partition: {groups: [[shard-0-0], [shard-1-0]], lasts: 20s}}}
"#;

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_write_that_is_repeated_after_its_failure_is_not_called_unfinished() {
    let workspace = Workspace::new();
    workspace.write("s.yaml", LONG_BLOCKED_SOURCE);

    let report = workspace.json("run s.yaml --no-advice", &server("9.1.0"));
    let text = report["findings"].to_string();
    assert_has(&text, &["already contained it.\""]);
    assert!(!text.contains("still unfinished"), "{text}");
}
