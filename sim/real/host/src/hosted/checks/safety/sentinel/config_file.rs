//! Parsing of the state in a Sentinel's configuration file (`rewriteConfigSentinelOption`, 9.1.2,
//! sentinel.c).

use std::collections::BTreeSet;
use std::net::SocketAddrV4;

use rebound_engine::Duration;

use super::node_addresses::NodeAddressMap;

/// The saved state of a Sentinel that monitors one primary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SavedSentinelState {
    pub(super) id: String,
    pub(super) service: String,
    pub(super) primary: SocketAddrV4,
    pub(super) quorum: usize,
    pub(super) down_after: Duration,
    pub(super) failover_timeout: Duration,
    pub(super) parallel_syncs: usize,
    /// True if a primary that has restarted counts as down.
    pub(super) distrusts_reboots: bool,
    pub(super) current_epoch: u64,
    pub(super) config_epoch: u64,
    pub(super) leader_epoch: u64,
    pub(super) replicas: BTreeSet<SocketAddrV4>,
    /// The number of known Sentinels, including this one.
    pub(super) sentinel_count: usize,
}

impl SavedSentinelState {
    /// Returns `None` unless the file monitors exactly one primary, and `nodes` tells its instances
    /// apart.
    pub(super) fn parse(text: &str, nodes: &NodeAddressMap) -> Option<SavedSentinelState> {
        let lines = text
            .lines()
            .filter_map(|line| line.strip_prefix("sentinel "));
        let lines: Vec<Vec<&str>> = lines.map(|line| line.split(' ').collect()).collect();
        let lines_named = |name: &'static str| lines.iter().filter(move |words| words[0] == name);
        let last_word = |name| lines_named(name).next_back()?.last().copied();
        let number = |name, default| {
            last_word(name)
                .and_then(|word| word.parse().ok())
                .unwrap_or(default)
        };

        let [monitor] = lines_named("monitor").collect::<Vec<_>>()[..] else {
            return None;
        };
        let [_, service, ip, port, quorum] = monitor[..] else {
            return None;
        };
        let primary = nodes.parse(ip, port)?;

        let mut replicas = BTreeSet::new();
        for words in lines_named("known-replica") {
            let replica = nodes.parse(words.get(2)?, words.get(3)?)?;
            let is_repeated = !replicas.insert(replica) || replica == primary;
            if is_repeated && nodes.merges_addresses() {
                return None;
            }
        }

        Some(SavedSentinelState {
            id: last_word("myid")?.to_owned(),
            service: service.trim_matches('"').to_owned(),
            primary,
            quorum: quorum.parse().ok()?,
            down_after: Duration::millis(number("down-after-milliseconds", 30_000)),
            failover_timeout: Duration::millis(number("failover-timeout", 180_000)),
            parallel_syncs: number("parallel-syncs", 1) as usize,
            distrusts_reboots: number("master-reboot-down-after-period", 0) > 0
                || number("primary-reboot-down-after-period", 0) > 0,
            current_epoch: number("current-epoch", 0),
            config_epoch: number("config-epoch", 0),
            leader_epoch: number("leader-epoch", 0),
            replicas,
            sentinel_count: lines_named("known-sentinel").count() + 1,
        })
    }
}
