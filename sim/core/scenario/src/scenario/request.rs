//! Encoding of scenario commands as RESP arguments for a real server.

use rebound_server::valkey::codec::{self, CommandEncodeError};
use rebound_server::valkey::{Addr, Command};

use super::ClusterPlan;

pub use rebound_server::valkey::codec::cluster_id;

/// Returns a key's name. In a cluster it has the hash tag that selects its slot
/// (`HashSlot::of_key`).
pub fn key(key: u32, cluster: Option<&ClusterPlan>) -> String {
    let mut name = String::new();
    push_key(&mut name, key, cluster);
    name
}

/// Appends the name of [`key`] to `text`.
pub(super) fn push_key(text: &mut String, key: u32, cluster: Option<&ClusterPlan>) {
    use std::fmt::Write;
    let _ = match cluster {
        Some(cluster) => write!(text, "{{{}}}:{key}", key / cluster.keys_per_tag),
        None => write!(text, "{key}"),
    };
}

/// Encodes `command` with the key names of [`key`]. `address` maps an address of the plan to the
/// host and port of a real server.
///
/// # Errors
/// If a client cannot send the command to a real server.
pub fn request(
    command: Command,
    cluster: Option<&ClusterPlan>,
    address: impl Fn(Addr) -> (String, u16),
) -> Result<Vec<String>, CommandEncodeError> {
    codec::encode(command, |number| key(number, cluster), address)
}

#[cfg(test)]
mod tests {
    use rebound_server::valkey::{ClusterFailover, HashSlot, NodeId, SetSlot};

    use super::*;

    #[test]
    fn cluster_requests_have_hash_tags_and_node_ids() {
        let cluster = ClusterPlan {
            slots: Vec::new(),
            alone: Vec::new(),
            loaded: false,
            keys_per_tag: 100,
        };
        let encoded = |command| {
            let words = request(command, Some(&cluster), |_| (String::new(), 0));
            words.expect("an encodable command").join(" ")
        };
        assert_eq!(encoded(Command::MGet(199, 1)), "MGET {1}:199 {2}:200");
        let owner = SetSlot::Node(NodeId(1));
        assert_eq!(
            encoded(Command::ClusterSetSlot(HashSlot(7), owner)),
            format!("CLUSTER SETSLOT 7 NODE {}2", "0".repeat(39))
        );
        let force = Command::ClusterFailover(ClusterFailover::Force);
        assert_eq!(encoded(force), "CLUSTER FAILOVER FORCE");
        assert_eq!(encoded(Command::ClusterSlots), "CLUSTER SLOTS");
    }
}
