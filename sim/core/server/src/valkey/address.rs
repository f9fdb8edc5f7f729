//! Server addresses: a host name and a port, compared as strings.

use std::net::Ipv6Addr;

use rebound_engine::hashed;

/// An index into the [`AddressBook`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Addr(pub u16);

hashed!(struct Addr(number));

/// The index of a node in the scenario.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u16);

hashed!(struct NodeId(number));

/// The capacity of a book. It is small because `intern` does a linear search.
const CAPACITY: usize = 5_000;

/// An entry of the [`AddressBook`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddressEntry {
    /// The host name, as the scenario spells it.
    pub host: String,
    /// The TCP port.
    pub port: u16,
    /// The node that listens at this address, if any.
    pub node: Option<NodeId>,
}

/// The table of all addresses in a run. The nodes come first, in order, so `Addr(n.0)` is the
/// announced address of node `n`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AddressBook {
    entries: Vec<AddressEntry>,
    /// The client-facing address of each node in cluster mode.
    endpoints: Vec<Addr>,
    /// The name of each node: its host, or `host:port`.
    names: Vec<String>,
    /// The address at which each node listens, which a restart can change.
    current: Vec<Addr>,
}

/// Splits `HOST`, `HOST:PORT`, `IPV6`, `[IPV6]` or `[IPV6]:PORT`. Returns `None` for anything else.
pub fn split_host_and_port(name: &str) -> Option<(&str, Option<u16>)> {
    let is_ipv6 = |host: &str| host.parse::<Ipv6Addr>().is_ok();
    if is_ipv6(name) {
        return Some((name, None));
    }

    let (host, port) = match name.rsplit_once(':') {
        Some((host, port)) if !name.ends_with(']') => {
            (host, Some(port.parse().ok().filter(|port| *port > 0)?))
        }
        _ => (name, None),
    };

    let bare = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    // `CLUSTER NODES` prints an IPv6 address and its port without brackets.
    let is_plain = bare.is_none() && !host.is_empty() && !host.contains([':', '[', ']']);
    let host = bare.unwrap_or(host);
    (is_plain || is_ipv6(host)).then_some((host, port))
}

impl AddressBook {
    /// Creates a book from the nodes' names and ports, in order. A name is a host or `host:port`.
    pub fn new(nodes: impl IntoIterator<Item = (String, u16)>) -> AddressBook {
        let (names, ports): (Vec<String>, Vec<u16>) = nodes.into_iter().unzip();
        let entry = |(index, (name, port)): (usize, (&String, u16))| AddressEntry {
            host: (split_host_and_port(name).map_or(&**name, |(host, _)| host)).to_owned(),
            port,
            node: Some(NodeId(
                u16::try_from(index).expect("fewer than 65,536 nodes"),
            )),
        };
        let entries: Vec<AddressEntry> = names.iter().zip(ports).enumerate().map(entry).collect();
        AddressBook {
            endpoints: (0..entries.len()).map(|n| Addr(n as u16)).collect(),
            current: (0..entries.len()).map(|n| Addr(n as u16)).collect(),
            entries,
            names,
        }
    }

    /// Sets the address that cluster redirects and topologies give for `node`.
    pub fn announce(&mut self, node: NodeId, endpoint: Addr) {
        self.endpoints[usize::from(node.0)] = endpoint;
    }

    /// Reserves `addr` for `node`, which can later [move](Self::move_node) there.
    pub fn reserve(&mut self, addr: Addr, node: NodeId) {
        self.entries[usize::from(addr.0)].node = Some(node);
    }

    /// Makes `node` listen at `addr`, and announce it unless it announces a host name.
    pub fn move_node(&mut self, node: NodeId, addr: Addr) {
        let old = std::mem::replace(&mut self.current[usize::from(node.0)], addr);
        if self.endpoint(node) == old {
            self.announce(node, addr);
        }
    }

    /// Returns the address at which `node` listens: [`AddressBook::of`], unless it has moved.
    #[inline]
    pub fn current(&self, node: NodeId) -> Addr {
        self.current[usize::from(node.0)]
    }

    /// Returns the client-facing address of `node` in a cluster: its announced host name, if it has
    /// one (`clusterNodePreferredEndpoint`, since 7.0, with `cluster-preferred-endpoint-type
    /// hostname`). Nodes reach each other at [`AddressBook::of`].
    #[inline]
    pub fn endpoint(&self, node: NodeId) -> Addr {
        self.endpoints[usize::from(node.0)]
    }

    /// Returns the address with this host and port, adding it if it is new. Like `findReplica`
    /// (8.0.1, replication.c:4739), this compares hosts case-insensitively, without DNS. A node's
    /// name also stands for its host.
    ///
    /// # Errors
    /// Fails if the book is full.
    pub fn intern(&mut self, host: &str, port: u16) -> Result<Addr, String> {
        let named = self.names.iter().position(|name| name == host);
        let host = &named
            .map_or(host, |node| &self.entries[node].host)
            .to_owned();
        let known =
            |entry: &AddressEntry| entry.port == port && entry.host.eq_ignore_ascii_case(host);
        match self.entries.iter().position(known) {
            Some(index) => Ok(Addr(index as u16)),
            None => self.add(host, port),
        }
    }

    /// Adds an address, even if another one has the same host and port.
    ///
    /// # Errors
    /// Fails if the book is full.
    pub fn add(&mut self, host: &str, port: u16) -> Result<Addr, String> {
        if self.entries.len() >= CAPACITY {
            return Err(format!("more than {CAPACITY} addresses"));
        }
        self.entries.push(AddressEntry {
            host: host.to_owned(),
            port,
            node: None,
        });
        Ok(Addr(self.entries.len() as u16 - 1))
    }

    /// Returns the host and port of `addr`.
    pub fn entry(&self, addr: Addr) -> &AddressEntry {
        &self.entries[usize::from(addr.0)]
    }

    /// Returns whether the book has an entry for `addr`.
    pub fn contains(&self, addr: Addr) -> bool {
        usize::from(addr.0) < self.entries.len()
    }

    /// Returns the node that listens at `addr`.
    #[inline]
    pub fn node(&self, addr: Addr) -> Option<NodeId> {
        self.entries[usize::from(addr.0)].node
    }

    /// Returns the nodes and their names, in order.
    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, &str)> {
        (0..).map(NodeId).zip(self.names.iter().map(String::as_str))
    }

    /// Returns the address of `node` at the start of a run.
    #[inline]
    pub const fn of(node: NodeId) -> Addr {
        Addr(node.0)
    }

    /// Formats `addr` as `host:port`, as in a `-REDIRECT`.
    pub fn text(&self, addr: Addr) -> String {
        let entry = self.entry(addr);
        format!("{}:{}", entry.host, entry.port)
    }
}
