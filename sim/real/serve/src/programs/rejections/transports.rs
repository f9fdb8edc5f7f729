//! The warning about a program that uses both TLS and plain text.
//!
//! A simulated port accepts both, but a real one takes only one. A program that forgets TLS for some
//! of its connections would therefore pass here, and fail in production.

use super::ProgramTraffic;
use crate::commands::ServerKind;

/// The kinds of server to which a program has sent requests over one transport.
#[derive(Copy, Clone, Default)]
struct ReachedServers {
    nodes: bool,
    sentinels: bool,
}

impl ReachedServers {
    fn describe(self) -> Option<&'static str> {
        match (self.nodes, self.sentinels) {
            (true, true) => Some("nodes and Sentinels"),
            (true, false) => Some("nodes"),
            (false, true) => Some("Sentinels"),
            (false, false) => None,
        }
    }
}

pub(super) fn describe_mixture(traffic: &ProgramTraffic<'_>) -> Option<String> {
    let facts = traffic.facts;
    let mut with_tls = ReachedServers::default();
    let mut without_tls = ReachedServers::default();

    for (number, connection) in (0..).zip(&facts.connections) {
        // A connection without a request may only test whether the port is open.
        if connection.program != Some(traffic.program) || connection.requests == 0 {
            continue;
        }

        let reached = if facts.tls.contains_key(&number) {
            &mut with_tls
        } else {
            &mut without_tls
        };
        match connection.server_kind {
            ServerKind::Node => reached.nodes = true,
            ServerKind::Sentinel => reached.sentinels = true,
        }
    }

    Some(format!(
        "it reached {} with TLS, and {} without it; a real tls-port takes no plain text, so check \
         that the client has the TLS options for every connection",
        with_tls.describe()?,
        without_tls.describe()?
    ))
}
