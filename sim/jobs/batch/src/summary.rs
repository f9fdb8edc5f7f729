//! Describes a run's events as text, in full or as a ten-line summary.

use rebound_engine::Time;
use rebound_sim::results::Finding;
use rebound_view::{NarratingSink, StoryFilter, StoryKind, StoryLine};

use crate::error::Error;
use crate::run_spec::RunSpec;

/// Returns the run's story, with the commands of the finding's client.
///
/// # Errors
/// If the model panics.
pub(crate) fn story(case: &RunSpec, finding: &Finding) -> Result<Vec<StoryLine>, Error> {
    let case = &case.recorded()?;
    let mut filter = StoryFilter::story(finding.client_id().into_iter().collect());
    filter.kinds.retain(|kind| *kind != StoryKind::Log);
    let mut sink = NarratingSink::new(&case.plan, case.version, filter, None, Vec::new());
    case.run(&mut sink)?;
    Ok(sink.finish())
}

/// Summarises a story in at most ten lines about nodes, operators, faults and commands.
///
/// It drops the nodes' start-up before the first step, keeps only a node's longest line per
/// instant, and finally cuts out the middle.
pub(crate) fn summarise(story: Vec<StoryLine>) -> Vec<StoryLine> {
    const MAX_LINES: usize = 10;
    const LAST_LINES: usize = 4;

    let is_step = |line: &StoryLine| matches!(line.kind, StoryKind::Operator | StoryKind::Fault);
    let is_relevant = |line: &StoryLine| {
        is_step(line) || matches!(line.kind, StoryKind::Node | StoryKind::Command)
    };
    let begins = story
        .iter()
        .find(|line| is_step(line))
        .map_or(0, |line| line.at_ns);
    let is_start = |line: &StoryLine| line.kind == StoryKind::Node && line.at_ns < begins;

    let mut brief: Vec<StoryLine> = Vec::new();
    for line in story
        .into_iter()
        .filter(|line| is_relevant(line) && !is_start(line))
    {
        let is_same_node_and_instant = |earlier: &&mut StoryLine| {
            line.kind == StoryKind::Node
                && earlier.kind == line.kind
                && earlier.at_ns == line.at_ns
                && earlier.who == line.who
        };
        match brief.iter_mut().find(is_same_node_and_instant) {
            Some(earlier) if earlier.words.len() < line.words.len() => *earlier = line,
            Some(_) => {}
            None => brief.push(line),
        }
    }

    if brief.len() > MAX_LINES {
        brief.drain(MAX_LINES - LAST_LINES..brief.len() - LAST_LINES);
    }
    brief
}

/// Returns the story line that marks a cause.
pub(crate) fn mark_at(at_ns: u64, words: String) -> StoryLine {
    StoryLine::new(Time(at_ns), StoryKind::Cause, "chance", words)
}
