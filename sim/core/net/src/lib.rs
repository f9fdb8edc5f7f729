//! A deterministic network on [`rebound_engine`]: TCP connections with delay, loss, retransmission,
//! resets and silence.
//!
//! The network knows hosts, paths and ordered delivery. Messages are a type parameter, so it knows
//! nothing about Valkey. A *path* is an ordered pair of hosts, and covers both directions of every
//! connection that the first opens to the second. So the hand-over connection (old → new) and the
//! replication link (new → old) of a failover can be slow, lossy or cut independently.
//!
//! A world owns a [`Network`], passes it every [`NetEvent`] that is due, and acts on the returned
//! [`NetworkNotification`]: a connection was established or failed, or one of its ends has data to receive.
//!
//! # Example
//! `cargo run -p rebound-net --example ping_with_loss`:
//! ```
#![doc = include_str!("../examples/ping_with_loss.rs")]
//! ```

mod connection;
mod faults;
mod handshake;
mod keepalive;
mod loss_log;
mod network;
mod path;
mod prefetch;
mod retries;
mod sending;
#[cfg(test)]
mod tests;
mod time_limits;
mod timers;
mod trace;
mod types;

pub use network::Network;
pub use trace::{LostPacket, PacketLoss};
pub use trace::{OutgoingMessage, TcpEvent};
pub use types::TcpTimeLimits;
pub use types::{
    CloseReason, ConnId, ConnectFailure, ConnectionSide, Direction, HostId, LatencyLossProfile,
    MoreArrivalsHint, NetEvent, NetworkNotification, Received, TcpKeepalive, TcpTimers,
};
