//! Translates addresses for a client that reaches a real server through a loopback port.
//!
//! A client of `serve` cannot dial the addresses that servers know each other by.

use std::cmp::Reverse;

use rebound_sim::real::simulated_ip;

use crate::config::{HOST, SessionConfig};
use crate::resp::tokens::{AddressRewrite, RespToken};
use crate::resp::{Arg, RespFrame, RespVersion};

/// Returns the bytes that the server gets for a request.
pub(super) fn encode_request(config: &SessionConfig, args: &[Arg]) -> Vec<u8> {
    if args.is_empty() {
        // The client sent something that is not RESP. This gets it the same kind of answer.
        return b"*not-resp\r\n".to_vec();
    }

    let words = with_simulated_addresses(config, args);
    let mut bytes = Vec::new();
    RespFrame::array(words.into_iter().map(RespFrame::Bulk)).encode(RespVersion::Resp2, &mut bytes);
    bytes
}

/// Replaces each server's address in a reply with its loopback port.
pub(super) fn rewrite_reply(config: &SessionConfig, tokens: &mut [RespToken]) {
    let mut hosts = Vec::new();
    for (address, _) in config.listeners() {
        hosts.push((address, simulated_ip(address).to_string()));
        let name = config.plan.host_name_of(address);
        hosts.extend(name.map(|name| (address, name.to_owned())));
    }
    // One name can be the end of another.
    hosts.sort_by_key(|(_, host)| Reverse(host.len()));
    for (address, host) in hosts {
        let simulated_port = config.plan.addresses.entry(address).port;
        let readdress = AddressRewrite {
            host: [host, HOST.to_string()],
            port: [simulated_port, config.port(address)].map(|port| port.to_string()),
        };
        readdress.apply(tokens);
    }
}

/// Returns a request in which each loopback address that it tells a server to connect to is replaced
/// by the one that servers know.
fn with_simulated_addresses(config: &SessionConfig, args: &[Arg]) -> Vec<Arg> {
    const NAME_A_SERVER: [&str; 6] = [
        "cluster",
        "failover",
        "migrate",
        "replicaof",
        "sentinel",
        "slaveof",
    ];
    let mut args = args.to_vec();
    if NAME_A_SERVER.iter().any(|name| args[0].is_keyword(name)) {
        for port in 2..args.len() {
            let to = format!("{}:{}", args[port - 1], args[port]).parse().ok();
            if let Some(address) = to.and_then(|to| config.address_at(to)) {
                let simulated = config.simulated_socket(address);
                args[port - 1] = Arg::new(simulated.ip().to_string());
                args[port] = Arg::new(simulated.port().to_string());
            }
        }
    }
    args
}
