//! The trace consumer that turns events into lines of English while a run executes.

use std::sync::Arc;

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Annotation, Record, Sink};
use rebound_sim::valkey::Behaviour;

use super::{FocusedNarrator, StoryFilter, StoryLine};
use crate::focus::ClusterFocus;
use crate::run::RunState;

/// The destination of a [`NarratingSink`]'s lines. A `Vec` collects them.
pub trait StoryLineOutput {
    /// Takes the next line. `trigger` is the record that made it due, which for a deferred line is
    /// a later one than it describes, and for a summary its first event. It is `None`
    /// for server logs, for lost packets and at the end of the run.
    fn line(&mut self, line: &StoryLine, trigger: Option<&Record>);

    /// Returns `true` if further records need not be rendered.
    fn is_closed(&self) -> bool {
        false
    }
}

impl StoryLineOutput for Vec<StoryLine> {
    fn line(&mut self, line: &StoryLine, _: Option<&Record>) {
        self.push(line.clone());
    }
}

/// A [`Sink`] that renders the story of a run while it is executed.
pub struct NarratingSink<L> {
    run: RunState,
    story: FocusedNarrator<Option<Record>>,
    /// The destination of the lines.
    pub output: L,
}

impl<L: StoryLineOutput> NarratingSink<L> {
    /// Creates a sink for a run of `plan` under `version`.
    /// `focus` is what an earlier pass over a large cluster chose.
    pub fn new(
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        filter: StoryFilter,
        focus: Option<&ClusterFocus>,
        output: L,
    ) -> Self {
        NarratingSink {
            run: RunState::new(plan, version),
            story: FocusedNarrator::new(plan, filter, focus),
            output,
        }
    }

    /// Returns the nodes that are shown individually, or `None` if all are.
    pub fn focus(&self) -> Option<&ClusterFocus> {
        self.story.focus()
    }

    /// Emits the deferred lines and returns the output. Call this when the run has ended.
    pub fn finish(mut self) -> L {
        self.story
            .finish(&self.run, None, emit_to(&mut self.output));
        self.output
    }
}

fn emit_to(output: &mut impl StoryLineOutput) -> impl FnMut(&StoryLine, Option<Record>) {
    move |line, trigger| output.line(line, trigger.as_ref())
}

impl<L: StoryLineOutput> Sink for NarratingSink<L> {
    fn record(&mut self, record: &Record) {
        if !self.output.is_closed() {
            self.run.observe(record);
            let emit = emit_to(&mut self.output);
            self.story.render(&self.run, (record, Some(*record)), emit);
        }
    }

    fn annotate(&mut self, _: Time, _: HostId, annotation: &Annotation) {
        self.run.error_texts.observe(annotation);
        if let Annotation::PacketLost(loss) = annotation {
            self.run.network.on_loss(loss);
            let emit = emit_to(&mut self.output);
            self.story.render_loss(&self.run, loss, None, emit);
        }
    }

    fn log(&mut self, at: Time, host: HostId, text: &str) {
        let emit = emit_to(&mut self.output);
        (self.story).render_log(&self.run, (at, host, text), None, emit);
    }
}
