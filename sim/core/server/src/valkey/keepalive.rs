//! The TCP keepalive that a server sets on the connections that it accepts.
//!
//! Outgoing bus connections and a Sentinel's links have none. Up to 8.0 a replica also sets it on
//! the link to its primary after a full resync (`createClient`). The model omits that, because the
//! replica writes to that link every second.

use rebound_engine::Duration;
use rebound_net::TcpKeepalive;

use crate::valkey::{Base, Behaviour, Config};

/// `anetKeepAlive` (8.0.1, anet.c:132). If Linux rejects the idle time, its default of two hours
/// applies, which no run reaches.
fn anet_keep_alive(seconds: u64) -> Option<TcpKeepalive> {
    TcpKeepalive::from_secs(seconds, (seconds / 3).max(1), 3)
}

fn whole_seconds(span: Duration) -> u64 {
    span.as_nanos() / Duration::secs(1).as_nanos()
}

impl Config {
    /// Returns the keepalive of a new connection from a client, a replica or a Sentinel
    /// (`createClient`, 8.0.1, networking.c:130; 9.1.2, socket.c:332).
    pub fn client_keepalive(&self) -> Option<TcpKeepalive> {
        anet_keep_alive(whole_seconds(self.tcp_keepalive))
    }

    /// Returns the keepalive of an accepted cluster bus connection: twice the node timeout
    /// (`clusterAcceptHandler`, 8.0.1, cluster_legacy.c:1432). 6.2.7 (cluster.c:712) passes
    /// milliseconds as seconds.
    pub fn bus_keepalive(&self, version: &Behaviour) -> Option<TcpKeepalive> {
        let timeout = self.cluster_node_timeout;
        let seconds = if version.base == Base::V6_2_7 {
            whole_seconds(timeout.times(1_000))
        } else {
            whole_seconds(timeout)
        };
        anet_keep_alive(seconds * 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_probes_follow_the_idle_time_at_a_third_of_it() {
        let with = |seconds| Config {
            tcp_keepalive: Duration::secs(seconds),
            ..Config::default()
        };
        let secs = TcpKeepalive::from_secs;
        assert_eq!(Config::default().client_keepalive(), secs(300, 100, 3));
        assert_eq!(with(2).client_keepalive(), secs(2, 1, 3));
        assert_eq!(with(0).client_keepalive(), None);
        let bus = |name| with(0).bus_keepalive(Behaviour::named(name).expect("a version"));
        assert_eq!(bus("8.0.1"), secs(30, 10, 3));
        assert_eq!(bus("6.2.7"), secs(30_000, 10_000, 3));
    }
}
