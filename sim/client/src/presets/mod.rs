//! Presets: named settings that model real client libraries, read from their sources, and a few
//! hypothetical ones. A parameter that the sources do not give has the neutral client's value.

mod cluster_policies;
mod clusters;
mod go_redis;
mod neutral;
mod parameters;
mod redirecting;
mod sentinels;
mod standalone;

pub use self::parameters::{ParameterOrigin, PresetParameter};
use crate::policy::Policy;

/// A named policy.
#[derive(Debug)]
pub struct ClientLibraryPreset {
    /// The name that scenarios use.
    pub name: &'static str,
    /// Other names.
    pub aliases: &'static [&'static str],
    /// The family: `P1` (swap and dial) to `P9` (bounce guard), `C0` to `C15` for cluster clients,
    /// `S0` to `S7` for Sentinel clients.
    pub id: &'static str,
    /// A one-line description.
    pub represents: &'static str,
    /// The source of the parameters: repository, commit or release, and files.
    pub source: &'static str,
    /// The library's release, or `None` for a hypothetical client.
    pub release: Option<&'static str>,
    /// Citations, each as `PLACE: PARAMETER…`. A place is a file and lines in the library's source,
    /// or a document. A parameter is a field of the policy, with a dotted name if nested
    /// (`cluster.every`).
    read: &'static [&'static str],
    build: fn() -> Policy,
}

impl ClientLibraryPreset {
    /// Builds the policy.
    pub fn policy(&self) -> Policy {
        (self.build)()
    }
}

/// Returns the preset with this name or alias, in any case.
pub fn preset(name: &str) -> Option<&'static ClientLibraryPreset> {
    let name = &*name.to_ascii_lowercase();
    PRESETS
        .iter()
        .find(|preset| preset.name == name || preset.aliases.contains(&name))
}

/// Returns the policy of the preset with this name or alias.
pub fn policy(name: &str) -> Option<Policy> {
    preset(name).map(ClientLibraryPreset::policy)
}

/// Every preset.
pub static PRESETS: &[ClientLibraryPreset] = &[
    neutral::WARM,
    neutral::CAP_1,
    neutral::CAP_3,
    neutral::CAP_4,
    neutral::CAP_5,
    neutral::CAP_15,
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
    go_redis::STANDALONE,
    go_redis::STANDALONE_9_17,
    standalone::IOREDIS,
    standalone::IOVALKEY,
    standalone::JEDIS,
    standalone::LETTUCE,
    standalone::NODE_REDIS,
    standalone::VALKEY_GLIDE,
    standalone::REDIS_PY,
    standalone::REDIS_RS,
    standalone::FRED,
    standalone::HIREDIS,
    standalone::VALKEY_GO_FAILOVER,
    sentinels::SENTINEL_AWARE,
    sentinels::REDIS_PY,
    sentinels::VALKEY_PY,
    sentinels::IOREDIS,
    sentinels::IOVALKEY,
    sentinels::NODE_REDIS,
    go_redis::SENTINEL,
    go_redis::SENTINEL_9_17,
    sentinels::JEDIS,
    sentinels::LETTUCE,
    sentinels::REDISSON,
    sentinels::STACKEXCHANGE,
    sentinels::STACKEXCHANGE_3,
    sentinels::VALKEY_GO,
    sentinels::REDIS_RS,
    sentinels::FRED,
    clusters::WARM_CLUSTER,
    clusters::VALKEY_GO_CLUSTER,
    clusters::JEDIS_CLUSTER,
    clusters::LETTUCE_CLUSTER,
    clusters::LETTUCE_6_CLUSTER,
    go_redis::CLUSTER,
    go_redis::CLUSTER_9_17,
    clusters::REDIS_PY_CLUSTER,
    clusters::VALKEY_PY_CLUSTER,
    clusters::IOREDIS_CLUSTER,
    clusters::IOVALKEY_CLUSTER,
    clusters::GLIDE_CLUSTER,
    clusters::VALKEY_CLI_CLUSTER,
    clusters::REDIS_RS_CLUSTER,
    clusters::REDIS_RS_ASYNC_CLUSTER,
    clusters::NODE_REDIS_CLUSTER,
    clusters::REDISSON_CLUSTER,
    clusters::STACKEXCHANGE_REDIS_CLUSTER,
    clusters::FRED_CLUSTER,
    clusters::LIBVALKEY_CLUSTER,
    clusters::VALKEY_SWIFT_CLUSTER,
];
