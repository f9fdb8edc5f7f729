//! Describes client trace events as English sentences.

use crate::format::{self, Describe, DescriptionBuffer, append};
use rebound_sim::client::{ClientEvent, ClientId};
use rebound_sim::scenario::wire_evidence::HopRoute;
use rebound_sim::valkey::AddressBook;

/// Appends the sentence after the client's name, with what the wire shows of a real client's hop.
pub(super) fn append_event(client: ClientId, event: ClientEvent, text: &mut DescriptionBuffer<'_>) {
    let names = text.names;
    let ClientEvent::Hop {
        command,
        kind,
        from,
        via,
        hops,
        bounce,
        ..
    } = event
    else {
        return append!(text, event);
    };
    let observed = names
        .visit()
        .and_then(|clients| clients.command_hops(client, command).get(hops as usize - 1));
    let Some(observed) = observed else {
        return append!(text, event);
    };

    if observed.route == HopRoute::Followed {
        append!(text, event);
    } else {
        append!(text, "does not follow ");
        if via.slot().is_some() {
            append!(text, via, ", ");
        }
        append!(text, "redirect ", hops, " of ", kind.name(), " #", command);
        append!(text, " from ", names.quoted_node(from));
        append!(text, " to ", names.listener(observed.named));

        let receiver = &*names.listener(observed.receiver);
        append!(text, ", but sends the command to ", receiver);
        if observed.receiver == AddressBook::of(from) {
            append!(text, " again");
        }
        if bounce {
            append!(text, ": BOUNCE (", receiver, " had already redirected it)");
        }
    }

    if !observed.is_certain {
        append!(text, "; or it gives up, and sends a new, identical command");
    }
}

fn verb_for_redirect(is_followed: bool) -> &'static str {
    if is_followed {
        "follows "
    } else {
        "does not follow "
    }
}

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
                is_followed,
                ..
            } => {
                let from = names.quoted_node(from);
                let to = &*names.listener(to);
                append!(text, verb_for_redirect(is_followed));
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
