//! Checks that a transaction or a script is replicated as a whole.
//!
//! A replica applies the commands between `MULTI` and `EXEC` together, so a failover never keeps
//! half of them. A link seldom breaks between two commands, so this reads the stream instead of
//! waiting for the consequence.

use memchr::memmem;

const MULTI: &[u8] = b"\r\n$5\r\nMULTI\r\n";
const EXEC: &[u8] = b"\r\n$4\r\nEXEC\r\n";
/// The argument that the templates use only in a transaction or a script with several writes.
const MARKER: &[u8] = b"\r\n$6\r\natomic\r\n";
/// The start of a slot import. Its writes arrive singly, but nobody sees them until it is complete.
const IMPORT: &[u8] = b"\r\nSYNCSLOTS\r\n";

/// The position of one replication stream with respect to transactions.
#[derive(Debug, Default)]
pub(super) struct TransactionFraming {
    /// The last bytes, which may hold the start of a pattern.
    tail: Vec<u8>,
    is_inside: bool,
    /// True after a report or a slot import.
    is_finished: bool,
}

impl TransactionFraming {
    /// Reads the next bytes of the stream. Returns `true` for the first marked write that is outside
    /// a transaction.
    pub(super) fn finds_split(&mut self, bytes: &[u8]) -> bool {
        let known = self.tail.len();
        self.tail.extend_from_slice(bytes);
        let mut found: Vec<(usize, &[u8])> = Vec::new();
        for pattern in [MULTI, EXEC, MARKER, IMPORT] {
            let ends = memmem::find_iter(&self.tail, pattern).map(|at| at + pattern.len());
            found.extend(ends.filter(|end| *end > known).map(|end| (end, pattern)));
        }
        found.sort_unstable();
        self.tail.drain(
            ..self
                .tail
                .len()
                .saturating_sub(MARKER.len().max(IMPORT.len())),
        );
        let mut is_split = false;
        for (_, pattern) in found {
            match pattern {
                MARKER => is_split |= !self.is_inside,
                IMPORT => self.is_finished = true,
                _ => self.is_inside = pattern == MULTI,
            }
        }
        is_split && !std::mem::replace(&mut self.is_finished, true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::encode;

    #[test]
    fn a_marked_write_must_be_between_multi_and_exec_however_the_stream_is_cut() {
        let splits = |commands: &[&str], size: usize| {
            let encoded = |command: &&str| encode(&command.split(' ').collect::<Vec<_>>());
            let stream: Vec<u8> = commands.iter().flat_map(encoded).collect();
            let mut framing = TransactionFraming::default();
            let chunks = stream.chunks(size);
            chunks.filter(|chunk| framing.finds_split(chunk)).count()
        };
        let marked = "APPEND k atomic";
        for size in 1..200 {
            let whole = ["SET k 1", "MULTI", marked, marked, "EXEC", "SET k 2"];
            assert_eq!(splits(&whole, size), 0, "{size}");
            let split = ["MULTI", "SET k 1", "EXEC", marked, marked];
            assert_eq!(splits(&split, size), 1, "{size}");
            let import = ["CLUSTER SYNCSLOTS ESTABLISH", marked, marked];
            assert_eq!(splits(&import, size), 0, "{size}");
        }
    }
}
