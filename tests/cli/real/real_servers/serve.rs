//! `serve --server`: judgement of the commands that only real servers have.

use serde_json::{Value, json};

use super::{Workspace, findings, server};

/// `connect PORT` opens a connection, and `say REQUEST` waits for the first line of its reply.
const PRELUDE: &str = r#"set -e
    connect() { exec 3<>"/dev/tcp/$REBOUND_HOST/${1:-$REBOUND_PORT}"; }
    say() { printf '%s\r\n' "$1" >&3; read -r reply <&3; }
"#;

/// Returns the report on a Bash script that runs against `old` and its replica `new`.
fn serve(script: &str) -> Value {
    let workspace = Workspace::new();
    let scenario = json!({
        "name": "s",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "phases": {"faults_until": "1s", "load_until": "2s"},
    });
    workspace.write("s.json", &scenario.to_string());
    let mut serve = workspace.command("serve s.json --format json", &server("9.1.0"));
    let output = serve
        .args(["--", "bash", "-c", &format!("{PRELUDE}{script}")])
        .output()
        .unwrap();
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn any_command_that_changed_data_can_be_lost() {
    let report = serve(
        r#"
        connect; say 'HSET h f kept'; say 'SADD s kept'; say 'WAIT 1 0'
        connect "${REBOUND_NODES##*:}"; say 'REPLICAOF NO ONE'
        connect; say 'ZADD z 1 lost'; say 'WAIT 1 10'
        say 'HSET h f lost'; say 'INCRBY zero 0'; say "EVAL \"redis.call('DEL', 'z')\" 0"
        say 'SADD s kept'; say 'SET h other NX'; say 'EVAL "return 1" 0'; say 'HLEN h'; say 'LPUSH h 1'
        say 'PUBLISH channel message'; say 'MULTI'; say 'SADD s lost'; say 'EXEC'
        connect; say 'SHUTDOWN NOSAVE NOW' || true"#,
    );
    let all = report["run"]["findings"].as_array().unwrap().iter();
    let lost = all.filter(|it| it["check"] == "lost-write");
    let mut lost: Vec<&str> = lost.map(|it| it["command"].as_str().unwrap()).collect();
    lost.sort_unstable();
    assert_eq!(
        lost,
        ["EVAL #5", "EXEC #12", "HSET #3", "INCRBY #4", "ZADD #2"]
    );
    assert_eq!(
        report["run"]["causes"]["lost-write"]["unconfirmed-by-wait"]["findings"],
        1
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn blocking_commands_are_served_while_they_wait() {
    let report = serve(
        r#"
        connect; say 'XGROUP CREATE s g $ MKSTREAM'
        for wait in 'BLPOP q 0' 'BZPOPMIN z 60' 'BZMPOP 0 1 z MIN' 'BLMPOP 60 1 q LEFT' \
            'XREAD BLOCK 0 STREAMS s $' 'XREADGROUP GROUP g c BLOCK 60000 STREAMS s >'; do
            exec {held}<>"/dev/tcp/$REBOUND_HOST/$REBOUND_PORT"; printf '%s\r\n' "$wait" >&$held
        done
        until say 'INFO clients' && head -c $((${reply//[^0-9]/} + 2)) <&3 | grep -q blocked_clients:6
        do sleep 0.1; done
        sleep 0.3"#,
    );
    let run = &report["run"];
    assert!(findings(run).is_empty(), "{run}");
    assert_eq!(run["commands"]["issued"], 7);
    for kind in ["reads", "writes"] {
        assert_eq!(run["groups"][0][kind]["longest_outage_ns"], 0, "{run}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn clients_are_grouped_by_process_and_name() {
    let report = serve(
        r#"
        for key in 1 2 3; do (connect; say "SET $key v"); done
        work() { connect; say 'CLIENT SETNAME worker'; say 'INCR jobs'; }
        work; work; (work); work"#,
    );
    let clients = report["clients"].as_array().unwrap().iter();
    let clients: Value = clients
        .map(|it| json!([it["name"], it["connections"]]))
        .collect();
    assert_eq!(
        clients,
        json!([["program", 3], ["worker", 3], ["worker.2", 1]])
    );
}
