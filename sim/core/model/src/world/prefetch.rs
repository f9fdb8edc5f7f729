//! CPU cache prefetching for the upcoming events of a large simulation. It cannot change a run.

use std::mem::offset_of;

use super::WorldState;
use super::clients::SimulatedClient;
use super::event::ScheduledEvent;
use super::server::ModelledServer;
use rebound_client::{Client, ClientId, PrefetchDepth};
use rebound_engine::RandomChooser;
use rebound_engine::prefetch::{self, Stage};
use rebound_net::{ConnId, ConnectionSide, NetEvent, Network};
use rebound_server::valkey::{ConnSlot, Effect, Message};

/// A command touches about a kilobyte, so this many clients fill a core's private cache.
pub(super) const MANY_CLIENTS: usize = 1_000;

/// The distance, in a server's effects, between two prefetch stages.
pub(super) const EFFECTS_AHEAD: usize = 8;

impl WorldState {
    #[inline]
    pub(super) fn prefetch(&self, event: ScheduledEvent, stage: Stage, chooser: &RandomChooser) {
        if let ScheduledEvent::ClientWake(client) = event {
            self.prefetch_command(&self.clients[client.0 as usize], stage, chooser);
        } else if let ScheduledEvent::Net(NetEvent::Arrives(conn, side)) = event {
            self.prefetch_arrival(conn, side, stage, chooser);
        }
    }

    /// Prefetches for a client's wake-up. It usually sends a command, and the reply may be
    /// scheduled too late to be prefetched itself.
    #[inline]
    fn prefetch_command(&self, simulated: &SimulatedClient, stage: Stage, chooser: &RandomChooser) {
        match stage {
            Stage::First => simulated.prefetch(),
            Stage::Second => {
                chooser.prefetch(simulated.streams.workload);
                prefetch::element(&simulated.slots, simulated.latest_slot.0 as usize);
                simulated.client.prefetch(PrefetchDepth::Own);
            }
            Stage::Third => {
                if let Some(conn) = simulated.latest_connection() {
                    self.net.prefetch(conn);
                }
                simulated.client.prefetch(PrefetchDepth::Tables);
            }
            Stage::Fourth => {
                if let Some(conn) = simulated.latest_connection() {
                    self.net
                        .prefetch_sending(conn, ConnectionSide::Initiator, chooser);
                    self.net
                        .prefetch_sending(conn, ConnectionSide::Acceptor, chooser);
                    self.prefetch_acceptor(conn);
                }
                simulated.client.prefetch(PrefetchDepth::Members);
            }
            Stage::Fifth => {}
        }
    }

    #[inline]
    fn prefetch_arrival(
        &self,
        conn: ConnId,
        side: ConnectionSide,
        stage: Stage,
        chooser: &RandomChooser,
    ) {
        let receiver = || {
            let servers = self.host_owners.len() as u32;
            let client = self.net.host(conn, side).0.checked_sub(servers)?;
            Some((ClientId(client), &self.clients[client as usize]))
        };
        match stage {
            Stage::First => self.net.prefetch(conn),
            Stage::Second => {
                self.net.prefetch_arrival(conn, side);
                if let Some((id, simulated)) = receiver() {
                    simulated.prefetch();
                    prefetch::element(&self.recorder.metrics.clients, id.0 as usize);
                }
            }
            Stage::Third => self.prefetch_redirect(receiver(), PrefetchDepth::Own, chooser),
            Stage::Fourth => self.prefetch_redirect(receiver(), PrefetchDepth::Tables, chooser),
            Stage::Fifth => self.prefetch_redirect(receiver(), PrefetchDepth::Members, chooser),
        }
    }

    /// Prefetches for a client that is off its fast path. Its reply is likely a redirect, after
    /// which it sends on another connection.
    #[inline]
    fn prefetch_redirect(
        &self,
        receiver: Option<(ClientId, &SimulatedClient)>,
        depth: PrefetchDepth,
        chooser: &RandomChooser,
    ) {
        let Some((id, simulated)) =
            receiver.filter(|(_, simulated)| simulated.client.needs_tables())
        else {
            return;
        };
        simulated.client.prefetch(depth);
        self.prefetch_chain(id, depth);
        let connections = simulated.slots.iter().take(2).flatten();
        match depth {
            PrefetchDepth::Own => prefetch::first(&simulated.slots, 2),
            PrefetchDepth::Tables => connections.for_each(|conn| self.net.prefetch(*conn)),
            PrefetchDepth::Members => connections.for_each(|conn| {
                self.net
                    .prefetch_sending(*conn, ConnectionSide::Initiator, chooser)
            }),
        }
    }

    /// Prefetches the redirect chain to which a client's next hop is appended.
    #[inline]
    fn prefetch_chain(&self, client: ClientId, depth: PrefetchDepth) {
        let chains = self.recorder.checks.chains_of(client);
        match depth {
            PrefetchDepth::Own => prefetch::whole(chains),
            PrefetchDepth::Tables => prefetch::first(chains.as_slices().0, 1),
            PrefetchDepth::Members => {
                if let Some(last) = chains.front().and_then(|chain| chain.hops.last()) {
                    prefetch::beginning(last, 2 * size_of_val(last));
                }
            }
        }
    }

    #[inline]
    fn prefetch_acceptor(&self, conn: ConnId) {
        let (_, host, cookie) = self.net.receiver(conn, ConnectionSide::Acceptor);
        if let Some(node) = self.modelled_servers.get(host.0 as usize) {
            node.server.prefetch(ConnSlot(cookie));
            prefetch::element(&node.slots, cookie as usize);
        }
    }
}

impl SimulatedClient {
    #[inline]
    fn prefetch(&self) {
        prefetch::beginning(
            self,
            offset_of!(SimulatedClient, client) + Client::FAST_PATH_BYTES,
        );
    }

    #[inline]
    fn latest_connection(&self) -> Option<ConnId> {
        *self.slots.get(self.latest_slot.0 as usize)?
    }
}

impl ModelledServer {
    /// Prefetches the connections of the replies among the remaining `effects` of a long turn.
    #[inline(never)]
    pub(super) fn prefetch_replies(
        &self,
        effects: &[Effect],
        net: &Network<Message>,
        chooser: &RandomChooser,
    ) {
        let connection = |stages: usize| {
            let Effect::Send(slot, _) = effects.get(stages * EFFECTS_AHEAD)? else {
                return None;
            };
            self.slots.get(slot.0 as usize)
        };
        net.prefetch_room();
        if let Some(place) = connection(3) {
            prefetch::whole(place);
        }
        if let Some(&Some(conn)) = connection(2) {
            net.prefetch(conn);
        }
        if let Some(&Some(conn)) = connection(1) {
            net.prefetch_sending(conn, ConnectionSide::Acceptor, chooser);
        }
    }
}
