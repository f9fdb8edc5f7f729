//! What clients note, in words.

use crate::words::{self, Phrase, Text, say};
use rebound_sim::client::Note as ClientNote;

/// What happens, to be read after the client's name.
impl Phrase for ClientNote {
    fn say(self, text: &mut Text<'_>) {
        let names = text.names;
        match self {
            ClientNote::Heard { .. } => say!(text, "receives a message"),
            ClientNote::SubscriptionLost { channel, again } => {
                let then = match again {
                    true => "its library subscribes again",
                    false if names.visit().is_some() => "it does not resubscribe",
                    false => "the application is told",
                };
                say!(text, "has lost its subscription to channel ");
                say!(text, names.channel(channel), "; ", then);
            }
            ClientNote::Issued { command, kind, .. } => {
                say!(text, "issues ", kind.name(), " #", command)
            }
            ClientNote::Element {
                command,
                from,
                key,
                value,
                ..
            } => {
                say!(text, "is told by ", names.listener(from), ", for MGET #");
                say!(text, command, ": key ", key, " has ", words::value(value));
            }
            ClientNote::Hop {
                command,
                kind,
                from,
                to,
                via,
                hops,
                bounce,
                ..
            } => {
                let (from, to) = (names.node(from), &*names.listener(to));
                say!(text, "follows ");
                if via.slot().is_some() {
                    say!(text, via, ", ");
                }
                say!(text, "redirect ", hops, " of ", kind.name(), " #", command);
                if bounce {
                    say!(text, " from ", from, " back to ", to);
                    say!(text, ": BOUNCE (", to, " had already redirected it)");
                } else {
                    say!(text, " from ", from, " to ", to);
                }
            }
            ClientNote::Ignored {
                command,
                kind,
                from,
                to,
                said,
                known,
                ..
            } => {
                let what = kind.name();
                let (from, to) = (names.node(from), names.listener(to));
                let why = if said < known {
                    "is older than"
                } else {
                    "contradicts"
                };
                let words = format!(
                    "ignores the redirect of {what} #{command} from {from} to {to}: its epoch \
                     {said} {why} the {known} that the client knows; it will ask {from} again"
                );
                say!(text, words);
            }
            ClientNote::Ended {
                command,
                kind,
                outcome,
                hops,
                bounces,
                took,
                ..
            } => {
                say!(text, kind.name(), " #", command, " ", outcome);
                say!(text, ", ", took, " after it was issued");
                if hops > 0 {
                    say!(text, ", after ", words::count(u64::from(hops), "redirect"));
                    say!(text, " and ", words::count(u64::from(bounces), "bounce"));
                }
            }
        }
    }
}
