//! The fault-injecting proxies through which servers and Sentinels reach each other.

pub(super) mod bus;
pub(super) mod replication;
pub(super) mod tcp;
