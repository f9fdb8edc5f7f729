//! The results of `rebound test`, and their agreement with `rebound drill` and with a referee.

use proptest::prelude::*;
use serde_json::{Value, json};

use super::{assert_in_order, output, report};
use crate::all_parts::snapshots::assert_snapshot;
use crate::sampling::{each_in_ci, few_or_more};
use crate::support::equivalence::EquivalentRewrite;
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --duration 5s --max-time 0";

/// Counts upwards. Its arguments turn its timeout off, or make it stop after an error or a loss.
const COUNTER: &str = "\
import sys, time, wire
if 'hangs' in sys.argv: wire.TIMEOUT = None
env, db, last, failed = wire.os.environ, None, 0, False
seed = wire.parse_address((env.get('REBOUND_SENTINELS') or env['REBOUND_NODES']).split(',')[-1])
end = time.monotonic() + float(env['REBOUND_SECONDS'])
while time.monotonic() < end:
    try:
        db = db or wire.Connection(wire.ask_for_primary(seed, 0))
        last, before = int(db.call('RPUSH', '{b}n', time.monotonic())), last
        if 'pool' in sys.argv: [db.call('SET', f'part:{n}', last) for n in range(2 - failed)]
        if 'asserts' in sys.argv and last <= before: sys.exit('the list shrank')
    except OSError:
        if 'fragile' in sys.argv: raise
        db, failed = None, True
    time.sleep(0.4)
    if failed and db and 'idles' in sys.argv: time.sleep(max(0, end - time.monotonic()))
sys.exit(failed and 'exits' in sys.argv)
";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("app.py", COUNTER);
    lab.write("wire.py", include_str!("../../../ground_truth/wire.py"));
    lab
}

fn sentinel_drill(down_after: &str) -> Value {
    json!({
        "name": "s", "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "sentinel": {"down_after": down_after}, "clients": [{"name": "app"}],
        "timeline": [{"at": "3s", "do": {"crash": {"node": "a"}}}],
    })
}

fn row(scenario: &Value, failover: &str) -> Value {
    let lab = lab();
    lab.write("s.json", &scenario.to_string());
    let mut result = report(
        &lab,
        &format!("{TEST} s.json --failover {failover} -- python3 -S app.py"),
    );
    result["programs"][0]["failovers"][0].take()
}

#[test]
fn a_row_has_the_harm_of_its_saved_run() {
    let lab = lab();
    let program = "-- python3 -S app.py";
    let tested = report(
        &lab,
        &format!("{TEST} --mode sentinel --failover lagging-replica {program}"),
    );
    let row = &tested["programs"][0]["failovers"][0];
    lab.write("saved.json", &row["scenario"].to_string());
    let run = report(
        &lab,
        &format!("run saved.json --seed 1 --version 9.1 --no-advice {program}"),
    );

    assert_eq!(row["harm"]["worst"], "lost-data");
    assert_eq!(row["harm"], run["harm"]);
}

#[test]
fn a_client_that_waits_for_the_end_of_a_freeze_fails() {
    let command =
        format!("{TEST} --mode cluster --failover frozen-primary -- python3 -S app.py hangs");
    assert_in_order(
        &output(&lab(), &command, 1),
        &[
            "until the fault ends",
            "FAILED: stuck-client",
            "a primary was available",
        ],
    );
}

#[test]
fn a_loss_excuses_only_a_failure_that_it_can_have_caused() {
    let cases = [
        ("", "asserts", 0, "the program fails: the list shrank"),
        (
            "--max-lost-writes 0",
            "asserts",
            1,
            "FAILED: --max-lost-writes",
        ),
        ("", "fragile", 1, "FAILED: program-failed"),
    ];
    for (limit, style, code, result) in each_in_ci(3, cases) {
        let command = format!(
            "{TEST} --mode sentinel --failover lagging-replica {limit} -- python3 -S app.py {style}"
        );
        assert_in_order(&output(&lab(), &command, code), &["1 failover: 1", result]);
    }
}

#[test]
fn a_fault_outlasts_the_timeouts_of_the_quorum() {
    let mut drill = sentinel_drill("2s");
    drill["sentinel"]["instances"] = json!([{}, {"down_after": "15s"}, {"down_after": "15s"}]);
    let row = row(&drill, "partition");
    let outage = row["worst"]["write_outage"]["ns"].as_f64().unwrap() / 1e9;
    assert!((15.0..19.0).contains(&outage), "{row}");
    assert_eq!(row["result"], "harm");
}

#[test]
fn a_failover_that_promotes_nobody_is_not_tested() {
    let mut drill = sentinel_drill("2s");
    drill["config"] = json!({"replica-priority": 0});
    assert_eq!(row(&drill, "split-brain")["result"], "not-tested");
}

#[test]
fn a_drill_runs_its_own_fault_beside_that_of_the_same_name() {
    let lab = lab();
    output(
        &lab,
        "init --mode sentinel --set down-after-milliseconds=2000 --drill split-brain --no-variations -o d.json",
        0,
    );
    let command = format!(
        "{TEST} d.json --failover partition,drill --max-lost-writes 0 -v -- python3 -S app.py"
    );
    assert_in_order(
        &output(&lab, &command, 1),
        &[
            "ok drill",
            "FAILED",
            "including its clients",
            "everything but its clients",
        ],
    );
}

#[test]
fn work_must_resume_and_go_on_until_the_load_ends() {
    let cases = [
        ("", 0, ": ok"),
        ("pool", 1, "sends no SET part:1 after"),
        ("pool exits", 1, "sends no SET part:1 after"),
        ("idles", 1, "sends no RPUSH {b}n after"),
    ];
    for (style, code, result) in each_in_ci(3, cases) {
        let command = format!(
            "test --version 9.1 --duration 30s --max-time 0 --mode sentinel --failover crash -- python3 -S app.py {style}"
        );
        assert_in_order(&output(&lab(), &command, code), &[result]);
    }
}

#[test]
fn a_longer_outage_does_not_hide_one_that_ends_with_its_fault() {
    let mut drill = sentinel_drill("1s");
    drill["nodes"] = json!([{"name": "a"}]);
    drill["timeline"] = json!([
        {"at": "3s", "do": {"command": {"node": "a", "run": ["CLIENT PAUSE 9000 WRITE"]}}},
        {"at": "15s", "do": {"pause": {"node": "a", "lasts": "6s"}}},
    ]);
    drill["phases"] = json!({"faults_until": "21s"});
    assert_eq!(
        row(&drill, "drill")["worst"]["write_outage"],
        "until-healed"
    );
}

#[test]
fn a_subscriber_at_a_dead_host_is_not_ok() {
    let lab = lab();
    lab.write("app.sh", "exec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT; echo SUBSCRIBE c >&3; read <&3; sleep $REBOUND_SECONDS");
    let command = format!("{TEST} --failover silent-host -- bash app.sh");
    assert_in_order(
        &output(&lab, &command, 3),
        &["subscribed at a host that is down"],
    );
}

#[test]
fn a_timeline_that_disturbs_nothing_is_not_tested() {
    let mut drill = sentinel_drill("2s");
    drill["timeline"][0]["do"] = json!({"command": {"node": "a", "run": ["PING"]}});
    assert_eq!(row(&drill, "drill")["result"], "not-tested");
}

#[test]
fn snapshot() {
    let command = format!(
        "rebound {TEST} --mode sentinel --failover planned,crash,lagging-replica -- python3 -S app.py asserts"
    );
    // The figures depend slightly on the interpreter.
    let text = lab().shell(&format!(
        "{command} | sed -E 's/[0-9]+[.][0-9]+s/N.Ns/g; s/[0-9]{{2,}}/N/g'"
    ));
    assert_snapshot("test", &text.stdout);
}

#[test]
fn the_tables_agree_with_the_referee() {
    let root = env!("CARGO_MANIFEST_DIR");
    let rebound = crate::support::program::binary();
    let cases = few_or_more("0..1", "0..4");
    let ended = Lab::empty().shell(&format!(
        "python3 -B '{root}/tests/ground_truth/referee.py' '{rebound}' --cases {cases}"
    ));
    assert_eq!(ended.code, 0, "{}{}", ended.stdout, ended.stderr);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(few_or_more(1, 2)))]

    #[test]
    fn rewrites_keep_the_result_of_a_trial(
        rewrites in prop::collection::vec(EquivalentRewrite::any(), 1..5),
        (failover, result) in prop::sample::select(&[("partition", "ok"), ("drill", "ok"), ("lagging-replica", "harm")][..]),
    ) {
        let drill = rewrites.iter().fold(sentinel_drill("2s"), |it, rewrite| rewrite.apply(it));
        let row = row(&drill, failover);
        prop_assert_eq!(&row["result"], result, "{}", row);
    }
}
