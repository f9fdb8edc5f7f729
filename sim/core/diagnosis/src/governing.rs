//! The settings that can govern the length of an outage's phase.
//!
//! A phase names a setting only if the run records that its timer ran or its gate was closed. The
//! parameters of a client are left to the search for a fix, which tries them.

/// A setting of the servers, the Sentinels or a proxy. Results store it by its name.
#[derive(Copy, Clone, Debug, PartialEq, Eq, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum GoverningSetting {
    /// The option of `FAILOVER` that limits its pause.
    #[strum(serialize = "FAILOVER TIMEOUT")]
    FailoverPauseLimit,
    Maxclients,
    MinReplicasToWrite,
    ReplicaPriority,
    ReplicaServeStaleData,

    DownAfterMilliseconds,
    FailoverTimeout,
    Quorum,

    ClusterNodeTimeout,
    ClusterReplicaNoFailover,
    ClusterReplicaValidityFactor,
    ClusterRequireFullCoverage,

    #[strum(serialize = "rise")]
    ProxyRise,
}
