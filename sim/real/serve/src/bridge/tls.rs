//! Terminates the TLS of programs, so that servers and the observer see plain text.
//!
//! A program's bytes are decrypted when it writes them, and replies are encrypted when they arrive.
//! Records without plain text cross the network as opaque messages. The server's part of a handshake
//! stays in its session until the world has let the server answer, and has delivered that answer.

use std::collections::BTreeSet;

use rebound_sim::dns::{command_line_host_ip, program_ip, simulated_ip};
use rebound_sim::scenario::programs::sockets::{
    EndpointAction, HALF_CLOSE, ProgramEndpoint, handshake_message,
};
use rebound_sim::scenario::programs::{CertificateScope, ProgramEvent};
use rebound_sim::valkey::Message;
use rebound_tls::{CertifiedHost, TlsAcceptor, TlsEnding, TlsSession, begins_handshake};

use super::relay::opaque_message;
use super::{RealClientBridge, RealClientIo};
use crate::config::{HOST, SessionConfig};
use crate::observer::ConnectionCloseCause;

/// The protocol below RESP on one connection.
#[derive(Debug, Default)]
pub(super) enum ConnectionTransport {
    /// The client has written nothing yet.
    #[default]
    Undecided,
    Plain,
    Tls(Box<TlsSession>),
}

/// Returns every name and address by which a program can reach a server, within `scope`.
fn certified_hosts(config: &SessionConfig, scope: CertificateScope) -> BTreeSet<CertifiedHost> {
    let plan = &config.plan;
    let mut names = vec!["localhost"];
    let mut addresses = vec![HOST];

    for (address, _) in config.listeners() {
        names.push(&plan.addresses.entry(address).host);
        addresses.push(simulated_ip(address));
    }
    for record in &plan.dns.records {
        // A search list completes a name that lacks the last labels of its domain.
        let label_ends = record.name.match_indices('.').map(|(index, _)| index);
        let prefixes = label_ends.map(|end| &record.name[..end]);
        names.extend(prefixes.filter(|prefix| prefix.len() >= record.short_name().len()));
        names.push(&record.name);
    }
    for mapping in plan.address_map() {
        names.push(&mapping.host);
        addresses.extend(command_line_host_ip(plan, &mapping.host));
    }
    // Some libraries replace `localhost` with the name or the address of their machine.
    for program in 0..config.program_count() {
        names.push(plan.program_name(program));
        addresses.push(program_ip(program));
    }

    // A client rejects the whole certificate if one of its names is malformed.
    let is_host_byte = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    names.retain(|name| name.bytes().all(is_host_byte) && !name.split('.').any(str::is_empty));

    let named = names.into_iter().map(|name| match name.parse() {
        Ok(address) => CertifiedHost::Address(address),
        Err(_) => CertifiedHost::Name(name.to_ascii_lowercase()),
    });
    named
        .chain(addresses.into_iter().map(CertifiedHost::Address))
        .filter(|host| scope == CertificateScope::All || matches!(host, CertifiedHost::Name(_)))
        .collect()
}

impl<O: RealClientIo> RealClientBridge<'_, O> {
    fn tls_session(&mut self, conn: u32) -> Option<&mut TlsSession> {
        match &mut self.connections[conn as usize].transport {
            ConnectionTransport::Tls(session) => Some(session),
            ConnectionTransport::Undecided | ConnectionTransport::Plain => None,
        }
    }

    /// Takes the bytes that a thread of a program has written to its socket.
    pub(super) fn take_written(&mut self, conn: u32, thread: u32, bytes: &[u8]) {
        let config = self.config;
        let transport = &mut self.connections[conn as usize].transport;

        if let ConnectionTransport::Undecided = transport {
            if !begins_handshake(bytes) {
                *transport = ConnectionTransport::Plain;
            } else if let Some(scope) = config.plan.tls() {
                let create = || TlsAcceptor::new(certified_hosts(config, scope));
                let session = self.tls_acceptor.get_or_insert_with(create).accept();
                *transport = ConnectionTransport::Tls(Box::new(session));
            } else {
                // The program would reject any certificate, so the run ends here.
                self.lacks_trust = true;
                return self.set_program_event(conn, ProgramEvent::Broken);
            }
        }

        if self.tls_session(conn).is_some() {
            self.take_records(conn, thread, bytes);
        } else {
            self.write(conn, thread, bytes);
        }
    }

    fn take_records(&mut self, conn: u32, thread: u32, bytes: &[u8]) {
        let ConnectionTransport::Tls(session) = &mut self.connections[conn as usize].transport
        else {
            return;
        };
        let had_ended = session.ending().is_some();
        let queued_before = session.output().len();
        let plain_text = session.receive(bytes);

        let new_ending = if had_ended {
            None
        } else {
            session.ending().cloned()
        };
        let needs_answer = new_ending.is_none() && session.output().len() > queued_before;
        let requested_name = session.requested_name().map(str::to_owned);

        if !plain_text.is_empty() {
            self.write(conn, thread, &plain_text);
        }
        // OpenSSL answers the death of a server with an alert, which is no failure of its own.
        if self.observer.connection(conn).closed.is_some() {
            return;
        }

        self.observer
            .on_tls_input(conn, requested_name, new_ending.as_ref());
        if plain_text.is_empty() {
            if self.is_real {
                let relay = &mut self.connections[conn as usize].relay;
                relay.outgoing.push_back(Vec::new());
            }
            let message = if needs_answer {
                handshake_message(bytes)
            } else {
                opaque_message(bytes)
            };
            self.forward(conn, message);
        }

        if let Some(ending) = new_ending {
            // A server treats the end of a session as the end of its input, and closes the connection.
            let cause = match ending {
                TlsEnding::Closed | TlsEnding::CertificateRejected(_) => {
                    ConnectionCloseCause::Client
                }
                TlsEnding::Failed(_) => ConnectionCloseCause::Server,
            };
            self.connections[conn as usize].half_closed_by = Some(cause);
            self.set_socket_action(conn, EndpointAction::Send(HALF_CLOSE));
        } else if needs_answer {
            self.observer.on_handshake_sent(conn);
            self.set_socket_action(conn, EndpointAction::AwaitHandshake);
        }
    }

    fn set_program_event(&mut self, conn: u32, event: ProgramEvent) {
        let program = self.observer.connection(conn).program;
        self.program_event = program.map(|program| (program, event));
    }

    fn set_socket_action(&mut self, conn: u32, action: EndpointAction) {
        let event = ProgramEvent::Socket(ProgramEndpoint::ToServer(conn), action);
        self.set_program_event(conn, event);
    }

    /// Returns the message for the server's part of a handshake, unless a reply has taken that along.
    pub(super) fn send_handshake_answer(&mut self, conn: u32) -> Option<Message> {
        let output = self.tls_session(conn)?.output();
        if output.is_empty() {
            return None;
        }

        let message = handshake_message(output);
        self.connections[conn as usize].relay.push_empty_piece();
        Some(message)
    }

    /// Hands a client the plain text that has arrived, after any records that its session holds.
    pub(super) fn send_bytes(&mut self, conn: u32, plain_text: &[u8]) {
        let Some(session) = self.tls_session(conn) else {
            return self.put_into_socket(conn, plain_text);
        };
        session.send(plain_text);
        let records = session.take_output();

        if !records.is_empty() {
            self.observer.on_tls_output(conn);
            self.put_into_socket(conn, &records);
        }
    }

    fn put_into_socket(&mut self, conn: u32, bytes: &[u8]) {
        self.hash_bytes(conn, bytes);
        self.observer.on_delivered(conn, bytes.len());
        self.frontend.send(conn, bytes);
    }

    /// Delivers the alert with which a running server ends a session, if the connection has one.
    ///
    /// Valkey sends no `close_notify` once its input has ended (`connTLSClose`, 8.0.1, tls.c).
    pub(super) fn end_tls_session(&mut self, conn: u32) {
        let has_input_ended = self.connections[conn as usize].half_closed_by.is_some();
        let Some(session) = self.tls_session(conn) else {
            return;
        };

        if !has_input_ended {
            session.close();
        }
        self.send_bytes(conn, &[]);
    }
}
