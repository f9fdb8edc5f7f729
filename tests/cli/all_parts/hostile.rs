//! Input files with control characters and markup. Each string of each kind of file is replaced in
//! turn.

use rebound_fuzz::{Inputs, Target};
use serde_json::{Value, json};

use crate::sampling::{each_in_ci, few_or_all, one_in};
use crate::support::program::{CANARY, Ended, Lab};

/// A string that ends an attribute, an element and a line, moves the cursor and reverses the text
/// direction.
const EVIL: &str = "x'\"><b>&amp;\u{1b}[31m\r\nrebound: y\u{7}\u{9b}2J\u{202e}z";

/// Returns a string that is longer than any line of output.
fn long() -> String {
    "long".repeat(5_000)
}

/// Writes a fast scenario whose findings have redirect chains.
fn small(lab: &Lab) -> &'static str {
    let mut scenario: Value = serde_json::from_str(&lab.read(CANARY)).expect("JSON");
    scenario["name"] = json!("small");
    scenario["timeline"][0]["at"] = json!("50ms");
    scenario["timeline"][1]["at"] = json!("100ms");
    scenario["phases"] = json!({"faults_until": "150ms", "load_until": "200ms"});
    scenario["expect"][0]["versions"] = json!(["8.0.0-rc1"]);
    lab.write("own/small.json", &scenario.to_string());
    "own/small.json"
}

/// An upper bound on the number of fields of a record.
const MOST_FIELDS: usize = 50;

/// Returns copies of `value`, each with one string replaced by `other`: a field's value or a
/// user-chosen key. Only the first item of a list is varied, and only the first entries of a map
/// that is larger than any record.
fn each_with(value: &Value, other: &str) -> Vec<Value> {
    match value {
        Value::String(_) => vec![json!(other)],
        Value::Array(items) => {
            let first = items
                .first()
                .map_or(Vec::new(), |item| each_with(item, other));
            let whole = |item| {
                let mut items = items.clone();
                items[0] = item;
                Value::Array(items)
            };
            first.into_iter().map(whole).collect()
        }
        Value::Object(fields) => {
            let mut copies = Vec::new();
            for (name, inner) in fields.iter().take(MOST_FIELDS) {
                let with = |name: &str, inner: Value| {
                    let mut fields = fields.clone();
                    fields.insert(name.to_owned(), inner);
                    fields
                };
                for inner in each_with(inner, other) {
                    copies.push(Value::Object(with(name, inner)));
                }
                let mut renamed = with(other, inner.clone());
                renamed.remove(name);
                copies.push(Value::Object(renamed));
            }
            copies
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

/// Asserts that the output is plain lines of text, and that an error message is short.
fn assert_harmless(ended: &Ended, what: &str) {
    let what: String = what.chars().take(500).collect();
    for text in [&ended.stdout, &ended.stderr] {
        let unseen = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
        assert!(!text.contains(unseen), "{what}: {text:?}");
        assert!(!text.contains("\nrebound: y"), "{what}: {text}");
    }
    assert!(
        [0, 1, 2, 3, 4, 6].contains(&ended.code),
        "{what}: {}",
        ended.stderr
    );
    if ended.code == 2 {
        // Each mistake in a scenario has a line of its own.
        let messages = ended
            .stderr
            .lines()
            .filter(|line| line.starts_with("rebound: "));
        let lines = ended.stderr.lines().count();
        assert!(
            lines > 0 && messages.count() == lines,
            "{what}: {}",
            ended.stderr
        );
    }
    for line in ended.stderr.lines() {
        let repeated = line.matches("long").count() * "long".len();
        assert!(repeated <= 200, "{what}: {}", ended.stderr);
    }
}

#[test]
#[ignore = "large: draws a page for each changed string of five kinds of report"]
fn no_string_of_a_report_becomes_markup() {
    let lab = Lab::new();
    let scenario = small(&lab);
    let sweep = ["sweep", scenario, "--seeds", "0..3"];
    let compare = ["compare", scenario, "--seeds", "0..2"];
    for arguments in [
        &["run", scenario][..],
        &sweep,
        &[&sweep[..], &["--detail"]].concat(),
        &[&compare[..], &["--versions", "8.0.0-rc1,merged"]].concat(),
        &["check", "--scenarios", "own", "--seeds-per-scenario", "1"],
    ] {
        let (_, report) = lab.json(arguments);
        // Without the scenario beside the report, the run is not repeated.
        let (mut taken, mut refused) = (0, 0);
        for changed in one_in(5, each_with(&report, EVIL)) {
            lab.write("report.json", &changed.to_string());
            let ended = lab.run(&["report", "report.json", "--out", "page.html"]);
            assert_harmless(&ended, &changed.to_string());
            if ended.code != 0 {
                refused += 1;
                continue;
            }
            taken += 1;
            let html = lab.read("page.html");
            let obeyed = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
            assert!(!html.contains(obeyed), "{changed}");
            for markup in ["<b>", "\"><", "\nrebound: y"] {
                let found = html.match_indices(markup);
                let evil = found.filter(|(at, _)| html[..*at].ends_with('\'')).count();
                assert_eq!(evil, 0, "{markup}: {changed}");
            }
            assert!(!html.contains("<b>"), "{changed}");
        }
        assert!(
            taken.min(refused) > few_or_all(0, 5),
            "{arguments:?}: {taken}, {refused}"
        );
    }
}

/// Impossible numbers, lists and fields give a page or an error message.
#[test]
#[ignore = "large: the share of pages among many fuzzed reports"]
fn no_changed_report_breaks_its_page() {
    let lab = Lab::new();
    let inputs = Inputs::of(Target::named("report"));
    let (mut taken, cases) = (0, few_or_all(20, 100));
    for case in 0..cases {
        let report = inputs.case(case);
        lab.write("report.json", &report);
        let ended = lab.run(&["report", "report.json", "--out", "page.html"]);
        assert_harmless(&ended, &format!("case {case}: {report}"));
        taken += u64::from(ended.code == 0);
    }
    assert!(
        (cases / 10..cases * 9 / 10).contains(&taken),
        "{taken} pages"
    );
}

#[test]
fn no_string_of_a_file_reaches_the_terminal_unescaped() {
    let lab = Lab::new();
    let scenario = small(&lab);
    let read = |name: &str| -> Value { serde_json::from_str(&lab.read(name)).expect("JSON") };
    let (_, run) = lab.json(&["run", scenario, "--record", "schedule.json"]);
    lab.run(&[
        "sweep",
        scenario,
        "--seeds",
        "0..2",
        "--resume",
        "state.json",
    ]);
    let entry = json!({
        "scenario": "small.json", "behaviour": run["behaviour"], "seed": "1",
        "verdict": run["verdict"], "findings": ["bounce"], "trace_hash": run["trace_hash"],
        "note": "a test"
    });
    let regressions = json!({"schema": "rebound.regressions/1", "regressions": [entry]});
    let resume = [
        "sweep",
        scenario,
        "--seeds",
        "0..2",
        "--resume",
        "changed/x.json",
    ];
    let follow = ["run", scenario, "--schedule", "changed/x.json"];
    let mut schedule = read("schedule.json");
    let choices = schedule["choices"].as_object_mut().expect("choices");
    *choices = std::mem::take(choices).into_iter().take(2).collect();
    let check = ["check", "--scenarios", "own", "--seeds-per-scenario", "1"];
    let cases = [
        (
            "changed/x.json",
            read(scenario),
            &["run", "changed/x.json"][..],
        ),
        ("changed/x.json", run, &["report", "changed/x.json"]),
        ("changed/x.json", read("state.json"), &resume),
        ("changed/x.json", schedule, &follow),
        ("own/regressions.json", regressions, &check),
    ];
    for (file, original, arguments) in each_in_ci(2, cases) {
        for other in [EVIL, &long()] {
            for changed in each_in_ci(8, one_in(7, each_with(&original, other))) {
                lab.write(file, &changed.to_string());
                let ended = lab.run(arguments);
                assert_harmless(&ended, &format!("{arguments:?}: {changed}"));
                let name = file.rsplit('/').next().expect("a name");
                assert!(
                    ended.code != 2 || ended.stderr.contains(name),
                    "{}",
                    ended.stderr
                );
            }
        }
    }
}
