//! The way from a failure of `rebound test` to exit code 0, and the seeds that keep it there.

use std::sync::LazyLock;

use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_128;

use super::{assert_in_order, output, report};
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --duration 5s --max-time 0";
const APP: &str = "-- python3 -S main.py";

/// Writes to `localhost`, with the faults that `style.py` lists. It imports `_socket`, because
/// `socket` is slow to load.
const WRITER: &str = "\
import _socket, os, time, wire
from style import STYLE
wire.TIMEOUT = None if 'hangs' in STYLE else 1
end, db, failed_at = time.monotonic() + float(os.environ['REBOUND_SECONDS']), None, 0
old = _socket.gethostbyname('db') if 'caches' in STYLE else None
if 'prepares' in STYLE: wire.Connection(('db', 6379)).call('SET', 'key', 0)
while time.monotonic() < end:
    try:
        if not db:
            host = (old if time.monotonic() < failed_at + 30 else 'db') if old else 'localhost'
            db = wire.Connection((host, 6379))
            if 'password' in STYLE: assert db.call('AUTH', 'open-sesame') == 'OK'
            db.call('CLIENT', 'SETINFO', 'LIB-NAME', 'valkey-py(shop)')
        if 'pops' in STYLE: db.call('RPUSH', 'jobs', time.monotonic()); db.call('LPOP', 'jobs')
        db.call('SET', 'other' if 'renamed' in STYLE else 'key', time.monotonic())
    except OSError:
        import handler
        if 'fragile' in STYLE: raise
        if 'lazy' in STYLE: time.sleep(4)
        db, failed_at = None, failed_at or time.monotonic()
    time.sleep(0.5)
print('finished')
";

/// The JSON results of a crash that ends the program.
static FRAGILE_CRASH: LazyLock<String> = LazyLock::new(|| {
    report(&lab("fragile"), &format!("{TEST} --failover crash {APP}")).to_string()
});

fn lab(style: &str) -> Lab {
    let lab = Lab::empty();
    lab.write("main.py", WRITER);
    lab.write("handler.py", "");
    lab.write("wire.py", include_str!("../../../ground_truth/wire.py"));
    restyle(&lab, style);
    lab
}

fn restyle(lab: &Lab, style: &str) {
    lab.write("style.py", &format!("STYLE = '{style}'"));
}

fn assert_test(lab: &Lab, options: &str, code: i32, expected: &[&str]) {
    assert_in_order(
        &output(lab, &format!("{TEST} {options} {APP}"), code),
        expected,
    );
}

#[test]
fn a_failure_has_its_phases_a_tested_setting_and_can_be_accepted() {
    let lab = lab("hangs");
    let accepted = "--failover silent-host --accept silent-host:no-recovery";
    assert_test(
        &lab,
        "--failover silent-host --verbose",
        1,
        &[
            "phase",
            "had not recovered after",
            "\"socket_timeout\": READ_TIMEOUT_SECONDS",
        ],
    );
    assert_test(
        &lab,
        "--failover silent-host --accept silent-host",
        0,
        &["1 accepted", "accepted: stuck-client"],
    );
    assert_test(
        &lab,
        &format!("{accepted} --max-outage 9s"),
        0,
        &["1 accepted"],
    );
    assert_test(&lab, "--accept crash:stuck-clint", 2, &["stuck-client"]);
    restyle(&lab, "");
    assert_test(&lab, accepted, 0, &["no longer occurs"]);
}

#[test]
fn a_client_is_followed_until_its_cache_expires() {
    let result = report(&lab("caches"), &format!("{TEST} --failover crash {APP}"));
    let row = &result["programs"][0]["failovers"][0];
    let seconds = |nanos: &Value| nanos.as_u64().unwrap() / 1_000_000_000;
    assert_eq!(
        (&row["result"], seconds(&row["worst"]["write_outage"]["ns"])),
        (&json!("failed"), 30)
    );
    assert!(seconds(&row["worst"]["client_outage_ns"]) > 20, "{row}");
}

#[test]
fn only_a_new_failure_fails_a_test_with_a_baseline() {
    let lab = lab("fragile");
    lab.write("old.json", &FRAGILE_CRASH);
    let known = "--since old.json --failover";
    assert_test(
        &lab,
        &format!("{known} crash --junit out.xml"),
        0,
        &[
            "1 failover: 1 known from the baseline",
            "ongoing: program-failed",
        ],
    );
    assert!(!lab.read("out.xml").contains("<failure"));
    assert_test(
        &lab,
        &format!("{known} restart"),
        1,
        &["new: program-failed"],
    );
    assert_test(
        &lab,
        &format!("{known} crash --mode cluster"),
        2,
        &["old.json", "cluster"],
    );
}

#[test]
fn the_progress_calls_no_accepted_failure_failed() {
    let options = "--failover crash,restart --accept crash,restart --jobs 1";
    let text = output(&lab("fragile"), &format!("{TEST} {options} {APP}"), 0);
    assert!(!text.contains("FAILED"), "{text}");
}

#[test]
fn a_known_exit_hides_neither_another_error_nor_its_outage() {
    let lab = lab("fragile");
    assert_test(
        &lab,
        "--failover crash --accept crash:program-failed --max-outage 1s",
        3,
        &["the limit may be exceeded"],
    );
    lab.write("old.json", &FRAGILE_CRASH);
    lab.write("handler.py", "raise SystemExit('money is missing')");
    assert_test(
        &lab,
        "--failover crash --since old.json",
        1,
        &["new: program-failed"],
    );
}

#[test]
fn a_pass_names_its_unjudged_pops_and_shows_its_output() {
    assert_test(
        &lab("pops"),
        "--failover restart -v",
        0,
        &["LPOP jobs", "Only an assertion", "| finished"],
    );
}

#[test]
#[ignore = "large: keeps a failure, and checks it with three changed programs"]
fn a_kept_failure_follows_the_program_and_its_limits() {
    let lab = lab("fragile");
    let result = report(
        &lab,
        &format!("{TEST} --failover crash --max-outage 4s {APP}"),
    );
    let keep = result["programs"][0]["failovers"][0]["failures"][0]["keep"]
        .as_str()
        .unwrap();
    restyle(&lab, "renamed");
    assert_in_order(
        &output(&lab, &keep["rebound ".len()..], 0),
        &["ok at the present requests"],
    );
    for (style, code, found) in [
        ("", 0, "1 passed"),
        ("prepares renamed fragile", 1, "FAILED (program-failed)"),
        ("caches", 1, "--max-outage"),
    ] {
        restyle(&lab, style);
        assert_in_order(&output(&lab, &format!("check {APP}"), code), &[found]);
    }
}

#[test]
#[ignore = "large: keeps a failover, and confirms a growth on further seeds"]
fn a_kept_failover_fails_when_its_outage_grows() {
    let lab = lab("fragile");
    let result = report(&lab, &format!("{TEST} --failover closed-connection {APP}"));
    let keep = &result["programs"][0]["failovers"][0]["failures"][0]["keep"];
    restyle(&lab, "");
    output(&lab, &keep.as_str().unwrap()["rebound ".len()..], 0);
    output(&lab, &format!("check {APP}"), 0);

    restyle(&lab, "lazy");
    assert_in_order(
        &output(&lab, &format!("check {APP}"), 1),
        &["The longest outage rose from", "Further runs confirm that."],
    );
}

#[test]
fn a_run_whose_fault_never_fires_is_neither_kept_nor_passed() {
    let lab = lab("");
    let step = json!({"when": {"request": "BLPOP"}, "do": {"crash": {"node": "a"}}});
    let scenario = json!({"name": "s", "version": "9.1", "nodes": [{"name": "a"}], "clients": [{"name": "app"}], "timeline": [step]});
    lab.write("s.json", &scenario.to_string());
    let refusal = output(
        &lab,
        &format!("check --scenarios . s.json --keep --seed 1 {APP}"),
        3,
    );
    assert_in_order(&refusal, &["did not take effect"]);
    assert_ne!(lab.shell("test -e regressions.json").code, 0);
    let entry = json!({"scenario": "s.json", "behaviour": "9.1", "programs": ["clients"], "seed": "1", "verdict": "inconclusive", "findings": [], "trace_hash": "", "note": ""});
    lab.write(
        "regressions.json",
        &json!({"schema": "rebound.regressions/1", "regressions": [entry]}).to_string(),
    );
    assert_in_order(
        &output(&lab, &format!("check . {APP}"), 3),
        &["untested", "0 passed"],
    );
}

#[test]
fn a_resumed_test_notices_a_changed_module() {
    let (lab, options) = (lab(""), "--failover crash --resume state.json");
    assert_test(&lab, options, 0, &[": ok"]);
    assert_test(
        &lab,
        options,
        0,
        &["reused from the checkpoint: 2 of crash"],
    );
    restyle(&lab, "edited");
    assert_test(&lab, options, 0, &["style.py has changed"]);
    lab.write("handler.py", "raise SystemExit(1)");
    assert_test(&lab, options, 1, &["handler.py has changed"]);
}

/// Rewrites a checkpoint as releases up to `c058098` wrote it, without the judge's version.
fn remove_judge_version(lab: &Lab, file: &str) {
    let mut stored: Value = serde_json::from_str(&lab.read(file)).expect("JSON");
    let fields = stored["content"].as_object_mut().expect("an object");
    fields.remove("judge").expect("the judge's version");

    let [schema, origin, content] = ["schema", "origin", "content"].map(|field| &stored[field]);
    let checksum = xxh3_128(format!("{origin}{content}").as_bytes());
    let text = format!(
        r#"{{"schema":{schema},"origin":{origin},"checksum":"{checksum:032x}","content":{content}}}"#
    );
    lab.write(file, &text);
}

#[test]
fn the_rows_of_another_release_are_neither_resumed_nor_merged_with_ours() {
    let lab = lab("");
    let run_shard = |number: u8| {
        let test = "test --version 9.1 --duration 5s --max-time 1h --failover crash";
        let shard = format!("--shard {number}/2 --resume {number}.json");
        output(&lab, &format!("{test} {shard} {APP}"), 0)
    };
    run_shard(1);
    run_shard(2);
    remove_judge_version(&lab, "1.json");

    let refusal = output(&lab, "merge 1.json 2.json", 2);
    assert_in_order(&refusal, &["different releases judged the shards"]);

    assert_in_order(&run_shard(1), &["another release judged them"]);
    assert_in_order(&run_shard(1), &["reused from the checkpoint"]);
}

#[test]
fn localhost_is_refused_where_it_cannot_follow_a_failover() {
    assert_test(&lab(""), "--mode sentinel", 2, &["--mode dns", "--map"]);
}

#[test]
fn a_password_reaches_the_servers_and_no_output() {
    let lab = lab("password fragile");
    let options = |password| format!("--failover crash --set requirepass={password}");
    let result = report(&lab, &format!("{TEST} {} {APP}", options("open-sesame"))).to_string();
    assert!(
        result.contains("--env REBOUND_PASSWORD") && !result.contains("open-sesame"),
        "{result}"
    );
    assert_test(&lab, &options("another-one"), 2, &["rejected its password"]);
}

#[test]
fn a_program_without_the_password_is_told_to_authenticate() {
    let lab = Lab::empty();
    lab.write(
        "job.sh",
        "exec 3<>/dev/tcp/$REBOUND_HOST/6379; echo INCR a >&3; read -r <&3; exit 1",
    );
    let command = "test --version 9.1 --set requirepass=swordfish -- bash job.sh";
    assert_in_order(&output(&lab, command, 2), &["authenticates"]);
}
