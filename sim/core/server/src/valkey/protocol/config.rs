//! A server's configuration, and the table of the `valkey.conf` keys that `CONFIG SET` accepts.

use std::sync::Arc;

use rebound_engine::{Duration, hashed};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{VariantArray, VariantNames};

use super::config_values::{
    AppendFsync, ClientClassBufferLimit, DisklessLoad, OutputBufferLimits, SavePointList,
    parse_bytes,
};
use super::shutdown_options::ShutdownOnSignal;
use crate::valkey::HandOverRule;
use crate::valkey::load_time::{self, LoadTimeSchema};

/// A server's configuration. Names and defaults are Valkey's (8.0.1, config.c), except for the last
/// group, which describes the machine.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
pub struct Config {
    /// `hz`: ticks of `serverCron` per second.
    pub hz: u32,
    /// `repl-ping-replica-period`, in runs of `replicationCron`.
    pub repl_ping_replica_period: u32,
    /// `repl-timeout`.
    pub repl_timeout: Duration,
    /// `repl-diskless-sync-delay`: the time for which a full resync waits for more replicas.
    pub repl_diskless_sync_delay: Duration,
    /// `repl-backlog-size`, in bytes. Zero means the version's default: 10 MB from Valkey 8.0
    /// on, and otherwise 1 MB.
    pub repl_backlog_size: u64,
    /// `repl-diskless-sync`: a primary sends a snapshot without writing it to its RDB file. Unless
    /// it is set, it has the version's default: off in Redis 6.2, then on.
    pub repl_diskless_sync: Option<bool>,
    /// `repl-diskless-sync-max-replicas`: the number of waiting replicas that ends
    /// `repl-diskless-sync-delay` early. Zero means no such number.
    pub repl_diskless_sync_max_replicas: u32,
    /// `repl-diskless-load`.
    pub repl_diskless_load: DisklessLoad,
    /// `client-output-buffer-limit`. The model applies the classes `replica` and `pubsub`.
    pub client_output_buffer_limit: OutputBufferLimits,
    /// `appendonly`: a server logs its writes, and loads that log instead of its RDB file.
    pub appendonly: bool,
    /// `appendfsync`.
    pub appendfsync: AppendFsync,
    /// `save`. In a scenario, the default is Valkey's: `3600 1 300 100 60 10000`.
    pub save: Option<SavePointList>,
    /// `replica-serve-stale-data`.
    pub replica_serve_stale_data: bool,
    /// `replica-read-only`.
    pub replica_read_only: bool,
    /// `replica-priority`: Sentinel promotes the replica with the lowest value, and never one with
    /// zero.
    pub replica_priority: u32,
    /// `min-replicas-to-write`.
    pub min_replicas_to_write: u32,
    /// `min-replicas-max-lag`.
    pub min_replicas_max_lag: Duration,
    /// `cluster-node-timeout`.
    pub cluster_node_timeout: Duration,
    /// `cluster-manual-failover-timeout`: the time after which a manual failover is abandoned.
    /// Before 8.1 it is fixed at five seconds.
    pub cluster_manual_failover_timeout: Duration,
    /// `cluster-replica-validity-factor`: the number of node timeouts for which a replica may have
    /// been disconnected from its primary and still start an election. Zero means no limit.
    pub cluster_replica_validity_factor: u32,
    /// `cluster-replica-no-failover`: the node never starts an election by itself. With `if-empty`
    /// (9.2) it starts none until it has received data.
    #[schemars(schema_with = "no_failover_schema")]
    pub cluster_replica_no_failover: bool,
    /// `cluster-replica-no-failover` is `if-empty`. It has no key of its own: a [`ConfigSetting`]
    /// sets both fields.
    #[serde(skip)]
    pub cluster_replica_no_failover_if_empty: bool,
    /// `cluster-allow-replica-migration`: a replica may migrate to an orphaned primary, and a node
    /// that loses its slots replicates their new owner.
    pub cluster_allow_replica_migration: bool,
    /// `cluster-migration-barrier`: the number of replicas that a primary must keep when one
    /// migrates away.
    pub cluster_migration_barrier: u32,
    /// `cluster-require-full-coverage`: the cluster is down while any slot is not served.
    pub cluster_require_full_coverage: bool,
    /// `cluster-allow-reads-when-down`.
    pub cluster_allow_reads_when_down: bool,
    /// Sets `requirepass`. Clients and operators know the password. Another node sends it only if
    /// it has `primaryauth`.
    pub requirepass: bool,
    /// Sets `primaryauth` to the password that all nodes share.
    pub primaryauth: bool,
    /// `dual-channel-replication-enabled`.
    pub dual_channel_replication_enabled: bool,
    /// `timeout`: the idle time after which a connection is closed. Zero means no limit.
    pub timeout: Duration,
    /// `tcp-keepalive`: the silence after which the kernel probes an accepted connection. It closes
    /// the connection after as long again without an answer. Zero turns it off.
    pub tcp_keepalive: Duration,
    /// `maxclients`.
    pub maxclients: u32,
    /// `shutdown-timeout`: the time for which `SHUTDOWN` waits for lagging replicas.
    pub shutdown_timeout: Duration,
    /// `shutdown-on-sigterm`: the options of the shutdown that `SIGTERM` starts.
    pub shutdown_on_sigterm: ShutdownOnSignal,
    /// The time to execute one command.
    pub service_time: Duration,
    /// The time of one iteration of the event loop, excluding its commands.
    pub turn_time: Duration,
    /// The time to write and send a snapshot.
    #[serde(deserialize_with = "load_time::read")]
    #[schemars(with = "LoadTimeSchema")]
    pub snapshot_save: Duration,
    /// The time that a replica takes to load a snapshot. If it is 50 ms or more, the replica
    /// answers `-LOADING` meanwhile.
    #[serde(deserialize_with = "load_time::read")]
    #[schemars(with = "LoadTimeSchema")]
    pub snapshot_load: Duration,
    /// The time from a restart until the server accepts connections.
    pub boot: Duration,
    /// The time that a restarted server then takes to load its dataset, if it has one. If it is 50
    /// ms or more, the server answers `-LOADING` meanwhile.
    #[serde(deserialize_with = "load_time::read")]
    #[schemars(with = "LoadTimeSchema")]
    pub dataset_load: Duration,
    /// The data that survive a restart. The role always comes from the configuration file: that of
    /// the run's start or of the last `CONFIG REWRITE`.
    pub persistence: Persistence,
    /// The size in bytes of each value and message that clients write to this node. Zero means a
    /// few bytes.
    pub value_size: u32,
    /// The rule that the scenario states for the hand-over. No `valkey.conf` can set it.
    #[serde(skip)]
    pub rule: Option<Arc<HandOverRule>>,
}

/// The third value of `cluster-replica-no-failover`, after `no` and `yes`, and its number.
const IF_EMPTY: (&str, u32) = ("if-empty", 2);

fn no_failover_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({"anyOf": [{"type": "boolean"}, {"const": IF_EMPTY.0}]})
}

/// The data that survive a restart.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Persistence {
    /// No data. The configuration file and `nodes.conf` survive.
    None,
    /// The server's files. Without `appendonly` and `save`, they have the dataset and replication
    /// ID of the last full resync, or of the run's start.
    LastSync,
    /// The server's files, with `appendonly yes` and `appendfsync always`. A restart loses the
    /// replication ID.
    Everything,
}

impl Default for Config {
    fn default() -> Self {
        Config {
            hz: 10,
            repl_ping_replica_period: 10,
            repl_timeout: Duration::secs(60),
            repl_diskless_sync_delay: Duration::secs(5),
            repl_backlog_size: 0,
            repl_diskless_sync: None,
            repl_diskless_sync_max_replicas: 0,
            repl_diskless_load: DisklessLoad::Disabled,
            client_output_buffer_limit: OutputBufferLimits::default(),
            appendonly: false,
            appendfsync: AppendFsync::EverySec,
            save: None,
            replica_serve_stale_data: true,
            replica_read_only: true,
            replica_priority: 100,
            min_replicas_to_write: 0,
            min_replicas_max_lag: Duration::secs(10),
            cluster_node_timeout: Duration::secs(15),
            cluster_manual_failover_timeout: Duration::secs(5),
            cluster_replica_validity_factor: 10,
            cluster_replica_no_failover: false,
            cluster_replica_no_failover_if_empty: false,
            cluster_allow_replica_migration: true,
            cluster_migration_barrier: 1,
            cluster_require_full_coverage: true,
            cluster_allow_reads_when_down: false,
            requirepass: false,
            primaryauth: false,
            dual_channel_replication_enabled: false,
            timeout: Duration::ZERO,
            tcp_keepalive: Duration::secs(300),
            maxclients: 10_000,
            shutdown_timeout: Duration::secs(10),
            shutdown_on_sigterm: ShutdownOnSignal::default(),
            service_time: Duration::micros(5),
            turn_time: Duration::micros(10),
            snapshot_save: Duration::millis(20),
            snapshot_load: Duration::millis(20),
            boot: Duration::millis(200),
            dataset_load: Duration::ZERO,
            persistence: Persistence::LastSync,
            value_size: 0,
            rule: None,
        }
    }
}

impl Config {
    /// Returns whether writes go to an AOF. `Everything` is `appendonly` with `appendfsync always`.
    pub fn has_append_only_file(&self) -> bool {
        self.appendonly || self.persistence == Persistence::Everything
    }

    /// Returns the names and values of the durations that depend on the machine and that
    /// `valkey.conf` therefore lacks.
    pub fn machine_times(&self) -> [(&'static str, Duration); 6] {
        [
            ("service-time", self.service_time),
            ("turn-time", self.turn_time),
            ("snapshot-save", self.snapshot_save),
            ("snapshot-load", self.snapshot_load),
            ("boot", self.boot),
            ("dataset-load", self.dataset_load),
        ]
    }
}

/// The syntax and bounds of a parameter's value in `valkey.conf`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum ConfigValueSyntax {
    /// A number within these inclusive bounds.
    Number(u32, u32),
    /// At least this many seconds.
    Seconds(u32),
    /// At least this many milliseconds.
    Millis(u32),
    /// At least this many bytes, with an optional suffix such as `kb`. A field of zero is not set.
    Bytes(u32),
    YesNo,
    /// `yes` or `no`, for a field that need not be set.
    OptionalYesNo,
    /// One of these words, which are in the order of the variants of the field's enum.
    Keyword(&'static [&'static str]),
    SavePoints,
    BufferLimit,
    ShutdownOptions,
}

/// The value of a parameter in a [`Config`].
enum ConfigFieldValue {
    /// A duration is in nanoseconds, and a keyword is its index.
    Number(u64),
    /// The values of its lines in `valkey.conf`. There are none if the version's default applies.
    Lines(Vec<String>),
}

/// Returns the variant at `index`.
fn variant_at<T: VariantArray + Copy>(index: u32) -> T {
    T::VARIANTS[index as usize]
}

/// Stores a [`ConfigSetting`] in a field of [`Config`], or returns the field's value.
macro_rules! field {
    (set Seconds $field:expr, $setting:expr) => {
        $field = Duration::secs($setting.value.into())
    };
    (set Millis $field:expr, $setting:expr) => {
        $field = Duration::millis($setting.value.into())
    };
    (set YesNo $field:expr, $setting:expr) => {
        $field = $setting.value == 1
    };
    (set OptionalYesNo $field:expr, $setting:expr) => {
        $field = Some($setting.value == 1)
    };
    (set Number $field:expr, $setting:expr) => {
        $field = $setting.value
    };
    (set Bytes $field:expr, $setting:expr) => {
        $field = $setting.value.into()
    };
    (set Keyword $field:expr, $setting:expr) => {
        $field = variant_at($setting.value)
    };
    (set SavePoints $field:expr, $setting:expr) => {
        $field = Some(SavePointList::unpack($setting.bits()))
    };
    (set BufferLimit $field:expr, $setting:expr) => {
        $field.set(ClientClassBufferLimit::unpack($setting.bits()))
    };
    (set ShutdownOptions $field:expr, $setting:expr) => {
        $field = ShutdownOnSignal::unpack($setting.bits())
    };
    (get ShutdownOptions $field:expr) => {
        ConfigFieldValue::Lines($field.config_lines())
    };
    (get Seconds $field:expr) => {
        ConfigFieldValue::Number($field.as_nanos())
    };
    (get Millis $field:expr) => {
        ConfigFieldValue::Number($field.as_nanos())
    };
    (get Bytes $field:expr) => {
        match $field {
            0 => ConfigFieldValue::Lines(Vec::new()),
            bytes => ConfigFieldValue::Number(bytes),
        }
    };
    (get OptionalYesNo $field:expr) => {
        match $field {
            None => ConfigFieldValue::Lines(Vec::new()),
            Some(on) => ConfigFieldValue::Number(on.into()),
        }
    };
    (get Keyword $field:expr) => {
        ConfigFieldValue::Number($field as u64)
    };
    (get SavePoints $field:expr) => {
        ConfigFieldValue::Lines(
            $field
                .iter()
                .flat_map(SavePointList::config_lines)
                .collect(),
        )
    };
    (get BufferLimit $field:expr) => {
        ConfigFieldValue::Lines($field.config_lines())
    };
    (get $syntax:ident $field:expr) => {
        ConfigFieldValue::Number(u64::from($field))
    };
}

/// Defines [`Parameter`] from a table of names, [`Config`] fields and syntaxes.
macro_rules! parameters {
    ($($parameter:ident $name:literal $field:ident $syntax:ident $(($($bound:expr),*))?;)*) => {
        /// A key of `valkey.conf` that `CONFIG SET` can change.
        #[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
        #[repr(u8)]
        pub enum Parameter {
            $(#[doc = concat!("`", $name, "`")] $parameter,)*
        }

        hashed!(enum Parameter { $($parameter,)* });

        impl Parameter {
            /// Every parameter.
            pub const ALL: &[Parameter] = &[$(Parameter::$parameter,)*];

            /// Returns the name in `valkey.conf`.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Parameter::$parameter => $name,)*
                }
            }

            const fn syntax(self) -> ConfigValueSyntax {
                match self {
                    $(Parameter::$parameter => ConfigValueSyntax::$syntax $(($($bound),*))?,)*
                }
            }

            fn get(self, config: &Config) -> ConfigFieldValue {
                match self {
                    $(Parameter::$parameter => field!(get $syntax config.$field),)*
                }
            }
        }

        impl ConfigSetting {
            /// Stores the value in `config`.
            pub fn apply(self, config: &mut Config) {
                match self.parameter {
                    $(Parameter::$parameter => field!(set $syntax config.$field, self),)*
                }
                if self.parameter == Parameter::ClusterReplicaNoFailover {
                    config.cluster_replica_no_failover_if_empty = self.is_if_empty();
                }
            }
        }
    };
}

// The bounds are those of config.c (8.0.1), except for times that would make a run endless. The
// trace hash contains a row's position, so append new rows.
parameters! {
    Hz "hz" hz Number(1, 500);
    ReplPingReplicaPeriod "repl-ping-replica-period" repl_ping_replica_period Number(1, 1 << 31);
    ReplTimeout "repl-timeout" repl_timeout Seconds(1);
    ReplDisklessSyncDelay "repl-diskless-sync-delay" repl_diskless_sync_delay Seconds(0);
    ReplBacklogSize "repl-backlog-size" repl_backlog_size Bytes(1);
    ReplicaServeStaleData "replica-serve-stale-data" replica_serve_stale_data YesNo;
    ReplicaReadOnly "replica-read-only" replica_read_only YesNo;
    MinReplicasToWrite "min-replicas-to-write" min_replicas_to_write Number(0, u32::MAX);
    MinReplicasMaxLag "min-replicas-max-lag" min_replicas_max_lag Seconds(0);
    Timeout "timeout" timeout Seconds(0);
    Maxclients "maxclients" maxclients Number(1, u32::MAX);
    ShutdownTimeout "shutdown-timeout" shutdown_timeout Seconds(0);
    ClusterNodeTimeout "cluster-node-timeout" cluster_node_timeout Millis(0);
    ClusterManualFailoverTimeout "cluster-manual-failover-timeout"
        cluster_manual_failover_timeout Millis(1);
    ClusterReplicaValidityFactor "cluster-replica-validity-factor"
        cluster_replica_validity_factor Number(0, u32::MAX);
    ClusterReplicaNoFailover "cluster-replica-no-failover" cluster_replica_no_failover YesNo;
    ClusterAllowReplicaMigration "cluster-allow-replica-migration"
        cluster_allow_replica_migration YesNo;
    ClusterMigrationBarrier "cluster-migration-barrier"
        cluster_migration_barrier Number(0, i32::MAX as u32);
    ClusterRequireFullCoverage "cluster-require-full-coverage" cluster_require_full_coverage YesNo;
    ClusterAllowReadsWhenDown "cluster-allow-reads-when-down" cluster_allow_reads_when_down YesNo;
    ReplicaPriority "replica-priority" replica_priority Number(0, i32::MAX as u32);
    TcpKeepalive "tcp-keepalive" tcp_keepalive Seconds(0);
    ReplDisklessSync "repl-diskless-sync" repl_diskless_sync OptionalYesNo;
    ReplDisklessSyncMaxReplicas "repl-diskless-sync-max-replicas"
        repl_diskless_sync_max_replicas Number(0, i32::MAX as u32);
    ReplDisklessLoad "repl-diskless-load"
        repl_diskless_load Keyword(<DisklessLoad as VariantNames>::VARIANTS);
    ClientOutputBufferLimit "client-output-buffer-limit" client_output_buffer_limit BufferLimit;
    Appendonly "appendonly" appendonly YesNo;
    Appendfsync "appendfsync" appendfsync Keyword(<AppendFsync as VariantNames>::VARIANTS);
    Save "save" save SavePoints;
    ShutdownOnSigterm "shutdown-on-sigterm" shutdown_on_sigterm ShutdownOptions;
}

impl Parameter {
    /// Returns `true` if the parameter applies only in cluster mode.
    pub fn is_cluster_only(self) -> bool {
        self.name().starts_with("cluster-")
    }

    /// Returns the words that the parameter accepts, if its value is one of a list other than `yes`
    /// and `no`.
    pub const fn keywords(self) -> &'static [&'static str] {
        if let ConfigValueSyntax::Keyword(words) = self.syntax() {
            words
        } else {
            &[]
        }
    }

    /// Returns `true` if `CONFIG SET` refuses the parameter while the server is loading
    /// (`DENY_LOADING_CONFIG`).
    pub(crate) fn is_denied_while_loading(self) -> bool {
        matches!(self, Parameter::Appendonly | Parameter::ReplDisklessLoad)
    }

    /// Returns the lines of `valkey.conf` for the value in `config`: none if the version's default
    /// applies. A duration is rounded down.
    pub fn directives(self, config: &Config) -> Vec<String> {
        if self == Parameter::ClusterReplicaNoFailover
            && config.cluster_replica_no_failover_if_empty
        {
            return vec![format!("{} {}", self.name(), IF_EMPTY.0)];
        }
        let nanos = self.unit().map_or(1, |(_, nanos)| nanos);
        let values = match self.get(config) {
            ConfigFieldValue::Number(number) => vec![self.format((number / nanos).into())],
            ConfigFieldValue::Lines(lines) => lines,
        };
        let line = |value| format!("{} {value}", self.name());
        values.into_iter().map(line).collect()
    }

    /// Returns the name of the unit if the value in `config` is not a whole number of it, so that
    /// [`directives`](Self::directives) would round it.
    pub fn rounded_to(self, config: &Config) -> Option<&'static str> {
        let (unit, nanos) = self.unit()?;
        let value = self.get(config);
        matches!(value, ConfigFieldValue::Number(span) if !span.is_multiple_of(nanos))
            .then_some(unit)
    }

    /// Returns the name and the nanoseconds of a duration's unit.
    const fn unit(self) -> Option<(&'static str, u64)> {
        match self.syntax() {
            ConfigValueSyntax::Seconds(_) => Some(("seconds", 1_000_000_000)),
            ConfigValueSyntax::Millis(_) => Some(("milliseconds", 1_000_000)),
            ConfigValueSyntax::Number(..)
            | ConfigValueSyntax::Bytes(_)
            | ConfigValueSyntax::YesNo
            | ConfigValueSyntax::OptionalYesNo
            | ConfigValueSyntax::Keyword(_)
            | ConfigValueSyntax::SavePoints
            | ConfigValueSyntax::ShutdownOptions
            | ConfigValueSyntax::BufferLimit => None,
        }
    }

    fn format(self, value: u128) -> String {
        match self.syntax() {
            ConfigValueSyntax::YesNo | ConfigValueSyntax::OptionalYesNo => {
                NO_YES[value as usize].to_owned()
            }
            ConfigValueSyntax::Keyword(words) => words[value as usize].to_owned(),
            ConfigValueSyntax::SavePoints => SavePointList::unpack(value).to_string(),
            ConfigValueSyntax::ShutdownOptions => ShutdownOnSignal::unpack(value).to_string(),
            ConfigValueSyntax::BufferLimit => ClientClassBufferLimit::unpack(value).to_string(),
            ConfigValueSyntax::Number(..)
            | ConfigValueSyntax::Seconds(_)
            | ConfigValueSyntax::Millis(_)
            | ConfigValueSyntax::Bytes(_) => value.to_string(),
        }
    }
}

const NO_YES: [&str; 2] = ["no", "yes"];

/// A parameter and its new value.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConfigSetting {
    /// The parameter.
    pub parameter: Parameter,
    /// In the unit of `valkey.conf`; 1 for `yes`. A value of several numbers is packed into this
    /// word and the next two, which is all the room that a message has.
    value: u32,
    middle: u32,
    high: u32,
}

hashed!(struct ConfigSetting { parameter, value, middle, high });

impl ConfigSetting {
    /// Parses a value as `CONFIG SET` does.
    ///
    /// # Errors
    /// A description of the valid values.
    pub fn read(parameter: Parameter, text: &str) -> Result<ConfigSetting, String> {
        let within = |number: Option<u64>, min: u32, max: u32| {
            let number = u32::try_from(number?).ok()?;
            (min..=max).contains(&number).then_some(u128::from(number))
        };
        let at_least = |min, what: &str| {
            within(text.parse().ok(), min, u32::MAX).ok_or(format!("{what}, at least {min}"))
        };
        let keyword = |words: &[&str]| {
            let index = words
                .iter()
                .position(|word| word.eq_ignore_ascii_case(text));
            index.map(|index| index as u128)
        };

        let bits = match parameter.syntax() {
            ConfigValueSyntax::YesNo if parameter == Parameter::ClusterReplicaNoFailover => {
                keyword(&["no", "yes", IF_EMPTY.0]).ok_or("yes, no or if-empty")?
            }
            ConfigValueSyntax::YesNo | ConfigValueSyntax::OptionalYesNo => {
                keyword(&NO_YES).ok_or("yes or no")?
            }
            ConfigValueSyntax::Keyword(words) => {
                keyword(words).ok_or(format!("one of {}", words.join(", ")))?
            }
            ConfigValueSyntax::Number(min, u32::MAX) => at_least(min, "a number")?,
            ConfigValueSyntax::Number(min, max) => within(text.parse().ok(), min, max)
                .ok_or(format!("a number from {min} to {max}"))?,
            ConfigValueSyntax::Seconds(min) => at_least(min, "seconds")?,
            ConfigValueSyntax::Millis(min) => at_least(min, "milliseconds")?,
            ConfigValueSyntax::Bytes(min) => within(parse_bytes(text), min, u32::MAX)
                .ok_or("bytes, such as 16384 or 1mb, below 4gb")?,
            ConfigValueSyntax::SavePoints => (text.parse::<SavePointList>()?.pack())
                .ok_or("at most three pairs of numbers below 65536")?,
            ConfigValueSyntax::ShutdownOptions => text.parse::<ShutdownOnSignal>()?.pack(),
            ConfigValueSyntax::BufferLimit => match ClientClassBufferLimit::parse_all(text)?[..] {
                [limit] => limit
                    .pack()
                    .ok_or("limits below 256gb, and at most three days")?,
                _ => return Err("one class in each command".to_owned()),
            },
        };

        // A message has room for three words, so a value of several numbers is packed into them.
        Ok(ConfigSetting {
            parameter,
            value: bits as u32,
            middle: (bits >> 32) as u32,
            high: (bits >> 64) as u32,
        })
    }

    fn bits(self) -> u128 {
        u128::from(self.high) << 64 | u128::from(self.middle) << 32 | u128::from(self.value)
    }

    /// Returns the value as the argument of `CONFIG SET`.
    pub fn text(self) -> String {
        if self.is_if_empty() {
            return IF_EMPTY.0.to_owned();
        }
        self.parameter.format(self.bits())
    }

    /// Returns `false` if this is a value of `shutdown-on-sigterm` that the version lacks.
    pub(crate) fn has_shutdown_options_of(self, version: &crate::valkey::Behaviour) -> bool {
        self.parameter != Parameter::ShutdownOnSigterm
            || ShutdownOnSignal::unpack(self.bits()).exists_in(version)
    }

    /// Returns whether this is `cluster-replica-no-failover if-empty`, which is new in 9.2.
    pub(crate) fn is_if_empty(self) -> bool {
        self.parameter == Parameter::ClusterReplicaNoFailover && self.value == IF_EMPTY.1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_read_and_written_as_in_the_configuration_file() {
        let mut config = Config::default();
        let mut set = |parameter, text: &str| {
            let setting = ConfigSetting::read(parameter, text).expect("a value");
            setting.apply(&mut config);
            setting.text()
        };
        assert_eq!(set(Parameter::ReplBacklogSize, "1mb"), "1048576");
        assert_eq!(set(Parameter::ReplicaReadOnly, "no"), "no");
        assert_eq!(set(Parameter::ReplTimeout, "5"), "5");
        assert_eq!(set(Parameter::ClusterNodeTimeout, "1500"), "1500");
        let expected = Config {
            repl_backlog_size: 1 << 20,
            replica_read_only: false,
            repl_timeout: Duration::secs(5),
            cluster_node_timeout: Duration::millis(1_500),
            ..Config::default()
        };
        assert_eq!(config, expected);
        let line = |parameter: Parameter| parameter.directives(&config).join("\n");
        assert_eq!(line(Parameter::ReplicaReadOnly), "replica-read-only no");
        assert_eq!(line(Parameter::ReplTimeout), "repl-timeout 5");
        assert_eq!(
            line(Parameter::ClusterNodeTimeout),
            "cluster-node-timeout 1500"
        );
    }

    #[test]
    fn values_of_several_words_survive_config_set_and_reach_the_file() {
        let mut config = Config::default();
        for parameter in [Parameter::Save, Parameter::ReplBacklogSize] {
            assert!(parameter.directives(&config).is_empty(), "not set");
        }
        for (parameter, text, canonical) in [
            (Parameter::Save, "", ""),
            (
                Parameter::Save,
                "3600 1 300 0 60 10000",
                "3600 1 300 0 60 10000",
            ),
            (
                Parameter::ClientOutputBufferLimit,
                "SLAVE 8gb 1000k 120",
                "replica 8gb 1000000 120",
            ),
            (Parameter::Appendfsync, "Always", "always"),
        ] {
            let setting = ConfigSetting::read(parameter, text).expect("a value");
            assert_eq!(setting.text(), canonical);
            setting.apply(&mut config);
        }
        let lines = |parameter: Parameter| parameter.directives(&config);
        assert_eq!(
            lines(Parameter::Save),
            ["save \"\"", "save 3600 1", "save 300 0", "save 60 10000"]
        );
        assert_eq!(
            lines(Parameter::ClientOutputBufferLimit)[1..],
            [
                "client-output-buffer-limit replica 8gb 1000000 120",
                "client-output-buffer-limit pubsub 32mb 8mb 60"
            ]
        );
        assert_eq!(lines(Parameter::Appendfsync), ["appendfsync always"]);
    }

    #[test]
    fn each_parameter_changes_something() {
        let texts = "0,1,77,yes,no,now,swapdb,60 1,pubsub 0 0 0";
        for parameter in Parameter::ALL {
            let changed = texts.split(',').any(|text| {
                let mut config = Config::default();
                if let Ok(setting) = ConfigSetting::read(*parameter, text) {
                    setting.apply(&mut config);
                }
                config != Config::default()
            });
            assert!(changed, "{}", parameter.name());
        }
    }

    #[test]
    fn invalid_values_are_rejected() {
        for (parameter, text, expected) in [
            (Parameter::Hz, "0", "a number from 1 to 500"),
            (Parameter::ReplicaReadOnly, "1", "yes or no"),
            (Parameter::Appendfsync, "1", "one of always, everysec, no"),
            (
                Parameter::Save,
                "86400 1",
                "at most three pairs of numbers below 65536",
            ),
            (
                Parameter::ClientOutputBufferLimit,
                "replica 0 0 0 pubsub 0 0 0",
                "one class in each command",
            ),
            (Parameter::ReplTimeout, "60s", "seconds, at least 1"),
            (
                Parameter::ReplBacklogSize,
                "5gb",
                "bytes, such as 16384 or 1mb, below 4gb",
            ),
        ] {
            assert_eq!(
                ConfigSetting::read(parameter, text),
                Err(expected.to_owned())
            );
        }
    }
}
