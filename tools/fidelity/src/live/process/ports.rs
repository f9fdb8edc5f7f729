//! Allocation of loopback ports for servers and proxies.

use std::net::{Ipv4Addr, TcpListener};
use std::sync::atomic::{AtomicU32, Ordering};

use crate::live::error::LiveError;

/// The ports of a server or Sentinel and of its proxy.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ServerPorts {
    pub own: u16,
    /// The proxy's port, which the server announces.
    pub proxy: u16,
    /// The source address of its connections, if proxies need that to identify it.
    pub from: Option<Ipv4Addr>,
    pub bus: Option<BusPorts>,
}

/// The cluster bus ports of a server and of its proxy.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct BusPorts {
    pub own: u16,
    /// The proxy's port, which the server announces.
    pub proxy: u16,
}

/// The ports for servers and proxies. They lie below the ephemeral range (from 32768), so that a
/// restarted server finds its port free.
const PORTS: std::ops::Range<u16> = 12_000..22_000;

/// The fixed offset of the cluster bus port before `cluster-port` existed (7.0).
const BUS_PORT_OFFSET: u16 = 10_000;

/// Returns a port that is currently free and that this process has not handed out before.
pub(crate) fn free_port() -> Result<u16, LiveError> {
    free_port_if(|_| true)
}

/// Returns two free ports that are [`BUS_PORT_OFFSET`] apart.
pub(crate) fn free_ports_apart() -> Result<(u16, u16), LiveError> {
    let own = free_port_if(|port| is_free(port + BUS_PORT_OFFSET))?;
    Ok((own, own + BUS_PORT_OFFSET))
}

fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

fn free_port_if(fits: impl Fn(u16) -> bool) -> Result<u16, LiveError> {
    static GIVEN: AtomicU32 = AtomicU32::new(0);
    let all = PORTS.len() as u32;
    // Concurrent Rebound processes start at different ports.
    let start = std::process::id().wrapping_mul(997);
    for _ in PORTS {
        let next = start.wrapping_add(GIVEN.fetch_add(1, Ordering::Relaxed));
        let port = PORTS.start + (next % all) as u16;
        if is_free(port) && fits(port) {
            return Ok(port);
        }
    }
    let message = format!("no free port from {} to {}", PORTS.start, PORTS.end - 1);
    Err(LiveError::new(message))
}
