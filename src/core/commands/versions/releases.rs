//! The newest releases, which reports advise and comparisons include.

use rebound_sim::scenario::version_named;
use rebound_sim::valkey::Behaviour;

/// Returns the newest release of Valkey whose model was compared with a server.
pub fn latest_release() -> &'static Behaviour {
    version_named("latest").expect("the newest release is modelled")
}

/// Returns the newest modelled release of the same product, unless `version` is as new.
pub fn newer_release(version: &Behaviour) -> Option<&'static Behaviour> {
    let newest = if version.base.is_redis_after_fork() {
        Behaviour::named(version.base.lineage().last()?.name())?
    } else {
        latest_release()
    };
    (newest.base > version.base).then_some(newest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newer_release_is_of_the_same_product_and_has_been_compared() {
        for (kept, expected) in [
            ("8.0.0-rc1", Some("9.1")),
            ("pause-first", Some("9.1")),
            ("7.0", Some("9.1")),
            ("redis-7.4", Some("redis-8.8")),
            ("9.1", None),
            ("9.2", None),
        ] {
            let newer = newer_release(version_named(kept).expect("a behaviour"));
            assert_eq!(newer.map(|release| release.name), expected, "{kept}");
        }
    }
}
