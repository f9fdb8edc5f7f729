//! What `CONFIG SET` changes while a server runs.

use rebound_engine::{Duration, hashed};

use super::config::Config;

/// How a parameter's value is written, and in which unit a [`Setting`] keeps it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum Written {
    /// A number within bounds.
    Number(u32, u32),
    /// Seconds, of a duration that is at least so many.
    Seconds(u32),
    /// Milliseconds, at least so many.
    Millis(u32),
    /// Bytes, with `kb`, `mb` or `gb` perhaps, at least so many.
    Bytes(u32),
    /// `yes` or `no`.
    YesNo,
}

/// Makes [`Parameter`] from names, how values are written, and what they change.
macro_rules! parameters {
    ($($parameter:ident $name:literal $written:expr, |$config:ident, $value:ident| $change:expr;)*) => {
        /// A parameter that can be changed while the server runs.
        #[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
        #[repr(u8)]
        pub enum Parameter {
            $(#[doc = concat!("`", $name, "`")] $parameter,)*
        }

        hashed!(enum Parameter { $($parameter,)* });

        impl Parameter {
            /// All of them.
            pub const ALL: &[Parameter] = &[$(Parameter::$parameter,)*];

            /// Its name in `valkey.conf`.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Parameter::$parameter => $name,)*
                }
            }

            const fn written(self) -> Written {
                match self {
                    $(Parameter::$parameter => $written,)*
                }
            }
        }

        impl Setting {
            /// Makes the change.
            pub fn apply(self, config: &mut Config) {
                match self.parameter {
                    $(Parameter::$parameter => {
                        let ($config, $value) = (config, self.value);
                        $change;
                    })*
                }
            }
        }
    };
}

// Bounds are those of config.c (8.0.1), but for times that would make a run endless.
parameters! {
    Hz "hz" Written::Number(1, 500), |c, v| c.hz = v;
    ReplPingReplicaPeriod "repl-ping-replica-period" Written::Number(1, 1 << 31),
        |c, v| c.repl_ping_replica_period = v;
    ReplTimeout "repl-timeout" Written::Seconds(1), |c, v| c.repl_timeout = seconds(v);
    ReplDisklessSyncDelay "repl-diskless-sync-delay" Written::Seconds(0),
        |c, v| c.repl_diskless_sync_delay = seconds(v);
    ReplBacklogSize "repl-backlog-size" Written::Bytes(1), |c, v| c.repl_backlog_size = v.into();
    ReplicaServeStaleData "replica-serve-stale-data" Written::YesNo,
        |c, v| c.replica_serve_stale_data = v == 1;
    ReplicaReadOnly "replica-read-only" Written::YesNo, |c, v| c.replica_read_only = v == 1;
    MinReplicasToWrite "min-replicas-to-write" Written::Number(0, u32::MAX),
        |c, v| c.min_replicas_to_write = v;
    MinReplicasMaxLag "min-replicas-max-lag" Written::Seconds(0),
        |c, v| c.min_replicas_max_lag = seconds(v);
    Timeout "timeout" Written::Seconds(0), |c, v| c.timeout = seconds(v);
    Maxclients "maxclients" Written::Number(1, u32::MAX), |c, v| c.maxclients = v;
    ShutdownTimeout "shutdown-timeout" Written::Seconds(0), |c, v| c.shutdown_timeout = seconds(v);
    ClusterNodeTimeout "cluster-node-timeout" Written::Millis(0),
        |c, v| c.cluster_node_timeout = Duration::millis(v.into());
    ClusterManualFailoverTimeout "cluster-manual-failover-timeout" Written::Millis(1),
        |c, v| c.cluster_manual_failover_timeout = Duration::millis(v.into());
    ClusterReplicaValidityFactor "cluster-replica-validity-factor" Written::Number(0, u32::MAX),
        |c, v| c.cluster_replica_validity_factor = v;
    ClusterReplicaNoFailover "cluster-replica-no-failover" Written::YesNo,
        |c, v| c.cluster_replica_no_failover = v == 1;
    ClusterAllowReplicaMigration "cluster-allow-replica-migration" Written::YesNo,
        |c, v| c.cluster_allow_replica_migration = v == 1;
    ClusterMigrationBarrier "cluster-migration-barrier" Written::Number(0, i32::MAX as u32),
        |c, v| c.cluster_migration_barrier = v;
    ClusterRequireFullCoverage "cluster-require-full-coverage" Written::YesNo,
        |c, v| c.cluster_require_full_coverage = v == 1;
    ClusterAllowReadsWhenDown "cluster-allow-reads-when-down" Written::YesNo,
        |c, v| c.cluster_allow_reads_when_down = v == 1;
    ReplicaPriority "replica-priority" Written::Number(0, i32::MAX as u32),
        |c, v| c.replica_priority = v;
}

fn seconds(value: u32) -> Duration {
    Duration::secs(value.into())
}

/// A parameter and its new value.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct Setting {
    /// What is changed.
    pub parameter: Parameter,
    /// To what, in the unit in which it is written; 1 for `yes`.
    value: u32,
}

hashed!(struct Setting { parameter, value });

impl Setting {
    /// Reads a value as `CONFIG SET` does.
    ///
    /// # Errors
    /// What is expected instead.
    pub fn read(parameter: Parameter, text: &str) -> Result<Setting, String> {
        let written = parameter.written();
        let number = |text: &str, unit: u32| {
            let number: u32 = text.parse().ok()?;
            number.checked_mul(unit)
        };
        let value = match written {
            Written::YesNo if text.eq_ignore_ascii_case("yes") => Some(1),
            Written::YesNo if text.eq_ignore_ascii_case("no") => Some(0),
            Written::YesNo => None,
            Written::Number(least, most) => {
                number(text, 1).filter(|value| (least..=most).contains(value))
            }
            Written::Seconds(least) | Written::Millis(least) => {
                number(text, 1).filter(|value| *value >= least)
            }
            Written::Bytes(least) => {
                let text = text.to_ascii_lowercase();
                let units = [("kb", 1 << 10), ("mb", 1 << 20), ("gb", 1 << 30)];
                let with_unit = units
                    .iter()
                    .find_map(|(name, unit)| Some((text.strip_suffix(name)?, *unit)));
                let (digits, unit) = with_unit.unwrap_or((&text, 1));
                number(digits, unit).filter(|value| *value >= least)
            }
        };
        let expected = || match written {
            Written::YesNo => "yes or no".to_owned(),
            Written::Number(least, u32::MAX) => format!("a number, at least {least}"),
            Written::Number(least, most) => format!("a number from {least} to {most}"),
            Written::Seconds(least) => format!("seconds, at least {least}"),
            Written::Millis(least) => format!("milliseconds, at least {least}"),
            Written::Bytes(_) => "bytes, such as 16384 or 1mb, below 4gb".to_owned(),
        };
        value
            .map(|value| Setting { parameter, value })
            .ok_or_else(expected)
    }

    /// The value as it is written.
    pub fn text(self) -> String {
        match (self.parameter.written(), self.value) {
            (Written::YesNo, 0) => "no".to_owned(),
            (Written::YesNo, _) => "yes".to_owned(),
            (
                Written::Number(..) | Written::Seconds(_) | Written::Millis(_) | Written::Bytes(_),
                value,
            ) => value.to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_read_and_written_as_in_the_configuration_file() {
        let mut config = Config::default();
        let mut set = |parameter, text: &str| {
            let setting = Setting::read(parameter, text).expect("a value");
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
    }

    #[test]
    fn each_parameter_changes_something() {
        for parameter in Parameter::ALL {
            let changed = ["0", "1", "77", "yes", "no"].iter().any(|text| {
                let mut config = Config::default();
                if let Ok(setting) = Setting::read(*parameter, text) {
                    setting.apply(&mut config);
                }
                config != Config::default()
            });
            assert!(changed, "{}", parameter.name());
        }
    }

    #[test]
    fn what_a_server_would_refuse_is_refused() {
        for (parameter, text, expected) in [
            (Parameter::Hz, "0", "a number from 1 to 500"),
            (Parameter::ReplicaReadOnly, "1", "yes or no"),
            (Parameter::ReplTimeout, "60s", "seconds, at least 1"),
            (
                Parameter::ReplBacklogSize,
                "5gb",
                "bytes, such as 16384 or 1mb, below 4gb",
            ),
        ] {
            assert_eq!(Setting::read(parameter, text), Err(expected.to_owned()));
        }
    }
}
