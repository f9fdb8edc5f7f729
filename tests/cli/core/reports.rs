//! `rebound report`: pages from the JSON of other commands, and from its own runs.

use serde_json::Value;

use crate::sampling::each_in_ci;
use crate::support::commands::assert_valid;
use crate::support::overwriting::SCENARIO;
use crate::support::program::{CANARY, CLEAN, Lab, SLOW, advice_in_ci};

/// Writes a command's JSON to a file and returns it.
fn written(lab: &Lab, name: &str, arguments: &[&str]) -> Value {
    let (_, value) = lab.json(arguments);
    lab.write(name, &value.to_string());
    value
}

#[test]
fn every_kind_of_report_has_a_page_at_its_default_path() {
    let lab = Lab::new();
    let sweep = [&["sweep", SLOW, "--seeds", "0..3"], advice_in_ci()].concat();
    let versions = "8.0.0-rc1,8.0.1";
    let cases = [
        (
            "sweep.json",
            &sweep[..],
            "handover-slow-8.0.0-rc1-seeds-0-3.html",
            "3 of 3 done",
        ),
        (
            "run.json",
            &["run", SLOW],
            "handover-slow-8.0.0-rc1-seed-1.html",
            "<h2 id=\"findings\"><a class=\"anchor\" href=\"#findings\">Findings</a></h2>",
        ),
        (
            "compare.json",
            &["compare", SLOW, "--seeds", "0..2", "--versions", versions],
            "handover-slow-comparison-seeds-0-2.html",
            "Difference from 8.0.0-rc1",
        ),
        (
            "check.json",
            &["check", "--seeds-per-scenario", "1"],
            "check.html",
            "every run clean",
        ),
    ];
    for (file, command, page, part) in each_in_ci(2, cases) {
        written(&lab, file, command);
        let ended = lab.run(&["report", file]);
        let index = format!("reports/out/{page}");
        assert_eq!(
            (ended.code, ended.stdout, ended.stderr),
            (0, format!("wrote {index}\n"), String::new()),
            "{file}"
        );
        let html = lab.read(&index);
        assert!(html.starts_with("<!doctype html>"), "{file}");
        assert!(html.ends_with("</html>\n"), "{file}");
        assert!(html.contains(part), "{file}: no \"{part}\"");
        let own = html.replace("src=\"data:image/svg+xml;base64,", "");
        for foreign in ["src=", "<link", "@import", "url(", "fetch("] {
            assert!(!own.contains(foreign), "{file}: {foreign}");
        }
    }
}

#[test]
fn its_own_runs_match_those_of_the_other_commands() {
    let lab = Lab::light();
    lab.write("s.yaml", SCENARIO);
    written(
        &lab,
        "sweep.json",
        &["sweep", "s.yaml", "--seeds", "0..3", "--detail"],
    );
    let (code, said) = lab.json(&["report", "s.yaml", "--seeds", "0..3", "--out", "own.html"]);
    assert_eq!(code, 0);
    assert_eq!(
        said,
        serde_json::json!({"schema": "rebound.report/1", "kind": "sweep", "path": "own.html"})
    );
    lab.run(&["report", "sweep.json", "--out", "theirs.html"]);
    assert_eq!(lab.read("own.html"), lab.read("theirs.html"));
    assert!(lab.read("own.html").contains("id=\"heat\""));

    let ended = lab.run(&[
        "report",
        SLOW,
        CLEAN,
        "--seeds",
        "0..2",
        "--versions",
        "merged,8.0.1",
    ]);
    assert_eq!(
        ended.stdout, "wrote reports/out/comparison-seeds-0-2.html\n",
        "{}",
        ended.stderr
    );
    let ended = lab.run(&[
        "report",
        SLOW,
        "--seed",
        "7",
        "--version",
        "merged",
        "--quiet",
    ]);
    assert_eq!(
        ended.stdout, "reports/out/handover-slow-merged-seed-7.html\n",
        "{}",
        ended.stderr
    );
}

#[test]
fn a_run_under_several_versions_shows_where_they_diverge() {
    let lab = Lab::new();
    let ended = lab.run(&["report", SLOW, "--versions", "8.0.0-rc1,merged"]);
    let page = "reports/out/handover-slow-8.0.0-rc1-merged-seed-1.html";
    assert_eq!(ended.stdout, format!("wrote {page}\n"), "{}", ended.stderr);
    let html = lab.read(page);
    let (_, parting) = html
        .split_once("Where the runs diverge</a></h2>")
        .expect("a section");
    let (parting, _) = parting.split_once("</ul>").expect("its end");
    for part in [
        "<li><p>under 8.0.0-rc1, <strong>old</strong> handles GET #11 from app/7 and \
         redirects it to new:6379",
        "<li><p>under merged, <strong>old</strong> handles GET #11 from app/7 and \
         postpones it",
    ] {
        assert!(parting.contains(part), "{parting}");
    }
    for verdict in [
        "8.0.0-rc1: <span class=\"verdict flagged",
        "merged: <span class=\"verdict clean",
    ] {
        assert!(html.contains(verdict), "{verdict}");
    }
    for (wrong, part) in [
        (
            &["merged"][..],
            "expected at least two, found merged; for one, use --version",
        ),
        (&["merged,merged"], "merged"),
        (&["8.0.1,merjed"], "(nearest: \"merged\""),
        (&["8.0.1,merged", "--cause"], "cannot be used with"),
    ] {
        let ended = lab.run(&[&["report", SLOW, "--versions"], wrong].concat());
        assert_eq!(ended.code, 2, "{wrong:?}: {}", ended.stderr);
        assert!(ended.stderr.contains(part), "{wrong:?}: {}", ended.stderr);
    }
}

#[test]
fn standard_input_is_read() {
    let lab = Lab::new();
    let ended = lab.shell(&format!(
        "rebound sweep {SLOW} --seeds 0..2 --no-advice --format json | rebound report - --out page.html"
    ));
    assert_eq!(
        (ended.code, &*ended.stdout),
        (0, "wrote page.html\n"),
        "{}",
        ended.stderr
    );
    assert!(lab.read("page.html").contains("2 of 2 done"));
}

/// Reports without the fields that later builds added are still read.
#[test]
fn earlier_reports_are_still_read() {
    let lab = Lab::new();
    let (_, mut sweep) = lab.json(&["sweep", SLOW, "--seeds", "0..2", "--no-advice"]);
    sweep
        .as_object_mut()
        .expect("an object")
        .remove("scenario_path");
    lab.write("sweep.json", &sweep.to_string());
    let versions = [
        "compare",
        SLOW,
        "--seeds",
        "0..2",
        "--versions",
        "8.0.0-rc1,8.0.1",
    ];
    let (_, mut compare) = lab.json(&versions);
    let scenario = &mut compare["scenarios"][0];
    scenario
        .as_object_mut()
        .expect("an object")
        .remove("scenario_path");
    for column in scenario["behaviours"].as_array_mut().expect("a list") {
        column.as_object_mut().expect("an object").remove("course");
    }
    lab.write("compare.json", &compare.to_string());
    for (file, part) in [
        (
            "sweep.json",
            "rebound report handover-slow.json --seeds 0..2",
        ),
        ("compare.json", "has no event times"),
    ] {
        let ended = lab.run(&["report", file, "--out", "page.html"]);
        assert_eq!(ended.code, 0, "{}", ended.stderr);
        assert!(lab.read("page.html").contains(part), "{file}");
    }
}

#[test]
fn names_in_a_report_cannot_become_markup_or_lead_elsewhere() {
    let lab = Lab::new();
    let (_, mut sweep) = lab.json(&[&["sweep", SLOW, "--seeds", "0..2"], advice_in_ci()].concat());
    sweep["scenario"] = "../<script>alert(1)</script>".into();
    sweep["scenario_path"] = "a\"><script>alert(2)</script>".into();
    lab.write("sweep.json", &sweep.to_string());
    let ended = lab.run(&["report", "sweep.json"]);
    let path = "reports/out/-script-alert-1---script--8.0.0-rc1-seeds-0-2.html";
    let path = path.replacen("/-script", "/script", 1);
    assert_eq!(ended.stdout, format!("wrote {path}\n"), "{}", ended.stderr);
    assert!(!lab.read(&path).contains("<script>alert"));
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn bad_input_is_named() {
    let lab = Lab::light();
    let (_, sweep) = lab.json(&["sweep", CLEAN, "--seeds", "0..2"]);
    let text = sweep.to_string();
    lab.write("sweep.json", &text);
    lab.write("cut.json", &text[..text.len() / 2]);
    lab.write(
        "newer.json",
        &text.replace("rebound.sweep/1", "rebound.sweep/2"),
    );
    lab.write(
        "older.json",
        &text.replace("rebound.sweep/1", "rebound.sweep/0"),
    );
    lab.write(
        "near.json",
        &text.replace("rebound.sweep/1", "rebound.sweeps/1"),
    );
    lab.write("wrong.json", &text.replace("\"events\":", "\"event\":"));
    lab.write("empty.json", "");
    lab.write("text.json", "nonsense");
    lab.write("broken.json", "{\"nodes\": 7}");
    lab.write(
        "regressions.json",
        "{\"schema\":\"rebound.regressions/1\",\"regressions\":[]}",
    );
    lab.write(
        "replay.jsonl",
        &lab.run(&[
            "replay", SLOW, "--seed", "1", "--limit", "5", "--format", "json",
        ])
        .stdout,
    );
    lab.write("conform.json", "{\"schema\":\"rebound.conform/1\"}");
    let cases = [
        (&["none.json"][..], "none.json: there is no such file"),
        (&["empty.json"], "empty.json is empty"),
        (&["text.json"], "text.json is not JSON"),
        (&["cut.json"], "cut.json is truncated at line 1, column"),
        (
            &["newer.json"],
            "\"rebound.sweep/2\", which is from a newer Rebound",
        ),
        (
            &["older.json"],
            "\"rebound.sweep/0\", which is older than this Rebound",
        ),
        (
            &["near.json"],
            "\"rebound.sweeps/1\" (nearest: \"rebound.sweep/1\")",
        ),
        (
            &["wrong.json"],
            "is not a valid \"rebound.sweep/1\" document: missing field \"events\"",
        ),
        (&["regressions.json"], "is a file of regression seeds"),
        (&["replay.jsonl"], "is the output of replay"),
        (&["conform.json"], "is the output of conform"),
        (&["broken.json"], "broken.json"),
        (
            &["sweep.json", "--seeds", "0..2"],
            "--seeds says how to run a scenario",
        ),
        (
            &["sweep.json", "--version", "8.0.1"],
            "--version says how to run a scenario",
        ),
        (
            &["sweep.json", SLOW],
            "sweep.json is a report: expected only reports",
        ),
        (
            &[SLOW, CLEAN],
            "several scenarios need a seed range to be compared: expected --seeds",
        ),
        (
            &[SLOW, "--seed", "1", "--seeds", "0..2"],
            "cannot be used with",
        ),
        (
            &[SLOW, "--version", "8.0.1b"],
            "no version \"8.0.1b\" (nearest",
        ),
        (
            &["sweep.json", "--out", "no/page.html"],
            "cannot write no/page.html",
        ),
        (
            &["sweep.json", "--out", "scenarios"],
            "cannot write scenarios: it is a folder",
        ),
    ];
    for (arguments, part) in each_in_ci(2, cases) {
        let ended = lab.run(&[&["report"], arguments].concat());
        assert_eq!(ended.code, 2, "{arguments:?}: {}", ended.stderr);
        assert_eq!(ended.stdout, "", "{arguments:?}");
        assert!(
            ended.stderr.starts_with("rebound: "),
            "{arguments:?}: {}",
            ended.stderr
        );
        assert!(
            ended.stderr.contains(part),
            "{arguments:?}: {}",
            ended.stderr
        );
    }
    assert!(!lab.path("reports").exists(), "a page was begun");
}

#[test]
#[ignore = "large: sweeps 70 seeds three times"]
fn a_sweep_with_detail_is_the_same_for_any_number_of_threads_and_resumes() {
    let lab = Lab::new();
    let detail = |arguments: &[&str]| {
        let (_, value) = lab.json(&[&["sweep", CANARY, "--detail"], arguments].concat());
        assert_valid(&lab, "sweep", &value);
        assert!(value["detail"]["redirects"]["rows"].is_array());
        value["detail"].clone()
    };
    let whole = detail(&["--seeds", "0..70", "--jobs", "1"]);
    assert_eq!(whole, detail(&["--seeds", "0..70", "--jobs", "3"]));
    detail(&["--seeds", "0..20", "--resume", "state"]);
    assert_eq!(whole, detail(&["--seeds", "0..70", "--resume", "state"]));
    let ended = lab.run(&["sweep", CANARY, "--seeds", "0..80", "--resume", "state"]);
    assert_eq!(ended.code, 2);
    assert!(
        ended.stderr.contains("it was started with --detail"),
        "{}",
        ended.stderr
    );
}

#[test]
fn a_folder_of_scenarios_is_checked() {
    let lab = Lab::light();
    let ended = lab.run(&["report", "scenarios", "--seeds", "0..2", "--quiet"]);
    assert_eq!(
        (ended.code, &*ended.stdout),
        (0, "reports/out/check.html\n"),
        "{}",
        ended.stderr
    );
    let html = lab.read("reports/out/check.html");
    assert!(html.contains("seeds 0..2") && html.contains("every run clean"));
    for (arguments, part) in [
        (
            &["scenarios", SLOW][..],
            "is a folder: expected no other input",
        ),
        (
            &["scenarios", "--seeds", "3..5"],
            "expected --seeds 0..5, found 3..5",
        ),
        (
            &["scenarios", "--version", "8.0.1"],
            "--version applies to a scenario",
        ),
    ] {
        let ended = lab.run(&[&["report"], arguments].concat());
        assert_eq!(ended.code, 2, "{arguments:?}");
        assert!(
            ended.stderr.contains(part),
            "{arguments:?}: {}",
            ended.stderr
        );
    }
    lab.write("empty/readme.txt", "");
    let ended = lab.run(&["report", "empty"]);
    assert_eq!(ended.code, 4, "{}", ended.stderr);
}

#[test]
fn a_regression_says_why_it_is_kept() {
    let lab = Lab::light();
    let regression = serde_json::json!({
        "scenario": "clean-failover.json", "behaviour": "8.0.1", "seed": "1", "verdict": "flagged",
        "findings": ["bounce"], "trace_hash": "", "note": "it bounced <once>"
    });
    let file = serde_json::json!({
        "schema": "rebound.regressions/1", "regressions": [regression]
    });
    lab.write("scenarios/regressions.json", &file.to_string());
    let ended = lab.run(&[
        "report",
        "scenarios",
        "--seeds",
        "0..1",
        "--out",
        "page.html",
    ]);
    assert_eq!(ended.code, 0, "{}", ended.stderr);
    let html = lab.read("page.html");
    let (_, item) = html.split_once("<div class=\"item\">").expect("items");
    let places = ["expected flagged (bounce)", "<dt>found</dt><dd><p>clean"];
    let places = places.map(|part| item.find(part).expect(part));
    assert!(places[0] < places[1], "{item}");
    assert!(
        item.contains("<dt>reason</dt><dd><p>it bounced &lt;once&gt;</p>"),
        "{item}"
    );
}

#[test]
fn flagged_and_clean_runs_are_contrasted() {
    let lab = Lab::new();
    // Of these seeds, one bounces.
    let seeds = ["--seeds", "20..30", "--version", "8.0.0-rc1"];
    let mut sweep = written(
        &lab,
        "sweep.json",
        &[&["sweep", CLEAN, "--detail", "--no-advice"][..], &seeds].concat(),
    );
    assert_eq!(sweep["verdicts"]["flagged"], 1);
    let apart = sweep["detail"]["apart"].as_array_mut().expect("a list");
    let figure = |apart: &[Value], name: &str| {
        let mut found = apart.iter().filter(|one| one["figure"] == name);
        found.next().expect("a figure").clone()
    };
    assert_eq!(
        figure(apart, "longest-chain"),
        serde_json::json!({
            "figure": "longest-chain", "flagged_p50": 3, "clean_p50": 1, "more": 9, "less": 0
        })
    );
    let page = |part: &str| {
        let ended = lab.run(&["report", "sweep.json", "--out", "page.html"]);
        assert_eq!(ended.code, 0, "{}", ended.stderr);
        let html = lab.read("page.html");
        assert!(html.contains(part), "no {part} in {html}");
        html
    };
    page("No figure clearly differs between 1 flagged and 9 clean runs.");

    // With 100 times the runs the difference is significant. Figures that checks count are omitted.
    for one in apart.iter_mut() {
        let pairs = ["more", "less"].map(|which| one[which].as_u64().expect("a number") * 10_000);
        [one["more"], one["less"]] = pairs.map(Value::from);
    }
    let outage = figure(apart, "write-outage");
    assert_eq!(outage["less"], 90_000, "{outage}");
    sweep["verdicts"] = serde_json::json!({"clean": 900, "flagged": 100, "inconclusive": 0});
    lab.write("sweep.json", &sweep.to_string());
    let html = page("<td>less than a clean one in 100% of pairs</td>");
    assert!(html.contains("<th scope=\"row\">longest write outage</th>"));
    assert!(!html.contains("<th scope=\"row\">longest chain</th>"));
    assert!(html.contains("rebound run scenarios/clean-failover.json --seed 25"));
}

#[test]
fn a_sweep_page_claims_short_chains_only_for_the_commands_that_ran() {
    let lab = Lab::new();
    let mut stopped: Value = serde_json::from_str(&lab.read(CLEAN)).unwrap();
    stopped["budget"] = serde_json::json!({"max_events": 2000});
    lab.write("stopped.json", &stopped.to_string());
    for (arguments, expected) in [
        (&[CLEAN][..], "(up to 1 per command), no bounces"),
        (&["stopped.json"], "but not judged in full"),
        (
            &["cluster-takeovers-at-once"],
            "The scenario has no clients",
        ),
    ] {
        written(
            &lab,
            "sweep.json",
            &[&["sweep", "--seeds", "0..2"], arguments].concat(),
        );
        lab.run(&["report", "sweep.json", "--out", "page.html"]);
        assert!(lab.read("page.html").contains(expected), "{arguments:?}");
    }
}

#[test]
fn a_sweep_page_counts_zero_redirects_only_in_complete_runs() {
    let lab = Lab::new();
    let mut scenario = serde_json::json!({
        "name": "calm",
        "nodes": [{"name": "old"}],
        "clients": [{"name": "app", "count": 10, "start": "old", "library": "warm"}]
    });
    let page_of = |scenario: &Value| {
        lab.write("calm.json", &scenario.to_string());
        written(
            &lab,
            "sweep.json",
            &["sweep", "calm.json", "--seeds", "0..2"],
        );
        lab.run(&["report", "sweep.json", "--out", "page.html"]);
        lab.read("page.html")
    };
    let complete = page_of(&scenario);
    scenario["budget"] = serde_json::json!({"max_events": 100});
    let stopped = page_of(&scenario);
    for claim in ["bounced (0%)", "no hops"] {
        assert!(complete.contains(claim), "{claim}");
        assert!(!stopped.contains(claim), "{claim}");
    }
    assert!(stopped.contains("none seen, but not judged in full"));
}
