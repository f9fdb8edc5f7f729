//! The settings that Bitnami's images derive from environment variables.

use super::files::ContainerFiles;
use super::shell::{ShellVariables, file_value, split_words};

/// The variables that are simulated or cannot matter, without the product's prefix.
const KNOWN_VARIABLES: &str = "ACLFILE AOF_ENABLED CLUSTER_CREATOR CLUSTER_REPLICAS DISABLE_COMMANDS EXTRA_FLAGS \
    MASTER_HOST MASTER_PASSWORD MASTER_PORT_NUMBER MASTER_SET NODES PASSWORD PORT_NUMBER RDB_POLICY \
    REPLICATION_MODE SENTINEL_DOWN_AFTER_MILLISECONDS SENTINEL_FAILOVER_TIMEOUT SENTINEL_PASSWORD \
    SENTINEL_PORT_NUMBER SENTINEL_QUORUM SENTINEL_RESOLVE_HOSTNAMES";

/// Returns the variables for the image that [`arguments`] does not understand.
pub fn unknown_variables(variables: &ShellVariables) -> Vec<&str> {
    let is_unknown = |name: &&str| {
        let own = name.strip_prefix("REDIS_").or(name.strip_prefix("VALKEY_"));
        let own = own.map(|own| own.trim_end_matches("_FILE").replace("PRIMARY", "MASTER"));
        own.is_some_and(|own| KNOWN_VARIABLES.split(' ').all(|known| known != own))
    };
    variables.names().filter(is_unknown).collect()
}

/// Returns the server's arguments that are equivalent to what `image` configures.
pub fn arguments(
    image: &str,
    variables: &ShellVariables,
    files: &ContainerFiles<'_>,
) -> Vec<String> {
    let product = if image.starts_with("redis") {
        "redis"
    } else {
        "valkey"
    };
    let mut setup = BitnamiSetup {
        product,
        variables,
        files,
        arguments: Vec::new(),
    };
    if image.contains("sentinel") {
        if !setup.include(&format!(
            "/opt/bitnami/{product}-sentinel/mounted-etc/sentinel.conf"
        )) {
            setup.configure_sentinel();
        }
        return setup.arguments;
    }
    let folder = format!("/opt/bitnami/{product}");
    if !setup.include(&format!("{folder}/mounted-etc/{product}.conf")) {
        if !setup.include(&format!("{folder}/etc/{product}.conf")) {
            setup.add("save", &[""]);
        }
        setup.configure_server();
        setup.include(&format!("{folder}/mounted-etc/overrides.conf"));
    }
    if image.contains("cluster") {
        setup.add("cluster-enabled", &["yes"]);
        setup.add_if_set("masterauth", &[], "PASSWORD");
    }
    let flags = split_words(&setup.get("EXTRA_FLAGS", ""));
    [setup.arguments, flags].concat()
}

struct BitnamiSetup<'a> {
    product: &'a str,
    variables: &'a ShellVariables,
    files: &'a ContainerFiles<'a>,
    arguments: Vec<String>,
}

impl BitnamiSetup<'_> {
    /// Returns the variable with the product's prefix, or the file that its `_FILE` form names.
    fn get(&self, name: &str, default: &str) -> String {
        let name = format!("{}_{name}", self.product.to_ascii_uppercase());
        let value = [name.replace("MASTER", "PRIMARY"), name]
            .iter()
            .find_map(|name| {
                let file = self.variables.get(&format!("{name}_FILE"));
                file.map(|path| file_value(self.files, &path))
                    .or(self.variables.get(name))
            });
        value
            .filter(|it| !it.is_empty())
            .unwrap_or(default.to_owned())
    }

    fn add(&mut self, option: &str, values: &[&str]) {
        self.arguments.push(format!("--{option}"));
        self.arguments
            .extend(values.iter().map(|it| (*it).to_owned()));
    }

    fn add_if_set(&mut self, option: &str, values: &[&str], variable: &str) {
        let value = self.get(variable, "");
        if !value.is_empty() {
            self.add(option, &[values, &[&value]].concat());
        }
    }

    /// Includes the file if the container has it, and returns whether it does.
    fn include(&mut self, path: &str) -> bool {
        let exists = self.files.read(path).is_some()
            || self
                .files
                .mounts
                .iter()
                .any(|it| it.target.trim_end_matches('/') == path);
        if exists {
            self.add("include", &[path]);
        }
        exists
    }

    fn configure_server(&mut self) {
        self.add("dir", &[&format!("/bitnami/{}/data", self.product)]);
        self.add("bind", &["0.0.0.0"]);
        self.add("protected-mode", &["no"]);
        self.add("appendonly", &[&self.get("AOF_ENABLED", "yes")]);
        self.add_if_set("port", &[], "PORT_NUMBER");
        self.add_if_set("requirepass", &[], "PASSWORD");
        self.add_if_set("aclfile", &[], "ACLFILE");
        for point in self.get("RDB_POLICY", "").split_whitespace() {
            self.add("save", &[&point.replace('#', " ")]);
        }
        for command in self.get("DISABLE_COMMANDS", "").split_terminator(',') {
            self.add("rename-command", &[command.trim(), ""]);
        }
        match &*self.get("REPLICATION_MODE", "") {
            "master" | "primary" => self.add_if_set("masterauth", &[], "PASSWORD"),
            "slave" | "replica" => {
                self.add(
                    "replicaof",
                    &[
                        &self.get("MASTER_HOST", self.product),
                        &self.get("MASTER_PORT_NUMBER", "6379"),
                    ],
                );
                self.add_if_set("masterauth", &[], "MASTER_PASSWORD");
            }
            _ => {}
        }
    }

    fn configure_sentinel(&mut self) {
        let name = &self.get(
            "MASTER_SET",
            if self.product == "redis" {
                "mymaster"
            } else {
                "myprimary"
            },
        );
        let (host, port) = (
            self.get("MASTER_HOST", self.product),
            self.get("MASTER_PORT_NUMBER", "6379"),
        );
        self.add(
            "sentinel",
            &[
                "monitor",
                name,
                &host,
                &port,
                &self.get("SENTINEL_QUORUM", "2"),
            ],
        );
        self.add(
            "sentinel",
            &[
                "down-after-milliseconds",
                name,
                &self.get("SENTINEL_DOWN_AFTER_MILLISECONDS", "60000"),
            ],
        );
        self.add(
            "sentinel",
            &[
                "resolve-hostnames",
                &self.get("SENTINEL_RESOLVE_HOSTNAMES", "yes"),
            ],
        );
        self.add_if_set(
            "sentinel",
            &["failover-timeout", name],
            "SENTINEL_FAILOVER_TIMEOUT",
        );
        self.add_if_set("sentinel", &["auth-pass", name], "MASTER_PASSWORD");
        self.add_if_set("sentinel", &["auth-user", name], "MASTER_USER");
        self.add_if_set("requirepass", &[], "SENTINEL_PASSWORD");
    }
}
