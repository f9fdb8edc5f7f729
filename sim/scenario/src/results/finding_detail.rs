//! Facts that tell apart the findings of one cause.

use std::borrow::Cow;

/// A fact about a finding that is more specific than its cause. Audits recognize known hazards by it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FindingDetail {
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
}
