//! Server version checks, so that `compare --suggest` proposes only features that the servers have.

use rebound_sim::valkey::BaseVersion;

use crate::compare::variants::ScenarioVariant;

/// Returns the oldest version among the nodes at the start.
pub(super) fn oldest_version(baseline: &ScenarioVariant) -> BaseVersion {
    let default = baseline.behaviour;
    if default.binaries().is_some() {
        return default.base;
    }
    let nodes = baseline.plan.nodes.iter();
    let versions = nodes.map(|node| node.behaviour.unwrap_or(default).base);
    versions.min().unwrap_or(default.base)
}

/// Returns whether a primary can hand over its slots as it shuts down, which is new in Valkey 9.0.
pub(super) fn has_shutdown_failover(baseline: &ScenarioVariant) -> bool {
    baseline.plan.cluster.is_some() && oldest_version(baseline) >= BaseVersion::V9_0
}

/// Returns whether the Sentinels have `SENTINEL FAILOVER … COORDINATED`. Unless the scenario names
/// their release, they are assumed to be as old as the servers.
pub(super) fn has_coordinated_failover(baseline: &ScenarioVariant) -> bool {
    let plan = &baseline.plan;
    let is_named =
        baseline.behaviour.binaries().is_none() && !plan.written["sentinel"]["version"].is_null();
    (plan.sentinel.as_ref()).is_some_and(|sentinel| sentinel.config.release.coordinates())
        && (is_named || oldest_version(baseline) >= BaseVersion::V9_0)
}
