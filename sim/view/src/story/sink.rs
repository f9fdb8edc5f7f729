//! The trace sink that turns a run into story lines.

use std::sync::Arc;

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Record, Sink};
use rebound_sim::valkey::Behaviour;

use super::{Story, StoryFilter, StoryLine};
use crate::run::RunState;

/// The destination of a [`StorySink`]'s lines. A `Vec` collects them.
pub trait LineSink {
    /// Takes the next line. `trigger` is the record that made it due, which for a deferred line is
    /// a later one than it describes. It is `None` for server logs and at the end of the run.
    fn line(&mut self, line: &StoryLine, trigger: Option<&Record>);

    /// Returns `true` if further records need not be rendered.
    fn is_closed(&self) -> bool {
        false
    }
}

impl LineSink for Vec<StoryLine> {
    fn line(&mut self, line: &StoryLine, _: Option<&Record>) {
        self.push(line.clone());
    }
}

/// A [`Sink`] that renders the story of a run while it is executed.
pub struct StorySink<L> {
    run: RunState,
    story: Story,
    filter: StoryFilter,
    /// The destination of the lines.
    pub output: L,
}

impl<L: LineSink> StorySink<L> {
    /// Creates a sink for a run of `plan` under `behaviour`.
    pub fn new(
        plan: &Arc<Plan>,
        behaviour: &'static Behaviour,
        filter: StoryFilter,
        output: L,
    ) -> Self {
        StorySink {
            run: RunState::new(plan, behaviour),
            story: Story::default(),
            filter,
            output,
        }
    }

    /// Emits the deferred lines and returns the output. Call this when the run has ended.
    pub fn finish(mut self) -> L {
        for line in self.story.finish(&self.run) {
            self.output.line(&line, None);
        }
        self.output
    }
}

impl<L: LineSink> Sink for StorySink<L> {
    fn record(&mut self, record: &Record) {
        if !self.output.is_closed() {
            self.run.observe(record);
            let emit = |line: &StoryLine| self.output.line(line, Some(record));
            self.story
                .render_each(&self.run, record, &self.filter, emit);
        }
    }

    fn log(&mut self, at: Time, host: HostId, text: &str) {
        let (run, filter) = (&self.run, &self.filter);
        for line in self.story.render_log(run, (at, host), text, filter) {
            self.output.line(&line, None);
        }
    }
}
