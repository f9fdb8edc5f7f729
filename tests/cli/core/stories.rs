//! The story of a failing run in the CI formats, and its HTML page.

use serde_json::Value;

use crate::formats::{kept, place, places, sweep};
use crate::support::program::{CANARY, CLEAN, Lab, SLOW, advice_in_ci};
use crate::support::validators::sarif;

/// Returns the 1-based number of the line of `file` that contains `words`.
pub fn line_of(lab: &Lab, file: &str, words: &str) -> u64 {
    let text = lab.read(file);
    let line = text.lines().position(|line| line.contains(words));
    line.expect("such a line") as u64 + 1
}

/// A result, and each step of its path, points at the scenario line that led to it.
#[test]
fn a_result_has_the_steps_that_led_to_it() {
    let lab = Lab::new();
    assert_eq!(sweep(&lab, SLOW, "0..2", &["--no-advice"]).code, 1);
    let results = sarif(&lab.read("s.json"));
    let lines = |words| line_of(&lab, SLOW, words);
    let clog = lines("\"do\": {\"clog\"");
    assert_eq!(places(&results)[0], place("bounce", "error", SLOW, clog));
    let flow = &results[0]["codeFlows"][0]["threadFlows"][0]["locations"];
    let steps = flow.as_array().expect("steps");
    assert!(steps.len() <= 40, "{flow}");
    let mut steps = steps.iter().map(|step| &step["location"]);
    for (words, line) in [
        (
            " old answers the operator's FAILOVER TO new",
            lines("FAILOVER TO new"),
        ),
        (" old FAULT: its path to `new` is clogged", clog),
        (" follows redirect 2 of ", lines("\"name\": \"readers\"")),
        (" old FAULT: its path to `new` is healed", clog),
        (" new promotes itself", lines("\"name\": \"new\"")),
        (" is served, ", lines("\"name\": \"readers\"")),
        (
            " checks find bounce (readers/",
            lines("\"name\": \"readers\""),
        ),
    ] {
        let said = |step: &&Value| {
            step["message"]["text"]
                .as_str()
                .expect("text")
                .contains(words)
        };
        let step = steps
            .find(said)
            .unwrap_or_else(|| panic!("{words}: {flow}"));
        assert_eq!(
            step["physicalLocation"]["region"]["startLine"], line,
            "{words}"
        );
    }
}

/// GitLab reads an attribute that the common JUnit schema forbids.
#[test]
fn gitlab_junit_names_the_file_of_each_case() {
    let lab = Lab::new();
    let arguments = ["sweep", CLEAN, "--seeds", "0..1", "--junit", "j.xml"];
    let file = format!("classname=\"scenarios.clean-failover\" file=\"{CLEAN}\"");
    assert_eq!(lab.run(&arguments).code, 0);
    assert!(!lab.read("j.xml").contains(&file));
    let mut command = lab.rebound(&arguments);
    command
        .env("GITLAB_CI", "true")
        .env("CI_PROJECT_DIR", lab.path(""));
    assert!(command.output().expect("a program to run").status.success());
    let xml = lab.read("j.xml");
    assert!(xml.contains(&file), "{xml}");
}

/// The page is the one that `report` makes.
#[test]
fn the_page_of_a_check_or_a_sweep_is_written() {
    let lab = Lab::new();
    kept(&lab, "flagged");
    for command in [
        &["check", "--scenarios", "kept", "--seeds-per-scenario", "2"][..],
        &[
            &["sweep", CANARY, "--seeds", "0..2", "--detail"],
            advice_in_ci(),
        ]
        .concat(),
    ] {
        let json = lab.run(&[command, &["--html", "one.html", "--format", "json"]].concat());
        assert_eq!(json.code, 1, "{}", json.stderr);
        lab.write("report.json", &json.stdout);
        assert_eq!(
            lab.run(&["report", "report.json", "--out", "two.html"])
                .code,
            0
        );

        // Only the command itself has the scenario, with which it explains more.
        let [direct, stored] = ["one.html", "two.html"].map(|file| {
            let page = lab.read(file);
            let (verdict, rest) = page.split_once("</h1>").unwrap();
            let (_, figures) = rest.rsplit_once("class=\"shares\"").unwrap();
            let (_, tables) = figures.split_once("<table").unwrap();
            format!("{verdict}{tables}")
        });
        assert_eq!(direct, stored);
    }
}

#[test]
fn a_command_with_an_ipv6_host_reads_as_it_was_typed() {
    let lab = Lab::empty();
    let scenario = r#"{"name": "s", "nodes": [{"name": "a"}], "timeline": [
        {"at": "1s", "do": {"command": {"node": "a", "run": ["REPLICAOF fd00::2 6380"]}}}]}"#;
    lab.write("s.json", scenario);

    let story = lab.run(&["replay", "s.json"]).stdout;
    assert!(story.contains("REPLICAOF fd00::2 6380: +OK"), "{story}");
}
