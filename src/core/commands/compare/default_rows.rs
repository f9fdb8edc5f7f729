//! The versions that a comparison has without `--versions`.

use std::sync::Arc;

use rebound_sim::scenario::{Action, Plan, version_named};
use rebound_sim::valkey::{Base, Behaviour, Command, MembershipSubcommand, Remedy};

use crate::commands::versions::{latest_release, newer_release};

/// The release candidate with the redirect loop of Valkey issue 821, and the fixes proposed for it.
const ISSUE_821_ROWS: [&str; 5] = [
    "8.0.0-rc1",
    "state-check",
    "pause-first",
    "combined",
    "merged",
];

/// The parts of a scenario that decide which rules can matter to it.
struct ScenarioTraits {
    has_cluster: bool,
    has_sentinel: bool,
    /// Clients of standalone servers may announce `CLIENT CAPA redirect`.
    follows_redirects: bool,
    has_transactions: bool,
    runs_failover: bool,
    migrates_slots: bool,
    moves_replicas: bool,
}

impl ScenarioTraits {
    fn of(plan: &Plan) -> ScenarioTraits {
        let runs = |is_wanted: fn(&Command) -> bool| {
            plan.actions().any(|action| {
                matches!(action, Action::Operator(_, commands) if commands.iter().any(is_wanted))
            })
        };
        let has_cluster = plan.cluster.is_some();
        // A program can send anything.
        let has_programs = plan.programs().is_some();
        let has_capability = plan.groups.iter().any(|group| group.policy.capa);
        let has_multi = plan.groups.iter().any(|group| group.workload.mix.multi > 0);

        ScenarioTraits {
            has_cluster,
            has_sentinel: plan.sentinel.is_some(),
            follows_redirects: has_capability && !has_cluster,
            has_transactions: has_multi || has_programs,
            runs_failover: runs(|command| matches!(command, Command::Failover { .. })),
            migrates_slots: runs(|command| matches!(command, Command::ClusterMigrateSlots(..))),
            moves_replicas: runs(|command| {
                matches!(
                    command,
                    Command::ClusterPeer(MembershipSubcommand::Replicate, _)
                )
            }),
        }
    }

    /// Returns the unreleased remedies that could change the scenario's runs, a list for each row.
    fn proposals(&self) -> Vec<&'static [Remedy]> {
        let holds_clients = self.runs_failover && self.follows_redirects;
        let rows: [(bool, &'static [Remedy]); 10] = [
            (holds_clients, &[Remedy::TargetHolds]),
            // Alone, the first of these can leave two primaries.
            (
                self.runs_failover,
                &[Remedy::DemoteWhenConnected, Remedy::CheckedPromotion],
            ),
            (self.runs_failover, &[Remedy::IdempotentPromotion]),
            (self.follows_redirects, &[Remedy::EpochRedirect]),
            (self.follows_redirects, &[Remedy::BounceGuard]),
            (self.has_sentinel, &[Remedy::ExpireDownReports]),
            (
                self.has_cluster,
                &[
                    Remedy::AnswersByVoter,
                    Remedy::CurableRefusals,
                    Remedy::NoLateVotes,
                ],
            ),
            (self.migrates_slots, &[Remedy::SlotsToldAtOnce]),
            (self.migrates_slots, &[Remedy::FailoverAfterSlots]),
            (self.moves_replicas, &[Remedy::StandsWhenSynced]),
        ];
        rows.into_iter()
            .filter_map(|(applies, remedies)| applies.then_some(remedies))
            .collect()
    }

    /// Returns whether two behaviours agree in every rule that can matter to the scenario.
    fn has_same_rules(&self, one: &Behaviour, other: &Behaviour) -> bool {
        let mut renamed = Behaviour {
            name: other.name,
            aliases: other.aliases,
            summary: other.summary,
            source: other.source,
            base: other.base,
            remedies: other.remedies,
            ..*one
        };
        if !self.has_cluster {
            renamed.cluster = other.cluster;
        }
        if !self.has_sentinel {
            renamed.stale_down_reports = other.stale_down_reports;
        }
        if !self.has_transactions {
            renamed.redirect_in_multi = other.redirect_in_multi;
        }
        renamed == *other
    }
}

/// Returns the rows for `plans`: their own versions, then the remedies and releases that apply to
/// them. No two rows have the same rules.
pub fn for_scenarios(plans: &[Arc<Plan>]) -> Vec<&'static Behaviour> {
    let traits: Vec<ScenarioTraits> = plans.iter().map(|plan| ScenarioTraits::of(plan)).collect();
    let own = plans.iter().map(|plan| plan.version);
    let others = (plans.iter().zip(&traits))
        .flat_map(|(plan, traits)| alternatives(plan.version, traits))
        .filter(|row| (plans.iter()).all(|plan| plan.check_shutdown_options(row).is_ok()));

    let mut rows: Vec<&'static Behaviour> = Vec::new();
    for candidate in own.chain(others) {
        let is_repeated = rows
            .iter()
            .any(|row| (traits.iter()).all(|traits| traits.has_same_rules(row, candidate)));
        if !is_repeated {
            rows.push(candidate);
        }
    }
    rows
}

/// Returns the behaviours to compare with `own`, the version of a scenario.
fn alternatives(own: &'static Behaviour, traits: &ScenarioTraits) -> Vec<&'static Behaviour> {
    let mut rows = Vec::new();

    // The remedies for issue 821 change the hand-over of `FAILOVER`. Neither a cluster nor this
    // version's Sentinel sends that command.
    let is_managed = traits.has_cluster || traits.has_sentinel;
    if own.base == Base::V8_0_0Rc1 && (traits.runs_failover || !is_managed) {
        rows.extend(ISSUE_821_ROWS.into_iter().filter_map(Behaviour::named));
    }

    let latest = latest_release();
    rows.extend(newer_release(own));
    rows.push(latest);

    // An upgrade comes before a proposal, so only a version that cannot be upgraded gets those.
    if own.base >= latest.base {
        let proposals = traits.proposals().into_iter();
        rows.extend(proposals.filter_map(|remedies| with_remedies(own, remedies)));
    }
    rows
}

/// Returns `version` with `remedies`, if it can have all of them.
fn with_remedies(version: &Behaviour, remedies: &[Remedy]) -> Option<&'static Behaviour> {
    let mut name = version.name.to_owned();
    for remedy in remedies {
        name += &format!("+{}", remedy.name());
    }
    version_named(&name).ok()
}

/// Explains default `rows` that a reader could mistake.
pub fn note(rows: &[&Behaviour]) -> Option<&'static str> {
    let latest = latest_release();
    let is_proposal =
        |row: &&Behaviour| row.base >= latest.base && row.remedies.iter().next().is_some();

    if rows.len() == 1 {
        Some("No newer release or remedy applies. Name other versions with --versions.")
    } else if rows.iter().any(is_proposal) {
        Some("The remedies after a + are proposals, which no release has.")
    } else {
        None
    }
}
