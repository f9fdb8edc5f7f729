//! The help and the schemas of the commands of every part.

use crate::sampling::each_in_ci;
use crate::support::program::Lab;

#[test]
fn every_schema_is_valid() {
    let lab = Lab::new();
    let cases = [
        "scenario",
        "run",
        "sweep",
        "compare",
        "replay",
        "check",
        "check-history",
        "versions",
        "libraries",
        "scenarios",
        "regressions",
        "schedule",
        "shrink",
        "cause",
        "explore",
        "mutate",
    ];
    for subject in each_in_ci(4, cases) {
        let ended = lab.run(&["schema", subject]);
        assert_eq!(ended.code, 0, "{subject}");
        let schema = serde_json::from_str(&ended.stdout).expect("JSON");
        assert!(jsonschema::validator_for(&schema).is_ok(), "{subject}");
    }
}

#[test]
fn help_names_every_command_and_exit_code() {
    let lab = Lab::new();
    let help = lab.run(&["--help"]);
    assert_eq!((help.code, help.stderr.as_str()), (0, ""));
    let commands = [
        "run",
        "sweep",
        "report",
        "compare",
        "replay",
        "shrink",
        "cause",
        "explore",
        "mutate",
        "tui",
        "check",
        "check-history",
        "versions",
        "libraries",
        "scenarios",
        "schema",
        "completions",
    ];
    for command in commands {
        assert!(help.stdout.contains(command), "{command}");
    }
    for command in each_in_ci(6, commands) {
        let short = lab.run(&[command, "-h"]).stdout;
        assert!((5..=30).contains(&short.lines().count()), "{short}");
    }
    assert!(help.stdout.contains("Exit codes: 0 clean"));
    assert!(help.stdout.contains("70 internal error"));
    let version = lab.run(&["--version"]).stdout;
    let start = format!(
        "rebound {} (model {}",
        env!("CARGO_PKG_VERSION"),
        rebound_sim::results::MODEL
    );
    assert!(version.starts_with(&start), "{version}");
}
