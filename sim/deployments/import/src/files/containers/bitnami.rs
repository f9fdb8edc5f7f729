//! The settings that Bitnami's images derive from environment variables.

use std::collections::BTreeSet;

use super::files::ContainerFiles;
use super::shell::{ShellVariables, split_words};
use super::spec::ContainerSpec;
use crate::notes::{ImportNotes, UnreadKind};
use crate::source::{InputLine, is_listed};

/// The variables that cannot matter, without the product's prefix. The drill forms a cluster itself.
/// The others name addresses and certificates.
const HARMLESS: &str = "CLUSTER_CREATOR CLUSTER_REPLICAS CLUSTER_DYNAMIC_IPS \
    CLUSTER_ANNOUNCE_*PORT *DNS_LOOKUP* DNS_RETRIES NODES DATABASE PORT *TLS_*_FILE \
    *TLS_AUTH_CLIENTS";
/// The variables of the server's image, which that of Sentinel does not read.
const ONLY_FOR_SERVERS: &str = "PASSWORD REPLICATION_MODE";

/// Returns the server's arguments that are equivalent to what the image configures, and reports the
/// variables that play no part in them.
pub fn arguments(
    spec: &ContainerSpec,
    variables: &ShellVariables,
    files: &ContainerFiles<'_>,
    notes: &mut ImportNotes,
) -> Vec<InputLine> {
    let product = spec.image.product();
    let prefix = format!("{}_", product.to_ascii_uppercase());
    let mut setup = BitnamiSetup {
        product,
        prefix: &prefix,
        variables,
        files,
        read: BTreeSet::new(),
        arguments: Vec::new(),
    };

    let is_sentinel = spec.image.name.contains("sentinel");
    if is_sentinel {
        setup.configure_sentinel();
    } else {
        setup.configure_server(spec.image.name.contains("cluster"));
        if spec.entrypoint.is_empty() && setup.lacks_password() {
            notes.problem_at(
                &spec.place,
                "Bitnami's image exits without a password, and a replica also needs that of its \
                 primary. Set them, or ALLOW_EMPTY_PASSWORD=yes.",
            );
        }
    }

    for (name, _) in variables.exported() {
        let Some(suffix) = name.strip_prefix(&prefix) else {
            continue;
        };
        let is_harmless =
            is_listed(suffix, HARMLESS) || (is_sentinel && is_listed(suffix, ONLY_FOR_SERVERS));
        if !is_harmless && !setup.read.contains(&name) {
            notes.unread(UnreadKind::Variable, &spec.place, &name);
        }
    }

    setup
        .arguments
        .into_iter()
        .map(|word| spec.place.with_text(word))
        .collect()
}

/// `is_boolean_yes` (libvalidations.sh)
fn is_yes(value: &str) -> bool {
    is_listed(&value.to_ascii_lowercase(), "1 yes true")
}

struct BitnamiSetup<'a> {
    product: &'a str,
    prefix: &'a str,
    variables: &'a ShellVariables,
    files: &'a ContainerFiles<'a>,
    /// The variables that have been looked up.
    read: BTreeSet<String>,
    arguments: Vec<String>,
}

impl BitnamiSetup<'_> {
    /// Returns the variable with the product's prefix, or the file that its `_FILE` form names.
    fn get(&mut self, name: &str, default: &str) -> String {
        let mut value = None;
        for name in [&name.replace("MASTER", "PRIMARY"), name] {
            let names = ["_FILE", ""].map(|suffix| format!("{}{name}{suffix}", self.prefix));
            let stored = self
                .variables
                .get(&names[0])
                .map(|path| self.files.read_value(&path));
            value = value.or(stored).or(self.variables.get(&names[1]));
            self.read.extend(names);
        }
        value
            .filter(|value| !value.is_empty())
            .unwrap_or(default.to_owned())
    }

    fn add(&mut self, words: &[&str]) {
        self.arguments
            .extend(words.iter().map(|&word| word.to_owned()));
    }

    /// Adds `words` and the value of `variable`, unless that is empty.
    fn add_variable(&mut self, words: &[&str], variable: &str, default: &str) {
        let value = self.get(variable, default);
        if !value.is_empty() {
            self.add(&[words, &[&value]].concat());
        }
    }

    fn has_file(&self, path: &str) -> bool {
        self.files.exists(path) == Some(true)
    }

    fn is_replica(&mut self) -> bool {
        is_listed(&self.get("REPLICATION_MODE", ""), "slave replica")
    }

    /// `redis_validate` (libredis.sh)
    fn lacks_password(&mut self) -> bool {
        let is_allowed = self
            .variables
            .get("ALLOW_EMPTY_PASSWORD")
            .is_some_and(|value| is_yes(&value));
        !is_allowed
            && self.variables.missing_source.is_none()
            && (self.get("PASSWORD", "").is_empty()
                || self.is_replica() && self.get("MASTER_PASSWORD", "").is_empty())
    }

    /// Adds the arguments of a server, as `redis_initialize` (libredis.sh) configures it.
    fn configure_server(&mut self, is_cluster: bool) {
        let product = self.product;
        let folder = format!("/opt/bitnami/{product}");
        let [built_in, mounted] =
            ["etc", "mounted-etc"].map(|name| format!("{folder}/{name}/{product}.conf"));
        if self.has_file(&built_in) {
            self.add(&["--include", &built_in]);
        } else {
            self.add(&["--save", ""]);
        }
        self.configure_defaults();
        self.configure_replication();

        let overrides = self.get(
            "OVERRIDES_FILE",
            &format!("{folder}/mounted-etc/overrides.conf"),
        );
        if self.has_file(&mounted) {
            // This file takes the place of all the variables above.
            self.arguments = vec![mounted];
        } else if self.has_file(&overrides) {
            self.add(&["--include", &overrides]);
        }

        if is_cluster {
            self.add(&["--cluster-enabled", "yes"]);
            for (option, variable) in [
                ("--requirepass", "PASSWORD"),
                ("--masterauth", "PASSWORD"),
                ("--cluster-announce-ip", "CLUSTER_ANNOUNCE_IP"),
                ("--cluster-announce-hostname", "CLUSTER_ANNOUNCE_HOSTNAME"),
                (
                    "--cluster-preferred-endpoint-type",
                    "CLUSTER_PREFERRED_ENDPOINT_TYPE",
                ),
            ] {
                self.add_variable(&[option], variable, "");
            }
        }

        // The `run.sh` of the cluster's images has read this variable since April 2025
        // (bitnami/containers, PRs 78628 and 80655). The flags follow the configuration file.
        let flags = self.get("EXTRA_FLAGS", "");
        self.arguments.extend(split_words(&flags));
    }

    /// `redis_configure_default` (libredis.sh)
    fn configure_defaults(&mut self) {
        self.add_variable(
            &["--dir"],
            "DATA_DIR",
            &format!("/bitnami/{}/data", self.product),
        );
        self.add(&["--bind", "0.0.0.0", "--protected-mode", "no"]);
        self.add_variable(&["--appendonly"], "AOF_ENABLED", "yes");
        self.configure_ports("", "6379");
        self.add_variable(&["--requirepass"], "PASSWORD", "");
        self.add_variable(&["--aclfile"], "ACLFILE", "");
        self.add_variable(&["--io-threads"], "IO_THREADS", "");
        for point in self.get("RDB_POLICY", "").split_ascii_whitespace() {
            self.add(&["--save", &point.replace('#', " ")]);
        }
        for command in self.get("DISABLE_COMMANDS", "").split_terminator(',') {
            self.add(&["--rename-command", command.trim_ascii(), ""]);
        }
    }

    fn configure_ports(&mut self, scope: &str, default: &str) {
        let [port, tls_port] = ["PORT_NUMBER", "TLS_PORT_NUMBER"]
            .map(|name| self.get(&format!("{scope}{name}"), default));
        let has_tls = is_yes(&self.get(&format!("{scope}TLS_ENABLED"), ""));
        self.add(&[
            "--port",
            if has_tls && port == tls_port {
                "0"
            } else {
                &port
            },
        ]);
        if has_tls {
            self.add(&["--tls-port", &tls_port, "--tls-replication", "yes"]);
        }
    }

    /// `redis_configure_replication` (libredis.sh)
    fn configure_replication(&mut self) {
        let host = self.get("MASTER_HOST", self.product);
        let port = self.get("MASTER_PORT_NUMBER", "6379");
        let password = self.get("MASTER_PASSWORD", "");
        if self.get("REPLICATION_MODE", "").is_empty() {
            return;
        }
        self.add_variable(&["--replica-announce-ip"], "REPLICA_IP", "");
        self.add_variable(&["--replica-announce-port"], "REPLICA_PORT", &port);
        if self.is_replica() {
            self.add(&["--replicaof", &host, &port, "--masterauth", &password]);
        } else {
            self.add_variable(&["--masterauth"], "PASSWORD", "");
        }
    }

    /// Adds the arguments of a Sentinel, as `redis_initialize` (libredissentinel.sh) configures it.
    fn configure_sentinel(&mut self) {
        let default_name = if self.product == "redis" {
            "mymaster"
        } else {
            "myprimary"
        };
        let name = &self.get("MASTER_SET", default_name);
        let host = self.get("MASTER_HOST", self.product);
        let port = self.get("MASTER_PORT_NUMBER", "6379");
        self.add_variable(
            &["--sentinel", "monitor", name, &host, &port],
            "SENTINEL_QUORUM",
            "2",
        );
        for (setting, variable, default) in [
            (
                "down-after-milliseconds",
                "SENTINEL_DOWN_AFTER_MILLISECONDS",
                "60000",
            ),
            ("failover-timeout", "SENTINEL_FAILOVER_TIMEOUT", ""),
            ("auth-pass", "MASTER_PASSWORD", ""),
            ("auth-user", "MASTER_USER", ""),
        ] {
            self.add_variable(&["--sentinel", setting, name], variable, default);
        }

        for (setting, variable, default) in [
            ("resolve-hostnames", "SENTINEL_RESOLVE_HOSTNAMES", "yes"),
            ("announce-hostnames", "SENTINEL_ANNOUNCE_HOSTNAMES", ""),
            ("announce-ip", "SENTINEL_ANNOUNCE_IP", ""),
            ("announce-port", "SENTINEL_ANNOUNCE_PORT", ""),
        ] {
            self.add_variable(&["--sentinel", setting], variable, default);
        }
        self.add_variable(&["--requirepass"], "SENTINEL_PASSWORD", "");
        self.configure_ports("SENTINEL_", "26379");

        // A file from an earlier start, or else a mounted one, replaces all the variables.
        let mounted = format!(
            "/opt/bitnami/{}-sentinel/mounted-etc/sentinel.conf",
            self.product
        );
        let persisted = format!("/bitnami/{}-sentinel/conf/sentinel.conf", self.product);
        let has_monitor = self
            .files
            .read(&persisted)
            .is_some_and(|text| text.concat().contains("monitor"));
        if has_monitor {
            self.arguments = vec![persisted];
        } else if self.has_file(&mounted) {
            self.arguments = vec![mounted];
        }
    }
}

/// Returns whether the image looks up all nodes at each start, and corrects `nodes.conf`
/// (`redis_cluster_update_ips`, librediscluster.sh).
pub(crate) fn updates_peer_addresses(spec: &ContainerSpec) -> bool {
    let product = spec.image.product().to_ascii_uppercase();
    let setting = spec
        .variables
        .get(&format!("{product}_CLUSTER_DYNAMIC_IPS"));
    let is_enabled = setting.is_none_or(|value| is_yes(&value));

    spec.image.is_bitnami && spec.image.name.contains("cluster") && is_enabled
}

/// Returns the addresses of the nodes that the container joins into a cluster, if it is the creator
/// (`redis_cluster_create`, librediscluster.sh).
pub(crate) fn created_members(spec: &ContainerSpec) -> Vec<String> {
    let product = spec.image.product().to_ascii_uppercase();
    let variable = |name: &str| {
        let value = spec.variables.get(&format!("{product}_{name}"));
        value.unwrap_or_default()
    };

    let is_cluster = spec.image.is_bitnami && spec.image.name.contains("cluster");
    if !is_cluster || !is_yes(&variable("CLUSTER_CREATOR")) {
        return Vec::new();
    }
    split_words(&variable("NODES").replace([',', ';'], " "))
}
