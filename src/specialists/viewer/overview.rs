//! The overview: a one-line timeline of the run at the top of the screen.
//!
//! Every kind of mark has its own character, so the line is readable without colour.

use ratatui::style::Style;
use ratatui::text::Line;
use rebound_engine::{Duration, Time};
use rebound_sim::client::ClientEvent;
use rebound_sim::trace::{Event, FaultKind, Record};
use rebound_sim::valkey::{FailoverState, NodeId};
use rebound_view::{ChangedHost, RunState};
use textwrap::core::display_width;

use super::text::{BAD, FAINT, GOOD, PLAIN, SELECTED, STRONG, StyledText, WARNING};

const FINDING: &str = "!";

/// The marks and their meanings.
pub const LEGEND: [(&str, &str); 7] = [
    ("▼", "here"),
    (FINDING, "finding"),
    ("▂▅█", "bounces"),
    ("→", "redirects"),
    ("[~=]", "failover (~ waits)"),
    ("P", "new primary"),
    ("x o", "fault begins, ends"),
];

/// The minimum terminal width at which the start and end times are shown.
const MIN_LABELLED_WIDTH: usize = 60;

/// The shortest span that the overview can show, in nanoseconds.
const MIN_SPAN_NS: u64 = 1_000;

/// The maximum number of columns that a mark moves to avoid another.
const MAX_SHIFT: usize = 3;

/// The phase of a failover.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum OverviewFailoverPhase {
    /// No failover is under way.
    #[default]
    Idle,
    /// Writes are paused until a replica has caught up.
    Waiting,
    /// The hand-over to the replica has begun.
    InProgress,
}

/// The events that the overview shows, collected during the run.
#[derive(Clone, Debug, Default)]
pub struct OverviewBarData {
    /// Redirects that clients follow, other than bounces.
    redirects: Vec<Time>,
    bounces: Vec<Time>,
    promotions: Vec<Time>,
    /// The times at which a fault begins (`true`) or ends.
    faults: Vec<(Time, bool)>,
    /// The changes of the most advanced phase among all nodes.
    phases: Vec<(Time, OverviewFailoverPhase)>,
    /// The phase of each node.
    nodes: Vec<OverviewFailoverPhase>,
}

impl OverviewBarData {
    /// Collects a record that `now` has just observed.
    pub fn observe(&mut self, record: &Record, now: &RunState) {
        if let Event::Client(_, ClientEvent::Hop { bounce, .. }) = record.event {
            if bounce {
                self.bounces.push(record.at)
            } else {
                self.redirects.push(record.at)
            }
        }
        if let Event::Fault { kind, .. } = record.event {
            self.faults.push((record.at, begins_fault(kind)));
        }
        for changed in now.changed() {
            if let ChangedHost::Node(node) = changed {
                self.record_phase(*node, phase(now, *node), record.at);
            }
        }
    }

    /// Records the promotion of a node.
    pub fn on_promotion(&mut self, at: Time) {
        self.promotions.push(at);
    }

    fn record_phase(&mut self, node: NodeId, phase: OverviewFailoverPhase, at: Time) {
        let node = usize::from(node.0);
        if self.nodes.len() <= node {
            self.nodes.resize(node + 1, OverviewFailoverPhase::Idle);
        }
        if self.nodes[node] == phase {
            return;
        }
        self.nodes[node] = phase;
        let furthest = self.nodes.iter().copied().max().unwrap_or_default();
        if self.phase_at(Time::NEVER) != furthest {
            self.phases.push((at, furthest));
        }
    }

    /// Returns the phase just after `at`.
    fn phase_at(&self, at: Time) -> OverviewFailoverPhase {
        let next = self.phases.partition_point(|(since, _)| *since <= at);
        let latest = next.checked_sub(1).map(|latest| self.phases[latest].1);
        latest.unwrap_or_default()
    }
}

fn begins_fault(kind: FaultKind) -> bool {
    !matches!(
        kind,
        FaultKind::Restart | FaultKind::HostUp | FaultKind::Healed
    )
}

fn phase(now: &RunState, node: NodeId) -> OverviewFailoverPhase {
    let node = now.node(node);
    match node.failover {
        FailoverState::InProgress => OverviewFailoverPhase::InProgress,
        FailoverState::WaitForSync => OverviewFailoverPhase::Waiting,
        FailoverState::NoFailover if node.manual_failover() => OverviewFailoverPhase::Waiting,
        FailoverState::NoFailover => OverviewFailoverPhase::Idle,
    }
}

/// The interval of virtual time that the overview shows.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct OverviewTimeRange {
    /// The inclusive start.
    pub from: Time,
    /// The inclusive end.
    pub until: Time,
}

impl OverviewTimeRange {
    /// Returns this span halved `zoom_level` times, with `here` in its middle half. The result
    /// moves in steps of half its length, so that the line stays still during stepping.
    pub fn around(self, here: Time, zoom_level: u32) -> OverviewTimeRange {
        let whole = self.length();
        let span = whole.checked_shr(zoom_level).unwrap_or(0).max(MIN_SPAN_NS);
        if span >= whole {
            return self;
        }
        let half = span / 2;
        let before = here.nanos().saturating_sub(self.from.nanos());
        let skipped = before.saturating_sub(span / 4) / half * half;
        let from = self.from.nanos() + skipped.min(whole - span);
        OverviewTimeRange {
            from: Time(from),
            until: Time(from + span),
        }
    }

    /// Returns `true` if the span can be halved this many times.
    pub fn can_zoom(self, zoom_level: u32) -> bool {
        self.length().checked_shr(zoom_level).unwrap_or(0) >= MIN_SPAN_NS
    }

    fn length(self) -> u64 {
        self.until.nanos().saturating_sub(self.from.nanos())
    }

    /// Formats the start and end, rounded to about the resolution of a column.
    pub fn bounds(self) -> [String; 2] {
        let digits = (self.length() / 50).max(1).ilog10();
        let step = 10_u64.pow(digits);
        [self.from, self.until].map(|at| Duration(at.nanos() / step * step).to_string())
    }

    /// Returns the column of `at` on a line of `width`, or `None` if it is outside the span.
    fn column(self, at: Time, width: usize) -> Option<usize> {
        if at < self.from || at > self.until {
            return None;
        }
        let before = u128::from(at.nanos() - self.from.nanos());
        let column = before * width as u128 / (u128::from(self.length()) + 1);
        usize::try_from(column).ok()
    }

    /// Returns the time at which a column starts.
    fn start(self, column: usize, width: usize) -> Time {
        let offset_ns = u128::from(self.length() + 1) * column as u128;
        let offset_ns = offset_ns.div_ceil(width.max(1) as u128);
        Time(self.from.nanos() + u64::try_from(offset_ns).unwrap_or(u64::MAX))
    }
}

/// Renders the overview of `span`, with marks for `findings` and for the cursor at `here`.
pub fn line(
    overview: &OverviewBarData,
    span: OverviewTimeRange,
    findings: impl Iterator<Item = Time>,
    here: Time,
    width: usize,
) -> Line<'static> {
    let [from, until] = if width >= MIN_LABELLED_WIDTH {
        span.bounds().map(|bound| format!(" {bound} "))
    } else {
        [String::new(), String::new()]
    };
    let from = from.trim_start();
    let until = until.trim_end();
    let room = width.saturating_sub(display_width(from) + display_width(until));
    let mut cells = OverviewCells {
        span,
        cells: (0..room)
            .map(|column| background_cell(overview, span, column, room))
            .collect(),
        with_marks: vec![false; room],
    };

    // Findings are placed first, because they do not move aside as the other marks do.
    for at in findings {
        cells.place_mark(at, FINDING, BAD, OverviewMarkShift::Stays);
    }

    // Brackets enclose each failover.
    let mut before = OverviewFailoverPhase::Idle;
    for (at, phase) in &overview.phases {
        if before == OverviewFailoverPhase::Idle {
            cells.place_mark(*at, "[", WARNING, OverviewMarkShift::Left);
        } else if *phase == OverviewFailoverPhase::Idle {
            cells.place_mark(*at, "]", WARNING, OverviewMarkShift::Right);
        }
        before = *phase;
    }

    for (at, begins) in &overview.faults {
        if *begins {
            cells.place_mark(*at, "x", STRONG, OverviewMarkShift::Left)
        } else {
            cells.place_mark(*at, "o", STRONG, OverviewMarkShift::Right)
        }
    }
    for at in &overview.promotions {
        cells.place_mark(*at, "P", GOOD, OverviewMarkShift::Right);
    }

    if let Some(column) = span.column(here, room) {
        cells.cells[column] = ("▼", SELECTED);
    }
    let mut text = StyledText::new(FAINT, from);
    for (mark, tone) in cells.cells {
        text.push(tone, mark);
    }
    text.with(FAINT, until).truncate(width)
}

/// Returns the legend as one line.
pub fn legend() -> StyledText {
    let each = LEGEND.map(|(mark, what)| format!("{mark} {what}"));
    StyledText::new(FAINT, each.join("  "))
}

/// Returns the character of a column that has no mark.
fn background_cell(
    overview: &OverviewBarData,
    span: OverviewTimeRange,
    column: usize,
    width: usize,
) -> (&'static str, Style) {
    let from = span.start(column, width);
    let until = span.start(column + 1, width);
    let within = |times: &[Time]| {
        let before = |until: Time| times.partition_point(|at| *at < until);
        before(until) - before(from)
    };

    // Each higher bar stands for four times as many bounces.
    let bars = ["▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"];
    if let Some(fours) = within(&overview.bounces).checked_ilog(4) {
        return (bars[(fours as usize).min(bars.len() - 1)], BAD);
    }
    if within(&overview.redirects) > 0 {
        return ("→", PLAIN);
    }
    match overview.phase_at(from) {
        OverviewFailoverPhase::Idle => ("·", FAINT),
        OverviewFailoverPhase::Waiting => ("~", WARNING),
        OverviewFailoverPhase::InProgress => ("=", WARNING),
    }
}

/// The direction in which a mark moves if its column is taken.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum OverviewMarkShift {
    Stays,
    /// For the start of something.
    Left,
    /// For the end of something.
    Right,
}

/// The columns of the line.
struct OverviewCells {
    span: OverviewTimeRange,
    cells: Vec<(&'static str, Style)>,
    with_marks: Vec<bool>,
}

impl OverviewCells {
    /// Places a mark at or near the column of `at`, if there is room.
    fn place_mark(&mut self, at: Time, mark: &'static str, tone: Style, shift: OverviewMarkShift) {
        let Some(column) = self.span.column(at, self.cells.len()) else {
            return;
        };

        let near = (0..=MAX_SHIFT).filter_map(|by| match shift {
            OverviewMarkShift::Stays => (by == 0).then_some(column),
            OverviewMarkShift::Left => column.checked_sub(by),
            OverviewMarkShift::Right => {
                Some(column + by).filter(|column| *column < self.cells.len())
            }
        });
        let near: Vec<usize> = near.collect();

        let cells = &self.cells;
        let mut free = near
            .iter()
            .filter(|column| !self.with_marks[**column] || cells[**column].0 == mark);
        // If the neighbours are all taken, one of several adjacent findings gives way.
        let mut rest = near.iter().skip(1);
        let crowded = || rest.find(|column| cells[**column].0 == FINDING);
        if let Some(column) = free.next().or_else(crowded).copied() {
            self.cells[column] = (mark, tone);
            self.with_marks[column] = true;
        }
    }
}
