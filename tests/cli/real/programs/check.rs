//! `rebound check` with programs, and their regression seeds.

use serde_json::{Value, json};

use super::{assert_in_order, lab_with, output, report};
use crate::support::program::Lab;

const CHECK: &str = "check --scenarios . --seeds-per-scenario 6";
const APP: &str = "-- python3 -S app.py";

/// Writes a client that fails in the seeds in which `condition` holds.
fn write_app(lab: &Lab, condition: &str) {
    let source = format!("import counter, os\nassert not ({condition})\n");
    lab.write("app.py", &source);
}

fn entries(lab: &Lab) -> Vec<Value> {
    let file: Value = serde_json::from_str(&lab.read("regressions.json")).unwrap();
    file["regressions"].as_array().unwrap().clone()
}

#[test]
#[ignore = "large: a workflow of eleven commands, most of which run a Python client on several seeds"]
fn a_kept_seed_follows_a_bug_through_its_fix_and_its_return() {
    const BUG: &str = "os.urandom(1)[0] < 128";
    let lab = lab_with(json!([]));
    write_app(&lab, BUG);
    let sweep = report(&lab, &format!("sweep s.json --seeds 0..6 {APP}"));
    output(&lab, &format!("{CHECK} {APP}"), 4);
    output(&lab, &format!("{CHECK} --keep {APP}"), 0);
    let [kept] = entries(&lab).try_into().unwrap();
    assert_eq!(kept["seed"], sweep["finding_first"]["program-failed"]);
    assert_eq!(kept["findings"], json!(["program-failed"]));
    assert!(!kept.to_string().contains("app.py"), "{kept}");

    // An edit changes the trace, and not the result.
    write_app(&lab, &format!("print('edited') or {BUG}"));
    output(&lab, &format!("{CHECK} {APP}"), 0);

    output(&lab, &format!("{CHECK} --retest {APP}"), 1);

    write_app(&lab, "False");
    assert_in_order(
        &output(&lab, &format!("{CHECK} --retest {APP}"), 0),
        &["program-failed is gone"],
    );
    assert_in_order(
        &output(&lab, &format!("{CHECK} --retest"), 3),
        &["untested", "needs --program"],
    );
    assert_in_order(
        &output(&lab, &format!("{CHECK} {APP}"), 1),
        &["program-failed", "found clean"],
    );
    output(&lab, &format!("{CHECK} --keep {APP}"), 0);

    write_app(&lab, BUG);
    let failed = &report(&lab, &format!("{CHECK} {APP}"))["items"][0];
    assert_eq!(
        [&failed["outcome"], &failed["expected"]],
        ["failed", "clean"]
    );
    let story = lab.shell(failed["replay"].as_str().unwrap()).stdout;
    assert!(story.contains("AssertionError"), "{story}");
}

#[test]
fn entries_of_other_software_are_skipped_and_survive_keeping() {
    let lab = lab_with(
        json!([{"at": "1s", "do": {"command": {"node": "b", "run": ["REPLICAOF NO ONE"]}}}]),
    );
    let keep = format!("{CHECK} --keep --seed 900 --seed 901");
    output(&lab, &format!("{keep} --program app=false"), 0);
    let of_program = entries(&lab);
    assert_eq!(
        [&of_program[0]["seed"], &of_program[1]["seed"]],
        ["900", "901"]
    );
    for other in ["", "--program web=false"] {
        let text = output(&lab, &format!("{CHECK} {other}"), 4);
        assert_in_order(&text, &["skipped", "--program app=COMMAND"]);
    }
    output(&lab, &keep, 0);
    let all = entries(&lab);
    assert_eq!((all.len(), &all[..2]), (4, &of_program[..]));
    assert_eq!(report(&lab, CHECK)["totals"]["passed"], 2);
    output(&lab, &format!("{keep} --program app=false"), 0);
    assert_eq!(entries(&lab), all);
}

#[test]
fn expectations_judge_the_program_and_a_scenario_can_turn_its_check_off() {
    let lab = lab_with(json!([]));
    let mut scenario: Value = serde_json::from_str(&lab.read("s.json")).unwrap();
    scenario["expect"] = json!([{"verdict": "clean"}]);
    lab.write("s.json", &scenario.to_string());
    write_app(&lab, "True");
    let check = |options: &str, code| {
        output(
            &lab,
            &format!("check --scenarios . --seeds-per-scenario 1 {options}"),
            code,
        )
    };
    check("", 0);
    check(APP, 1);
    assert_in_order(&check("--program ap=true", 4), &["no client group \"ap\""]);
    assert_in_order(&check("-- ./absent", 2), &["./absent"]);
    assert_in_order(&check("--keep --seed 7", 0), &["seed 7 flags no scenario"]);

    scenario["checks"] = json!({"program-failed": {"enabled": false}});
    lab.write("s.json", &scenario.to_string());
    check(APP, 0);
    assert_eq!(
        report(&lab, &format!("run s.json {APP}"))["checks_off"],
        json!(["program-failed"])
    );
}
