//! The features that a failover can need, and that only some versions have.

use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{Base, Behaviour};

/// Returns the oldest version among the nodes at the start of a run under `version`.
pub fn oldest_version<'a>(plan: &Plan, version: &'a Behaviour) -> &'a Behaviour {
    if version.binaries().is_some() {
        version
    } else {
        plan.oldest_version(version)
    }
}

/// Returns whether cluster nodes have `cluster-announce-hostname`, which is new in Redis 7.0.
pub(crate) fn has_cluster_hostnames(plan: &Plan, version: &Behaviour) -> bool {
    oldest_version(plan, version).redis.cluster_hostnames
}

/// Returns whether a primary can hand over its slots as it shuts down, which is new in Valkey 9.0.
pub fn has_shutdown_failover(plan: &Plan, version: &Behaviour) -> bool {
    plan.cluster.is_some() && oldest_version(plan, version).base >= Base::V9_0
}

/// Returns whether the Sentinels have `SENTINEL FAILOVER … COORDINATED`, which is new in Valkey 9.0.
pub fn has_coordinated_failover(plan: &Plan, version: &Behaviour) -> bool {
    // Real Sentinels run the servers' binary, whatever the scenario names.
    let binary_lacks_it = version.binaries().is_some() && version.base < Base::V9_0;
    !binary_lacks_it
        && plan
            .sentinel_release(version)
            .is_some_and(|release| release.coordinates)
}
