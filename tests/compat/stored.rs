//! Stored files keep opening: scenarios, schedules and results of every release. The tests of
//! `tools/fidelity` open the recordings.

use rebound_batch::explain::ExplainedRunReport;
use rebound_batch::files;
use rebound_sim::results::MODEL;
use serde_json::{Value, json};

use crate::release::{Release, SMALL};

fn has_bounce(report: &Value) -> bool {
    report["findings_total"]["bounce"].as_u64() > Some(0)
}

fn checks(report: &Value) -> Vec<&String> {
    let totals = report["findings_total"].as_object().expect("an object");
    totals.keys().collect()
}

#[test]
fn scenarios_and_regression_files_run() {
    for release in Release::all() {
        assert!(has_bounce(&release.report(&format!("run {SMALL}"), 1)));
        release.expect("run scenarios/cluster.json", &[0]);
        // The old primary accepts writes until Sentinel demotes it.
        let sentinel = release.report("run scenarios/sentinel.json --no-advice", 1);
        assert_eq!(
            checks(&sentinel),
            ["lost-write", "stale-read", "two-primaries"]
        );
        // Exit code 6 is the same findings with another trace, which `--keep` resolves.
        // Seeds of real servers are skipped, which gives code 3.
        let checked = release.expect("check --scenarios scenarios -j 1", &[0, 3, 6]);

        let text = &checked.stdout;
        let has_skipped_seed = checked.stderr.contains("a skipped seed");
        assert_eq!(checked.code == 3, has_skipped_seed, "{text}");
        let names_model = text.contains(&format!("in model version {}", release.model()));
        assert_eq!(names_model, !text.contains(" 0 drifted"), "{text}");
        assert!(text.contains(" 0 failed"), "{text}");
    }
}

#[test]
fn a_skipped_file_is_inconclusive_once_the_seeds_are_kept_again() {
    let release = Release::named("d236899");

    let upgraded = release.expect("check --scenarios scenarios -j 1", &[6]);
    assert!(upgraded.stderr.contains("a skipped file"));

    release.expect("check --scenarios scenarios -j 1 --keep", &[0]);
    release.expect("check --scenarios scenarios -j 1", &[3]);
}

#[test]
fn large_scenarios_fit_the_default_budget() {
    let release = Release::named("d236899");
    release.expect("run ten-million-keys.json", &[0]);
}

#[test]
#[ignore = "slow: runs six million events"]
fn a_long_scenario_fits_the_default_budget() {
    let run = Release::named("d236899").report("run six-million-events.json", 0);
    // This was the default budget of `5b112ed`.
    assert!(
        run["events"].as_u64() > Some(5_000_000),
        "{}",
        run["events"]
    );
}

#[test]
fn schedules_reproduce_their_findings() {
    for release in Release::all() {
        let now = release.report(&format!("run {SMALL} --schedule schedule.json"), 1);
        assert_eq!(checks(&now), checks(&release.json("run.json")));
    }
}

#[test]
fn a_positional_schedule_decides_the_run_and_leftovers_are_named() {
    let release = Release::named("d236899");
    let line = format!("run {SMALL} --schedule schedule.json");
    let trace = |seed| release.report(&format!("{line} --seed {seed}"), 1)["trace_hash"].clone();
    let original = trace(1);
    assert_eq!(trace(2), original);

    let mut schedule = release.json("schedule.json");
    schedule["streams"]["client/app/0/arrival"] = json!(["1000", "7"]);
    schedule["streams"]["sentinel/tick"] = json!(["1", "2", "3"]);
    release.write("schedule.json", &schedule);
    assert_ne!(trace(1), original);
    let stderr = release.expect(&line, &[1]).stderr;
    for leftover in [
        r#""client/app/0/arrival" (choices 2 to 2)"#,
        r#""sentinel/tick" (choices 1 to 3)"#,
    ] {
        assert!(stderr.contains(leftover), "{stderr}");
    }

    for (streams, message) in [
        (json!({"node/old/phase": ["soon"]}), "a decimal number"),
        (json!({"node/other/phase": ["1"]}), "another scenario"),
    ] {
        release.write("schedule.json", &json!({"streams": streams}));
        let stderr = release.expect(&line, &[2]).stderr;
        assert!(stderr.contains(message), "{stderr}");
    }
}

#[test]
fn results_become_pages_that_name_their_model_version() {
    for release in Release::all() {
        let model = release.model();
        let notice = format!("is from model version {model}, and this Rebound has version {MODEL}");
        let is_older = model != MODEL;
        for input in [
            &format!("run.json --scenario {SMALL}"),
            "sweep.json",
            "sweep-detail.json",
            "compare.json",
            "check.json",
            "sweep-state.json",
            "compare-state.json",
        ] {
            let outcome = release.expect(&format!("report {input} --out page.html"), &[0]);
            assert_eq!(outcome.stderr.contains(&notice), is_older, "{input}");
            let page = release.read("page.html");
            assert_eq!(page.contains(&notice), is_older, "{input}");
        }
        release.expect("report pages", &[0]);
    }
}

#[test]
fn a_finding_of_an_earlier_release_is_known_and_another_is_new() {
    for release in Release::all() {
        let sweep = format!("sweep {SMALL} --seeds 0..8 -j 1 --no-advice");
        for earlier in ["sweep.json", "run.json", "sweep-state.json"] {
            let line = format!("{sweep} --since {earlier}");
            let stdout = release.expect(&line, &[0]).stdout;
            assert!(stdout.contains("ongoing    bounce"), "{stdout}");
            assert!(!stdout.contains("resolved"), "{stdout}");
        }
        let line = format!("{sweep} --since sweep.json --version 7.2.7");
        let stdout = release.expect(&line, &[1]).stdout;
        assert!(stdout.contains("new        error-surfaced"), "{stdout}");
        assert!(stdout.contains("resolved   bounce"), "{stdout}");
    }
}

#[test]
fn generated_scenarios_show_their_findings() {
    for release in Release::with("swarm.json") {
        assert!(has_bounce(&release.report("run shrunk.json", 1)));
        release.expect("run kept.json", &[1]);
        let find = &release.json("swarm.json")["finds"][0];
        let way = &find["ways"][0];
        release.write("way.json", &way["scenario"]);
        let seed = way["run_seed"].as_str().expect("a seed");
        let run = release.report(&format!("run way.json --seed {seed}"), 1);
        let check = find["same"]["check"].as_str().expect("a check");
        assert!(run["findings_total"].get(check).is_some(), "{check}");
    }
}

#[test]
fn histories_and_sessions_open() {
    for release in Release::with("session.json") {
        release.expect("check-history history.edn", &[0]);
        assert!(has_bounce(&release.report("run session.json", 1)));
    }
}

#[test]
fn drills_yaml_and_results_of_real_servers_open() {
    for release in Release::with("drill.json") {
        let drill = release.report("run drill.json --no-advice", 1);
        assert!(
            checks(&drill).contains(&&"no-primary".to_owned()),
            "{drill}"
        );
        release.expect("run typed.yaml", &[0]);
        for input in ["vary.json", "sweep-server.json"] {
            release.expect(&format!("report {input} --out page.html"), &[0]);
        }
        let merged = release.report("merge shard-server-1.json shard-server-2.json", 0);
        let whole = release.json("sweep-server.json");
        for field in ["digest", "verdicts", "real_servers"] {
            assert_eq!(merged[field], whole[field], "{field}");
        }
    }
}

#[test]
fn a_session_opens_when_another_model_version_replied_differently() {
    let release = Release::named("5b112ed");
    let digest = release.json("session.json")["digest"].to_string();
    // The text is edited because `schema` has to remain the first field.
    let changed = release.read("session.json").replace(&digest, r#""0""#);
    std::fs::write(release.path("session.json"), &changed).expect("a writable copy");
    let stderr = release.expect("run session.json", &[1]).stderr;
    assert!(stderr.contains("replies differently"), "{stderr}");

    let current = changed.replace(r#""model":"1""#, &format!(r#""model":"{MODEL}""#));
    std::fs::write(release.path("session.json"), current).expect("a writable copy");
    let stderr = release.expect("run session.json", &[2]).stderr;
    assert!(stderr.contains("the file was edited"), "{stderr}");
}

#[test]
fn results_and_shards_of_audits_and_programs_open() {
    for release in Release::with("audit.json") {
        for input in ["audit.json", "sweep-program.json", "run-program.json"] {
            release.expect(&format!("report {input} --out page.html"), &[0]);
        }
        assert!(release.read("page.html").contains("python3 client.py"));
        for (kind, whole, code, fields) in [
            ("audit", "audit.json", 0, ["verdict", "expected", "seeds"]),
            (
                "program",
                "sweep-program.json",
                1,
                ["verdicts", "digest", "overrides"],
            ),
        ] {
            let merged = release.report(
                &format!("merge shard-{kind}-1.json shard-{kind}-2.json"),
                code,
            );
            for field in fields {
                assert_eq!(merged[field], release.json(whole)[field], "{field}");
            }
        }
    }
}

#[test]
fn the_programs_of_a_stored_run_open_and_are_written_once() {
    for release in Release::with("run-program.json") {
        let run: ExplainedRunReport =
            serde_json::from_str(&release.read("run-program.json")).expect("a run");
        assert_eq!(run.report.programs[0].group, "clients");
        let text = serde_json::to_string(&run).expect("JSON");
        assert_eq!(text.matches(r#""programs":[{"#).count(), 1);
    }
}

#[test]
fn a_saved_deployment_gives_a_drill_with_its_version_and_settings() {
    for release in Release::with("deployment.txt") {
        release.expect(
            "init deployment.txt --drill quick-restart --out saved.json",
            &[0],
        );
        let drill = release.json("saved.json");
        assert_eq!(drill["nodes"].as_array().map(Vec::len), Some(1), "{drill}");
        // The server has no save points, so its restart loses the data.
        let run = release.report("run saved.json --no-advice", 1);
        assert_eq!(run["behaviour"], "9.1.0");
        assert!(run["writes"]["lost"].as_u64() > Some(0), "{run}");
    }
}

#[test]
fn results_shards_and_scenarios_of_tests_open() {
    for release in Release::with("test.json") {
        release.expect("report test.json --out page.html", &[0]);
        assert!(release.read("page.html").contains("python3 pinned.py"));
        let merged = release.report("merge shard-test-1.json shard-test-2.json", 1);
        let stored = release.json("test.json");
        for field in ["0/failover", "0/verdict", "0/placements", "1/placements"] {
            let path = format!("/programs/0/failovers/{field}");
            assert_eq!(
                merged.pointer(&path).expect(field),
                stored.pointer(&path).expect(field)
            );
        }
        for kept in files::list(&release.path("tested"), &["json"]).expect("a directory") {
            let name = kept.file_name().expect("a name");
            // Without the program, no request triggers the failover.
            release.expect(&format!("run tested/{}", name.display()), &[3]);
        }
    }
}

#[test]
fn the_yaml_of_init_gives_the_trace_of_its_json() {
    for release in Release::with("drill.yaml") {
        let trace = |file: &str| {
            let run = release.report(&format!("run {file} --no-advice"), 1);
            run["trace_hash"].as_str().expect("a hash").to_owned()
        };
        assert_eq!(trace("drill.yaml"), trace("drill.json"));
    }
}

#[test]
fn the_scenario_that_a_drill_saved_still_loses_its_writes() {
    for release in Release::with("rebound-drill") {
        let saved = files::list(&release.path("rebound-drill"), &["json"]).unwrap();
        let names = saved.iter().map(|path| path.file_name().unwrap().display());
        let mut names = names.map(|name| name.to_string());
        let name = names.find(|name| name.starts_with("quick-restart-"));

        let line = format!("run rebound-drill/{} --no-advice", name.unwrap());
        let run = release.report(&line, 1);
        assert!(run["writes"]["lost"].as_u64() > Some(0), "{run}");
    }
}

#[test]
fn the_page_of_a_stored_check_says_which_seeds_are_still_flagged() {
    for release in Release::with("ruled") {
        release.expect("report check.json --out check.html", &[0]);
        assert!(release.read("check.html").contains("Still flagged"));
    }
}

#[test]
fn a_stated_rule_and_a_starter_keep_their_results() {
    for release in Release::with("ruled") {
        assert!(has_bounce(
            &release.report("run ruled/held.yaml --no-advice", 1)
        ));
        assert!(has_bounce(
            &release.report("run shrunk.yaml --no-advice", 1)
        ));
        release.expect("check ruled/held.yaml", &[0, 6]);
        let starter = release.report("run starter.yaml --no-advice", 1);
        assert!(starter["writes"]["lost"].as_u64() > Some(0), "{starter}");
    }
}

#[test]
fn a_drill_is_no_worse_than_the_baseline_that_a_release_stored() {
    let drill = "drill sentinel.conf --drill split-brain --clients 1 --seeds 1 -j 1 --no-advice";
    for release in Release::with("drill-baseline.json") {
        release.expect(drill, &[1]);
        let since = "--since drill-baseline.json";
        release.expect(&format!("{drill} {since}"), &[0]);
    }
}

#[test]
fn a_scenario_that_moves_slots_runs() {
    for release in Release::with("reshard.yaml") {
        // No client uses the slots that it moves.
        let run = release.expect("run reshard.yaml --no-advice", &[3]);
        assert!(run.stdout.contains("slots 0-20"), "{}", run.stdout);
    }
}

#[test]
fn the_harm_of_a_stored_run_opens_whole() {
    let release = Release::named("28c4946");
    let stored = release.json("run.json");
    assert_eq!(stored["harm"]["worst"], "bounces");

    let run: ExplainedRunReport = serde_json::from_str(&release.read("run.json")).expect("a run");
    let rewritten = serde_json::to_value(&run).expect("JSON");
    assert_eq!(rewritten["harm"], stored["harm"]);
}

/// The test fails with these delays only on the recording machine's shell, so its verdict is open.
#[test]
#[cfg(target_os = "linux")]
fn the_delays_that_shrink_saved_still_decide_a_run() {
    for release in Release::with("delays.json") {
        let trace = |file: &str| {
            let line = format!("run {file} --format json -- /bin/sh flaky.sh");
            let stdout = release.expect(&line, &[0, 1]).stdout;
            let run: Value = serde_json::from_str(&stdout).expect("JSON");
            run["trace_hash"].as_str().expect("a hash").to_owned()
        };

        let mut calm = release.json("delays.json");
        calm["choices"]["program delays 1"] = 0.into();
        release.write("calm.json", &calm);
        assert_ne!(trace("delays.json"), trace("calm.json"));
    }
}
