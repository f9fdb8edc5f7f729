//! The statements of a root cause analysis, independent of the output format.

use itertools::Itertools;
use rebound_batch::cause::{DelayAblation, NeededEvent, PacketLossAblation, RootCauseReport};
use rebound_sim::results::Recurrence;

use super::format::{count, instant, timeline_fragment};
use crate::render::document::{Document, ListMarker, RichText, command, gap, wide_paragraph};

/// Returns the statements about the steps, the lost packets and the other choices, in that order.
pub fn statements(report: &RootCauseReport) -> Document {
    let statements = match &report.delays {
        Some(delays) => race_and_delays(delays),
        None => steps_and_choices(report),
    };
    Itertools::intersperse(statements.into_iter(), gap()).collect()
}

fn steps_and_choices(report: &RootCauseReport) -> Vec<Document> {
    let mut statements = needed("rule", report.needed_rule.as_slice(), step_event);
    statements.extend(needed("step", &report.needed_steps, step_event));
    if report.needed_steps.is_empty()
        && let Some(example) = &report.needless_step
    {
        let opening = "No single step was found to be decisive. The finding remains without this \
                       one, for example:";
        statements.push(wide_paragraph(opening) + step_event(example).item(ListMarker::Plain));
    }

    statements.extend(report.losses.as_ref().map(describe_losses));
    statements.extend(needed(
        "random choice",
        &report.needed_choices,
        choice_event,
    ));

    if report.stopped {
        statements.push(wide_paragraph(
            "The analysis was stopped, so further lost packets or random choices may be decisive.",
        ));
    } else if statements.is_empty() {
        statements.push(wide_paragraph(
            "No decisive step, lost packet or random choice was found.",
        ));
    }
    statements
}

/// Returns a sentence about a changed run, and the command that executes that run.
fn effect(words: &str, line: &str) -> Document {
    wide_paragraph(words) + command(line).indented(4)
}

/// Returns the statements about a program without a scenario: its race, and then its delays.
fn race_and_delays(delays: &DelayAblation) -> Vec<Document> {
    let mut statements = Vec::new();
    if let Some(race) = &delays.race {
        let repeat = delays
            .hold()
            .map(|hold| effect("To repeat that run:", &hold.command));
        statements.push(wide_paragraph(&race.words) + repeat);
    }

    let without = delays
        .command
        .as_ref()
        .map(|line| effect("To run it without any delay:", line));
    statements.push(wide_paragraph(delays.delay_sentences().join(" ")) + without);
    statements
}

/// The words of a step include its time or its trigger.
fn step_event(step: &NeededEvent) -> Document {
    event(step.at_ns, &step.words) + command(&step.command)
}

fn choice_event(choice: &NeededEvent) -> Document {
    timed_event(choice.at_ns, &choice.words) + command(&choice.command)
}

fn timed_event(at_ns: Option<u64>, words: &str) -> Document {
    let when = at_ns.map_or_else(String::new, |at_ns| format!("at {}, ", instant(at_ns)));
    event(at_ns, &format!("{when}{words}"))
}

/// Links `words` to the timeline, if their time is known.
fn event(at_ns: Option<u64>, words: &str) -> Document {
    let words = RichText::from(words);
    wide_paragraph(match at_ns {
        Some(at_ns) => words.linked_to(&timeline_fragment(at_ns, None)),
        None => words,
    })
}

/// Lists the `events` without which the finding disappears, and then those without which it
/// changes. Each is a `noun`.
fn needed(
    noun: &str,
    events: &[NeededEvent],
    describe: fn(&NeededEvent) -> Document,
) -> Vec<Document> {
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
        let opening = match alike.clone().count() {
            0 => continue,
            1 => format!("{effect} without this {noun}:"),
            _ => format!("{effect} without any one of these {noun}s:"),
        };
        let items: Document = alike
            .map(|event| describe(event).item(ListMarker::Plain))
            .collect();
        statements.push(wide_paragraph(opening) + items);
    }
    statements
}

/// Names the decisive losses, and says what remains of the finding without them and without any.
fn describe_losses(losses: &PacketLossAblation) -> Document {
    let lost = count(losses.lost_packets, "lost packet");
    let with_all = losses.with_all.describe();
    let without_any = format!(
        "Without any loss, it has {}:",
        losses.without_any.describe()
    );
    let lossless = effect(&without_any, &losses.without_any_command);

    let (Some(remaining), Some(command)) =
        (losses.without_decisive, &losses.without_decisive_command)
    else {
        let opening = format!("No decisive loss was found among {lost}. The run has {with_all}.");
        return wide_paragraph(opening) + lossless;
    };

    let (subject, pronoun) = if losses.decisive.len() == 1 {
        ("this one is", "it")
    } else {
        ("these are", "them")
    };
    let remaining = remaining.describe();
    let without = format!("Without {pronoun}, the run has {remaining} instead of {with_all}:");

    let decisive = losses.decisive.iter();
    let items: Document = decisive
        .map(|loss| timed_event(loss.at_ns, &loss.words).item(ListMarker::Plain))
        .collect();
    wide_paragraph(format!("Of {lost}, {subject} decisive:"))
        + items
        + effect(&without, command)
        + lossless
}
