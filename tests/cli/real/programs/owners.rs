//! Owners, reported calls, and runs that tested nothing.

use serde_json::{Value, json};

use super::{BUILTIN_SLEEP, assert_in_order, lab_with, output, report};
use crate::sampling::each_in_ci;
use crate::support::program::{Lab, SLOW};

/// Writes 20 times on new connections, reports each call, and prints its own count of failures.
const CALLER: &str = r#"
say() { { echo "$1" >&3 && read -r <&3; } 3<>"/dev/tcp/$REBOUND_HOST/$REBOUND_PORT"; }
for n in {1..20}; do
    echo "{\"call\": $n, \"kind\": \"write\", \"key\": \"k\"}" >> "$REBOUND_CALLS"
    if say "SET k $n" 2>/dev/null; then end='"ok": true'; else end='"error": "refused"'; ((++failed)); echo "write $n was refused"; fi
    echo "{\"call\": $n, $end}" >> "$REBOUND_CALLS"
    sleep 0.09
done
echo "$failed""#;

fn write_app(lab: &Lab, script: &str) {
    lab.write("app.sh", &format!("{BUILTIN_SLEEP}{script}"));
}

fn owners(run: &Value, check: &str) -> Vec<String> {
    let findings = run["findings"].as_array().unwrap().iter();
    let mut owners = Vec::from_iter(
        findings
            .filter(|finding| finding["check"] == check)
            .map(|finding| finding["owner"].as_str().unwrap().to_owned()),
    );
    owners.dedup();
    owners
}

#[test]
fn only_the_selected_owners_decide_the_exit_code() {
    let lab =
        lab_with(json!([{"at": "1s", "do": {"crash": {"node": "a", "restart_after": "300ms"}}}]));
    assert_eq!(
        owners(&report(&lab, "run s.json --no-advice"), "lost-write"),
        ["scenario"]
    );
    let mut expecting: Value = serde_json::from_str(&lab.read("s.json")).unwrap();
    expecting["expect"] = json!([{"verdict": "clean"}]);
    lab.write("scenarios/s.json", &expecting.to_string());
    for command in [
        "run s.json --no-advice",
        "sweep s.json --seeds 0..2 --no-advice",
        "check --seeds-per-scenario 2",
    ] {
        output(&lab, command, 1);
        output(&lab, &format!("{command} --fail-on scenario"), 1);
        output(&lab, &format!("{command} --fail-on client,servers"), 0);
    }
    assert_in_order(
        &output(&lab, "run s.json --no-advice --fail-on client", 0),
        &["lost-write"],
    );
    assert_in_order(
        &output(&lab, "run s.json --fail-on clients", 2),
        &["possible values", "client"],
    );

    let bouncing = report(&Lab::new(), &format!("run {SLOW} --no-advice"));
    assert_eq!(owners(&bouncing, "bounce"), ["servers"]);
}

#[test]
fn failed_calls_are_the_programs_own_count_or_unknown() {
    let lab = lab_with(json!([{"at": "500ms", "do": {"refuse": {"node": "a", "lasts": "500ms"}}}]));
    write_app(&lab, CALLER);
    let run = report(&lab, "run s.json -- bash app.sh");
    let printed = run["programs"][0]["executions"][0]["output_tail"]
        .as_array()
        .unwrap();
    let failed: u64 = printed.last().unwrap().as_str().unwrap().parse().unwrap();
    assert_eq!(
        run["calls"],
        json!({"started": 20, "failed": failed, "unfinished": 0})
    );
    assert_eq!(owners(&run, "error-surfaced"), ["scenario"]);

    write_app(&lab, &CALLER.replace("$REBOUND_CALLS", "/dev/null"));
    assert_eq!(
        report(&lab, "run s.json -- bash app.sh")["calls"],
        Value::Null
    );
    let text = output(&lab, "run s.json -- bash app.sh", 0);
    assert_in_order(&text, &["failed calls: unknown"]);
    assert_in_order(&text, &[&format!("{failed} times"), "was refused"]);
}

#[test]
fn calls_are_counted_after_their_file_is_truncated_removed_or_rotated() {
    let lab = lab_with(json!([]));
    // The descriptor stays open between two changes, and the padding makes one write exceed a page.
    let script = r#"
call() { printf '{"call": 1,%5000s"kind": "read"}\n{"call": 1, "ok": true}\n' '' >&4; sleep 0.01; }
for change in : ': >' rm 'mv -t .'; do
    eval "$change $REBOUND_CALLS"
    exec 4>>$REBOUND_CALLS
    call; call
done"#;
    write_app(&lab, script);

    assert_eq!(
        report(&lab, "run s.json --no-advice -- bash app.sh")["calls"],
        json!({"started": 8, "failed": 0, "unfinished": 0})
    );
}

#[test]
fn a_bad_line_of_calls_is_quoted_with_its_number() {
    let lab = lab_with(json!([]));
    let cases = [
        ("done", "expected value"),
        (r#"{"call": 2, "ok": true}"#, "no call with this ID"),
        (r#"{"call": 1, "kind": "read"}"#, "still open"),
        (r#"{"call": 1, "ok": false}"#, "exactly one of"),
    ];
    for (line, problem) in each_in_ci(2, cases) {
        lab.write(
            "calls",
            &format!("{{\"call\": 1, \"kind\": \"read\"}}\n{line}\n"),
        );
        let text = output(&lab, "run s.json -- sh -c 'cat calls >> $REBOUND_CALLS'", 2);
        assert_in_order(&text, &["line 2", line, problem]);
    }
}

#[test]
fn a_cut_that_meets_nothing_has_no_effect_and_a_partition_cuts_both_ways() {
    // Only the replica dials, so no connection leads from `a` to `b`.
    let cut =
        lab_with(json!([{"at": "1s", "do": {"cut": {"from": "a", "to": "b", "lasts": "500ms"}}}]));
    assert_eq!(
        report(&cut, "run s.json")["steps"][0]["outcome"],
        "no-effect"
    );
    assert_in_order(&output(&cut, "run s.json", 3), &["partition"]);
    let split = |groups| {
        lab_with(json!([
            {"at": "1s", "do": {"partition": {"groups": groups, "lasts": "500ms"}}},
            {"at": "1400ms", "do": {"host_down": {"node": "a"}}},
            {"at": "1400ms", "do": {"command": {"node": "b", "run": ["REPLICAOF NO ONE"]}}},
        ]))
    };
    for groups in [json!(["a", "b"]), json!([["b"], ["a", "app"]])] {
        let run = report(&split(groups), "run s.json");
        assert_eq!(run["steps"][0]["outcome"], "applied");
        assert!(run["writes"]["lost"].as_u64() > Some(5), "{run}");
    }
    for groups in [json!(["a"]), json!(["a", ["a", "b"]])] {
        assert_in_order(
            &output(&split(groups), "run s.json", 2),
            &["partition.groups"],
        );
    }
}

#[test]
fn a_program_that_avoids_the_affected_shard_has_tested_nothing() {
    let lab = Lab::empty();
    // The key `b` belongs to the first shard.
    write_app(&lab, &CALLER.replace("SET k", "SET b"));
    for (node, is_untouched) in [("c", true), ("a", false)] {
        let scenario = json!({
            "name": "s", "cluster": {}, "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}],
            "clients": [{"name": "app", "start": "a"}],
            "timeline": [{"at": "1s", "do": {"pause": {"node": node, "lasts": "200ms"}}}],
        });
        lab.write("s.json", &scenario.to_string());
        let text = output(
            &lab,
            "run s.json -- bash app.sh",
            if is_untouched { 3 } else { 0 },
        );
        assert_eq!(text.contains("tested nothing"), is_untouched, "{text}");
    }
}

#[test]
fn reported_calls_tell_a_resend_from_the_next_identical_command() {
    let lost_reply = json!({"when": {"request": "INCR", "stage": "before-reply"}, "not_before": "1s", "do": {"reset": {"from": "app", "to": "a"}}});
    let lab = lab_with(json!([lost_reply]));
    for (call, duplicates) in [("say 'INCR k'", 0), ("say 'INCR k' || say 'INCR k'", 1)] {
        write_app(&lab, &CALLER.replace("say \"SET k $n\"", call));
        let run = report(&lab, "run s.json -- bash app.sh");
        assert_eq!(
            owners(&run, "duplicate-write"),
            vec!["client"; duplicates],
            "{run}"
        );
        assert!(owners(&run, "not-judged").is_empty(), "{run}");
    }
}
