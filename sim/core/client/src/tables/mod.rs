//! The data structures in which a client keeps its batches, connections, timers and slot map.
//! They apply no policy.

pub(crate) mod batches;
pub(crate) mod command_index;
pub(crate) mod pool;
pub(crate) mod redirectors;
pub(crate) mod slot_cache;
pub(crate) mod timers;
mod tournament;
mod unhashed;
