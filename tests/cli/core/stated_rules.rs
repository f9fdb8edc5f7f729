//! Rules for the hand-over that a scenario states, and the count of the requests that meet it.

use serde_json::{Value, json};

use crate::support::commands::assert_valid;
use crate::support::inputs::assert_refused;
use crate::support::stated_rules::{CIRCLE, pair, rebound, report, run, words};

#[test]
fn the_printed_rule_of_a_version_has_its_trace() {
    let lab = pair(json!({}));
    for (version, base) in [
        ("8.0.0-rc1", "merged"),
        ("merged", "8.0.0-rc1"),
        ("state-check", "8.0.0-rc1"),
        ("7.2.7", "7.2.7"),
        ("9.1+target-holds", "9.1"),
    ] {
        let (_, printed) = lab.json(&["versions", version]);
        let rule = printed["behaviours"][0]["rule"].as_str().expect("a rule");
        let own = run(&lab, &[&format!("version={version}")]);
        let stated = run(&lab, &[&format!("version={base}"), &format!("rule={rule}")]);
        assert_eq!(own["trace_hash"], stated["trace_hash"], "{version}");
    }

    // These reorder the gates, so only the name of the gate in the trace differs.
    for version in ["pause-first", "combined"] {
        let own = run(&lab, &[&format!("version={version}"), "stale-read=yes"]);
        let stated = run(&lab, &["version=8.0.0-rc1", &format!("rule={version}")]);
        for field in ["events", "groups", "hops", "findings_total"] {
            assert_eq!(own[field], stated[field], "{version}: {field}");
        }
    }

    let text = lab.run(&["versions", "combined"]).stdout;
    let rule = "  rule:\n    hand-over reads: serve\n    hand-over writes: hold\n";
    assert!(text.contains(rule), "{text}");
}

#[test]
fn a_rule_applies_only_to_its_cases_and_the_most_specific_one_wins() {
    let rule = json!({"hand-over": "error ERR", "hand-over plain writes": "error TRYAGAIN"});
    let lab = pair(json!({"rules": {"refuse": rule}}));
    let codes = |overrides: &[&str]| {
        let report = run(&lab, overrides);
        assert_valid(&lab, "run", &report);
        let errors = report["errors"].as_object().expect("errors");
        errors.keys().cloned().collect::<Vec<_>>().join(" ")
    };

    assert_eq!(codes(&[]), "");
    assert_eq!(codes(&["rule=refuse"]), "ERR");
    assert_eq!(codes(&["rule=hand-over plain: error ERR"]), "");
    assert_eq!(
        codes(&["rule=refuse", "library=no-capa"]),
        "ERR READONLY TRYAGAIN"
    );
    assert_eq!(
        codes(&["rule=hand-over: hold; after: forward", "library=no-capa"]),
        ""
    );
}

#[test]
fn only_a_library_that_knows_tryagain_retries_it() {
    let lab = pair(json!({"rule": "hand-over: error TRYAGAIN"}));
    let failed = |library| run(&lab, &[library, "mix={\"get\": 1}"])["commands"]["failed"].as_u64();
    assert_eq!(failed("library=redisson"), Some(0));
    assert!(failed("library=jedis") > Some(0));
}

#[test]
fn a_hold_ends_at_its_limit_even_in_a_pipeline() {
    let lab = pair(json!({"rule": "hand-over: hold 30ms then serve"}));
    let longest = |rule: &[&str]| {
        let overrides = [&["mix={\"get\": 1}", "pipeline=3"], rule].concat();
        let report = run(&lab, &overrides);
        report["groups"][0]["reads"]["latency"]["max_ns"]
            .as_u64()
            .expect("a latency")
            / 1_000_000
    };
    assert!((30..33).contains(&longest(&[])), "{}", longest(&[]));
    assert!(longest(&["rule=none"]) > 100);
}

#[test]
fn the_checks_follow_a_forwarded_command() {
    let forward = "rule=hand-over: hold; after: forward";
    let failover = json!({"command": {"node": "old", "run": ["FAILOVER TO new 6379"]}});
    let lab = pair(json!({"timeline": [{"at": "500ms", "do": failover}]}));
    let mixed = r#"mix={"get": 1, "incr": 1, "multi": 1, "lpush": 1, "blpop": 1}"#;
    let late = r#"arrive={"from": "2s", "to": "2500ms"}"#;
    let served = run(&lab, &[forward, mixed, late, "library=no-capa", "count=40"]);
    assert_eq!(served["verdict"], "clean", "{}", served["findings"]);
    assert!(served["commands"]["served"].as_u64() > Some(100));

    // The new primary executes a write whose reply is lost, so the client sends it again.
    let lab = pair(json!({"timeline": [
        {"at": "500ms", "do": failover},
        {"at": "1900ms", "do": {"reset": {"from": "old", "to": "new"}}},
    ]}));
    let busy = [forward, "mix={\"incr\": 1}", "commands=50"];
    let repeated = run(&lab, &busy);
    assert!(repeated["findings_total"]["duplicate-write"].as_u64() > Some(0));

    let served_locally = run(&lab, &["rule=after: serve"]);
    assert!(served_locally["writes"]["lost"].as_u64() > Some(0));
}

#[test]
fn a_mistake_in_a_rule_says_what_is_expected() {
    let lab = pair(json!({"rules": {"mine": CIRCLE}}));
    for (rule, part) in [
        ("mien", "nearest: \"mine\""),
        (
            "hand-over forward",
            "expected a case, a colon and an action",
        ),
        ("handover: hold", "no case \"handover\""),
        ("hand-over reads writes: hold", "no case"),
        ("target: proxy", "no action \"proxy\""),
        ("target: error BUSY", "use ERR"),
        (
            "hand-over: hold 200ms",
            "does not say what follows the limit",
        ),
        ("hand-over: hold 200 then serve", "duration \"200\""),
        ("hand-over: hold 0 then serve", "above zero"),
        ("after: hold", "would never end"),
        (
            "target reads: hold; target plain: serve",
            "\"target reads plain\"",
        ),
        ("after: serve; after: forward", "\"after\" is stated twice"),
        ("{}", "expected a mapping"),
    ] {
        let ended = lab.run(&["run", "pair.json", "--set", &format!("rule={rule}")]);
        assert_refused(&ended, &[part]);
    }

    let unused = pair(json!({"rules": {"mine": {"after": "forwards"}}}));
    assert_refused(
        &unused.run(&["run", "pair.json"]),
        &["pair.json:1:", "rules.mine.after"],
    );
    for name in ["merged", "none"] {
        let shadowing = pair(json!({"rules": {name: CIRCLE}}));
        let ended = shadowing.run(&["run", "pair.json"]);
        assert_refused(&ended, &["expected another name"]);
    }
    let in_cluster = lab.run(&["run", "cluster-resharding", "--set", "rule=merged"]);
    assert_refused(&in_cluster, &["expected standalone servers"]);
}

#[test]
fn a_report_says_how_many_requests_met_the_hand_over() {
    let lab = pair(json!({}));
    let text = |arguments: &str| words(&lab.shell(&format!("rebound {arguments}")).stdout);

    // Each of these clients is held with its first read in the hand-over.
    let readers = ["mix={\"get\": 1}", "count=7", "arrive=0", "commands=1000"];
    let counts = json!({"total": 1, "met": 1, "requests": 7});
    assert_eq!(run(&lab, &readers)["hand_overs"], counts);
    let bouncing = run(&lab, &[&readers[..], &["version=8.0.0-rc1"]].concat());
    assert_eq!(bouncing["hand_overs"], counts);
    let swept = report(&lab, "sweep --seeds 0..3", &readers);
    assert_eq!(
        swept["hand_overs"],
        json!({"total": 3, "met": 3, "requests": 21})
    );
    assert!(text("run pair.json").contains(" in the hand-over)"));

    for command in ["run", "sweep --seeds 0..3"] {
        let early = text(&format!("{command} pair.json --set arrive=0"));
        assert!(early.contains("No request met the "), "{early}");
    }
}

#[test]
fn the_advice_to_use_real_servers_removes_the_rule() {
    let passwords = json!({"requirepass": "x", "masterauth": "y"});
    let lab = pair(json!({"rule": "hand-over: hold", "server_config": passwords}));
    let text = |options: &str| rebound(&lab, &format!("run pair.json {options}")).1;

    let advice = text("");
    assert!(
        advice.contains("--server PATH --set rule=none."),
        "{advice}"
    );
    assert!(text("--set rule=none").contains("with --server PATH."));

    let lab = pair(json!({
        "rule": "hand-over: hold",
        "timeline": [{"at": "1s", "do": {"send": {"node": "old", "run": ["PING"]}}}],
        "expect": [{"verdict": "clean"}],
    }));
    let (_, skipped) = rebound(&lab, "check pair.json");
    assert!(skipped.contains("--set rule=none"), "{skipped}");
}

#[test]
fn one_seed_that_tests_a_rule_is_enough_for_a_sweep() {
    let lab = pair(json!({"rule": "hand-over: hold"}));
    let few = "count=4";
    let verdicts: Vec<Value> = (0..8)
        .map(|seed| report(&lab, &format!("run --seed {seed}"), &[few])["verdict"].take())
        .collect();
    assert!(verdicts.contains(&json!("clean")) && verdicts.contains(&json!("inconclusive")));

    let swept = report(&lab, "sweep --seeds 0..8", &[few]);
    assert_eq!(swept["verdicts"]["inconclusive"], 0, "{verdicts:?}");
}

#[test]
fn a_rule_that_serves_reads_is_checked_for_stale_ones() {
    let group = |name, mix| {
        let pace = json!({"closed": {"workers": 1, "think": "10ms"}});
        let workload = json!({"mix": mix, "keys": 1, "pace": pace});
        json!({"name": name, "library": "warm", "start": "old", "workload": workload})
    };
    let clients = [group("w", json!({"set": 1})), group("r", json!({"get": 1}))];
    let lab = pair(json!({"clients": clients, "rule": "after reads: serve"}));

    assert!(run(&lab, &[])["findings_total"]["stale-read"].as_u64() > Some(0));
    assert_eq!(run(&lab, &["stale-read=no"])["verdict"], "clean");

    let (code, text) = rebound(&lab, "shrink pair.json --out small.json");
    assert_eq!(code, 0, "{text}");
    assert_eq!(rebound(&lab, "run small.json --no-advice").0, 1);

    for command in ["run", "cause"] {
        let (_, text) = rebound(&lab, &format!("{command} pair.json"));
        assert!(text.contains("--set rule=none"), "{text}");
    }
}

#[test]
fn a_rule_is_blamed_only_for_the_harm_that_it_causes() {
    let lab = pair(json!({"rule": "hand-over writes: serve"}));
    for command in ["run", "sweep --seeds 0..2"] {
        let (_, text) = rebound(&lab, &format!("{command} pair.json"));
        assert!(text.contains("Change or drop the stated rule"), "{text}");
    }
    let (_, text) = rebound(&lab, "cause pair.json");
    let blame = "disappears without this rule: hand-over writes: serve";
    assert!(text.contains(blame), "{text}");

    // The release candidate bounces whatever the rule says about other clients.
    let bystander = ["version=8.0.0-rc1", "rule=hand-over plain: hold"];
    let cause = report(&lab, "cause", &bystander);
    assert_valid(&lab, "cause", &cause);
    assert_eq!(cause.get("needed_rule"), None);
}

#[test]
fn the_warnings_about_a_rule_name_its_announcement_and_no_real_server() {
    let lab = pair(json!({}));
    let text = |rule: &str| {
        let options = format!("--set 'mix={{\"multi\": 1}}' --set 'rule={rule}'");
        let run = "run pair.json --version 9.1.1 --no-advice";
        rebound(&lab, &format!("{run} {options}")).1
    };

    assert!(text("none").contains("Confirm it with --server"));
    let held = text("hand-over: hold");
    assert!(held.contains("The model may differ"), "{held}");
    assert!(!held.contains("--server") && !held.contains("announces"));
    assert!(text("target: hold").contains("also announces the failover"));
}
