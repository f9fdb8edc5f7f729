//! The TUI's state and its response to keys, independent of the terminal.

use ratatui::crossterm::event::KeyEvent;
use ratatui::style::Style;
use rebound_cli::render::text::format::{count, grouped};
use rebound_engine::{Duration, Time};
use rebound_sim::client::ClientId;

use super::breakpoints::{self, TraceBreakpoint};
use super::cursor::{CursorPosition, SeekDirection, TraceCursor};
use super::findings::LocatedFinding;
use super::keys::{KEYS, KeyAction, ZoomAction};
use super::overview::{LEGEND, OverviewTimeRange};
use super::prompt::{Prompt, PromptEditOutcome, PromptKind};
use super::recording::{PositionedStoryLine, Recording};
use super::text::{BAD, PLAIN};

/// The state of the TUI.
pub struct TuiApp<'a> {
    /// The recorded run.
    pub recording: &'a Recording<'a>,
    cursor: TraceCursor,
    /// The followed client, or `None` if the run has no clients.
    pub followed: Option<ClientId>,
    /// The condensed story of the followed client.
    pub story: Vec<PositionedStoryLine>,
    /// The mode of the record pane.
    pub list_mode: TracePaneMode,
    /// The breakpoints, oldest first.
    pub breakpoints: Vec<TraceBreakpoint>,
    /// The open prompt, if any.
    pub prompt: Option<Prompt>,
    /// The footer's message with its style, shown until the next key.
    pub notice: Option<(Style, String)>,
    needle: String,
    /// The index of the first node in the node pane.
    pub first_node: usize,
    /// The finding that was last jumped to.
    selected_finding: Option<usize>,
    /// The zoom level of the overview: the number of times that its span is halved.
    zoom_level: u32,
    /// The open overlay, if any.
    pub overlay: Option<TuiOverlay>,
}

/// A full-screen view that covers the panes.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum TuiOverlay {
    /// The key help, scrolled down by this many lines.
    Help(usize),
    /// The list of findings, with the index of the selected one.
    Findings(usize),
}

/// The content of the record pane.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum TracePaneMode {
    Everything,
    /// Only the condensed story.
    Story,
}

/// The event loop's next step after a key.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum LoopControl {
    Continue,
    Quit,
}

impl<'a> TuiApp<'a> {
    /// Creates the state at the start of the recording, following `client`.
    pub fn new(recording: &'a Recording<'a>, client: Option<ClientId>) -> TuiApp<'a> {
        let mut app = TuiApp {
            recording,
            cursor: TraceCursor::new(recording.records().len()),
            followed: client,
            story: recording.story(client),
            list_mode: TracePaneMode::Everything,
            breakpoints: Vec::new(),
            prompt: None,
            notice: None,
            needle: String::new(),
            first_node: 0,
            selected_finding: None,
            zoom_level: 0,
            overlay: None,
        };
        if recording.dropped() > 0 {
            app.show_error(format!(
                "only the first {} are kept and {} are dropped: select another part with \
                 --from and --until",
                count(recording.records().len() as u64, "record"),
                grouped(recording.dropped())
            ));
        }
        app
    }

    /// Creates the state at the most important finding, or else at the operator's first action,
    /// like the HTML report. Follows `client`, or else that finding's client.
    pub fn open_at_finding(recording: &'a Recording<'a>, client: Option<ClientId>) -> TuiApp<'a> {
        let worst = recording.worst(client);
        let first = (recording.clients > 0).then_some(ClientId(0));
        let found = worst.and_then(|worst| recording.client_of(worst));
        let mut app = TuiApp::new(recording, client.or(found).or(first));
        match worst {
            Some(worst) => app.jump_to_finding(worst),
            None => app.cursor.go(recording.first_action().unwrap_or_default()),
        }
        app
    }

    /// Returns the cursor's position.
    pub fn position(&self) -> CursorPosition {
        self.cursor.position()
    }

    /// Returns the index of the finding at the cursor. Among several, prefers the one last jumped
    /// to.
    pub fn found(&self) -> Option<usize> {
        let findings = self.recording.findings();
        let here = |number: &usize| findings[*number].position == Some(self.position());
        let found = self.selected_finding.filter(here);
        found.or_else(|| (0..findings.len()).find(here))
    }

    /// Returns the virtual time at the cursor.
    pub fn now(&self) -> Time {
        let record = self.recording.record_at(self.position());
        record.map_or(self.recording.start(), |record| record.at)
    }

    /// Returns the time span that the overview shows.
    pub fn span(&self) -> OverviewTimeRange {
        self.recording.span().around(self.now(), self.zoom_level)
    }

    /// Performs a key's action while no prompt is open.
    pub fn perform(&mut self, action: KeyAction) -> LoopControl {
        self.notice = None;
        if let Some(overlay) = self.overlay {
            self.overlay = self.act_in_overlay(overlay, action);
            return LoopControl::Continue;
        }

        match action {
            KeyAction::Step(direction, by) => match self.list_mode {
                TracePaneMode::Everything => self.cursor.step(direction, by),
                TracePaneMode::Story => self.step_story(direction, by),
            },
            KeyAction::Edge(direction) => self.cursor.step(direction, usize::MAX),
            KeyAction::Finding(_) | KeyAction::Choose if self.recording.findings().is_empty() => {
                self.show_error("this run has no findings");
            }
            KeyAction::Finding(direction) => self.step_finding(direction),
            KeyAction::Choose => self.overlay = Some(TuiOverlay::Findings(self.near_finding())),
            KeyAction::Bounce(direction) => {
                match self.next_hit(&[TraceBreakpoint::Bounce], direction) {
                    Some((position, _)) => self.cursor.go(position),
                    None => self.show_nothing_further("bounce", direction),
                }
            }
            KeyAction::Zoom(zoom) => self.set_zoom(zoom),
            KeyAction::Continue(direction) => self.continue_to_breakpoint(direction),
            KeyAction::Match(direction) => self.find(direction),
            KeyAction::Ask(question) => self.ask(question),
            KeyAction::ToggleStory => {
                self.list_mode = match self.list_mode {
                    TracePaneMode::Everything => TracePaneMode::Story,
                    TracePaneMode::Story => TracePaneMode::Everything,
                }
            }
            KeyAction::NextFlagged => self.follow_flagged(),
            KeyAction::Scroll(SeekDirection::Forward) => {
                let last = self.recording.names.nodes().saturating_sub(1);
                self.first_node = (self.first_node + 1).min(last);
            }
            KeyAction::Scroll(SeekDirection::Back) => {
                self.first_node = self.first_node.saturating_sub(1)
            }
            KeyAction::Help => self.overlay = Some(TuiOverlay::Help(0)),
            KeyAction::Quit => return LoopControl::Quit,
        }
        LoopControl::Continue
    }

    /// Closes the overlay and clears the message, as an unbound key does.
    pub fn dismiss(&mut self) {
        self.notice = None;
        self.overlay = None;
    }

    /// Performs a key's action in an overlay. Returns the overlay's next state, or `None` to close
    /// it.
    fn act_in_overlay(&mut self, overlay: TuiOverlay, action: KeyAction) -> Option<TuiOverlay> {
        let (at, last) = match overlay {
            TuiOverlay::Help(down) => (down, KEYS.len() + LEGEND.len()),
            TuiOverlay::Findings(chosen) => (chosen, self.recording.findings().len()),
        };
        let last = last.saturating_sub(1);

        let to = match action {
            KeyAction::Step(SeekDirection::Forward, by) => at.saturating_add(by).min(last),
            KeyAction::Step(SeekDirection::Back, by) => at.saturating_sub(by),
            KeyAction::Edge(SeekDirection::Forward) => last,
            KeyAction::Edge(SeekDirection::Back) => 0,
            KeyAction::Choose => {
                if let TuiOverlay::Findings(chosen) = overlay {
                    self.jump_to_finding(chosen);
                }
                return None;
            }
            KeyAction::Quit
            | KeyAction::Finding(_)
            | KeyAction::Bounce(_)
            | KeyAction::Zoom(_)
            | KeyAction::Continue(_)
            | KeyAction::Match(_)
            | KeyAction::Ask(_)
            | KeyAction::ToggleStory
            | KeyAction::NextFlagged
            | KeyAction::Scroll(_)
            | KeyAction::Help => return None,
        };

        Some(match overlay {
            TuiOverlay::Help(_) => TuiOverlay::Help(to),
            TuiOverlay::Findings(_) => TuiOverlay::Findings(to),
        })
    }

    /// Applies a key to the open prompt, if there is one.
    pub fn edit(&mut self, key: KeyEvent) {
        let Some(prompt) = &mut self.prompt else {
            return;
        };
        let Some(outcome) = prompt.edit(key) else {
            return;
        };

        self.notice = None;
        match outcome {
            PromptEditOutcome::More => {}
            PromptEditOutcome::Dropped => self.prompt = None,
            PromptEditOutcome::Done => {
                let question = prompt.question;
                let answer = prompt.answer.trim().to_owned();
                match self.apply_answer(question, &answer) {
                    Ok(()) => self.prompt = None,
                    // The prompt stays open, so that the input can be corrected.
                    Err(problem) => self.show_error(problem),
                }
            }
        }
    }

    fn show_info(&mut self, words: impl Into<String>) {
        self.notice = Some((PLAIN, words.into()));
    }

    fn show_error(&mut self, words: impl Into<String>) {
        self.notice = Some((BAD, words.into()));
    }

    fn show_nothing_further(&mut self, what: &str, direction: SeekDirection) {
        self.show_error(match direction {
            SeekDirection::Forward => format!("no {what} after this point"),
            SeekDirection::Back => format!("no {what} before this point"),
        });
    }

    fn ask(&mut self, question: PromptKind) {
        if question == PromptKind::Delete && self.breakpoints.is_empty() {
            self.show_error("no breakpoint is set: press a to add one");
        } else {
            self.prompt = Some(Prompt::new(question));
        }
    }

    /// Acts on the answer to a prompt. An error says what is wrong with the answer.
    fn apply_answer(&mut self, question: PromptKind, answer: &str) -> Result<(), String> {
        let names = self.recording.names;
        match question {
            PromptKind::Breakpoint => {
                let breakpoint = TraceBreakpoint::parse(answer, names)?;
                let words = breakpoint.words(names);
                if self.breakpoints.contains(&breakpoint) {
                    self.show_info(format!("breakpoint {words} is already set"));
                } else {
                    self.breakpoints.push(breakpoint);
                    self.show_info(format!(
                        "breakpoint {words}: c finds the next hit, C the previous"
                    ));
                }
            }
            PromptKind::Delete => {
                breakpoints::delete(&mut self.breakpoints, answer)?;
                let left = count(self.breakpoints.len() as u64, "breakpoint");
                self.show_info(format!("deleted; {left} left"));
            }
            PromptKind::Time => {
                let span = Duration::parse(answer)?;
                self.cursor
                    .go(self.recording.at_time(Time(span.as_nanos())));
            }
            PromptKind::Client => self.follow_client(names.client_named(answer)?),
            PromptKind::Search => {
                // An empty input repeats the last search.
                if !answer.is_empty() {
                    self.needle = answer.to_lowercase();
                }
                self.find(SeekDirection::Forward);
            }
        }
        Ok(())
    }

    /// Moves by `by` story lines, stopping at either end.
    fn step_story(&mut self, direction: SeekDirection, by: usize) {
        let start = self.position();
        for _ in 0..by {
            let now = self.position();
            let next = match direction {
                SeekDirection::Forward => {
                    self.story.partition_point(|placed| placed.position <= now)
                }
                SeekDirection::Back => {
                    let before = self.story.partition_point(|placed| placed.position < now);
                    before.wrapping_sub(1)
                }
            };
            match self.story.get(next) {
                Some(placed) => self.cursor.go(placed.position),
                None => break,
            }
        }
        if self.position() == start {
            self.show_nothing_further("story line", direction);
        }
    }

    /// Moves to the next finding that has a position: from the current finding if the cursor is on
    /// one, and otherwise from the cursor.
    fn step_finding(&mut self, direction: SeekDirection) {
        let findings = self.recording.findings();
        let now = Some(self.position());
        let here = self.found();
        let is_beyond = |number: &usize| {
            let position = findings[*number].position;
            position.is_some()
                && match (direction, here) {
                    (SeekDirection::Forward, Some(here)) => *number > here,
                    (SeekDirection::Forward, None) => position > now,
                    (SeekDirection::Back, Some(here)) => *number < here,
                    (SeekDirection::Back, None) => position < now,
                }
        };

        let mut numbers = 0..findings.len();
        let next = match direction {
            SeekDirection::Forward => numbers.find(is_beyond),
            SeekDirection::Back => numbers.rfind(is_beyond),
        };
        match next {
            Some(number) => self.jump_to_finding(number),
            None => self.show_nothing_further("finding", direction),
        }
    }

    /// Jumps to the finding with this index and follows its client.
    fn jump_to_finding(&mut self, number: usize) {
        match self.recording.findings()[number].position {
            Some(position) => self.cursor.go(position),
            None => {
                self.show_error("this finding is outside the loaded part of the run");
                return;
            }
        }
        self.selected_finding = Some(number);
        if let Some(client) = self.recording.client_of(number) {
            self.follow_client(client);
        }
    }

    /// Returns the index of the finding at the cursor, or else the next one, or else the last.
    pub fn near_finding(&self) -> usize {
        let findings = self.recording.findings();
        let ahead = || {
            let ahead = |found: &LocatedFinding| {
                found
                    .position
                    .is_some_and(|position| position > self.position())
            };
            findings.iter().position(ahead)
        };
        let near = self.found().or_else(ahead);
        near.unwrap_or(findings.len().saturating_sub(1))
    }

    fn set_zoom(&mut self, zoom: ZoomAction) {
        let zoom_level = match zoom {
            ZoomAction::In => self.zoom_level + 1,
            ZoomAction::Out => self.zoom_level.saturating_sub(1),
            ZoomAction::Whole => 0,
        };
        if self.recording.span().can_zoom(zoom_level) {
            self.zoom_level = zoom_level;
        }
        let [from, until] = self.span().bounds();
        self.show_info(format!("the top line shows {from} to {until}"));
    }

    fn continue_to_breakpoint(&mut self, direction: SeekDirection) {
        if self.breakpoints.is_empty() {
            self.show_error("no breakpoint is set: press a to add one");
            return;
        }
        match self.next_hit(&self.breakpoints, direction) {
            None => self.show_nothing_further("breakpoint is hit", direction),
            Some((position, breakpoint)) => {
                self.cursor.go(position);
                let words = breakpoint.words(self.recording.names);
                self.show_info(format!("breakpoint {words}"));
                if let TraceBreakpoint::Client(client) = breakpoint {
                    self.follow_client(client);
                }
            }
        }
    }

    /// Returns the nearest hit beyond the cursor, and the one of `wanted` that it hits.
    fn next_hit(
        &self,
        wanted: &[TraceBreakpoint],
        direction: SeekDirection,
    ) -> Option<(CursorPosition, TraceBreakpoint)> {
        let hit = |index: CursorPosition| {
            let record = self.recording.record_at(index)?;
            let is_hit =
                |breakpoint: &&TraceBreakpoint| breakpoint.is_hit_by(self.recording, index, record);
            wanted.iter().find(is_hit).map(|found| (index, *found))
        };

        let CursorPosition(start) = self.position();
        let end = self.recording.records().len();
        match direction {
            SeekDirection::Forward => (start + 1..=end).map(CursorPosition).find_map(hit),
            SeekDirection::Back => (1..start).rev().map(CursorPosition).find_map(hit),
        }
    }

    fn find(&mut self, direction: SeekDirection) {
        if self.needle.is_empty() {
            self.show_error("nothing to search for yet: / starts a search");
            return;
        }
        match self
            .recording
            .search(self.position(), direction, &self.needle)
        {
            Some(position) => self.cursor.go(position),
            None => self.show_nothing_further(&format!("\"{}\"", self.needle), direction),
        }
    }

    fn follow_client(&mut self, client: ClientId) {
        if Some(client) != self.followed {
            self.followed = Some(client);
            self.story = self.recording.story(self.followed);
        }
    }

    fn follow_flagged(&mut self) {
        let findings = self.recording.report.findings.iter();
        let mut flagged: Vec<ClientId> =
            findings.filter_map(|finding| finding.client_id()).collect();
        flagged.sort_unstable();
        let next = flagged.iter().find(|client| Some(**client) > self.followed);
        match next.or(flagged.first()) {
            Some(client) => self.follow_client(*client),
            None => self.show_error("no client has a finding"),
        }
    }
}
