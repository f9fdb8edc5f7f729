//! Each figure and verdict of the terminal's text is also on the page and in the summary.

use std::collections::BTreeSet;

use crate::program::Lab;

const SCENARIO: &str = "
name: s
version: 8.0.0-rc1
nodes: [{name: old}, {name: new, replica_of: old}]
clients:
  - {name: app, count: 2, library: valkey-java-redirect, start: old, workload: {pace: {closed: {workers: 1, think: 50ms}}}}
network: {latency: 5ms}
timeline:
  - {at: 1s, do: {command: {node: old, run: [FAILOVER TO new 6379]}}}
  - {when: {node: old, becomes: replica}, do: {clog: {from: old, to: new, lasts: 200ms}}}
phases: {faults_until: 2s, load_until: 3s}
expect: [{verdict: clean}]";

const VERDICTS: [&str; 5] = ["clean", "flagged", "inconclusive", "passed", "failed"];

/// Returns the verdicts of a text, and its numbers with their units.
fn figures(text: &str) -> BTreeSet<String> {
    let words = text.split(|char: char| !char.is_alphanumeric() && !".,%".contains(char));
    let is_figure = |word: &String| {
        word.starts_with(|char: char| char.is_ascii_digit()) || VERDICTS.contains(&word.as_str())
    };
    let words = words.map(|word| word.trim_matches(['.', ',']).to_lowercase());
    words.filter(is_figure).collect()
}

/// Returns the text of a page without its tags, so that no coordinate passes for a figure.
fn without_tags(page: &str) -> String {
    let (_, main) = page.split_once("<main").unwrap();
    let (main, _) = main.split_once("</main>").unwrap();
    let texts = main.split('<').filter_map(|piece| piece.split_once('>'));
    texts.map(|(_, text)| format!("{text} ")).collect()
}

#[test]
fn every_format_has_the_figures_of_the_terminal() {
    let lab = Lab::empty();
    lab.write("s.yaml", SCENARIO);
    let mut gaps = Vec::new();
    for command in [
        "run s.yaml --seed 0",
        "run s.yaml --version 8.0.1",
        "drill --client lettuce --clients 1 --drill crash --seeds 1 --no-variations --no-advice --summary s.md",
        "sweep s.yaml --seeds 0..3 --summary s.md",
        "check s.yaml --seeds-per-scenario 2 --summary s.md",
        "compare s.yaml --seeds 0..2 --versions 8.0.0-rc1,8.0.1 --summary s.md",
        "compare s.yaml --seeds 0..2 --vary latency=5ms,9ms --summary s.md",
    ] {
        let ended = lab.shell(&format!("rebound {command} --html p.html"));
        // The speed depends on the machine, and the rows of a chart have other bins than its picture.
        let is_compared = |line: &&str| !line.contains("seeds/s") && !line.contains("  max ");
        let lines: Vec<&str> = ended.stdout.lines().filter(is_compared).collect();
        let printed = figures(&lines.join(" "));
        assert!(printed.len() > 4, "{command}: {}", ended.stderr);

        let mut formats = vec![("page", without_tags(&lab.read("p.html")))];
        if command.contains("--summary") {
            formats.push(("summary", lab.read("s.md").replace("&#35;", "#")));
        }
        for (name, text) in formats {
            let shown = figures(&text);
            let missing = printed.difference(&shown);
            gaps.extend(missing.map(|figure| format!("the {name} of {command} lacks {figure}")));
        }
    }
    assert!(gaps.is_empty(), "{gaps:#?}");
}
