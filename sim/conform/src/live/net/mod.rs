//! Loopback connections of a live run, and the emulation of network faults on them.

pub(super) mod admin_connection;
pub(super) mod faults;
pub(super) mod listener;
pub(super) mod relay;
