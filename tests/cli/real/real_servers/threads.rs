//! Nodes with I/O threads and modules.

use std::process::Command;

use serde_json::{Value, json};

use super::{Workspace, server};

fn workspace_with(timeline: Value) -> Workspace {
    let workspace = Workspace::new();
    let workload = json!({"pace": {"closed": {"workers": 1, "think": "20ms"}}});
    let scenario = json!({
        "name": "s",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "clients": [{"name": "app", "count": 3, "workload": workload}],
        "timeline": timeline,
        "phases": {"faults_until": "1500ms", "load_until": "2s"},
    });
    workspace.write("s.json", &scenario.to_string());
    workspace
}

fn build_module(workspace: &Workspace) {
    workspace.write("module.c", include_str!("module.c"));
    let built = Command::new("cc")
        .current_dir(workspace.path())
        .args("-Wall -Werror -shared -fPIC -pthread module.c -o module.so".split(' '))
        .status();
    assert!(built.unwrap().success());
}

#[test]
#[ignore = "needs real servers"]
fn io_threads_serve_a_failover_and_repeat() {
    let script =
        "return 'threaded: ' .. redis.call('INFO'):match('io_threaded_reads_processed:(%d+)')";
    let workspace = workspace_with(json!([
        {"at": "900ms", "do": {"send": {"node": "a", "run": ["CLIENT LIST", ["EVAL", script, "0"]]}}},
        {"at": "1s", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}},
    ]));
    let report = workspace.json("run s.json --set io-threads=4 --verify", &server("9.1.0"));
    assert_eq!(report["verdict"], "clean", "{report}");
    let story = workspace.text("replay s.json --set io-threads=4", &server("9.1.0"));
    let (_, rest) = story.rsplit_once("threaded: ").expect(&story);
    let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
    assert!(digits.parse::<u32>().expect(rest) > 100);

    let refused = workspace.run("run s.json --set io-threads=4", &server("8.0.1"));
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("--set io-threads=1"));
}

#[test]
#[ignore = "needs real servers"]
fn a_threaded_module_is_loaded_again_after_a_rewrite_and_a_restart() {
    let workspace = workspace_with(json!([
        {"at": "100ms", "do": {"send": {"node": "b", "run": ["threaded.answer", "CONFIG REWRITE"]}}},
        {"at": "200ms", "do": {"crash": {"node": "b", "restart_after": "100ms"}}},
        {"at": "1400ms", "do": {"send": {"node": "b", "run": ["threaded.answer"]}}},
    ]));
    build_module(&workspace);
    for server in ["7.0.15", "9.1.0"].map(server) {
        let story = workspace.text("replay s.json --module module.so", &server);
        assert_eq!(story.matches("from a thread").count(), 2, "{story}");
        assert!(
            workspace
                .text("run s.json --module module.so --verify", &server)
                .contains("--module module.so")
        );
    }
    let refused = workspace.run("run s.json --module module.c", &server("9.1.0"));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("not an ELF file"));
}

#[test]
#[ignore = "slow: waits until a loop counts as endless"]
fn an_endless_loop_is_no_wait_for_another_thread() {
    for (threads, command) in [
        (2, "threaded.loop"),
        (1, "threaded.loop"),
        (2, "threaded.loop clock"),
    ] {
        let workspace = workspace_with(
            json!([{"at": "100ms", "do": {"send": {"node": "b", "run": [command]}}}]),
        );
        build_module(&workspace);
        let run = format!("run s.json --module module.so --set io-threads={threads}");
        let report = workspace.json(&run, &server("9.1.0"));
        assert!(
            report["findings"].to_string().contains("endless loop"),
            "{threads}: {report}"
        );
    }
}

/// Valkey's bug 4104: with I/O threads, a migration's stream of large values is corrupted.
#[test]
#[ignore = "needs real servers"]
fn a_migration_of_large_values_fails_only_with_io_threads() {
    let workspace = Workspace::new();
    let workload = json!({"keys": 12, "pace": {"closed": {"workers": 1, "think": "80ms"}}});
    let migration = "CLUSTER MIGRATESLOTS SLOTSRANGE 0 4000 NODE b";
    let scenario = json!({
        "name": "s",
        "version": "9.1",
        "cluster": {},
        "config": {"snapshot-save": "2s", "value-size": 102_400},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}],
        "clients": [{"name": "app", "count": 2, "library": "warm-cluster", "workload": workload}],
        "timeline": [{"at": "800ms", "do": {"command": {"node": "a", "run": [migration]}}}],
        "phases": {"faults_until": "3s", "load_until": "3s", "settle_within": "1s"},
    });
    workspace.write("s.json", &scenario.to_string());
    let fails = [1, 2].map(|threads| {
        let sweep = format!("sweep s.json --seeds 1..4 --set io-threads={threads}");
        let text = workspace.text(&sweep, &server("9.1.0"));
        text.contains("The migration failed")
    });
    assert_eq!(fails, [false, true]);
}
