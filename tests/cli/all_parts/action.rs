//! The GitHub action and the example workflow: they refer only to things that exist, and the
//! action's script handles any input.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::sampling::{each_in_ci, one_in};
use crate::support::program::{CANARY, CLEAN, Lab};

/// The `uses` value by which the example workflow calls the action.
const CALL: &str = "./.rebound";

fn yaml(file: &str) -> Value {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
    let text = std::fs::read_to_string(path).expect("a file");
    serde_saphyr::from_str(&text).expect("YAML")
}

fn list<'v>(value: &'v Value, name: &str) -> &'v [Value] {
    value[name].as_array().expect(name)
}

fn keys(value: &Value) -> BTreeSet<String> {
    value
        .as_object()
        .expect("an object")
        .keys()
        .cloned()
        .collect()
}

fn text<'v>(value: &'v Value, name: &str) -> &'v str {
    value[name].as_str().unwrap_or_default()
}

/// Returns the identifier that follows each occurrence of `start` in `text`.
fn names(text: &str, start: &str) -> BTreeSet<String> {
    let name = |rest: &str| {
        let end = rest.find(|c: char| !(c.is_ascii_alphanumeric() || c == '-' || c == '_'));
        rest[..end.unwrap_or(rest.len())].to_owned()
    };
    text.split(start).skip(1).map(name).collect()
}

/// Returns the action's step with this id.
fn step<'v>(action: &'v Value, id: &str) -> &'v Value {
    let steps = list(&action["runs"], "steps");
    let step = steps.iter().find(|step| step["id"] == id);
    step.expect(id)
}

#[test]
fn the_action_declares_what_it_uses_and_uses_what_it_declares() {
    let action = yaml("action.yml");
    let used = names(&action["runs"].to_string(), "inputs.");
    assert_eq!(used, keys(&action["inputs"]));
    for (name, input) in action["inputs"].as_object().expect("inputs") {
        assert!(!text(input, "description").is_empty(), "{name}");
        assert!(input["default"].is_string(), "{name}: a default in quotes");
    }
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/results.md");
    let page = std::fs::read_to_string(path).expect("a page");
    let (_, table) = page.split_once("| `command` | Inputs |").expect("a table");
    let table = table.split("\n\n").next().expect("its rows");
    for input in keys(&action["inputs"]) {
        let is_listed = input == "command" || table.contains(&format!("`{input}`"));
        assert!(is_listed, "{input}");
    }
    for step in list(&action["runs"], "steps") {
        let script = text(step, "run");
        assert!(
            !script.contains("${{"),
            "a value in a script's text: {script}"
        );
        assert_eq!(step["shell"], "bash");
        for variable in step["env"]
            .as_object()
            .into_iter()
            .flat_map(|env| env.keys())
        {
            assert!(
                script.contains(&format!("${variable}")),
                "{variable} is unused"
            );
        }
    }
}

#[test]
fn every_option_of_the_action_exists() {
    let lab = Lab::new();
    let action = yaml("action.yml");
    let script = text(step(&action, "run"), "run");
    let (_, after) = script.split_once("case $COMMAND in").expect("the commands");
    let (test, after) = after.split_once("check)").expect("a check");
    let (check, others) = after.split_once("sweep)").expect("a sweep");
    let (sweep, others) = others.split_once("compare)").expect("a benchmark");
    let (compare, audit) = others.split_once("audit)").expect("an audit");
    let (common, _) = script.split_once("case $COMMAND in").expect("the commands");
    for (command, own) in [
        ("test", test),
        ("check", check),
        ("sweep", sweep),
        ("audit", audit),
    ] {
        let help = lab.run(&[command, "--help"]).stdout;
        let known = names(&help, "--");
        let used: BTreeSet<_> = names(&format!("{common}{own}"), " --")
            .into_iter()
            .chain(names(common, "\"--"))
            .filter(|name| !name.is_empty())
            .collect();
        assert!(used.len() > 5, "{used:?}");
        assert!(used.is_subset(&known), "{command}: {used:?} of {known:?}");
    }

    // The benchmark gets only some of the common options.
    let help = lab.run(&["compare", "--help"]).stdout;
    assert!(names(compare, " --").is_subset(&names(&help, "--")));
}

#[test]
fn the_example_workflow_passes_only_declared_inputs() {
    let action = yaml("action.yml");
    let workflow = yaml("docs/examples/rebound.yml");
    let steps = list(&workflow["jobs"]["rebound"], "steps");
    let mut calls = 0;
    for step in steps {
        assert!(!text(step, "run").contains("${{"), "{step}");
        if text(step, "uses") == CALL {
            calls += 1;
            let given = keys(&step["with"]);
            assert!(given.is_subset(&keys(&action["inputs"])), "{given:?}");
        }
    }
    assert_eq!(calls, 2);
    let used = names(&workflow.to_string(), "steps.");
    let ids: BTreeSet<_> = steps
        .iter()
        .map(|step| text(step, "id").to_owned())
        .collect();
    assert!(used.is_subset(&ids), "{used:?}");
}

/// Runs the action's scripts as GitHub's runner would, with a prebuilt binary. Returns the exit
/// code and output of the last one.
pub fn act(lab: &Lab, inputs: &[(&str, &str)]) -> (i32, String) {
    let action = yaml("action.yml");
    match script(lab, step(&action, "inputs"), &action, inputs) {
        (0, _) => script(lab, step(&action, "run"), &action, inputs),
        refused => refused,
    }
}

fn script(lab: &Lab, step: &Value, action: &Value, inputs: &[(&str, &str)]) -> (i32, String) {
    let mut command = Command::new("bash");
    command
        .args(["--noprofile", "--norc", "-e", "-o", "pipefail", "-c"])
        .arg(text(step, "run"))
        .current_dir(lab.path(""))
        .env("GITHUB_ACTION_PATH", lab.path("action"))
        .env("GITHUB_WORKSPACE", lab.path(""))
        .env("RUNNER_TEMP", lab.path("temp"))
        .env("GITHUB_OUTPUT", lab.path("output"))
        .env("GITHUB_STEP_SUMMARY", lab.path("step.md"));
    for (variable, expression) in step["env"].as_object().expect("variables") {
        let alternatives = names(expression.as_str().expect("an expression"), "inputs.");
        let input = alternatives.first().expect("an input");
        let given = inputs.iter().find(|(name, _)| alternatives.contains(*name));
        let value = match (given, &**input) {
            (Some((_, value)), _) => value,
            (None, "binary") => crate::support::program::binary(),
            (None, _) => text(&action["inputs"][input], "default"),
        };
        command.env(variable, value);
    }
    let output = command.output().expect("bash");
    let printed = [output.stdout, output.stderr].concat();
    let printed = String::from_utf8(printed).expect("UTF-8");
    (output.status.code().expect("an exit code"), printed)
}

#[test]
fn the_action_runs_the_binary_of_an_archive_whose_checksum_matches() {
    let (lab, action) = (Lab::empty(), yaml("action.yml"));
    lab.write("rebound", "#!/bin/sh\necho \"unpacked $1\"\n");
    let pack = "chmod +x rebound && tar -czf 'a $b.tgz' ./rebound && shasum -a 256 *.tgz > 'a $b.tgz.sha256'";
    assert_eq!(lab.shell(pack).code, 0);
    let inputs = [("archive", "a $b.tgz"), ("binary", "")];
    let unpack = || script(&lab, step(&action, "unpack"), &action, &inputs);
    assert_eq!(unpack().0, 0);
    assert_eq!(act(&lab, &inputs), (0, "unpacked check\n".to_owned()));
    assert_eq!(act(&lab, &inputs[..1]).0, 2, "an archive and a binary");
    for (damage, expected) in [
        ("echo >> 'a $b.tgz'", "does not match"),
        ("rm *.sha256", "cannot be read"),
    ] {
        lab.shell(damage);
        let (code, printed) = unpack();
        assert!(code == 2 && printed.contains(expected), "{printed}");
    }
}

#[test]
fn the_action_checks_and_sweeps() {
    let lab = Lab::new();
    lab.write("checked/clean-failover.json", &lab.read(CLEAN));
    let check = [("scenarios", "checked"), ("seeds-per-scenario", "1")];
    let (code, printed) = act(&lab, &check);
    assert_eq!(code, 0, "{printed}");
    crate::support::validators::junit(&lab.read("rebound-junit.xml"));
    crate::support::validators::sarif(&lab.read("rebound.sarif"));
    let sweep = [
        ("command", "sweep"),
        ("scenario", CANARY),
        ("seeds", "0..3"),
        ("server-version", "8.0.1"),
        ("junit", ""),
    ];
    let (code, printed) = act(&lab, &sweep);
    assert_eq!(code, 1, "{printed}");
    assert!(
        printed.contains("::error file=scenarios/canary.json"),
        "{printed}"
    );
    assert_eq!(
        crate::support::validators::sarif(&lab.read("rebound.sarif")).len(),
        2
    );
    assert!(lab.read("rebound-junit.xml").contains("rebound check"));
    let page = lab.read("rebound.html");
    assert!(page.contains("canary") && !page.contains("--detail"));
    let summary = lab.read("step.md");
    assert!(summary.contains("## rebound check: ") && summary.contains("## rebound sweep: "));
    assert_eq!(lab.read("output"), "exit-code=0\nexit-code=1\n");
    let quiet = [
        &sweep[..],
        &[("annotations", "false"), ("summary", "false")],
    ]
    .concat();
    let (_, printed) = act(&lab, &quiet);
    assert!(!printed.contains("::error"), "{printed}");
    assert_eq!(lab.read("step.md"), summary);
}

/// Runs the workflow's calls with fewer seeds.
#[test]
#[ignore = "large: checks three scenarios under every version that they name, and sweeps one"]
fn the_calls_of_the_example_workflow_work() {
    let lab = Lab::new();
    let workflow = yaml("docs/examples/rebound.yml");
    for step in list(&workflow["jobs"]["rebound"], "steps") {
        if text(step, "uses") != CALL {
            continue;
        }
        let given: Vec<_> = keys(&step["with"])
            .into_iter()
            .filter(|name| name != "binary")
            .map(|name| {
                let value = match &*name {
                    "seeds" => "0..2".to_owned(),
                    "seeds-per-scenario" => "2".to_owned(),
                    _ => text(&step["with"], &name).to_owned(),
                };
                (name, value)
            })
            .collect();
        let inputs: Vec<_> = given
            .iter()
            .map(|(name, value)| (&**name, &**value))
            .collect();
        let (code, printed) = act(&lab, &inputs);
        assert_eq!(code, 0, "{printed}");
        let written = |name: &str| lab.read(text(&step["with"], name));
        assert_eq!(
            crate::support::validators::junit(&written("junit")).failures,
            0
        );
        assert!(crate::support::validators::sarif(&written("sarif")).is_empty());
    }
}

/// A missing input is reported before anything is built.
#[test]
fn the_action_names_what_is_missing() {
    let lab = Lab::new();
    let action = yaml("action.yml");
    let steps = list(&action["runs"], "steps");
    assert_eq!(steps[0]["id"], "inputs");
    for (inputs, message) in [
        (
            &[("command", "sweep"), ("seeds", "0..2")][..],
            "The input scenario is missing",
        ),
        (&[("scenario", CLEAN)], "expected command: sweep"),
        (
            &[("command", "run")],
            "not compare, test, check, sweep or audit",
        ),
        (&[("command", "audit")], "The input server is missing"),
        (&[("baseline", "old")], "are for an audit"),
        (&[("suite", "./runtest")], "are for an audit"),
        (
            &[("command", "audit"), ("server", "s"), ("suite", "a 'b")],
            "has an open quote",
        ),
        (
            &[("annotations", "yes")],
            "The input annotations is neither",
        ),
    ] {
        lab.write("output", "");
        let (code, printed) = script(&lab, &steps[0], &action, inputs);
        assert_eq!(lab.read("output"), "exit-code=2\n");
        let start = "::error title=Rebound::";
        assert!(
            printed.starts_with(start) && printed.contains(message),
            "{printed}"
        );
        assert_eq!((code, printed.lines().count()), (2, 1), "{printed}");
    }
}

#[test]
fn the_action_warns_of_inputs_without_effect() {
    let (lab, action) = (Lab::empty(), yaml("action.yml"));
    let sweep = [("command", "sweep"), ("scenario", CLEAN), ("seeds", "0..2")];
    for (needed, unused) in [
        (&[][..], "max-time"),
        (&[], "server-version"),
        (&sweep, "seeds-per-scenario"),
        (&sweep, "scenarios"),
    ] {
        let run = |inputs: &[(&str, &str)]| script(&lab, step(&action, "inputs"), &action, inputs);
        assert_eq!(run(needed), (0, String::new()));
        let (code, printed) = run(&[needed, &[(unused, "5")]].concat());
        assert_eq!(code, 0);
        assert!(
            printed.starts_with(&format!("::warning title=Rebound::The input {unused} ")),
            "{printed}"
        );
    }
}

/// Values that contain shell syntax or look like options are passed literally.
#[test]
fn the_action_passes_values_literally() {
    let lab = Lab::new();
    let values = one_in(
        3,
        [
            "$(touch pwned)",
            "`touch pwned`",
            "\"; touch pwned; \"",
            "--keep",
            "a b",
        ],
    );
    for value in each_in_ci(2, values) {
        for inputs in [
            &[("scenarios", value)][..],
            &[("command", value)],
            &[("jobs", value)],
            &[("summary", value)],
            &[("command", "sweep"), ("scenario", value), ("seeds", "0..2")],
            &[("command", "sweep"), ("scenario", CLEAN), ("seeds", value)],
        ] {
            let (code, printed) = act(&lab, inputs);
            assert_eq!(code, 2, "{inputs:?}: {printed}");
        }
        let inputs = [
            ("command", "sweep"),
            ("scenario", CLEAN),
            ("seeds", "0..1"),
            ("junit", value),
        ];
        let (code, printed) = act(&lab, &inputs);
        assert_eq!(code, 0, "{printed}");
        assert!(lab.path(value).exists(), "{value}");
        assert!(!lab.path("pwned").exists(), "{value}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_action_runs_programs_with_their_options() {
    let lab = Lab::empty();
    let scenario = serde_json::json!({
        "name": "s",
        "nodes": [{"name": "a"}],
        "clients": [{"name": "app"}, {"name": "web"}],
        "phases": {"load_until": "100ms"},
        "expect": [{"verdict": "clean"}],
    });
    lab.write("scenarios/s.json", &scenario.to_string());
    lab.write("fail.sh", "exit ${#WORDS}\n");
    let check = [("seeds-per-scenario", "1")];
    let sweep = [
        ("command", "sweep"),
        ("scenario", "scenarios/s.json"),
        ("seeds", "0..1"),
    ];
    let options = ("options", "--env=WORDS=two words\n\n--quiet\n");
    for command in each_in_ci(2, [&check[..], &sweep]) {
        for programs in [
            ("program", "sh fail.sh"),
            ("programs", "app=true\n\n web=sh fail.sh\n"),
        ] {
            let (code, printed) = act(&lab, &[command, &[programs, options]].concat());
            assert_eq!(code, 1, "{printed}");
            let junit = lab.read("rebound-junit.xml");
            assert!(junit.contains("code 9"), "{junit}");
        }
    }
    let (code, printed) = act(
        &lab,
        &[("command", "audit"), ("server", "x"), ("program", "true")],
    );
    assert!(
        code == 2 && printed.contains("for test, check and sweep"),
        "{printed}"
    );
}

#[test]
fn the_action_fails_only_for_the_given_owners() {
    let lab = Lab::new();
    for (owner, expected) in [("servers", 0), ("scenario", 1)] {
        let (code, printed) = act(
            &lab,
            &[
                ("command", "sweep"),
                ("scenario", CANARY),
                ("seeds", "0..1"),
                ("fail-on", owner),
                ("options", "--no-advice"),
            ],
        );
        assert_eq!(code, expected, "{printed}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_action_tests_a_program_with_and_without_a_scenario() {
    let program =
        "bash -c 'exec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT; echo GET k >&3; read <&3'";
    for deployment in each_in_ci(2, [("mode", "standalone"), ("scenario", CLEAN)]) {
        let lab = Lab::new();
        let (code, printed) = act(
            &lab,
            &[
                ("command", "test"),
                deployment,
                ("program", program),
                ("options", "--failover=lost-reply"),
            ],
        );
        assert_eq!(code, 1, "{printed}");
        assert!(
            lab.read("step.md")
                .contains("FAILED: program-failed, GET k")
        );
    }
}

#[test]
fn the_action_passes_the_known_failures_of_a_test() {
    let lab = Lab::empty();
    lab.write("print", "#!/bin/sh\nprintf '<%s>' \"$@\"\n");
    lab.shell("chmod +x print");
    let inputs = [
        ("binary", "./print"),
        ("command", "test"),
        ("program", "true"),
        ("accept", "crash\nplanned:bounce"),
        ("since", "a $b.json"),
        ("exit-zero-on-findings", "all"),
    ];
    let (_, printed) = act(&lab, &inputs);
    let expected =
        "<--accept=crash><--accept=planned:bounce><--since=a $b.json><--exit-zero-on-findings=all>";
    assert!(printed.contains(expected), "{printed}");
}

/// `real_servers::action` runs the audits.
#[test]
fn the_action_splits_a_suite_into_words_and_expands_nothing() {
    let lab = Lab::empty();
    lab.write("print", "#!/bin/sh\nprintf '<%s>' \"$@\"\n");
    lab.shell("chmod +x print");
    for (scenario, expected) in [("", ""), ("a b", "<a b>"), ("-a", "<./-a>")] {
        let inputs = [
            ("binary", "./print"),
            ("command", "audit"),
            ("server", "s"),
            ("scenario", scenario),
            ("suite", "./runtest --only 'a b' ''\n  * $(id)\n"),
        ];
        let (_, printed) = act(&lab, &inputs);
        let end = format!("<--server=s>{expected}<--><./runtest><--only><a b><><*><$(id)>");
        assert!(printed.ends_with(&end), "{printed}");
    }
}
