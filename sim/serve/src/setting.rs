//! All that decides a session, but for what its clients do.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_sim::guests::{Guest, Visit};
use rebound_sim::scenario::{Occasion, Plan, no_such};
use rebound_sim::valkey::{Addr, AddressBook, Behaviour, NodeId};

/// Where all servers listen.
pub(crate) const HOST: Ipv4Addr = Ipv4Addr::LOCALHOST;

/// A scenario as it is served.
#[derive(Clone, Debug)]
pub struct Setting {
    /// The scenario, with its own clients.
    pub plan: Arc<Plan>,
    /// The behaviour of its nodes.
    pub behaviour: &'static Behaviour,
    /// Decides delays, losses and faults.
    pub seed: u64,
    /// The place of the group whose paths and faults the real clients have.
    pub(crate) group: usize,
    /// The port of each node, name and Sentinel, by its [`Addr`].
    pub(crate) ports: Vec<u16>,
    /// The servers' clock when the scenario begins, in milliseconds since 1970.
    pub(crate) unix_ms: i64,
}

impl Setting {
    /// A setting in which real clients take the place of the group that is named, or of the first.
    ///
    /// # Errors
    /// If there is no such group.
    pub fn new(
        plan: Arc<Plan>,
        behaviour: &'static Behaviour,
        seed: u64,
        group: Option<&str>,
    ) -> Result<Setting, String> {
        let groups: Vec<&str> = plan.groups.iter().map(|group| &*group.name).collect();
        let group = group.map_or(Ok(0), |name| {
            let place = groups.iter().position(|group| *group == name);
            place.ok_or_else(|| no_such("group", "groups", name, &groups))
        })?;
        let listeners = plan.nodes.len() + plan.names.len() + plan.sentinels().count();
        Ok(Setting {
            ports: (6379..).take(listeners).collect(),
            plan,
            behaviour,
            seed,
            group,
            unix_ms: 0,
        })
    }

    /// The node or name at which clients start.
    pub(crate) fn start(&self) -> Addr {
        let start = self.plan.groups.get(self.group).map(|group| group.start[0]);
        let start = start.filter(|start| self.plan.sentinel_listening(*start).is_none());
        start.unwrap_or(AddressBook::of(self.plan.root_of(NodeId(0))))
    }

    /// How far the scenario has run when the first client comes: replicas and Sentinels have connected
    /// by then, and nothing has happened yet.
    pub(crate) fn lead(&self) -> Time {
        let planned = self
            .plan
            .timeline
            .iter()
            .filter_map(|item| match item.occasion {
                Occasion::At(at) => Some(at + item.after),
                Occasion::When { .. } => None,
            });
        let possible = self.plan.faults.specs.iter().map(|fault| fault.between.0);
        let first = planned
            .chain(possible)
            .fold(self.plan.limits.load_until, Time::min);
        Time(first.0 / 2).min(Time::ZERO + Duration::millis(120))
    }

    /// The port that stands for an address of the scenario. Where nobody listens it is 1, so that no
    /// client is ever sent to another machine.
    pub(crate) fn port(&self, address: Addr) -> u16 {
        self.ports.get(usize::from(address.0)).copied().unwrap_or(1)
    }

    pub(crate) fn socket(&self, address: Addr) -> SocketAddr {
        (HOST, self.port(address)).into()
    }

    /// The nodes, names and Sentinels that have ports, with what the scenario calls them.
    pub(crate) fn listeners(&self) -> impl Iterator<Item = (Addr, &str)> {
        let addresses = (0..self.ports.len() as u16).map(Addr);
        addresses.map(|address| (address, self.name(address)))
    }

    pub(crate) fn name(&self, address: Addr) -> &str {
        &self.plan.addresses.entry(address).host
    }

    /// Bytes that requests, values and replies may take. Judging a session takes as much twice more.
    pub(crate) fn room(&self) -> usize {
        usize::try_from(self.plan.limits.max_memory / 3).unwrap_or(usize::MAX)
    }

    /// The scenario with these guests.
    pub(crate) fn visited(&self, guests: &[Guest], visit: impl Visit + 'static) -> Arc<Plan> {
        let place = (self.group, self.start());
        Arc::new(self.plan.with_guests(place, guests, Arc::new(visit)))
    }
}
