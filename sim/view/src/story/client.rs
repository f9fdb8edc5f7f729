//! What clients note, in words.

use crate::words;
use rebound_sim::client::Note as ClientNote;
use rebound_sim::scenario::Names;

/// What happens, to be read after the client's name.
pub(super) fn event(names: Names<'_>, note: ClientNote) -> String {
    match note {
        ClientNote::Heard { .. } => "hears a message".to_owned(),
        ClientNote::SubscriptionLost { channel, again } => format!(
            "has lost its subscription to channel {}; {}",
            names.channel(channel),
            match again {
                true => "its library subscribes again",
                false if names.visit().is_some() => "it gives the channel up",
                false => "the application is told",
            }
        ),
        ClientNote::Issued { command, kind, .. } => {
            format!("issues {} #{command}", kind.name())
        }
        ClientNote::Element {
            command,
            from,
            key,
            value,
            ..
        } => format!(
            "is told by {}, for MGET #{command}: key {key} has {}",
            names.listener(from),
            words::value(value)
        ),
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
            let what = kind.name();
            let (from, to) = (names.node(from), names.listener(to));
            let by = via.slot().map_or(String::new(), |_| format!("{via}, "));
            if bounce {
                format!(
                    "follows {by}redirect {hops} of {what} #{command} from {from} back to {to}: BOUNCE \
                         ({to} had already redirected it)"
                )
            } else {
                format!("follows {by}redirect {hops} of {what} #{command} from {from} to {to}")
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
            format!(
                "ignores the redirect of {what} #{command} from {from} to {to}: its epoch \
                     {said} {why} the {known} that the client knows; it will ask {from} again"
            )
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
            let outcome = words::outcome(outcome);
            let mut text = format!(
                "{} #{command} {outcome}, {took} after it was issued",
                kind.name()
            );
            if hops > 0 {
                text.push_str(&format!(
                    ", after {} and {}",
                    words::count(u64::from(hops), "redirect"),
                    words::count(u64::from(bounces), "bounce")
                ));
            }
            text
        }
    }
}
