//! Server addresses: a host name and a port, compared as strings.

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
}

impl AddressBook {
    /// Creates a book from the nodes' announced addresses, in order.
    pub fn new(nodes: impl IntoIterator<Item = (String, u16)>) -> AddressBook {
        let entry = |(index, (host, port))| AddressEntry {
            host,
            port,
            node: Some(NodeId(
                u16::try_from(index).expect("fewer than 65,536 nodes"),
            )),
        };
        let entries: Vec<AddressEntry> = nodes.into_iter().enumerate().map(entry).collect();
        AddressBook {
            endpoints: (0..entries.len()).map(|n| Addr(n as u16)).collect(),
            entries,
        }
    }

    /// Sets the address that cluster redirects and topologies give for `node`.
    pub fn announce(&mut self, node: NodeId, endpoint: Addr) {
        self.endpoints[usize::from(node.0)] = endpoint;
    }

    /// Returns the client-facing address of `node` in a cluster: its announced host name, if it has
    /// one (`clusterNodePreferredEndpoint`, since 7.0, with `cluster-preferred-endpoint-type
    /// hostname`). Nodes reach each other at [`AddressBook::of`].
    #[inline]
    pub fn endpoint(&self, node: NodeId) -> Addr {
        self.endpoints[usize::from(node.0)]
    }

    /// Returns the address with this host and port, adding it if it is new. Like `findReplica`
    /// (8.0.1, replication.c:4739), this compares hosts case-insensitively, without DNS.
    ///
    /// # Errors
    /// Fails if the book is full.
    pub fn intern(&mut self, host: &str, port: u16) -> Result<Addr, String> {
        let known =
            |entry: &AddressEntry| entry.port == port && entry.host.eq_ignore_ascii_case(host);
        let index = self.entries.iter().position(known).unwrap_or_else(|| {
            self.entries.push(AddressEntry {
                host: host.to_owned(),
                port,
                node: None,
            });
            self.entries.len() - 1
        });
        if index < CAPACITY {
            Ok(Addr(index as u16))
        } else {
            Err(format!("more than {CAPACITY} addresses"))
        }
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

    /// Returns the nodes and their host names, in order.
    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.entries.iter().filter_map(|entry| {
            let node = entry.node?;
            Some((node, entry.host.as_str()))
        })
    }

    /// Returns the announced address of `node`.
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
