//! A sentence about a program's traffic, or a remedy, appears only in a run that has its fact.
//! `tests/ground_truth/mistakes.py` compares many generated programs with their own logs.

use serde_json::json;

use super::observing::ground_truth;
use super::{assert_in_order, output, report};
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --extra-runs 0";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("wire.py", include_str!("../../../ground_truth/wire.py"));
    lab.write(
        "client.py",
        include_str!("../../../ground_truth/mistakes_client.py"),
    );
    lab.write("quitter.py", include_str!("quitter.py"));
    lab
}

/// Returns the whole report about a program that fails.
#[track_caller]
fn explanation(options: &str, program: &str) -> String {
    let command = format!("{TEST} --verbose {options} -- python3 -S {program}");
    output(&lab(), &command, 1)
}

/// The sentences that state a cause, name an owner or name a setting.
const INFERENCES: [&str; 31] = [
    "kept writing to",
    "kept reading from",
    "kept connecting to",
    "had sent no request of the affected kind",
    "it asked for the slot map at",
    "it asked a Sentinel at",
    "it looked up",
    "it kept its connection",
    "it had fetched the slot map again",
    "could not connect to the shard of",
    "No shard served any request",
    "sent ASKING after MULTI",
    "but the client sent the command to",
    "the new connection had sent no SELECT",
    "used a new connection that had not",
    "on a connection without READONLY",
    "again after a failure or a delay",
    "The servers only redirected",
    "Without the fault, it keeps sending",
    "Without a fault, it goes on working",
    "The servers lost writes of the program first",
    "The client only waited out the fault",
    "The client may be stuck",
    "A worker popped a job",
    "The node only stalled",
    "far more than its work needs",
    "The consumer never resumed",
    "but no node had executed it",
    "Give the client the password",
    "Make each request unique",
    "Correct the program's TLS settings",
];

#[track_caller]
fn assert_infers_only(text: &str, expected: &[&str]) {
    for sentence in expected {
        assert!(INFERENCES.contains(sentence), "{sentence}");
    }
    for sentence in INFERENCES {
        let is_expected = expected.contains(&sentence);
        assert_eq!(text.contains(sentence), is_expected, "{sentence}: {text}");
    }
}

#[test]
fn a_mistake_gets_only_the_sentences_of_its_own_facts() {
    for (options, program, expected) in [
        (
            "--failover planned --seed 12",
            "dns ignores-readonly push plain",
            &["kept writing to", "it kept its connection"][..],
        ),
        (
            "--failover lost-reply",
            "dns resends push plain",
            &["again after a failure or a delay"],
        ),
    ] {
        let text = explanation(options, &format!("client.py {program} 0.5 0 1 3"));
        assert_infers_only(&text, expected);
    }
}

#[test]
fn a_failed_handshake_is_quoted_and_not_retold() {
    let text = explanation(
        "--failover closed-connection --set requirepass=a-long-password",
        "client.py dns auth-once set plain 0.5 0 1 3",
    );
    assert_in_order(&text, &["FAILED", "-NOAUTH"]);
    assert_infers_only(&text, &["had sent no request of the affected kind"]);
}

#[test]
fn a_client_that_has_given_up_is_not_said_to_keep_trying() {
    let text = explanation(
        "--failover crash",
        "client.py dns gives-up set plain 0.3 0 1 3",
    );
    assert_infers_only(&text, &["had sent no request of the affected kind"]);
}

#[test]
fn a_transaction_of_reads_is_no_write() {
    let program = "client.py dns caches-address get transaction 0.5 0 1 3";
    let text = explanation("--failover crash", program);

    assert_in_order(&text, &["no read was served", "Reads of app never"]);
    assert_infers_only(&text, &["kept connecting to", "it looked up"]);
}

#[test]
fn work_that_was_served_again_has_recovered() {
    let text = explanation("--failover crash", "quitter.py rests");

    assert_in_order(&text, &["Longest outage: 30", "sends no SET k after 32"]);
    assert!(!text.contains("never recovered"), "{text}");
}

#[test]
#[ignore = "large: tests a cluster twice"]
fn other_shards_are_named_only_if_they_have_stopped_too() {
    let options = "--mode cluster --failover crash";
    let text = explanation(options, "quitter.py stops");
    assert_in_order(&text, &["No shard served any request of app after 1.5"]);

    let program = "client.py cluster never-refreshes set plain 0.5 0 2 3";
    let text = explanation(options, program);
    assert_infers_only(
        &text,
        &["kept connecting to", "it asked for the slot map at"],
    );
}

#[test]
fn a_shard_that_is_never_dialled_again_fails_a_program_that_keeps_complaining() {
    let lab = lab();
    let scenario = json!({
        "name": "s", "cluster": {}, "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}],
        "clients": [{"name": "app"}],
        "phases": {"faults_until": "4s", "load_until": "16s"},
        "timeline": [{"at": "1s", "do": {"crash": {"node": "a", "restart_after": "2s"}}}],
    });
    lab.write("s.json", &scenario.to_string());
    let findings = |program| {
        let mut run = report(
            &lab,
            &format!("run s.json -- python3 -S quitter.py {program}"),
        );
        run["findings"].take()
    };

    let stuck = &findings("abandons")[0];
    assert_eq!(stuck["check"], "stuck-client", "{stuck}");
    assert_eq!(stuck["owner"], "client");
    assert_in_order(
        stuck["why"].as_str().unwrap(),
        &["could not connect to the shard of `a`", "never dialled"],
    );

    // A library may dial a node that the program does not need.
    let silent = findings("probes");
    assert_eq!(silent[0]["check"], "not-judged", "{silent}");
}

#[test]
#[ignore = "large: tests ten generated programs"]
fn reports_agree_with_the_bytes_of_generated_programs() {
    let summary = ground_truth("mistakes.py", "0,1,8,12,14,16", None);
    assert_in_order(&summary, &["10 of 10 programs agree"]);
}
