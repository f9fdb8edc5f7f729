//! A readable event log for large clusters, which details some nodes and summarizes the rest.

use std::collections::VecDeque;
use std::sync::Arc;

use super::bystanders::{EventGroupId, EventGrouper, EventGroupingDecision};
use super::repetitions::RepetitionFolder;
use super::{Story, StoryFilter, StoryLine, is_handshake};
use crate::focus::ClusterFocus;
use crate::run::RunState;
use rebound_engine::Time;
use rebound_net::{HostId, PacketLoss, TcpEvent};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, Record, Sink};
use rebound_sim::valkey::{Message, Role};

/// The most lines that wait for a summary before them. Beyond it, that summary's group is ended.
const MAX_WAITING_LINES: usize = 10_000;

/// A [`Story`] that, if it is condensed, stays short for a large cluster and for a busy loop.
///
/// A summary stands at its first event, so later lines wait until it is complete. Each line is
/// therefore emitted with the tag of the record that made it due.
pub struct FocusedNarrator<T> {
    story: Story,
    filter: StoryFilter,
    /// `None` if every node is shown.
    grouper: Option<EventGrouper>,
    waiting: VecDeque<(QueuedStoryLine, T)>,
    repetitions: RepetitionFolder<T>,
}

enum QueuedStoryLine {
    Ready(StoryLine),
    Summary(EventGroupId),
}

impl<T: Copy> FocusedNarrator<T> {
    /// Creates the story of a run of `plan`. `ranked` is the focus from an earlier pass. Without
    /// one, shards come into focus as the run involves them.
    pub fn new(plan: &Arc<Plan>, filter: StoryFilter, ranked: Option<&ClusterFocus>) -> Self {
        let focus = ClusterFocus::for_view(plan, filter.nodes.as_deref(), ranked);
        let focus = if filter.condensed { focus } else { None };
        FocusedNarrator {
            story: Story::default(),
            filter,
            grouper: focus.map(|focus| EventGrouper::new(focus, true)),
            waiting: VecDeque::new(),
            repetitions: RepetitionFolder::new(),
        }
    }

    /// Returns the nodes that are shown individually, or `None` if all are.
    pub(crate) fn focus(&self) -> Option<&ClusterFocus> {
        self.grouper.as_ref().map(|grouper| &grouper.focus)
    }

    /// Takes a record that `run` has just observed, and emits the lines that are complete.
    pub fn render(
        &mut self,
        run: &RunState,
        (record, tag): (&Record, T),
        mut emit: impl FnMut(&StoryLine, T),
    ) {
        if !self.filter.condensed {
            return (self.story).render_each(run, record, &self.filter, |line| emit(line, tag));
        }
        let Some(grouper) = &mut self.grouper else {
            let lines = self.story.render(run, record, &self.filter);
            self.enqueue(lines, tag);
            return self.emit_complete(run, record.at, emit);
        };
        grouper.focus.record(record);
        match grouper.place_record(run, record, self.filter.selects(run, record)) {
            EventGroupingDecision::Hidden => {}
            EventGroupingDecision::Alone if is_first_handshake(run, record) => {}
            EventGroupingDecision::Alone => {
                let lines = self.story.render(run, record, &self.filter);
                self.enqueue(lines, tag);
            }
            EventGroupingDecision::Opens(id) => {
                let deferred = self.story.finish(run);
                self.enqueue(deferred, tag);
                self.waiting.push_back((QueuedStoryLine::Summary(id), tag));
            }
        }
        self.emit_complete(run, record.at, emit);
    }

    /// Takes a line of a real server's log. Those of nodes outside the focus are left out.
    pub(super) fn render_log(
        &mut self,
        run: &RunState,
        (at, host, text): (Time, HostId, &str),
        tag: T,
        emit: impl FnMut(&StoryLine, T),
    ) {
        if !(self.grouper.as_ref()).is_some_and(|grouper| grouper.is_outside(run, host)) {
            let lines = self.story.render_log(run, (at, host), text, &self.filter);
            self.enqueue(lines, tag);
            self.emit_complete(run, at, emit);
        }
    }

    /// Takes a lost packet. Those between nodes outside the focus are left out.
    pub(super) fn render_loss(
        &mut self,
        run: &RunState,
        loss: &PacketLoss<Message>,
        tag: T,
        emit: impl FnMut(&StoryLine, T),
    ) {
        let is_outside = |host| (self.grouper.as_ref()).is_some_and(|it| it.is_outside(run, host));
        if !(is_outside(loss.from) && is_outside(loss.to)) {
            let lines = self.story.render_loss(run, loss, &self.filter);
            self.enqueue(lines, tag);
            self.emit_complete(run, loss.logged_at, emit);
        }
    }

    /// Emits all remaining lines. Call this when the run has ended.
    pub fn finish(&mut self, run: &RunState, tag: T, mut emit: impl FnMut(&StoryLine, T)) {
        let deferred = self.story.finish(run);
        self.enqueue(deferred, tag);
        self.emit_complete(run, Time::NEVER, &mut emit);
        self.repetitions.flush(&mut emit);
    }

    fn enqueue(&mut self, lines: Vec<StoryLine>, tag: T) {
        let ready = lines.into_iter().map(QueuedStoryLine::Ready);
        self.waiting.extend(ready.map(|line| (line, tag)));
    }

    fn emit_complete(&mut self, run: &RunState, now: Time, mut emit: impl FnMut(&StoryLine, T)) {
        while let Some((line, tag)) = self.waiting.front() {
            match (line, &mut self.grouper) {
                (QueuedStoryLine::Ready(line), _) if !self.filter.condensed => emit(line, *tag),
                (QueuedStoryLine::Ready(line), _) => self.repetitions.add(line, *tag, &mut emit),
                (QueuedStoryLine::Summary(id), Some(grouper)) => {
                    if grouper.is_open(*id, now) && self.waiting.len() < MAX_WAITING_LINES {
                        return;
                    }
                    if let Some(group) = grouper.take(*id) {
                        self.repetitions.add(&group.into_line(run), *tag, &mut emit);
                    }
                }
                (QueuedStoryLine::Summary(_), None) => {}
            }
            self.waiting.pop_front();
        }
    }
}

/// Returns whether `record` delivers a message of the handshake with which every replica starts.
fn is_first_handshake(run: &RunState, record: &Record) -> bool {
    let Event::Net(TcpEvent::Delivered {
        from, to, message, ..
    }) = record.event
    else {
        return false;
    };
    let [Some(from), Some(to)] = [from, to].map(|host| run.plan().node_at(host)) else {
        return false;
    };
    let is_starting = |node| run.node(node).is.role == Role::Replica && !run.node(node).linked;
    is_handshake(message) && (is_starting(from) || is_starting(to))
}
