//! The remedies that change the server itself: the fixes of later releases, and proposed rules that no
//! release has.

use rebound_sim::results::Cause;
use rebound_sim::valkey::{
    Base, Command, HandOverRule, RedirectInMulti, Remedy as ProposedRule, RoleBroadcastTiming,
    RoleChangeUnblockRule,
};

use super::ROW;
use crate::remedy::Text::Fixed;
use crate::remedy::{Edit, Remedy, Situation};
use crate::symptom::Symptom::{self, Finding, RivalPrimaries};

/// An upgrade for which no cause calls. A search that finds nothing else tries each later release.
pub(crate) static LATER_RELEASE: Remedy = Remedy {
    name: "later-release",
    edit: Edit::Upgrade(|_| true),
    ..ROW
};

/// The words of a proposal. Its rules supply their summaries and their drawbacks.
const PROPOSAL: Remedy = Remedy {
    sentence: Fixed("An unreleased proposal, which no Valkey release has"),
    price: "It needs a patched server.",
    ..ROW
};

pub(super) const ROWS: &[Remedy] = &[
    Remedy {
        name: "no-stated-rule",
        causes: &[Finding(Cause::Forwarded), Symptom::Disruption],
        applies: |at| at.plan.stated_rule().is_some(),
        edit: Edit::NoRule,
        sentence: Fixed("Change or drop the stated rule: `rule=none` leaves it to the version."),
        price: "It gives up what the rule gains.",
        ..ROW
    },
    Remedy {
        name: "upgrade-to-hold-commands",
        // The old primary knows that its target is still a replica, so it should not redirect.
        causes: &[Finding(Cause::HandOver)],
        edit: Edit::Upgrade(|release| release.while_in_progress == HandOverRule::MERGED),
        sentence: Fixed("Since 8.0.0, Valkey holds commands during the hand-over (PR 871)."),
        ..ROW
    },
    Remedy {
        name: "upgrade-to-abort-transactions",
        causes: &[Symptom::RedirectInMulti],
        edit: Edit::Upgrade(|release| release.redirect_in_multi == RedirectInMulti::Spoil),
        sentence: Fixed("Since 8.0.0, Valkey aborts a transaction that it redirects (PR 895)."),
        ..ROW
    },
    Remedy {
        name: "upgrade-to-redirect-blocked-clients",
        causes: &[Finding(Cause::Error("UNBLOCKED"))],
        // A client without the redirect capability gets this error from every release.
        applies: |at| {
            at.plan
                .modelled_groups()
                .iter()
                .any(|group| group.policy.capa)
        },
        edit: Edit::Upgrade(|release| {
            release.blocked_clients == RoleChangeUnblockRule::RedirectAtCompletion
        }),
        sentence: Fixed(
            "Since 9.0.0, Valkey redirects blocked clients after a failover (PR 2329).",
        ),
        ..ROW
    },
    Remedy {
        name: "upgrade-to-broadcast-roles",
        causes: &[Finding(Cause::OwnersDisagree), Finding(Cause::LateNews)],
        edit: Edit::Upgrade(|release| release.cluster.news != RoleBroadcastTiming::WithNextPing),
        sentence: Fixed("Since 8.1, Valkey announces a change of role at once (PR 1295)."),
        ..ROW
    },
    Remedy {
        name: "upgrade-to-replicate-setslot",
        causes: &[Finding(Cause::SlotMigration)],
        edit: Edit::Upgrade(|release| {
            release.base >= Base::V8_0_0Rc1 && !release.base.is_redis_after_fork()
        }),
        sentence: Fixed(
            "Since 8.0.0, a slot migration survives the failover of either shard (PR 445).",
        ),
        ..ROW
    },
    Remedy {
        name: "upgrade-to-migrate-atomically",
        causes: &[Finding(Cause::SlotMigration)],
        edit: Edit::Upgrade(|release| release.cluster.atomic_slot_migration),
        sentence: Fixed("Since 9.0.0, Valkey can migrate a slot atomically (PR 1949)."),
        ..ROW
    },
    Remedy {
        name: "upgrade-to-expire-down-reports",
        causes: &[Finding(Cause::StaleReports)],
        edit: Edit::Upgrade(|release| !release.sentinel.keeps_stale_down_reports),
        sentence: Fixed("Since 9.1.4, Sentinel forgets old reports of an outage (PR 4913)."),
        ..ROW
    },
    Remedy {
        name: "upgrade-to-discard-late-votes",
        causes: &[Finding(Cause::OldVotes), Finding(Cause::BothWon)],
        edit: Edit::Upgrade(|release| !release.cluster.late_votes),
        sentence: Fixed("Since 9.2.0, the votes of an earlier election do not count (PR 4655)."),
        ..ROW
    },
    Remedy {
        name: "upgrade-to-spare-recovered-primaries",
        causes: &[Finding(Cause::TwoHistories), Finding(Cause::Promotion)],
        applies: |at| at.plan.cluster.is_some(),
        edit: Edit::Upgrade(|release| !release.cluster.forces_retried_votes),
        sentence: Fixed(
            "Since 9.1.5 and 9.2.2, a retried election cannot replace a primary that the voters \
             can reach (PR 5446).",
        ),
        ..ROW
    },
    Remedy {
        name: "idempotent-promotion",
        causes: &[RivalPrimaries],
        applies: runs_failover,
        edit: Edit::Proposal(&[ProposedRule::IdempotentPromotion]),
        ..PROPOSAL
    },
    Remedy {
        name: "checked-promotion",
        causes: &[
            RivalPrimaries,
            Finding(Cause::Promotion),
            Finding(Cause::Snapshot),
            Finding(Cause::Restart),
        ],
        applies: runs_failover,
        edit: Edit::Proposal(&[ProposedRule::CheckedPromotion]),
        ..PROPOSAL
    },
    Remedy {
        name: "demote-when-connected",
        causes: &[Finding(Cause::PrimaryDemoted)],
        applies: runs_failover,
        // Without the check, a request in flight can promote the target of a dead primary.
        edit: Edit::Proposal(&[
            ProposedRule::DemoteWhenConnected,
            ProposedRule::CheckedPromotion,
        ]),
        ..PROPOSAL
    },
    Remedy {
        name: "target-holds",
        causes: &[Finding(Cause::RoleChanges)],
        applies: runs_failover,
        edit: Edit::Proposal(&[ProposedRule::TargetHolds]),
        ..PROPOSAL
    },
    Remedy {
        name: "stands-when-synced",
        causes: &[Finding(Cause::Promotion), Finding(Cause::Snapshot)],
        applies: |at| at.plan.cluster.is_some(),
        edit: Edit::Proposal(&[ProposedRule::StandsWhenSynced]),
        ..PROPOSAL
    },
    Remedy {
        name: "slots-told-at-once",
        causes: &[Finding(Cause::BackToSource), Finding(Cause::ToAnotherShard)],
        edit: Edit::Proposal(&[ProposedRule::SlotsToldAtOnce]),
        ..PROPOSAL
    },
    Remedy {
        name: "failover-after-slots",
        causes: &[Finding(Cause::BackToSource), Finding(Cause::ToAnotherShard)],
        edit: Edit::Proposal(&[ProposedRule::FailoverAfterSlots]),
        ..PROPOSAL
    },
];

fn runs_failover(at: &Situation<'_>) -> bool {
    let mut commands = at.plan.operators_commands();
    commands.any(|command| matches!(command, Command::Failover { .. }))
}
