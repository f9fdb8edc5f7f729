//! The steps with which an operator moves a primary's role on purpose.

use rebound_sim::scenario::Plan;

use super::checks::DeploymentCheck;
use super::failover::{self, RoleMove};
use super::runbook::RunbookTarget::OldPrimary;
use super::runbook::{Runbook, RunbookAction, await_replication};
use super::site::ChangeSite;

/// The pause must last until the old primary is stopped, disconnected or a replica.
pub(crate) const PAUSE: &str = "CLIENT PAUSE 25000 WRITE";
pub(crate) const DISCONNECT: &str = "CLIENT KILL TYPE normal";
pub(crate) const REWRITE: &str = "CONFIG REWRITE";
pub(crate) const DEMOTE: &str = "REPLICAOF <new-primary-ip> <new-primary-port>";

/// The commands that follow `REPLICAOF` on a paused primary.
pub(crate) const AFTER_DEMOTION: [&str; 3] = [DISCONNECT, "CLIENT UNPAUSE", REWRITE];

/// The option that limits the pause of `FAILOVER`. It also holds back the replication PINGs that can
/// keep the replica from catching up (`replicationCron`, 9.1, replication.c).
pub(crate) const FAILOVER_TIMEOUT: &str = "TIMEOUT 5000";

/// The time that clients get to learn of a new primary. Lettuce waits for five seconds.
pub(crate) const REDISCOVERY_SECONDS: u64 = 7;

/// The ACL rules that a Sentinel needs on the nodes, beyond those of a classic failover.
pub const COORDINATION_PERMISSIONS: &str = "+failover +client|pause +client|unpause";

/// The steps that move a primary's role.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum HandOverProcedure {
    Coordinated,
    PauseAndDemote,
    CoordinatedBeforeStop,
    PausedBeforeStop,
    ClusterBeforeStop,
}

impl HandOverProcedure {
    /// Adds the checks, the move, and the restart that it is for.
    pub(crate) fn add_all_steps(self, plan: &Plan, site: &ChangeSite, runbook: &mut Runbook) {
        let check = DeploymentCheck::of(plan);
        let role_move = self.role_move();
        failover::prepare(check, runbook);
        role_move.add_steps(plan.sentinel_service(), runbook);

        if matches!(
            self,
            Self::CoordinatedBeforeStop | Self::PausedBeforeStop | Self::ClusterBeforeStop
        ) {
            let how = "as usual".to_owned();
            let restart = RunbookAction::Restart { how };
            runbook.add(OldPrimary, [restart, await_replication()]);
            if site.has_sidecar_sentinels == Some(true) {
                check.add_links(runbook);
                check.add_reset(runbook);
            }
        }
        if role_move != RoleMove::Cluster {
            failover::keep_role(runbook);
        }
    }

    fn role_move(self) -> RoleMove {
        match self {
            Self::Coordinated | Self::CoordinatedBeforeStop => RoleMove::Coordinated,
            Self::PausedBeforeStop => RoleMove::Paused,
            Self::PauseAndDemote => RoleMove::PausedAndDemoted,
            Self::ClusterBeforeStop => RoleMove::Cluster,
        }
    }
}
