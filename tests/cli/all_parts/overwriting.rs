//! No output replaces a user's file, and every output replaces its own earlier version.

use std::fs;

use crate::sampling::each_in_ci;
use crate::support::overwriting::{SCENARIO, lab};
use crate::support::program::Lab;

#[track_caller]
fn assert_refused(lab: &Lab, line: &str, victim: &str, reason: &str) {
    let before = fs::read(lab.path(victim)).unwrap();
    let ended = lab.shell(&format!("rebound {line}"));

    assert_eq!(ended.code, 2, "{line}: {}", ended.stderr);
    assert!(ended.stderr.contains(reason), "{line}: {}", ended.stderr);
    assert_eq!(ended.stdout, "", "{line}");
    assert_eq!(fs::read(lab.path(victim)).unwrap(), before, "{line}");
}

#[test]
fn an_option_that_swallows_an_input_is_refused_before_any_other_output() {
    let lab = lab();
    lab.write("a.yaml", SCENARIO);
    let cases = [
        "check --sarif other --junit",
        "check --summary",
        "check -o",
        "run --record",
        "run --history",
        "run --html",
        "sweep --resume",
        "compare --html",
        "report -o",
        "shrink -o",
        "merge -o",
        "serve --record",
    ];
    for command in each_in_ci(3, cases) {
        assert_refused(
            &lab,
            &format!("{command} *.yaml"),
            "a.yaml",
            "which is a scenario",
        );
    }
    assert!(!lab.path("other").exists());

    assert_refused(&lab, "sweep missing --junit a.yaml", "a.yaml", "a scenario");
    assert_refused(
        &lab,
        "scenarios clean-failover -o a.yaml",
        "a.yaml",
        "a scenario",
    );
    assert_refused(&lab, "explore -o *.yaml", "a.yaml", "expected a folder");
    assert_refused(
        &lab,
        "run --html a.yaml",
        "a.yaml",
        "--html has taken a.yaml",
    );

    lab.write("a.conf", "port 6379\n");
    for line in ["drill --html", "init --force -o"] {
        assert_refused(
            &lab,
            &format!("{line} *.conf"),
            "a.conf",
            "a configuration file",
        );
    }
}

#[test]
fn a_file_is_recognised_in_any_encoding_and_despite_mistakes() {
    let lab = lab();
    let cases = [
        ("plain", SCENARIO, "a scenario"),
        (
            "unclosed",
            "# mine\nname: x\nnodes: [{name: a\n",
            "a scenario",
        ),
        (
            "cut.json",
            "// mine\n{\"name\": \"x\", \"nodes\": [",
            "a scenario",
        ),
        ("typos.yml", "nmae x\n", "a configuration"),
        (
            "seeds",
            "{\"schema\": \"rebound.regressions/1\"}",
            "a regression",
        ),
        ("regressions.json", "<<<<<<< HEAD\n", "a regression"),
        (
            "server",
            "## Ours\nport 6379\nappendonly maybe\n",
            "a configuration",
        ),
        ("users", "user app on nopass ~* +@all\n", "a configuration"),
        (
            "proxy",
            "backend valkey\n  server a 10.0.0.1:6379 check\n",
            "a configuration",
        ),
        (
            "compose",
            "services:\n  a: {image: valkey}\n",
            "a configuration",
        ),
        ("pods.json", "{\"apiVersion\": \"v1\"}", "a configuration"),
        (
            "info.txt",
            "# Server\nredis_version:7.2.4\nrole:master\n",
            "a configuration",
        ),
        (
            "state.txt",
            "10.0.0.1:6379> INFO\nrole:master\n",
            "the saved state",
        ),
        ("worker.py", "import valkey\n", "a program"),
        ("start", "#!/bin/sh\n", "a program"),
    ];
    for (name, text, kind) in each_in_ci(4, cases) {
        let marked = format!("\u{feff}{text}");
        let utf16 = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.into(), marked.into_bytes(), utf16] {
            fs::write(lab.path(name), bytes).unwrap();
            assert_refused(&lab, &format!("check s.yaml --junit {name}"), name, kind);
        }
    }
}

#[test]
fn links_and_other_spellings_hide_no_file() {
    let lab = lab();
    lab.write("data", "anything\n");
    lab.write("app.py", "pass\n");
    assert_eq!(
        lab.shell("ln data hard && ln -s data soft && ln -s app.py out.xml && ln -s . here")
            .code,
        0
    );

    for line in [
        "run data --html hard",
        "run data --html soft",
        "run - --html data < data",
        "sweep s --since data --junit here/data",
        "test --junit data -- sh data",
        "run s --history data --program 'web=sh data'",
    ] {
        assert_refused(&lab, line, "data", "also an input");
    }
    assert_refused(&lab, "check --junit out.xml", "app.py", "a program");
    assert_refused(
        &lab,
        "sweep s --resume new --junit here/new",
        "s.yaml",
        "both name",
    );
}

#[test]
fn an_earlier_output_is_kept_from_the_command_that_reads_it() {
    let lab = lab();
    lab.shell("rebound sweep s --seeds 1 --resume shard --json -o result; rebound run s --history history");

    assert_refused(&lab, "merge --junit shard other", "shard", "a checkpoint");
    assert_refused(&lab, "report -o result other", "result", "a JSON result");
    assert_refused(
        &lab,
        "check-history -o history other",
        "history",
        "a history",
    );
    assert_ne!(lab.shell("rebound merge shard -o shard").code, 2);
}

#[test]
fn every_output_replaces_an_empty_file_and_then_itself() {
    let lab = lab();
    let cases = [
        "run s -o",
        "run s -q -o",
        "run s --json -o",
        "run s --record",
        "run s --history",
        "replay s -o",
        "replay s --json -o",
        "replay s --state --json -o",
        "replay s --format svg -o",
        "replay s --format mermaid -o",
        "sweep s --seeds 1 -o",
        "sweep s --seeds 1 -q -o",
        "sweep s --seeds 1 --junit",
        "sweep s --seeds 1 --sarif",
        "sweep s --seeds 1 --summary",
        "compare s --seeds 1 --versions 8.1,9.1 --summary",
        "compare s --seeds 1 --versions 8.1,9.1 -o",
        "check s -o",
        "report s -o",
        "shrink s -o",
        "init sentinel.conf --force -o",
        "scenarios clean-failover -o",
        "schema scenario -o",
        "schema regressions -o",
        "libraries lettuce -o",
        "versions -o",
        "completions bash -o",
        "completions zsh -o",
    ];
    for line in each_in_ci(7, cases) {
        lab.write("out", "");
        for _ in 0..2 {
            let ended = lab.shell(&format!("rebound {line} out"));
            assert_ne!(ended.code, 2, "{line}: {}", ended.stderr);
            assert_ne!(lab.read("out"), "", "{line}");
        }
    }
}

#[test]
fn devices_pipes_and_the_step_summary_are_written() {
    let lab = lab();
    lab.write("step", "services:\n");
    let ended = lab.shell(
        "mkfifo pipe; timeout 60 cat pipe > piped &
         GITHUB_STEP_SUMMARY=step rebound sweep s --seeds 1 --summary step --junit /dev/stdout \
             --sarif pipe --html /dev/null -o /dev/null; wait",
    );

    assert!(ended.stdout.contains("<testsuites"), "{}", ended.stderr);
    assert!(lab.read("piped").contains("\"runs\""));
    assert!(lab.read("step").starts_with("services:\n## rebound sweep"));
}

#[test]
fn a_scenario_in_an_output_folder_gives_way_only_to_its_next_version() {
    let lab = lab();
    let line = "explore clean-failover --version 8.0.0-rc1 --clients 1 --commands 1 -o found";
    for _ in 0..2 {
        let ended = lab.shell(&format!("rebound {line}"));
        assert_eq!(ended.code, 1, "{}", ended.stderr);
    }

    let file = "found/clean-failover-bounce.json";
    lab.write(file, r#"{"name": "mine", "nodes": [{"name": "a"}]}"#);
    assert_refused(&lab, line, file, "it is a scenario");
}

#[test]
fn a_replaced_file_keeps_its_mode() {
    use std::os::unix::fs::PermissionsExt;

    let lab = lab();
    for mode in [0o600, 0o664, 0o755] {
        lab.write("out.txt", "");
        fs::set_permissions(lab.path("out.txt"), fs::Permissions::from_mode(mode)).unwrap();

        lab.shell("umask 022; rebound run s.yaml --no-advice -o out.txt");

        assert!(lab.read("out.txt").contains("flagged"));
        let found = fs::metadata(lab.path("out.txt")).unwrap().permissions();
        assert_eq!(found.mode() & 0o777, mode);
    }
}

#[test]
fn a_stopped_shrink_leaves_a_finished_result_in_place() {
    let lab = lab();
    let shrink = "rebound shrink s.yaml -j 1 --out small.json";
    assert_eq!(lab.shell(shrink).code, 0);
    let finished = lab.read("small.json");

    // The second stopped search replaces the result of the first.
    for _ in 0..2 {
        let stopped = lab.shell(&format!("{shrink} --max-time 0"));
        assert_eq!(stopped.code, 3, "{}", stopped.stderr);
        assert!(stopped.stderr.contains("small.json stays as it is"));
        assert!(stopped.stdout.contains("replay small.stopped.json"));
        assert_eq!(lab.read("small.json"), finished);
    }
    assert_eq!(lab.shell("rebound run small.stopped.json").code, 1);

    let again = lab.shell("rebound shrink small.json --out small.json --max-time 0");
    assert_eq!(again.code, 3, "{}", again.stderr);
    assert_eq!(lab.read("small.json"), finished);
}

#[test]
fn a_stopped_fault_search_leaves_earlier_scenarios_in_place() {
    let lab = lab();
    let search = "rebound sweep s.yaml --swarm -j 1 --keep finds";
    assert_eq!(lab.shell(&format!("{search} --seeds 0..1")).code, 1);
    lab.shell("cp -R finds earlier");

    let stopped = lab.shell(&format!("{search} --seeds 1..100000 --max-time 1s"));
    let changed = lab.shell("diff -r earlier finds | grep -v '^Only in finds'");
    assert_eq!(changed.stdout, "");

    let mut commands = stopped.stdout.lines();
    let command = commands.find(|line| line.contains(".stopped.json"));
    assert_eq!(lab.shell(command.expect(&stopped.stdout)).code, 1);
}

#[test]
fn an_own_file_is_recognised_whatever_precedes_its_keys() {
    let lab = lab();
    let padding = "A packet is lost. ".repeat(70_000);
    for name in ["small.json", "small.yaml"] {
        let shrink = format!("rebound shrink s.yaml -j 1 --out {name}");
        assert_eq!(lab.shell(&shrink).code, 0);
        let finished = lab.read(name);

        let (start, rest) = finished.split_once("description").unwrap();
        let (colon, rest) = rest.split_once(": \"").unwrap();
        let large = format!("{start}description{colon}: \"{padding}{rest}");
        lab.write(name, &large);
        assert_refused(&lab, &format!("run s.yaml -o {name}"), name, "a scenario");
        assert_eq!(lab.shell(&shrink).code, 0);
        assert_eq!(lab.read(name), finished);
    }

    let sweep = "rebound sweep s.yaml --seeds 1 --no-advice --sarif out.sarif";
    assert_eq!(lab.shell(sweep).code, 1);
    let large = lab.read("out.sarif").replacen(
        "\"tool\"",
        &format!("\"name\": \"{padding}\",\n\"tool\""),
        1,
    );
    lab.write("out.sarif", &large);
    assert_eq!(lab.shell(sweep).code, 1);
}

#[test]
#[ignore = "large: saves a schedule of several megabytes"]
fn a_scenario_that_is_too_large_for_yaml_is_saved_so_that_it_opens() {
    let lab = Lab::empty();
    let scenario = "\
name: failover
version: 8.0.0-rc1
nodes: [{name: old}, {name: new, replica_of: old}]
network: {latency: 1ms, loss: 2%}
clients: [{name: web, count: 50, library: valkey-go-redirect}]
timeline: [{at: 2s, do: {command: {node: old, run: [FAILOVER TIMEOUT 10000]}}}]
";
    lab.write("s.yaml", scenario);
    let shrink = "rebound shrink s.yaml --seed 5 -j 1 --max-time 0 --out large.yaml";
    assert_eq!(lab.shell(shrink).code, 3);
    assert!(lab.read("large.yaml").len() > 2 << 20);

    assert_eq!(lab.shell("rebound run large.yaml --no-advice").code, 1);
    assert_eq!(lab.shell(shrink).code, 3);
}
