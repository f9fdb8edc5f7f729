//! Finds the counterpart of a request in other runs of the same test.
//!
//! The number of polls differs in every run, so requests cannot be matched by their position. They
//! are grouped into *steps*: the requests of one kind that follow the same other kind, since the test
//! last sent a kind that was new. Only the last reply of a step counts, as it does in a polling loop.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_engine::Time;
use rebound_sim::scenario::programs::journal::{JournalEvent, JournalMessage, MachineJournal};

/// The words of a request that identify it: a command, and its key or subcommand.
const IDENTIFYING_WORDS: usize = 2;

/// A request without the parts that differ between runs.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct RequestKind {
    server: Option<usize>,
    pattern: String,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct TestStep {
    kind: RequestKind,
    /// The latest kind that was new.
    phase: Option<RequestKind>,
    /// The latest other kind. It separates two loops that poll with the same command.
    previous: Option<RequestKind>,
}

/// The indices of the requests of each step.
type StepTable = BTreeMap<TestStep, Vec<usize>>;

/// Returns the requests of `step` in another run. If that has fewer polls or its clients have
/// interleaved differently, the last step with the same kind and phase takes its place.
fn requests_of<'t>(table: &'t StepTable, step: &TestStep) -> Option<&'t [usize]> {
    if let Some(requests) = table.get(step) {
        return Some(requests);
    }

    let first = TestStep {
        previous: None,
        ..step.clone()
    };
    let is_similar = |other: &TestStep| other.kind == step.kind && other.phase == step.phase;
    let similar = table
        .range(first..)
        .take_while(|(other, _)| is_similar(other));
    let (_, requests) = similar.max_by_key(|(_, requests)| requests.last())?;
    Some(requests)
}

/// One request of one run.
#[derive(Copy, Clone)]
pub(super) struct RunRequest<'a> {
    pub journal: &'a MachineJournal,
    pub index: usize,
}

impl<'a> RunRequest<'a> {
    pub(super) fn reply(self) -> &'a str {
        &self.journal.requests[self.index].reply
    }

    pub(super) fn server(self) -> u32 {
        self.journal.requests[self.index].server
    }

    pub(super) fn entry(self) -> usize {
        self.journal.requests[self.index].entry
    }

    pub(super) fn sent_at(self) -> Time {
        self.journal.entries[self.entry()].at
    }

    /// Returns the masked start of the request, unless that is binary, as with TLS.
    pub(super) fn text(self) -> Option<&'a str> {
        match &self.journal.entries[self.entry()].event {
            JournalEvent::Sent {
                message: JournalMessage::Text(text),
                ..
            } => Some(text),
            JournalEvent::Sent { .. } | JournalEvent::Listens(_) | JournalEvent::Logged(_) => None,
        }
    }
}

/// Returns the first `words` of `text`, with `#` for each number, address or ID in them.
pub(super) fn pattern_of(text: &str, words: usize) -> String {
    let mut pattern = String::new();
    for word in text.split_whitespace().take(words) {
        for part in word.split_inclusive(|letter: char| !letter.is_alphanumeric()) {
            let name = part.trim_end_matches(|letter: char| !letter.is_alphanumeric());
            if name.contains(|letter: char| letter.is_ascii_digit()) {
                pattern.push('#');
                pattern.push_str(&part[name.len()..]);
            } else {
                pattern.push_str(part);
            }
        }
        pattern.push(' ');
    }
    pattern
}

/// Returns the position of each server in the order in which the test started them. Unlike a port
/// or a process ID, that is the same in every run.
pub(super) fn server_numbers(journal: &MachineJournal) -> BTreeMap<u32, usize> {
    let processes = journal.processes.iter();
    let servers = processes.filter(|(_, process)| process.is_server && process.child_of.is_none());
    servers.map(|(pid, _)| *pid).zip(0..).collect()
}

fn kinds_of(journal: &MachineJournal) -> Vec<RequestKind> {
    let numbers = server_numbers(journal);
    let kind = |index: usize| {
        let request = RunRequest { journal, index };
        RequestKind {
            server: numbers.get(&request.server()).copied(),
            pattern: pattern_of(request.text().unwrap_or_default(), IDENTIFYING_WORDS),
        }
    };
    (0..journal.requests.len()).map(kind).collect()
}

/// Returns the step of each request. Only the `usual` kinds delimit steps, because others, such as
/// a command with a random key, would leave a step without counterparts.
fn steps_of(journal: &MachineJournal, usual: &BTreeSet<RequestKind>) -> Vec<TestStep> {
    let mut seen = BTreeSet::new();
    let mut phase = None;
    let mut previous = None;
    let mut latest = None;
    let mut steps = Vec::new();

    for kind in kinds_of(journal) {
        if usual.contains(&kind) && latest.as_ref() != Some(&kind) {
            previous = latest.replace(kind.clone());
            if seen.insert(kind.clone()) {
                phase = Some(kind.clone());
            }
        }
        steps.push(TestStep {
            kind,
            phase: phase.clone(),
            previous: previous.clone(),
        });
    }
    steps
}

fn tabulate(steps: Vec<TestStep>) -> StepTable {
    let mut table = StepTable::new();
    for (index, step) in steps.into_iter().enumerate() {
        table.entry(step).or_default().push(index);
    }
    table
}

/// A failing run and passing ones. An index of a request refers to the failing run.
pub(super) struct AlignedRuns<'a> {
    failing: &'a MachineJournal,
    failing_steps: Vec<TestStep>,
    failing_table: StepTable,
    passing: Vec<(&'a MachineJournal, StepTable)>,
    /// The kinds that every passing run has.
    usual: BTreeSet<RequestKind>,
}

impl<'a> AlignedRuns<'a> {
    pub(super) fn new(failing: &'a MachineJournal, passing: &'a [Arc<MachineJournal>]) -> Self {
        let kinds = (passing.iter()).map(|own| kinds_of(own).into_iter().collect::<BTreeSet<_>>());
        let usual = kinds.reduce(|all, own| &all & &own).unwrap_or_default();

        let failing_steps = steps_of(failing, &usual);
        let passing = (passing.iter())
            .map(|journal| (&**journal, tabulate(steps_of(journal, &usual))))
            .collect();
        AlignedRuns {
            failing,
            failing_table: tabulate(failing_steps.clone()),
            failing_steps,
            passing,
            usual,
        }
    }

    pub(super) fn failing(&self, index: usize) -> RunRequest<'a> {
        RunRequest {
            journal: self.failing,
            index,
        }
    }

    /// Returns the last request of each step of the failing run, in order.
    pub(super) fn last_of_each_step(&self) -> BTreeSet<usize> {
        let steps = self.failing_table.values();
        steps.filter_map(|step| step.last().copied()).collect()
    }

    /// Returns the later requests of the same kind in the failing run.
    pub(super) fn repetitions(&self, index: usize) -> impl Iterator<Item = RunRequest<'a>> {
        let steps = &self.failing_steps;
        let later = index + 1..steps.len();
        let same = later.filter(move |other| steps[*other].kind == steps[index].kind);
        same.map(|other| self.failing(other))
    }

    /// Returns the requests of the same step in each passing run that has it.
    fn passing_steps(&self, index: usize) -> Vec<(&'a MachineJournal, &[usize])> {
        let step = &self.failing_steps[index];
        (self.passing.iter())
            .filter_map(|(journal, table)| Some((*journal, requests_of(table, step)?)))
            .collect()
    }

    /// Returns the replies of this step in the passing runs that have asked more often. If the failing
    /// reply is like one of them, it may show only that the test has stopped for another reason.
    pub(super) fn interim_replies(&self, index: usize) -> Vec<&'a str> {
        let rounds = self.failing_table[&self.failing_steps[index]].len();
        let mut replies = Vec::new();
        for (journal, requests) in self.passing_steps(index) {
            if requests.len() > rounds {
                replies.extend(
                    requests
                        .iter()
                        .map(|&index| RunRequest { journal, index }.reply()),
                );
            }
        }
        replies
    }

    /// Returns the counterparts of the last request of a step, in the passing runs that have one.
    pub(super) fn counterparts(&self, index: usize) -> Vec<RunRequest<'a>> {
        let step = &self.failing_steps[index];
        let in_passing = self.passing_steps(index);

        let pick = |position: Option<usize>| -> Vec<RunRequest<'a>> {
            let request = |&(journal, requests): &(&'a MachineJournal, &[usize])| RunRequest {
                journal,
                index: requests[position.unwrap_or(requests.len() - 1)],
            };
            in_passing.iter().map(request).collect()
        };
        let last = pick(None);

        // A loop with a fixed number of rounds that has stopped early is compared at that round. A
        // poll also stops early, but with the reply that it has waited for.
        let rounds = self.failing_table[step].len();
        let lengths: BTreeSet<usize> = in_passing.iter().map(|(_, own)| own.len()).collect();
        let has_stopped_early = lengths.len() == 1 && lengths.first() > Some(&rounds);
        let reply = pattern_of(self.failing(index).reply(), usize::MAX);
        let has_ended_alike = (last.iter()).any(|own| pattern_of(own.reply(), usize::MAX) == reply);

        if has_stopped_early && !has_ended_alike {
            pick(Some(rounds - 1))
        } else {
            last
        }
    }

    /// Returns the last request of the same step in any other run.
    pub(super) fn locate<'j>(
        &self,
        index: usize,
        journal: &'j MachineJournal,
    ) -> Option<RunRequest<'j>> {
        let table = tabulate(steps_of(journal, &self.usual));
        let index = *requests_of(&table, &self.failing_steps[index])?.last()?;
        Some(RunRequest { journal, index })
    }
}
