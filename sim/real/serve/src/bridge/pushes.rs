//! Tells the frames that a real server pushes from its replies.

use crate::resp::Arg;
use crate::resp::tokens::RespToken;

/// The subscriptions of one connection, as the server's confirmations count them.
#[derive(Debug, Default)]
pub(super) struct SubscriberMode {
    /// Whether it has subscriptions in RESP2: to channels or patterns, and to shard channels.
    is_subscribed: [bool; 2],
    /// `SUBSCRIBE a b` is confirmed twice. The first confirmation counts as its reply.
    remaining_confirmations: usize,
}

impl SubscriberMode {
    /// Follows the next frame. Returns false if it answers `request`, the oldest open request.
    pub(super) fn is_pushed(&mut self, frame: &[RespToken], request: &[Arg]) -> bool {
        let answers = |name: &str| request.first().is_some_and(|arg| arg.is_keyword(name));
        let [header, first, .., last] = frame else {
            if frame[0].kind == b'+' && answers("reset") {
                *self = SubscriberMode::default();
            }
            return frame[0].kind == b'>';
        };

        let name = String::from_utf8_lossy(&first.text);
        // RESP2 has no frame for pushes, but it allows a subscriber no command that returns data.
        let may_be_pushed = header.kind == b'>'
            || self.is_subscribed.contains(&true)
            || self.remaining_confirmations > 0;
        let is_sharded = match &*name {
            "subscribe" | "psubscribe" | "unsubscribe" | "punsubscribe" => false,
            "ssubscribe" | "sunsubscribe" => true,
            "message" | "pmessage" | "smessage" => return may_be_pushed,
            _ => return header.kind == b'>',
        };

        // A request gets one confirmation for each channel. Only the first counts as its reply.
        let is_reply = self.remaining_confirmations == 0 && answers(&name);
        if is_reply || may_be_pushed {
            // A RESP2 confirmation is an array that ends with the number of subscriptions left.
            self.is_subscribed[usize::from(is_sharded)] =
                header.kind == b'*' && last.to_integer() > Some(0);
            let expected = if is_reply {
                request.len() - 1
            } else {
                self.remaining_confirmations
            };
            self.remaining_confirmations = expected.saturating_sub(1);
        }

        may_be_pushed && !is_reply
    }
}
