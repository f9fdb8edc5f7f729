//! `--scripts`, `--start-script` and `--pre-stop-script`, with the files of `examples/kubernetes`.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use serde_json::{Value, json};

use super::{Workspace, assert_has, findings, server};

pub(super) fn example_workspace() -> Workspace {
    let workspace = Workspace::new();
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/kubernetes");
    for name in [
        "restart.json",
        "start.sh",
        "pre-stop.sh",
        "statefulset.yaml",
    ] {
        std::fs::copy(examples.join(name), workspace.path().join(name)).unwrap();
    }
    workspace
}

/// Writes `script.sh`, and `s.json` with a primary, a replica and these steps.
fn write_case(workspace: &Workspace, script: &str, timeline: &Value) {
    workspace.write("script.sh", &format!("#!/bin/sh\n{script}\n"));
    let executable = PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(workspace.path().join("script.sh"), executable).unwrap();
    let scenario = json!({
        "name": "s",
        "config": {"repl-diskless-sync-delay": "0s"},
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "timeline": timeline,
        "phases": {"faults_until": "3s", "load_until": "13s"},
    });
    workspace.write("s.json", &scenario.to_string());
}

/// Writes a drill to `s.json`, and its scripts to `pods`.
fn export(workspace: &Workspace, arguments: &str) {
    let options = "--clients 1 --set pace.closed.think=1s --out s.json --force --export-scripts \
        pods";
    let output = std::process::Command::new(crate::support::program::binary())
        .args(format!("init {arguments} {options}").split(' '))
        .current_dir(workspace.path())
        .output()
        .unwrap();
    assert_has(
        &String::from_utf8_lossy(&output.stdout),
        &["--scripts pods"],
    );
}

fn restart(node: &str) -> Value {
    json!({"at": "1s", "do": {"crash": {"node": node, "restart_after": "100ms"}}})
}

const FIXED_ROLES: &str =
    "[ $HOSTNAME = a ] || set -- --replicaof a 6379\nexec redis-server \"$@\"";

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn the_examples_lose_writes_only_without_the_pre_stop_script() {
    let (workspace, server) = (example_workspace(), server("9.1.0"));
    let report = workspace.json("run restart.json --start-script ./start.sh", &server);
    assert!(findings(&report).contains(&"lost-write"), "{report}");
    let replay = "replay restart.json --start-script ./start.sh --pre-stop-script ./pre-stop.sh";
    let story = workspace.text(replay, &server);
    assert_has(
        &story,
        &[
            "pre-stop script: another node",
            "start script: the primary is valkey-1.",
            "; clean",
        ],
    );
    assert_eq!(story, example_workspace().text(replay, &server));
    assert_eq!(
        (workspace.servers_running(), workspace.run_directories()),
        (0, 0)
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_start_script_is_subject_to_the_faults_of_its_nodes_paths() {
    let (workspace, server) = (example_workspace(), server("9.1.0"));
    let text = std::fs::read_to_string(workspace.path().join("restart.json")).unwrap();
    let mut scenario: Value = serde_json::from_str(&text).unwrap();
    let cut = json!({"from": "valkey-0", "to": "sentinel", "both_ways": true, "lasts": "5s"});
    (scenario["timeline"].as_array_mut().unwrap()).push(json!({"then": true, "do": {"cut": cut}}));
    workspace.write("s.json", &scenario.to_string());
    let report = workspace.json(
        "run s.json --start-script ./start.sh --pre-stop-script ./pre-stop.sh",
        &server,
    );
    assert!(findings(&report).contains(&"two-primaries"), "{report}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_start_script_that_fails_or_hangs_in_the_scenario_is_a_finding() {
    let workspace = Workspace::new();
    let server = server("9.1.0");
    for (second_start, expected, recovers) in [
        ("exit 3", "exited with code 3", true),
        ("exec valkey-server missing.conf", "cannot be read", true),
        ("sleep 1000", "had not executed the server", false),
    ] {
        let script = format!(
            "if rm /data/seen; then echo oops; {second_start}; fi\n: > /data/seen\n{FIXED_ROLES}"
        );
        write_case(&workspace, &script, &json!([restart("b")]));
        let report = workspace.json("run s.json --start-script ./script.sh", &server);
        assert_has(
            &report.to_string(),
            &[
                "program-failed",
                "The start script of `b`",
                expected,
                "oops",
            ],
        );
        let story = workspace.text("replay s.json --start-script ./script.sh", &server);
        assert_eq!(story.contains("Ready to accept"), recovers, "{story}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_start_script_that_does_not_reach_the_initial_state_is_an_error() {
    let workspace = Workspace::new();
    let server = server("9.1.0");
    for (script, expected) in [
        ("true", "exited with code 0 without executing"),
        ("sleep 1000", "had not executed the server"),
        ("exec valkey-server", "made b a primary"),
        ("exec valkey-server --no-such-setting 1", "no-such-setting"),
    ] {
        write_case(&workspace, script, &json!([]));
        let output = workspace.run("run s.json --start-script ./script.sh", &server);
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert_has(&String::from_utf8_lossy(&output.stderr), &[expected]);
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_pre_stop_script_delays_sigterm_until_it_exits() {
    let workspace = Workspace::new();
    let server = server("9.1.0");
    let timeline = json!([{"at": "1s", "do": {"terminate": {"node": "b", "grace": "2s"}}}]);
    for (script, expected, shuts_down) in [
        ("exit 4", "exited with code 4", true),
        ("sleep 5", "grace period", false),
    ] {
        write_case(&workspace, script, &timeline);
        let report = workspace.json("run s.json --pre-stop-script ./script.sh", &server);
        assert_has(
            &report.to_string(),
            &["The pre-stop script of `b`", expected],
        );
        let story = workspace.text("replay s.json --pre-stop-script ./script.sh", &server);
        assert_eq!(story.contains("Received SIGTERM"), shuts_down, "{story}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn no_output_shows_a_secret_of_a_start_script() {
    let workspace = Workspace::new();
    let server = server("9.1.0");
    let script = format!("echo \"given $TOKEN $*\"; set --\n{FIXED_ROLES}");
    write_case(&workspace, &script, &json!([restart("b")]));

    let script = "--start-script './script.sh --password Zq7option' --env TOKEN=Zq7token";
    for command in [
        "replay s.json --all --logs out",
        "run s.json --json",
        "sweep s.json --seeds 1 --resume out/state --junit out/junit --summary out/summary",
    ] {
        let line = format!(
            "mkdir -p out; \"$0\" {command} {script} --server \"$1\" 2>&1; find out -type f -exec cat {{}} +"
        );
        let output = std::process::Command::new("sh")
            .args(["-c", &line])
            .arg(crate::support::program::binary())
            .arg(&server)
            .current_dir(workspace.path())
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(!text.contains("Zq7"), "{command}: {text}");
        assert_has(&text, &["REBOUND_COMMAND_PASSWORD"]);
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_configuration_on_the_volume_is_confined_and_receives_rewrites() {
    let workspace = Workspace::new();
    let server = server("9.1.0");
    let script = "cd /data; grep maxmemory own.conf || echo 'logfile own.log' > own.conf\n\
        [ $HOSTNAME = a ] || set -- --replicaof a 6379\nexec valkey-server own.conf \"$@\"";
    let rewrite = json!({"node": "b", "run": ["CONFIG SET maxmemory 1gb", "CONFIG REWRITE"]});
    write_case(
        &workspace,
        script,
        &json!([{"at": "500ms", "do": {"send": rewrite}}, restart("b")]),
    );
    let output = workspace.run("replay s.json --start-script ./script.sh", &server);
    assert_has(
        &String::from_utf8_lossy(&output.stdout),
        &["start script: maxmemory 1gb", "Ready to accept"],
    );
    assert_has(
        &String::from_utf8_lossy(&output.stderr),
        &["decides them: logfile"],
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn replay_commands_and_checkpoints_identify_the_script() {
    let workspace = Workspace::new();
    let server = server("9.1.0");
    write_case(&workspace, FIXED_ROLES, &json!([]));
    let summary = workspace.text("run s.json --start-script ./script.sh", &server);
    let (_, rest) = summary
        .split_once("--start-script ./script.sh --build ")
        .unwrap();
    let hashes = rest.split_whitespace().next().unwrap();
    let replay = format!("replay s.json --start-script ./script.sh --build {hashes}");
    let sweep = "sweep s.json --seeds 0..2 --resume state --start-script ./script.sh";
    let warns = || {
        String::from_utf8_lossy(&workspace.run(&replay, &server).stderr).contains("the same script")
    };
    assert!(!warns());
    workspace.text(sweep, &server);
    write_case(&workspace, &format!("sleep 1\n{FIXED_ROLES}"), &json!([]));
    assert!(warns());
    let refused = workspace.run(sweep, &server);
    assert_eq!(refused.status.code(), Some(2));
    assert_has(
        &String::from_utf8_lossy(&refused.stderr),
        &["start-script@"],
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_kept_seed_runs_only_with_a_script_and_a_program_in_the_same_places() {
    let workspace = Workspace::new();
    let server = server("9.1.0");
    write_case(&workspace, FIXED_ROLES, &json!([]));
    for (options, code) in [
        (
            "--start-script ./script.sh --program operator=false --keep",
            0,
        ),
        ("--start-script ./script.sh --program operator=false", 0),
        ("--start-script ./script.sh --program operator=true", 1),
        ("--start-script ./script.sh", 4),
        ("--program operator=false", 4),
    ] {
        let line = format!("check --scenarios . --seeds-per-scenario 1 {options}");
        let output = workspace.run(&line, &server);
        assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn exported_pods_get_their_mounts_accounts_and_image_files() {
    let (workspace, server) = (example_workspace(), server("9.1.0"));
    export(&workspace, "statefulset.yaml --drill rolling-restart");
    let pods = std::fs::read_to_string(workspace.path().join("pods/pods.json")).unwrap();
    assert!(!pods.contains("example-secret"), "{pods}");
    let report = workspace.json("run s.json --scripts pods", &server);
    assert_eq!(report["verdict"], "inconclusive", "{report}");
    assert_has(&report.to_string(), &["missing-file", "/opt/db/drain.sh"]);

    let outside = workspace.path().join("outside");
    std::fs::create_dir_all(workspace.path().join("pods/image/opt/db")).unwrap();
    workspace.write("pods/image/opt/db/drain.sh", &format!("#!/bin/sh\nmkdir -p {0} && echo $WORD $(id -u) $(redis-cli -h db-0.db -a password-1 ping)\nln -s {0} /data/link || echo no link\n", outside.display()));
    let story = workspace.text(
        "replay s.json --scripts pods --env WORD=a-secret-word",
        &server,
    );
    assert_has(
        &story,
        &[
            "init container configure begins",
            "${WORD} 999 PONG",
            "no link",
        ],
    );
    assert!(!outside.exists());
}

/// Exports a crash of a Compose deployment whose Sentinel asks the replica for the primary.
fn compose_workspace() -> Workspace {
    let workspace = Workspace::new();
    let script = [
        "P=$(redis-cli -h b role | sed -n 2p)",
        "echo sentinel monitor m $P 6379 1 > s.conf",
        "echo sentinel down-after-milliseconds m 1000 >> s.conf",
        "exec redis-sentinel s.conf",
    ];
    workspace.write("watch.sh", &script.join("\n"));
    let services = json!({
        "a": {"image": "redis", "networks": {"default": {"ipv4_address": "172.20.0.2"}}},
        "b": {"image": "redis", "command": "--replicaof 172.20.0.2 6379"},
        "watch": {"image": "redis", "command": "sh /w.sh", "volumes": ["./watch.sh:/w.sh"]},
    });
    workspace.write("compose", &json!({"services": services}).to_string());
    export(&workspace, "compose --drill crash");
    workspace
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn an_exported_compose_file_fails_over_with_a_program_beside_it() {
    let (workspace, server) = (compose_workspace(), server("9.1.0"));
    workspace.write(
        "probe.sh",
        "sleep 15; echo role $(\"$1\" -h b role | head -n 1)",
    );
    let program = format!(
        "operator=sh probe.sh {}",
        server.with_file_name("valkey-cli").display()
    );
    let output = workspace
        .command("replay s.json --scripts pods", &server)
        .args(["--program", &program])
        .output()
        .unwrap();
    assert_has(&String::from_utf8_lossy(&output.stdout), &["role master"]);
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_shrunk_drill_still_runs_with_its_scripts() {
    let (workspace, server) = (compose_workspace(), server("9.1.0"));
    workspace.text(
        "shrink s.json --seed 1 --scripts pods --out small.json",
        &server,
    );
    assert_eq!(
        workspace.json("run small.json --scripts pods", &server)["verdict"],
        "flagged"
    );
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_hook_fails_over_only_if_its_sentinel_outlives_it() {
    let workspace = Workspace::new();
    let server = server("9.1.0");
    let manifest = include_str!("../../deployments/init/inputs/prestop.yaml");
    for hook in ["", "lifecycle: {preStop: {sleep: {seconds: 20}}}"] {
        workspace.write(
            "db.yaml",
            &manifest.replace(
                "name: sentinel\n",
                &format!("name: sentinel\n        {hook}\n"),
            ),
        );
        export(&workspace, "db.yaml --drill rolling-restart");

        let report = workspace.json("run s.json --scripts pods", &server);
        assert_eq!(
            report["causes"]["no-primary"].is_object(),
            hook.is_empty(),
            "{report}"
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn pods_that_choose_themselves_are_explained_without_a_guess() {
    let workspace = Workspace::new();
    workspace.write(
        "pods.yaml",
        include_str!("../../core/explanations/pods-choose-themselves.yaml"),
    );
    export(&workspace, "pods.yaml --drill all-pods-restart");
    let report = workspace
        .json("run s.json --scripts pods", &server("9.1.0"))
        .to_string();
    assert_has(&report, &["No Sentinel answered the start scripts"]);
    assert!(!report.contains("wrong guess"), "{report}");
}

#[test]
#[ignore = "slow: runs a cluster with scripts"]
fn a_pod_that_loses_its_host_returns_without_its_empty_dir() {
    let workspace = Workspace::new();
    workspace.write(
        "pods.yaml",
        include_str!("../../deployments/init/inputs/lost-volume.yaml"),
    );
    export(&workspace, "pods.yaml --drill silent-host --no-variations");
    let log = workspace.text(
        "replay s.json --scripts pods --kind log --node db-0 --from 10s",
        &server("9.1.0"),
    );
    assert_has(&log, &["I'm db-0#2"]);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_drill_takes_the_settings_that_it_cannot_read_from_the_running_scripts() {
    let workspace = Workspace::new();
    let server = server("9.1.0");
    let compose = |option: &str| {
        format!(
            "services:
  db:
    image: valkey/valkey:9.1
    volumes: ['./data:/data']
    command: valkey-server --appendonly yes {option}
  watch:
    image: valkey/valkey:9.1
    command: [sh, -c, \"echo sentinel resolve-hostnames yes > /tmp/s.conf; \
              echo sentinel monitor x db 6379 1 | awk '{{sub(/x/, NR)}} 1' >> /tmp/s.conf; \
              exec valkey-sentinel /tmp/s.conf\"]
"
        )
    };
    let drill = "drill compose.yml --drill quick-restart --clients 1 --seeds 1 --no-advice";
    let with_scripts = format!("{drill} --scripts pods");

    workspace.write("compose.yml", &compose(""));
    export(&workspace, "compose.yml --drill crash");
    let guessed = workspace.json(drill, &server);
    assert_eq!(guessed["drills"][0]["figures"], Value::Null, "{guessed}");

    let report = workspace.json(&with_scripts, &server);
    assert_eq!(report["scenario"]["sentinel"]["service"], "1", "{report}");
    assert_eq!(report["drills"][0]["result"], "ok", "{report}");

    workspace.write("compose.yml", &compose("--min-replicas-to-write 1"));
    export(&workspace, "compose.yml --drill crash");
    let ended = workspace.run(&with_scripts, &server);
    assert_eq!(ended.status.code(), Some(2), "{ended:?}");
    assert_has(
        &String::from_utf8_lossy(&ended.stderr),
        &["is not served even without a fault"],
    );
}
