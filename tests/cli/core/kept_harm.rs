//! `check` compares a kept seed's harm and findings with its entry, and tells a change from chance.

use serde_json::{Value, json};

use crate::support::program::{Ended, Lab};

const FILE: &str = "scenarios/regressions.json";

/// Two nodes are replicas of each other from 1 s until `END`.
const LOOP: &str = r#"
name: s
version: "9.1"
nodes: [{name: a}, {name: b, replica_of: a}]
clients: [{name: app, library: warm}]
timeline:
  - {at: 1s, do: {command: {node: a, run: [REPLICAOF b 6379]}}}
  - {at: END, do: {command: {node: b, run: [REPLICAOF NO ONE]}}}
phases: {faults_until: 2s, load_until: 2s}
"#;

/// Readers bounce in the seeds that lose a packet of the hand-over.
const LOSSY: &str = "
name: s
version: 8.0.0-rc1
nodes: [{name: a}, {name: b, replica_of: a}]
network: {latency: 1ms, paths: [{from: a, to: b, loss: 10%}]}
clients: [{name: app, library: warm, workload: {mix: {get: 1}, pace: {closed: {think: 50ms}}}}]
timeline: [{at: 200ms, do: {command: {node: a, run: [FAILOVER]}}}]
phases: {faults_until: 4s, load_until: 4s}
";

fn keep(scenario: &str, seed: u64) -> Lab {
    let lab = Lab::empty();
    std::fs::create_dir(lab.path("scenarios")).unwrap();
    lab.write("scenarios/s.yaml", scenario);
    let kept = lab.shell(&format!("rebound check s --keep --seed {seed} -j 1"));
    assert_eq!(kept.code, 0, "{}{}", kept.stdout, kept.stderr);
    lab
}

fn keep_loop(end: &str) -> Lab {
    keep(&LOOP.replace("END", end), 1)
}

fn entry(lab: &Lab) -> Value {
    serde_json::from_str::<Value>(&lab.read(FILE)).unwrap()["regressions"][0].take()
}

fn edit_entry(lab: &Lab, edit: impl FnOnce(&mut serde_json::Map<String, Value>)) {
    let mut entry = entry(lab);
    edit(entry.as_object_mut().unwrap());
    let file = json!({"schema": "rebound.regressions/1", "regressions": [entry]});
    lab.write(FILE, &file.to_string());
}

fn as_of_earlier_release(lab: &Lab) {
    edit_entry(lab, |entry| {
        for field in ["harm", "identities", "further_runs"] {
            entry.remove(field).expect(field);
        }
    });
}

#[track_caller]
fn check(lab: &Lab, scenario: &str, code: i32) -> Ended {
    lab.write("scenarios/s.yaml", scenario);
    let ended = lab.shell("rebound check -j 1");
    assert_eq!(ended.code, code, "{}{}", ended.stdout, ended.stderr);
    ended
}

#[test]
fn a_grown_harm_fails_with_both_figures_in_every_output() {
    let lab = keep_loop("1020ms");
    let before = entry(&lab)["harm"]["repeated_redirects"].clone();
    let text = check(&lab, &LOOP.replace("END", "1100ms"), 1).stdout;
    assert!(!text.contains("--keep"), "{text}");

    let after = lab.json(&["run", "s", "--seed", "1", "--no-advice"]).1["harm"].take();
    let after = &after["repeated_redirects"];
    let files = [
        "--junit",
        "out.xml",
        "--sarif",
        "out.sarif",
        "--html",
        "out.html",
    ];
    let (code, report) = lab.json(&[&["check", "-j", "1"][..], &files].concat());
    assert_eq!(code, 1);
    assert_eq!(report["items"][0]["outcome"], "failed");
    assert_eq!(
        report["harm_changes"],
        json!([{
            "scenario": "scenarios/s.yaml", "behaviour": "9.1.5", "seed": "1", "harm": "bounces",
            "trend": "grown", "before": before, "after": after, "is_confirmed": true
        }])
    );

    let sentence = format!("Repeated redirects rose from {before} to {after}.");
    let outputs = ["out.xml", "out.sarif", "out.html"].map(|name| lab.read(name));
    for output in outputs.iter().chain([&text, &report.to_string()]) {
        assert!(output.contains(&sentence), "{output}");
    }
    let log: Value = serde_json::from_str(&lab.read("out.sarif")).unwrap();
    assert_eq!(log["runs"][0]["results"][0]["ruleId"], "regression");

    let file = serde_json::from_str(&lab.read(FILE)).unwrap();
    for (name, document) in [("check", &report), ("regressions", &file)] {
        let schema = serde_json::from_str(&lab.run(&["schema", name]).stdout).unwrap();
        assert!(jsonschema::is_valid(&schema, document), "{name}");
    }
    assert_eq!(lab.shell("rebound check --json > check.json").code, 1);
    assert_eq!(lab.shell("rebound report check.json -o again.html").code, 0);
}

#[test]
fn less_harm_is_an_improvement_that_the_printed_command_records() {
    let lab = keep_loop("1100ms");
    let shorter = LOOP.replace("END", "1020ms");
    let text = check(&lab, &shorter, 6).stdout;
    assert!(text.contains("Repeated redirects fell from"), "{text}");
    assert!(text.contains("That is an improvement."), "{text}");
    assert!(!text.contains("Only the trace"), "{text}");

    let command = text.split('`').nth(1).expect(&text);
    assert_eq!(lab.shell(command).code, 0);
    check(&lab, &shorter, 0);
    check(&lab, &LOOP.replace("END", "1100ms"), 1);
}

#[test]
fn keeping_an_unchanged_seed_again_changes_nothing() {
    let lab = keep_loop("1020ms");
    let file = lab.read(FILE);
    assert_eq!(lab.shell("rebound check --keep -j 2").code, 0);
    assert_eq!(lab.read(FILE), file);
}

#[test]
fn a_harm_without_a_finding_fails_a_clean_seed() {
    let stall = |lasts: &str| {
        let pause =
            format!("timeline: [{{at: 100ms, do: {{pause: {{node: a, lasts: {lasts}}}}}}}]");
        let phases = "phases: {faults_until: 2s, load_until: 2s}";
        format!("name: s\nnodes: [{{name: a}}]\nclients: [{{name: app}}]\n{pause}\n{phases}\n")
    };
    let lab = keep(&stall("200ms"), 1);
    assert_eq!(entry(&lab)["verdict"], "clean");

    let text = check(&lab, &stall("220ms"), 6).stdout;
    assert!(text.contains("Only the trace has changed."), "{text}");
    let text = check(&lab, &stall("1500ms"), 1).stdout;
    assert!(text.contains("The longest outage rose from"), "{text}");
}

#[test]
fn an_entry_of_another_model_is_compared_if_it_has_its_harm() {
    let longer = LOOP.replace("END", "1100ms");
    let lab = keep_loop("1020ms");
    edit_entry(&lab, |entry| entry["model"] = json!("19"));
    let text = check(&lab, &longer, 1).stdout;
    assert!(text.contains("Repeated redirects rose from"), "{text}");
    assert!(text.contains("The model version has changed too"), "{text}");

    as_of_earlier_release(&lab);
    let text = check(&lab, &longer, 6).stdout;
    assert!(text.contains("Only the trace has changed."), "{text}");
}

#[test]
fn the_same_check_with_another_cause_fails() {
    let errors = |min_replicas: u32, more_steps: &str| {
        let command = format!("CONFIG SET min-replicas-to-write {min_replicas}");
        let library = "{preset: no-capa, dial_attempts: 1, timeout_resends: 0}";
        format!(
            "name: s\nnodes: [{{name: a}}]\nconfig: {{persistence: everything}}\n\
             clients: [{{name: app, library: {library}, workload: {{mix: {{set: 1}}}}}}]\n\
             timeline: [{{at: 800ms, do: {{command: {{node: a, run: [{command}]}}}}}}{more_steps}]\n\
             phases: {{faults_until: 1s, load_until: 1s}}\n"
        )
    };
    let read_only = errors(1, "");
    let crash = errors(0, ", {at: 801ms, do: {crash: {node: a}}}");

    let lab = keep(&read_only, 1);
    let text = check(&lab, &crash, 1).stdout;
    assert!(text.contains("found   flagged (error-surfaced),"), "{text}");
    assert!(
        text.contains("is new. Further runs confirm that."),
        "{text}"
    );
    assert!(text.contains("lacks the finding error-surfaced by NOREPLICAS"));

    as_of_earlier_release(&lab);
    check(&lab, &crash, 6);
}

/// Each name gives every seed other random choices, and so other lost packets.
#[test]
fn a_seed_that_moves_by_chance_does_not_fail_but_a_longer_timer_does() {
    let redirects = |lab: &Lab, seed: u64| {
        let arguments = ["run", "s", "--no-advice", "--seed", &seed.to_string()];
        lab.json(&arguments).1["harm"]["repeated_redirects"].as_u64()
    };
    let search = keep(LOSSY, 0);
    let seed = (0..50).find(|seed| (50..120).contains(&redirects(&search, *seed).unwrap()));
    let lab = keep(LOSSY, seed.expect("a seed loses one packet"));

    let mut texts = String::new();
    for name in ["c", "d", "e", "f", "g", "h"] {
        let renamed = LOSSY.replace(": b,", &format!(": {name},"));
        let renamed = renamed.replace("app", &format!("app-{name}"));
        texts += &check(&lab, &renamed, 6).stdout;
    }
    assert!(texts.contains("so it may be chance"), "{texts}");
    assert!(texts.contains("by the entry's schedule"), "{texts}");
    assert!(!texts.contains("That is an improvement."), "{texts}");

    let slow = LOSSY.replace("network: {", "network: {tcp: {rto_min: 1s}, ");
    check(&lab, &slow, 1);
}

#[test]
fn an_edited_expectation_is_not_excused_and_a_broken_list_is_named() {
    let lab = keep_loop("1020ms");
    let scenario = LOOP.replace("END", "1021ms");
    edit_entry(&lab, |entry| {
        entry["verdict"] = json!("clean");
        entry["findings"] = json!([]);
    });
    check(&lab, &scenario, 1);

    edit_entry(&lab, |entry| entry["further_runs"]["seeds"] = json!(3));
    let error = check(&lab, &scenario, 2).stderr;
    assert!(error.contains("regressions[0].further_runs"), "{error}");
}

#[test]
fn a_seed_is_kept_while_the_user_holds_a_lock_on_its_folder() {
    let lab = keep_loop("1020ms");
    let folder = std::fs::File::open(lab.path("scenarios")).unwrap();
    folder.lock().unwrap();

    assert_eq!(lab.shell("rebound check s --keep --seed 2").code, 0);
    assert!(lab.read(FILE).contains(r#""seed": "2""#));
    assert_eq!(
        lab.shell("ls -A scenarios").stdout,
        "regressions.json\ns.yaml\n"
    );
}

#[test]
fn a_copy_takes_the_place_of_the_built_in_scenario_whose_seed_was_kept() {
    let lab = Lab::empty();
    let keep = "rebound check clean-failover --keep --seed 1 --version 8.0.1 -j 1";
    assert_eq!(lab.shell(keep).code, 0);

    let copy = LOOP.replace("END", "1500ms");
    lab.write("scenarios/clean-failover.yaml", &copy);
    let ended = lab.shell("rebound check -j 1");
    assert_eq!(ended.code, 1, "{}", ended.stdout);

    assert_eq!(lab.shell(keep).code, 0);
    assert_eq!(lab.read(FILE).matches("\"scenario\": ").count(), 1);
    assert_eq!(lab.shell("rebound check -j 1").code, 0);
}
