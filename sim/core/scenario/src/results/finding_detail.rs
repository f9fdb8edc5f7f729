//! Facts that tell apart the findings of one cause.

use std::borrow::Cow;

use rebound_server::valkey::{ErrorKind, NodeId};

/// A fact about a finding that is more specific than its cause. Audits recognize known hazards by it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FindingDetail {
    /// The place or the way in which a process failed, without what changes from run to run: a crash's
    /// assertion or function, or a program's exit and message.
    Site(String),
    /// An assertion failed in this source file.
    AssertionIn(Cow<'static, str>),
    /// The condition of the failed assertion has this identifier.
    AssertionOn(Cow<'static, str>),
    /// This function was on the stack of the crash.
    StackFrame(Cow<'static, str>),
    /// The process accessed the first page of memory.
    NullDereference,
    /// The process stopped making system calls.
    EndlessLoop,
    /// This command failed. The name is the server's, such as `cluster|setslot`.
    FailedCommand(Cow<'static, str>),
    /// An ACL rule refused a command of the append-only file.
    DeniedWhileLoading,
    /// The finding is about this key.
    Key(String),
    /// Only the replica or the file has the key, in a slot that its node does not serve.
    ExtraUnservedKey,
    /// Two hashes differ only in that the replica's or the file's has more expired fields.
    ExtraExpiredFields,
    /// A node has a hash with no fields, and its replica or its file lacks that key.
    EmptyHash,
    /// Two streams differ only in consumers that have no pending entries.
    IdleConsumers,
    /// The data differ at replication offset 0.
    OffsetZero,
    /// The Sentinel had earlier marked another primary as objectively down.
    EarlierOdown,
    /// Replication PINGs kept a `FAILOVER` without `TIMEOUT` waiting.
    StalledFailover,
    /// This node refused the client, or a node, with this error.
    Refusal(NodeId, ErrorKind),
    /// A node redirected the commands of a transaction, and let its `EXEC` succeed without them.
    RedirectInMulti,
}

impl FindingDetail {
    /// Returns the site of a program's or a script's `exit`. The words of its own `message` that have
    /// digits are left out, because counts, times and IDs change as a run shrinks.
    pub fn site_of_exit(exit: &str, message: &str) -> String {
        let words: Vec<&str> = message
            .split(|char: char| !char.is_alphanumeric() && char != '-')
            .filter(|word| !word.is_empty() && !word.contains(char::is_numeric))
            .collect();
        format!("{exit}: {}", words.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_numbers_of_a_message_may_change() {
        let site = FindingDetail::site_of_exit;
        let original = site("app 1", "12:00:07 lost jobs [3, 4] of 9f-ab");
        assert_eq!(original, site("app 1", "12:00:01 lost jobs [1] of cd-e0"));
        assert_ne!(
            original,
            site("app 2", "12:00:07 lost jobs [3, 4] of 9f-ab")
        );
        assert_ne!(original, site("app 1", "12:00:07 connection reset"));
    }
}
