//! A hint leads to what the user meant, and works when it is followed literally.

use crate::sampling::each_in_ci;
use crate::support::overwriting::{SCENARIO, lab};
use crate::support::program::Lab;

#[track_caller]
fn refusal(lab: &Lab, line: &str) -> String {
    let ended = lab.shell(&format!("rebound {line}"));
    assert_eq!(ended.code, 2, "{line}: {}", ended.stderr);
    ended.stderr
}

#[track_caller]
fn assert_works(lab: &Lab, command: &str) {
    let ended = lab.shell(command);
    assert!(matches!(ended.code, 0 | 1), "{command}: {}", ended.stderr);
}

/// Returns the texts in backticks.
fn code_spans(message: &str) -> Vec<&str> {
    message.split('`').skip(1).step_by(2).collect()
}

#[test]
fn a_suggested_edit_gives_the_intended_command() {
    let lab = lab();
    let cases = [
        ("run s --loss 5%", "run s --set loss=5%"),
        ("run --latency=5ms s", "run --set latency=5ms s"),
        ("run s --clients 3", "run s --set count=3"),
        ("run s --client lettuce", "run s --set library=lettuce"),
        ("run s --repl-timeout 9", "run s --set repl-timeout=9"),
        ("run s --set web:clients=3", "run s --set web:count=3"),
        ("run s --set los=1%", "run s --set loss=1%"),
        ("run s --set clients.count=3", "run s --set count=3"),
        ("run s --set config.save=", "run s --set save="),
        ("run s loss=1%", "run s --set loss=1%"),
        ("run --scenario s", "run s"),
        ("run s 9.1", "run s --version 9.1"),
        ("run s --sed 3", "run s --seed 3"),
        ("run s --output o", "run s --out o"),
        ("run s --seeds 2", "sweep s --seeds 2"),
        ("run s --junit j", "sweep s --junit j"),
        ("run s --seed 5 --junit j", "sweep s --seeds 5..6 --junit j"),
        ("sweep s --seed 5", "run s --seed 5"),
        ("sweep s --seed 5 -j 1", "sweep s --seeds 5..6 -j 1"),
        ("sweep s 0..2", "sweep s --seeds 0..2"),
        ("replay s 5", "replay s --seed 5"),
        ("replay 5 s", "replay --seed 5 s"),
        (
            "compare s --seeds 1 --junit j",
            "compare s --seeds 1 --summary summary.md",
        ),
    ];
    for (typed, meant) in each_in_ci(5, cases) {
        let message = refusal(&lab, typed);
        let mut command = format!("rebound {typed}");
        for edit in code_spans(&message).chunks_exact(2) {
            command = command.replacen(edit[0], edit[1], 1);
        }

        assert_eq!(command, format!("rebound {meant}"), "{message}");
        assert_works(&lab, &command);
    }
}

#[test]
fn a_field_of_the_scenario_is_not_sent_to_real_servers() {
    let lab = lab();
    for (key, section) in [
        ("phases.load_until", "phases"),
        ("load_until", "phases"),
        ("budget.max_events", "budget"),
        ("platform", "platform"),
    ] {
        let message = refusal(&lab, &format!("run s --set {key}=5"));
        let advice = format!("edit \"{section}\" in the scenario file");
        assert!(message.contains(&advice), "{message}");
        assert!(!message.contains("--server"), "{message}");
    }

    let message = refusal(&lab, "run s --set io-threads=4");
    assert!(message.contains("--server"), "{message}");
}

#[test]
fn a_suggested_command_works() {
    let lab = lab();
    lab.write("valkey.conf", "appendonly yes\n");
    lab.write(
        "compose.yml",
        "services:\n  a: {image: 'valkey/valkey:9.1'}\n",
    );
    let cases = [
        ("run sentinel.conf", "init sentinel.conf"),
        ("report sentinel.conf", "init sentinel.conf"),
        ("sweep compose.yml", "init compose.yml"),
        ("run *.conf", "init sentinel.conf valkey.conf"),
        ("s.yaml", "run s.yaml"),
        ("replay 5", "replay SCENARIO --seed 5"),
    ];
    for (typed, meant) in each_in_ci(4, cases) {
        let message = refusal(&lab, typed);
        let command = format!("rebound {meant}");
        assert_eq!(code_spans(&message), [&command], "{message}");
        assert_works(&lab, &command.replace("SCENARIO", "s"));
    }
}

#[test]
fn a_parameter_of_a_check_leads_to_the_scenario_file() {
    let lab = lab();
    let is_bounced = |file| {
        lab.json(&["run", file, "--no-advice"]).1["findings_total"]
            .get("bounce")
            .is_some()
    };
    assert!(is_bounced("s"));

    for option in [
        "--set max_hops=99",
        "--max-hops 99",
        "--set checks.bounce.max_hops=99",
    ] {
        let message = refusal(&lab, &format!("run s {option}"));
        lab.write(
            "tuned.yaml",
            &format!("{SCENARIO}{}\n", code_spans(&message)[0]),
        );
        assert!(!is_bounced("tuned"), "{message}");
    }
}

#[test]
fn no_hint_misleads() {
    let lab = lab();
    for (typed, expected, misleading) in [
        ("test sh app.sh", "with `-- sh`", "similar"),
        ("test --mode sentinel sh -c true", "with `-- sh`", "-- -c"),
        ("test sh app.sh --mode sentinel", "options first", "replace"),
        ("run s --loss much", "--set loss=VALUE", "--logs"),
        (
            "run s --requirepass hunter2",
            "--set requirepass=",
            "hunter2",
        ),
        ("run s --drill all", "an option of `drill`", "replace"),
        ("run s --seed-count 5", "unexpected", "tip"),
        ("run s --colourful", "unexpected", "tip"),
        ("run s --timeout 5", "unexpected", "--set"),
        ("simulate s", "unrecognized", "mutate"),
        ("run x", "no such file", "nearest"),
        (
            "conform --server db.invalid:6379",
            "drill --cli 'valkey-cli -h db.invalid -p 6379'",
            "./",
        ),
        (
            "sweep s --since sentinel.conf",
            "rebound sweep --format json",
            "a scenario",
        ),
    ] {
        let message = refusal(&lab, typed);
        assert!(message.contains(expected), "{typed}: {message}");
        assert!(!message.contains(misleading), "{typed}: {message}");
    }
}
