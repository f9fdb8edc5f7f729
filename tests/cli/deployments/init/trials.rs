//! The figures of drills come from the user's clients, and the drills run as a batch.

use serde_json::Value;

use super::{LIGHT_LOAD, lab};

fn figures(arguments: &str) -> (i32, Value) {
    let line = format!("drill --no-advice --seeds 1 {arguments}");
    let (code, mut report) = lab().json(&Vec::from_iter(line.split(' ')));
    (code, report["drills"][0]["figures"]["measured"].take())
}

#[test]
fn a_probe_hides_no_outage() {
    let (code, found) =
        figures("observed-pair.txt role-check.cfg --drill planned-failover --max-outage 5s");
    assert_eq!(
        (code, found["write_outage"].as_str()),
        (1, Some("never-ends"))
    );
}

#[test]
fn a_probe_adds_to_no_loss() {
    let (code, found) = figures("observed-pair.txt --drill planned-failover --max-lost-writes 200");
    assert_eq!((code, found["lost_writes"].as_u64()), (0, Some(172)));
}

#[test]
fn a_wait_for_a_read_is_no_think_time() {
    let (_, found) = figures("--client valkey-go --clients 1 --drill zone-loss --max-outage 1m");
    for outage in ["write_outage", "read_outage"] {
        assert_eq!(found[outage], "until-restarted", "{found}");
    }
}

#[test]
fn think_time_is_no_outage() {
    let (code, found) = figures(
        "--mode cluster --clients 20 --set pace.closed.think=3s --drill planned-failover --max-outage 2s",
    );
    assert_eq!(code, 0, "{found}");
}

#[test]
fn a_batch_resumes_with_any_number_of_jobs_and_writes_the_ci_formats() {
    let lab = lab();
    let drill = |more| {
        lab.shell(&format!("rebound drill --mode standalone --replicas 0 {LIGHT_LOAD} --no-variations --no-advice --seeds 1 --resume state.json {more}"))
    };
    let first = drill("--max-outage 30s -j 2 --junit j.xml --summary s.md");
    assert_eq!(first.code, 1, "{}", first.stderr);
    assert!(
        first.stdout.matches("over the limit").count() == 2,
        "{}",
        first.stdout
    );
    let cases = junit_parser::from_reader(lab.read("j.xml").as_bytes()).unwrap();
    assert_eq!((cases.tests, cases.failures), (12, 3));
    assert!(lab.read("s.md").contains("until repaired"));
    assert_eq!(drill("--max-outage 30s -j 1").stdout, first.stdout);
    for (other, input) in [
        ("--max-outage 1s", "limits"),
        ("--max-outage 30s --set hz=20", "deployment"),
    ] {
        let refused = drill(other);
        assert!(
            refused.code == 2 && refused.stderr.contains(input),
            "{}",
            refused.stderr
        );
    }
}

#[test]
fn a_ci_format_repeats_no_password() {
    let lab = lab();
    let ended = lab.shell("rebound drill app:hunter22@db:6379 --junit j.xml --annotations");
    let text = ended.stderr + &lab.read("j.xml");
    assert!(ended.code == 2 && !text.contains("hunter22"), "{text}");
}

#[test]
fn the_load_outlasts_the_timeout_of_the_clients() {
    let (code, report) = super::table(
        &super::lab(),
        "nodes --client lettuce --clients 1 --drill crash --max-outage 70s --seeds 1 \
         --no-advice",
    );

    let figures = &report["drills"][0]["figures"]["measured"];
    assert_eq!(code, 0, "{figures}");
    assert!(
        figures["outage_ns"].as_u64() >= Some(60_000_000_000),
        "{figures}"
    );
}
