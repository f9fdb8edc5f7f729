//! The catalogue of libraries with their recipes, which `sim/jobs/recipes/recipes` holds.
//!
//! A preset's name followed by `-recipe` names its counterpart here. Older releases and other
//! constructors are aliases, because a recipe is tested only with the current release.

use super::Citation::OthersAt;
use super::older;
use super::{
    ClientLibraryPreset, clusters, go_redis, plain, recipe_policies, sentinels, standalone,
};

/// Defines a library's presets for the three modes. Each is a preset of its defaults, changed by `$apply`.
macro_rules! recipe {
    ($library:literal $version:literal, $file:literal, $apply:path;
     $($name:ident $mode:literal: $base:path, $aliases:expr;)*) => {
        $(pub(super) const $name: ClientLibraryPreset = ClientLibraryPreset {
            name: concat!($library, $mode, "-recipe"),
            aliases: &$aliases,
            id: $base.id,
            represents: concat!($library, $mode, " with the settings of its recipe"),
            source: concat!("sim/jobs/recipes/recipes/", $file),
            release: Some(concat!($library, " ", $version)),
            read: &[OthersAt(concat!($file, ", or else as in ", $library, $mode))],
            build: || $apply($base.policy()),
        };)*
    };
}

recipe! {
    "redis-py" "8.2.1", "redis_py.py", recipe_policies::python;
    REDIS_PY "": standalone::REDIS_PY,
        ["redis-py-5-recipe", "redis-py-7-recipe", "redis-py-from-url-recipe"];
    REDIS_PY_SENTINEL "-sentinel": sentinels::REDIS_PY, ["redis-py-5-sentinel-recipe"];
    REDIS_PY_CLUSTER "-cluster": clusters::REDIS_PY_CLUSTER, ["redis-py-5-cluster-recipe"];
}

recipe! {
    "valkey-py" "6.2.0", "valkey_py.py", recipe_policies::python;
    VALKEY_PY "": plain::VALKEY_PY, ["valkey-py-redirect-recipe", "valkey-py-from-url-recipe"];
    VALKEY_PY_SENTINEL "-sentinel": sentinels::VALKEY_PY, [];
    VALKEY_PY_CLUSTER "-cluster": clusters::VALKEY_PY_CLUSTER, [];
}

recipe! {
    "ioredis" "6.2.0", "ioredis.mjs", recipe_policies::ioredis;
    IOREDIS "": standalone::IOREDIS, ["ioredis-5-recipe"];
    IOREDIS_SENTINEL "-sentinel": sentinels::IOREDIS, ["ioredis-5-sentinel-recipe"];
    IOREDIS_CLUSTER "-cluster": clusters::IOREDIS_CLUSTER, ["ioredis-5-cluster-recipe"];
}

recipe! {
    "iovalkey" "0.4.0", "iovalkey.mjs", recipe_policies::iovalkey;
    IOVALKEY "": standalone::IOVALKEY, [];
    IOVALKEY_SENTINEL "-sentinel": sentinels::IOVALKEY, [];
    IOVALKEY_CLUSTER "-cluster": clusters::IOVALKEY_CLUSTER, [];
}

recipe! {
    "node-redis" "6.4.0", "node-redis.mjs", recipe_policies::node_redis;
    NODE_REDIS "": standalone::NODE_REDIS, [];
    NODE_REDIS_SENTINEL "-sentinel": sentinels::NODE_REDIS, [];
    NODE_REDIS_CLUSTER "-cluster": clusters::NODE_REDIS_CLUSTER, [];
}

// The recipe sets a `Dialer`, with which 9.24.1 dials and refreshes as 9.22 does (`NewClient`).
recipe! {
    "go-redis" "9.24.1", "go_redis.go", recipe_policies::go_redis;
    GO_REDIS "": go_redis::STANDALONE_9_22, ["go-redis-9.17-recipe", "go-redis-9.22-recipe"];
    GO_REDIS_SENTINEL "-sentinel": go_redis::SENTINEL,
        ["go-redis-9.17-sentinel-recipe", "go-redis-9.22-sentinel-recipe"];
    GO_REDIS_CLUSTER "-cluster": go_redis::CLUSTER_9_22,
        ["go-redis-9.17-cluster-recipe", "go-redis-9.22-cluster-recipe"];
}

recipe! {
    "valkey-go" "1.0.80", "valkey_go.go", recipe_policies::valkey_go;
    VALKEY_GO "": plain::VALKEY_GO, ["valkey-go-redirect-recipe"];
    VALKEY_GO_SENTINEL "-sentinel": sentinels::VALKEY_GO, [];
    VALKEY_GO_CLUSTER "-cluster": older::VALKEY_GO_1_0_80_CLUSTER, ["valkey-go-1.0.80-cluster-recipe"];
}

recipe! {
    "lettuce" "7.9.0", "LettuceRecipe.java", recipe_policies::lettuce;
    LETTUCE "": standalone::LETTUCE, ["lettuce-6-recipe"];
    LETTUCE_SENTINEL "-sentinel": sentinels::LETTUCE,
        ["lettuce-6-sentinel-recipe", "lettuce-master-replica-sentinel-recipe"];
    LETTUCE_CLUSTER "-cluster": clusters::LETTUCE_CLUSTER,
        ["lettuce-6-cluster-recipe", "lettuce-7.0-cluster-recipe"];
}

recipe! {
    "jedis" "8.0.2", "JedisRecipe.java", recipe_policies::jedis;
    JEDIS "": standalone::JEDIS, [];
    JEDIS_SENTINEL "-sentinel": sentinels::JEDIS, [];
    JEDIS_CLUSTER "-cluster": clusters::JEDIS_CLUSTER, [];
}

recipe! {
    "redisson" "4.8.0", "RedissonRecipe.java", recipe_policies::redisson;
    REDISSON "": plain::REDISSON, [];
    REDISSON_SENTINEL "-sentinel": sentinels::REDISSON, [];
    REDISSON_CLUSTER "-cluster": clusters::REDISSON_CLUSTER, [];
}
