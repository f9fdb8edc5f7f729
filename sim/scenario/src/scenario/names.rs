//! What nodes, clients, hosts and addresses are called, by everything that names them to a reader.

use crate::guests::Visit;
use crate::scenario::{Plan, SENTINEL};
use rebound_client::ClientId;
use rebound_net::HostId;
use rebound_server::sentinel::{Party, SentinelId};
use rebound_server::valkey::{Addr, AddressBook, NodeId};

impl Plan {
    /// What its nodes, clients, hosts and addresses are called.
    pub fn names(&self) -> Names<'_> {
        Names::new(self)
    }
}

/// The names of a plan's hosts.
#[derive(Copy, Clone)]
pub struct Names<'a> {
    plan: &'a Plan,
}

impl<'a> Names<'a> {
    /// What the only host is called that is not one of the plan's.
    pub const OPERATOR: &'static str = "the operator";

    /// The names in `plan`.
    pub fn new(plan: &'a Plan) -> Names<'a> {
        Names { plan }
    }

    /// The scenario's name.
    pub fn scenario(&self) -> &'a str {
        &self.plan.name
    }

    /// A node's name.
    pub fn node(&self, node: NodeId) -> &'a str {
        self.plan.node_name(node)
    }

    /// A client as `group/number`, numbered from zero.
    pub fn client(&self, client: ClientId) -> String {
        self.plan.client_name(client)
    }

    /// A host: a node's name or a client's.
    pub fn host(&self, host: HostId) -> String {
        match self.role(host) {
            HostRole::Node(node) => self.node(node).to_owned(),
            HostRole::Client(client) => self.client(client),
            HostRole::Operator => Names::OPERATOR.to_owned(),
            HostRole::Sentinel(sentinel) => self.sentinel(sentinel),
        }
    }

    /// The host that a fault's path leads to: a node has another end on the cluster bus.
    pub fn end(&self, host: HostId) -> String {
        let own = self
            .plan
            .node_at(host)
            .map(|node| self.plan.node_host(node));
        match own {
            Some(own) if own != host => format!("{}'s end of the cluster bus", self.host(host)),
            Some(_) | None => self.host(host),
        }
    }

    /// A Sentinel, numbered from zero as clients are.
    pub fn sentinel(&self, sentinel: SentinelId) -> String {
        format!("{SENTINEL}/{}", sentinel.0)
    }

    /// Whom a Sentinel knows.
    pub fn party(&self, party: Party) -> String {
        match party {
            Party::Node(node) => self.node(node).to_owned(),
            Party::Sentinel(sentinel) => self.sentinel(sentinel),
        }
    }

    /// The host of whom a Sentinel knows.
    pub fn party_host(&self, party: Party) -> HostId {
        match party {
            Party::Node(node) => self.plan.node_host(node),
            Party::Sentinel(sentinel) => self.plan.sentinel_host(sentinel),
        }
    }

    /// The host of a client.
    pub fn client_host(&self, client: ClientId) -> HostId {
        self.plan.client_host(client)
    }

    /// Whether a host is a node or a client, and which.
    pub fn role(&self, host: HostId) -> HostRole {
        if host == OPERATOR {
            return HostRole::Operator;
        }
        if let Some(sentinel) = self.plan.sentinel_at(host) {
            return HostRole::Sentinel(sentinel);
        }
        match self.plan.node_at(host) {
            Some(node) => HostRole::Node(node),
            None => HostRole::Client(ClientId(host.0 - self.plan.servers())),
        }
    }

    /// What real clients said and were told, if the run is of them.
    pub fn visit(&self) -> Option<&'a dyn Visit> {
        self.plan.visit.as_deref()
    }

    /// A key: its number, or what real clients call it.
    pub fn key(&self, key: u32) -> String {
        let named = self.visit().and_then(|visit| visit.key(key));
        named.map_or_else(|| key.to_string(), str::to_owned)
    }

    /// A channel: its number, or what real clients call it.
    pub fn channel(&self, channel: u32) -> String {
        let named = self.visit().and_then(|visit| visit.channel(channel));
        named.map_or_else(|| channel.to_string(), str::to_owned)
    }

    /// Which node listens where.
    pub fn addresses(&self) -> &'a AddressBook {
        &self.plan.addresses
    }

    /// An address as `host:port`.
    pub fn address(&self, addr: Addr) -> String {
        self.plan.addresses.text(addr)
    }

    /// Who listens at an address: the node's name, or `host:port` where nobody does.
    pub fn listener(&self, addr: Addr) -> String {
        match self.plan.addresses.node(addr) {
            Some(node) => self.node(node).to_owned(),
            None => self.address(addr),
        }
    }

    /// The address that a node is a replica of when the run starts.
    pub fn first_primary(&self, node: NodeId) -> Option<Addr> {
        self.plan.nodes[usize::from(node.0)]
            .replica_of
            .map(AddressBook::of)
    }

    /// The longest name of a host, in characters, for columns.
    pub fn width(&self) -> usize {
        let nodes = self.plan.nodes.iter().map(|node| node.name.chars().count());
        let groups = self.plan.groups.iter().map(|group| {
            let digits = group.count.saturating_sub(1).to_string().len();
            group.name.chars().count() + 1 + digits
        });
        let sentinels = self.plan.sentinels();
        let sentinels = sentinels.map(|sentinel| self.sentinel(sentinel).len());
        nodes.chain(groups).chain(sentinels).max().unwrap_or(0)
    }

    /// How many nodes there are.
    pub fn nodes(&self) -> usize {
        self.plan.nodes.len()
    }

    /// The node of that name.
    ///
    /// # Errors
    /// A sentence that lists the nodes there are.
    pub fn node_named(&self, text: &str) -> Result<NodeId, String> {
        let index = self.plan.nodes.iter().position(|node| node.name == text);
        index.map(|index| NodeId(index as u16)).ok_or_else(|| {
            let nodes: Vec<_> = self.plan.nodes.iter().map(|n| n.name.as_str()).collect();
            format!("no node \"{text}\": there are {}", nodes.join(", "))
        })
    }

    /// The client called `group/number`, or simply its number through all groups.
    ///
    /// # Errors
    /// A sentence that says which clients there are.
    pub fn client_named(&self, text: &str) -> Result<ClientId, String> {
        let total = self.plan.clients();
        let none = || {
            let groups = self.plan.groups.iter().filter(|g| g.count > 0);
            let groups: Vec<_> = groups
                .map(|g| format!("{0}/0 to {0}/{1}", g.name, g.count - 1))
                .collect();
            format!(
                "no client \"{text}\": there are {} (or 0 to {} through all groups)",
                groups.join(", "),
                total.saturating_sub(1)
            )
        };
        if let Some((group, number)) = text.rsplit_once('/') {
            let number: u32 = number.parse().map_err(|_| none())?;
            let mut first = 0;
            for candidate in &self.plan.groups {
                if candidate.name == group && number < candidate.count {
                    return Ok(ClientId(first + number));
                }
                first += candidate.count;
            }
            return Err(none());
        }
        match text.parse() {
            Ok(number) if number < total => Ok(ClientId(number)),
            Ok(_) | Err(_) => Err(none()),
        }
    }
}

/// What a host is.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum HostRole {
    /// A server.
    Node(NodeId),
    /// A client.
    Client(ClientId),
    /// The operator, who works on the node's own machine.
    Operator,
    /// A Sentinel.
    Sentinel(SentinelId),
}

/// The host from which servers say that an operator's commands come.
const OPERATOR: HostId = HostId(u32::MAX);
