//! A command that is stopped early leaves the results of a finished one in place.

use crate::support::overwriting::lab;
use crate::support::program::Lab;

const OUTPUTS: &str = "--json -o r.json --junit r.xml --sarif r.sarif --summary r.md --html r.html";
const EXTENSIONS: [&str; 5] = ["json", "xml", "sarif", "md", "html"];

/// Runs `finished` and then `stopped`, which both write all [`OUTPUTS`].
fn assert_results_stay(lab: &Lab, finished: &str, stopped: &str) {
    let read_all = |stem| EXTENSIONS.map(|extension| lab.read(&format!("{stem}.{extension}")));
    lab.shell(finished);
    let earlier = read_all("r");

    let messages = lab.shell(stopped).stderr;
    assert!(read_all("r") == earlier, "{messages}");
    assert!(read_all("r.stopped").iter().all(|text| !text.is_empty()));
    assert!(messages.contains("r.stopped.xml"), "{messages}");
}

/// Returns a script that interrupts `command` once it has created its checkpoint.
fn interrupted(command: &str) -> String {
    format!(
        "{command} --resume state & \
         until [ -e state ] || ! kill -0 $!; do sleep 0.01; done; kill -INT $!; wait"
    )
}

#[test]
fn a_stopped_sweep_replaces_no_result() {
    let finished = format!("rebound sweep s.yaml -j 1 --no-advice {OUTPUTS} --seeds 0..2");
    let endless = format!("{finished}000000");

    assert_results_stay(&lab(), &finished, &format!("{endless} --max-time 50ms"));
    assert_results_stay(&lab(), &finished, &interrupted(&endless));
}

#[test]
fn an_interrupted_drill_leaves_its_baseline_in_place() {
    let drill = format!("rebound drill sentinel.conf -j 1 --clients 1 --no-advice {OUTPUTS}");
    let finished = format!("{drill} --no-variations --drill crash --seeds 1");

    assert_results_stay(&lab(), &finished, &interrupted(&drill));
}

#[test]
fn a_stopped_command_writes_to_a_free_path() {
    let lab = lab();
    lab.shell("rebound sweep s.yaml -j 1 --seeds 0..2000000 --max-time 50ms -o r.txt");

    assert!(lab.read("r.txt").contains("flagged"));
}

/// A run in which clients bounce, and which has random choices and remedies to try.
const BOUNCING: &str = "\
name: failover
version: 8.0.0-rc1
nodes: [{name: old}, {name: new, replica_of: old}]
network: {latency: 1ms}
clients: [{name: web, count: 50, library: valkey-go-redirect, workload: {mix: {get: 1}}}]
timeline:
  - {at: 1s, do: {command: {node: old, run: [FAILOVER TIMEOUT 10000]}}}
  - {when: {node: old, failover_state: failover-in-progress}, do: {clog: {from: old, to: new, lasts: 100ms}}}
phases: {load_until: 60s}
expect: [{findings: [bounce], verdict: flagged}]
";

/// Runs `command` until it has worker threads besides that of its signals, and sends it both signals
/// of `timeout -s INT`.
#[cfg(target_os = "linux")]
fn interrupt_when_busy(lab: &Lab, command: &str) -> crate::support::program::Ended {
    // A comparison has no result before one seed has finished in all of its rows.
    let pause = if command.starts_with("compare") {
        2.0
    } else {
        0.05
    };
    lab.shell(&format!(
        "rebound {command} -j 1 & \
         until [ $(ls /proc/$!/task | wc -l) -ge 3 ] || ! kill -0 $!; do sleep 0.01; done; \
         sleep {pause}; kill -INT $!; sleep 0.01; kill -INT $!; wait $!"
    ))
}

#[test]
#[cfg(target_os = "linux")]
fn every_command_with_many_runs_prints_its_results_so_far() {
    let lab = lab();
    lab.write("f.yaml", BOUNCING);
    let cases = [
        ("bisect f.yaml", 1, "bounce"),
        (
            "check f.yaml --passed --seeds-per-scenario 1000000",
            3,
            "every run flagged",
        ),
        ("cause f.yaml", 3, "root cause of bounce"),
        ("mutate f.yaml --seeds 0..1", 3, "0 detected"),
        (
            "compare s.yaml --vary repl-timeout=30s,60s --seeds 400000",
            3,
            "repl-timeout",
        ),
    ];

    for (command, code, result) in crate::sampling::each_in_ci(3, cases) {
        let ended = interrupt_when_busy(&lab, command);

        let text = ended.stdout.to_lowercase();
        assert_eq!(ended.code, code, "{command}: {}{text}", ended.stderr);
        assert!(
            text.contains(result) && text.contains("stopped"),
            "{command}: {text}"
        );
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_stopped_check_keeps_no_seed() {
    let lab = lab();
    lab.write("f.yaml", BOUNCING);

    let seeds: String = (1..40).map(|seed| format!(" --seed {seed}")).collect();
    let ended = interrupt_when_busy(&lab, &format!("check f.yaml --keep{seeds}"));
    assert_eq!(ended.code, 3, "{}", ended.stderr);
    assert!(!lab.path("scenarios/regressions.json").exists());
}
