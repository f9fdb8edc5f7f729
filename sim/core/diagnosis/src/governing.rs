//! The settings that can govern the length of an outage's phase.

/// A setting, or a parameter of a modelled client. Results store it by its name.
#[derive(Copy, Clone, Debug, PartialEq, Eq, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum GoverningSetting {
    /// The option of `FAILOVER` that limits its pause.
    #[strum(serialize = "FAILOVER TIMEOUT")]
    FailoverPauseLimit,
    Maxclients,
    MinReplicasToWrite,
    Persistence,
    ReplicaPriority,
    ReplicaServeStaleData,
    ShutdownTimeout,

    DownAfterMilliseconds,
    FailoverTimeout,
    MasterRebootDownAfterPeriod,
    Quorum,

    ClusterManualFailoverTimeout,
    ClusterNodeTimeout,
    ClusterReplicaNoFailover,
    ClusterReplicaValidityFactor,
    ClusterRequireFullCoverage,

    #[strum(serialize = "rise")]
    ProxyRise,

    #[strum(serialize = "command_timeout")]
    CommandTimeout,
    #[strum(serialize = "dial_backoff")]
    DialBackoff,
    #[strum(serialize = "dial_timeout")]
    DialTimeout,
    #[strum(serialize = "on_readonly")]
    OnReadonly,
    #[strum(serialize = "on_timeout")]
    OnTimeout,
    #[strum(serialize = "redirect_delay")]
    RedirectDelay,
    #[strum(serialize = "sentinel.on_switch")]
    OnSwitch,
    #[strum(serialize = "cluster.every")]
    SlotMapPeriod,
    #[strum(serialize = "cluster.own_address")]
    OwnAddress,
}
