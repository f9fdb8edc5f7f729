//! Every format gives a failover's row its reason, its remedy and a replay command that works.

use itertools::Itertools;
use serde_json::Value;

use crate::support::program::Lab;

pub const FORMATS: &str = "--junit j.xml --summary s.md --html p.html";

const DRILL: &str = "rebound drill --client lettuce --clients 1 --set pace.closed.think=200ms --no-variations --no-advice -v";

/// Returns the terminal's text with single spaces, and the files of [`FORMATS`].
pub fn all_formats(lab: &Lab, terminal: &str) -> [String; 4] {
    [
        terminal.split_whitespace().join(" "),
        lab.read("j.xml"),
        lab.read("s.md"),
        lab.read("p.html"),
    ]
}

pub fn replay_commands(text: &str) -> Vec<&str> {
    text.lines()
        .filter_map(|line| Some(&line[line.find("rebound replay ")?..]))
        .collect()
}

/// Pastes a replay command into a shell, and returns the report of the same run.
#[track_caller]
pub fn replayed(lab: &Lab, command: &str) -> Value {
    let story = lab.shell(command);
    assert!(
        story.stderr.is_empty() && !story.stdout.is_empty(),
        "{command}: {}",
        story.stderr
    );

    let run = lab.shell(&command.replacen("rebound replay", "rebound run --format json", 1));
    serde_json::from_str(&run.stdout).expect(&run.stderr)
}

#[test]
#[ignore = "large: runs every drill of a Sentinel deployment"]
fn the_drill_that_loses_all_data_comes_first_and_is_explained_in_every_format() {
    let lab = Lab::empty();
    // No command can read this input again.
    let ended = lab.shell(&format!(
        "printf 'sentinel monitor db 10.1.1.1 6379 2\\nsentinel down-after-milliseconds db 5000\\n' | {DRILL} - --seeds 1 {FORMATS}"
    ));
    assert!(ended.stdout.contains("11 drills found"), "{}", ended.stderr);

    let command = replay_commands(&ended.stdout)[0];
    assert!(command.contains("quick-restart"), "{command}");
    assert!(replayed(&lab, command)["writes"]["lost"].as_u64() > Some(100));
    for report in all_formats(&lab, &ended.stdout) {
        assert!(report.contains(command), "{report}");
    }

    let junit = junit_parser::from_reader(lab.read("j.xml").as_bytes()).unwrap();
    let case = junit.suites[0]
        .cases
        .iter()
        .find(|case| case.name.contains("quick-restart"))
        .unwrap();
    let text = &case.status.failure_as_ref().text;
    for part in ["erases all data", "\nwhy ", command] {
        assert!(text.contains(part), "{text}");
    }

    let page = lab.read("p.html");
    let (_, rows) = page.split_once("<span class=\"subject\"><b>").unwrap();
    assert!(rows.starts_with("quick-restart"));
}

#[test]
#[ignore = "large: runs a drill of three seeds, resumes it twice and replays its worst seed"]
fn a_resumed_drill_replays_its_worst_seed() {
    let lab = Lab::empty();
    let drill = format!(
        "{DRILL} --mode sentinel --set down-after-milliseconds=1000 --drill crash --seeds 3 --max-outage 1s --resume state.json"
    ).replace("lettuce", "lettuce-master-replica");
    let first = lab.shell(&drill);
    std::fs::remove_dir_all(lab.path("rebound-drill")).unwrap();
    assert_eq!(lab.shell(&drill).stdout, first.stdout);

    let report: Value =
        serde_json::from_str(&lab.shell(&format!("{drill} --format json")).stdout).unwrap();
    let runs = report["drills"][0]["sample"]["runs"].as_array().unwrap();
    let outage = |run: &Value| run["harm"]["outage_ns"].as_u64();
    let worst = runs.iter().max_by_key(|run| outage(run)).unwrap();
    assert_ne!(worst["seed"], 1, "the default seed would prove nothing");

    let run = replayed(&lab, replay_commands(&first.stdout)[0]);
    assert_eq!(run["harm"]["outage_ns"].as_u64(), outage(worst));
}

#[test]
fn the_folder_of_scenarios_never_stops_a_drill() {
    let lab = Lab::empty();
    lab.write("valkey.conf", "port 6379\n");
    let drill = |files| {
        lab.shell(&format!(
            "{DRILL} {files} --drill crash --seeds 1 --max-outage 1s"
        ))
    };
    assert_eq!(drill("*").stdout, drill("*").stdout);

    std::fs::remove_dir_all(lab.path("rebound-drill")).unwrap();
    lab.write("rebound-drill", "a file");
    let blocked = drill("valkey.conf");
    assert_eq!(blocked.code, 1);
    assert!(
        blocked
            .stderr
            .contains("warning: cannot create rebound-drill"),
        "{}",
        blocked.stderr
    );
}

#[test]
#[ignore = "large: benchmarks two versions over 20 seeds of each failover"]
fn the_benchmark_replays_a_difference_on_both_builds() {
    let lab = Lab::empty();
    let ended = lab.shell("rebound compare --versions 9.1,8.0.1 --failover standalone/planned,frozen-primary --seeds 20 --summary s.md --html p.html");
    let commands = replay_commands(&ended.stdout);
    assert_eq!(commands, replay_commands(&lab.read("s.md")));

    let outage =
        |command| replayed(&lab, command)["groups"][0]["writes"]["longest_outage_ns"].as_u64();
    assert!(outage(commands[0]) < outage(commands[1]));

    let page = lab.read("p.html");
    let (_, rows) = page.split_once("<details class=\"trial ").unwrap();
    assert!(rows.starts_with("is-flagged") && rows.contains(commands[1]));
    assert!(page.contains("the model of 9.1"));
}
