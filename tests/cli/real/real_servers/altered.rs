//! The checks and audits on copies of a server in which a string or a function has been altered.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::exercise::{server_with_jump, server_without};
use super::{Workspace, assert_has, server};

/// Parts of the log messages from which Rebound learns of elections, failovers and resyncs.
const MESSAGES: [&str; 17] = [
    "Failover auth granted",
    "Manual failover requested",
    "Manual failover timed out",
    "request accepted",
    "Start of election",
    "asks for synchronization",
    "Successful partial",
    "Finished with success",
    "FAILOVER requested",
    " aborted: ",
    "finished. State",
    "cluster config file",
    "assuming connection error",
    "Executing user requested",
    "MODE enabled",
    "+sdown",
    "+vote-for-leader",
];

/// Returns a copy of Valkey 9.1.0 in which each text is replaced by another of the same length.
fn server_with_strings(replacements: &[(&str, String)], workspace: &Workspace) -> PathBuf {
    let (original, copy) = (server("9.1.0"), workspace.path().join("server"));
    let mut bytes = std::fs::read(&original).unwrap();
    // With one ASCII character for each byte, an offset in the text is an offset in the file.
    let text: String = bytes
        .iter()
        .map(|byte| char::from(*byte.min(&0x7f)))
        .collect();
    for (old, new) in replacements {
        assert!(text.contains(old), "{old}");
        for (offset, _) in text.match_indices(old) {
            bytes[offset..][..old.len()].copy_from_slice(new.as_bytes());
        }
    }
    std::fs::copy(&original, &copy).unwrap();
    std::fs::write(&copy, bytes).unwrap();
    copy
}

fn causes(report: &Value) -> Vec<&str> {
    let findings = report["findings"].as_array().unwrap().iter();
    findings
        .map(|finding| finding["cause"].as_str().unwrap())
        .collect()
}

fn step(at: &str, action: &str, node: &str, run: &[&str]) -> Value {
    json!({"at": at, "may_fail": true, "do": {action: {"node": node, "run": run}}})
}

fn single_node(timeline: &[Value]) -> String {
    let scenario = json!({
        "name": "s",
        "nodes": [{"name": "a"}],
        "config": {"appendonly": true},
        "server_config": {"appendfsync": "no"},
        "timeline": timeline,
        "phases": {"faults_until": "1s", "load_until": "3s"},
    });
    scenario.to_string()
}

/// Returns a cluster that moves the slot of a key, fails over in two ways, and settles.
fn changing_cluster() -> String {
    let scenario = json!({
        "name": "s",
        "cluster": {},
        "config": {"cluster-node-timeout": "1s", "repl-diskless-sync-delay": "0s"},
        "server_config": {"shutdown-on-sigterm": "failover"},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "c2", "replica_of": "c"}],
        "timeline": [
            step("10ms", "send", "a", &["SET b 1"]),
            step("100ms", "command", "a", &["CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE b"]),
            step("1s", "command", "c2", &["CLUSTER FAILOVER"]),
            {"at": "2500ms", "do": {"terminate": {"node": "c2"}}},
        ],
        "phases": {"faults_until": "3s", "load_until": "8s"},
    });
    scenario.to_string()
}

fn assert_rewording_changes_nothing(workspace: &Workspace, messages: &[&str], scenarios: &[&str]) {
    let replacements = Vec::from_iter(messages.iter().map(|text| (*text, text.to_uppercase())));
    let builds = [
        server("9.1.0"),
        server_with_strings(&replacements, workspace),
    ];
    for scenario in scenarios {
        let [original, reworded] = builds
            .each_ref()
            .map(|build| workspace.json(&format!("run {scenario}"), build));
        for field in ["findings_total", "resyncs"] {
            assert_eq!(reworded[field], original[field], "{scenario}");
        }
        // Only the log tells that a manual failover timed out before a later one succeeded.
        for (index, step) in original["steps"].as_array().unwrap().iter().enumerate() {
            if step["outcome"] == "applied" {
                assert_eq!(&reworded["steps"][index], step, "{scenario}");
            }
        }
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn reworded_logs_change_no_result_of_a_cluster() {
    let workspace = Workspace::new();
    workspace.write("s.json", &changing_cluster());
    assert_rewording_changes_nothing(&workspace, &MESSAGES, &["s.json"]);
}

#[test]
#[ignore = "slow: runs library scenarios on two builds"]
fn reworded_logs_change_no_result_of_library_scenarios() {
    let scenarios = [
        "abort-waiting-for-sync",
        "cluster-retry-stale-offset",
        "dual-channel-chained-database",
        "resync-stalled",
        "sentinel-partition",
    ];
    assert_rewording_changes_nothing(&Workspace::new(), &MESSAGES, &scenarios);
    assert_rewording_changes_nothing(
        &Workspace::new(),
        &["after successful failover"],
        &["cluster-failovers-at-once"],
    );
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_settled_node_must_agree_with_its_keys_and_its_file() {
    let workspace = Workspace::new();
    workspace.write("s.json", &changing_cluster());
    let sound = workspace.json("run s.json", &server("9.1.0"));
    assert_eq!(causes(&sound), [""; 0]);
    for (function, cause) in [
        ("delKeysInSlot.part.0", "stray-keys"),
        ("clusterSaveConfig", "unsaved-slots"),
    ] {
        let report = workspace.json("run s.json", &server_without(function, &workspace));
        assert!(
            causes(&report).contains(&cause),
            "{function}: {}",
            report["findings"]
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn dbsize_must_count_the_keys() {
    let workspace = Workspace::new();
    let writes = ["SET a 1", "SET b 1 PX 60000"];
    workspace.write(
        "s.json",
        &single_node(&[step("20ms", "send", "a", &writes)]),
    );
    let sound = workspace.json("run s.json", &server("9.1.0"));
    assert_eq!(causes(&sound), [""; 0]);

    let altered = server_with_jump("dbsizeCommand", "lastsaveCommand", &workspace);
    let report = workspace.json("run s.json", &altered);
    assert_eq!(causes(&report), ["wrong-key-count"]);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_torn_transaction_is_flagged_exactly_if_a_second_restart_loses_a_write() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    let timeline = [
        step(
            "20ms",
            "send",
            "a",
            &["MULTI", "SET a 1", "SET b 1", "EXEC"],
        ),
        json!({"at": "30ms", "do": {"host_down": {"node": "a", "lasts": "10ms"}}}),
        step("400ms", "send", "a", &["SET later 1"]),
        json!({"at": "500ms", "do": {"crash": {"node": "a", "restart_after": "10ms"}}}),
        step("900ms", "send", "a", &["RENAME later found"]),
    ];
    workspace.write("s.json", &single_node(&timeline));
    let losses = Vec::from_iter((9..14).map(|seed| {
        let report = workspace.json(&format!("run s.json --seed {seed}"), &server);
        let is_lost = report["steps"][4]["outcome"] == "rejected";
        assert_eq!(
            causes(&report).contains(&"torn-transaction"),
            is_lost,
            "{report}"
        );
        is_lost
    }));
    assert!(
        losses.contains(&true) && losses.contains(&false),
        "{losses:?}"
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_restart_must_recover_the_data_of_its_file() {
    let workspace = Workspace::new();
    let crash = |at| json!({"at": at, "do": {"crash": {"node": "a", "restart_after": "10ms"}}});
    let exercise = json!({"families": ["string", "transaction"], "lasts": "300ms"});
    workspace.write(
        "s.json",
        &single_node(&[
            json!({"at": "0s", "do": {"exercise": exercise}}),
            crash("400ms"),
            crash("700ms"),
        ]),
    );
    assert_eq!(
        causes(&workspace.json("run s.json", &server("9.1.0"))),
        [""; 0]
    );
    let report = workspace.json(
        "run s.json",
        &server_without("loadAppendOnlyFiles", &workspace),
    );
    assert!(causes(&report).contains(&"wrong-recovery"), "{report}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn two_restarts_from_one_file_must_give_the_same_data() {
    let workspace = Workspace::new();
    let crash = |at| json!({"at": at, "do": {"crash": {"node": "a", "restart_after": "10ms"}}});
    let exercise = json!({"families": ["list"], "lasts": "50ms"});
    workspace.write(
        "s.json",
        &single_node(&[
            json!({"at": "0s", "do": {"exercise": exercise}}),
            step("100ms", "send", "a", &["XADD events * f v"]),
            crash("400ms"),
            crash("900ms"),
        ]),
    );
    assert_eq!(
        causes(&workspace.json("run s.json", &server("9.1.0"))),
        [""; 0]
    );
    // This server logs the `*`, so each restart gives the entry another ID.
    let altered = server_without("rewriteClientCommandArgument", &workspace);
    assert_has(
        &workspace.json("run s.json", &altered)["findings"].to_string(),
        &["restarted twice from the same append-only file"],
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn an_audit_says_which_rules_it_could_not_judge() {
    let workspace = Workspace::new();
    workspace.write("s.json", &changing_cluster());
    let report = workspace.json("audit s.json --seeds 1 --html a.html", &server("9.1.0"));
    let is_judged = ["stray-keys", "unsaved-slots", "wrong-recovery"]
        .map(|cause| report["coverage"]["judged_runs"][cause].as_u64().unwrap() > 0);
    assert_eq!(is_judged, [true, true, false]);
    let page = std::fs::read_to_string(workspace.path().join("a.html")).unwrap();
    assert_has(&page, &["no run met the conditions for torn-transaction"]);
}

#[test]
#[ignore = "slow: confirms a difference on ten seeds"]
fn a_failure_that_only_one_build_admits_is_a_regression() {
    let workspace = Workspace::new();
    workspace.write(
        "s.json",
        &single_node(&[step("1ms", "send", "a", &["SAVE"])]),
    );
    let report = audit(&workspace, &server_without("rdbSave", &workspace));
    assert_eq!(
        report["regressions"][0]["symptom"], "server-error",
        "{report}"
    );
    workspace.text("check rebound-audit --keep", &server("9.1.0"));
    let checked = workspace.text(
        "check rebound-audit",
        &server_without("rdbSave", &workspace),
    );
    assert!(
        checked.contains(r#"server-error for {"SAVE"}"#),
        "{checked}"
    );
}

fn audit(workspace: &Workspace, patched: &Path) -> Value {
    let baseline = server("9.1.0");
    workspace.json(
        &format!(
            "audit s.json --seeds 1 --fail-fast --html a.html --baseline {}",
            baseline.display()
        ),
        patched,
    )
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn another_reply_is_changed_behaviour_and_an_internal_error_is_a_regression() {
    let workspace = Workspace::new();
    let commands = ["INFO", "TIME", "RPUSH list a", "LSET list 5 b"];
    workspace.write(
        "s.json",
        &single_node(&[step("1ms", "send", "a", &commands)]),
    );
    let with_error =
        |text: &str| server_with_strings(&[("index out of range", text.to_owned())], &workspace);
    let report = audit(&workspace, &with_error("<b>no such element"));
    assert_eq!(report["verdict"], "nothing-found");
    let changed = report["changed_replies"].as_object().unwrap();
    assert_eq!(Vec::from_iter(changed.keys()), ["LSET"]);
    let page = std::fs::read_to_string(workspace.path().join("a.html")).unwrap();
    assert_has(
        &page,
        &[
            "LSET list 5 b",
            "&lt;b&gt;no such element",
            "index out of range",
        ],
    );

    let report = audit(&workspace, &with_error("internal error: 42"));
    assert_eq!(
        report["regressions"][0]["symptom"],
        "broken-invariant by internal-error"
    );
}

#[test]
#[ignore = "slow: confirms and shrinks a workload"]
fn a_blocking_command_of_the_workload_that_never_times_out_is_a_regression() {
    let workspace = Workspace::new();
    let exercise = json!({"families": ["wait"], "lasts": "200ms"});
    workspace.write(
        "s.json",
        &single_node(&[json!({"at": "0s", "do": {"exercise": exercise}})]),
    );
    let report = audit(
        &workspace,
        &server_without("addClientToTimeoutTable", &workspace),
    );
    assert_eq!(
        report["regressions"][0]["symptom"], "missing-reply",
        "{report}"
    );
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_reply_about_the_server_is_compared_unless_the_baseline_varies_it() {
    let workspace = Workspace::new();
    let patched = server_with_strings(
        &[
            ("lru_clock:", "lru_ticks:".into()),
            (
                "clients_in_timeout_table",
                "clients_in_timeout_index".into(),
            ),
        ],
        &workspace,
    );
    for (command, is_listed) in [("INFO clients", true), ("INFO server", false)] {
        workspace.write(
            "s.json",
            &single_node(&[step("100ms", "send", "a", &[command])]),
        );
        let report = audit(&workspace, &patched);
        assert_eq!(
            report["changed_replies"]["INFO"].is_string(),
            is_listed,
            "{report}"
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_node_must_drop_the_keys_of_a_slot_that_another_node_has_taken() {
    let workspace = Workspace::new();
    let scenario = json!({
        "name": "s", "cluster": {}, "config": {"cluster-node-timeout": "1s", "cluster-allow-replica-migration": false},
        "nodes": [{"name": "a", "slots": ["0-13906"]}, {"name": "b", "slots": ["13908-16383"]}, {"name": "c", "slots": ["13907"]}],
        "timeline": [step("100ms", "command", "c", &["SET 0 x"]), step("500ms", "command", "a", &["CLUSTER SETSLOT 13907 IMPORTING c", "CLUSTER SETSLOT 13907 NODE a"])],
    });
    workspace.write("s.json", &scenario.to_string());
    // Valkey's pull request 1285 has fixed this.
    for (version, is_kept) in [("8.0.1", true), ("9.1.0", false)] {
        assert_eq!(
            causes(&workspace.json("run s.json", &server(version))).contains(&"stray-keys"),
            is_kept
        );
    }
}

#[test]
#[ignore = "slow: waits until a loop counts as endless"]
fn a_command_that_hangs_both_builds_is_reported_and_not_drawn() {
    let old = server("7.0.15");
    let workspace = Workspace::new();
    let report = workspace.json(
        &format!("audit --seeds 4..5 --baseline {}", old.display()),
        &workspace.server_with(&old, ""),
    );
    assert_eq!(report["coverage"]["hanging_inputs"], json!(["RANDOMKEY"]));
}

/// Returns a server that answers `MIGRATE` of a missing key twice.
fn server_with_second_reply(workspace: &Workspace) -> PathBuf {
    server_with_strings(&[("+NOKEY\r\n", "+A\r\n+B\r\n".to_owned())], workspace)
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_second_reply_to_the_operator_is_a_finding() {
    let workspace = Workspace::new();
    let timeline = [step("1ms", "send", "a", &["MIGRATE b 1 k 0 1", "PING"])];
    workspace.write("s.json", &single_node(&timeline));

    let run = "run s.json --no-advice";
    assert_eq!(causes(&workspace.json(run, &server("9.1.0"))), [""; 0]);

    let report = workspace.json(run, &server_with_second_reply(&workspace));
    assert_eq!(causes(&report), ["surplus-reply"]);
    assert_eq!(report["findings"][0]["owner"], "servers");
    let why = report["findings"][0]["why"].as_str().unwrap();
    assert_has(why, &["the operator's connection 0", "+B"]);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_second_reply_to_a_program_is_a_finding_and_a_push_or_a_last_error_is_none() {
    let workspace = Workspace::new();
    let scenario = json!({
        "name": "s",
        "nodes": [{"name": "a"}],
        "clients": [{"name": "app"}],
        "phases": {"load_until": "2s"},
    });
    workspace.write("s.json", &scenario.to_string());

    // The server rejects the request on connection 4 before that is complete, and closes it.
    let script = r"address=/dev/tcp/$REBOUND_HOST/$REBOUND_PORT
        exec 3<>$address 4<>$address 5<>$address 6<>$address 7<>$address 8<>$address
        printf 'SUBSCRIBE x y\r\nPING\r\n' >&5
        printf 'MONITOR\r\n' >&6
        printf 'HELLO 3\r\nCLIENT TRACKING ON\r\nGET k\r\nSUBSCRIBE x\r\n' >&7
        sleep 0.1
        printf 'CLIENT REPLY SKIP\r\nPING\r\nPUBLISH x 1\r\nPUBLISH x 2\r\nPUBLISH x 3\r\n' >&8
        printf 'SET k 1\r\nMIGRATE b 1 other 0 1\r\n' >&3
        printf '*1\r\n$99999999999\r\n' >&4
        sleep 0.5";
    workspace.write("app.sh", script);

    let altered = server_with_second_reply(&workspace);
    for (server, expected) in [(server("9.1.0"), 0), (altered, 1)] {
        let mut command = workspace.command("run s.json --no-advice --format json", &server);
        let output = command.args(["--", "bash", "app.sh"]).output().unwrap();
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();

        let mut found = causes(&report);
        found.retain(|cause| *cause == "surplus-reply");
        assert_eq!(found.len(), expected, "{report}");
    }
}
