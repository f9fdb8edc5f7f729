//! Numbering of the shard channels of `SSUBSCRIBE` and `SPUBLISH`.
//!
//! Channels are numbers, and shard channels have a range of their own, as they have a namespace of
//! their own in Valkey. [`Command::Subscribe`](super::Command::Subscribe) of a shard channel is
//! `SSUBSCRIBE`, and likewise for publishing.

/// The first shard channel. Scenarios' channels are below it, and real clients' above twice it.
const FIRST: u32 = 1 << 30;

/// Returns the shard channel that has the same name, and so the same hash slot, as `key`.
pub const fn shard_channel(key: u32) -> u32 {
    debug_assert!(key < FIRST);
    FIRST + key
}

/// Returns the key with the same name as a shard channel, or `None` for any other channel.
pub const fn shard_channel_key(channel: u32) -> Option<u32> {
    if channel / FIRST == 1 {
        Some(channel - FIRST)
    } else {
        None
    }
}
