//! The harms that keep `rebound test` from exiting with 0, and the changes that do not.

use serde_json::Value;

use super::{assert_in_order, output, report};
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --duration 5s --max-time 0";
const APP: &str = "-- python3 -S -B planted.py";
const SINCE: &str = "--since old.json --exit-zero-on-findings";
const LOST_REPLY: &str = "--failover lost-reply";

fn lab(habits: &str) -> Lab {
    let lab = Lab::empty();
    lab.write("planted.py", include_str!("../../../gates/planted.py"));
    lab.write("wire.py", include_str!("../../../ground_truth/wire.py"));
    lab.write("habits.txt", habits);
    lab
}

#[track_caller]
fn test(lab: &Lab, options: &str, code: i32) -> String {
    output(lab, &format!("{TEST} {options} {APP}"), code)
}

fn record(lab: &Lab, options: &str) -> Value {
    let baseline = report(lab, &format!("{TEST} {options} {APP}"));
    lab.write("old.json", &baseline.to_string());
    baseline
}

#[test]
fn a_bounce_after_a_late_asking_fails_its_program_and_is_not_explained_once_accepted() {
    let options = "--mode cluster --failover slot-migration";
    test(&lab("role=reader asking=before"), options, 0);

    let lab = lab("role=reader asking=late");
    let text = test(&lab, options, 1);
    assert_in_order(&text, &["FAILED: bounce", "ASKING after MULTI"]);
    assert_eq!(text.matches("ASKING after MULTI").count(), 1, "{text}");

    let accepted = test(&lab, &format!("{options} --accept slot-migration"), 0);
    assert_in_order(&accepted, &["accepted: bounce"]);
    assert!(!accepted.contains("ASKING after MULTI"), "{accepted}");
}

#[test]
fn a_dropped_job_fails_unless_it_is_accepted() {
    let lab = lab("role=popper drops=1");
    let text = test(&lab, "--failover crash", 1);
    assert_in_order(&text, &["FAILED: dropped-job"]);
    assert!(!text.contains("Not judged: a job"), "{text}");

    // The crash before the reply to a pop loses a job too.
    let accepted = "--accept crash:dropped-job,lost-message:jobs";
    test(&lab, &format!("--failover crash {accepted}"), 0);
}

#[test]
fn errors_that_outlast_the_outage_are_doubtful_unless_they_have_a_limit() {
    let lab = lab("role=writer sulks=1");
    let text = test(&lab, "--failover crash --max-outage 1m", 3);
    assert_in_order(&text, &["new-errors", "--accept crash:new-errors"]);

    test(&lab, "--failover crash --max-errors 1000", 0);
}

#[test]
fn a_patient_final_check_gets_minutes_and_is_never_passed_unfinished() {
    test(&lab("role=worker patience=120"), LOST_REPLY, 0);

    let text = test(&lab("role=worker strands=1 patience=30"), LOST_REPLY, 1);
    assert_in_order(&text, &["jobs were lost"]);

    let text = test(&lab("role=worker strands=1 patience=400"), LOST_REPLY, 3);
    assert_in_order(&text, &["unfinished", "Rebound stopped the program"]);
}

#[test]
fn a_final_check_that_is_always_late_is_awaited_too() {
    let text = test(&lab("role=worker strands=1 lingers=20"), LOST_REPLY, 1);
    assert_in_order(&text, &["jobs were lost"]);
}

#[test]
fn a_daemon_is_stopped_as_early_as_in_its_control() {
    let lab = lab("role=writer");
    let endless = lab
        .read("planted.py")
        .replace("END = time", "END = 9999 + time");
    lab.write("planted.py", &endless);

    let row = &record(&lab, "--failover crash")["programs"][0]["failovers"][0];
    assert_eq!(row["result"], "ok", "{row}");
    assert_eq!(row["scenario"]["phases"]["settle_within"], "5s");
}

#[test]
fn a_known_assertion_fails_only_if_its_figures_have_grown() {
    let lab = lab("role=worker strands=1");
    record(&lab, LOST_REPLY);
    let gate = format!("{LOST_REPLY} {SINCE}");

    lab.write(
        "habits.txt",
        "role=worker strands=1 line=700 logs-id=1 pause=0.2",
    );
    assert_in_order(&test(&lab, &gate, 0), &["ongoing: program-failed"]);

    lab.write("habits.txt", "role=worker strands=1 discards=1");
    let parts = [
        "in 6 of 6 seeds",
        "Its assertion went from",
        ": 1 of",
        "regressed: program-failed",
    ];
    assert_in_order(&test(&lab, &gate, 1), &parts);
}

#[test]
#[ignore = "large: keeps a failure, and confirms a growth on further seeds"]
fn a_kept_assertion_fails_when_its_figures_grow_even_under_another_model() {
    let lab = lab("role=worker strands=1");
    let row = &record(&lab, LOST_REPLY)["programs"][0]["failovers"][0];
    let keep = row["failures"][0]["keep"].as_str().unwrap();
    output(&lab, &keep["rebound ".len()..], 0);
    let check = format!("check rebound-test {APP}");
    output(&lab, &check, 0);

    let relabel = r#"sed -i 's/"model": "[0-9]*"/"model": "1"/' rebound-test/regressions.json"#;
    assert_eq!(lab.shell(relabel).code, 0);
    lab.write("habits.txt", "role=worker strands=1 discards=1");
    let text = output(&lab, &check, 1);
    assert_in_order(
        &text,
        &["Its assertion went from", "Further runs confirm that."],
    );
}

#[test]
fn random_ids_are_one_kind_of_request_and_no_new_failure() {
    let lab = lab("role=writer resends=1");
    let baseline = record(&lab, LOST_REPLY);
    assert_eq!(
        baseline["programs"][0]["requests"],
        Value::from(["RPUSH cart:*"])
    );

    lab.write("habits.txt", "role=writer resends=1 logs-id=1 ids=letters");
    let text = test(&lab, &format!("{LOST_REPLY} {SINCE}"), 0);
    assert_in_order(&text, &["ongoing: duplicate-write"]);
}

#[test]
fn a_new_failure_that_further_seeds_lack_is_inconclusive() {
    let lab = lab("role=writer");
    record(&lab, LOST_REPLY);
    let gate = format!("{LOST_REPLY} {SINCE}");

    lab.write("habits.txt", "role=writer resends=1");
    assert_in_order(&test(&lab, &gate, 1), &["in 6 of 6 seeds", "is new"]);

    // The program's random bytes depend on the seed. It resends with those of the first seed only.
    lab.write("habits.txt", "role=writer logs-id=1");
    let row = &report(&lab, &format!("{TEST} {LOST_REPLY} {APP}"))["programs"][0]["failovers"][0];
    let first_line = row["execution"]["output_tail"][0].as_str().unwrap();
    let lucky = format!("if 'instance ' + random_id() == '{first_line}': HABITS['resends'] = '1'");
    let source = lab.read("planted.py");
    lab.write(
        "planted.py",
        &source.replace(r#"print("instance", random_id())"#, &lucky),
    );

    assert_in_order(
        &test(&lab, &gate, 3),
        &["in only 1 of 6 seeds", "may be chance"],
    );
}

#[test]
fn a_baseline_that_cannot_vouch_for_a_row_never_passes_it() {
    let lab = lab("role=writer");
    let mut baseline = record(&lab, "--failover restart");
    test(&lab, &format!("--failover restart {SINCE}"), 0);

    let text = test(&lab, &format!("--failover restart,crash {SINCE}"), 3);
    assert_in_order(&text, &["lacks a failover", "crash", "not compared"]);

    lab.write("other.py", "import planted");
    let other = format!("{TEST} --failover restart {SINCE} -- python3 -S -B other.py");
    assert_in_order(&output(&lab, &other, 3), &["of another program"]);

    baseline["fixed_runs"] = 2.into();
    lab.write("old.json", &baseline.to_string());
    let text = test(&lab, &format!("--failover restart {SINCE}"), 3);
    assert_in_order(&text, &["The baseline is incomplete"]);
}

#[test]
fn a_loss_of_old_data_fails_under_any_limit_and_baseline_unless_it_is_accepted() {
    const FORGETFUL: &str = r#"{
        "name": "s", "nodes": [{"name": "a", "config": {"save": ""}}], "clients": [{"name": "app"}],
        "timeline": [{"at": "8s", "do": {"crash": {"node": "a"}}}, {"at": "9s", "do": {"restart": {"node": "a"}}}],
        "phases": {"faults_until": "10s", "load_until": "20s"}
    }"#;
    let lab = lab("role=writer");
    lab.write("s.json", FORGETFUL);
    let options = "s.json --failover drill --max-lost-writes 1000";
    record(&lab, options);

    let text = test(&lab, &format!("{options} {SINCE}"), 1);
    assert_in_order(&text, &["FAILED: old-data-lost"]);
    test(&lab, &format!("{options} --accept drill:old-data-lost"), 0);
}

/// A publisher, and a subscriber that finds out about a silent host only by its timeouts.
const SUBSCRIBER: &str = "\
import _thread, os, time, wire
SENTINELS = [wire.parse_address(text) for text in os.environ['REBOUND_SENTINELS'].split(',')]
def connect(timeout):
    for sentinel in SENTINELS:
        try:
            return wire.Connection(wire.ask_for_primary(sentinel, 0))
        except OSError:
            time.sleep(timeout)
    raise ConnectionError
def listen():
    while True:
        try:
            link = connect(5)
            link.socket.settimeout(2)
            link.send([('SUBSCRIBE', 'prices')])
            while link.read(): pass
        except OSError:
            link = None
_thread.start_new_thread(listen, ())
end, link = time.monotonic() + float(os.environ['REBOUND_SECONDS']), None
while time.monotonic() < end:
    time.sleep(0.3)
    try:
        link = link or connect(0)
        link.call('PUBLISH', 'prices', time.monotonic())
    except OSError:
        link = None
";

#[test]
fn a_subscriber_is_not_failed_for_the_messages_that_it_misses_while_a_host_is_silent() {
    let lab = lab("");
    lab.write("planted.py", SUBSCRIBER);
    let text = test(
        &lab,
        "--mode sentinel --failover silent-host-and-sentinel",
        0,
    );
    assert_in_order(&text, &["loses", "messages"]);
}
