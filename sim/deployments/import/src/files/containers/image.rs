//! The facts that follow from the name of a container's image.

use crate::notes::ImportNotes;
use crate::source::is_listed;

/// The images whose tag is the server's version, and which start a server by default.
const SERVER_IMAGES: &str = "valkey redis valkey-bundle redis-stack redis-stack-server";
/// The accounts that publish them. A name with a dot or a colon is a registry that mirrors them.
const OFFICIAL_OWNERS: &str = "library valkey valkey-io redis amd64 arm* *.* *:*";
/// Images without an entry point or a configuration file of their own.
const BASE_IMAGES: &str = "alpine bash bitnami-shell busybox debian minideb os-shell ubuntu";
/// Monitoring tools, browsers and other databases, which take no part in a failover.
/// They only read from a server, or are other products that never manage one.
const HARMLESS_IMAGES: &str = "*exporter* *insight* *commander* *redis-ui redis-stat *redisadmin \
    adminer alertmanager elasticsearch grafana *kafka* kibana mailhog mariadb memcached minio \
    mongo* mysql* pgadmin* phpmyadmin postgres* prometheus rabbitmq *zookeeper cadvisor filebeat \
    fluent-bit fluentd jaeger* loki opentelemetry-collector* promtail";

/// An image. Its reference is empty if it is built from a Dockerfile that is not known.
#[derive(Clone, Default)]
pub struct ContainerImage {
    pub reference: String,
    /// The last part of its repository.
    pub name: String,
    owner: String,
    tag: String,
    /// Whether it is one of Bitnami's servers or Sentinels, or is configured like one.
    pub is_bitnami: bool,
    is_from_bitnami: bool,
}

impl ContainerImage {
    pub fn new(reference: &str, has_bitnami_variables: bool) -> ContainerImage {
        let mut parts = reference.split('@').next().unwrap_or_default().rsplit('/');
        let last = parts.next().unwrap_or_default();
        let (name, tag) = last.split_once(':').unwrap_or((last, "latest"));
        let owner = parts.next().unwrap_or("library");
        // A private registry may mirror the image under another name.
        let is_original =
            (reference.contains("bitnami") || tag.contains("-debian-")) && names_server(name);
        let is_derived = has_bitnami_variables
            && is_listed(name, "*redis* *valkey*")
            && !is_listed(owner, OFFICIAL_OWNERS);
        ContainerImage {
            reference: reference.to_owned(),
            name: name.to_owned(),
            owner: owner.to_owned(),
            tag: tag.to_owned(),
            is_bitnami: is_original || is_derived,
            is_from_bitnami: is_original,
        }
    }

    /// Returns whether it has the name of an official image, whoever publishes it.
    pub(crate) fn resembles_official(&self) -> bool {
        is_listed(&self.name, SERVER_IMAGES) && !self.is_bitnami
    }

    /// Returns whether it adds no configuration to that of the container.
    pub(crate) fn is_plain(&self) -> bool {
        is_listed(&self.name, BASE_IMAGES)
            || self.resembles_official() && is_listed(&self.owner, OFFICIAL_OWNERS)
    }

    /// Returns whether its entry point loads modules, as that of Redis does since 8.0
    /// (docker-library-redis, `docker-entrypoint.sh`).
    pub(crate) fn has_modules(&self) -> bool {
        let major = self.tag.split(['.', '-']).next().unwrap_or_default();
        let is_old = major.parse::<u32>().is_ok_and(|major| major < 8);
        let is_redis_8 = self.name == "redis" && !is_old;
        self.resembles_official() && (is_redis_8 || is_listed(&self.name, "*-bundle *-stack*"))
    }

    /// Returns whether `CONFIG REWRITE` overwrites the file in place, which also works on a mount
    /// point. From Redis 6.0.9 on, `rewriteConfigOverwriteFile` (config.c) renames a new file instead.
    pub(crate) fn rewrites_config_in_place(&self) -> bool {
        let mut numbers = self
            .tag
            .split(['.', '-'])
            .map_while(|part| part.parse().ok());
        // A tag such as `6.0` stands for the last such release.
        let release = [(); 3].map(|()| numbers.next().unwrap_or(u32::MAX));

        let has_version = self.resembles_official() || self.is_bitnami;
        has_version && self.product() == "redis" && release < [6, 0, 9]
    }

    pub(crate) fn has_known_entry_point(&self) -> bool {
        self.is_plain() || self.is_from_bitnami
    }

    pub(crate) fn is_harmless(&self) -> bool {
        is_listed(&self.name, HARMLESS_IMAGES)
    }

    pub(crate) fn has_busybox(&self) -> bool {
        is_listed(&self.reference, "*alpine* *busybox*")
    }

    pub(crate) fn has_dash(&self) -> bool {
        self.is_plain() && !self.has_busybox()
    }

    pub(crate) fn product(&self) -> &'static str {
        if self.name.contains("redis") {
            "redis"
        } else {
            "valkey"
        }
    }

    /// Returns the product and the version, if the tag is that of the server.
    pub fn version(&self, notes: &mut ImportNotes) -> Option<String> {
        if !self.resembles_official() && !self.is_bitnami {
            return None;
        }
        let number = self
            .tag
            .trim_start_matches('v')
            .split('-')
            .next()
            .filter(|number| number.starts_with(|char: char| char.is_ascii_digit()));
        if number.is_none() {
            notes.assume("An image without a version number has the latest version (--from).");
        }
        Some(format!("{}:{}", self.product(), number.unwrap_or("latest")))
    }
}

/// Returns whether a name is like `redis-replica-1`, and unlike `redis-exporter`.
pub(crate) fn names_server(name: &str) -> bool {
    const PRODUCTS: &str = "redis valkey sentinel";
    const ROLES: &str = "leader follower replicas master primary slave replica node server \
        cluster ha cache db";
    let mut words = name
        .split(|char: char| !char.is_ascii_alphabetic())
        .filter(|word| !word.is_empty());
    words.clone().any(|word| is_listed(word, PRODUCTS))
        && words.all(|word| is_listed(word, PRODUCTS) || is_listed(word, ROLES))
}
