//! Printable snapshots of nodes and clients, for `rebound replay --state`.

use std::fmt;

use rebound_sim::scenario::FormerDefaults;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ClusterStateReport, RunState};
use crate::format;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::client::ClientId;
use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::NodeId;

/// The state of a run at one instant: `rebound replay --state --format json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "StateReport")]
pub struct RunStateReport {
    /// Always `rebound.state/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The values that the scenario has taken from the defaults of format 1. Missing if there are none.
    #[serde(default, skip_serializing_if = "FormerDefaults::is_empty")]
    pub former_defaults: FormerDefaults,
    /// The behaviour that nodes followed.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// The time of the latest event, in nanoseconds of virtual time.
    pub at_ns: u64,
    /// The number of trace records up to that time.
    pub records: u64,
    /// All nodes.
    pub nodes: Vec<NodeStateReport>,
    /// The selected clients.
    pub clients: Vec<ClientStateReport>,
}

impl RunStateReport {
    /// The value of [`RunStateReport::schema`].
    pub(crate) const SCHEMA: &str = "rebound.state/1";
}

/// The state of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeStateReport {
    /// The node's name.
    pub node: String,
    /// True if the process runs and its host is on the network.
    pub up: bool,
    /// `primary` or `replica`. For a node that is down, its last role.
    pub role: String,
    /// The name of its primary, if it is a replica.
    pub replica_of: Option<String>,
    /// The link to its primary: `down`, `synchronizing` or `up`.
    pub link: Option<String>,
    /// Its replication ID. Absent until the node has reported one.
    pub replid: Option<String>,
    /// Its latest known replication offset.
    pub offset: u64,
    /// `no-failover`, `waiting-for-sync` or `failover-in-progress`.
    pub failover: String,
    /// The failover's target.
    pub target: Option<String>,
    /// True while a manual cluster failover pauses writes on this node.
    pub manual_failover: bool,
    /// Its cluster state. Absent outside cluster mode and for real servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterStateReport>,
    /// The number of commands that it has postponed.
    pub postponed: u64,
    /// True while it loads data and answers `-LOADING`.
    pub loading: bool,
    /// Its active faults.
    pub faults: Vec<ActiveFaultReport>,
}

/// An active fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ActiveFaultReport {
    /// The start, in nanoseconds of virtual time.
    pub since_ns: u64,
    /// A description of the fault.
    pub words: String,
}

/// The state of a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClientStateReport {
    /// The client's name, as `group/number`.
    pub client: String,
    /// The nodes to which it has a connection.
    pub connected_to: Vec<String>,
    /// The number of open connections. Some libraries leave one behind at every redirect.
    pub connections: u64,
    /// The nodes to which it is connecting.
    pub dialling: Vec<String>,
    /// Its unfinished commands, oldest first.
    pub open: Vec<OpenCommandReport>,
    /// Commands served so far.
    pub served: u64,
    /// Commands that have failed so far.
    pub failed: u64,
    /// Redirects followed so far.
    pub hops: u64,
    /// Redirects that were bounces.
    pub bounces: u64,
}

/// An unfinished command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OpenCommandReport {
    /// The command's name and the client's number for it, such as `GET #131`.
    pub command: String,
    /// The time of issue, in nanoseconds of virtual time.
    pub issued_at_ns: u64,
    /// Redirects followed so far.
    pub hops: u32,
    /// Redirects that were bounces.
    pub bounces: u32,
    /// A description of its latest progress.
    pub now: String,
    /// `true` if `now` is a redirect that `hops` does not count yet.
    #[serde(skip)]
    pub(super) has_new_redirect: bool,
}

impl RunState {
    /// Returns a printable snapshot of a node.
    pub fn node_state(&self, node: NodeId) -> NodeStateReport {
        let host = HostId(u32::from(node.0));
        let names = self.names();
        let state = self.node(node);
        let link = state.is.link.name();
        let faults = state.faults.iter().map(|(kind, since)| ActiveFaultReport {
            since_ns: since.nanos(),
            words: format::describe_fault(*kind, None),
        });

        NodeStateReport {
            node: names.node(node).to_owned(),
            up: state.up,
            role: state.is.role.name().to_owned(),
            replica_of: state.is.primary.map(|primary| names.listener(primary)),
            link: link.map(str::to_owned),
            replid: state
                .replication
                .map(|(replid, _)| format::format_replid(replid)),
            offset: state.replication.map_or(0, |(_, offset)| offset),
            failover: state.failover.name().to_owned(),
            target: state.target.map(|target| names.listener(target)),
            manual_failover: state.manual_failover(),
            cluster: ClusterStateReport::of(&state.membership, names),
            postponed: state.held.len() as u64,
            loading: state.loading,
            faults: faults.chain(self.faults_of_paths(host)).collect(),
        }
    }

    /// Returns the active faults of a host's paths, merging those of one kind and start time.
    fn faults_of_paths(&self, host: HostId) -> impl Iterator<Item = ActiveFaultReport> {
        let mut alike: Vec<(FaultKind, Time, Vec<HostId>)> = Vec::new();
        let own = self.plan.node_at(host);
        let paths = self.deployment.path_faults(host);
        let paths = paths.filter(|fault| self.plan.node_at(fault.to) != own);
        for fault in paths {
            let same =
                |(kind, since, _): &&mut (_, _, _)| (*kind, *since) == (fault.kind, fault.since);
            match alike.iter_mut().find(same) {
                Some((_, _, to)) => to.push(fault.to),
                None => alike.push((fault.kind, fault.since, vec![fault.to])),
            }
        }
        let names = self.names();
        alike
            .into_iter()
            .map(move |(kind, since, to)| ActiveFaultReport {
                since_ns: since.nanos(),
                words: format::describe_fault(kind, Some(&format::describe_far_ends(names, &to))),
            })
    }

    /// Returns a printable snapshot of a client.
    pub fn client_state(&self, client: ClientId) -> ClientStateReport {
        self.client(client).state(self.names(), client)
    }

    /// Returns a snapshot of all nodes and of `clients`.
    pub fn report(&self, seed: u64, clients: impl Iterator<Item = ClientId>) -> RunStateReport {
        RunStateReport {
            schema: RunStateReport::SCHEMA.to_owned(),
            scenario: self.names().scenario().to_owned(),
            former_defaults: FormerDefaults::default(),
            version: self.version.name.to_owned(),
            seed: seed.to_string(),
            at_ns: self.at.nanos(),
            records: self.records,
            nodes: self
                .nodes()
                .map(|(node, _)| self.node_state(node))
                .collect(),
            clients: clients.map(|client| self.client_state(client)).collect(),
        }
    }
}

impl fmt::Display for NodeStateReport {
    /// `a replica of new, failover-in-progress to new, link down, 3 commands postponed`
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.up {
            f.write_str("down, was ")?;
        }
        match &self.replica_of {
            Some(primary) => write!(f, "{} of {primary}", self.role)?,
            None => f.write_str(&self.role)?,
        }

        if self.failover != "no-failover" {
            write!(f, ", {}", self.failover)?;
            if let Some(target) = &self.target {
                write!(f, " to {target}")?;
            }
        }
        if self.manual_failover {
            f.write_str(", manual failover")?;
        }

        if let Some(link) = &self.link {
            write!(f, ", link {link}")?;
        }
        if let Some(cluster) = self.cluster.as_ref().map(ClusterStateReport::to_string)
            && !cluster.is_empty()
        {
            write!(f, ", {cluster}")?;
        }

        if self.postponed > 0 {
            write!(f, ", {} postponed", self.postponed)?;
        }
        if self.loading {
            f.write_str(", loading its data")?;
        }
        for fault in &self.faults {
            write!(f, "; {}", fault.words)?;
        }
        Ok(())
    }
}

impl fmt::Display for ClientStateReport {
    /// `connected to old; GET #131: redirected by old to new (redirect 12, after 10 bounces)`
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = describe_connections(&self.connected_to, self.connections, &self.dialling);
        append_commands(&mut text, self.open.first(), self.open.len() as u64);
        f.write_str(&text)
    }
}

/// Returns the first part of a client's state: `connected to old; dials new`.
pub(super) fn describe_connections(open: &[String], count: u64, dialling: &[String]) -> String {
    let nodes = format::join_or_count(open, " and ");
    let connected = if count > open.len() as u64 {
        format!("{count} connections to {nodes}")
    } else {
        format!("connected to {nodes}")
    };

    let dials = format!("dials {}", format::join_or_count(dialling, " and "));
    match (open, dialling) {
        ([], []) => "not connected".to_owned(),
        ([], _) => dials,
        (_, []) => connected,
        (_, _) => format!("{connected}; {dials}"),
    }
}

/// Appends the second part of a client's state: the oldest of its `count` open commands.
pub(super) fn append_commands(text: &mut String, oldest: Option<&OpenCommandReport>, count: u64) {
    let Some(oldest) = oldest else {
        return text.push_str("; idle");
    };

    let mut digits = itoa::Buffer::new();
    text.extend(["; ", &oldest.command, ": ", &oldest.now]);
    if oldest.has_new_redirect {
        // Only the client's reaction shows whether this one is a bounce.
        text.extend([" (redirect ", digits.format(oldest.hops + 1)]);
        if oldest.bounces > 0 {
            text.extend([", after ", &format::count(oldest.bounces.into(), "bounce")]);
        }
        text.push(')');
    } else if oldest.hops > 0 {
        text.extend([" (redirect ", digits.format(oldest.hops)]);
        if oldest.bounces > 0 {
            text.extend([", bounce ", digits.format(oldest.bounces)]);
        }
        text.push(')');
    }
    if count > 1 {
        text.extend(["; ", digits.format(count - 1), " more open"]);
    }
}
