//! Advice is safe to follow: its figures hold, it causes no warning, and it comes to an end.

use itertools::Itertools;
use proptest::prelude::*;
use proptest::test_runner::TestRunner;
use serde_json::Value;

use super::{Lab, lab, table, warnings};
use crate::all_parts::rows::{FORMATS, all_formats};

const LOAD: &str = "--clients 1 --set pace.closed.think=100ms --seeds 1 --max-lost-writes 0";

fn all_advice(arguments: &str) -> Vec<Value> {
    let (_, mut report) = table(&lab(), &format!("{arguments} {LOAD}"));
    serde_json::from_value(report["advice"].take()).expect("a list")
}

fn advice(arguments: &str) -> Value {
    all_advice(&format!("{arguments} --client redis-py")).remove(0)
}

#[test]
fn an_unseen_setting_gets_its_condition_its_figures_and_its_steps_in_every_format() {
    let lab = lab();
    let ended = lab.shell(&format!(
        "rebound drill sentinel-fast.conf --set down-after-milliseconds=5000 --client redis-py \
         --replicas 1 --drill quick-restart --no-variations -v {LOAD} {FORMATS}"
    ));

    for text in all_formats(&lab, &ended.stdout) {
        assert!(!text.contains("milliseconds 2000"), "{text}");
        let mut rest = text.as_str();
        for part in [
            "Change 1",
            "as the drills assume",
            "loses no writes",
            "loses old data",
            "Do not begin by editing the file",
            "CONFIG SET appendonly yes",
            "INFO persistence",
            "CONFIG REWRITE",
        ] {
            rest = rest
                .split_once(part)
                .unwrap_or_else(|| panic!("{part}: {text}"))
                .1;
        }
    }
}

/// Returns the report of a drill, and its file of changes.
fn report_and_changes(lab: &Lab, arguments: &str) -> (String, String) {
    let line = format!("rebound drill {arguments} --client redis-py {LOAD}");
    let report = lab.shell(&line).stdout;
    let mut words = report.split_whitespace();
    let file = words.find(|word| word.starts_with("rebound-drill/changes-"));
    let changes = lab.read(file.expect(&report).trim_end_matches('.'));
    (report.split_whitespace().join(" "), changes)
}

#[test]
fn the_changes_state_a_repeated_check_once() {
    let (_, changes) = report_and_changes(
        &lab(),
        "sentinel-fast.conf --set down-after-milliseconds=5000 --replicas 1 --from 9.0 \
         --drill quick-restart,planned-failover --no-variations",
    );

    for check in ["SENTINEL CKQUORUM", "Stop if a rule below applies"] {
        assert_eq!(changes.matches(check).count(), 1, "{check}: {changes}");
    }
    let (_, last) = changes.split_once("### Last").expect(&changes);
    assert!(last.contains("Check as in step 1 of Change 2."), "{last}");
}

#[test]
fn a_missing_volume_gets_the_steps_of_a_restore() {
    let lab = lab();
    for (kind, drill) in [
        ("StatefulSet", "all-pods-restart"),
        ("Deployment", "all-pods-restart"),
        ("StatefulSet", "client-partition"),
    ] {
        let manifest = format!(
            "apiVersion: apps/v1\nkind: {kind}\nmetadata: {{name: db}}\nspec:\n  template:\n    \
             spec:\n      containers: [{{name: db, image: 'valkey/valkey:9.1'}}]\n"
        );
        lab.write("db.yaml", &manifest);
        let (report, changes) = report_and_changes(&lab, &format!("db.yaml --drill {drill}"));

        let steps = "follow \"Move the data to volumes\"";
        assert!(changes.contains(steps), "{kind} {drill}: {changes}");
        assert!(
            report.contains(steps) || report.contains("persistent volume (change 1)"),
            "{kind} {drill}: {report}"
        );
    }
}

#[test]
fn a_coordinated_failover_names_the_sentinels_permissions() {
    let found = advice("sentinel-slow.conf --from 9.0 --drill planned-failover");
    let runbook = &found["remedy"]["changes"][0]["runbook"];

    let steps = runbook["steps"].to_string();
    assert!(steps.contains("SENTINEL FAILOVER shop COORDINATED"));
    assert!(
        runbook["preconditions"]
            .to_string()
            .contains("+failover +client|pause")
    );
}

#[test]
fn a_proxy_closes_its_sessions_and_no_pause_is_left_to_expire() {
    let found = all_advice(
        "--mode sentinel --replicas 1 role-check.cfg --set down-after-milliseconds=5000 --from 7.2 \
         --client ioredis --drill planned-failover",
    );

    // The fix in the deployment comes first, and is measured without the recipe too.
    let remedy = &found[0]["remedy"];
    let option = "`on-marked-down shutdown-sessions`";
    assert_eq!(remedy["changes"][0]["with"], option, "{remedy}");
    assert!(remedy["changes"][1]["client_recipe"].is_object());
    assert!(remedy["without_recipe"]["write_outage"]["ns"].is_u64());

    assert_eq!(
        found[1]["remedy"]["with"],
        "the procedure \"pause, fail over, then demote\""
    );
    assert_eq!(found[1]["remedy"]["harm"]["lost_writes"], 0);
}

#[test]
fn a_change_that_worsens_another_drill_is_a_trade_off_with_its_cost() {
    let remedy = advice("sentinel-fast.conf --replicas 2 --drill split-brain")["remedy"].take();
    let costs = [&remedy["costs"], &remedy["costs_at_extremes"]];

    assert!(
        remedy["with"]
            .to_string()
            .contains("min-replicas-to-write 1"),
        "{remedy}"
    );
    assert_eq!(remedy["is_trade_off"], true, "{remedy}");
    assert!(costs.iter().any(|list| !list[0].is_null()), "{remedy}");
}

#[test]
#[ignore = "large: checks the remedy in every drill and at the extremes of its assumptions"]
fn a_partial_gain_is_offered() {
    let lab = lab();
    let sentinel =
        "sentinel monitor prod 10.0.0.1 6379 2\nsentinel down-after-milliseconds prod 5000";
    lab.write("sentinel.conf", sentinel);
    let (_, report) = table(
        &lab,
        "sentinel.conf --client go-redis --clients 1 --seeds 1 --drill split-brain \
         --max-lost-writes 0",
    );

    let advice = &report["advice"][0];
    let lost = |harm: &Value| harm["lost_writes"].as_u64().unwrap();
    let (before, after) = (lost(&advice["harm"]), lost(&advice["remedy"]["harm"]));
    assert!(
        advice["remedy"]["with"]
            .to_string()
            .contains("min-replicas-to-write"),
        "{advice}"
    );
    assert!(before / 2 <= after && after < before, "{advice}");
    assert_eq!(advice["remedy"]["is_partial"], true);
}

#[test]
#[ignore = "slow: runs every drill with each remedy"]
fn a_stuck_client_gets_its_librarys_own_options() {
    let ended = lab().shell(&format!(
        "rebound drill nodes --set cluster-node-timeout=2000 --client ioredis --drill silent-host \
         --no-variations -v {LOAD}"
    ));

    assert!(ended.stdout.contains("socketTimeout"), "{}", ended.stdout);
    assert!(
        !ended.stdout.contains("command_timeout"),
        "{}",
        ended.stdout
    );
}

#[test]
fn a_library_without_a_recipe_gets_no_promise() {
    let found = &all_advice("sentinel-fast.conf --client fred --drill silent-host")[0];

    assert_eq!(found["remedy"]["with"], "no change", "{found}");
    assert!(!found.to_string().contains("tested"), "{found}");
}

#[test]
#[ignore = "large: checks the remedy in every drill of a cluster"]
fn a_drill_with_unknowns_gets_its_advice_with_that_condition() {
    let found = advice("no-config.txt --drill quick-restart");
    assert_eq!(found["remedy"]["has_unknowns"], true, "{found}");
}

/// Returns the options that apply a remedy, unless it changes a procedure or nothing.
fn options_of(remedy: &Value) -> Option<String> {
    let with = remedy["with"].as_str()?;
    if with.contains("the procedure") || remedy["is_withheld"] != false {
        return None;
    }

    let set = remedy["set"]
        .as_array()?
        .iter()
        .map(|it| format!(" --set {it}"));
    Some(
        set.chain(
            with.contains("a second replica")
                .then(|| " --replicas 2".to_owned()),
        )
        .join(""),
    )
}

#[test]
#[ignore = "slow: runs every drill with each remedy"]
fn advice_keeps_its_promises_and_ends() {
    // A case takes half a minute. With the macro, `PROPTEST_CASES` would override their number.
    let mut runner = TestRunner::new(ProptestConfig {
        cases: 3,
        max_shrink_iters: 0,
        failure_persistence: None,
        ..ProptestConfig::default()
    });
    let clients = "redis-py|lettuce|go-redis|ioredis";
    let inputs = (1..3, 0..2, "yes|no", "2000|8000|20000", clients);
    let result = runner.run(&inputs, |(replicas, guard, aof, down_after, client)| {
        let lab = lab();
        lab.write(
            "server",
            &format!("appendonly {aof}\nmin-replicas-to-write {guard}"),
        );
        lab.write("info", &format!("role:master\nconnected_slaves:{replicas}"));
        let timeout = format!("sentinel down-after-milliseconds s {down_after}");
        lab.write(
            "sentinel",
            &format!("sentinel monitor s 10.0.0.1 6379 2\n{timeout}"),
        );
        let load = format!("--client {client} --clients 1 --set pace.closed.think=200ms");
        let mut line = format!("server info sentinel {load} --drill all --seeds 2");
        let (mut report, mut applied) = (table(&lab, &line).1, Vec::new());
        while let Some((advice, options)) = (report["advice"].as_array().into_iter().flatten())
            .find_map(|it| Some((it, options_of(&it["remedy"])?)))
        {
            prop_assert!(!applied.contains(&options), "{line}, then{options}");
            let changes = report["advice"].as_array().unwrap().iter();
            let changes = changes.filter_map(|entry| entry["remedy"]["changes"].as_array());
            prop_assert!(
                changes
                    .flatten()
                    .unique_by(|change| &change["with"])
                    .count()
                    <= 5
            );

            line += &options;
            let next = table(&lab, &line).1;
            let figures = |drill: &Value| {
                let mut rows = next["drills"].as_array().unwrap().iter();
                let row = rows.find(|row| row["drill"] == *drill).unwrap();
                without_client_outage(&row["figures"]["measured"])
            };
            let promised = without_client_outage(&advice["remedy"]["harm"]);
            prop_assert_eq!(figures(&advice["drill"]), promised);
            for cost in advice["remedy"]["costs"].as_array().unwrap() {
                let promised = without_client_outage(&cost["after"]);
                prop_assert_eq!(figures(&cost["drill"]), promised);
            }
            prop_assert!(
                warnings(&next)
                    .lines()
                    .all(|it| warnings(&report).contains(it))
            );
            applied.push(options);
            report = next;
        }
        // Without an AOF, a quick restart loses everything.
        prop_assert!(aof == "yes" || !applied.is_empty());
        Ok(())
    });
    result.unwrap();
}

/// The search for advice leaves this figure unknown, because it takes a second run.
fn without_client_outage(figures: &Value) -> Value {
    let mut figures = figures.clone();
    figures["client_outage_ns"] = Value::Null;
    figures
}
