//! Aliases for names that earlier releases exported.

use rebound_sim::trace::Record;

use crate::run::RunState;
use crate::story::{Story, StoryFilter, StoryLine};
use crate::timeline::{RunDivergence, Timeline};

pub mod root {
    pub use crate::{
        ActiveFaultReport as FaultState, ClientStateReport as ClientState,
        NodeStateReport as NodeState, OpenCommandReport as CommandState,
        RunStateReport as StateReport, TextTemplateTable as TextTable,
    };
    pub use crate::{
        ChangedHost as Changed, ColumnarEvents as Events, ColumnarHostStates as States,
        ReplicationRoleState as Said, RunDivergence as Parting, RunState as Run,
        StoryFilter as Filter, TimeWindow as Window, Timeline as Picture,
        TimelineBuilder as Painter, TimelineEventClass as Class, TimelineEventText as Told,
        TrackedClientState as Client, TrackedCommand as Command, TrackedNodeState as Node,
        describe_choice as choice_in_words, render_line as line,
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
    pub use crate::diagram::{
        DiagramLifeline as Column, DiagramRow as Row, SequenceDiagram as Diagram,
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

impl RunDivergence {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `find`")]
    pub fn of(one: &Timeline, other: &Timeline) -> Option<RunDivergence> {
        RunDivergence::find(one, other)
    }
}
