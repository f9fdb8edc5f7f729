//! Records the steps by which a connection gets ready for work: its TLS handshake and its login.

use rebound_engine::Time;
use rebound_sim::valkey::ExternalRequestId;
use rebound_tls::TlsEnding;

use super::TrafficObserver;
use crate::resp::Arg;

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
fn user_of_login(args: &[Arg]) -> Option<&Arg> {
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
        requested_name: Option<&str>,
        new_ending: Option<&TlsEnding>,
    ) {
        let tls = self.tls.entry(connection).or_default();
        if tls.requested_name.is_none() {
            tls.requested_name = requested_name.map(str::to_owned);
        }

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
