//! Commands that Sentinel sends. It ignores the replies to reconfiguration commands, and observes
//! their effects in INFO.

use super::Sentinel;
use super::instance::InstanceLinkState;
use super::interface::{ConnSlot, Context, Effect};
use super::monitor::SentinelRequestKind;
use crate::valkey::FailoverAbortPolicy;
use crate::valkey::{AddressBook, ClientType, Command, NodeId, PauseKind, Request};
use rebound_engine::Duration;

impl Sentinel {
    /// Sends a request on the command connection, or queues it until that is established.
    pub(super) fn send(
        &mut self,
        index: usize,
        kind: SentinelRequestKind,
        command: Command,
        ctx: &mut Context<'_>,
    ) {
        let instance = &mut self.instances[index];
        instance.pending_commands += 1;
        let request = Request {
            tag: kind.tag(),
            command,
        };
        match instance.commands {
            InstanceLinkState::Open(_) => {
                let slot = ConnSlot::commands(instance.id);
                ctx.effects.push(Effect::Send(slot, request));
            }
            InstanceLinkState::Connecting(_) | InstanceLinkState::Closed => {
                instance.queued.push(request)
            }
        }
    }

    /// Sends `commands` inside MULTI and EXEC. Returns `false` if the node is not connected.
    fn send_transaction(
        &mut self,
        index: usize,
        commands: impl IntoIterator<Item = Command>,
        ctx: &mut Context<'_>,
    ) -> bool {
        if self.instances[index].commands == InstanceLinkState::Closed {
            return false;
        }
        let all = std::iter::once(Command::Multi)
            .chain(commands)
            .chain([Command::Exec]);
        for command in all {
            self.send(index, SentinelRequestKind::Untracked, command, ctx);
        }
        true
    }

    /// `sentinelSendReplicaOf`: sends `REPLICAOF`, rewrites the node's configuration, and
    /// disconnects its clients, including other Sentinels, so that they look up the primary again.
    /// Returns `false` if the node is not connected.
    pub(super) fn send_replica_of(
        &mut self,
        index: usize,
        primary: Option<NodeId>,
        ctx: &mut Context<'_>,
    ) -> bool {
        // REPLICAOF is refused in a failover.
        let aborts = match self.config.release.abort_policy {
            FailoverAbortPolicy::Never => false,
            FailoverAbortPolicy::Always => true,
            FailoverAbortPolicy::InFailover => self.instances[index].failing_over,
        };
        let abort = aborts.then_some(Command::FailoverAbort);
        let commands = abort.into_iter().chain([
            Command::ReplicaOf(primary.map(AddressBook::of)),
            Command::ConfigRewrite,
            Command::ClientKill(ClientType::Normal),
            Command::ClientKill(ClientType::PubSub),
        ]);
        self.send_transaction(index, commands, ctx)
    }

    /// `sentinelFailoverTo` (9.0.5): sends `FAILOVER` under a write pause that outlasts it, so that
    /// clients that expect to be disconnected never write to a replica.
    pub(super) fn send_failover(
        &mut self,
        index: usize,
        to: NodeId,
        timeout: Duration,
        ctx: &mut Context<'_>,
    ) -> bool {
        let ms = u32::try_from(timeout.as_nanos() / 1_000_000).unwrap_or(u32::MAX);
        let commands = [
            Command::ClientPause(PauseKind::Write, ms),
            Command::Failover {
                to: Some(AddressBook::of(to)),
                force: false,
                timeout_ms: Some(ms),
            },
        ];
        self.send_transaction(index, commands, ctx)
    }

    /// `sentinelKillClients` (9.0.5), sent to both nodes after a coordinated failover. Postponed
    /// clients are disconnected before the pause is lifted.
    pub(super) fn send_kill_clients(&mut self, index: usize, ctx: &mut Context<'_>) -> bool {
        let commands = [
            Command::ConfigRewrite,
            Command::ClientKill(ClientType::Normal),
            Command::ClientKill(ClientType::PubSub),
            Command::ClientUnpause,
        ];
        self.send_transaction(index, commands, ctx)
    }
}
