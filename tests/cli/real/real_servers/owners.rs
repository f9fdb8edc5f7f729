//! The owners of findings on real servers, whoever sends a command.

use serde_json::json;

use super::{Workspace, server};
use crate::support::deciding_facts::{assert_refused_at_maxclients, assert_stalled, input};
use crate::support::equivalence::{EquivalentRewrite, assert_exit_code, command, stale_client};

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_pause_counts_alike_from_a_step_and_from_a_program() {
    let server = server("9.1.0");
    let arguments = ["client", "--server", server.to_str().unwrap()];
    let pause = "CLIENT PAUSE 60000 WRITE";
    for (run, code) in [
        (&[pause][..], 0),
        (&[pause, "CLIENT UNPAUSE"], 1),
        (&["MULTI", pause, "EXEC"], 0),
        (&["MULTI", pause, "DISCARD"], 1),
    ] {
        let by_step = stale_client(&[command("3500ms", "b", run)]);
        assert_exit_code(&by_step, &arguments, code);
        assert_exit_code(
            &EquivalentRewrite::RawCommands.apply(by_step),
            &arguments,
            code,
        );
        let program = format!(
            r#"operator=bash -c 'sleep 3.5; b=${{REBOUND_NODES#*,}}; exec 3<>/dev/tcp/${{b/://}}
               for line in "{}"; do echo $line >&3; read <&3; done; sleep 11'"#,
            run.join("\" \"")
        );
        let arguments = [&arguments[..], &["--program", &program]].concat();
        assert_exit_code(&stale_client(&[]), &arguments, code);
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_refused_pause_does_not_excuse_a_client() {
    let server = server("9.1.0");
    // Valkey accepts no leading zero.
    let run = ["CLIENT PAUSE 060000 WRITE"];
    let step = json!({"at": "3500ms", "may_fail": true, "do": {"send": {"node": "b", "run": run}}});
    assert_exit_code(
        &stale_client(&[step]),
        &["client", "--server", server.to_str().unwrap()],
        1,
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_real_server_owns_its_stalled_failover() {
    let arguments = format!(
        "run {} --seed 54 --fail-on servers,client",
        input("far-long")
    );
    let workspace = Workspace::new();
    let ended = workspace.run(&format!("{arguments} --format json"), &server("9.1.0"));
    assert_eq!(ended.status.code(), Some(1));
    assert_stalled(&serde_json::from_slice(&ended.stdout).unwrap());
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_real_server_owns_its_refusal_at_maxclients() {
    let arguments = format!("run {}", input("full"));
    assert_refused_at_maxclients(&Workspace::new().json(&arguments, &server("9.1.0")));
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_redirect_without_a_host_is_no_opinion_about_the_owner() {
    let lab = crate::support::program::Lab::empty();
    lab.write(
        "s.yaml",
        "name: s
cluster: {}
nodes: [{name: a}, {name: b, replica_of: a}]
clients: [{name: app}]
timeline: [{at: 1s, do: {command: {node: b, run: [CLUSTER FAILOVER]}}}]
phases: {faults_until: 2s, load_until: 3s, settle_within: 1s}",
    );
    let program = r#"app=bash -c 'for call in {1..8}; do
        for attempt in {1..4}; do
            exec 3<>/dev/tcp/a/6379; echo "SET k $call" >&3; read reply <&3; exec 3>&-
            [[ $reply = -MOVED* ]] || break
        done
        sleep 0.3
    done'"#;

    let server = server("9.1.0");
    let setting = "cluster-preferred-endpoint-type=unknown-endpoint";
    let options = ["--server", server.to_str().unwrap(), "--set", setting];
    let (_, report) = lab.json(&[&["run", "s.yaml", "--program", program][..], &options].concat());

    let causes = report["causes"]["bounce"].as_object().unwrap();
    assert_eq!(causes.keys().collect::<Vec<_>>(), ["repeated-redirect"]);
    let outages = report["outages"].to_string();
    assert!(outages.contains("MOVED that led back to it"), "{outages}");
}
