//! Finds the ACKs that do not end the wait of a `FAILOVER` only because of replication PINGs.

/// A PING in the replication stream. Its case differs between releases.
const PING: &[u8] = b"*1\r\n$4\r\nping\r\n";

/// The PINGs that a primary has sent to one replica while `FAILOVER` waits for a replica.
#[derive(Debug, Default)]
pub(super) struct FailoverPings {
    /// The offset at which the primary has paused writes.
    paused_at: u64,
    bytes: u64,
}

impl FailoverPings {
    /// Counts the PINGs in a part of the stream.
    pub(super) fn on_sent(&mut self, paused_at: u64, stream: &[u8]) {
        if self.paused_at != paused_at {
            *self = FailoverPings {
                paused_at,
                bytes: 0,
            };
        }
        let mut commands = stream.chunks(PING.len());
        if commands.all(|command| command.eq_ignore_ascii_case(PING)) {
            self.bytes += stream.len() as u64;
        }
    }

    /// Returns whether `bytes` end in an ACK that covers every write, but not every PING.
    pub(super) fn is_outdated_ack(&self, paused_at: u64, bytes: &[u8]) -> bool {
        let pings = paused_at..paused_at + self.bytes;
        self.paused_at == paused_at && last_ack(bytes).is_some_and(|ack| pings.contains(&ack))
    }
}

/// Returns the offset of the last `REPLCONF ACK` in what a replica has sent.
fn last_ack(bytes: &[u8]) -> Option<u64> {
    let (_, arguments) = str::from_utf8(bytes).ok()?.rsplit_once("\r\nACK\r\n")?;
    // The offset follows the line with its length.
    arguments.split("\r\n").nth(1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::encode;

    #[test]
    fn an_ack_is_outdated_if_it_lacks_only_pings() {
        let mut pings = FailoverPings::default();
        let ack = |offset| encode(&["REPLCONF", "ACK", offset, "FACK", "0"]);
        assert!(!pings.is_outdated_ack(100, &ack("100")));

        pings.on_sent(100, &encode(&["PING"]));
        pings.on_sent(100, &encode(&["ping"]));
        for (offset, is_outdated) in [("99", false), ("100", true), ("114", true), ("128", false)] {
            let found = pings.is_outdated_ack(100, &ack(offset));
            assert_eq!(found, is_outdated, "{offset}");
        }

        // The PINGs of an earlier failover do not count.
        assert!(!pings.is_outdated_ack(128, &ack("128")));
    }
}
