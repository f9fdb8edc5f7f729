//! The statements of a root cause analysis, independent of the output format.

use rebound_batch::cause::{NeededEvent, PacketLossAblation, RootCauseAnalysis};

use super::format::{count, instant};

/// A statement about some events of the run.
pub struct CauseStatement {
    /// A sentence, which introduces the events if there are any.
    pub opening: String,
    pub events: Vec<CauseEvent>,
    /// The sentences that follow the events.
    pub effect: Option<String>,
}

/// A step, a lost packet or another random choice.
pub struct CauseEvent {
    /// The virtual time in nanoseconds, if it is known.
    pub at_ns: Option<u64>,
    pub words: String,
}

/// Returns the statements about the steps, the lost packets and the other choices, in that order.
pub fn statements(analysis: &RootCauseAnalysis) -> Vec<CauseStatement> {
    if let Some(delays) = &analysis.delays {
        return vec![CauseStatement {
            opening: delays.sentences().join(" "),
            events: Vec::new(),
            effect: None,
        }];
    }

    let mut statements = Vec::new();
    let steps = &analysis.report.steps;
    if !analysis.needed_steps.is_empty() {
        // The words of a step include its time or its trigger.
        let events = analysis.needed_steps.iter().map(|step| CauseEvent {
            at_ns: step.at_ns,
            words: step.words.clone(),
        });
        statements.push(needed("step", events.collect()));
    } else if !steps.is_empty() {
        statements.push(CauseStatement {
            opening: "No single step is decisive: the finding remains without any one of them."
                .to_owned(),
            events: Vec::new(),
            effect: None,
        });
    }

    statements.extend(analysis.losses.as_ref().map(describe_losses));

    if !analysis.needed_choices.is_empty() {
        let event = |choice: &NeededEvent| timed_event(choice.at_ns, &choice.words);
        let events = analysis.needed_choices.iter().map(event);
        statements.push(needed("random choice", events.collect()));
    }

    if statements.is_empty() {
        statements.push(CauseStatement {
            opening: "The run has no step or lost packet, and no decisive random choice was found."
                .to_owned(),
            events: Vec::new(),
            effect: None,
        });
    }
    statements
}

fn timed_event(at_ns: Option<u64>, words: &str) -> CauseEvent {
    let when = at_ns.map_or_else(String::new, |at_ns| format!("at {}, ", instant(at_ns)));
    CauseEvent {
        at_ns,
        words: format!("{when}{words}"),
    }
}

/// Introduces `events`, each of which is a `noun` that the finding needs.
fn needed(noun: &str, events: Vec<CauseEvent>) -> CauseStatement {
    let opening = if events.len() == 1 {
        format!("The finding disappears without this {noun}:")
    } else {
        format!("The finding disappears without any one of these {noun}s:")
    };
    CauseStatement {
        opening,
        events,
        effect: None,
    }
}

/// Names the decisive losses, and says what remains of the finding without them and without any.
fn describe_losses(losses: &PacketLossAblation) -> CauseStatement {
    let lost = count(losses.lost_packets, "lost packet");
    let without_any = losses.without_any.describe();
    let Some(remaining) = losses.without_decisive else {
        return CauseStatement {
            opening: format!(
                "No decisive loss was found among {lost}. The run has {}, and without any loss it \
                 has {without_any}.",
                losses.with_all.describe()
            ),
            events: Vec::new(),
            effect: None,
        };
    };

    let (subject, pronoun) = if losses.decisive.len() == 1 {
        ("this one is", "it")
    } else {
        ("these are", "them")
    };
    let mut effect = format!(
        "Without {pronoun}, the run has {} instead of {}.",
        remaining.describe(),
        losses.with_all.describe()
    );
    if losses.without_any != remaining {
        effect += &format!(" Without any loss, it has {without_any}.");
    }

    let decisive = losses.decisive.iter();
    CauseStatement {
        opening: format!("Of {lost}, {subject} decisive:"),
        events: decisive
            .map(|loss| timed_event(loss.at_ns, &loss.words))
            .collect(),
        effect: Some(effect),
    }
}
