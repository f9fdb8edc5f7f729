//! Advice is safe to follow: its figures hold, it causes no warning, and it comes to an end.

use itertools::Itertools;
use proptest::prelude::*;
use proptest::test_runner::TestRunner;
use serde_json::Value;

use super::{lab, table, warnings};

fn advice(arguments: &str) -> Value {
    table(
        &lab(),
        &format!("{arguments} --client redis-py --clients 1 --seeds 1 --max-lost-writes 0"),
    )
    .1["advice"][0]
        .take()
}

#[test]
#[ignore = "slow: runs every drill twice"]
fn a_pair_gets_min_replicas_only_with_a_second_replica() {
    let found = advice(
        "observed-pair.txt --set min-replicas-to-write=0 --set min-replicas-max-lag=10 --drill partition",
    );
    assert_eq!(
        found["remedy"]["with"],
        "`min-replicas-to-write 1` and `min-replicas-max-lag 3` and a second replica"
    );
}

#[test]
fn a_guessed_setting_gets_no_advice() {
    let found = advice("sentinel-fast.conf --drill quick-restart");
    let remedy = &found["remedy"];
    assert!(
        remedy["is_withheld"] == true && remedy["with"] == "no change",
        "{found}"
    );
    assert_eq!(remedy["harm"], found["harm"]);
    for request in [&remedy["details"], &found["missing_inputs"]] {
        assert!(request.to_string().contains("valkey.conf"), "{found}");
    }
    let found = advice("no-config.txt --drill quick-restart");
    assert!(found["remedy"].is_null() && found["tried"] == 0, "{found}");
}

/// Returns the options that apply a remedy, unless it changes a procedure or nothing.
fn options_of(remedy: &Value) -> Option<String> {
    let with = remedy["with"]
        .as_str()
        .filter(|it| *it != "another procedure" && remedy["is_withheld"] == false)?;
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
            line += &options;
            let next = table(&lab, &line).1;
            let figures = |drill: &Value| {
                let mut rows = next["drills"].as_array().unwrap().iter();
                &rows.find(|it| it["drill"] == *drill).unwrap()["figures"]["measured"]
            };
            prop_assert_eq!(
                figures(&advice["drill"]),
                &advice["remedy"]["harm"]["measured"]
            );
            for cost in advice["remedy"]["costs"].as_array().unwrap() {
                prop_assert_eq!(figures(&cost["drill"]), &cost["after"]["measured"]);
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
