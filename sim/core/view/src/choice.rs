//! Formats a run's recorded random choices as readable text.

use rebound_engine::{ChoiceValue, Duration, RandomChoiceName};

/// Describes a random choice as a clause, such as `the 3rd segment from app/0 to old on their 1st
/// connection takes 40ms`.
pub fn describe_choice(name: &RandomChoiceName, answer: ChoiceValue) -> String {
    let subject = &name.subject;
    let nth = ordinal(name.number);
    let part = name.part.map_or(String::new(), |part| {
        format!(" on their {} connection", ordinal(part))
    });
    let (from, to) = connection_ends(subject);

    let times = format_times(answer);
    let span = span(answer);

    match name.what.as_str() {
        "forward-delay" => format!("the {nth} segment from {from} to {to}{part} takes {answer}"),
        "backward-delay" => format!("the {nth} segment from {to} to {from}{part} takes {answer}"),
        // The first segment in each direction belongs to the handshake.
        "forward-losses" if name.number == 1 => {
            format!("the SYN from {from} to {to}{part} is lost {times}")
        }
        "backward-losses" if name.number == 1 => {
            format!("the SYN-ACK from {to} to {from}{part} is lost {times}")
        }
        "forward-losses" => {
            format!("the {nth} segment from {from} to {to}{part} is lost {times}")
        }
        "backward-losses" => {
            format!("the {nth} segment from {to} to {from}{part} is lost {times}")
        }
        "think" => format!("{subject} pauses {answer} after its {nth} command"),
        "gap" => format!("{subject} schedules its {nth} command {answer} after the previous one"),
        "kind" => format!("the {nth} command of {subject} is entry {answer} of its mix"),
        "key" => format!("the {nth} command of {subject} uses key {answer}"),
        "machine-seed" => format!("{subject} has the entropy and thread schedule {answer}"),
        "calm" => format!("{subject} has only some of its seed's delays"),
        "seeded-delays" => format!("{subject} has the first {answer} delays of its seed"),
        "delays" => format!("the number of further delays of {subject} is {answer}"),
        "delay-place" => format!("the {nth} further delay of {subject} is at place {answer}"),
        "delay" => format!("the {nth} further delay of {subject} lasts {answer}"),
        "arrival" => format!("{subject} starts at {answer}"),
        "redirect-wait" => format!("{subject} follows its {nth} redirect after {answer}"),
        "resend-wait" => format!("{subject} resends {answer} after its {nth} interruption"),
        "error-wait" => format!("{subject} retries {answer} after its {nth} error"),
        "application-wait" => format!("the application of {subject} retries after {answer}"),
        "dial-wait" => {
            format!("{subject} waits {answer} before its {nth} reconnect")
        }
        "guard-wait" | "epoch-wait" => format!("{subject} delays its {nth} bounce by {answer}"),
        "probe-wait" => format!("{subject} waits {answer} before it looks for a primary again"),
        "refresh-wait" => format!("{subject} waits {answer} before it asks for the slots again"),
        "refresh-at" => format!("{subject} asks node number {answer} for the slots"),
        "retry-at" => format!("{subject} retries at node number {answer}"),
        "happens" => format!("the fault {subject} happens"),
        "begins" => format!("the fault {subject} starts at {answer}"),
        "lasts" => format!("the fault {subject} lasts {answer}"),
        "election-wait" => format!("{subject} waits {answer} before its {nth} election"),
        "disk" => format!("{subject} takes {answer} for its {nth} configuration write"),
        "cron" => format!("the cron of {subject} first runs {answer} late"),
        "cron-late" => format!("each cron of {subject} runs {answer} late"),
        "clock-ahead" => format!("the clock of {subject} is {answer} ahead"),
        "replica-ping" => {
            format!("{subject} starts {answer}s into the period of its replication PING")
        }
        "run-id" => format!("{subject} draws {answer} for its {nth} run ID"),
        "hz" => format!("{subject} adds {answer} to the frequency of its {nth} timer run"),
        "tick" => format!("the timer of {subject} first runs {span} late"),
        "info" => format!("{subject} delays its {nth} periodic INFO by {span}"),
        "hello" => format!("{subject} delays its {nth} periodic hello by {span}"),
        "turn" => format!("{subject} handles its {nth} instance at position {answer}"),
        "ping" => format!("{subject} draws {answer} for the time or target of its {nth} PING"),
        "gossip" => format!("{subject} picks node number {answer} as its {nth} subject of gossip"),
        "silence" => format!("{subject} last heard its {nth} peer {span} before the run"),
        "nodes-conf" => format!("{subject} moves a line of nodes.conf to position {answer}"),
        "order" => format!("the {nth} event has rank {answer} among simultaneous ones"),
        what => format!("{subject} has {answer} as its {nth} {what}"),
    }
}

/// Splits the subject of a connection's choice, such as `app/0>old`, into its two hosts. Scenario
/// files store choices under these names, so the hosts are known only as text.
fn connection_ends(subject: &str) -> (&str, &str) {
    subject.split_once('>').unwrap_or((subject, "others"))
}

/// Returns the time span of a choice that is stored as a number of nanoseconds.
fn span(answer: ChoiceValue) -> ChoiceValue {
    match answer {
        ChoiceValue::Number(nanos) => ChoiceValue::Time(Duration(nanos)),
        ChoiceValue::Time(_) => answer,
    }
}

fn format_times(answer: ChoiceValue) -> String {
    match answer {
        ChoiceValue::Number(1) => "once".to_owned(),
        ChoiceValue::Number(_) | ChoiceValue::Time(_) => format!("{answer} times"),
    }
}

/// Returns a word such as "2nd".
pub fn ordinal(number: u32) -> String {
    let ending = match (number % 100, number % 10) {
        (11..=13, _) => "th",
        (_, 1) => "st",
        (_, 2) => "nd",
        (_, 3) => "rd",
        (_, _) => "th",
    };
    format!("{number}{ending}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn choices_are_described_by_their_effect() {
        let describe = |name: &str, answer| describe_choice(&name.parse().expect("a name"), answer);
        assert_eq!(
            describe(
                "app/0>old forward-delay 1.3",
                ChoiceValue::Time(Duration::millis(40))
            ),
            "the 3rd segment from app/0 to old on their 1st connection takes 40ms"
        );
        assert_eq!(
            describe("new>old backward-losses 2.11", ChoiceValue::Number(1)),
            "the 11th segment from old to new on their 2nd connection is lost once"
        );
        assert_eq!(
            describe("s1 tick 1", ChoiceValue::Number(40_000_000)),
            "the timer of s1 first runs 40ms late"
        );
        assert_eq!(
            describe("a dice 22", ChoiceValue::Number(3)),
            "a has 3 as its 22nd dice"
        );
    }
}
