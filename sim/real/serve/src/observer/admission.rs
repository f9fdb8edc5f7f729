//! Records the steps by which a connection gets ready for work: its TLS handshake and its login.

use rebound_engine::{Duration, Time};
use rebound_sim::valkey::ExternalRequestId;
use rebound_tls::TlsEnding;

use super::{ConnectionCloseCause, TrafficObserver};
use crate::resp::Arg;

/// The time within which a client has verified a certificate.
const VERIFICATION_TIME: Duration = Duration::millis(100);

/// The TLS of one connection.
#[derive(Debug, Default)]
pub(crate) struct ObservedTls {
    /// The name that the client has asked for with SNI.
    pub requested_name: Option<String>,
    /// The start of the client's wait for the server's next part of the handshake.
    pub waits_since: Option<Time>,
    /// The arrival of the server's latest part.
    pub answered_at: Option<Time>,
    pub ending: Option<TlsEnding>,
}

/// Returns the user that a request names, if it is a login with a name.
pub(super) fn user_of_login(args: &[Arg]) -> Option<&Arg> {
    match args {
        [command, user, _password] if command.is_keyword("auth") => Some(user),
        [command, _version, options @ ..] if command.is_keyword("hello") => {
            let option = options.iter().position(|word| word.is_keyword("auth"))?;
            let [user, _password, ..] = &options[option + 1..] else {
                return None;
            };
            Some(user)
        }
        _ => None,
    }
}

impl TrafficObserver {
    /// Keeps the user of a login, which the text of a request omits.
    pub(super) fn record_login(&mut self, request: ExternalRequestId, args: &[Arg]) {
        if let Some(user) = user_of_login(args) {
            self.login_users.insert(request, user.clone());
        }
    }

    /// Records that a client has written TLS. `new_ending` is set if that has ended its session.
    pub(crate) fn on_tls_input(
        &mut self,
        connection: u32,
        requested_name: Option<String>,
        new_ending: Option<&TlsEnding>,
    ) {
        let tls = self.tls.entry(connection).or_default();
        tls.requested_name = requested_name;

        if let Some(ending) = new_ending {
            tls.ending = Some(ending.clone());
            if *ending != TlsEnding::Closed {
                self.add_setback(connection, self.now);
            }
        }
    }

    /// Records that a client has begun to wait for the server's next part of the handshake.
    pub(crate) fn on_handshake_sent(&mut self, connection: u32) {
        let tls = self.tls.entry(connection).or_default();
        tls.waits_since.get_or_insert(self.now);
    }

    /// Records that records have reached a client. They end any wait in the handshake.
    pub(crate) fn on_tls_output(&mut self, connection: u32) {
        self.note_input(connection);
        let Some(since) = self.handshake_wait(connection) else {
            return;
        };
        self.end_wait(connection, false);
        if self.is_late(connection, since) {
            self.add_setback(connection, since);
        }

        let tls = self.tls.entry(connection).or_default();
        tls.waits_since = None;
        tls.answered_at = Some(self.now);
    }

    /// Records the setback of a connection that has just closed, if its handshake had not succeeded.
    pub(super) fn end_handshake(&mut self, connection: u32, cause: ConnectionCloseCause) {
        if let Some(since) = self.handshake_wait(connection) {
            if cause == ConnectionCloseCause::Server || self.is_late(connection, since) {
                self.add_setback(connection, since);
            }
        } else if self.has_silently_rejected_name(connection) {
            self.add_setback(connection, self.now);
        }
    }

    /// Returns whether a client has closed a connection right after the certificate, without a request.
    /// Node.js rejects a certificate that way, but a health check looks the same.
    pub(crate) fn has_left_after_certificate(&self, number: u32) -> bool {
        let connection = self.connection(number);
        let answered_at = self.tls.get(&number).and_then(|tls| tls.answered_at);
        let (Some((closed_at, cause)), Some(answered_at)) = (connection.closed, answered_at) else {
            return false;
        };

        cause != ConnectionCloseCause::Server
            && connection.requests == 0
            && self.handshake_wait(number).is_none()
            && closed_at <= answered_at + VERIFICATION_TIME
    }

    /// Returns whether such a close counts as a failed dial. It does where a certificate can be wrong
    /// for only some connections, because the client would otherwise seem idle during its outage.
    pub(crate) fn has_silently_rejected_name(&self, number: u32) -> bool {
        let cause = self.connection(number).closed.map(|(_, cause)| cause);
        self.certifies_only_names
            && cause == Some(ConnectionCloseCause::Client)
            && self.has_left_after_certificate(number)
    }

    /// Returns the start of a client's present wait in a handshake.
    pub(super) fn handshake_wait(&self, connection: u32) -> Option<Time> {
        self.tls.get(&connection)?.waits_since
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_never_taken_for_a_user() {
        for (request, user) in [
            ("AUTH secret", None),
            ("auth app secret", Some("app")),
            ("HELLO 3 AUTH secret", None),
            ("HELLO 3 SETNAME web AUTH app secret", Some("app")),
            ("SET auth secret", None),
        ] {
            let args: Vec<Arg> = request.split(' ').map(Arg::new).collect();
            assert_eq!(
                user_of_login(&args).cloned(),
                user.map(Arg::new),
                "{request}"
            );
        }
    }
}
