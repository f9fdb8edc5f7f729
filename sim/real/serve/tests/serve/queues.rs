//! Judgement of producers and consumers: `WAIT`, blocking commands, and consumers that stop.

use rebound_serve::ClientAction;
use rebound_sim::results::RunReport;
use serde_json::{Value, json};

use crate::script::{Script, operator};

/// Returns the number of a check's findings by cause.
fn causes(run: &RunReport, check: &str) -> Value {
    let causes = run.causes.get(check).into_iter().flatten();
    causes
        .map(|(cause, count)| (cause.clone(), count.findings))
        .collect()
}

fn long_run(timeline: &[Value]) -> Script {
    Script::of(json!({"timeline": timeline, "phases": {"faults_until": "2s", "load_until": "20s"}}))
}

#[test]
fn lost_writes_are_counted_by_what_wait_said() {
    let mut script = Script::of(json!({
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}, {"name": "c", "replica_of": "old"}],
        "timeline": [operator("1s", "new", "REPLICAOF NO ONE"), operator("2s", "old", "REPLICAOF new 6379")],
    }));
    script.at(1_100).open(
        0,
        "RPUSH q 1\nWAIT 1 100\nRPUSH q 2\nRPUSH q 3\nWAIT 2 100\nBLPOP q 1",
    );
    let (run, _) = script.at(1_500).judge();
    assert_eq!(
        causes(&run, "lost-write"),
        json!({"confirmed-by-wait": 1, "unconfirmed-by-wait": 2, "two-histories": 1})
    );
}

#[test]
fn a_consumer_must_resume_however_busy_its_client_is() {
    for (wait, kind, later, has_stalled) in [
        ("BLPOP q 5", "normal", "GET q", true),
        ("BLPOP q 5", "normal", "BLPOP other 0", true),
        ("BLPOP q 5", "normal", "BLPOP other q 0", false),
        ("BLPOP q 5", "normal", "LPOP q", false),
        ("SUBSCRIBE q", "pubsub", "GET q", true),
        ("PSUBSCRIBE q*", "pubsub", "GET q", true),
        ("SUBSCRIBE q", "pubsub", "SUBSCRIBE q", false),
        (
            "SUBSCRIBE q r\nUNSUBSCRIBE q",
            "pubsub",
            "SUBSCRIBE r",
            false,
        ),
    ] {
        let mut script = long_run(&[operator("1s", "old", &format!("CLIENT KILL TYPE {kind}"))]);
        script.open(0, &format!("CLIENT SETNAME app\n{wait}"));
        script
            .at(1_300)
            .open(0, &format!("CLIENT SETNAME app\nSET k v\n{later}"));
        let (run, _) = script.at(15_000).judge();
        let found = &causes(&run, "stuck-client")["never-resumed"];
        let group = &run.groups[0];
        let outage = group
            .writes
            .longest_outage_ns
            .max(group.reads.longest_outage_ns);
        assert_eq!(
            [found == 1, outage > 13_000_000_000],
            [has_stalled; 2],
            "{wait}, then {later}"
        );
    }
}

#[test]
fn a_healthy_wait_is_no_outage() {
    for requests in ["BLPOP q 0", "BLMOVE q r LEFT LEFT 30", "BRPOP q 0\nPING"] {
        let mut script = long_run(&[]);
        let on = script.open(0, &format!("CLIENT SETNAME app\n{requests}"));
        script.open(0, "CLIENT SETNAME app\nQUIT");
        let (run, _) = script.at(15_000).act(ClientAction::Close { on }).judge();
        assert_eq!(
            (run.findings.len(), run.groups[0].writes.longest_outage_ns),
            (0, 0),
            "{requests}"
        );
    }
}

#[test]
fn a_wait_that_no_server_holds_is_stuck() {
    for (wait, cause) in [("BLPOP q 0", "no-element"), ("BLPOP q 1", "no-reply")] {
        let mut script = long_run(&[operator("1s", "old", "CLIENT PAUSE 60000 WRITE")]);
        script.at(1_100).open(0, wait);
        assert_eq!(
            causes(&script.at(15_000).judge().0, "stuck-client"),
            json!({cause: 1})
        );
    }
}
