//! Real server processes: their binaries, ports, configuration and cleanup.

pub(super) mod cleanup;
pub(super) mod cluster_config;
pub(super) mod ports;
pub(super) mod server;
