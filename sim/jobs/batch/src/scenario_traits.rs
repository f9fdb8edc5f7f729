//! The parts of a scenario that decide which of Valkey's rules and remedies can matter to it.

use rebound_sim::scenario::{Action, Plan, SentinelAction};
use rebound_sim::sentinel::{FailoverMode, SentinelCommand};
use rebound_sim::valkey::{Behaviour, Command, Flags, MembershipSubcommand, Remedy};

/// The parts of a scenario that decide which rules can matter to it.
pub struct ScenarioTraits {
    pub has_cluster: bool,
    pub has_sentinel: bool,
    /// Clients of standalone servers may announce `CLIENT CAPA redirect`.
    follows_redirects: bool,
    has_transactions: bool,
    has_blocked_clients: bool,
    /// The operator or a coordinating Sentinel sends `FAILOVER`.
    pub runs_failover: bool,
    migrates_slots: bool,
    moves_replicas: bool,
}

impl ScenarioTraits {
    pub fn of(plan: &Plan) -> ScenarioTraits {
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
        let has_pops = plan.groups.iter().any(|group| group.workload.mix.blpop > 0);
        let blocks = |command: &Command| command.kind().flags().any(Flags::BLOCKING);

        let coordinated = SentinelCommand::Failover(FailoverMode::Coordinated);
        let is_coordinated = plan.actions().any(|action| {
            matches!(action, Action::Sentinel(_, SentinelAction::Commands(commands))
                if commands.contains(&coordinated))
        });

        ScenarioTraits {
            has_cluster,
            has_sentinel: plan.sentinel.is_some(),
            follows_redirects: has_capability && !has_cluster,
            has_transactions: has_multi || has_programs,
            has_blocked_clients: has_pops || has_programs || runs(blocks),
            runs_failover: is_coordinated
                || runs(|command| matches!(command, Command::Failover { .. })),
            migrates_slots: runs(|command| matches!(command, Command::ClusterMigrateSlots(..))),
            moves_replicas: runs(|command| {
                matches!(
                    command,
                    Command::ClusterPeer(MembershipSubcommand::Replicate, _)
                )
            }),
        }
    }

    /// Returns whether `remedy` could change the scenario's runs.
    pub fn can_use(&self, remedy: Remedy) -> bool {
        match remedy {
            Remedy::StateCheck | Remedy::PauseFirst | Remedy::Merged | Remedy::TargetHolds => {
                self.runs_failover && self.follows_redirects
            }
            Remedy::UnblockAtCompletion | Remedy::RedirectAtCompletion => {
                self.runs_failover && self.has_blocked_clients
            }
            Remedy::DemoteWhenConnected
            | Remedy::CheckedPromotion
            | Remedy::IdempotentPromotion => self.runs_failover,
            Remedy::EpochRedirect | Remedy::BounceGuard => self.follows_redirects,
            Remedy::SlotsToldAtOnce | Remedy::FailoverAfterSlots => self.migrates_slots,
            Remedy::StandsWhenSynced => self.moves_replicas,
        }
    }

    /// Returns whether two behaviours agree in every rule that can matter to the scenario.
    pub fn has_same_rules(&self, one: &Behaviour, other: &Behaviour) -> bool {
        let mut renamed = Behaviour {
            name: other.name,
            aliases: other.aliases,
            summary: other.summary,
            source: other.source,
            release: other.release,
            base: other.base,
            remedies: other.remedies,
            ..*one
        };
        if !self.has_cluster {
            renamed.cluster = other.cluster;
        }
        if !self.has_sentinel {
            renamed.sentinel = other.sentinel;
        }
        if !self.has_transactions {
            renamed.redirect_in_multi = other.redirect_in_multi;
        }
        renamed == *other
    }
}
