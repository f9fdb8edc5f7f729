//! The judge reads a program's replies as the server means them.

use serde_json::{Value, json};

use super::{Workspace, server};

/// Runs Python statements with a connection `db`, and returns the run's sorted `check/cause` pairs
/// and its report. `ask` sends a pipeline and reads its replies.
fn judge(mut scenario: Value, statements: &str) -> (String, Value) {
    let workspace = Workspace::new();
    let usual = json!({"name": "s", "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}], "clients": [{"name": "app"}], "phases": {"load_until": "4s"}});
    for (field, value) in usual.as_object().unwrap() {
        scenario
            .as_object_mut()
            .unwrap()
            .entry(field)
            .or_insert(value.clone());
    }
    workspace.write("s.json", &scenario.to_string());
    let prelude = "import time\n\
        db = Connection((os.environ['REBOUND_HOST'], int(os.environ['REBOUND_PORT'])))\n\
        def ask(*lines): db.send([line.split('|') for line in lines]); return [db.read() for _ in lines]";
    let wire = include_str!("../../../ground_truth/wire.py");
    workspace.write("app.py", &format!("{wire}\n{prelude}\n{statements}"));
    let mut command = workspace.command("run s.json --format json", &server("9.1.0"));
    let output = command
        .args(["--", "python3", "-S", "app.py"])
        .output()
        .unwrap();
    let report: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let causes = report["causes"]
        .as_object()
        .into_iter()
        .flatten()
        .flat_map(|(check, causes)| {
            causes
                .as_object()
                .unwrap()
                .keys()
                .map(move |cause| format!("{check}/{cause}"))
        });
    (Vec::from_iter(causes).join(" "), report)
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_failure_is_never_counted_as_served() {
    let demoted = json!({"timeline": [{"at": "100ms", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}}]});
    let without_hosts = json!({"cluster": {}, "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}], "server_config": {"cluster-preferred-endpoint-type": "unknown-endpoint"}});
    for (scenario, requests, expected) in [
        (
            demoted,
            "'MULTI', f'EVAL|{SCRIPT}|1|k|v', 'EXEC'",
            "READONLY",
        ),
        (without_hosts, "'GET|a'", "REDIRECT"),
        (json!({}), "'XREADGROUP|GROUP|g|me|STREAMS|s|>'", "ERR"),
        (
            json!({}),
            "'EVAL|return redis.error_reply(\"NOVEL error\")|0'",
            "ERR",
        ),
    ] {
        let (causes, report) = judge(
            scenario,
            &format!("time.sleep(2); ask({requests}); time.sleep(1)"),
        );
        assert!(
            causes.contains(&format!("error-surfaced/{expected}")),
            "{requests}: {causes}"
        );
        assert_eq!(report["commands"]["served"], 0, "{requests}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_reply_that_resembles_a_message_is_a_reply() {
    let statements = "ask('SUBSCRIBE|c', 'UNSUBSCRIBE|c', 'RPUSH|message|1', 'BLPOP|message|0', 'GET|k'); time.sleep(3)";
    let (causes, report) = judge(json!({}), statements);
    assert_eq!((&*causes, &report["commands"]["served"]), ("", &json!(4)));
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn each_write_of_a_pipeline_is_lost_once_and_a_local_sync_confirms_none() {
    let lossy = json!({"config": {"appendonly": true, "appendfsync": "always"}, "timeline": [
        {"at": "500ms", "do": {"partition": {"groups": ["a", "b"], "lasts": "2s"}}},
        {"at": "2s", "do": {"host_down": {"node": "a"}}},
        {"at": "2s", "do": {"command": {"node": "b", "run": ["REPLICAOF NO ONE"]}}},
    ]});
    let statements = "ask('HSET|h|f|0'); time.sleep(1)\n\
        for n in range(5): ask(f'HSET|h|f|{n}', f'SET|k|{n}', f'EVAL|return {n}|0', 'WAITAOF|1|0|0')\n\
        time.sleep(2)";
    let (causes, report) = judge(lossy, statements);
    assert_eq!(report["writes"]["lost"], 10);
    assert!(!causes.contains("confirmed-by-wait"), "{causes}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn an_unread_entry_is_lost_only_without_a_pending_list() {
    for (option, is_lost) in [("NOACK", true), ("", false)] {
        let statements = format!(
            "ask('XADD|s|*|f|v', 'XGROUP|CREATE|s|g|0'); time.sleep(1); db.send(['XREADGROUP GROUP g me {option} STREAMS s >'.split()]); time.sleep(0.5); db.socket.close(); time.sleep(2)"
        );
        let frozen =
            json!({"timeline": [{"at": "1s", "do": {"pause": {"node": "a", "lasts": "1s"}}}]});
        let (causes, _) = judge(frozen, &statements);
        assert_eq!(causes.contains("lost-pop"), is_lost, "{causes}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_replaced_password_is_explained_and_its_replacement_works() {
    let statements = "ask('AUTH|s3cret-pass'); db.call('AUTH', os.environ['REBOUND_PASSWORD']); db.call('GET', 'k')";
    let (causes, report) = judge(
        json!({"nodes": [{"name": "a"}], "server_config": {"requirepass": "s3cret-pass"}}),
        statements,
    );
    assert_eq!(causes, "");
    assert!(
        report["programs"][0]["warnings"]
            .to_string()
            .contains("REBOUND_PASSWORD")
    );
}
