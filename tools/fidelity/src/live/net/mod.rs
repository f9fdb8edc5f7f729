//! Loopback TCP connections to real servers, with emulated network faults.

pub(super) mod admin_connection;
pub(super) mod faults;
pub(super) mod listener;
pub(super) mod relay;
