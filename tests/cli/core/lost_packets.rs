//! Lost packets in `replay`, diagrams, `run` and `cause`. The truth is the run's recorded schedule.

use std::path::Path;
use std::sync::Arc;

use rebound_sim::ScenarioRunner;
use rebound_sim::scenario::load;
use rebound_sim::trace::NoTrace;
use rebound_view::{TimeWindow, TimelineBuilder};
use serde_json::Value;

use crate::support::commands::assert_valid;
use crate::support::deciding_facts::{input, unwrapped};
use crate::support::program::Lab;

/// The answer to the SYN of the hand-over.
const DECISIVE: &str = "old>new backward-losses 1.1";

fn run(lab: &Lab, command: &str, options: &[&str]) -> String {
    let lossy = input("lossy");
    let ended = lab.run(&[&[command, &lossy, "--seed", "62"], options].concat());
    assert_eq!(ended.stderr, "");
    ended.stdout
}

#[test]
fn a_replay_shows_every_lost_packet_in_order() {
    let lab = Lab::empty();
    run(&lab, "run", &["--record", "schedule.json", "--quiet"]);
    let recorded = lab.read("schedule.json").matches("ward-losses ").count();
    assert!(recorded > 100, "{recorded}");

    let story = run(&lab, "replay", &["--all", "--format", "json"]);
    let lines: Vec<Value> = story.lines().map(|line| line.parse().unwrap()).collect();
    assert!(lines.is_sorted_by_key(|line| line["at_ns"].as_u64()));
    let count = |part: &str| {
        let words = lines.iter().map(|line| line["words"].as_str().unwrap());
        words.filter(|words| words.contains(part)).count()
    };
    assert_eq!(count("PACKET LOST"), recorded);
    assert!((recorded / 2..recorded).contains(&count("retransmitted after a lost packet")));
}

#[test]
fn every_text_view_shows_the_loss_that_delays_the_hand_over() {
    let lab = Lab::empty();
    let story = unwrapped(&run(&lab, "replay", &[]));
    let line = "new PACKET LOST once on its way to `old`: SYN-ACK; the SYN that gets through is \
                retransmitted 1s later";
    assert!(story.contains(line), "{story}");

    let diagram = run(&lab, "replay", &["--format", "mermaid"]);
    assert!(diagram.contains("SYN-ACK (lost)"), "{diagram}");

    let why = "The network lost the SYN-ACK from `new` to `old` once, which delayed it by 1s.";
    let text = unwrapped(&run(&lab, "run", &["--no-advice"]));
    assert!(text.contains(why), "{text}");

    let phases = unwrapped(&run(&lab, "run", &["--no-advice", "--verbose"]));
    let phase = "`old` had demoted itself, and its hand-over waited for a retransmission";
    assert!(phases.contains(phase), "{phases}");
}

#[test]
#[ignore = "large: draws the page of a long lossy run, with the search for its fix"]
fn the_page_shows_the_loss_that_delays_the_hand_over() {
    let lab = Lab::empty();
    run(
        &lab,
        "report",
        &["--out", "page.html", "--from", "3s", "--until", "5s"],
    );
    let page = lab.read("page.html");
    assert!(page.contains("The network lost the SYN-ACK"));
}

#[test]
fn the_timeline_of_a_page_draws_losses_without_numbering_them() {
    let plan = Arc::new(load(Path::new(&input("lossy"))).unwrap());
    let window = TimeWindow {
        from: 0,
        until: None,
    };
    let mut builder = TimelineBuilder::new(&plan, plan.version, window, None);
    let mut runner = ScenarioRunner::new(Arc::clone(&plan), plan.version);
    let (report, choices) = runner.record(62, &mut builder);
    let timeline = builder.finish(&report);

    let recorded = choices.iter().filter(|it| it.name.what.ends_with("losses"));
    let drawn = timeline.undelivered.iter().filter(|message| {
        timeline.texts.sentences[message.text as usize].starts_with("PACKET LOST")
    });
    assert_eq!(drawn.count(), recorded.count());

    let mut records = Vec::new();
    runner.run(62, &mut records);
    assert_eq!(timeline.events.len() as usize, records.len());
    assert_eq!(runner.run(62, &mut NoTrace).trace_hash, report.trace_hash);
}

#[test]
#[ignore = "large: searches more than 100 lost packets for the decisive one"]
fn cause_names_the_loss_without_which_few_clients_bounce() {
    let lab = Lab::empty();
    let cause: Value = run(&lab, "cause", &["--format", "json"]).parse().unwrap();
    assert_valid(&lab, "cause", &cause);
    let losses = &cause["losses"];
    assert_eq!(losses["decisive"].as_array().unwrap().len(), 1, "{losses}");
    assert_eq!(losses["decisive"][0]["choice"], DECISIVE);
    assert_eq!(losses["with_all"]["clients"], 29);
    assert!(losses["without_decisive"]["clients"].as_u64() < Some(5));
}

#[test]
fn cause_finds_two_losses_that_decide_only_together() {
    let lab = Lab::empty();
    let scenario = serde_json::json!({
        "name": "s",
        "version": "8.0.0-rc1",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "network": {"latency": "2ms", "loss": "1%"},
        "clients": [{"name": "app", "library": "valkey-go-redirect", "arrive": "2500ms",
                     "workload": {"commands": 1, "mix": {"get": 1}}}],
        "timeline": [{"at": "1s", "do": {"command": {"node": "old", "run": ["FAILOVER TIMEOUT 5000"]}}}],
        "choices": {DECISIVE: 2, "old>new forward-losses 1.1": 2, "app/0>old forward-losses 1.2": 1},
    });
    lab.write("s.json", &scenario.to_string());
    let (_, cause) = lab.json(&["cause", "s.json", "--seed", "1"]);
    assert_valid(&lab, "cause", &cause);
    let decisive = cause["losses"]["decisive"].as_array().unwrap();
    let mut choices: Vec<_> = decisive
        .iter()
        .map(|loss| loss["choice"].as_str())
        .collect();
    choices.sort_unstable();
    assert_eq!(
        choices,
        [Some(DECISIVE), Some("old>new forward-losses 1.1")]
    );
    assert_eq!(cause["losses"]["without_decisive"]["findings"], 0);
}
