//! The fixes of later releases that the diagnosis of a finding can point to.

use rebound_sim::valkey::{
    BaseVersion, Behaviour, RedirectDuringFailover, RedirectInMulti, RoleBroadcastTiming,
    RoleChangeUnblockRule,
};

/// A change of the server that ends one cause of harm.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReleaseFix {
    HoldsCommands,
    AbortsTransactions,
    RedirectsBlockedClients,
    BroadcastsRoles,
    MigratesAtomically,
}

impl ReleaseFix {
    fn is_in(self, behaviour: &Behaviour) -> bool {
        match self {
            Self::HoldsCommands => behaviour.while_in_progress == RedirectDuringFailover::Postpone,
            Self::AbortsTransactions => behaviour.redirect_in_multi == RedirectInMulti::Spoil,
            Self::RedirectsBlockedClients => {
                behaviour.blocked_clients == RoleChangeUnblockRule::RedirectAtCompletion
            }
            Self::BroadcastsRoles => behaviour.cluster.news != RoleBroadcastTiming::WithNextPing,
            Self::MigratesAtomically => behaviour.cluster.atomic_slot_migration,
        }
    }

    /// Returns the nearest release after `current` that has it, unless `current` has it already.
    pub fn release_after(self, current: BaseVersion) -> Option<&'static Behaviour> {
        if self.is_in(&current.behaviour()) {
            return None;
        }
        later_releases(current).find(|release| self.is_in(release))
    }

    /// Returns the predicate of a sentence whose subject is the release.
    pub fn clause(self) -> &'static str {
        match self {
            Self::HoldsCommands => "holds commands during the hand-over (Valkey PR 871)",
            Self::AbortsTransactions => "aborts a transaction that it redirects (Valkey PR 895)",
            Self::RedirectsBlockedClients => {
                "redirects blocked clients after a failover (Valkey PR 2329)"
            }
            Self::BroadcastsRoles => "announces a change of role at once",
            Self::MigratesAtomically => "can migrate a slot atomically (Valkey PR 1949)",
        }
    }
}

/// Returns the modelled releases after `current`, the nearest first. Nobody should upgrade to a
/// release candidate, and 9.2 is modelled only from unreleased source.
pub(crate) fn later_releases(current: BaseVersion) -> impl Iterator<Item = &'static Behaviour> {
    current
        .lineage()
        .filter(move |version| *version > current)
        .filter(|version| !matches!(version, BaseVersion::V8_0_0Rc1 | BaseVersion::V9_2))
        .filter_map(|version| Behaviour::named(version.name()))
}

/// Returns the sentence that advises an upgrade from `current`.
pub(crate) fn describe_upgrade(
    current: BaseVersion,
    release: &Behaviour,
    fix: Option<ReleaseFix>,
) -> String {
    let leaves_redis = current < BaseVersion::V8_0_0Rc1 && release.base >= BaseVersion::V8_0_0Rc1;
    let product = if leaves_redis { "Valkey " } else { "" };

    match fix {
        Some(fix) => format!(
            "Upgrade to {product}{}, which {}.",
            release.name,
            fix.clause()
        ),
        None => format!("Upgrade to {product}{}.", release.name),
    }
}

#[cfg(test)]
mod tests {
    use super::BaseVersion::*;
    use super::ReleaseFix::*;

    #[test]
    fn the_nearest_release_with_a_fix_is_advised_only_if_the_current_one_lacks_it() {
        for (fix, current, expected) in [
            (HoldsCommands, V8_0_0Rc1, Some("8.0.1")),
            (HoldsCommands, V8_0_1, None),
            (RedirectsBlockedClients, V8_0_1, Some("9.0")),
            (BroadcastsRoles, V7_2_7, Some("8.1.1")),
            (MigratesAtomically, Redis7_4, None),
        ] {
            let found = fix.release_after(current).map(|release| release.name);
            assert_eq!(found, expected, "{fix:?} after {current:?}");
        }
    }
}
