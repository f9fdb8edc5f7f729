//! Shards without slots.

use rebound_server::valkey::InitialClusterLayout;

use super::*;

/// Two primaries with slots, `A` and `B`, a primary `C` without, and its replica `D`.
fn with_empty_shard(version: &str) -> Harness {
    let half = HASH_SLOTS / 2;
    let slots = [(0, half - 1), (half, HASH_SLOTS - 1)];
    let slots = slots.map(|(first, last)| vec![(HashSlot(first), HashSlot(last))]);
    let spec = InitialClusterLayout {
        slots: slots.into_iter().chain([Vec::new(), Vec::new()]).collect(),
        replica_of: vec![None, None, None, Some(C)],
        alone: vec![false; 4],
        loaded: false,
        keys_per_tag: 1,
        slots_move: false,
    };
    Harness::cluster_of(version, spec, |config| {
        config.cluster_node_timeout = TIMEOUT
    })
}

#[test]
fn a_shard_without_slots_fails_over_only_from_8_0_on() {
    for (version, fails_over) in [
        ("7.0", false),
        ("7.2.7", false),
        ("redis-7.4", false),
        ("8.0.1", true),
    ] {
        let mut harness = with_empty_shard(version);
        harness.kill(C);
        harness.advance(TIMEOUT.times(3));
        assert!(marks_fail(&harness, D, C), "{version}");
        assert_eq!(harness.is_primary(D), fails_over, "{version}");
    }
}

#[test]
fn in_redis_a_primary_without_slots_reports_failures() {
    for (version, fails) in [
        ("7.0", true),
        ("redis-7.4", true),
        ("7.2.7", false),
        ("8.0.1", false),
    ] {
        let mut harness = with_empty_shard(version);
        harness.kill(A);
        harness.advance(TIMEOUT.times(3));
        assert_eq!(marks_fail(&harness, B, A), fails, "{version}");
    }
}
