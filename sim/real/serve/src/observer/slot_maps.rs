//! The slot maps that servers have sent to real clients.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::RangeInclusive;
use std::sync::Arc;

use rebound_engine::Time;
use rebound_formats::cluster_nodes::ClusterNodesLine;
use rebound_host::address_of_host;
use rebound_sim::valkey::{Addr, CommandKind, ExternalRequestId, HashSlot};

use super::TrafficObserver;
use crate::config::SessionConfig;
use crate::resp::Arg;
use crate::resp::tokens::{RespToken, elements};

/// A node in a reply, by its host and port.
type ListedNode = (String, u16);

/// The contents of a slot map, with each node as `N`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct SlotMapContents<N> {
    /// Each range of slots with its primary.
    owners: Vec<(RangeInclusive<u16>, N)>,
    /// The nodes that it lists by IP address.
    pub ip_addresses: Vec<N>,
}

/// A reply to `CLUSTER SLOTS`, `CLUSTER SHARDS` or `CLUSTER NODES`.
#[derive(Debug)]
pub(crate) struct ObservedSlotMap {
    pub command: CommandKind,
    /// The time of its request. The server knew at least as much when it answered.
    pub asked_at: Time,
    /// [`Time::NEVER`] until it has reached the client.
    pub received_at: Time,
    pub contents: Arc<SlotMapContents<Addr>>,
}

/// The slot maps of a run, by the request that each answers.
pub(crate) type ObservedSlotMaps = BTreeMap<ExternalRequestId, ObservedSlotMap>;

/// Returns the command, if a request asks for the slot map.
pub(crate) fn slot_map_command(args: &[Arg]) -> Option<CommandKind> {
    let [name, subcommand] = args else {
        return None;
    };
    if !name.is_keyword("cluster") {
        return None;
    }

    let commands = [
        ("slots", CommandKind::ClusterSlots),
        ("shards", CommandKind::ClusterShards),
        ("nodes", CommandKind::ClusterNodes),
    ];
    let found = commands
        .iter()
        .find(|(word, _)| subcommand.is_keyword(word));
    found.map(|(_, command)| *command)
}

fn text(value: &[RespToken]) -> String {
    String::from_utf8_lossy(&value[0].text).into_owned()
}

/// Redis 7.0.0 gives the numbers of `CLUSTER SHARDS` as strings.
fn number(value: &[RespToken]) -> Option<u16> {
    text(value).parse().ok()
}

/// Returns a field of a map, which RESP2 sends as an array of names and values.
fn field<'a>(map: &'a [RespToken], name: &str) -> Option<&'a [RespToken]> {
    let mut items = elements(map);
    while let Some(key) = items.next() {
        let value = items.next()?;
        if key[0].text == name.as_bytes() {
            return Some(value);
        }
    }
    None
}

impl SlotMapContents<ListedNode> {
    fn parse(command: CommandKind, reply: &[RespToken]) -> Option<Self> {
        let mut contents = SlotMapContents {
            owners: Vec::new(),
            ip_addresses: Vec::new(),
        };

        if command == CommandKind::ClusterNodes {
            for line in text(reply).lines().filter_map(ClusterNodesLine::parse) {
                contents.add_line(&line)?;
            }
        } else if command == CommandKind::ClusterSlots {
            for range in elements(reply) {
                contents.add_range(range)?;
            }
        } else {
            for shard in elements(reply) {
                contents.add_shard(shard)?;
            }
        }
        Some(contents)
    }

    fn add_node(&mut self, node: &ListedNode) {
        if node.0.parse::<Ipv4Addr>().is_ok() && !self.ip_addresses.contains(node) {
            self.ip_addresses.push(node.clone());
        }
    }

    fn add_line(&mut self, line: &ClusterNodesLine<'_>) -> Option<()> {
        let (host, port) = line.address()?;
        let node = (host.to_owned(), port);
        self.add_node(&node);

        for (first, last) in line.slot_ranges().flatten() {
            self.owners.push((first..=last, node.clone()));
        }
        Some(())
    }

    fn add_range(&mut self, range: &[RespToken]) -> Option<()> {
        let mut items = elements(range);
        let slots = number(items.next()?)?..=number(items.next()?)?;

        // The primary is the first node.
        for (index, node) in items.enumerate() {
            let mut fields = elements(node);
            let node = (text(fields.next()?), number(fields.next()?)?);
            self.add_node(&node);
            if index == 0 {
                self.owners.push((slots.clone(), node));
            }
        }
        Some(())
    }

    fn add_shard(&mut self, shard: &[RespToken]) -> Option<()> {
        let mut primary = None;
        for entry in elements(field(shard, "nodes")?) {
            let port = field(entry, "port").or_else(|| field(entry, "tls-port"))?;
            let node = (text(field(entry, "endpoint")?), number(port)?);
            self.add_node(&node);

            // A shard lists a failed primary beside its successor.
            let is_primary = text(field(entry, "role")?) != "replica";
            let has_failed = text(field(entry, "health")?) == "fail";
            if is_primary && (primary.is_none() || !has_failed) {
                primary = Some(node);
            }
        }

        let ends: Vec<u16> = elements(field(shard, "slots")?)
            .map(number)
            .collect::<Option<_>>()?;
        if let Some(primary) = primary {
            for ends in ends.chunks_exact(2) {
                self.owners.push((ends[0]..=ends[1], primary.clone()));
            }
        }
        Some(())
    }

    /// Returns `None` if an owner is at no address of the scenario, as when its host is left empty.
    fn resolve(self, config: &SessionConfig) -> Option<SlotMapContents<Addr>> {
        let address = |(host, port): &ListedNode| {
            let socket = host.parse().map(|ip| SocketAddrV4::new(ip, *port));
            let listener = socket.ok().and_then(|socket| config.address_at(socket));
            listener.or_else(|| address_of_host(&config.plan, host))
        };

        let mut owners = Vec::new();
        for (slots, node) in self.owners {
            owners.push((slots, address(&node)?));
        }
        Some(SlotMapContents {
            owners,
            ip_addresses: self.ip_addresses.iter().filter_map(address).collect(),
        })
    }
}

impl<N> SlotMapContents<N> {
    pub(crate) fn owner(&self, slot: HashSlot) -> Option<&N> {
        let mut owners = self.owners.iter();
        let (_, owner) = owners.find(|(slots, _)| slots.contains(&slot.0))?;
        Some(owner)
    }
}

impl TrafficObserver {
    /// Records the reply to a request for the slot map, unless it is an error or cannot be read.
    pub(crate) fn on_slot_map(
        &mut self,
        config: &SessionConfig,
        request: ExternalRequestId,
        asked_at: Time,
        command: CommandKind,
        reply: &[RespToken],
    ) {
        if b"-!+".contains(&reply[0].kind) {
            return;
        }
        let parsed = SlotMapContents::parse(command, reply);
        let Some(contents) = parsed.and_then(|contents| contents.resolve(config)) else {
            return;
        };

        // A client can fetch the same map thousands of times.
        let contents = match self.slot_maps.last_key_value() {
            Some((_, last)) if *last.contents == contents => Arc::clone(&last.contents),
            Some(_) | None => Arc::new(contents),
        };
        let map = ObservedSlotMap {
            command,
            asked_at,
            received_at: Time::NEVER,
            contents,
        };
        self.slot_maps.insert(request, map);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::tokens::split_reply;
    use crate::resp::{RespFrame, RespVersion};

    /// Returns the host that a reply lists for slot 7, which must be the same in both protocols.
    fn owner(command: CommandKind, reply: &RespFrame) -> Option<String> {
        let [old, new] = [RespVersion::Resp2, RespVersion::Resp3].map(|protocol| {
            let mut bytes = Vec::new();
            reply.encode(protocol, &mut bytes);
            let (tokens, _) = split_reply(&bytes).expect("a whole reply");
            let contents = SlotMapContents::parse(command, &tokens).expect("a map");
            contents.owner(HashSlot(7)).map(|(host, _)| host.clone())
        });
        assert_eq!(old, new);
        old
    }

    #[test]
    fn each_form_of_the_map_gives_the_primary_of_a_slot() {
        let node = |host| RespFrame::array([RespFrame::text(host), RespFrame::number(6379)]);
        let range = [0, 9].map(RespFrame::number).into_iter();
        let slots = RespFrame::array([RespFrame::array(range.chain([node("a"), node("b")]))]);
        assert_eq!(owner(CommandKind::ClusterSlots, &slots).unwrap(), "a");

        let lines = "1 b:6379@0 slave 2 0 0 1 connected\n2 a:6379@0 master - 0 0 1 connected 0-9\n";
        let nodes = RespFrame::Verbatim(lines.to_owned());
        assert_eq!(owner(CommandKind::ClusterNodes, &nodes).unwrap(), "a");

        let member = |(host, role, health)| {
            RespFrame::Map(vec![
                ("port", RespFrame::number(6379)),
                ("endpoint", RespFrame::text(host)),
                ("role", RespFrame::text(role)),
                ("health", RespFrame::text(health)),
            ])
        };
        let shards = |ends: &[u16]| {
            let members = [("old", "master", "fail"), ("a", "master", "online")];
            let ends = ends.iter().copied().map(RespFrame::number);
            RespFrame::array([RespFrame::Map(vec![
                ("slots", RespFrame::array(ends)),
                ("nodes", RespFrame::array(members.map(member))),
            ])])
        };
        let command = CommandKind::ClusterShards;
        assert_eq!(owner(command, &shards(&[0, 9])).unwrap(), "a");
        assert_eq!(owner(command, &shards(&[])), None);
    }
}
