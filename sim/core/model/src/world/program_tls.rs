//! The timing of the TLS that programs speak. The external clients do the cryptography, and servers
//! see only plain text.
//!
//! A kernel accepts a connection by itself, but only the server's process can answer a handshake
//! (`tlsHandleEvent`, 8.0.1, tls.c). The answer therefore waits while the process is stopped or busy.
//! Like half-closes, handshakes are polled between events.

use rebound_client::ConnSlot;
use rebound_engine::Time;
use rebound_net::ConnId;
use rebound_net::ConnectionSide::{Acceptor, Initiator};
use rebound_server::sentinel::InstanceId;

use super::process::HostOwner;
use super::process_faults::AnyProcessId;
use super::{ActiveRun, Scheduler};

impl ActiveRun<'_> {
    /// Returns a connection whose server can answer the handshake, and the end of its latest turn.
    pub(super) fn due_handshake(&mut self) -> Option<(ConnId, Time)> {
        let net = &self.state.net;
        let waiting = &mut self.external.as_mut()?.handshaking;
        waiting.retain(|conn| net.can_send(*conn, Initiator));

        let arrived: Vec<_> = waiting
            .iter()
            .copied()
            .filter(|conn| net.can_send(*conn, Acceptor) && net.undelivered(*conn, Initiator) == 0)
            .collect();
        arrived.into_iter().find_map(|conn| {
            let idle_at = if let HostOwner::Real(process) = self.acceptor_of(conn) {
                self.real_idle_at(process.0)
            } else {
                self.modelled_acceptor_idle_at(conn)
            };
            Some((conn, idle_at?))
        })
    }

    /// Sends the server's next part of a handshake, once the turn that ends at `idle_at` is over.
    pub(super) fn answer_handshake(&mut self, conn: ConnId, idle_at: Time, sched: &mut Scheduler) {
        let Some(clients) = &mut self.external else {
            return;
        };
        clients.handshaking.retain(|other| *other != conn);

        let slot = ConnSlot(self.state.net.cookie(conn, Initiator));
        if let Some(message) = clients.external.answer_handshake(slot) {
            self.transmit(idle_at.max(sched.now()), (conn, Acceptor), message, sched);
        }
    }

    /// Tells the external clients if the server whose FIN has arrived is still running. It has then
    /// sent `close_notify` first (`connTLSClose`, 8.0.1, tls.c), which a process that ends does not.
    #[cold]
    pub(super) fn report_orderly_close(&mut self, conn: ConnId, slot: ConnSlot) {
        let server = match self.acceptor_of(conn) {
            HostOwner::Server(server) => InstanceId::Node(server.0),
            HostOwner::Sentinel(sentinel) => InstanceId::Sentinel(sentinel.0),
            HostOwner::Real(process) => process.0,
            HostOwner::Bus(_) | HostOwner::Client(_) => return,
        };
        if self.life(AnyProcessId::Server(server)).alive
            && let Some(clients) = &mut self.external
        {
            clients.external.announce_orderly_close(slot);
        }
    }
}
