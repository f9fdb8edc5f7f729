//! The statements of a root cause analysis, independent of the output format.

use rebound_batch::cause::{DelayAblation, NeededEvent, PacketLossAblation, RootCauseReport};
use rebound_sim::results::Recurrence;

use super::format::{count, instant};

/// A statement about some events of the run.
pub struct CauseStatement {
    /// A sentence, which introduces the events if there are any.
    pub opening: String,
    pub events: Vec<CauseEvent>,
    /// The sentences that follow the events.
    pub effects: Vec<CauseEffect>,
}

/// A step, a lost packet or another random choice.
pub struct CauseEvent {
    /// The virtual time in nanoseconds, if it is known.
    pub at_ns: Option<u64>,
    pub words: String,
    /// The command that executes the run without it, if the opening speaks of that run.
    pub command: Option<String>,
}

/// A sentence about a changed run, and the command that executes that run.
pub struct CauseEffect {
    pub words: String,
    pub command: String,
}

impl CauseStatement {
    fn new(opening: impl Into<String>, events: Vec<CauseEvent>) -> CauseStatement {
        CauseStatement {
            opening: opening.into(),
            events,
            effects: Vec::new(),
        }
    }
}

/// Returns the statements about the steps, the lost packets and the other choices, in that order.
pub fn statements(report: &RootCauseReport) -> Vec<CauseStatement> {
    if let Some(delays) = &report.delays {
        return race_and_delays(delays);
    }

    let mut statements = needed("step", &report.needed_steps, step_event);
    if report.needed_steps.is_empty()
        && let Some(example) = &report.needless_step
    {
        let opening = "No single step was found to be decisive. The finding remains without this \
                       one, for example:";
        statements.push(CauseStatement::new(opening, vec![step_event(example)]));
    }

    statements.extend(report.losses.as_ref().map(describe_losses));
    statements.extend(needed(
        "random choice",
        &report.needed_choices,
        choice_event,
    ));

    if statements.is_empty() {
        let opening = "No decisive step, lost packet or random choice was found.";
        statements.push(CauseStatement::new(opening, Vec::new()));
    }
    statements
}

/// Returns the statements about a program without a scenario: its race, and then its delays.
fn race_and_delays(delays: &DelayAblation) -> Vec<CauseStatement> {
    let with_command = |opening: String, words: &str, command: Option<&String>| {
        let mut statement = CauseStatement::new(opening, Vec::new());
        statement.effects.extend(command.map(|command| CauseEffect {
            words: words.to_owned(),
            command: command.clone(),
        }));
        statement
    };

    let mut statements = Vec::new();
    if let Some(race) = &delays.race {
        let command = delays.hold().map(|hold| &hold.command);
        statements.push(with_command(
            race.words.clone(),
            "To repeat that run:",
            command,
        ));
    }
    statements.push(with_command(
        delays.delay_sentences().join(" "),
        "To run it without any delay:",
        delays.command.as_ref(),
    ));
    statements
}

/// The words of a step include its time or its trigger.
fn step_event(step: &NeededEvent) -> CauseEvent {
    CauseEvent {
        at_ns: step.at_ns,
        words: step.words.clone(),
        command: Some(step.command.clone()),
    }
}

fn choice_event(choice: &NeededEvent) -> CauseEvent {
    CauseEvent {
        command: Some(choice.command.clone()),
        ..timed_event(choice.at_ns, &choice.words)
    }
}

fn timed_event(at_ns: Option<u64>, words: &str) -> CauseEvent {
    let when = at_ns.map_or_else(String::new, |at_ns| format!("at {}, ", instant(at_ns)));
    CauseEvent {
        at_ns,
        words: format!("{when}{words}"),
        command: None,
    }
}

/// Lists the `events` without which the finding disappears, and then those without which it
/// changes. Each is a `noun`.
fn needed(
    noun: &str,
    events: &[NeededEvent],
    describe: fn(&NeededEvent) -> CauseEvent,
) -> Vec<CauseStatement> {
    let effects = [
        (Recurrence::Gone, "The finding disappears"),
        (
            Recurrence::Altered,
            "The cause remains, but with another owner, harm or order of redirects,",
        ),
    ];

    let mut statements = Vec::new();
    for (recurrence, effect) in effects {
        let alike = events.iter().filter(|event| event.without == recurrence);
        let alike: Vec<CauseEvent> = alike.map(describe).collect();
        let opening = match alike.len() {
            0 => continue,
            1 => format!("{effect} without this {noun}:"),
            _ => format!("{effect} without any one of these {noun}s:"),
        };
        statements.push(CauseStatement::new(opening, alike));
    }
    statements
}

/// Names the decisive losses, and says what remains of the finding without them and without any.
fn describe_losses(losses: &PacketLossAblation) -> CauseStatement {
    let lost = count(losses.lost_packets, "lost packet");
    let with_all = losses.with_all.describe();
    let lossless = CauseEffect {
        words: format!(
            "Without any loss, it has {}:",
            losses.without_any.describe()
        ),
        command: losses.without_any_command.clone(),
    };

    let (Some(remaining), Some(command)) =
        (losses.without_decisive, &losses.without_decisive_command)
    else {
        return CauseStatement {
            opening: format!("No decisive loss was found among {lost}. The run has {with_all}."),
            events: Vec::new(),
            effects: vec![lossless],
        };
    };

    let (subject, pronoun) = if losses.decisive.len() == 1 {
        ("this one is", "it")
    } else {
        ("these are", "them")
    };
    let remaining = remaining.describe();
    let without_decisive = CauseEffect {
        words: format!("Without {pronoun}, the run has {remaining} instead of {with_all}:"),
        command: command.clone(),
    };

    let decisive = losses.decisive.iter();
    CauseStatement {
        opening: format!("Of {lost}, {subject} decisive:"),
        events: decisive
            .map(|loss| timed_event(loss.at_ns, &loss.words))
            .collect(),
        effects: vec![without_decisive, lossless],
    }
}
