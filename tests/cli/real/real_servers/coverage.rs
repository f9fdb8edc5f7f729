//! Line coverage, through the library's interface.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_host::ServerBinarySelection;
use rebound_host::coverage::{ChangedLines, LineSelection, WatchedLines};
use rebound_sim::{ScenarioRunner, scenario};

use super::{CoverageRecorder, Workspace};

const SOURCE: &str = include_str!("fake_server.c");

/// Returns the number of the fake server's line that ends with this comment.
fn line(comment: &str) -> u32 {
    let ending = format!("/* {comment} */");
    let index = SOURCE.lines().position(|line| line.ends_with(&ending));
    index.unwrap() as u32 + 1
}

/// Selects the lines of a diff of `path` with these hunks.
fn diff(path: &str, hunks: &str) -> LineSelection {
    let mut selection = LineSelection::default();
    let text = format!("--- a/{path}\n+++ b/{path}\n{hunks}");
    selection.changed = Some(ChangedLines::parse(&text).unwrap());
    selection
}

/// Runs one idle node twice, and returns the trace hash and the reached lines of the second run.
fn run(server: &Path, watched: Option<&Arc<WatchedLines>>) -> (String, BTreeSet<u32>) {
    let plan = scenario::parse(r#"{"name": "s", "nodes": [{"name": "a"}]}"#, "s.json").unwrap();
    let mut selection = ServerBinarySelection::new(server);
    selection.watched_lines = watched.cloned();
    let mut runner = ScenarioRunner::new(plan.into(), selection.behaviour().unwrap());
    let [first, second] = [(); 2].map(|()| {
        let mut sink = CoverageRecorder::default();
        (runner.run(1, &mut sink).trace_hash, sink.0.lines)
    });
    assert_eq!(first, second);
    second
}

#[test]
fn a_run_reports_the_lines_of_the_server_and_its_child_and_keeps_its_trace() {
    let workspace = Workspace::new();
    let server = workspace.fake_server("serve", "-rdynamic -g");
    let mut selection = LineSelection::default();
    selection.files.push("fake.c".to_owned());
    let watched = Arc::new(WatchedLines::load(&server, &selection).unwrap());
    let (hash, reached) = run(&server, Some(&watched));
    assert_eq!(run(&server, None), (hash, BTreeSet::new()));
    let ids = &watched.files()[0].lines;
    assert_eq!(
        ["in the parent", "in the child", "never"]
            .map(|comment| reached.contains(&ids[&line(comment)])),
        [true, true, false]
    );
}

#[test]
fn a_diff_selects_its_added_lines_with_code_and_a_neighbour_of_each_deletion() {
    let workspace = Workspace::new();
    let server = workspace.fake_server("serve", "-rdynamic -g");
    let (parent, child, never) = (line("in the parent"), line("in the child"), line("never"));
    // A comment, a deletion, a line that runs, and two that do not.
    let hunks = format!(
        "@@ -1 +1 @@\n-x\n+y\n@@ -{child} +{},0 @@\n-x\n\
         @@ -{parent} +{parent} @@\n-x\n+y\n@@ -{never} +{never},2 @@\n-x\n+y\n+z\n",
        child - 1
    );
    let watched = Arc::new(WatchedLines::load(&server, &diff("fake.c", &hunks)).unwrap());
    let reached = run(&server, Some(&watched)).1;
    let lines = &watched.files()[0].lines;
    let missed = lines.iter().filter(|(_, id)| !reached.contains(id));
    assert_eq!((reached.len(), lines.len()), (2, 4));
    assert!(missed.map(|(line, _)| *line).eq([never, never + 1]));
}

#[test]
fn a_program_or_a_diff_that_cannot_be_watched_is_refused() {
    let workspace = Workspace::new();
    let stripped = workspace.fake_server("exit", "-rdynamic");
    let server = workspace.fake_server("serve", "-rdynamic -g");
    workspace.write("wrapper", "#!/bin/sh\nexec ./serve \"$@\"\n");
    let hunk = "@@ -1 +1 @@\n-x\n+y\n";
    for (program, path, expected) in [
        (&stripped, "fake.c", "has no debug information"),
        (&workspace.path().join("wrapper"), "fake.c", "is a script"),
        (
            &server,
            "tests/fake.c",
            "any of the files in the diff (\"tests/fake.c\")",
        ),
    ] {
        let error = WatchedLines::load(program, &diff(path, hunk)).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
    let mut other = ServerBinarySelection::new(stripped);
    other.watched_lines = Some(
        WatchedLines::load(&server, &diff("fake.c", hunk))
            .unwrap()
            .into(),
    );
    let error = other.behaviour().unwrap_err();
    assert!(
        error.to_string().contains("is not one of the servers"),
        "{error}"
    );
}

#[test]
fn an_optimized_branch_that_never_runs_is_not_reached_at_its_join() {
    let workspace = Workspace::new();
    let server = workspace.fake_server("serve", "-rdynamic -g -O1 -w");
    let mut selection = LineSelection::default();
    selection.files.push("fake.c".to_owned());
    let watched = Arc::new(WatchedLines::load(&server, &selection).unwrap());
    let (reached, ids) = (run(&server, Some(&watched)).1, &watched.files()[0].lines);
    let branch = line("before a join");
    assert_eq!(
        [branch - 1, branch, branch + 1].map(|line| reached.contains(&ids[&line])),
        [true, false, true]
    );
}

#[test]
fn a_changed_line_has_the_time_of_its_last_run_before_the_limit() {
    let workspace = Workspace::new();
    let server = workspace.fake_server("serve", "-rdynamic -g");
    let lines = ["in the parent", "never", "for each request"].map(line);
    let hunks = lines
        .map(|line| format!("@@ -{line} +{line} @@\n-x\n+y\n"))
        .concat();
    let watched = Arc::new(WatchedLines::load(&server, &diff("fake.c", &hunks)).unwrap());
    let ping = |at| serde_json::json!({"at": at, "do": {"send": {"node": "a", "run": ["PING"]}}});
    let steps = ["1s", "2s", "3s"].map(ping);
    let text =
        serde_json::json!({"name": "s", "nodes": [{"name": "a"}], "timeline": steps}).to_string();
    let mut selection = ServerBinarySelection::new(server);
    selection.watched_lines = Some(Arc::clone(&watched));
    let build = selection.behaviour().unwrap();
    let [(plain_hash, _), (hash, hits)] =
        [None, Some(Time::ZERO + Duration::millis(2_500))].map(|until| {
            let mut plan = scenario::parse(&text, "s.json").unwrap();
            plan.execution.times_lines_until = until;
            let mut sink = CoverageRecorder::default();
            (
                ScenarioRunner::new(plan.into(), build)
                    .run(1, &mut sink)
                    .trace_hash,
                sink.0.last_hits,
            )
        });
    assert_eq!(hash, plain_hash);
    let ids = &watched.files()[0].lines;
    let seconds = lines.map(|line| {
        hits.get(&ids[&line])
            .map(|(at, _)| at.nanos() / 1_000_000_000)
    });
    assert_eq!(seconds, [Some(0), None, Some(2)]);
}
