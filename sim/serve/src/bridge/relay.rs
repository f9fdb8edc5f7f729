//! Relays bytes between real clients and real servers, rewriting only the addresses in them.
//!
//! Replies are paired with requests only to judge the session. If a pairing is wrong, as after
//! `CLIENT REPLY OFF`, the client still gets every byte in order.

use std::cmp::Reverse;
use std::collections::VecDeque;

use rebound_sim::client::ConnSlot;
use rebound_sim::real::simulated_ip;
use rebound_sim::scenario::external_clients::{RealReply, ReplyingRealServer};
use rebound_sim::scenario::wire_evidence::PossibleWrite;
use rebound_sim::valkey::{Command, CommandKind, ExternalRequestId, HashSlot, Reply, Request};

use super::evidence::{is_wait_satisfied, write_evidence};
use super::{RealClientBridge, RealClientIo};
use crate::classify::first_key;
use crate::commands::ServerKind;
use crate::config::{HOST, SessionConfig};
use crate::resp::tokens::{AddressRewrite, RespToken, join, split_reply};
use crate::resp::{Arg, RespFrame, RespVersion};

/// The state of one connection to a real server.
#[derive(Debug, Default)]
pub(super) struct RealServerConnectionState {
    /// The requests that have reached the server and await a reply.
    pending: VecDeque<(Request, ExternalRequestId)>,
    /// The start of an incomplete reply.
    partial: Vec<u8>,
    /// True if the connection has ever subscribed, so that arrays may be messages.
    is_subscriber: bool,
    /// In a cluster, the slot of the last write, which is also that of an `EXEC` after it.
    last_slot: Option<HashSlot>,
    /// The replies on their way through the simulated network, each with its summary.
    in_flight: VecDeque<(Vec<u8>, String)>,
}

fn summary(tokens: &[RespToken]) -> String {
    let first = &tokens[0];
    let text = Arg::new(&first.text);
    match first.kind {
        b'-' | b'!' => RespFrame::Error(String::from_utf8_lossy(&text).into_owned()).summary(),
        _ if first.is_null() => RespFrame::Null.summary(),
        b'*' | b'~' | b'>' => format!("an array of {text}"),
        b'%' | b'|' => format!("a map of {text}"),
        b'$' | b'=' => RespFrame::Bulk(text).summary(),
        kind => format!("{}{text}", char::from(kind)),
    }
}

impl<O: RealClientIo> RealClientBridge<'_, O> {
    /// Returns the bytes of a request that has reached a real server.
    pub(super) fn relay_request(&mut self, request: Request) -> Vec<u8> {
        let Command::Module(_, call) = request.command else {
            return Vec::new();
        };
        let exchange = &mut self.transcript.exchanges[call.0 as usize];
        exchange.has_reached_server = true;
        let relay = self.relays.entry(exchange.connection).or_default();
        relay.pending.push_back((request, call));
        if exchange.args.is_empty() {
            // The client sent something that is not RESP. This gets it the same kind of answer.
            return b"*not-resp\r\n".to_vec();
        }
        let mut bytes = Vec::new();
        RespFrame::array(
            with_simulated_addresses(self.config, &exchange.args)
                .into_iter()
                .map(RespFrame::Bulk),
        )
        .encode(RespVersion::Resp2, &mut bytes);
        bytes
    }

    /// Takes what a real server has written, and returns the replies that are whole now.
    pub(super) fn relay_output(
        &mut self,
        ConnSlot(conn): ConnSlot,
        bytes: &[u8],
        server: &ReplyingRealServer<'_>,
    ) -> Vec<RealReply> {
        let mut relay = self.relays.remove(&conn).unwrap_or_default();
        let connection = &mut self.transcript.connections[conn as usize];
        connection.node = server.node;
        let is_direct = connection.program.is_some_and(|it| it.is_direct);
        let at_sentinel = connection.server_kind == ServerKind::Sentinel;
        relay.partial.extend(bytes);
        let (mut replies, mut used) = (Vec::new(), 0);
        while let Some((mut tokens, length)) = split_reply(&relay.partial[used..]) {
            used += length;
            let asked = relay
                .pending
                .front()
                .and_then(|(_, call)| self.transcript.exchange(*call).args.first());
            let is = |names: &[&str]| {
                asked.is_some_and(|arg| names.iter().any(|name| arg.is_keyword(name)))
            };
            let subscribes = is(&["subscribe", "psubscribe", "ssubscribe"]);
            let names_servers = at_sentinel || is(&["cluster", "role", "info"]);
            let pushed = is_pushed(&tokens, asked, relay.is_subscriber);
            relay.is_subscriber |= subscribes && tokens[0].kind != b'-';
            let answered = (!pushed).then(|| relay.pending.pop_front()).flatten();
            if let Some((_, call)) = answered {
                self.record_evidence(call, &tokens, &mut relay.last_slot);
            }
            let error = (tokens[0].kind == b'-')
                .then(|| (server.read_error)(&String::from_utf8_lossy(&tokens[0].text)));
            // Values that merely look like an address belong to the application.
            if !is_direct && (names_servers || error.is_some()) {
                self.rewrite_addresses(&mut tokens);
            }
            self.size += length;
            relay.in_flight.push_back((join(&tokens), summary(&tokens)));
            replies.push(match answered {
                Some((request, call)) => (
                    Some(request),
                    error.flatten().unwrap_or(Reply::Module(call)),
                ),
                None => (None, Reply::Ok),
            });
        }
        relay.partial.drain(..used);
        self.relays.insert(conn, relay);
        replies
    }

    fn record_evidence(
        &mut self,
        call: ExternalRequestId,
        reply: &[RespToken],
        last_slot: &mut Option<HashSlot>,
    ) {
        let exchange = &mut self.transcript.exchanges[call.0 as usize];
        let (kind, args) = (exchange.kind, &exchange.args);
        if kind == CommandKind::Wait {
            let counts = Vec::from_iter(reply.iter().filter_map(RespToken::to_integer));
            exchange.is_wait_satisfied = is_wait_satisfied(args, &counts);
        }
        if self.config.plan.cluster.is_some() && kind.may_change_data() && kind != CommandKind::Exec
        {
            *last_slot = first_key(args).map(|key| HashSlot::of(key));
        }
        let evidence = write_evidence(kind, args, &reply[0]);
        exchange.possible_write = evidence.map(|evidence| PossibleWrite::new(evidence, *last_slot));
    }

    fn rewrite_addresses(&self, tokens: &mut [RespToken]) {
        let mut hosts = Vec::new();
        for (address, _) in self.config.listeners() {
            hosts.push((address, simulated_ip(address).to_string()));
            let name = self.config.plan.host_name_of(address);
            hosts.extend(name.map(|name| (address, name.to_owned())));
        }
        // One name can be the end of another.
        hosts.sort_by_key(|(_, host)| Reverse(host.len()));
        for (address, host) in hosts {
            let simulated_port = self.config.plan.addresses.entry(address).port;
            let readdress = AddressRewrite {
                host: [host, HOST.to_string()],
                port: [simulated_port, self.config.port(address)].map(|port| port.to_string()),
            };
            readdress.apply(tokens);
        }
    }

    /// Hands the client the next reply of a real server, and returns its summary. Returns `None` if
    /// the connection leads to the model.
    pub(super) fn deliver_relayed(&mut self, conn: u32) -> Option<String> {
        let (bytes, summary) = self.relays.get_mut(&conn)?.in_flight.pop_front()?;
        self.size = self.size.saturating_sub(bytes.len());
        self.send_bytes(conn, &bytes);
        Some(summary)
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

/// Returns true if a reply is a message for a subscriber, not the answer to the command `asked`.
fn is_pushed(tokens: &[RespToken], asked: Option<&Arg>, is_subscriber: bool) -> bool {
    let [header, first, ..] = tokens else {
        return false;
    };
    let name = String::from_utf8_lossy(&first.text);
    let may_be_pushed = header.kind == b'>' || (is_subscriber && header.kind == b'*');
    // `SUBSCRIBE a b` is confirmed twice. The first confirmation counts as its reply.
    let confirms = asked.is_some_and(|arg| arg.is_keyword(&name));
    let of_pub_sub = name.ends_with("message") || name.ends_with("subscribe");
    may_be_pushed && !confirms && (header.kind == b'>' || of_pub_sub)
}
