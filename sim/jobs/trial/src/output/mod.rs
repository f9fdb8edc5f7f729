//! The messages that a fault has added to a program's output, and the harm that they show.
//!
//! Most services log an error and carry on, so their output shows failures that their traffic and
//! their exit code do not. `message` reads the output, `ordinary` holds that of a run without faults,
//! and `course` has the facts that tell an unavoidable error from a harmful one. `assertion`
//! reads the message with which a program fails.

mod assertion;
mod course;
mod message;
mod ordinary;
mod variants;
mod vocabulary;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::programs::PrintedLine;
use rebound_scenario::scenario::truncate;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::observation::TrialRun;
pub use assertion::{has_assertion_grown, is_same_assertion};
use course::FailoverCourse;
pub(crate) use course::recovered_at;
pub use message::MessageKind;
use message::{LoggedMessage, fixed_words, names_server};
use ordinary::MAX_COMPARED;
pub use ordinary::OrdinaryOutput;

/// An error continues if it recurs over this time. One stale connection causes a shorter burst.
const MIN_RECURRENCE: Duration = Duration::secs(1);

const MAX_TEXT_CHARS: usize = 300;

/// A message that the program does not print without the fault, or prints far less often.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewMessage {
    /// Its last occurrence, without colour codes or stack frames.
    pub text: String,
    /// The end of `text`, from its first word that the program does not ordinarily print.
    pub new_part: String,
    /// `text` with `*` for each word or number that differs between the occurrences. Missing if
    /// none does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pattern: Option<String>,
    /// Its severity, as its words show it.
    pub kind: MessageKind,
    /// The number of its occurrences since the failover began.
    pub count: u64,
    /// The virtual time of the last one, in nanoseconds.
    pub last_at_ns: u64,
    /// The reason why it is harm, if it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<MessageHarm>,
}

impl NewMessage {
    /// Returns whether a reader could take two messages for one, because they begin alike.
    pub fn begins_like(&self, other: &NewMessage) -> bool {
        const WORDS: usize = 4;
        let [own, other] = [self, other].map(|message| fixed_words(&message.text).take(WORDS));
        own.eq(other)
    }
}

/// The reason why a message is harm. A later one is more serious.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum MessageHarm {
    /// It reports an error in a failover that needed none.
    Needless,
    /// It went on after the servers had recovered.
    Continues,
}

/// The new messages of one run, the most serious first.
#[derive(Clone, Debug, Default)]
pub struct NewOutput {
    pub messages: Vec<NewMessage>,
    /// True if a part of the output was not read, so that there may be more.
    pub is_partial: bool,
    /// The time until which an outage of the program explains its errors.
    pub unserved_until: Time,
    /// True if a server stays down, which a library goes on trying.
    pub leaves_node_down: bool,
}

impl NewOutput {
    /// Compares the output of a run with that of the same program without faults.
    pub fn of_run(run: &TrialRun, ordinary: &OrdinaryOutput) -> NewOutput {
        let executions = run.executions();
        let lines = executions.flat_map(|execution| execution.dependencies.printed.iter());
        let ends = run.outages.iter().map(|outage| Time(outage.until_ns));
        NewOutput {
            unserved_until: ends.max().unwrap_or_default() + REACTION_TIME,
            is_partial: run
                .executions()
                .any(|execution| execution.dependencies.has_unread_log),
            ..NewOutput::compare(lines, ordinary, FailoverCourse::of(run))
        }
    }

    fn compare<'a>(
        lines: impl IntoIterator<Item = &'a PrintedLine>,
        ordinary: &OrdinaryOutput,
        course: FailoverCourse,
    ) -> NewOutput {
        let (before, after): (Vec<_>, Vec<_>) = LoggedMessage::all(lines)
            .into_iter()
            .partition(|message| message.at < course.began_at);

        // The fault has not caused a message that precedes it.
        let mut ordinary = ordinary.clone();
        for message in &before {
            ordinary.add(message);
        }

        let mut messages: Vec<NewMessage> = group(&after)
            .iter()
            .filter(|occurrences| is_new(occurrences, &ordinary))
            .flat_map(|occurrences| summarize(occurrences, &ordinary, course))
            .collect();
        messages.sort_by_key(|message| Reverse((message.harm, message.kind, message.count)));
        NewOutput {
            messages,
            leaves_node_down: course.leaves_node_down,
            ..NewOutput::default()
        }
    }

    /// Returns the messages that are harm, the most serious first.
    pub(crate) fn harmful(&self) -> impl Iterator<Item = &NewMessage> {
        self.messages
            .iter()
            .filter(|message| message.harm.is_some())
    }

    /// Returns whether an outage, or a server that stays down, accounts for an error that continues.
    pub(crate) fn explains(&self, message: &NewMessage) -> bool {
        Time(message.last_at_ns) <= self.unserved_until
            || (self.leaves_node_down && names_server(&message.text))
    }

    /// Returns the number of their occurrences, which is the figure that `--max-errors` limits.
    pub(crate) fn harmful_count(&self) -> u64 {
        self.harmful().map(|message| message.count).sum()
    }

    /// Returns the time of the last new message.
    pub fn last_at(&self) -> Option<Time> {
        let times = self.messages.iter().map(|message| message.last_at_ns);
        times.max().map(Time)
    }
}

/// Returns the occurrences of each message. Problems that differ only in a name are one message.
fn group(messages: &[LoggedMessage]) -> Vec<Vec<&LoggedMessage>> {
    let mut groups: Vec<Vec<&LoggedMessage>> = Vec::new();
    let mut problems: Vec<usize> = Vec::new();
    let mut indices = BTreeMap::new();

    for message in messages {
        let is_problem = message.kind != MessageKind::Notice;
        let key = (message.kind, &message.wording);

        let mut known = indices.get(&key).copied();
        if known.is_none() && is_problem {
            known = problems.iter().take(MAX_COMPARED).copied().find(|index| {
                let first = groups[*index][0];
                first.kind == message.kind && first.wording.resembles(&message.wording)
            });
        }

        let index = known.unwrap_or(groups.len());
        if known.is_none() {
            groups.push(Vec::new());
            if is_problem {
                problems.push(index);
            }
        }
        groups[index].push(message);
        indices.insert(key, index);
    }

    groups
}

/// A program may print one error for bad input and for a failover alike. Such an error is new if it
/// has become more frequent than chance explains.
fn is_new(occurrences: &[&LoggedMessage], ordinary: &OrdinaryOutput) -> bool {
    const FACTOR: u64 = 2;
    const MARGIN: u64 = 5;

    let message = occurrences[0];
    let usual = ordinary.count(message);
    let has_multiplied = occurrences.len() as u64 > usual * FACTOR + MARGIN;
    let states_problem = matches!(message.kind, MessageKind::Warning | MessageKind::Error);

    usual == 0 || (states_problem && has_multiplied)
}

/// Describes the occurrences of one message. They are judged together, but only those that one text
/// can quote are counted together.
fn summarize(
    occurrences: &[&LoggedMessage],
    ordinary: &OrdinaryOutput,
    course: FailoverCourse,
) -> Vec<NewMessage> {
    let kind = occurrences[0].kind;

    let reports_failure = matches!(kind, MessageKind::Tally | MessageKind::Error);
    let harm = if continues(occurrences, course) {
        Some(MessageHarm::Continues)
    } else if course.needs_no_error && reports_failure {
        Some(MessageHarm::Needless)
    } else {
        None
    };

    let describe = |alike: Vec<&LoggedMessage>| {
        let last = alike[alike.len() - 1];
        NewMessage {
            text: truncate(&last.text, MAX_TEXT_CHARS),
            new_part: truncate(ordinary.new_part(&last.text), MAX_TEXT_CHARS),
            pattern: variants::pattern(&alike).map(|text| truncate(&text, MAX_TEXT_CHARS)),
            kind,
            count: alike.len() as u64,
            last_at_ns: last.at.0,
            harm,
        }
    };
    variants::by_length(occurrences).map(describe).collect()
}

/// Returns whether a problem recurs although the servers have recovered.
fn continues(occurrences: &[&LoggedMessage], course: FailoverCourse) -> bool {
    let Some(recovered_at) = course.recovered_at else {
        return false;
    };

    // A tally does not say when its errors happened.
    let message = occurrences[0];
    if matches!(message.kind, MessageKind::Notice | MessageKind::Tally) {
        return false;
    }

    // A program rightly keeps warning of a node that it cannot reach.
    if course.leaves_node_down && message.warns_of_server() {
        return false;
    }

    let times = occurrences.iter().map(|occurrence| occurrence.at);
    let late: Vec<Time> = times
        .filter(|time| (recovered_at..course.load_until).contains(time))
        .collect();
    let [first, .., last] = late[..] else {
        return false;
    };

    // A warning that stops by itself belongs to the recovery, as when a backlog is worked off.
    let gaps = late.windows(2).map(|pair| pair[1].since(pair[0]));
    let next_expected = last + gaps.max().unwrap_or_default() + REACTION_TIME;
    let has_stopped = next_expected < course.load_until;
    if message.kind == MessageKind::Warning && has_stopped {
        return false;
    }

    first + MIN_RECURRENCE <= last
}

#[cfg(test)]
mod tests;
