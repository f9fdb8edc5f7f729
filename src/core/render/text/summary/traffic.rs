//! The sentences on what the connections of real clients have met.

use itertools::Itertools;
use rebound_sim::results::ClientTraffic;

use crate::render::text::format::{count, grouped};

/// Describes the failures on the wire that a client's commands do not show, and what was not judged.
pub(super) fn describe(traffic: &ClientTraffic) -> impl Iterator<Item = String> {
    let group = &traffic.group;
    let failures = [
        (traffic.failed_lookups, "failed lookup"),
        (traffic.refused_connections, "refused connection"),
        (
            traffic.unanswered_connections,
            "unanswered connection attempt",
        ),
        (traffic.lost_connections, "lost connection"),
        (traffic.resent_requests, "resent request"),
        (traffic.unanswered_requests, "unanswered request"),
        (traffic.lost_messages, "lost message"),
    ];
    let occurred = failures.into_iter().filter(|(number, _)| *number > 0);
    let failures = occurred
        .map(|(number, noun)| count(number, noun))
        .join(", ");
    let sentences = [
        traffic
            .calls
            .filter(|calls| calls.failed + calls.unfinished > 0)
            .map(|calls| {
                let unfinished = Some(calls.unfinished).filter(|unfinished| *unfinished > 0);
                let unfinished = unfinished.map_or(String::new(), |number| {
                    format!(", and {} never returned", grouped(number))
                });
                format!(
                    "{} of {} of {group} failed{unfinished}.",
                    grouped(calls.failed),
                    count(calls.started, "call")
                )
            }),
        (!failures.is_empty()).then(|| format!("{group} had {failures}.")),
        (traffic.uncertain_resends > 0).then(|| {
            let resends = grouped(traffic.uncertain_resends);
            format!(
                "It repeats identical requests, so {resends} of the resends may be new commands."
            )
        }),
        (traffic.uncertain_hops > 0).then(|| {
            format!(
                "{group} repeats identical requests, so after {} the traffic does not show whether \
                 it resent the command or sent a new one.",
                count(traffic.uncertain_hops, "redirect")
            )
        }),
        (traffic.unread_replies > 0).then(|| {
            format!(
                "{group} read no reply to {}.",
                count(traffic.unread_replies, "command")
            )
        }),
        (traffic.unjudged_subscriptions > 0).then(|| {
            let subscriptions = count(traffic.unjudged_subscriptions, "interrupted subscription");
            format!("Messages from scripts or servers were not judged for {subscriptions}.")
        }),
    ];

    // One example of each kind says what to assert on.
    let repeats = traffic
        .unjudged_repeats
        .iter()
        .sorted_by_key(|repeat| repeat.kind)
        .dedup_by(|first, second| first.kind == second.kind)
        .map(|repeat| repeat.why.clone());
    sentences.into_iter().flatten().chain(repeats)
}

/// Quotes the message that a program has printed most often since the first fault.
pub fn repeated_message(traffic: &ClientTraffic) -> Option<String> {
    let message = traffic.repeated_message.as_ref()?;
    Some(format!(
        "Since the first fault, {} printed this {} times: {}",
        traffic.group,
        grouped(message.count),
        message.text
    ))
}
