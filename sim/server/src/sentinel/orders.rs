//! Commands that Sentinel sends. It ignores the replies to reconfiguration commands, and observes
//! their effects in INFO.

use super::Sentinel;
use super::instance::Link;
use super::interface::{ConnSlot, Context, Effect};
use super::monitor::Mark;
use super::release::Abort;
use crate::valkey::{AddressBook, ClientType, Command, NodeId, PauseKind, Request};
use rebound_engine::Duration;

impl Sentinel {
    /// Sends a request on the command connection, or queues it until that is established.
    pub(super) fn send(
        &mut self,
        place: usize,
        mark: Mark,
        command: Command,
        ctx: &mut Context<'_>,
    ) {
        let instance = &mut self.instances[place];
        instance.pending += 1;
        let request = Request {
            tag: mark.tag(),
            command,
        };
        match instance.commands {
            Link::Open(_) => {
                let slot = ConnSlot::commands(instance.who);
                ctx.effects.push(Effect::Send(slot, request));
            }
            Link::Dialling(_) | Link::Closed => instance.queued.push(request),
        }
    }

    /// Sends `commands` inside MULTI and EXEC. Returns `false` if the node is not connected.
    fn transaction(
        &mut self,
        place: usize,
        commands: impl IntoIterator<Item = Command>,
        ctx: &mut Context<'_>,
    ) -> bool {
        if self.instances[place].commands == Link::Closed {
            return false;
        }
        let all = std::iter::once(Command::Multi)
            .chain(commands)
            .chain([Command::Exec]);
        for command in all {
            self.send(place, Mark::Order, command, ctx);
        }
        true
    }

    /// `sentinelSendReplicaOf`: sends `REPLICAOF`, rewrites the node's configuration, and
    /// disconnects its clients, including other Sentinels, so that they look up the primary again.
    /// Returns `false` if the node is not connected.
    pub(super) fn send_replica_of(
        &mut self,
        place: usize,
        primary: Option<NodeId>,
        ctx: &mut Context<'_>,
    ) -> bool {
        // REPLICAOF is refused in a failover.
        let aborts = match self.config.release.aborts() {
            Abort::Never => false,
            Abort::Always => true,
            Abort::InFailover => self.instances[place].failing_over,
        };
        let abort = aborts.then_some(Command::FailoverAbort);
        let commands = abort.into_iter().chain([
            Command::ReplicaOf(primary.map(AddressBook::of)),
            Command::ConfigRewrite,
            Command::ClientKill(ClientType::Normal),
            Command::ClientKill(ClientType::PubSub),
        ]);
        self.transaction(place, commands, ctx)
    }

    /// `sentinelFailoverTo` (9.0.5): sends `FAILOVER` under a write pause that outlasts it, so that
    /// clients that expect to be disconnected never write to a replica.
    pub(super) fn send_failover(
        &mut self,
        place: usize,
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
        self.transaction(place, commands, ctx)
    }

    /// `sentinelKillClients` (9.0.5), sent to both nodes after a coordinated failover. Postponed
    /// clients are disconnected before the pause is lifted.
    pub(super) fn send_kill_clients(&mut self, place: usize, ctx: &mut Context<'_>) -> bool {
        let commands = [
            Command::ConfigRewrite,
            Command::ClientKill(ClientType::Normal),
            Command::ClientKill(ClientType::PubSub),
            Command::ClientUnpause,
        ];
        self.transaction(place, commands, ctx)
    }
}
