//! Describes client trace events as English sentences.

use crate::format::{self, Describe, DescriptionBuffer, append};
use rebound_sim::client::ClientEvent;

/// The sentence after the client's name.
impl Describe for ClientEvent {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        let names = text.names;
        match self {
            ClientEvent::Heard { .. } => append!(text, "receives a message"),
            ClientEvent::SubscriptionLost { channel, again } => {
                // `again` means that the library resubscribes by itself, or has not noticed. A run
                // with a `visit` has real clients.
                let then = match again {
                    true => "the application is not notified",
                    false if names.visit().is_some() => "it does not resubscribe",
                    false => "the application is notified",
                };
                append!(text, "has lost its subscription to channel ");
                append!(text, names.channel(channel), "; ", then);
            }
            ClientEvent::Issued { command, kind, .. } => {
                append!(text, "issues ", kind.name(), " #", command)
            }
            ClientEvent::Element {
                command,
                from,
                key,
                value,
                ..
            } => {
                append!(text, "receives from ", names.listener(from), ", for MGET #");
                append!(
                    text,
                    command,
                    ": key ",
                    key,
                    " has ",
                    format::describe_value(value)
                );
            }
            ClientEvent::Hop {
                command,
                kind,
                from,
                to,
                via,
                hops,
                bounce,
                ..
            } => {
                let from = names.quoted_node(from);
                let to = &*names.listener(to);
                append!(text, "follows ");
                if via.slot().is_some() {
                    append!(text, via, ", ");
                }
                append!(text, "redirect ", hops, " of ", kind.name(), " #", command);
                if bounce {
                    append!(text, " from ", from, " back to ", to);
                    append!(text, ": BOUNCE (", to, " had already redirected it)");
                } else {
                    append!(text, " from ", from, " to ", to);
                }
            }
            ClientEvent::Ignored {
                command,
                kind,
                from,
                to,
                said,
                known,
                ..
            } => {
                let what = kind.name();
                let from = names.quoted_node(from);
                let to = names.listener(to);
                let why = if said < known {
                    "is older than"
                } else {
                    "contradicts"
                };
                let words = format!(
                    "ignores the redirect of {what} #{command} from {from} to {to}: its epoch \
                     {said} {why} the {known} that the client knows; it will ask {from} again"
                );
                append!(text, words);
            }
            ClientEvent::Ended {
                command,
                kind,
                outcome,
                hops,
                bounces,
                took,
                ..
            } => {
                append!(text, kind.name(), " #", command, " ", outcome);
                append!(text, ", ", took, " after it was issued");
                if hops > 0 {
                    append!(text, ", after ", format::count(u64::from(hops), "redirect"));
                    append!(text, " and ", format::count(u64::from(bounces), "bounce"));
                }
            }
        }
    }
}
