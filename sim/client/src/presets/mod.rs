//! Policies by name: what real client libraries do, read from their sources, and a few that no
//! library has (yet). A number that the sources do not give is the neutral one.

mod cluster_libraries;
mod clusters;
mod neutral;
mod parameters;
mod plain;
mod redirecting;
mod sentinels;

pub use self::parameters::{Origin, Parameter};
use super::policy::Policy;

/// A named policy.
#[derive(Debug)]
pub struct Preset {
    /// Its name in scenarios.
    pub name: &'static str,
    /// Other names.
    pub aliases: &'static [&'static str],
    /// Its family: `P1` (swap and dial) to `P9` (bounce guard), `C0` to `C15` for clusters, `S0` to
    /// `S7` for those that ask Sentinels.
    pub id: &'static str,
    /// What it stands for.
    pub represents: &'static str,
    /// Where it was read: repository, commit or release, files.
    pub source: &'static str,
    /// The library's release; none if there is no such library.
    pub release: Option<&'static str>,
    /// Which parameters were read where, as `PLACE: PARAMETER…`. A place is a file and its lines in
    /// the library's source, or a document. A parameter is a field of the policy; one of its
    /// parts about clusters and Sentinels is called like `cluster.every`.
    read: &'static [&'static str],
    build: fn() -> Policy,
}

impl Preset {
    /// The policy.
    pub fn policy(&self) -> Policy {
        (self.build)()
    }
}

/// The preset of this name or alias.
pub fn preset(name: &str) -> Option<&'static Preset> {
    PRESETS
        .iter()
        .find(|preset| preset.name == name || preset.aliases.contains(&name))
}

/// The policy of this name or alias.
pub fn policy(name: &str) -> Option<Policy> {
    preset(name).map(Preset::policy)
}

/// Every preset.
pub static PRESETS: &[Preset] = &[
    neutral::WARM,
    neutral::CAP_1,
    neutral::CAP_3,
    neutral::CAP_5,
    neutral::CAP_16,
    neutral::NO_CAPA,
    neutral::NO_CAPA_REDISCOVER,
    neutral::REDISCOVER,
    neutral::BOUNCE_GUARD,
    redirecting::VALKEY_GO,
    redirecting::VALKEY_JAVA,
    redirecting::VALKEY_JAVA_60,
    redirecting::VALKEY_JAVA_PLAIN,
    redirecting::VALKEY_SWIFT,
    redirecting::VALKEY_SWIFT_REFRESH,
    redirecting::REDISSON,
    redirecting::REDISSON_SINGLE,
    redirecting::VALKEY_PY,
    redirecting::VALKEY_PY_RETRY,
    plain::GO_REDIS,
    plain::IOREDIS,
    plain::JEDIS,
    plain::LETTUCE,
    plain::NODE_REDIS,
    plain::VALKEY_GLIDE,
    plain::REDIS_PY,
    plain::REDIS_RS,
    plain::FRED,
    plain::HIREDIS,
    plain::VALKEY_GO_FAILOVER,
    sentinels::SENTINEL_AWARE,
    sentinels::REDIS_PY,
    sentinels::IOREDIS,
    sentinels::IOVALKEY,
    sentinels::NODE_REDIS,
    sentinels::GO_REDIS,
    sentinels::JEDIS,
    sentinels::LETTUCE,
    sentinels::REDISSON,
    sentinels::STACKEXCHANGE,
    sentinels::VALKEY_GO,
    sentinels::REDIS_RS,
    sentinels::FRED,
    clusters::WARM_CLUSTER,
    clusters::VALKEY_GO_CLUSTER,
    clusters::JEDIS_CLUSTER,
    clusters::LETTUCE_CLUSTER,
    clusters::LETTUCE_6_CLUSTER,
    clusters::GO_REDIS_CLUSTER,
    clusters::REDIS_PY_CLUSTER,
    clusters::VALKEY_PY_CLUSTER,
    clusters::IOREDIS_CLUSTER,
    clusters::GLIDE_CLUSTER,
    clusters::VALKEY_CLI_CLUSTER,
    cluster_libraries::REDIS_RS_CLUSTER,
    cluster_libraries::REDIS_RS_ASYNC_CLUSTER,
    cluster_libraries::NODE_REDIS_CLUSTER,
    cluster_libraries::REDISSON_CLUSTER,
    cluster_libraries::STACKEXCHANGE_REDIS_CLUSTER,
    cluster_libraries::FRED_CLUSTER,
    cluster_libraries::LIBVALKEY_CLUSTER,
    cluster_libraries::VALKEY_SWIFT_CLUSTER,
];
