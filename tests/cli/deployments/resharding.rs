//! The advice of `drill` for a slot migration.

use crate::support::program::Lab;
use crate::support::resharding::{assert_has, unwrapped};

#[test]
fn drill_points_to_test_for_a_migration() {
    let text = unwrapped(
        &Lab::empty(),
        &["drill", "--mode", "cluster", "--drill", "scale-out"],
    );
    assert_has(&text, &["rebound test --failover scale-out"]);
}
