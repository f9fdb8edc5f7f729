//! The warnings for a program whose configuration does not lead to the scenario's servers.

use std::net::SocketAddrV4;

use rebound_sim::dns::{command_line_host_ip, simulated_ip};
use rebound_sim::scenario::quoted;

use crate::config::SessionConfig;

pub(super) const SIMULATED_DATE: &str = "it printed that something is not yet valid, and the \
    simulated date is 1 January 2026; give its own certificates an earlier start, or issue them in the \
    same command";

pub(super) const BUFFERED_CALLS: &str = "its calls in REBOUND_CALLS take no time, so they were only \
    counted; write each line at once, without a buffer";

/// Returns whether a line has the words with which OpenSSL, Go, Java or rustls reject a certificate
/// from the future.
pub(super) fn mentions_future_certificate(line: &str) -> bool {
    [
        "not yet valid",
        "NOT_YET_VALID",
        "NotYetValid",
        "not valid yet",
        "NotValidYet",
    ]
    .iter()
    .any(|words| line.contains(words))
}

pub(super) fn unknown_name(config: &SessionConfig, name: &str) -> String {
    // The quotes may hold an escaped or masked name, which the option then repeats.
    let quoted = quoted(name);
    format!(
        "the name {quoted} does not resolve; if it stands for a server, add an option such as --map {}:6379={}",
        quoted.trim_matches('"'),
        config.name(config.start())
    )
}

pub(super) fn unknown_address(config: &SessionConfig, to: SocketAddrV4) -> String {
    let plan = &config.plan;
    let mut mapped = plan.address_map().iter().map(|mapping| &*mapping.host);
    let mapped = mapped.find(|host| command_line_host_ip(plan, host) == Some(*to.ip()));
    let server = config
        .listeners()
        .find(|(address, _)| simulated_ip(*address) == *to.ip());
    let target = server.map_or(config.start(), |(address, _)| address);
    // Deployments number their ports from 6379, 7000 and 26379, or end them with 379.
    let may_be_valkey = server.is_some()
        || mapped.is_some()
        || matches!(to.port(), 6379..6400 | 7000..7100 | 26379..26400)
        || to.port() % 1000 == 379;
    if !may_be_valkey {
        return format!(
            "connections to {to} were refused, because a program reaches nothing outside the simulation; \
    start another service that it needs in the same command, as in -- sh -c 'SERVICE & PROGRAM'; \
    if that address is Valkey's, forward it with --map"
        );
    }
    let to = mapped.map_or(to.to_string(), |host| format!("{host}:{}", to.port()));
    format!(
        "connections to {to} were refused, because the scenario has no server there; if one \
         belongs there, add an option such as --map {to}={}",
        config.name(target)
    )
}
