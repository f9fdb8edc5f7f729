//! `--since`: new, ongoing, regressed and resolved findings in every output, and the search for the
//! rule that fixes one.

use std::sync::LazyLock;

use crate::support::program::{CANARY, CLEAN, Lab, SLOW};

/// Returns a folder with the reports of three nightly runs: a bug, its fix, and the bug again.
fn nights() -> Lab {
    static REPORTS: LazyLock<[String; 2]> = LazyLock::new(|| {
        let lab = Lab::new();
        ["8.0.0-rc1", "8.0.1"].map(|version| {
            let sweep = ["sweep", SLOW, "--seeds", "0..2", "--version", version];
            let options = ["--format", "json", "--no-advice"];
            lab.run(&[&sweep[..], &options].concat()).stdout
        })
    });

    let lab = Lab::new();
    let [bug, fix] = &*REPORTS;
    for (file, report) in [("one", bug), ("two", fix), ("three", bug)] {
        lab.write(file, report);
    }
    lab
}

const FINDING: &str = "bounce (hand-over), redirects A → B → A";

#[test]
fn a_sweep_reports_new_findings_and_can_fail_on_those_alone() {
    let lab = nights();
    let sweep = |version: &str, more: &[&str]| {
        let own = ["sweep", SLOW, "--seeds", "random:2", "--version", version];
        lab.run(&[&own[..], &["--no-advice"], more].concat())
    };
    for (version, since, code, course) in [
        ("8.0.0-rc1", &["two"][..], 1, "new"),
        ("8.0.0-rc1", &["one", "two"], 1, "regressed"),
        ("8.0.0-rc1", &["two", "one"], 0, "ongoing"),
        ("8.0.1", &["one"], 0, "resolved"),
    ] {
        let since: Vec<&str> = since.iter().flat_map(|file| ["--since", file]).collect();
        let ended = sweep(version, &since);
        assert_eq!(ended.code, code, "{course}: {}", ended.stderr);
        let line = format!("\n    {course:<11}{FINDING}: ");
        assert!(ended.stdout.contains(&line), "{course}: {}", ended.stdout);
    }
    assert_eq!(sweep("8.0.0-rc1", &["--exit-zero-on-findings"]).code, 0);
    for (more, part) in [
        (&["--since", SLOW], "is not a report"),
        (&["--since", "nowhere"], "cannot read nowhere"),
    ] {
        let ended = sweep("8.0.1", more);
        assert_eq!(ended.code, 2);
        assert!(ended.stderr.contains(part), "{}", ended.stderr);
    }
    let ended = lab.run(&["sweep", CANARY, "--seeds", "0..2", "--since", "one"]);
    let part = "cannot compare the findings of scenario \"canary\" with an earlier report of \
                \"handover-slow\"";
    assert!(ended.stderr.contains(part), "{}", ended.stderr);
}

#[test]
fn a_finding_that_the_baseline_may_have_missed_by_chance_is_a_doubt() {
    let lab = Lab::empty();
    let sweep = |options: &str| {
        lab.shell(&format!(
            "rebound sweep clean-failover --version 8.0.0-rc1 --no-advice {options}"
        ))
    };
    // Of these seeds, only 25 bounces.
    assert_eq!(sweep("--seeds 20..25 --json --out last.json").code, 0);

    let rare = sweep("--seeds 21..26 --since last.json");
    assert_eq!(rare.code, 3, "{}", rare.stdout);
    assert!(rare.stdout.contains("33%"), "{}", rare.stdout);
    assert_eq!(sweep("--seeds 25..26 --since last.json").code, 1);
}

#[test]
fn ci_formats_report_the_status_of_findings() {
    let lab = nights();
    let sweep = |version: &str, since: &str| {
        let own = [
            "sweep",
            SLOW,
            "--seeds",
            "5..6",
            "--version",
            version,
            "--since",
            since,
            "--no-advice",
        ];
        let formats = [
            "--junit",
            "j",
            "--sarif",
            "s",
            "--summary",
            "m",
            "--annotations",
        ];
        let annotations = lab.run(&[&own[..], &formats].concat()).stderr;
        [annotations, lab.read("j"), lab.read("s"), lab.read("m")]
    };
    for text in sweep("8.0.0-rc1", "two") {
        let text = text.replace(['*', ':'], " ");
        let words: Vec<&str> = text.split_whitespace().collect();
        assert!(
            words.join(" ").contains(&format!("new {FINDING}")),
            "{text}"
        );
    }
    let [annotations, junit, _, _] = sweep("8.0.0-rc1", "two");
    assert!(annotations.contains("::error") && junit.contains("<failure"));

    // The job passes, so no format may fail it.
    let [annotations, junit, sarif, _] = sweep("8.0.0-rc1", "one");
    assert!(!annotations.contains("::error"), "{annotations}");
    assert!(junit.contains("ongoing"), "{junit}");
    assert!(!junit.contains("<failure"), "{junit}");
    let log: serde_json::Value = serde_json::from_str(&sarif).unwrap();
    assert_eq!(log["runs"][0]["results"][0]["level"], "warning");
    assert!(
        sarif.contains("\"baselineState\": \"unchanged\""),
        "{sarif}"
    );
    for text in sweep("8.0.1", "one") {
        assert!(text.contains("resolved"), "{text}");
        assert!(text.contains(FINDING), "{text}");
    }
}

#[test]
fn a_page_shows_new_findings() {
    let lab = nights();
    let page = |files: &[&str]| {
        let ended = lab.run(&[&["report", "--out", "page.html"], files].concat());
        (ended.code, ended.stdout, lab.read("page.html"))
    };
    let (code, text, html) = page(&["one", "two", "three"]);
    assert_eq!(code, 0);
    assert!(text.contains(&format!("regressed  {FINDING}")), "{text}");
    let (_, told) = lab.json(&["report", "two", "three", "--out", "page.html"]);
    assert_eq!(told["findings"][0]["course"], "new");
    assert_eq!(told["findings"][0]["hops"], "A B A");
    assert!(html.contains("since the last report") && html.contains("regressed"));
    let (_, _, html) = page(&["one", "two"]);
    assert!(html.contains("resolved"));
    let ended = lab.run(&["report", "one", CLEAN]);
    assert_eq!(ended.code, 2);
    assert!(
        ended
            .stderr
            .contains("only reports, or only scenario files")
    );
}

#[test]
#[ignore = "large: runs three seeds under every version, remedy and changed rule"]
fn the_rule_that_fixes_issue_821_is_named() {
    let lab = Lab::light();
    let (code, report) = lab.json(&["bisect", SLOW, "--seeds", "0..3"]);
    assert_eq!(code, 1);
    assert_eq!(report["same"]["cause"], "hand-over");
    let versions = report["versions"].as_array().expect("a list");
    let with: Vec<_> = versions.iter().filter(|tried| tried["runs"] != 0).collect();
    assert_eq!(with.len(), 1);
    assert_eq!(with[0]["behaviour"], "8.0.0-rc1");
    // The release that fixes it comes before the one that has a worse harm instead.
    let turn = &report["turns"][0];
    assert_eq!(
        (&turn["with"], &turn["without"]),
        (&"8.0.0-rc1".into(), &"8.0.0".into())
    );
    let rules = turn["rules"].as_array().expect("a list");
    let cures: Vec<_> = rules
        .iter()
        .filter(|rule| rule["runs_cured"] == 0)
        .collect();
    assert_eq!(cures.len(), 1);
    assert_eq!(cures[0]["rule"], "while_in_progress");
    assert_eq!(cures[0]["runs_broken"], 3);
    let ended = lab.run(&["bisect", CLEAN, "--seeds", "0..3"]);
    assert_eq!(
        (ended.code, ended.stdout.contains("nothing found")),
        (0, true)
    );
    // A stopped run has no finding to fix.
    let mut stopped: serde_json::Value = serde_json::from_str(&lab.read(CLEAN)).expect("JSON");
    stopped["budget"] = serde_json::json!({"max_events": 100});
    lab.write("stopped.json", &stopped.to_string());
    let ended = lab.run(&["bisect", "stopped.json", "--seeds", "0..3"]);
    assert_eq!(ended.code, 3, "{}", ended.stdout);
}

/// A behaviour's name lists its remedies in a fixed order, so the added one need not be the last.
#[test]
fn bisect_names_the_remedy_that_it_added() {
    let start = "8.0.0-rc1+stands-when-synced";
    let ended = Lab::new().run(&["bisect", SLOW, "--seed", "0", "--version", start]);

    let heading = format!("Remedies, each added to {start}");
    let (_, remedies) = ended.stdout.split_once(&heading).expect("a heading");
    let (remedies, _) = remedies.split_once("\n\n").expect("a paragraph");
    let (fixes, others) = remedies.split_once("do not").expect("two rows");
    assert!(fixes.contains("merged"), "{remedies}");
    assert!(others.contains("pause-first"), "{remedies}");
    assert!(!remedies.contains("stands-when-synced"), "{remedies}");
}

/// `git bisect run` skips a revision on exit code 125, and treats other failures as bad.
#[test]
fn git_bisect_skips_inconclusive_revisions() {
    let lab = Lab::light();
    for (arguments, plain, code) in [
        (&["run", CLEAN][..], 0, 0),
        (&["run", SLOW, "--no-advice"], 1, 1),
        (&["run", "nowhere.json"], 2, 125),
        (&["merge", "nowhere"], 2, 125),
        (&["run", "--newer-option"], 2, 125),
    ] {
        assert_eq!(lab.run(arguments).code, plain);
        assert_eq!(lab.run(&[arguments, &["--git-bisect"]].concat()).code, code);
    }
}

#[test]
fn the_manual_has_a_page_for_each_command() {
    let lab = Lab::new();
    assert!(lab.run(&["man"]).stdout.contains(".TH rebound 1"));
    assert_eq!(lab.run(&["man", "--out", "man"]).code, 0);
    assert!(lab.read("man/rebound-sweep.1").contains("shard"));
    lab.write("file", "");
    assert_eq!(lab.run(&["man", "--out", "file"]).code, 2);
}
