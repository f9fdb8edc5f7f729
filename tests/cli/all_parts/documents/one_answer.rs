//! The law of a page: it gives one verdict and one figure for each thing, also in its pictures.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use itertools::Itertools;
use proptest::sample::select;

use super::{for_each_scenario, samples};
use crate::support::program::Lab;

/// Returns each part of `text` that lies between `start` and the next `end`.
fn all_between<'a>(text: &'a str, start: &str, end: &str) -> Vec<&'a str> {
    let pieces = text.split(start).skip(1);
    let parts = pieces.filter_map(|piece| piece.split_once(end));
    parts.map(|(part, _)| part).collect()
}

fn diagrams(html: &str) -> Vec<String> {
    let images = all_between(html, ";base64,", "\"").into_iter();
    let svgs = images.map(|image| STANDARD.decode(image).unwrap());
    svgs.map(|svg| String::from_utf8(svg).unwrap()).collect()
}

fn verdict_of_diagram(svg: &str) -> Option<&str> {
    let title = all_between(svg, "<title id=\"t\">", "</title>")[0];
    title.rsplit_once(": ").map(|(_, verdict)| verdict)
}

/// Returns the markup of each row of a drill or a test, from the name of its colour on.
fn rows(page: &str) -> Vec<&str> {
    let pieces = page.split("<details class=\"trial is-").skip(1);
    pieces
        .map(|piece| piece.split("<h2 ").next().unwrap())
        .collect()
}

fn name_of(row: &str) -> &str {
    all_between(row, "<b>", "</b>")[0]
}

/// Returns each part of a row that has a verdict of its own, or looks like a failure in a green row.
fn conflicts_in_rows(page: &str) -> Vec<String> {
    let mut conflicts = Vec::new();
    for row in rows(page) {
        let name = name_of(row);
        let pictures = diagrams(row);
        for verdict in pictures.iter().filter_map(|svg| verdict_of_diagram(svg)) {
            conflicts.push(format!("a diagram of {name} says {verdict}"));
        }

        if row.starts_with("clean") {
            let details = format!("{row}{}", pictures.concat());
            for mark in ["flagged", "FINDING", "is-finding", "class=\"n-finding"] {
                if details.contains(mark) {
                    conflicts.push(format!("the green row {name} has {mark}"));
                }
            }
        }
    }
    conflicts
}

/// Returns each drill's outage and loss, first from its row and then from the table of changes.
fn figures_stated_twice(page: &str) -> Vec<[[&str; 2]; 2]> {
    let table = all_between(page, "The effect of the changes</caption>", "</table>")[0];
    let mut pairs = Vec::new();
    for row in rows(page) {
        let figure = |name| all_between(row, &format!("<small>{name}</small> "), "<")[0];
        for line in all_between(table, &format!(">{}</th>", name_of(row)), "</tr>") {
            let cells = all_between(line, "<td>", "</td>");
            pairs.push([["outage", "lost writes"].map(figure), [cells[0], cells[2]]]);
        }
    }
    pairs
}

fn page_of(lab: &Lab, command: &str) -> String {
    let ended = lab.shell(&format!("rebound {command} --html p.html"));
    assert!(matches!(ended.code, 0 | 1 | 3), "{}", ended.stderr);
    lab.read("p.html")
}

#[test]
fn the_diagrams_of_a_run_have_its_verdict() {
    for_each_scenario(|lab, scenario, seed| {
        let page = page_of(lab, &format!("run s.yaml --seed {seed} --no-advice"));
        let verdict = all_between(&page, "<span class=\"verdict ", "\"")[0];
        let pictures = diagrams(&page);
        let stated = pictures.iter().map(|svg| verdict_of_diagram(svg));
        assert_eq!(stated.dedup().collect_vec(), [Some(verdict)], "{scenario}");
    });
}

#[test]
fn a_green_row_opens_to_no_other_verdict() {
    let libraries = select(&["redis-py", "go-redis", "jedis"][..]);
    let drills = select(&["crash", "silent-host", "failback"][..]);
    let mut explained = 0;
    for (library, drill, down_after) in samples((libraries, drills, 2..6), 4) {
        let command = format!(
            "drill --mode sentinel --client {library} --clients 1 --drill {drill} --seeds 1 \
             --no-variations --no-advice --set down-after-milliseconds={down_after}000"
        );
        let page = page_of(&Lab::empty(), &command);
        assert_eq!(conflicts_in_rows(&page), [""; 0], "{command}");
        explained += usize::from(page.contains("result does not count these findings"));
    }
    assert!(explained > 0, "no green row had a flagged run");
}

#[test]
#[ignore = "large: varies the assumptions of three drills, and searches for their fixes"]
fn a_drill_has_the_same_figures_in_both_tables_and_marks_those_of_another_assumption() {
    let lab = Lab::empty();
    lab.write(
        "sentinel.conf",
        "sentinel monitor db 10.1.1.1 6379 2\nsentinel down-after-milliseconds db 5000\n",
    );
    let page = page_of(
        &lab,
        "drill sentinel.conf --clients 1 --seeds 1 --drill crash,quick-restart,all-pods-restart",
    );
    assert_eq!(conflicts_in_rows(&page), [""; 0]);

    let pairs = figures_stated_twice(&page);
    assert_eq!(pairs.len(), 3);
    for [in_row, in_table] in &pairs {
        assert_eq!(in_row, in_table);
    }

    let losses = pairs.iter().map(|[[_, loss], _]| *loss).collect_vec();
    assert_eq!(losses, ["old data", "old data (as assumed: none)", "none"]);
    assert!(
        page.contains("do not show whether the changes remove the loss if servers start empty")
    );
}

/// Parses a time such as `1.5s` or `320ms`.
fn seconds(word: &str) -> f64 {
    let units = [("ms", 1e-3), ("us", 1e-6), ("s", 1.0)];
    let mut values = units
        .into_iter()
        .filter_map(|(unit, scale)| Some(word.strip_suffix(unit)?.parse::<f64>().ok()? * scale));
    values.next().expect(word)
}

#[test]
fn no_summary_of_a_diagram_spans_a_command_that_the_story_shows_waiting() {
    for (down_ms, latency_ms) in samples((1_100..2_000, 1..70), 10) {
        let scenario = format!(
            "name: s
nodes: [{{name: a}}]
network: {{latency: {latency_ms}ms}}
clients: [{{name: app, library: ioredis, workload: {{pace: {{closed: {{workers: 1, think: 300ms}}}}}}}}]
timeline: [{{at: 1s, do: {{crash: {{node: a, restart_after: {down_ms}ms}}}}}}]
phases: {{faults_until: 4s, load_until: 7s}}"
        );
        let lab = Lab::empty();
        lab.write("s.yaml", &scenario);
        let replay = "rebound replay s.yaml --client app/0";
        let story = lab.shell(replay).stdout;
        let diagram = lab.shell(&format!("{replay} --format mermaid")).stdout;

        let wait = all_between(&story, "is served, ", " after").into_iter();
        let wait = wait.max_by(|a, b| seconds(a).total_cmp(&seconds(b)));
        let wait = wait.expect(&story);
        let line = story.lines().find(|line| line.contains(wait)).unwrap();
        let served_at = seconds(line.split_whitespace().next().unwrap());
        assert!(
            diagram.contains(&format!("served after {wait}")),
            "{diagram}"
        );

        let summaries = diagram
            .lines()
            .filter(|line| line.contains("without delay"));
        let periods = summaries.map(|line| {
            let (_, until) = line.rsplit_once(' ').unwrap();
            seconds(all_between(line, ": ", " ")[0])..=seconds(until)
        });
        let (earlier, later): (Vec<_>, Vec<_>) =
            periods.partition(|period| *period.start() < served_at);
        assert!(!earlier.is_empty() && !later.is_empty(), "{diagram}");
        for period in earlier {
            assert!(*period.end() <= served_at - seconds(wait), "{diagram}");
        }
    }
}
