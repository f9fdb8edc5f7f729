//! The run's course on one line: what happens when, from left to right, and where one is.
//!
//! Every mark is a character of its own, so that the line says the same without colours.

use ratatui::text::Line;
use rebound_engine::{Duration, Time};
use rebound_sim::client::Note as ClientNote;
use rebound_sim::trace::{Event, FaultKind, Record};
use rebound_sim::valkey::{FailoverState, NodeId};
use rebound_view::{Changed, Run};

use super::text::{Palette, Text, Tone, columns};

const FINDING: &str = "!";

/// What the marks mean.
pub const LEGEND: [(&str, &str); 7] = [
    ("▼", "here"),
    (FINDING, "finding"),
    ("▂▅█", "bounces"),
    ("→", "redirects"),
    ("[~=]", "failover (~ waits)"),
    ("P", "new primary"),
    ("x o", "fault begins, ends"),
];

/// Columns from which the line says where it begins and ends.
const LABELLED: usize = 60;

/// The shortest stretch on a line.
const SHORTEST: u64 = 1_000;

/// How far a mark may move if its place is taken, in columns.
const FURTHEST: usize = 3;

/// How far a failover is.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// No failover is under way.
    #[default]
    Calm,
    /// Writes are paused until a replica has everything.
    Waiting,
    /// A replica is to take over.
    InProgress,
}

/// What the line is made of, noted while the run goes on.
#[derive(Clone, Debug, Default)]
pub struct Course {
    /// Redirects that clients follow, other than bounces.
    redirects: Vec<Time>,
    bounces: Vec<Time>,
    promotions: Vec<Time>,
    /// When a fault begins (true) or ends.
    faults: Vec<(Time, bool)>,
    /// From when on which phase holds: the furthest of all nodes.
    phases: Vec<(Time, Phase)>,
    /// The phase of each node.
    nodes: Vec<Phase>,
}

impl Course {
    /// Takes note of a record that `now` has just observed.
    pub fn note(&mut self, record: &Record, now: &Run) {
        if let Event::Client(_, ClientNote::Hop { bounce, .. }) = record.event {
            if bounce {
                self.bounces.push(record.at)
            } else {
                self.redirects.push(record.at)
            }
        }
        if let Event::Fault { kind, .. } = record.event {
            self.faults.push((record.at, begins(kind)));
        }
        for changed in now.changed() {
            if let Changed::Node(node) = changed {
                self.note_phase(*node, phase(now, *node), record.at);
            }
        }
    }

    /// Takes note of a node that becomes a primary.
    pub fn promotes(&mut self, at: Time) {
        self.promotions.push(at);
    }

    fn note_phase(&mut self, node: NodeId, phase: Phase, at: Time) {
        let node = usize::from(node.0);
        if self.nodes.len() <= node {
            self.nodes.resize(node + 1, Phase::Calm);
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

    /// What holds right after `at`.
    fn phase_at(&self, at: Time) -> Phase {
        let next = self.phases.partition_point(|(since, _)| *since <= at);
        let latest = next.checked_sub(1).map(|latest| self.phases[latest].1);
        latest.unwrap_or_default()
    }
}

fn begins(kind: FaultKind) -> bool {
    match kind {
        FaultKind::Restart | FaultKind::HostUp | FaultKind::Healed => false,
        FaultKind::Cut
        | FaultKind::Clog
        | FaultKind::Spike
        | FaultKind::Loss
        | FaultKind::Reset
        | FaultKind::Refuse
        | FaultKind::Pause
        | FaultKind::Slow
        | FaultKind::Crash
        | FaultKind::HostDown
        | FaultKind::Shutdown => true,
    }
}

fn phase(now: &Run, node: NodeId) -> Phase {
    let node = now.node(node);
    match node.failover {
        FailoverState::InProgress => Phase::InProgress,
        FailoverState::WaitForSync => Phase::Waiting,
        FailoverState::NoFailover if node.manual_failover() => Phase::Waiting,
        FailoverState::NoFailover => Phase::Calm,
    }
}

/// The stretch of a run that is on the line.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Stretch {
    /// Where it begins.
    pub from: Time,
    /// Where it ends.
    pub until: Time,
}

impl Stretch {
    /// A part of it with `here` in its middle half, `closer` times halved. It moves by half its
    /// length at a time, so that the line stands still while one steps.
    pub fn around(self, here: Time, closer: u32) -> Stretch {
        let whole = self.span();
        let span = whole.checked_shr(closer).unwrap_or(0).max(SHORTEST);
        if span >= whole {
            return self;
        }
        let half = span / 2;
        let before = here.nanos().saturating_sub(self.from.nanos());
        let skipped = before.saturating_sub(span / 4) / half * half;
        let from = self.from.nanos() + skipped.min(whole - span);
        Stretch {
            from: Time(from),
            until: Time(from + span),
        }
    }

    /// Whether it can be halved this many times.
    pub fn has(self, closer: u32) -> bool {
        self.span().checked_shr(closer).unwrap_or(0) >= SHORTEST
    }

    fn span(self) -> u64 {
        self.until.nanos().saturating_sub(self.from.nanos())
    }

    /// Its beginning and its end in as many digits as tell columns apart.
    pub fn bounds(self) -> [String; 2] {
        let digits = (self.span() / 50).max(1).ilog10();
        let step = 10_u64.pow(digits);
        [self.from, self.until].map(|at| Duration(at.nanos() / step * step).to_string())
    }

    /// The column of an instant, of `width`; none if it lies outside.
    fn column(self, at: Time, width: usize) -> Option<usize> {
        if at < self.from || at > self.until {
            return None;
        }
        let before = u128::from(at.nanos() - self.from.nanos());
        let column = before * width as u128 / (u128::from(self.span()) + 1);
        usize::try_from(column).ok()
    }

    /// When a column begins.
    fn start(self, column: usize, width: usize) -> Time {
        let before = u128::from(self.span() + 1) * column as u128;
        let before = before.div_ceil(width.max(1) as u128);
        Time(self.from.nanos() + u64::try_from(before).unwrap_or(u64::MAX))
    }
}

/// The line: the stretch of the run, with the findings at these instants and the cursor.
pub fn line(
    course: &Course,
    stretch: Stretch,
    findings: impl Iterator<Item = Time>,
    here: Time,
    (width, palette): (usize, Palette),
) -> Line<'static> {
    let [from, until] = if width >= LABELLED {
        stretch.bounds().map(|bound| format!(" {bound} "))
    } else {
        [String::new(), String::new()]
    };
    let (from, until) = (from.trim_start(), until.trim_end());
    let room = width.saturating_sub(columns(from) + columns(until));
    let mut cells = Cells {
        stretch,
        cells: (0..room)
            .map(|column| filling(course, stretch, column, room))
            .collect(),
        marked: vec![false; room],
    };
    for at in findings {
        cells.mark(at, FINDING, Tone::Bad, Shift::Stays);
    }
    let mut before = Phase::Calm;
    for (at, phase) in &course.phases {
        if before == Phase::Calm {
            cells.mark(*at, "[", Tone::Doubtful, Shift::Left);
        } else if *phase == Phase::Calm {
            cells.mark(*at, "]", Tone::Doubtful, Shift::Right);
        }
        before = *phase;
    }
    for (at, begins) in &course.faults {
        if *begins {
            cells.mark(*at, "x", Tone::Strong, Shift::Left)
        } else {
            cells.mark(*at, "o", Tone::Strong, Shift::Right)
        }
    }
    for at in &course.promotions {
        cells.mark(*at, "P", Tone::Good, Shift::Right);
    }
    if let Some(column) = stretch.column(here, room) {
        cells.cells[column] = ("▼", Tone::Here);
    }
    let mut text = Text::default().with(Tone::Faint, from);
    for (mark, tone) in cells.cells {
        text.push(tone, mark);
    }
    text.with(Tone::Faint, until).cut(width, palette)
}

/// The marks and what they mean, on one line.
pub fn legend() -> Text {
    let each = LEGEND.map(|(mark, what)| format!("{mark} {what}"));
    Text::default().with(Tone::Faint, each.join("  "))
}

/// What a column shows that has no mark.
fn filling(course: &Course, stretch: Stretch, column: usize, width: usize) -> (&'static str, Tone) {
    let (from, until) = (
        stretch.start(column, width),
        stretch.start(column + 1, width),
    );
    let within = |times: &[Time]| {
        let before = |until: Time| times.partition_point(|at| *at < until);
        before(until) - before(from)
    };
    let bars = ["▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"];
    if let Some(fours) = within(&course.bounces).checked_ilog(4) {
        return (bars[(fours as usize).min(bars.len() - 1)], Tone::Bad);
    }
    if within(&course.redirects) > 0 {
        return ("→", Tone::Plain);
    }
    match course.phase_at(from) {
        Phase::Calm => ("·", Tone::Faint),
        Phase::Waiting => ("~", Tone::Doubtful),
        Phase::InProgress => ("=", Tone::Doubtful),
    }
}

/// Where a mark goes whose column is taken.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum Shift {
    /// Nowhere.
    Stays,
    /// To the left: something begins.
    Left,
    /// To the right: something ends.
    Right,
}

/// The columns of the line.
struct Cells {
    stretch: Stretch,
    cells: Vec<(&'static str, Tone)>,
    marked: Vec<bool>,
}

impl Cells {
    /// Marks an instant, if there is room near it.
    fn mark(&mut self, at: Time, mark: &'static str, tone: Tone, shift: Shift) {
        let Some(column) = self.stretch.column(at, self.cells.len()) else {
            return;
        };
        let near = (0..=FURTHEST).filter_map(|by| match shift {
            Shift::Stays => (by == 0).then_some(column),
            Shift::Left => column.checked_sub(by),
            Shift::Right => Some(column + by).filter(|column| *column < self.cells.len()),
        });
        let near: Vec<usize> = near.collect();
        let (cells, marked) = (&self.cells, &self.marked);
        let mut free = near
            .iter()
            .filter(|column| !marked[**column] || cells[**column].0 == mark);
        // Of many findings in a row, one gives way.
        let mut rest = near.iter().skip(1);
        let crowded = || rest.find(|column| cells[**column].0 == FINDING);
        if let Some(column) = free.next().or_else(crowded).copied() {
            self.cells[column] = (mark, tone);
            self.marked[column] = true;
        }
    }
}
