//! The sentences about repeated commands.

use rebound_sim::scenario::Plan;
use rebound_sim::valkey::ExternalRequestId;

use super::repetition::{RepeatedCommand, RepetitionEffect};
use super::replies::ChangedReply;
use crate::observer::RequestAttempt;
use crate::traffic::commands::ClientCommands;

const UNCERTAIN: &str = "so the second may be a duplicate or a new command. Make each request \
    unique, or write REBOUND_CALLS, to find out.";

fn text_of(all: &ClientCommands, request: ExternalRequestId) -> &str {
    all.facts.texts.request(request).unwrap_or_default()
}

pub(super) fn finding(
    plan: &Plan,
    repeated: &RepeatedCommand<'_>,
    effect: RepetitionEffect,
    reply: Option<ChangedReply<'_>>,
) -> String {
    let all = repeated.all;
    let first = repeated.first();
    let last = repeated.last();
    let server = |attempt| plan.names().host_at(all.connection_of(attempt).server());

    let mut sentences = vec![format!(
        "The client sent {} again after a failure or a delay. {} executed it at {}, and {} again at {}.",
        text_of(all, last.request),
        server(first),
        first.executed,
        server(last),
        last.executed
    )];
    if let count @ 3.. = repeated.executed.len() {
        sentences.push(format!("It was executed {count} times in all."));
    }

    if !repeated.is_certain() {
        sentences.push(if repeated.is_deferred() {
            format!("The client had long gone on to other work, {UNCERTAIN}")
        } else {
            format!("The client also repeats this request without a failure, {UNCERTAIN}")
        });
        return sentences.join(" ");
    }

    sentences.push(describe_effect(effect).to_owned());
    if let Some(reply) = reply.filter(|reply| reply.is_misleading) {
        sentences.push(format!(
            "The first reply to {} was {}, but the caller got {}.",
            text_of(all, reply.request)
                .split(' ')
                .next()
                .unwrap_or_default(),
            reply.lost.text,
            reply.received.text
        ));
    }
    sentences.join(" ")
}

fn describe_effect(effect: RepetitionEffect) -> &'static str {
    match effect {
        RepetitionEffect::NoWrite => "Only the first execution changed the dataset.",
        RepetitionEffect::SameData => "The repetition stored the same value again.",
        RepetitionEffect::Overwrote => "Another command wrote to its key in between.",
        RepetitionEffect::Recognized => {
            "The script returned its first result again, and skipped most of its writes. The remaining ones were not judged."
        }
        RepetitionEffect::Unseen => {
            "The script may have changed the dataset twice: no replication stream shows the writes of each execution. Keep a replica connected, or assert on the data."
        }
        RepetitionEffect::ChangedData => "Each execution changed the dataset.",
        RepetitionEffect::DeliveredAgain => "A subscriber received the message more than once.",
    }
}

pub(super) fn changed_reply(all: &ClientCommands, reply: ChangedReply<'_>) -> String {
    format!(
        "A repeated {} answered {} instead of {}. Whether its caller relies on that was not judged: assert on the result.",
        text_of(all, reply.request),
        reply.received.text,
        reply.lost.text
    )
}

pub(super) fn remaining_writes(all: &ClientCommands, attempt: &RequestAttempt) -> String {
    format!(
        "A repeated {} skipped most of its work. The rest of the script's writes were not judged: assert on the data.",
        text_of(all, attempt.request)
    )
}

pub(super) fn unconfirmed_transaction(all: &ClientCommands, attempt: &RequestAttempt) -> String {
    format!(
        "The transaction with {} took effect, but its caller got no confirmation. Whether the application did that work again was not judged: assert on the data.",
        text_of(all, attempt.request)
    )
}
