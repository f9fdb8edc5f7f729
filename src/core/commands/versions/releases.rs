//! The newest releases, which reports advise and comparisons include.

use rebound_sim::valkey::Behaviour;

/// Returns the newest modelled release of the same product, unless `version` is as new.
pub fn newer_release(version: &Behaviour) -> Option<&'static Behaviour> {
    let newest = if version.base.is_redis_after_fork() {
        version.base.lineage().last()?.behaviour()
    } else {
        Behaviour::newest()
    };
    (newest.release > version.release).then_some(newest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newer_release_is_of_the_same_product() {
        for (kept, expected) in [
            ("8.0.0-rc1", Some("9.2.2")),
            ("pause-first", Some("9.2.2")),
            ("7.0", Some("9.2.2")),
            ("redis-7.4", Some("redis-8.8")),
            ("9.2.1", Some("9.2.2")),
            ("9.2", None),
        ] {
            let newer = newer_release(Behaviour::named(kept).expect("a behaviour"));
            assert_eq!(newer.map(|release| release.name), expected, "{kept}");
        }
    }
}
