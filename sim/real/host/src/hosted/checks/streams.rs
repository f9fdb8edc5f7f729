//! Reads the commands of a replication stream, so that an audit can compare those of two builds.

use rebound_engine::Time;
use rebound_sim::trace::ReplicatedCommand;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::resp::RespFrameSplitter;

/// The most bytes of a command or a reply that are kept for a report.
const KEPT_BYTES: usize = 200;
/// The digits of a Unix time in milliseconds.
const TIME_DIGITS: usize = 13;

/// The end of a snapshot that is being transferred.
#[derive(Debug)]
enum SnapshotEnd {
    AfterBytes(usize),
    Mark(Vec<u8>),
}

/// The bytes that a primary sends to one replica, from its reply to `PSYNC` or `SYNC` on.
#[derive(Debug, Default)]
pub(crate) struct ReplicationStreamReader {
    frames: RespFrameSplitter,
    snapshot: Option<SnapshotEnd>,
    /// A hash of the latest `SELECT`.
    database: u64,
}

/// Returns the replication ID in `bytes`, if they grant a resync (`syncCommand`, 9.1.2).
pub(crate) fn granted_replication_id(bytes: &[u8]) -> Option<&[u8]> {
    let reply = bytes.trim_ascii_start();
    reply
        .strip_prefix(b"+FULLRESYNC ")
        .or(reply.strip_prefix(b"+CONTINUE "))?
        .get(..40)
}

/// Returns the start of the words, separated by spaces.
pub(crate) fn join_start(words: impl Iterator<Item = impl AsRef<[u8]>>) -> Vec<u8> {
    let mut text = Vec::new();
    for word in words.take(KEPT_BYTES) {
        let word = word.as_ref();
        text.extend_from_slice(&word[..word.len().min(KEPT_BYTES.saturating_sub(text.len()))]);
        text.push(b' ');
    }
    text.truncate(text.trim_ascii_end().len());
    text
}

/// Returns whether a word is an expiry time or a stream ID. Any change of a build's speed moves those.
fn is_clock_reading(word: &[u8]) -> bool {
    word.starts_with(b"1")
        && word.iter().take_while(|byte| byte.is_ascii_digit()).count() == TIME_DIGITS
}

impl ReplicationStreamReader {
    /// Takes the next bytes of the link.
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.frames.push(bytes);
    }

    /// Returns the next whole command that concerns the data.
    pub(crate) fn next_command(&mut self, now: Time) -> Option<ReplicatedCommand> {
        loop {
            self.skip_to_frame()?;
            let words = self.frames.next_frame()?.skip(1).map(|token| token.text);
            let name = String::from_utf8_lossy(words.clone().next().unwrap_or_default())
                .to_ascii_uppercase();
            let digest = |seed| {
                words
                    .clone()
                    .skip(1)
                    .filter(|word| !is_clock_reading(word))
                    .chain([name.as_bytes()])
                    .fold(seed, |hash, word| xxh3_64_with_seed(word, hash))
            };
            match name.as_str() {
                "" | "PING" | "REPLCONF" => {}
                "SELECT" => self.database = digest(0),
                _ => {
                    return Some(ReplicatedCommand {
                        at: now,
                        digest: digest(self.database),
                        text: join_start(words),
                        name,
                    });
                }
            }
        }
    }

    /// Skips keepalive newlines and snapshots. Returns `None` if more bytes are needed.
    fn skip_to_frame(&mut self) -> Option<()> {
        loop {
            let unread = self.frames.unread();
            let count = match (&mut self.snapshot, unread.first()?) {
                (Some(SnapshotEnd::AfterBytes(0)), _) => {
                    self.snapshot = None;
                    0
                }
                (Some(SnapshotEnd::AfterBytes(left)), _) => {
                    let count = unread.len().min(*left);
                    *left -= count;
                    count
                }
                // The primary sends nothing after the mark until the replica has acknowledged it.
                (Some(SnapshotEnd::Mark(mark)), _) if unread.ends_with(mark) => {
                    self.snapshot = None;
                    unread.len()
                }
                // Keep the last bytes, which may be the start of the mark.
                (Some(SnapshotEnd::Mark(mark)), _) => unread
                    .len()
                    .checked_sub(mark.len())
                    .filter(|count| *count > 0)?,
                (None, b'\n') => 1,
                // The header of a snapshot gives its length, or the mark that ends it.
                (None, b'$') => {
                    let end = unread.iter().position(|byte| *byte == b'\n')?;
                    let header = String::from_utf8_lossy(unread[1..end].trim_ascii());
                    let mark = header
                        .strip_prefix("EOF:")
                        .map(|mark| SnapshotEnd::Mark(mark.into()));
                    self.snapshot = mark.or(header.parse().ok().map(SnapshotEnd::AfterBytes));
                    end + 1
                }
                (None, _) => return Some(()),
            };

            self.frames.skip(count);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::encode;

    #[test]
    fn commands_follow_either_kind_of_snapshot_and_differ_by_database_but_not_by_time() {
        for snapshot in ["\n$5\r\n*1\r\n$", "$EOF:mark\r\n*9\r\nmark"] {
            let mut bytes = format!("+FULLRESYNC id 0\r\n{snapshot}").into_bytes();
            for line in [
                "set k v PXAT 1750000000000",
                "PING",
                "SET k v PXAT 1750000000001",
                "SELECT 1",
                "SET k v PXAT 1750000000001",
            ] {
                bytes.extend(encode(&Vec::from_iter(line.split(' '))));
            }
            let mut reader = ReplicationStreamReader::default();
            let found = Vec::from_iter(bytes.iter().filter_map(|byte| {
                reader.push(&[*byte]);
                reader.next_command(Time::ZERO)
            }));
            assert_eq!(
                (found.len(), &*found[0].text),
                (3, &b"set k v PXAT 1750000000000"[..])
            );
            assert!(found[0].digest == found[1].digest && found[1].digest != found[2].digest);
        }
    }
}
