//! Checkpoints belong to a model version, and those of every release can be merged and reported.

use std::fs;
use std::process::Command;

use rebound_trial::judge::JUDGE_VERSION;
use serde_json::json;

use crate::release::{Release, SMALL};

#[test]
fn old_shards_merge_into_the_old_result_even_without_their_scenario() {
    let release = Release::named("5b112ed");
    let expected = release.json("sweep.json");
    let merge = || release.report("merge shard-2.json shard-1.json --out whole.json", 1);
    let assert_whole = |merged: serde_json::Value| {
        for (field, value) in expected.as_object().expect("an object") {
            // Later releases may add fields to nested objects.
            if !value.is_object() && !value.is_array() {
                assert_eq!(&merged[field], value, "{field}");
            }
        }
        assert_eq!(merged["findings"], expected["findings"]);
    };
    assert_whole(merge());
    assert_whole(release.report("merge whole.json", 1));
    fs::remove_file(release.path(SMALL)).expect("a removable file");
    assert_whole(merge());
    let text = release.expect("merge whole.json --sarif out.sarif --junit out.xml", &[1]);
    assert!(!text.stdout.contains("rebound replay"), "{}", text.stdout);
    assert!(text.stdout.contains("model version 1"), "{}", text.stdout);
}

#[test]
fn the_shards_of_every_release_merge_into_its_sweep() {
    for release in Release::with("shard-1.json") {
        let merged = release.report("merge shard-1.json shard-2.json", 1);
        assert_eq!(merged["digest"], release.json("sweep.json")["digest"]);
    }
}

#[test]
fn the_checkpoints_of_every_release_keep_their_figures() {
    for release in Release::all() {
        let sweep = release.report("merge sweep-state.json --out again.json", 1);
        let stored = release.json("sweep-state.json");
        let tally = &stored.get("content").unwrap_or(&stored)["tally"];
        for field in ["verdicts", "findings", "events", "digest"] {
            assert_eq!(sweep[field], tally[field], "{field}");
        }
        assert_eq!(release.report("merge again.json", 1), sweep);

        let comparison = release.report("merge compare-state.json --out again.json", 0);
        let stored = release.json("compare-state.json");
        let figures = &stored.get("content").unwrap_or(&stored)["scenarios"][0]["figures"];
        let column = &comparison["scenarios"][0]["behaviours"][0];
        let names = figures["figures"].as_array().expect("names");
        let values = figures["columns"][0]["values"].as_array().expect("values");
        for (name, values) in names.iter().zip(values) {
            let values = values.as_array().expect("values").iter();
            let max = values.filter_map(serde_json::Value::as_u64).max();
            let figure = &column["figures"][name.as_str().expect("a name")];
            assert_eq!(figure["max"].as_u64(), max, "{name}");
        }
        assert_eq!(comparison["model"], release.model());
        assert_eq!(release.report("merge again.json", 0), comparison);
    }
}

#[test]
fn a_figure_that_a_release_did_not_measure_is_not_shown_as_zero() {
    for (release, measured) in [("d236899", false), ("5b112ed", true)] {
        let merged = Release::named(release).expect("merge compare-state.json --verbose", &[0]);
        assert_eq!(
            merged.stdout.contains("full resyncs"),
            measured,
            "{release}"
        );
    }
}

#[test]
fn the_harm_that_a_release_did_not_divide_among_groups_is_unknown() {
    let merged = Release::named("cbbd54e").report("merge compare-state.json", 0);
    let row = &merged["tables"][0]["rows"][1];
    assert!(row["groups"][0]["errors"].is_object(), "{row}");
    assert!(row["groups"][0]["bounced_clients"].is_null(), "{row}");
    assert!(row["against_first"].is_null(), "{row}");
}

#[test]
fn the_detail_of_a_version_1_checkpoint_survives() {
    let release = Release::named("d236899");
    let mut state = release.json("sweep-state.json");
    state["tally"]["detail"] = json!({
        "chains": [5], "bounces": [5], "read_outages": [0, 3], "write_outages": [4],
        "redirects": {"exponent": 0, "rows": {}}
    });
    release.write("sweep-state.json", &state);
    let detail = &release.report("merge sweep-state.json", 1)["detail"];
    assert_eq!(detail["read_outages_ns"][0]["count"], 3, "{detail}");
    assert_eq!(detail["write_outages_ns"][0]["count"], 4, "{detail}");
}

#[test]
fn an_unfinished_checkpoint_reports_its_finished_seeds() {
    let release = Release::named("d236899");
    for file in ["sweep-state.json", "compare-state.json"] {
        let mut state = release.json(file);
        state["seeds"] = json!("0..1000");
        release.write(file, &state);
        let stderr = release.expect(&format!("merge {file}"), &[2]).stderr;
        assert!(stderr.contains("6 of its 1000 seeds"), "{stderr}");
        release.expect(&format!("report {file} --out page.html"), &[0]);
        let page = release.read("page.html");
        let counts = ["6 of 6 runs", "the same 6 seeds"];
        assert!(counts.iter().any(|count| page.contains(count)), "{file}");
    }
}

#[test]
fn two_model_versions_never_mix_and_the_old_file_is_untouched() {
    let release = Release::named("5b112ed");
    let sweep = format!("sweep {SMALL} --seeds 0..8 -j 1");
    release.expect(&format!("{sweep} --shard 2/2 --resume new.json"), &[1]);
    let older = Release::named("d236899").json("sweep-state.json");
    release.write("older.json", &older);
    let before = release.read("shard-1.json");
    for line in [
        "merge shard-1.json new.json",
        "merge shard-2.json older.json",
        &format!("{sweep} --resume shard-1.json"),
        &format!("compare {SMALL} --seeds 0..8 --resume compare-state.json"),
    ] {
        let stderr = release.expect(line, &[2]).stderr;
        assert!(stderr.contains("model version 1 (release "), "{stderr}");
        assert!(stderr.contains("cannot mix"), "{stderr}");
    }
    assert_eq!(release.read("shard-1.json"), before);
}

#[test]
fn another_build_of_the_same_model_resumes_a_checkpoint() {
    let release = Release::named("5b112ed");
    let whole = release.report(&format!("sweep {SMALL} --seeds 0..4"), 1);
    let script = format!(
        r#"cp "$0" other && echo >> other && ./other sweep {SMALL} --seeds 0..2 --resume part.json"#
    );
    let other = Command::new("sh")
        .args(["-c", &script, env!("CARGO_BIN_EXE_rebound")])
        .current_dir(release.path("."))
        .output()
        .expect("a shell");
    assert_eq!(other.status.code(), Some(1), "{other:?}");
    assert_eq!(release.report("merge part.json", 1)["seeds"]["done"], 2);
    let resumed = format!("sweep {SMALL} --seeds 0..4 --resume part.json");
    assert_eq!(release.report(&resumed, 1), whole);
}

#[test]
fn timing_adds_three_fields_and_shards_of_a_built_in_scenario_merge() {
    let release = Release::named("5b112ed");
    let sweep = "sweep clean-failover --seeds 0..2";
    let mut timed = release.report(&format!("{sweep} --timing --resume part.json"), 0);
    let schema = serde_json::from_str(&release.run("schema sweep").stdout).expect("JSON");
    assert!(jsonschema::is_valid(&schema, &timed));
    for field in ["wall_ns", "events_per_s", "seeds_per_s"] {
        let value = timed.as_object_mut().expect("an object").remove(field);
        assert!(value.is_some_and(|value| value.is_number()), "{field}");
    }
    let merged = release.expect("merge part.json --format json", &[0]);
    assert_eq!(merged.stderr, "");
    assert_eq!(
        merged.stdout,
        release.run(&format!("{sweep} --format json")).stdout
    );
    assert_eq!(release.report("merge part.json", 0), timed);
}

#[test]
fn a_hazard_in_an_audit_checkpoint_gets_its_identifier_and_keeps_its_title() {
    for release in Release::with("audit-hazard-state.json") {
        let merged = release.report("merge audit-hazard-state.json --out again.json", 0);
        assert_eq!(
            merged["known"][0]["known_as"],
            "One Sentinel can replace a healthy primary"
        );
        let symptoms = &release.json("again.json")["content"]["tally"]["symptoms"];
        let mut keys = symptoms.as_object().expect("an object").keys();
        assert!(
            keys.any(|key| key.ends_with(" sentinel-stale-reports")),
            "{symptoms}"
        );
        assert_eq!(release.report("merge again.json", 0), merged);
    }
}

#[test]
fn released_audit_shards_merge_into_the_whole_released_report() {
    for release in Release::with("audit.json") {
        let merged = release.report(
            "merge shard-audit-1.json shard-audit-2.json --out whole.json",
            0,
        );
        assert_eq!(merged, release.json("audit.json"));
        assert_eq!(release.report("merge whole.json", 0), merged);
        release.expect("report shard-audit-1.json --out page.html", &[0]);
    }
}

#[test]
#[ignore = "large: repeats every drill that another release has judged"]
fn a_checkpoint_of_drills_resumes_in_its_model_version() {
    let line = "drill --clients 1 --no-variations --seeds 1 --resume init-state.json";
    for release in Release::with("init-state.json") {
        if release.model() == rebound_sim::results::MODEL {
            let table = release.expect(line, &[1]).stdout;
            assert!(table.contains("quick-restart"), "{table}");
            let judge = &release.json("init-state.json")["content"]["judge"];
            assert_eq!(*judge, JUDGE_VERSION);
        } else {
            let refusal = release.expect(line, &[2]).stderr;
            assert!(refusal.contains("model version"), "{refusal}");
        }
    }
}

/// `.ci/record-release` raises the judge's version, so that this holds for each new release.
#[test]
fn the_rows_that_a_release_judged_are_not_reused() {
    for release in Release::with("shard-test-1.json") {
        let judge = &release.json("shard-test-1.json")["content"]["judge"];
        assert_ne!(*judge, JUDGE_VERSION, "{}", release.name);
    }
}
