//! Decoding of a Sentinel's connections to nodes and to other Sentinels.

use std::collections::VecDeque;
use std::net::SocketAddrV4;

use super::node_addresses::NodeAddressMap;
use crate::reply::Resp;
use crate::resp::RespDecoder;

/// A hello message (`sentinelSendHello`, 9.1.2, sentinel.c:2917).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ParsedSentinelHello {
    pub(super) sender: String,
    pub(super) service: String,
    pub(super) primary: SocketAddrV4,
    pub(super) config_epoch: u64,
}

impl ParsedSentinelHello {
    fn parse(payload: &str, nodes: &NodeAddressMap) -> Option<ParsedSentinelHello> {
        let [_, _, sender, _, service, ip, port, epoch] =
            payload.split(',').collect::<Vec<_>>()[..]
        else {
            return None;
        };
        Some(ParsedSentinelHello {
            sender: sender.to_owned(),
            service: service.to_owned(),
            primary: nodes.parse(ip, port)?,
            config_epoch: epoch.parse().ok()?,
        })
    }
}

/// A command or reply that the rules need.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SentinelLinkMessage {
    Hello(ParsedSentinelHello),
    /// A hello that a node has passed on to its subscribers.
    RelayedHello(ParsedSentinelHello),
    /// `SENTINEL IS-MASTER-DOWN-BY-ADDR`, with the candidate or `*`, and the epoch.
    Question(String, u64),
    /// The reply to that, with the vote if it has one.
    Answer {
        down: bool,
        vote: Option<(String, u64)>,
    },
    /// The reply to `INFO`.
    Info(String),
    /// A reply to `PING` that shows the instance to be available.
    Pong,
    /// `REPLICAOF NO ONE`.
    Promotion,
}

/// The meaning of a reply that has yet to come.
#[derive(Copy, Clone, Debug)]
enum AwaitedSentinelReply {
    Answer,
    Info,
    Pong,
    Other,
}

/// Both directions of one connection.
#[derive(Debug, Default)]
pub(super) struct SentinelLinkDecoder {
    /// The address that the Sentinel has dialed, or `None` if it has accepted the connection.
    pub(super) dialed_address: Option<SocketAddrV4>,
    /// True once a reply has come.
    pub(super) is_established: bool,
    commands: RespDecoder,
    replies: RespDecoder,
    awaited: VecDeque<AwaitedSentinelReply>,
}

impl SentinelLinkDecoder {
    pub(super) fn for_outgoing_link(to: SocketAddrV4) -> SentinelLinkDecoder {
        SentinelLinkDecoder {
            dialed_address: Some(to),
            ..SentinelLinkDecoder::default()
        }
    }

    /// Decodes bytes that the Sentinel has written, or else read.
    pub(super) fn decode(
        &mut self,
        bytes: &[u8],
        written: bool,
        nodes: &NodeAddressMap,
    ) -> Result<Vec<SentinelLinkMessage>, String> {
        let mut messages = Vec::new();
        if written == self.dialed_address.is_some() {
            self.commands.push(bytes);
            while let Some(frame) = self.commands.next_frame()? {
                messages.extend(self.decode_command(&frame, nodes));
            }
        } else {
            self.is_established = true;
            self.replies.push(bytes);
            while let Some(frame) = self.replies.next_frame()? {
                messages.extend(self.decode_reply(&frame, nodes));
            }
        }
        Ok(messages)
    }

    /// Decodes a command that the Sentinel sends, and queues the kind of reply that it awaits.
    fn decode_command(
        &mut self,
        frame: &Resp,
        nodes: &NodeAddressMap,
    ) -> Option<SentinelLinkMessage> {
        let items = frame.items().unwrap_or_default();
        let words: Vec<String> = items.iter().filter_map(Resp::text).collect();

        let (awaited, message) = match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            ["PING"] => (AwaitedSentinelReply::Pong, None),
            ["INFO", ..] => (AwaitedSentinelReply::Info, None),
            ["SENTINEL", name, _, _, epoch, candidate] if name.ends_with("-down-by-addr") => {
                let question = |epoch| SentinelLinkMessage::Question(candidate.to_owned(), epoch);
                (
                    AwaitedSentinelReply::Answer,
                    epoch.parse().ok().map(question),
                )
            }
            ["PUBLISH", _, payload] => {
                let hello =
                    ParsedSentinelHello::parse(payload, nodes).map(SentinelLinkMessage::Hello);
                (AwaitedSentinelReply::Other, hello)
            }
            ["SLAVEOF" | "REPLICAOF", "NO", "ONE"] => (
                AwaitedSentinelReply::Other,
                Some(SentinelLinkMessage::Promotion),
            ),
            _ => (AwaitedSentinelReply::Other, None),
        };

        self.awaited.push_back(awaited);
        message
    }

    /// Decodes a published hello message, or else the reply to the oldest unanswered command.
    fn decode_reply(
        &mut self,
        frame: &Resp,
        nodes: &NodeAddressMap,
    ) -> Option<SentinelLinkMessage> {
        if let Some([Resp::Bulk(kind), _, payload]) = frame.items()
            && kind == b"message"
        {
            return ParsedSentinelHello::parse(&payload.text()?, nodes)
                .map(SentinelLinkMessage::RelayedHello);
        }

        match self.awaited.pop_front()? {
            AwaitedSentinelReply::Answer => {
                let [Resp::Int(down), leader, Resp::Int(epoch)] = frame.items()? else {
                    return None;
                };
                let leader = leader.text().filter(|leader| leader != "*");
                Some(SentinelLinkMessage::Answer {
                    down: *down == 1,
                    vote: leader.map(|leader| (leader, epoch.unsigned_abs())),
                })
            }
            AwaitedSentinelReply::Info => frame.text().map(SentinelLinkMessage::Info),
            AwaitedSentinelReply::Pong => {
                let (Resp::Simple(text) | Resp::Error(text)) = frame else {
                    return None;
                };
                let is_valid = ["PONG", "LOADING", "MASTERDOWN"]
                    .iter()
                    .any(|word| text.starts_with(word));
                is_valid.then_some(SentinelLinkMessage::Pong)
            }
            AwaitedSentinelReply::Other => None,
        }
    }
}
