//! The display names of nodes, clients, hosts and addresses.

use crate::scenario::external_clients::RecordedClients;
use crate::scenario::{Plan, SENTINEL};
use rebound_client::ClientId;
use rebound_net::HostId;
use rebound_server::sentinel::{InstanceId, SentinelId};
use rebound_server::text::QuotedName;
use rebound_server::valkey::{Addr, AddressBook, NodeId, shard_channel_key};

impl Plan {
    /// Returns the display names of the plan's nodes, clients, hosts and addresses.
    pub fn names(&self) -> DisplayNames<'_> {
        DisplayNames::new(self)
    }

    /// Returns a node's name for a sentence.
    pub fn quoted_node(&self, node: NodeId) -> QuotedName<'_> {
        self.names().quoted_node(node)
    }
}

/// A view of a plan that maps identifiers to display names.
#[derive(Copy, Clone)]
pub struct DisplayNames<'a> {
    plan: &'a Plan,
    /// True if nodes have their [short names](Self::short_node).
    is_short: bool,
    is_quoted: bool,
}

impl<'a> DisplayNames<'a> {
    /// The name of the operator, who is not one of the plan's hosts.
    pub const OPERATOR: &'static str = "the operator";

    /// Creates the view of `plan`.
    pub fn new(plan: &'a Plan) -> DisplayNames<'a> {
        DisplayNames {
            plan,
            is_short: false,
            is_quoted: false,
        }
    }

    /// Returns the view in which nodes have their [short names](Self::short_node).
    pub fn shortened(self) -> DisplayNames<'a> {
        DisplayNames {
            is_short: true,
            ..self
        }
    }

    /// Returns the view for sentences, in which `host`, `end`, `party` and `listener` quote a node.
    pub fn quoted(mut self) -> DisplayNames<'a> {
        self.is_quoted = true;
        self
    }

    /// Returns a node's name for a sentence.
    pub fn quoted_node(&self, node: NodeId) -> QuotedName<'a> {
        QuotedName(self.node(node))
    }

    fn node_text(&self, node: NodeId) -> String {
        if self.is_quoted {
            self.quoted_node(node).to_string()
        } else {
            self.node(node).to_owned()
        }
    }

    /// Returns the scenario's name.
    pub fn scenario(&self) -> &'a str {
        &self.plan.name
    }

    /// Returns the name under which Sentinels monitor the primary.
    pub fn sentinel_service(&self) -> &'a str {
        self.plan.sentinel_service()
    }

    /// Returns a node's name.
    pub fn node(&self, node: NodeId) -> &'a str {
        if self.is_short {
            self.short_node(node)
        } else {
            self.plan.node_name(node)
        }
    }

    /// Returns a node's name without the domain that all nodes share, such as `cache-0` for
    /// `cache-0.cache.svc`. An IP address stays whole.
    pub fn short_node(&self, node: NodeId) -> &'a str {
        let name = self.plan.node_name(node);
        let nodes = &self.plan.nodes;
        let is_host_name = name.starts_with(|first: char| first.is_ascii_alphabetic());
        if !is_host_name || nodes.len() <= 1 {
            return name;
        }

        let is_shared = |dot: &usize| {
            nodes
                .iter()
                .all(|other| other.name.ends_with(&name[*dot..]))
        };
        let mut dots = name.match_indices('.').map(|(dot, _)| dot);
        dots.find(is_shared).map_or(name, |dot| &name[..dot])
    }

    /// Returns a client's name, `group/number`, numbered from zero.
    pub fn client(&self, client: ClientId) -> String {
        self.plan.client_name(client)
    }

    /// Returns the name of the node, client or Sentinel on a host.
    pub fn host(&self, host: HostId) -> String {
        match self.role(host) {
            HostRole::Node(node) => self.node_text(node),
            HostRole::Client(client) => self.client(client),
            HostRole::Operator => DisplayNames::OPERATOR.to_owned(),
            HostRole::Sentinel(sentinel) => self.sentinel(sentinel),
        }
    }

    /// Returns the name of the program on a host, if there is one.
    pub fn program(&self, host: HostId) -> Option<&'a str> {
        Some(self.plan.program_name(self.plan.program_at(host)?))
    }

    /// Like [`host`](Self::host), but distinguishes a node's end of the cluster bus from the node.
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

    /// Returns a Sentinel's name, `sentinel/number`, numbered from zero.
    pub fn sentinel(&self, sentinel: SentinelId) -> String {
        format!("{SENTINEL}/{}", sentinel.0)
    }

    /// Returns the name of a node or Sentinel.
    pub fn party(&self, instance: InstanceId) -> String {
        match instance {
            InstanceId::Node(node) => self.node_text(node),
            InstanceId::Sentinel(sentinel) => self.sentinel(sentinel),
        }
    }

    /// Returns the host of a node or Sentinel.
    pub fn party_host(&self, instance: InstanceId) -> HostId {
        match instance {
            InstanceId::Node(node) => self.plan.node_host(node),
            InstanceId::Sentinel(sentinel) => self.plan.sentinel_host(sentinel),
        }
    }

    /// Returns the host of a client.
    pub fn client_host(&self, client: ClientId) -> HostId {
        self.plan.client_host(client)
    }

    /// Returns the node, client, Sentinel or operator on a host.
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

    /// Returns the recording, if the run has external clients.
    pub fn visit(&self) -> Option<&'a dyn RecordedClients> {
        self.plan.visit.as_deref()
    }

    /// Returns a key's name as it is sent to a server, such as `5`, or `{0}:5` in a cluster.
    pub fn key(&self, key: u32) -> String {
        let mut name = String::new();
        self.push_key(&mut name, key);
        name
    }

    /// Appends a [key's name](Self::key) to `text`.
    pub fn push_key(&self, text: &mut String, key: u32) {
        match self.visit().and_then(|visit| visit.key(key)) {
            Some(name) => text.push_str(name),
            None => super::request::push_key(text, key, self.plan.cluster.as_ref()),
        }
    }

    /// Returns the external clients' name for a channel, or else its number: `5`, or `shard:5` for
    /// a shard channel.
    pub fn channel(&self, channel: u32) -> String {
        if let Some(key) = shard_channel_key(channel) {
            return format!("shard:{key}");
        }
        let named = self.visit().and_then(|visit| visit.channel(channel));
        named.map_or_else(|| channel.to_string(), str::to_owned)
    }

    /// Returns the plan's address book.
    pub fn addresses(&self) -> &'a AddressBook {
        &self.plan.addresses
    }

    /// Formats an address as `host:port`.
    pub fn address(&self, addr: Addr) -> String {
        self.plan.addresses.text(addr)
    }

    /// Returns the name of the node that listens at `addr`, or `host:port` if none does.
    pub fn listener(&self, addr: Addr) -> String {
        match self.plan.addresses.node(addr) {
            Some(node) if addr == AddressBook::of(node) => self.node_text(node),
            Some(_) | None => self.address(addr),
        }
    }

    /// Returns the name by which a scenario refers to `addr`: that of its node, or else its host.
    pub fn host_at(&self, addr: Addr) -> &'a str {
        let entry = self.plan.addresses.entry(addr);
        (entry.node.filter(|node| addr == AddressBook::of(*node)))
            .map_or(&entry.host, |node| self.node(node))
    }

    /// Returns the address that a node replicates from at the start.
    pub fn first_primary(&self, node: NodeId) -> Option<Addr> {
        self.plan.nodes[usize::from(node.0)]
            .replica_of
            .map(AddressBook::of)
    }

    /// Returns the length of the longest host name in characters, for aligning columns.
    pub fn width(&self) -> usize {
        let nodes = self.plan.nodes.iter().map(|node| node.name.chars().count());
        let groups = self.plan.groups.iter().enumerate().map(|(index, group)| {
            let digits = group.count.saturating_sub(1).to_string().len();
            let name_lengths = self
                .plan
                .named_clients(index)
                .iter()
                .map(|client| client.name.len());
            group.name.chars().count() + 1 + name_lengths.max().unwrap_or(digits)
        });
        let sentinels = self.plan.sentinels();
        let sentinels = sentinels.map(|sentinel| self.sentinel(sentinel).len());
        nodes.chain(groups).chain(sentinels).max().unwrap_or(0)
    }

    /// Returns `false` for a program without a scenario, whose only node is a placeholder.
    pub fn has_servers(&self) -> bool {
        self.scenario() != super::programs::NO_SCENARIO
    }

    /// Returns the number of nodes.
    pub fn nodes(&self) -> usize {
        self.plan.nodes.len()
    }

    /// Lists the names of the nodes. Beyond 16, it gives the first few and the last.
    fn list_nodes(&self) -> String {
        let nodes: Vec<_> = self.plan.nodes.iter().map(|n| n.name.as_str()).collect();
        match nodes[..] {
            [.., last] if nodes.len() > 16 => format!("{}, … {last}", nodes[..6].join(", ")),
            _ => nodes.join(", "),
        }
    }

    /// Looks up a node by name.
    ///
    /// # Errors
    /// A sentence that lists the nodes.
    pub fn node_named(&self, text: &str) -> Result<NodeId, String> {
        let index = self.plan.nodes.iter().position(|node| node.name == text);
        index
            .map(|index| NodeId(index as u16))
            .ok_or_else(|| format!("no node \"{text}\": there are {}", self.list_nodes()))
    }

    /// Looks up a client by `group/number`, or by its number across all groups.
    ///
    /// # Errors
    /// A sentence that lists the clients.
    pub fn client_named(&self, text: &str) -> Result<ClientId, String> {
        let total = self.plan.clients();
        let no_such_client = || {
            let groups = self.plan.groups.iter().filter(|group| group.count > 0);
            let groups: Vec<_> = groups
                .map(|group| format!("{0}/0 to {0}/{1}", group.name, group.count - 1))
                .collect();
            format!(
                "no client \"{text}\": there are {} (or 0 to {} through all groups)",
                groups.join(", "),
                total.saturating_sub(1)
            )
        };

        // Real clients are numbered after the modelled ones, and are found by their display names.
        let mut external = (self.plan.modelled_clients()..total).map(ClientId);
        if let Some(client) = external.find(|client| self.client(*client) == text) {
            return Ok(client);
        }

        if let Some((group, number)) = text.rsplit_once('/') {
            let number: u32 = number.parse().map_err(|_| no_such_client())?;
            let mut first = 0;
            for candidate in &self.plan.groups {
                if candidate.name == group && number < candidate.count {
                    return Ok(ClientId(first + number));
                }
                first += candidate.count;
            }
            return Err(no_such_client());
        }

        match text.parse() {
            Ok(number) if number < total => Ok(ClientId(number)),
            Ok(_) | Err(_) => Err(no_such_client()),
        }
    }
}

/// The occupant of a host.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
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

/// The host that servers report as the source of an operator's commands.
const OPERATOR: HostId = HostId(u32::MAX);
