//! Finds the handshakes and logins of a program that have failed, and words the fix of each.

mod handshakes;
mod logins;
mod transports;

use std::collections::BTreeSet;

use rebound_engine::Time;

use crate::commands::ServerKind;
use crate::config::SessionConfig;
use crate::observer::{ObservedConnection, TrafficObserver};

/// The warnings about one program.
#[derive(Debug, Default)]
pub(super) struct ProgramRejections {
    pub warnings: BTreeSet<String>,
    /// The first warning about a handshake that the program has not overcome.
    pub tls_obstacle: Option<String>,
    /// The same for a login.
    pub login_obstacle: Option<String>,
    /// The warning that it used both TLS and plain text.
    pub mixed_transports: Option<String>,
}

impl ProgramRejections {
    pub(super) fn of(config: &SessionConfig, facts: &TrafficObserver, program: usize) -> Self {
        let traffic = ProgramTraffic {
            config,
            facts,
            program,
        };
        let mut found = ProgramRejections::default();
        handshakes::add(&traffic, &mut found);
        logins::add(&traffic, &mut found);

        found.mixed_transports = transports::describe_mixture(&traffic);
        found.warnings.extend(found.mixed_transports.clone());
        found
    }
}

/// The traffic of a run, from the view of one program.
struct ProgramTraffic<'a> {
    config: &'a SessionConfig,
    facts: &'a TrafficObserver,
    program: usize,
}

impl ProgramTraffic<'_> {
    /// Returns a connection, if it is the program's.
    fn own_connection(&self, number: u32) -> Option<&ObservedConnection> {
        let connection = self.facts.connection(number);
        (connection.program == Some(self.program)).then_some(connection)
    }

    fn server_name(&self, connection: &ObservedConnection) -> String {
        let plan = &self.config.plan;
        match plan.sentinel_listening(connection.address) {
            Some(sentinel) => plan.names().sentinel(sentinel),
            None => self.config.name(connection.server()).to_owned(),
        }
    }

    /// Returns whether the program was served after `since`, in a way that needed the server of
    /// `connection`. A Sentinel serves no data, so any node stands for it.
    fn is_served_after(&self, connection: &ObservedConnection, since: Time) -> bool {
        let attempts = self.facts.attempts.iter().rev();
        let mut later = attempts.take_while(|attempt| attempt.begun >= since);
        later.any(|attempt| {
            let is_same_server = |used: &ObservedConnection| {
                connection.server_kind == ServerKind::Sentinel || used.node == connection.node
            };
            let used = self.own_connection(attempt.connection);
            attempt.is_served() && used.is_some_and(is_same_server)
        })
    }
}
