//! Presets: named settings that model real client libraries, read from their sources, and a few
//! hypothetical ones. A parameter that the sources do not give has the neutral client's value.

mod cluster_policies;
mod clusters;
mod compared;
mod go_redis;
mod neutral;
mod older;
mod parameters;
mod plain;
mod recipe_policies;
mod recipes;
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
    /// The places at which its parameters were read.
    pub(crate) read: &'static [Citation],
    build: fn() -> Policy,
}

/// The origin of some parameters of a preset.
#[derive(Copy, Clone, Debug)]
pub(crate) enum Citation {
    /// A place, which is a file and lines in the library's source or a document, and the parameters
    /// that were read there, separated by spaces. A nested one has a dotted name (`cluster.every`).
    At(&'static str, &'static str),
    /// The place that is shown for all remaining parameters, such as `as in valkey-go-redirect`.
    OthersAt(&'static str),
    /// The preset whose citations hold for all remaining parameters.
    SamePlacesAs(&'static str),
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

/// Returns the presets from which random scenarios draw. The list is fixed, so that a new preset does not
/// change the scenario that a seed generates.
pub fn presets_of_random_scenarios() -> &'static [ClientLibraryPreset] {
    &PRESETS[..71]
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
    redirecting::VALKEY_GO_REDIRECT,
    redirecting::VALKEY_JAVA_REDIRECT,
    redirecting::VALKEY_JAVA_60,
    redirecting::VALKEY_JAVA,
    redirecting::VALKEY_SWIFT,
    redirecting::VALKEY_SWIFT_REFRESH,
    redirecting::REDISSON,
    redirecting::REDISSON_SINGLE,
    redirecting::VALKEY_PY_REDIRECT,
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
    sentinels::LETTUCE_MASTER_REPLICA,
    sentinels::REDISSON,
    sentinels::STACKEXCHANGE_2,
    sentinels::STACKEXCHANGE,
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
    // Add new presets below: see `presets_of_random_scenarios`.
    sentinels::LETTUCE,
    standalone::STACKEXCHANGE,
    plain::REDISSON,
    plain::VALKEY_GO,
    plain::VALKEY_PY,
    plain::REDIS_PY_FROM_URL,
    older::REDIS_PY_5,
    older::REDIS_PY_7,
    older::REDIS_PY_5_SENTINEL,
    older::REDIS_PY_5_CLUSTER,
    older::LETTUCE_6,
    older::LETTUCE_6_SENTINEL,
    older::LETTUCE_7_0_CLUSTER,
    older::IOREDIS_5,
    older::IOREDIS_5_SENTINEL,
    older::IOREDIS_5_CLUSTER,
    recipes::REDIS_PY,
    recipes::REDIS_PY_SENTINEL,
    recipes::REDIS_PY_CLUSTER,
    recipes::VALKEY_PY,
    recipes::VALKEY_PY_SENTINEL,
    recipes::VALKEY_PY_CLUSTER,
    recipes::IOREDIS,
    recipes::IOREDIS_SENTINEL,
    recipes::IOREDIS_CLUSTER,
    recipes::IOVALKEY,
    recipes::IOVALKEY_SENTINEL,
    recipes::IOVALKEY_CLUSTER,
    recipes::NODE_REDIS,
    recipes::NODE_REDIS_SENTINEL,
    recipes::NODE_REDIS_CLUSTER,
    recipes::GO_REDIS,
    recipes::GO_REDIS_SENTINEL,
    recipes::GO_REDIS_CLUSTER,
    recipes::VALKEY_GO,
    recipes::VALKEY_GO_SENTINEL,
    recipes::VALKEY_GO_CLUSTER,
    recipes::LETTUCE,
    recipes::LETTUCE_SENTINEL,
    recipes::LETTUCE_CLUSTER,
    recipes::JEDIS,
    recipes::JEDIS_SENTINEL,
    recipes::JEDIS_CLUSTER,
    recipes::REDISSON,
    recipes::REDISSON_SENTINEL,
    recipes::REDISSON_CLUSTER,
    go_redis::STANDALONE_9_22,
    go_redis::CLUSTER_9_22,
    plain::VALKEY_PY_FROM_URL,
    older::VALKEY_GO_1_0_80_CLUSTER,
    sentinels::STACKEXCHANGE_3_1,
    sentinels::VALKEY_SWIFT,
];
