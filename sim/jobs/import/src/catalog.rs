//! A catalogue of the Valkey settings that are not simulated, by their effect on a failover.
//!
//! The names are those of `static_configs` (9.1.2, config.c), of `sentinelHandleConfiguration`
//! (8.0.1, sentinel.c:1812), and of older and Redis releases. The model's own settings take
//! precedence, so this file needs no change when the model gains one.

use std::sync::LazyLock;

use rebound_sim::scenario::{is_access_setting, server_config_refusal, setting_name};
use rebound_sim::valkey::{Config, parse_bytes};
use serde_json::{Value, json};

use crate::report::SettingTreatment;
use crate::source::matches_glob;

/// The settings that describe the nodes and their addresses.
pub(crate) const TOPOLOGY: [&str; 5] = [
    "port",
    "replicaof",
    "cluster-enabled",
    "replica-announce-ip",
    "replica-announce-port",
];

/// The settings that can change a failover, with their defaults. A value reaches the scenario
/// unless `server_config` refuses the setting, so a setting with a secret must be a refused one.
const RELEVANT: &[(&str, &str)] = &[
    ("acl-pubsub-default", "resetchannels"),
    ("aof-load-truncated", "yes"),
    ("aof-use-rdb-preamble", "yes"),
    ("auto-aof-rewrite-min-size", "64mb"),
    ("auto-aof-rewrite-percentage", "100"),
    ("bgsave-default-method", "fork"),
    ("busy-reply-threshold", "5000"),
    ("client-query-buffer-limit", "1gb"),
    ("cluster-allow-pubsubshard-when-down", "yes"),
    ("cluster-blacklist-ttl", "60"),
    ("cluster-config-save-behavior", "sync"),
    ("cluster-link-sendbuf-limit", "0"),
    ("cluster-message-gossip-perc", "10"),
    ("cluster-ping-interval", "0"),
    ("cluster-replica-priority", "0"),
    ("dynamic-hz", "yes"),
    ("import-mode", "no"),
    ("io-threads", "1"),
    ("loadmodule", ""),
    ("lua-time-limit", "5000"),
    ("max-new-connections-per-cycle", "10"),
    ("maxmemory", "0"),
    ("maxmemory-clients", "0"),
    ("maxmemory-policy", "noeviction"),
    ("no-appendfsync-on-rewrite", "no"),
    ("propagation-error-behavior", "ignore"),
    ("rdb-del-sync-files", "no"),
    ("rdb-version-check", "strict"),
    ("repl-backlog-ttl", "3600"),
    ("repl-compression", "no"),
    ("repl-disable-tcp-nodelay", "no"),
    ("repl-rdb-channel", "yes"),
    ("repl-throttling-enabled", "no"),
    ("replica-announced", "yes"),
    ("replica-full-sync-buffer-limit", "0"),
    ("replica-ignore-disk-write-errors", "no"),
    ("replica-ignore-maxmemory", "yes"),
    ("sentinel announce-hostnames", "no"),
    ("sentinel client-reconfig-script", ""),
    ("sentinel resolve-hostnames", "no"),
    ("shutdown-on-sigint", "default"),
    ("slot-migration-max-failover-repl-bytes", "0"),
    ("stop-writes-on-bgsave-error", "yes"),
    ("tcp-backlog", "511"),
    ("tls-cluster", "no"),
    ("tls-port", "0"),
    ("tls-replication", "no"),
];

/// The parameter of ElastiCache that selects the steps of a planned failover.
pub(crate) const CLOSE_ON_REPLICA_WRITE: &str = "close-on-replica-write";

const OF_ELASTICACHE: &str = "exists only in ElastiCache";

/// The settings that can change a failover and that Rebound itself leaves out, with the reason.
const UNSUPPORTED: &[(&str, &str)] = &[
    ("include", "names a file that is not among the inputs"),
    ("aclfile", "names a file that is not among the inputs"),
    (
        "cluster-announce-hostname",
        "is replaced by the node's name",
    ),
    (
        "sentinel notification-script",
        "runs a program, which may move the clients",
    ),
    ("replica-allow-chaining", OF_ELASTICACHE),
    ("reserved-memory", OF_ELASTICACHE),
    ("reserved-memory-percent", OF_ELASTICACHE),
    (
        "cluster-preferred-endpoint-type",
        "is replaced by the nodes' names, which they announce to clients",
    ),
];

/// The settings without an effect on a failover. A `*` stands for any beginning or end.
///
/// They concern logs, encodings, the names of files, commands that no drill sends, or processor time,
/// which is part of the assumed load and save times. The drills check those for addresses, zones and TLS.
const IRRELEVANT: &str = "
    *-cpulist *_cpulist *-incremental-fsync acl-* acllog-* active-defrag-* active-expire-*
    activedefrag activerehashing always-show-logo
    aof-* appenddirname appendfilename availability-zone bf-* bind* cf-* client-default-resp
    cluster-announce-* cluster-compatibility-* cluster-config-file cluster-databases cluster-port
    cluster-slot-* commandlog-* crash-* daemonize databases dbfilename debug-context dir disable-thp
    enable-* events-per-io-thread extended-redis-compatibility gopher-enabled hash-* hide-user-* hll-*
    ignore-warnings io-threads-* jemalloc-* latency-* lazyfree-* lazyexpire-* lfu-* list-*
    loading-process-* locale-collate log* lua-* max-new-tls-* maxmemory-* min-io-threads-*
    min-string-size-* *mptcp notify-keyspace-events oom-score-* pidfile prefetch-* proc-title-template
    protected-mode proto-max-bulk-len rdbchecksum rdbcompression rdma-* replica-lazy-flush
    req-res-logfile sanitize-dump-payload search-* set-* slowlog-* socket-mark-id stream-* supervised
    syslog-* tls-* tracking-table-max-keys ts-* unixsocket* use-exit-on-panic vset-* watchdog-period zset-*
    array-* key-memory-histograms lookahead";

/// The same for the words that follow `sentinel`: its saved state, its address and a guard on `SET`.
const IRRELEVANT_TO_SENTINEL: &str = "*-epoch announce-* deny-scripts-reconfig myid";

fn find(table: &[(&str, &'static str)], name: &str) -> Option<&'static str> {
    let (_, text) = table.iter().find(|(setting, _)| *setting == name)?;
    Some(text)
}

/// Returns whether the model has the setting with this current name.
pub(crate) fn is_modelled(name: &str) -> bool {
    static FIELDS: LazyLock<Value> = LazyLock::new(|| json!(Config::default()));
    FIELDS.get(name).is_some()
}

/// Returns whether a server has a setting that is written like this.
pub(crate) fn is_known(written: &str) -> bool {
    let name = setting_name(written);
    crate::directive::is_name(written)
        && (is_modelled(&name)
            || is_access_setting(&name)
            || name == "rename-commands"
            || TOPOLOGY.contains(&&*name)
            || classify(&name, "").0 != SettingTreatment::Unknown)
}

/// Returns the treatment of a setting that the model lacks, and the reason if it is unsupported.
pub(crate) fn classify(name: &str, value: &str) -> (SettingTreatment, Option<&'static str>) {
    // This parameter of ElastiCache is no setting of the model, but selects a drill's steps.
    if name == CLOSE_ON_REPLICA_WRITE {
        return (SettingTreatment::Simulated, None);
    }

    if let Some(default) = find(RELEVANT, name) {
        let is_same_size =
            parse_bytes(value).is_some_and(|size| Some(size) == parse_bytes(default));
        if is_same_size || value.eq_ignore_ascii_case(default) {
            return (SettingTreatment::Default, None);
        }
        return match server_config_refusal(name, value) {
            None => (SettingTreatment::RealServers, None),
            reason => (SettingTreatment::Unsupported, reason),
        };
    }

    if let Some(reason) = find(UNSUPPORTED, name) {
        // `ip` is the default of `cluster-preferred-endpoint-type`.
        let is_default = value.is_empty() || (name.starts_with("cluster-") && value == "ip");
        return if is_default {
            (SettingTreatment::Default, None)
        } else {
            (SettingTreatment::Unsupported, Some(reason))
        };
    }

    let (patterns, word) = match name.strip_prefix("sentinel ") {
        Some(word) => (IRRELEVANT_TO_SENTINEL, word),
        None => (IRRELEVANT, name),
    };
    if patterns
        .split_whitespace()
        .any(|pattern| matches_glob(word, pattern))
    {
        (SettingTreatment::Irrelevant, None)
    } else {
        (SettingTreatment::Unknown, None)
    }
}

/// Checks the value of a setting for real servers against the syntax that its default has.
///
/// # Errors
/// A description of the valid values.
pub(crate) fn check_value(name: &str, value: &str) -> Result<(), String> {
    let default = find(RELEVANT, name).unwrap_or_default();
    let words: &[&str] = match default {
        // Its default is `no`, but it also takes the name of an algorithm, such as `lz4`.
        _ if name == "repl-compression" => return Ok(()),
        "yes" | "no" => &["yes", "no"],
        "noeviction" => &[
            "noeviction",
            "volatile-lru",
            "volatile-lfu",
            "volatile-lrm",
            "volatile-random",
            "volatile-ttl",
            "allkeys-lru",
            "allkeys-lfu",
            "allkeys-lrm",
            "allkeys-random",
        ],
        "ignore" => &["ignore", "panic", "panic-on-replicas"],
        "strict" => &["strict", "relaxed"],
        _ => {
            let expects_number = parse_bytes(default).is_some();
            let is_percentage = name == "maxmemory-clients" && value.ends_with('%');
            let is_number = value == "-1" || parse_bytes(value).is_some() || is_percentage;
            if expects_number && !is_number {
                return Err("a number, or a size such as 64mb".to_owned());
            }
            return Ok(());
        }
    };

    if words.iter().any(|word| word.eq_ignore_ascii_case(value)) {
        Ok(())
    } else {
        Err(format!("one of {}", words.join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_that_may_hold_a_secret_is_never_kept() {
        for name in [
            "loadmodule",
            "tls-key-file-pass",
            "tls-client-key-file-pass",
            "hash-seed",
            "ldap.search_bind_passwd",
            "sentinel client-reconfig-script",
        ] {
            let (treatment, _) = classify(name, "secret");
            assert_ne!(treatment, SettingTreatment::RealServers, "{name}");
        }
    }
}
