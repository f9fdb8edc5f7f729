//! The story of a run as lines that are kept.

use rebound_sim::results::Finding;
use rebound_sim::trace::{Record, Sink};
use rebound_view::{Filter, Run, Story, StoryKind, StoryLine};

use crate::error::Error;
use crate::verify::Case;

/// The run's story, with the commands of the finding's client.
///
/// # Errors
/// If the model panics.
pub(crate) fn story(case: &Case, finding: &Finding) -> Result<Vec<StoryLine>, Error> {
    struct Telling<'t> {
        run: Run,
        story: Story,
        filter: &'t Filter,
        lines: Vec<StoryLine>,
    }
    impl Sink for Telling<'_> {
        fn record(&mut self, record: &Record) {
            self.run.observe(record);
            let lines = self.story.tell(&self.run, record, self.filter);
            self.lines.extend(lines);
        }
    }
    let client = finding.client_id();
    let mut telling = Telling {
        run: Run::new(&case.plan, case.behaviour),
        story: Story::default(),
        filter: &Filter::story(client.into_iter().collect()),
        lines: Vec::new(),
    };
    case.run(&mut telling)?;
    let rest = telling.story.finish(&telling.run);
    telling.lines.extend(rest);
    Ok(telling.lines)
}

/// A story in at most ten lines: what nodes, operators and faults do and what becomes of commands.
/// What nodes do before the first step is their start, and left out. Of what a node does at one
/// instant the longest line is kept; of a story that is still too long the middle is left out.
pub(crate) fn in_brief(story: Vec<StoryLine>) -> Vec<StoryLine> {
    const MOST: usize = 10;
    const LAST: usize = 4;
    let told = |line: &StoryLine| match line.kind {
        StoryKind::Node | StoryKind::Operator | StoryKind::Fault | StoryKind::Command => true,
        StoryKind::Handshake
        | StoryKind::Gate
        | StoryKind::Connection
        | StoryKind::Message
        | StoryKind::Log
        | StoryKind::Cause => false,
    };
    let is_step = |line: &StoryLine| matches!(line.kind, StoryKind::Operator | StoryKind::Fault);
    let begins = story
        .iter()
        .find(|line| is_step(line))
        .map_or(0, |line| line.at_ns);
    let is_start = |line: &StoryLine| line.kind == StoryKind::Node && line.at_ns < begins;
    let mut brief: Vec<StoryLine> = Vec::new();
    for line in story
        .into_iter()
        .filter(|line| told(line) && !is_start(line))
    {
        let alike = |told: &&mut StoryLine| {
            line.kind == StoryKind::Node
                && (told.at_ns, told.kind, &told.who) == (line.at_ns, line.kind, &line.who)
        };
        match brief.iter_mut().find(alike) {
            Some(told) if told.words.len() < line.words.len() => *told = line,
            Some(_) => {}
            None => brief.push(line),
        }
    }
    if brief.len() > MOST {
        brief.drain(MOST - LAST..brief.len() - LAST);
    }
    brief
}
