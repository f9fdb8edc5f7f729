//! Usage errors: each gives one message that begins with the program's name, and exit code 2.

use crate::sampling::each_in_ci;
use crate::support::program::{CLEAN, Lab};

/// A library scenario needs neither its folder nor its extension, and `run` needs no seed.
#[test]
fn a_bare_name_selects_a_library_scenario() {
    let lab = Lab::light();
    let whole = lab.run(&["run", CLEAN, "--seed", "1"]);
    for name in ["clean-failover", "clean-failover.json"] {
        let ended = lab.run(&["run", name]);
        assert_eq!((ended.code, &ended.stdout), (0, &whole.stdout), "{name}");
    }
    for arguments in [
        &["replay", "clean-failover", "--limit", "3"][..],
        &["sweep", "clean-failover", "--seeds", "0..1"],
        &["sweep", "clean-failover", "--seeds", "0..1", "--swarm"],
    ] {
        let told = lab.run(arguments);
        assert_eq!(told.code, 0, "{arguments:?}: {}", told.stderr);
    }
}

#[test]
fn a_usage_error_names_the_expected_input() {
    let lab = Lab::new();
    for (arguments, part) in [
        (
            &["run", "clean-failoer"][..],
            "clean-failoer: there is no such file (nearest: scenarios/clean-failover.json)",
        ),
        (
            &["report", "scenarios/clean-failoer.json"],
            "(nearest: scenarios/clean-failover.json)",
        ),
        (
            &["run", CLEAN, "--seed", "x"],
            "invalid value 'x' for '--seed <N>': expected a whole number, 0 or more",
        ),
        (
            &["run", CLEAN, "--seed", "18446744073709551616"],
            "expected a smaller number",
        ),
    ] {
        let ended = lab.run(arguments);
        assert_eq!(ended.code, 2, "{arguments:?}");
        assert!(
            ended.stderr.contains(part),
            "{arguments:?}: {}",
            ended.stderr
        );
    }
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn mistakes_get_one_message_each() {
    let lab = Lab::new();
    lab.write("broken.json", "{");
    lab.write("list.json", "[1]");
    let cases = [
        (&["run"][..], "required arguments"),
        (&[], "Main commands:"),
        (&["rum"], "'run'"),
        (
            &["run", "missing.json"],
            "missing.json: there is no such file",
        ),
        (&["run", "scenarios"], "scenarios"),
        (&["run", "broken.json"], "broken.json"),
        (&["run", CLEAN, "--seed", "-1"], "-1"),
        (&["run", CLEAN, "--sed", "1"], "--seed"),
        (&["run", CLEAN, "--format", "xml"], "xml"),
        (&["run", CLEAN, "--schedule", "list.json"], "not a schedule"),
        (
            &["run", CLEAN, "--schedule", "none.json"],
            "cannot read none.json",
        ),
        (
            &["run", CLEAN, "--record", "no/s.json"],
            "cannot write no/s.json: there is no folder no",
        ),
        (&["run", CLEAN, "--record", "scenarios"], "it is a folder"),
        (
            &["run", CLEAN, "--record", "a", "--schedule", "b"],
            "cannot be used with",
        ),
        (
            &["run", CLEAN, "--version", "8.0.1b"],
            "no version \"8.0.1b\" (nearest: \"8.0.1\"",
        ),
        (
            &["run", CLEAN, "--version", "8.0.1+target-hold"],
            "no remedy \"target-hold\" (nearest: \"target-holds\"",
        ),
        (
            &["run", CLEAN, "--version", "8.0.1+merged"],
            "8.0.1 includes \"merged\": expected another remedy after \"8.0.1\"",
        ),
        (
            &["run", CLEAN, "--version", "none+merged+state-check"],
            "\"merged\" and \"state-check\" both change what the redirect does",
        ),
        (
            &["run", CLEAN, "--version", "7.2+bounce-guard"],
            "7.2.7 has no CLIENT CAPA redirect",
        ),
        (
            &[
                "compare",
                CLEAN,
                "--seeds",
                "0..2",
                "--versions",
                "combined,none+pause-first+state-check",
            ],
            "version \"combined\" is named twice",
        ),
        (
            &["run", CLEAN, "--version", "pause-frist"],
            "\"pause-first\"",
        ),
        (
            &["run", CLEAN, "--version", "memcached"],
            "`rebound versions` lists them",
        ),
        (&["run", "clean-failover", "-o", CLEAN], "also an input"),
        (&["run", CLEAN, "-o", "run.html"], "use --html"),
        (&["check", "--keep", "--set", "hz=5"], "one run to keep"),
        (&["sweep", CLEAN, "--seeds", "9..3"], "did you mean 3..9?"),
        (&["sweep", CLEAN, "--seeds", "4..4"], "the range is empty"),
        (&["sweep", CLEAN, "--seeds", "ten"], "expected A..B"),
        (&["sweep", CLEAN, "--seeds", "a..b"], "\"a\" is not a seed"),
        (&["sweep", CLEAN, "--seeds", "0..9", "--jobs", "0"], "0"),
        (
            &["sweep", CLEAN, "--seeds", "0..9", "--max-time", "5"],
            "no unit",
        ),
        (
            &["sweep", CLEAN, "--seeds", "0..9", "--resume", "no/f"],
            "cannot write no/f",
        ),
        (
            &["sweep", CLEAN, "--seeds", "0..9", "--resume", "list.json"],
            "list.json is not the checkpoint",
        ),
        (
            &["replay", CLEAN, "--seed", "1", "--node", "middle"],
            "no node \"middle\": there are",
        ),
        (
            &["replay", CLEAN, "--seed", "1", "--client", "x/9"],
            "no client \"x/9\": there are",
        ),
        (
            &["replay", CLEAN, "--seed", "1", "--client", "999999"],
            "no client \"999999\"",
        ),
        (
            &[
                "replay", CLEAN, "--seed", "1", "--from", "2s", "--until", "1s",
            ],
            "later than --from",
        ),
        (
            &["replay", CLEAN, "--seed", "1", "--kind", "gates"],
            "gates",
        ),
        (
            &["replay", CLEAN, "--seed", "1", "--all", "--story"],
            "cannot be used with",
        ),
        (
            &[
                "compare",
                CLEAN,
                "--seeds",
                "0..5",
                "--versions",
                "8.0.1,mergd",
            ],
            "no version \"mergd\" (nearest: \"merged\"",
        ),
        (
            &[
                "compare",
                CLEAN,
                "--seeds",
                "0..5",
                "--versions",
                "merged,8.0.1,merged",
            ],
            "\"merged\" is named twice",
        ),
        (&["compare", CLEAN, "--seeds", "5..0"], "did you mean 0..5?"),
        (
            &["compare", CLEAN, "--seeds", "0..10000000"],
            "30000000 runs",
        ),
        (
            &[
                "compare", CLEAN, "--seeds", "0..2", "--format", "json", "--table", "csv",
            ],
            "--table lays out text",
        ),
        (&["compare", "--seeds", "0..2"], "name a scenario"),
        (&["check", "--scenarios", "nowhere"], "nowhere"),
        (&["check", "--seeds-per-scenario", "0"], "0"),
        (&["versions", "5"], "no version \"5\""),
        (&["schema", "everything"], "everything"),
        (&["completions", "tcsh"], "tcsh"),
    ];
    for (arguments, part) in each_in_ci(3, cases) {
        let ended = lab.run(arguments);
        let text = &ended.stderr;
        assert_eq!(ended.code, 2, "{arguments:?}: {text}");
        assert_eq!(ended.stdout, "", "{arguments:?}");
        assert!(text.starts_with("rebound: "), "{arguments:?}: {text}");
        assert_eq!(
            text.matches("rebound: ").count(),
            1,
            "{arguments:?}: {text}"
        );
        assert!(text.contains(part), "{arguments:?}: {text}");
    }
}

#[test]
fn every_command_refuses_an_empty_sentinel_section() {
    let lab = Lab::empty();
    let scenario = "name: s\nnodes: [{name: a}]\nexpect: [{verdict: clean}]\n\
                    sentinel:\n  # down_after: 5s\n";
    lab.write("s.yaml", scenario);

    for line in [
        "run s.yaml",
        "replay s.yaml",
        "sweep s.yaml --seeds 0..2",
        "compare s.yaml --seeds 0..2 --versions 8.1,9.1",
        "check s.yaml --seeds-per-scenario 1",
    ] {
        let ended = lab.shell(&format!("rebound {line}"));
        assert_eq!(ended.code, 2, "{line}");
        assert!(ended.stderr.contains("sentinel: is empty"), "{line}");
    }
}
