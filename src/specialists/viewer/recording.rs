//! An in-memory copy of a run's trace, which gives the TUI random access to its records.
//!
//! The state at a record is replayed from the nearest earlier checkpoint, so a step back is as fast
//! as a step forward.

use std::ops::Range;

use itertools::Itertools;
use rebound_batch::verify::RunSpec;
use rebound_cli::exit::Failure;
use rebound_engine::{CompactSort, Time};
use rebound_net::{HostId, TcpEvent};
use rebound_sim::client::{ClientEvent, ClientId};
use rebound_sim::results::{Finding, RunReport};
use rebound_sim::scenario::DisplayNames;
use rebound_sim::trace::{Event, Record, Sink};
use rebound_sim::valkey::{Role, ServerEvent};
use rebound_view::{
    ClusterFocus, FocusedNarrator, RunState, Story, StoryFilter, StoryLine, is_routine_bus_event,
};

use super::cursor::{CursorPosition, SeekDirection};
use super::findings::LocatedFinding;
use super::overview::{OverviewBarData, OverviewTimeRange};

/// Records between two checkpoints, per hundred clients or 16 nodes, which make a checkpoint larger.
const CHECKPOINT_INTERVAL: usize = 1_024;

/// The maximum number of records kept, about 300 MB.
const MAX_RECORDS: usize = 2_000_000;

/// The maximum number of findings kept per cause.
const MAX_FINDINGS: u64 = 1_000;

/// The records of a run, or of a window of it.
pub struct Recording<'a> {
    /// The names of the hosts.
    pub names: DisplayNames<'a>,
    /// The number of clients.
    pub clients: u32,
    /// The run's report.
    pub report: RunReport,
    store: TraceRecordStore,
    /// The findings, in time order.
    findings: Vec<LocatedFinding>,
    /// The turning points from `rebound cause`, to be merged into the story.
    pub marks: Vec<StoryLine>,
}

/// A story line with its position in the recording.
#[derive(Clone, Debug)]
pub struct PositionedStoryLine {
    /// The position just after the record that the line describes.
    pub position: CursorPosition,
    pub line: StoryLine,
}

impl<'a> Recording<'a> {
    /// Executes `case` and records the part in `window`.
    ///
    /// # Errors
    /// Fails if the model panics.
    pub fn new(case: &'a RunSpec, window: Range<Time>) -> Result<Recording<'a>, Failure> {
        Recording::with_limit(case, window, MAX_RECORDS)
    }

    /// Like [`Recording::new`], but keeps at most `limit` records.
    ///
    /// # Errors
    /// Fails if the model panics.
    pub fn with_limit(
        case: &'a RunSpec,
        window: Range<Time>,
        limit: usize,
    ) -> Result<Recording<'a>, Failure> {
        let clients = case.plan.clients() as usize;
        let names = case.names();
        let mut store = TraceRecordStore {
            window,
            interval: CHECKPOINT_INTERVAL * (clients / 100).max(names.nodes() / 16).max(1),
            limit,
            now: RunState::new(&case.plan, case.version),
            checkpoints: Vec::new(),
            records: Vec::new(),
            role_changes: Vec::new(),
            program_lines: Vec::new(),
            before: 0,
            dropped: 0,
            overview: OverviewBarData::default(),
            focus: ClusterFocus::new(&case.plan),
        };

        let report = case.run(&mut store)?;
        if let Some(focus) = &mut store.focus {
            focus.rank(&report);
        }
        if store.checkpoints.is_empty() {
            store.checkpoints.push(store.now.clone());
        }

        let mut recording = Recording {
            names,
            clients: case.plan.clients(),
            report,
            store,
            findings: Vec::new(),
            marks: Vec::new(),
        };
        recording.findings = recording.locate_findings();
        Ok(recording)
    }

    /// Returns the shards to show first, if the run has a large cluster.
    pub fn focus(&self) -> Option<&ClusterFocus> {
        self.store.focus.as_ref()
    }

    /// Returns the start of the recorded window.
    pub fn start(&self) -> Time {
        self.store.window.start
    }

    /// Returns the recorded records.
    pub fn records(&self) -> &[Record] {
        &self.store.records
    }

    /// Returns the number of records before the window.
    pub fn before(&self) -> u64 {
        self.store.before
    }

    /// Returns the number of records in the window that exceeded the limit.
    pub fn dropped(&self) -> u64 {
        self.store.dropped
    }

    /// Returns the findings, in time order.
    pub fn findings(&self) -> &[LocatedFinding] {
        &self.findings
    }

    /// Returns the report's entry for a finding.
    pub fn finding(&self, found: &LocatedFinding) -> &Finding {
        &self.report.findings[found.number]
    }

    /// Returns the client of the finding with this index.
    pub fn client_of(&self, number: usize) -> Option<ClientId> {
        self.finding(&self.findings[number]).client_id()
    }

    /// Returns the index of the most important recorded finding, preferring those of `client`.
    pub fn worst(&self, client: Option<ClientId>) -> Option<usize> {
        let names = self.names;
        let name = client.map(|client| names.client(client));
        let kept = self.findings.iter().enumerate();
        let kept = kept.filter(|(_, found)| found.position.is_some());
        let worst = kept.min_by_key(|(_, found)| {
            let others = name.is_some() && self.finding(found).client != name;
            (others, found.rank)
        });
        worst.map(|(number, _)| number)
    }

    /// Returns the position of the first action of the operator or a Sentinel.
    pub fn first_action(&self) -> Option<CursorPosition> {
        let acts = |record: &Record| match record.event {
            Event::Node(_, ServerEvent::Operator { .. }) => true,
            Event::Sentinel { what, .. } => !what.is_process_event(),
            Event::Node(..) | Event::Net(_) | Event::Client(..) | Event::Fault { .. } => false,
        };
        let first = self.records().iter().position(acts);
        first.map(|record| CursorPosition(record + 1))
    }

    /// Returns the events for the overview.
    pub fn overview(&self) -> &OverviewBarData {
        &self.store.overview
    }

    /// Returns the span from the start of the window to the last record.
    pub fn span(&self) -> OverviewTimeRange {
        let last = self.records().last().map_or(self.start(), |last| last.at);
        OverviewTimeRange {
            from: self.start(),
            until: last,
        }
    }

    /// Returns the record just before `position`.
    pub fn record_at(&self, position: CursorPosition) -> Option<&Record> {
        self.records().get(position.0.checked_sub(1)?)
    }

    /// Returns `true` if the record just before `position` promotes or demotes a node.
    pub fn changes_role_at(&self, position: CursorPosition) -> bool {
        self.store.role_changes.binary_search(&position).is_ok()
    }

    /// Returns the position just after the first record at or after `time`. It is past the end if
    /// there is none.
    pub fn at_time(&self, time: Time) -> CursorPosition {
        CursorPosition(self.records().partition_point(|record| record.at < time) + 1)
    }

    /// Returns the state of the run at `position`.
    pub fn run_at(&self, position: CursorPosition) -> RunState {
        // Starts from the latest checkpoint at or before `position`.
        let number = (position.0 / self.store.interval).min(self.store.checkpoints.len() - 1);
        let first = number * self.store.interval;
        let mut run = self.store.checkpoints[number].clone();
        for record in &self.records()[first..position.0] {
            run.observe(record);
        }
        run
    }

    /// Returns one story line for each record between two positions.
    pub fn lines(&self, from: CursorPosition, to: CursorPosition) -> Vec<StoryLine> {
        let mut run = self.run_at(from);
        let mut story = Story::default();
        let all = StoryFilter::all();
        let records = &self.records()[from.0..to.0];
        let render = |record: &Record| {
            run.observe(record);
            story.render(&run, record, &all)
        };
        records.iter().flat_map(render).collect()
    }

    /// Returns the condensed story, with the commands of `client`.
    pub fn story(&self, client: Option<ClientId>) -> Vec<PositionedStoryLine> {
        let mut story = self.narrate(client);

        // Interleave the programs' output.
        let end = CursorPosition(self.records().len());
        let mut output = self.store.program_lines.clone();
        for line in &mut output {
            line.position = line.position.min(end);
        }
        let order = |line: &PositionedStoryLine| (line.position, line.line.at_ns);
        story = output
            .into_iter()
            .merge_by(story, |a, b| order(a) <= order(b))
            .collect();

        // Each mark precedes the lines at its position.
        for line in self.marks.iter().cloned() {
            let position = self.at_time(Time(line.at_ns)).min(end);
            let before = story.partition_point(|placed| placed.position < position);
            story.insert(before, PositionedStoryLine { position, line });
        }
        story
    }

    /// Narrates the records, and gives each line the position of the record that it describes.
    fn narrate(&self, client: Option<ClientId>) -> Vec<PositionedStoryLine> {
        let mut run = self.store.checkpoints[0].clone();
        let filter = StoryFilter::story(client.into_iter().collect());
        let mut story = FocusedNarrator::new(run.plan(), filter, self.focus());

        // The story lines that each record emitted, with the record's position.
        let mut batches: Vec<(CursorPosition, Vec<StoryLine>)> = Vec::new();
        let mut collect = |line: &StoryLine, position| match batches.last_mut() {
            Some((last, lines)) if *last == position => lines.push(line.clone()),
            Some(_) | None => batches.push((position, vec![line.clone()])),
        };
        for (position, record) in self.records().iter().enumerate() {
            run.observe(record);
            story.render(&run, (record, CursorPosition(position + 1)), &mut collect);
        }
        story.finish(&run, CursorPosition(self.records().len()), collect);

        let mut placed: Vec<PositionedStoryLine> = Vec::new();
        for (now, lines) in batches {
            let at = self.record_at(now).map(|record| record.at.nanos());
            let last = lines.len().saturating_sub(1);
            for (number, line) in lines.into_iter().enumerate() {
                let after = placed
                    .last()
                    .map_or(CursorPosition(0), |placed| placed.position);
                let position = if number == last && at == Some(line.at_ns) {
                    now
                } else {
                    // The line was deferred, so it describes an earlier record.
                    self.find_client_record(line.at_ns, after, client)
                        .unwrap_or(now)
                };
                let position = position.max(after);
                placed.push(PositionedStoryLine { position, line });
            }
        }
        placed
    }

    /// Returns the nearest position beyond `start` whose line contains `needle`, ignoring case.
    /// `needle` must be lower case.
    pub fn search(
        &self,
        start: CursorPosition,
        direction: SeekDirection,
        needle: &str,
    ) -> Option<CursorPosition> {
        let end = self.records().len();
        let interval = self.store.interval;
        let has = |line: &StoryLine| {
            let other = line.other.as_deref().unwrap_or_default();
            let text = format!("{} {} {other}", line.who, line.words);
            let text = text.to_lowercase();
            text.contains(needle) || text.replace('`', "").contains(needle)
        };

        let found = |from: usize, to: usize| {
            let lines = self.lines(CursorPosition(from), CursorPosition(to));
            let position = match direction {
                SeekDirection::Forward => lines.iter().position(has),
                SeekDirection::Back => lines.iter().rposition(has),
            };
            position.map(|position| CursorPosition(from + position + 1))
        };

        // Render one checkpoint interval at a time, so that a near match is found quickly.
        match direction {
            SeekDirection::Forward => {
                let block = |from: usize| found(from, (from + interval).min(end));
                (start.0..end).step_by(interval).find_map(block)
            }
            SeekDirection::Back => {
                let start = start.0.saturating_sub(1);
                let block =
                    |block: usize| found(block * interval, ((block + 1) * interval).min(start));
                (0..start.div_ceil(interval)).rev().find_map(block)
            }
        }
    }

    /// Returns `true` if a record is about `client`. Message deliveries do not count.
    pub fn concerns(&self, record: &Record, client: ClientId) -> bool {
        let host = self.names.client_host(client);
        match record.event {
            Event::Net(
                TcpEvent::Dialled { from, to, .. }
                | TcpEvent::Connected { from, to, .. }
                | TcpEvent::ConnectFailed { from, to, .. }
                | TcpEvent::Closed { from, to, .. },
            )
            | Event::Fault { from, to, .. } => from == host || to == host,
            Event::Node(_, ServerEvent::Gate { peer, .. }) => peer == host,
            Event::Client(whose, _) => whose == client,
            Event::Net(TcpEvent::Delivered { .. }) | Event::Node(..) | Event::Sentinel { .. } => {
                false
            }
        }
    }

    /// Returns the findings at `position`.
    pub fn findings_at(&self, position: CursorPosition) -> impl Iterator<Item = &Finding> {
        let here = self.findings.iter();
        let here = here.filter(move |found| found.position == Some(position));
        here.map(|found| self.finding(found))
    }

    /// Returns the start and end index of the records at an instant.
    fn at_instant(&self, at_ns: u64) -> (usize, usize) {
        let records = self.records();
        let first = records.partition_point(|record| record.at.nanos() < at_ns);
        let end = records.partition_point(|record| record.at.nanos() <= at_ns);
        (first, end)
    }

    /// Returns the position of the first record about `client` at this instant and beyond `after`,
    /// or else of the instant's last record. `None` without a client or a record at that instant.
    fn find_client_record(
        &self,
        at_ns: u64,
        after: CursorPosition,
        client: Option<ClientId>,
    ) -> Option<CursorPosition> {
        let (first, end) = self.at_instant(at_ns);
        let client = client?;
        let about = |position: &usize| self.concerns(&self.records()[*position], client);
        let found = (first.max(after.0)..end)
            .find(about)
            .map(|position| position + 1);
        found.or((first < end).then_some(end)).map(CursorPosition)
    }

    /// Returns a finding's position: the last record about its client at its instant, or else the
    /// last record up to it. `None` if the instant was not recorded.
    fn locate(&self, finding: &Finding) -> Option<CursorPosition> {
        let at = Time(finding.shows_at());
        let (first, end) = self.at_instant(at.nanos());
        let full = self.store.dropped > 0 && end == self.records().len();
        if !self.store.window.contains(&at) || full {
            return None;
        }
        let client = finding.client_id();
        let about = |position: &usize| {
            let record = &self.records()[*position];
            // A client may also dial at the instant of a hop, but the hop is the informative
            // record.
            let hops = matches!(record.event, Event::Client(_, ClientEvent::Hop { .. }));
            (hops || finding.chain.is_empty())
                && client.is_some_and(|client| self.concerns(record, client))
        };
        let found = (first..end).rfind(about);
        Some(CursorPosition(found.map_or(end, |position| position + 1)))
    }

    fn locate_findings(&self) -> Vec<LocatedFinding> {
        let worst = self.report.worst_first();
        let find = |(number, finding): (usize, &Finding)| {
            let same = |worst: &&Finding| std::ptr::eq(*worst, finding);
            LocatedFinding {
                number,
                rank: worst.iter().position(same).unwrap_or(worst.len()),
                position: self.locate(finding),
            }
        };
        let findings = self.report.findings.iter().enumerate();
        let mut findings: Vec<LocatedFinding> = findings.map(find).collect();
        findings.compact_sort_by_key(|found| {
            (self.finding(found).shows_at(), found.position, found.rank)
        });
        findings
    }
}

/// The sink that stores the records of a window.
struct TraceRecordStore {
    window: Range<Time>,
    interval: usize,
    limit: usize,
    now: RunState,
    /// The states before records 0, `interval`, `2 * interval` and so on.
    checkpoints: Vec<RunState>,
    records: Vec<Record>,
    role_changes: Vec<CursorPosition>,
    /// The output of programs, each line at the position of the record that follows it.
    program_lines: Vec<PositionedStoryLine>,
    before: u64,
    dropped: u64,
    overview: OverviewBarData,
    focus: Option<ClusterFocus>,
}

impl Sink for TraceRecordStore {
    fn findings(&self) -> u64 {
        MAX_FINDINGS
    }

    fn log(&mut self, at: Time, host: HostId, text: &str) {
        let is_kept = self.window.contains(&at) && self.dropped == 0;
        if is_kept && self.now.names().program(host).is_some() {
            let position = CursorPosition(self.records.len() + 1);
            let lines =
                Story::default().render_log(&self.now, (at, host), text, &StoryFilter::all());
            self.program_lines.extend(
                lines
                    .into_iter()
                    .map(|line| PositionedStoryLine { position, line }),
            );
        }
    }

    fn record(&mut self, record: &Record) {
        if let Some(focus) = &mut self.focus {
            focus.record(record);
        }
        // Routine gossip of a large cluster changes no state, and grows quadratically with nodes.
        if record.at >= self.window.end || is_routine_bus_event(self.now.plan(), &record.event) {
            return;
        }
        if self.records.len() >= self.limit {
            self.dropped += 1;
            return;
        }

        // A record before the window is not kept, but still changes the state.
        let kept = record.at >= self.window.start;
        if kept {
            if self.records.len().is_multiple_of(self.interval) {
                self.checkpoints.push(self.now.clone());
            }
            self.records.push(*record);
        } else {
            self.before += 1;
        }

        if let Event::Node(node, ServerEvent::Role { role, .. }) = record.event
            && kept
            && self.now.node(node).is.role != role
        {
            self.role_changes.push(CursorPosition(self.records.len()));
            if role == Role::Primary {
                self.overview.on_promotion(record.at);
            }
        }

        self.now.observe(record);
        self.overview.observe(record, &self.now);
    }
}
