//! Tests that the views of a large cluster show the shard that fails, and summarize the others.

use std::sync::Arc;

use rebound_sim::ScenarioRunner;
use rebound_sim::results::RunReport;
use rebound_sim::scenario::{Plan, parse};
use rebound_sim::trace::{Record, Sink};
use rebound_view::diagram::{DiagramBuilder, DiagramRowContent};
use rebound_view::{
    ClusterFocus, NarratingSink, StoryFilter, StoryLine, TimeWindow, TimelineBuilder,
};

/// Nine shards of two nodes, in which `s3` crashes.
fn plan() -> Arc<Plan> {
    let shard = |n| format!(r#"{{"name": "s{n}"}}, {{"name": "r{n}", "replica_of": "s{n}"}}"#);
    let nodes: Vec<String> = (0..9).map(shard).collect();
    let text = format!(
        r#"{{"name": "large", "version": "8.1.3", "cluster": {{}}, "nodes": [{}],
            "config": {{"cluster-node-timeout": "1s"}},
            "timeline": [{{"at": "100ms", "do": {{"crash": {{"node": "s3"}}}}}}],
            "phases": {{"faults_until": "4s", "load_until": "4s"}}}}"#,
        nodes.join(", ")
    );
    Arc::new(parse(&text, "large.json").unwrap_or_else(|error| panic!("{error}")))
}

fn run(plan: &Arc<Plan>, sink: &mut dyn Sink) -> RunReport {
    ScenarioRunner::new(Arc::clone(plan), plan.version).run(1, sink)
}

fn story(plan: &Arc<Plan>, records: &[Record], filter: StoryFilter) -> Vec<StoryLine> {
    let mut sink = NarratingSink::new(plan, plan.version, filter, None, Vec::new());
    records.iter().for_each(|record| sink.record(record));
    sink.finish()
}

fn has(lines: &[StoryLine], who: &str, words: &str) -> bool {
    (lines.iter()).any(|line| line.who == who && line.words.starts_with(words))
}

#[test]
fn a_story_summarizes_other_nodes_unless_they_are_selected() {
    let (plan, mut records) = (plan(), Vec::new());
    run(&plan, &mut records);
    let lines = story(&plan, &records, StoryFilter::story(Vec::new()));
    assert!(lines.len() < 50, "{lines:#?}");
    assert!(lines.is_sorted_by_key(|line| line.at_ns));
    assert!(has(&lines, "r3", "promotes itself"), "{lines:#?}");
    assert!(
        has(&lines, "16 other nodes", "mark `s3` as failed"),
        "{lines:#?}"
    );
    assert!(has(&lines, "8 other nodes", "vote for `r3`"), "{lines:#?}");
    assert!(lines.iter().all(|line| line.who != "s5"), "{lines:#?}");

    let mut selected = StoryFilter::story(Vec::new());
    selected.nodes = Some(vec![plan.names().node_named("s5").expect("a node")]);
    assert!(has(
        &story(&plan, &records, selected),
        "s5",
        "votes for `r3`"
    ));
}

#[test]
fn a_diagram_has_columns_only_for_the_shard_that_fails() {
    let plan = plan();
    let mut builder =
        DiagramBuilder::new(&plan, plan.version, StoryFilter::story(Vec::new()), None);
    let report = run(&plan, &mut builder);
    let diagram = builder.finish(&report, None);
    let columns: Vec<&str> = diagram.columns.iter().map(|it| it.name.as_str()).collect();
    assert_eq!(columns, ["s3", "r3"]);
    let is_summary = |content: &DiagramRowContent| matches!(content, DiagramRowContent::Note(note) if note.label.starts_with("8 other nodes vote for r3"));
    assert!(diagram.rows.iter().any(|row| is_summary(&row.what)));
    assert!(diagram.rows.len() < 50, "{:#?}", diagram.rows);
}

#[test]
fn a_timeline_has_one_lane_for_all_other_nodes() {
    let plan = plan();
    let mut focus = ClusterFocus::new(&plan).expect("a large cluster");
    let report = run(&plan, &mut focus);
    focus.rank(&report);
    let (from, until) = (0, None);
    let mut builder = TimelineBuilder::new(
        &plan,
        plan.version,
        TimeWindow { from, until },
        Some(&focus),
    );
    run(&plan, &mut builder);
    let timeline = builder.finish(&report);
    let lanes: Vec<&str> = timeline.lanes.iter().map(|it| it.name.as_str()).collect();
    assert_eq!(lanes, ["s3", "r3", "other nodes", "the operator"]);
    assert!(u64::from(timeline.events.len()) < report.events / 20);
    let mut sentences = timeline.texts.sentences.iter();
    assert!(sentences.any(|it| it.starts_with("(16) mark `s3` as failed")));
}
