//! The facts that a report has without `--verbose`, and those that it leaves out.

use serde_json::Value;

use crate::support::program::Lab;

const STALLED: &str = "
name: failover
version: 8.0.0-rc1
rules:
  brief: {hand-over: hold 500ms then error TRYAGAIN}
nodes: [{name: old}, {name: new, replica_of: old}]
network: {latency: 10ms}
clients: [{name: web, count: 5, library: valkey-go-redirect, workload: {mix: {get: 1}}}]
timeline:
  - {at: 1s, do: {command: {node: old, run: [FAILOVER TIMEOUT 10000]}}}
  - when: {node: old, failover_state: failover-in-progress}
    do: {clog: {from: old, to: new, lasts: 300ms}}
phases: {faults_until: 2s, load_until: 3s}";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("s.yaml", STALLED);
    lab
}

#[test]
fn a_flagged_run_names_its_clients_and_its_command_and_ends_with_its_verdict() {
    let lab = lab();
    let text = lab.run(&["run", "s.yaml"]).stdout;
    assert!(text.lines().count() <= 30, "{text}");
    assert_eq!(text.lines().last(), text.lines().next());

    let (_, run) = lab.json(&["run", "s.yaml", "--no-advice"]);
    let finding = &run["findings"][0];
    let client = finding["client"].as_str().unwrap();
    let names = text.lines().find(|line| line.starts_with("Bounced: "));
    assert!(names.is_some_and(|names| names.contains(client)), "{text}");

    let heading = text.lines().find(|line| line.starts_with("bounce from"));
    let (_, command) = heading.expect(&text).rsplit_once(", ").unwrap();
    let command = command.trim_end_matches(" (owner: servers)");
    assert!(text.contains(&format!("to old: {command} →")), "{text}");
    assert!(text.contains("operator to old: FAILOVER TIMEOUT"), "{text}");

    assert_eq!(run["required_steps"][0]["is_only_subject"], true);
    assert!(!text.contains("depends on"), "{text}");
}

#[test]
fn a_replay_has_fields_for_outcomes_and_targets() {
    let lab = lab();
    let story = lab.run(&["replay", "s.yaml", "--all", "--json"]).stdout;
    let lines = story
        .lines()
        .map(|line| serde_json::from_str(line).unwrap());
    let lines: Vec<Value> = lines.collect();
    let (_, run) = lab.json(&["run", "s.yaml", "--no-advice"]);

    let served = lines.iter().filter(|line| line["outcome"] == "served");
    assert_eq!(run["commands"]["served"], served.count());

    let is_hop = |line: &&Value| line["kind"] == "command" && line["target"].is_string();
    let hops: Vec<&Value> = lines.iter().filter(is_hop).collect();
    assert_eq!(run["hops"]["total"], hops.len());
    for hop in hops {
        let expected = if hop["other"] == "old" { "new" } else { "old" };
        assert_eq!(hop["target"], expected, "{hop}");
    }
}

#[test]
fn the_markdown_of_a_comparison_says_what_was_compared_and_how() {
    let lab = lab();
    let command = "rebound compare s.yaml --seeds 2 --vary rule=none,brief --table markdown";
    let markdown = lab.shell(command).stdout;
    let release = lab.run(&["--version"]).stdout;

    for part in [
        "runs `FAILOVER TIMEOUT 10000 on old`",
        "`web` (5 clients)",
        "hand-over: hold 500ms then error TRYAGAIN",
        release.trim().trim_start_matches("rebound "),
        command,
    ] {
        assert!(markdown.contains(part), "{part}: {markdown}");
    }
}
