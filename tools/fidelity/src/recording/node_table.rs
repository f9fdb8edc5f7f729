//! The table of a recording's servers, by name and by port.

use itertools::Itertools;
use rebound_sim::scenario::{quoted, truncate};
use rebound_sim::valkey::{AddressBook, NodeId};

use super::error::RecordingError;
use super::{RecordedEvent, RecordingFileLine};

/// A server of a recording.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedNode {
    /// The name: `A`, `B`, ….
    pub name: String,
    /// The server's own port.
    pub port: u16,
    /// The port of its proxy, which the server announces.
    pub announced: u16,
}

/// The servers of a recording, in the order of their first start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeTable {
    servers: Vec<RecordedNode>,
    host: String,
}

/// Limit on the list of names in an error message, in characters.
const MAX_NAMES_LENGTH: usize = 80;

impl NodeTable {
    /// Reads the servers from a recording's `start` lines.
    ///
    /// # Errors
    /// Fails if there are fewer than the two that a failover needs.
    pub fn of(recording: &[RecordingFileLine]) -> Result<NodeTable, RecordingError> {
        let mut servers: Vec<RecordedNode> = Vec::new();
        for (index, line) in recording.iter().enumerate() {
            let RecordedEvent::Start {
                node,
                port,
                announced,
            } = &line.event
            else {
                continue;
            };
            let announced = match announced {
                Some(announced) => *announced,
                None => port.checked_add(10).ok_or_else(|| {
                    let expected =
                        "a port below 65526, because its proxy listens on that port plus ten";
                    RecordingError::at(index, format!("port {port}"), expected)
                })?,
            };
            // A restarted server has several `start` lines.
            if servers.iter().all(|entry| entry.name != *node) {
                servers.push(RecordedNode {
                    name: node.clone(),
                    port: *port,
                    announced,
                });
            }
        }

        if servers.len() < 2 {
            return Err(RecordingError::whole(
                format!("{} \"start\" lines", servers.len()),
                "at least two servers, each with a \"start\" line",
            ));
        }

        let mut table = NodeTable {
            servers,
            host: "127.0.0.1".to_owned(),
        };
        if let Some(host) = recording.iter().find_map(|line| table.announced_host(line)) {
            table.host = host;
        }
        Ok(table)
    }

    /// Returns the host that an operator's command names together with a proxy's port.
    fn announced_host(&self, line: &RecordingFileLine) -> Option<String> {
        let RecordedEvent::Tx { cmd, .. } = &line.event else {
            return None;
        };
        let words: Vec<&str> = cmd.split_ascii_whitespace().collect();
        let pair = words.windows(2).find(|pair| {
            let port = pair[1].parse().ok();
            port.is_some_and(|port: u16| self.servers.iter().any(|m| m.announced == port))
        });
        pair.map(|pair| pair[0].to_owned())
    }

    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, &RecordedNode)> {
        let numbered = self.servers.iter().enumerate();
        numbered.map(|(index, entry)| (NodeId(index as u16), entry))
    }

    /// Returns all servers except `node`.
    pub(crate) fn other_nodes(&self, node: NodeId) -> impl Iterator<Item = NodeId> + use<> {
        let all = (0..self.servers.len() as u16).map(NodeId);
        all.filter(move |other| *other != node)
    }

    pub fn node(&self, name: &str) -> Option<NodeId> {
        let (id, _) = self.nodes().find(|(_, entry)| entry.name == name)?;
        Some(id)
    }

    /// Looks up the server that the line at `index` names.
    ///
    /// # Errors
    /// Fails if no such server was started.
    pub fn require(&self, name: &str, index: usize) -> Result<NodeId, RecordingError> {
        self.node(name).ok_or_else(|| {
            let names = self.servers.iter().map(|server| &server.name).join(", ");
            let names = truncate(&names, MAX_NAMES_LENGTH);
            let found = format!("the server {}", quoted(name));
            RecordingError::at(index, found, format!("one that was started: {names}"))
        })
    }

    /// Returns the server behind a proxy: `PB` is in front of `B`.
    pub(crate) fn behind_proxy(&self, proxy: &str) -> Option<NodeId> {
        self.node(proxy.strip_prefix('P')?)
    }

    /// Returns the lines of the proxy in front of `of`.
    pub(crate) fn proxy_lines<'a>(
        &'a self,
        recording: &'a [RecordingFileLine],
        of: NodeId,
    ) -> impl Iterator<Item = &'a RecordingFileLine> {
        let is_own = move |line: &&RecordingFileLine| self.behind_proxy(&line.who) == Some(of);
        recording.iter().filter(is_own)
    }

    /// Returns the node that connects to the proxy of `of`: the `named` one, or else the only other
    /// server.
    pub(crate) fn connecting_node(&self, named: Option<&str>, of: NodeId) -> Option<NodeId> {
        let only = (self.servers.len() == 2).then(|| self.next_node(of));
        named.and_then(|name| self.node(name)).or(only)
    }

    /// Returns the server that listens on or announces `port`.
    pub(crate) fn at_port(&self, port: u16) -> Option<NodeId> {
        let has = |entry: &RecordedNode| entry.port == port || entry.announced == port;
        let (id, _) = self.nodes().find(|(_, entry)| has(entry))?;
        Some(id)
    }

    pub fn name(&self, node: NodeId) -> &str {
        &self.servers[usize::from(node.0)].name
    }

    /// Returns the next server in round-robin order, which a client tries if it cannot reach
    /// `node`.
    pub fn next_node(&self, node: NodeId) -> NodeId {
        NodeId((node.0 + 1) % self.servers.len() as u16)
    }

    /// Returns the servers' announced addresses.
    pub fn addresses(&self) -> AddressBook {
        let announced = self
            .servers
            .iter()
            .map(|m| (self.host.clone(), m.announced));
        AddressBook::new(announced)
    }

    /// Replaces the servers' addresses in `text` by their names.
    pub fn with_names(&self, text: &str) -> String {
        let named = |word: &str| -> String {
            let port = word.rsplit_once(':').filter(|(host, _)| *host == self.host);
            let port: Option<u16> = port.and_then(|(_, port)| port.parse().ok());
            let found = port.and_then(|port| Some((self.at_port(port)?, port)));
            match found {
                None => word.to_owned(),
                Some((node, port)) if self.servers[usize::from(node.0)].announced == port => {
                    self.name(node).to_owned()
                }
                Some((node, _)) => format!("{}'s own port", self.name(node)),
            }
        };
        text.split(' ').map(named).join(" ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(node: &str, port: u16, announced: Option<u16>) -> RecordingFileLine {
        RecordingFileLine {
            t: 0.0,
            who: "lab".to_owned(),
            event: RecordedEvent::Start {
                node: node.to_owned(),
                port,
                announced,
            },
        }
    }

    #[test]
    fn servers_are_known_by_name_port_and_proxy() {
        let servers = NodeTable::of(&[start("A", 7001, None), start("B", 7002, Some(9999))]);
        let servers = servers.expect("two servers");
        assert_eq!(servers.node("B"), Some(NodeId(1)));
        assert_eq!(servers.behind_proxy("PB"), Some(NodeId(1)));
        assert_eq!(servers.at_port(7011), Some(NodeId(0)));
        assert_eq!(
            servers.with_names("-REDIRECT 127.0.0.1:9999"),
            "-REDIRECT B"
        );
        assert_eq!(
            servers.with_names("-REDIRECT 127.0.0.1:7002"),
            "-REDIRECT B's own port"
        );
        assert_eq!(servers.with_names("-MOVED 3 127.0.0.1:7011"), "-MOVED 3 A");
        assert_eq!(servers.next_node(NodeId(1)), NodeId(0));
    }

    #[test]
    fn one_server_is_no_failover() {
        let error = NodeTable::of(&[start("A", 7001, None)]).expect_err("one server");
        assert_eq!(
            error.to_string(),
            "found 1 \"start\" lines, expected at least two servers, each with a \"start\" line"
        );
        let error = NodeTable::of(&[start("A", 65530, None)]).expect_err("no port for the proxy");
        assert!(
            error.to_string().contains("line 1: found port 65530"),
            "{error}"
        );
    }
}
