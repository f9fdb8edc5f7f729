//! The protocol of the cluster bus, which Valkey's branch `cluster-v2` makes a setting.

use super::Plan;

/// The name of the setting.
pub const CLUSTER_PROTOCOL: &str = "cluster-protocol";

/// The protocol of every release, and of the model.
const GOSSIP: &str = "gossip";

impl Plan {
    /// Returns the protocol that `server_config` names for a cluster.
    pub fn cluster_protocol(&self) -> Option<&str> {
        self.cluster.as_ref()?;
        let mut settings = self.real.all_settings();
        let (_, protocol) = settings.find(|(name, _)| name == CLUSTER_PROTOCOL)?;
        Some(protocol)
    }

    /// Returns whether cluster nodes have epochs, votes and a `nodes.conf` as in every release.
    pub fn uses_gossip(&self) -> bool {
        self.cluster_protocol()
            .is_none_or(|protocol| protocol.eq_ignore_ascii_case(GOSSIP))
    }

    pub(super) fn unmodelled_cluster_protocol(&self) -> Option<String> {
        if self.uses_gossip() {
            return None;
        }
        let protocol = self.cluster_protocol()?;
        Some(format!("the cluster has {CLUSTER_PROTOCOL} {protocol}"))
    }
}
