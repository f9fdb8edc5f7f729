//! Aliases for names that earlier releases exported.

use rebound_sim::trace::Record;

use crate::run::{NodeView, RoleStatus, RunState};
use crate::story::{Story, StoryFilter, StoryLine};
use crate::timeline::{RunDivergence, Timeline};

pub mod root {
    pub use crate::{
        ChangedHost as Changed, ClientView as Client, CommandView as Command,
        EventColumns as Events, EventSummary as Told, MessageClass as Class, NodeView as Node,
        RoleStatus as Said, RunDivergence as Parting, RunState as Run, StateColumns as States,
        StoryFilter as Filter, TimeWindow as Window, Timeline as Picture,
        TimelineBuilder as Painter, describe_choice as choice_in_words, render_line as line,
    };
    pub use crate::{
        StateBandKind as BandKind, TimelineLane as Lane, TimelineLaneKind as LaneKind,
        TimelineStateBand as Band, UndeliveredMessage as Undelivered,
    };
}

pub mod diagram {
    pub use crate::diagram::FoldedDiagramRows as Fold;
    pub use crate::diagram::{
        ArrowOutcome as Fate, ArrowStyle as ArrowLook, DiagramBuilder as Recorder,
        DiagramRowContent as What, HostStatus as Life, NoteStyle as NoteLook,
    };
}

impl Story {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `render`")]
    pub fn tell(
        &mut self,
        run: &RunState,
        record: &Record,
        filter: &StoryFilter,
    ) -> Vec<StoryLine> {
        self.render(run, record, filter)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `render_each`")]
    pub fn tell_each(
        &mut self,
        run: &RunState,
        record: &Record,
        filter: &StoryFilter,
        take: impl FnMut(&StoryLine),
    ) {
        self.render_each(run, record, filter, take);
    }
}

impl NodeView {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `reported`")]
    pub fn said(&self) -> Option<RoleStatus> {
        self.reported()
    }
}

impl RunDivergence {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `find`")]
    pub fn of(one: &Timeline, other: &Timeline) -> Option<RunDivergence> {
        RunDivergence::find(one, other)
    }
}
