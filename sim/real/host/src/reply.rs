//! Translation of a real server's replies into the model's.

use serde_json::Value as Json;

use rebound_sim::sentinel::{SentinelEvent, SentinelReply};
use rebound_sim::valkey::{
    Addr, ClusterSlotsEntry, ClusterSlotsReplyId, CommandKind, Encoding, ErrorKind, HashSlot,
    LinkState, MessageId, NodeId, Redirect, RedirectKind, ReplicationStatus, Reply, ReplyValuesRef,
    Role, StableInfoFieldsId, WriteId,
};

/// A RESP2 value.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Resp {
    /// `+…`
    Simple(String),
    /// `-…`, without the minus.
    Error(String),
    /// `:…`
    Int(i64),
    /// `$…`
    Bulk(Vec<u8>),
    /// `$-1` or `*-1`
    Nil,
    /// `*…`
    Array(Vec<Resp>),
}

impl Resp {
    /// Returns the reply in the format of recordings.
    pub fn json(&self) -> Json {
        match self {
            Resp::Simple(text) => Json::String(format!("+{text}")),
            Resp::Error(text) => Json::String(format!("-{text}")),
            Resp::Int(number) => Json::String(format!(":{number}")),
            Resp::Bulk(bytes) => Json::String(format!("${}", String::from_utf8_lossy(bytes))),
            Resp::Nil => Json::String("$-1".to_owned()),
            Resp::Array(items) => Json::Array(items.iter().map(Resp::json).collect()),
        }
    }

    /// Returns the text of a simple string or a bulk string.
    pub fn text(&self) -> Option<String> {
        match self {
            Resp::Simple(text) => Some(text.clone()),
            Resp::Bulk(bytes) => Some(String::from_utf8_lossy(bytes).into_owned()),
            Resp::Error(_) | Resp::Int(_) | Resp::Nil | Resp::Array(_) => None,
        }
    }

    pub(crate) fn items(&self) -> Option<&[Resp]> {
        let Resp::Array(items) = self else {
            return None;
        };
        Some(items)
    }

    pub(crate) fn to_integer<T: TryFrom<i64>>(&self) -> Option<T> {
        let Resp::Int(number) = self else {
            return None;
        };
        T::try_from(*number).ok()
    }
}

/// A real reply that has no counterpart in the model.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnmodelledReply(pub String);

/// Translates a real reply to `command` into the model's. `address` maps a host and port to the
/// plan's address. `replication` is the node's last observed status, which the model attaches to
/// redirects and `INFO`.
///
/// # Errors
/// If the model has no such reply.
pub fn answer(
    command: CommandKind,
    reply: &Resp,
    replication: ReplicationStatus,
    address: impl Fn(&str, u16) -> Option<Addr>,
) -> Result<Reply, UnmodelledReply> {
    let unknown = || UnmodelledReply(reply.json().to_string());
    match reply {
        Resp::Simple(text) => Reply::from_status(text).ok_or_else(unknown),
        Resp::Error(text) => match parse_redirect(text) {
            Some((kind, to)) => {
                let (host, port) = to.rsplit_once(':').ok_or_else(unknown)?;
                let port = port.parse().map_err(|_| unknown())?;
                let to = address(host, port).ok_or_else(unknown)?;
                Ok(Reply::Redirect(Redirect::new(kind, to, replication)))
            }
            None => ErrorKind::from_text(text)
                .map(Reply::Error)
                .ok_or_else(unknown),
        },
        // A caller that needs the slot map parses it with `topology`.
        Resp::Array(_) | Resp::Bulk(_) if returns_slot_map(command) => {
            Ok(Reply::Topology(ClusterSlotsReplyId(0)))
        }
        Resp::Int(number) => u32::try_from(*number)
            .map(Reply::Int)
            .map_err(|_| unknown()),
        Resp::Nil => Ok(Reply::Nil),
        Resp::Bulk(bytes) if command == CommandKind::Info => Ok(parse_info(
            &String::from_utf8_lossy(bytes),
            replication,
            address,
        )),
        Resp::Bulk(bytes) if command == CommandKind::ObjectEncoding => parse_encoding(bytes)
            .map(Reply::Encoding)
            .ok_or_else(unknown),
        Resp::Bulk(bytes) => Ok(Reply::Value(write_of(bytes))),
        Resp::Array(items) => {
            convert_array(command, items, replication, address).ok_or_else(unknown)
        }
    }
}

/// Returns `true` for the commands that return the slot map, which share one reply in the model.
fn returns_slot_map(command: CommandKind) -> bool {
    let all = [
        CommandKind::ClusterSlots,
        CommandKind::ClusterNodes,
        CommandKind::ClusterShards,
    ];
    all.contains(&command)
}

/// Returns the kind and the target of a redirect error.
fn parse_redirect(text: &str) -> Option<(RedirectKind, &str)> {
    let (word, rest) = text.split_once(' ')?;
    let with_slot = |kind: fn(HashSlot) -> RedirectKind| {
        let (slot, to) = rest.split_once(' ')?;
        Some((kind(HashSlot(slot.parse().ok()?)), to))
    };
    match word {
        "REDIRECT" => Some((RedirectKind::Redirect, rest)),
        "MOVED" => with_slot(RedirectKind::Moved),
        "ASK" => with_slot(RedirectKind::Ask),
        _ => None,
    }
}

/// Parses a reply to `CLUSTER SLOTS` into ranges in slot order. Returns `None` for any other reply.
pub fn topology(
    reply: &Resp,
    address: impl Fn(&str, u16) -> Option<Addr>,
) -> Option<Vec<ClusterSlotsEntry>> {
    let node = |node: &Resp| {
        let [host, port] = node.items()?.first_chunk()?;
        address(&host.text()?, port.to_integer()?)
    };
    let range = |range: &Resp| {
        let ([first, last, primary], replicas) = range.items()?.split_first_chunk()?;
        Some(ClusterSlotsEntry {
            first: HashSlot(first.to_integer()?),
            last: HashSlot(last.to_integer()?),
            primary: node(primary)?,
            replicas: replicas.iter().map(node).collect::<Option<_>>()?,
        })
    };
    let mut ranges: Vec<ClusterSlotsEntry> =
        reply.items()?.iter().map(range).collect::<Option<_>>()?;
    ranges.sort_by_key(|range| range.first);
    Some(ranges)
}

/// Returns the write that stored this value: the inverse of [`WriteId::payload`].
pub fn write_of(bytes: &[u8]) -> WriteId {
    let number = std::str::from_utf8(bytes)
        .ok()
        .and_then(|text| text.parse().ok());
    number.map_or(WriteId::NONE, WriteId)
}

/// The model knows strings, lists and streams, each in one encoding.
fn parse_encoding(bytes: &[u8]) -> Option<Encoding> {
    match bytes {
        b"int" | b"embstr" | b"raw" => Some(Encoding::Int),
        b"listpack" | b"quicklist" => Some(Encoding::ListPack),
        b"stream" => Some(Encoding::Stream),
        _ => None,
    }
}

/// Returns a field of a reply that alternates names and values.
pub fn field(fields: &[Resp], name: &str) -> Option<String> {
    field_value(fields, name)?.text()
}

/// Returns the array that follows `name` in a flat list of names and values.
#[cfg(virtual_time)]
pub(crate) fn field_items<'a>(fields: &'a [Resp], name: &str) -> Option<&'a [Resp]> {
    field_value(fields, name)?.items()
}

/// Returns the value that follows `name` in a flat list of names and values.
pub(crate) fn field_value<'a>(fields: &'a [Resp], name: &str) -> Option<&'a Resp> {
    let mut pairs = fields.chunks_exact(2);
    let pair = pairs.find(|pair| pair[0].text().as_deref() == Some(name))?;
    pair.get(1)
}

/// Parses a Sentinel's reply: the primary's address, its state, or an event.
fn parse_sentinel(
    items: &[Resp],
    address: impl Fn(&str, u16) -> Option<Addr>,
) -> Option<SentinelReply> {
    let node = |host: &str, port: &str| {
        let addr = address(host, port.parse().ok()?)?;
        Some(NodeId(addr.0))
    };

    let texts: Vec<String> = items.iter().filter_map(Resp::text).collect();
    let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
    match texts[..] {
        [host, port] => Some(SentinelReply::Primary {
            node: node(host, port)?,
            down: false,
            failing_over: false,
        }),
        ["pmessage", _, name, text] => {
            let what = SentinelEvent::events().find(|event| event.name() == name)?;
            let words: Vec<&str> = text.split(' ').collect();
            // `+switch-master` names the old address, then the new one; others end with that of the
            // primary, or have it behind its name.
            let index = words.iter().rposition(|word| word.parse::<u16>().is_ok());
            let known = index.filter(|index| *index > 0);
            let known = known.and_then(|index| node(words[index - 1], words[index]));
            let primary = known.unwrap_or(NodeId(0));
            Some(SentinelReply::Event {
                what,
                primary,
                // No client of the model reads these.
                about: rebound_sim::sentinel::InstanceId::Node(primary),
                number: 0,
            })
        }
        // `MASTERS` returns a list of fields for each primary, and there is only one primary.
        [] => {
            let [Resp::Array(fields)] = items else {
                return None;
            };
            let flags = field(fields, "flags")?;
            Some(SentinelReply::Primary {
                node: node(&field(fields, "ip")?, &field(fields, "port")?)?,
                down: flags.contains("_down"),
                failing_over: flags.contains("failover_in_progress"),
            })
        }
        _ => None,
    }
}

/// Translates an array reply. One that the model does not interpret keeps only its length.
fn convert_array(
    command: CommandKind,
    items: &[Resp],
    replication: ReplicationStatus,
    address: impl Fn(&str, u16) -> Option<Addr>,
) -> Option<Reply> {
    let count = u16::try_from(items.len()).ok()?;
    if command == CommandKind::MGet {
        // A caller that needs the values stores them itself.
        return Some(Reply::Elements(ReplyValuesRef { first: 0, count }));
    }

    let word = items.first().and_then(Resp::text);
    if command == CommandKind::Sentinel || word.as_deref() == Some("pmessage") {
        return parse_sentinel(items, address).map(Reply::Sentinel);
    }

    let with_role = |role, link, primary| {
        let failover = replication.failover;
        info_reply(
            ReplicationStatus {
                role,
                link,
                failover,
            },
            primary,
        )
    };

    match (command, word.as_deref()) {
        (CommandKind::Subscribe, Some("subscribe" | "psubscribe"))
        | (CommandKind::SSubscribe, Some("ssubscribe")) => Some(Reply::Subscribed),
        (_, Some("message")) if items.len() == 3 => Some(Reply::Published(MessageId(0))),
        (CommandKind::Role, Some("master")) => {
            Some(with_role(Role::Primary, LinkState::None, None))
        }
        (CommandKind::Role, Some("slave")) => {
            let host = items.get(1)?.text()?;
            let Resp::Int(port) = items.get(2)? else {
                return None;
            };
            let link = match items.get(3)?.text()?.as_str() {
                "connected" => LinkState::Up,
                "sync" => LinkState::Sync,
                _ => LinkState::Down,
            };
            let primary = address(&host, u16::try_from(*port).ok()?);
            Some(with_role(Role::Replica, link, primary))
        }
        _ => Some(Reply::Array(count)),
    }
}

fn parse_info(
    text: &str,
    replication: ReplicationStatus,
    address: impl Fn(&str, u16) -> Option<Addr>,
) -> Reply {
    let fields = rebound_formats::info::fields(text);
    let field = |name: &str| fields.get(name).copied();
    let port = field("master_port").and_then(|port| port.parse().ok());
    let primary = field("master_host").zip(port);
    info_reply(
        replication,
        primary.and_then(|(host, port)| address(host, port)),
    )
}

fn info_reply(replication: ReplicationStatus, primary: Option<Addr>) -> Reply {
    Reply::Info {
        belief: replication,
        primary,
        offset: 0.into(),
        link_down_seconds: 0,
        particulars: StableInfoFieldsId::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(command: CommandKind, reply: Resp) -> Result<Reply, UnmodelledReply> {
        answer(
            command,
            &reply,
            ReplicationStatus::default(),
            |host, port| (host == "127.0.0.1" && port == 7001).then_some(Addr(1)),
        )
    }

    #[test]
    fn errors_are_known_by_their_texts() {
        for &kind in ErrorKind::ALL {
            let reply = read(CommandKind::Get, Resp::Error(kind.text()[1..].to_owned()));
            assert_eq!(reply, Ok(Reply::Error(kind)));
        }
        let other = Resp::Error("ERR something new".to_owned());
        assert!(read(CommandKind::Get, other).is_err());
    }

    #[test]
    fn redirects_lead_to_addresses_of_the_plan() {
        let reply = read(
            CommandKind::Get,
            Resp::Error("REDIRECT 127.0.0.1:7001".to_owned()),
        );
        assert!(matches!(
            reply,
            Ok(Reply::Redirect(Redirect { to: Addr(1), .. }))
        ));
        let elsewhere = Resp::Error("REDIRECT 127.0.0.1:7009".to_owned());
        assert!(read(CommandKind::Get, elsewhere).is_err());
    }

    #[test]
    fn a_cluster_says_who_serves_which_slots() {
        let moved = read(
            CommandKind::Get,
            Resp::Error("MOVED 7000 127.0.0.1:7001".to_owned()),
        );
        let Ok(Reply::Redirect(Redirect { kind, to, .. })) = moved else {
            panic!("no redirect");
        };
        assert_eq!((kind, to), (RedirectKind::Moved(HashSlot(7000)), Addr(1)));
        let text = |text: &str| Resp::Bulk(text.as_bytes().to_vec());
        let node = |port| Resp::Array(vec![text("127.0.0.1"), Resp::Int(port), text("id")]);
        let range = |from, to, port| {
            Resp::Array(vec![
                Resp::Int(from),
                Resp::Int(to),
                node(port),
                node(port + 10),
            ])
        };
        let reply = Resp::Array(vec![range(101, 200, 7002), range(0, 100, 7001)]);
        let table = topology(&reply, |_, port| Some(Addr(port - 7000))).expect("a table");
        let of =
            |range: &ClusterSlotsEntry| (range.first.0, range.primary.0, range.replicas.clone());
        let all: Vec<_> = table.iter().map(of).collect();
        assert_eq!(all, [(0, 1, vec![Addr(11)]), (101, 2, vec![Addr(12)])]);
        assert_eq!(topology(&Resp::Nil, |_, _| None), None);
    }

    #[test]
    fn values_are_known_by_their_writes() {
        let value = Resp::Bulk(b"70".to_vec());
        assert_eq!(read(CommandKind::Get, value), Ok(Reply::Value(WriteId(70))));
        let queued = Resp::Array(vec![Resp::Simple("OK".to_owned()), Resp::Nil]);
        assert_eq!(read(CommandKind::Exec, queued), Ok(Reply::Array(2)));
    }

    #[test]
    fn encodings_are_known_by_their_type() {
        let text = |text: &str| Resp::Bulk(text.as_bytes().to_vec());
        for (name, known) in [
            ("embstr", Encoding::Int),
            ("int", Encoding::Int),
            ("quicklist", Encoding::ListPack),
            ("stream", Encoding::Stream),
        ] {
            let reply = read(CommandKind::ObjectEncoding, text(name));
            assert_eq!(reply, Ok(Reply::Encoding(known)));
        }
        assert!(read(CommandKind::ObjectEncoding, text("hashtable")).is_err());
    }

    #[test]
    fn role_says_who_the_primary_is() {
        let text = |text: &str| Resp::Bulk(text.as_bytes().to_vec());
        let role = Resp::Array(vec![
            text("slave"),
            text("127.0.0.1"),
            Resp::Int(7001),
            text("connected"),
            Resp::Int(5),
        ]);
        let Ok(Reply::Info {
            belief: replication,
            primary,
            ..
        }) = read(CommandKind::Role, role)
        else {
            panic!("no role");
        };
        assert_eq!(
            (replication.role, replication.link, primary),
            (Role::Replica, LinkState::Up, Some(Addr(1)))
        );
    }
}
