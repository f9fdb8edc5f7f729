//! The record of which presets have been compared with their running libraries.

use super::ClientLibraryPreset;

/// `.ci/gates/core presets` checks this list against the report.
const COMPARED: &[&str] = &[
    "fred",
    "fred-cluster",
    "fred-sentinel",
    "glide-cluster",
    "go-redis",
    "go-redis-9.17",
    "go-redis-9.17-cluster",
    "go-redis-9.17-sentinel",
    "go-redis-9.22",
    "go-redis-9.22-cluster",
    "go-redis-cluster",
    "go-redis-cluster-recipe",
    "go-redis-recipe",
    "go-redis-sentinel",
    "go-redis-sentinel-recipe",
    "hiredis",
    "ioredis",
    "ioredis-cluster",
    "ioredis-cluster-recipe",
    "ioredis-recipe",
    "ioredis-sentinel",
    "ioredis-sentinel-recipe",
    "iovalkey",
    "iovalkey-cluster",
    "iovalkey-cluster-recipe",
    "iovalkey-recipe",
    "iovalkey-sentinel",
    "iovalkey-sentinel-recipe",
    "jedis",
    "jedis-cluster",
    "jedis-cluster-recipe",
    "jedis-recipe",
    "jedis-sentinel",
    "jedis-sentinel-recipe",
    "lettuce",
    "lettuce-cluster",
    "lettuce-cluster-recipe",
    "lettuce-master-replica-sentinel",
    "lettuce-recipe",
    "lettuce-sentinel",
    "lettuce-sentinel-recipe",
    "node-redis",
    "node-redis-cluster",
    "node-redis-cluster-recipe",
    "node-redis-recipe",
    "node-redis-sentinel",
    "node-redis-sentinel-recipe",
    "redis-py",
    "redis-py-cluster",
    "redis-py-cluster-recipe",
    "redis-py-recipe",
    "redis-py-sentinel",
    "redis-py-sentinel-recipe",
    "redis-rs",
    "redis-rs-cluster",
    "redis-rs-sentinel",
    "redisson",
    "redisson-cluster",
    "redisson-cluster-recipe",
    "redisson-recipe",
    "redisson-sentinel",
    "redisson-sentinel-recipe",
    "valkey-glide",
    "valkey-go",
    "valkey-go-1.0.80-cluster",
    "valkey-go-cluster",
    "valkey-go-cluster-recipe",
    "valkey-go-recipe",
    "valkey-go-redirect",
    "valkey-go-sentinel",
    "valkey-go-sentinel-recipe",
    "valkey-py",
    "valkey-py-cluster",
    "valkey-py-cluster-recipe",
    "valkey-py-recipe",
    "valkey-py-redirect",
    "valkey-py-retry",
    "valkey-py-sentinel",
    "valkey-py-sentinel-recipe",
];

impl ClientLibraryPreset {
    /// Returns true if `reports/presets.md` compares the preset with its running library.
    pub fn is_compared(&self) -> bool {
        COMPARED.contains(&self.name)
    }

    /// Returns true if the preset models a real library, but only from its source.
    pub fn lacks_comparison(&self) -> bool {
        self.release.is_some() && !self.is_compared()
    }
}
