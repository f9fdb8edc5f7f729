//! A command that is stopped early leaves the results of a finished one in place.

use crate::overwriting::lab;
use crate::program::Lab;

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
