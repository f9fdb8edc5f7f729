//! The kinds of deployment that a random scenario can have.

/// The kind of deployment.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Topology {
    Standalone,
    Cluster,
    /// Standalone servers with Sentinel.
    Sentinel,
}
