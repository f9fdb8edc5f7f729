//! Explanations of failed cases: the worst finding of a run, and the events that led to it.

use std::path::Path;
use std::sync::Arc;

use rebound_batch::Error;
use rebound_batch::check::FileLocation;
use rebound_batch::verify::RunSpec;
use rebound_engine::Time;
use rebound_sim::results::{CheckId, Finding};
use rebound_sim::scenario::{Plan, escape, replay_command};
use rebound_sim::sentinel::SentinelEvent;
use rebound_sim::trace::{Event, FaultKind, Record};
use rebound_sim::valkey::{Behaviour, ClusterEvent, ServerEvent};
use rebound_view::{NarratingSink, StoryFilter, StoryKind, StoryLine, StoryLineOutput};

use super::json_path;
use super::location::SourceLocation;
use crate::render::focus;
use crate::render::text::format::{affected_suffix, grouped, instant};
use crate::render::text::summary::Abbreviations;
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::{Left, Right};

/// A run that reproduces a problem.
#[derive(Clone, Debug)]
pub struct Reproducer {
    pub seed: u64,
    pub plan: Arc<Plan>,
    pub version: &'static Behaviour,
    /// The checks that must have no finding, with the most relevant first.
    pub checks: Vec<CheckId>,
}

/// A finding and the events around it.
#[derive(Clone, Debug)]
pub struct FindingExplanation {
    /// The check, with the affected client and command.
    pub title: String,
    /// The finding's own explanation.
    pub why: String,
    /// The events, in chronological order.
    pub steps: Vec<ExplanationStep>,
    /// The number of events omitted from the middle of `steps`.
    pub left_out: u64,
    /// The location in the scenario of the last fault or operator step before the finding, or else
    /// of the first one.
    pub origin: Option<SourceLocation>,
}

/// One event of an explanation.
#[derive(Clone, Debug)]
pub struct ExplanationStep {
    /// The virtual time in nanoseconds.
    pub at_ns: u64,
    /// The name of the host, which is the subject of `words`.
    pub host: String,
    /// The rest of the sentence.
    pub words: String,
    /// The location in the scenario of the step, or else of the host.
    pub place: SourceLocation,
}

/// The number of steps kept from the start of the run, before the finding, and after it.
const FIRST: usize = 10;
const LAST: usize = 20;
const AFTER: usize = 10;

impl Reproducer {
    /// Returns the `rebound replay` command for the run.
    pub fn replay(&self) -> String {
        replay_command(&self.plan, self.version, self.seed)
    }

    /// Repeats the run and explains its most relevant finding, if it has one.
    ///
    /// # Errors
    /// If the model panics.
    pub fn explain(&self) -> Result<Option<FindingExplanation>, Error> {
        let case = RunSpec::new(Arc::clone(&self.plan), self.version, self.seed).recorded()?;
        let (report, focus) = focus::run(&case)?;
        let rank = |finding: &Finding| self.checks.iter().position(|check| *check == finding.check);
        let findings = report.worst_first().into_iter();
        let findings = findings.filter(|finding| rank(finding).is_some());
        let Some(finding) = findings.min_by_key(|finding| rank(finding)) else {
            return Ok(None);
        };
        let filter = StoryFilter {
            kinds: vec![
                StoryKind::Node,
                StoryKind::Operator,
                StoryKind::Fault,
                StoryKind::Command,
                StoryKind::Gate,
            ],
            ..StoryFilter::story(finding.client_id().into_iter().collect())
        };
        let picker = ExplanationStepPicker {
            finding,
            plan: &case.plan,
            steps: Vec::new(),
        };
        let mut sink = NarratingSink::new(&case.plan, self.version, filter, focus.as_ref(), picker);
        case.run(&mut sink)?;
        Ok(Some(sink.finish().into_explanation()))
    }
}

/// Selects the story lines that explain a finding.
struct ExplanationStepPicker<'a> {
    finding: &'a Finding,
    plan: &'a Plan,
    steps: Vec<PickedExplanationStep>,
}

/// A selected line, before the story is shortened.
struct PickedExplanationStep {
    line: StoryLine,
    /// The kind of fault, if the line is about a fault on a network path.
    path: Option<FaultKind>,
    /// The number of other paths with the same fault at the same instant.
    similar_paths: u64,
    /// The JSON path of the scenario step that caused it, such as `timeline[1]`.
    origin: Option<String>,
}

impl ExplanationStepPicker<'_> {
    /// Returns `true` if a line is about the finding's command.
    fn is_of_command(&self, line: &StoryLine) -> bool {
        let command = self.finding.data.as_ref().and_then(|data| data.command);
        command.is_some_and(|(number, _)| line.command == Some(number))
    }

    /// Returns the last scenario step before the finding, or else the first one.
    fn origin(&self) -> Option<&str> {
        let shows_at = self.finding.shows_at();
        let known = |step: &'_ &PickedExplanationStep| step.origin.is_some();
        let mut known = self.steps.iter().filter(known).peekable();
        let first = known.peek().copied();
        let before = known.take_while(|step| step.line.at_ns <= shows_at);
        before.last().or(first)?.origin.as_deref()
    }

    /// Returns the finding as a step, since a command that is served at once has no other line.
    fn finding_step(&self) -> PickedExplanationStep {
        let client = self.finding.client.as_deref();
        let origin = client.map_or("checks".to_owned(), |name| json_path::host(self.plan, name));
        let at = Time(self.finding.at_ns);
        let words = format!("find {}", title(self.finding));
        let line = StoryLine::new(at, StoryKind::Command, "checks", words);
        PickedExplanationStep {
            origin: Some(origin),
            ..line.into()
        }
    }

    fn into_explanation(mut self) -> FindingExplanation {
        // A pipe cannot be read a second time.
        let file = Some(Path::new(&self.plan.path)).filter(|file| file.is_file());
        let json = file.and_then(|file| rebound_sim::scenario::read_text(file).ok());
        let positions = json.and_then(rebound_sim::scenario::ValuePositions::parse);
        let place = |path: &str| {
            let location =
                FileLocation::inside(Path::new(&self.plan.path), positions.as_ref(), path);
            SourceLocation::from(&location)
        };
        let origin = self.origin().map(place);
        let at_ns = self.finding.at_ns;
        let here = self.steps.partition_point(|step| step.line.at_ns <= at_ns);
        self.steps.insert(here, self.finding_step());
        let left_out = omit_middle_steps(&mut self.steps, here + 1);
        FindingExplanation {
            title: title(self.finding),
            why: Abbreviations::default().explanation(self.finding),
            steps: self
                .steps
                .iter()
                .map(|step| step.to_step(self.plan, place))
                .collect(),
            left_out: left_out as u64,
            origin,
        }
    }
}

impl From<StoryLine> for PickedExplanationStep {
    fn from(line: StoryLine) -> PickedExplanationStep {
        PickedExplanationStep {
            line,
            path: None,
            similar_paths: 0,
            origin: None,
        }
    }
}

impl PickedExplanationStep {
    fn to_step(&self, plan: &Plan, place: impl Fn(&str) -> SourceLocation) -> ExplanationStep {
        let line = &self.line;
        ExplanationStep {
            at_ns: line.at_ns,
            host: escape(&line.who),
            words: escape(&match self.similar_paths {
                0 => line.words.clone(),
                more => format!("{}; {} more like it", line.words, grouped(more)),
            }),
            place: match &self.origin {
                Some(origin) => place(origin),
                None => place(&json_path::host(plan, &line.who)),
            },
        }
    }
}

/// Keeps the first and last of the `before` steps up to the finding, and the first few after it.
/// Returns the number removed from the middle.
fn omit_middle_steps(steps: &mut Vec<PickedExplanationStep>, before: usize) -> usize {
    steps.truncate(before + AFTER);
    let left_out = before.saturating_sub(FIRST + LAST);
    if left_out > 0 {
        steps.drain(FIRST..FIRST + left_out);
    }
    left_out
}

impl StoryLineOutput for ExplanationStepPicker<'_> {
    fn line(&mut self, line: &StoryLine, trigger: Option<&Record>) {
        let event = trigger.map(|record| &record.event);
        // Only these kinds can be deferred, so for all others `trigger` is the line's own record.
        let is_command = matches!(line.kind, StoryKind::Command | StoryKind::Gate);
        let relevant = if is_command {
            self.is_of_command(line)
        } else {
            event.is_some_and(is_state_change)
        };
        let is_start_up = line.kind == StoryKind::Node && self.steps.is_empty();
        if !relevant || is_start_up {
            return;
        }

        // Faults of one kind that hit several network paths at one instant become a single step.
        let path = match event {
            // For a fault of a node, `from` equals `to`.
            Some(&Event::Fault { kind, from, to, .. }) if from != to => Some(kind),
            _ => None,
        };
        if path.is_some()
            && let Some(last) = self.steps.last_mut()
            && last.path == path
            && last.line.at_ns == line.at_ns
        {
            last.similar_paths += 1;
            return;
        }

        let origin = match trigger {
            Some(record) if !is_command => json_path::origin(self.plan, record),
            _ => None,
        };
        self.steps.push(PickedExplanationStep {
            path,
            origin,
            ..PickedExplanationStep::from(line.clone())
        });
    }
}

/// Returns whether an event changes the system's state, as opposed to spreading news of it.
fn is_state_change(event: &Event) -> bool {
    if let Event::Sentinel { what, .. } = event {
        return what.is_process_event()
            || matches!(
                what,
                SentinelEvent::ObjectivelyDown
                    | SentinelEvent::TryFailover
                    | SentinelEvent::Selected
                    | SentinelEvent::NoGoodReplica
                    | SentinelEvent::NotElected
                    | SentinelEvent::PrimaryTimeout
                    | SentinelEvent::ReplicaTimeout
                    | SentinelEvent::SwitchPrimary
            );
    }

    matches!(
        event,
        Event::Fault { .. }
            | Event::Node(
                _,
                ServerEvent::Role { .. }
                    | ServerEvent::Failover { .. }
                    | ServerEvent::Operator { .. }
                    | ServerEvent::Process(_)
                    | ServerEvent::Cluster(
                        ClusterEvent::CannotFailOver { .. }
                            | ClusterEvent::ElectionWon { .. }
                            | ClusterEvent::ManualFailoverStarted { .. }
                            | ClusterEvent::ManualFailoverEnded { .. }
                            | ClusterEvent::EpochTaken { .. }
                            | ClusterEvent::SlotMigration { .. }
                    )
            )
    )
}

/// Formats a title such as `bounce (app/3, GET #7)`.
fn title(finding: &Finding) -> String {
    format!("{}{}", finding.check.name(), affected_suffix(finding))
}

impl FindingExplanation {
    /// Returns the title and the explanation on one line.
    pub fn headline(&self) -> String {
        escape(&format!("{}: {}", self.title, self.why))
    }

    /// Returns one aligned line for each step.
    pub fn lines(&self) -> Vec<String> {
        let mut table = AlignedTable::new(0, [Right, Left, Left]).min_widths(&[12]);
        for step in &self.steps {
            table.push([&instant(step.at_ns), &step.host, &step.words]);
        }
        table.lines().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_explanations_are_cut_in_the_middle() {
        let step = |at_ns| {
            PickedExplanationStep::from(StoryLine {
                at_ns,
                kind: StoryKind::Node,
                who: "a".to_owned(),
                other: None,
                command: None,
                bounce: false,
                outcome: None,
                target: None,
                words: String::new(),
            })
        };
        let times = |steps: &[PickedExplanationStep]| -> Vec<u64> {
            steps.iter().map(|step| step.line.at_ns).collect()
        };
        let mut steps: Vec<PickedExplanationStep> = (0..100).map(step).collect();
        assert_eq!(omit_middle_steps(&mut steps, 50), 20);
        let kept: Vec<u64> = (0..10).chain(30..60).collect();
        assert_eq!(times(&steps), kept);
        let mut steps: Vec<PickedExplanationStep> = (0..4).map(step).collect();
        assert_eq!(omit_middle_steps(&mut steps, 3), 0);
        assert_eq!(times(&steps), [0, 1, 2, 3]);
    }
}
