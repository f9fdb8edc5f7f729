//! The configuration of a run with real clients: scenario, server behaviour, seed and ports.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_sim::real::simulated_ip;
use rebound_sim::scenario::external_clients::{ExternalClientIdentity, RecordedClients};
use rebound_sim::scenario::{Action, Plan, ScenarioOverride, SentinelAction, StepTiming, no_such};
use rebound_sim::sentinel::SentinelCommand;
use rebound_sim::valkey::{Addr, AddressBook, Behaviour, NodeId};

/// The address on which all servers listen.
pub(crate) const HOST: Ipv4Addr = Ipv4Addr::LOCALHOST;

/// The port of the first node, unless real sockets have others.
const FIRST_PORT: u16 = 6379;

/// The wall clock at the start of a run with programs: 1 January 2026, 00:00 UTC.
const PROGRAM_EPOCH_MS: i64 = 1_767_225_600_000;

/// A scenario with the behaviour, seed and ports that it is served with.
#[derive(Clone, Debug)]
pub struct SessionConfig {
    /// The scenario, including its simulated clients.
    pub plan: Arc<Plan>,
    /// The behaviour of its nodes.
    pub version: &'static Behaviour,
    /// The seed for delays, losses and faults.
    pub seed: u64,
    /// The index of the client group whose network paths and faults apply to the real clients.
    pub(crate) group: usize,
    /// The port of each node, host name and Sentinel, indexed by [`Addr`].
    pub(crate) ports: Vec<u16>,
    /// The servers' clock at the start of the scenario, in Unix milliseconds.
    pub(crate) unix_ms: i64,
    /// The number of the process of each recorded connection, where it is known.
    pub(crate) processes: Vec<Option<u32>>,
}

fn removes_primary(action: &Action) -> bool {
    matches!(action, Action::Sentinel(_, SentinelAction::Commands(commands)) if commands.contains(&SentinelCommand::Remove))
}

impl SessionConfig {
    /// Creates a configuration in which real clients replace the named client group, or the first
    /// one.
    ///
    /// # Errors
    /// If there is no such group, or the scenario has a step that `serve` does not support.
    pub fn new(
        plan: Arc<Plan>,
        version: &'static Behaviour,
        seed: u64,
        group: Option<&str>,
    ) -> Result<SessionConfig, String> {
        let groups: Vec<&str> = plan.groups.iter().map(|group| &*group.name).collect();
        let group = match group {
            Some(name) => {
                let index = groups.iter().position(|group| *group == name);
                index.ok_or_else(|| no_such("group", "groups", name, &groups))?
            }
            None => 0,
        };

        if plan.changes_addresses() {
            return Err(format!(
                "{} restarts a node at another address, and serve gives each node one port: remove \"address\"",
                plan.name
            ));
        }
        if plan.actions().any(removes_primary) {
            return Err(format!(
                "{} has SENTINEL REMOVE, which serve does not support",
                plan.name
            ));
        }
        if !plan.request_names.is_empty() {
            return Err(format!(
                "{} acts on the node or slot of a request, which serve cannot do: use `rebound run`",
                plan.name
            ));
        }
        let has_secret = |change: &&ScenarioOverride| change.secrets().next().is_some();
        if let Some(change) = plan.overrides.iter().find(has_secret) {
            return Err(format!(
                "--set {}: a recording would show this password: expected a placeholder, such as password-1",
                change.name()
            ));
        }
        if let Some(group) = plan.group_without_program() {
            return Err(format!(
                "{} stops or starts the program {group}, which serve cannot do: use `rebound run`",
                plan.name
            ));
        }

        let listeners = plan.nodes.len() + plan.names.len() + plan.sentinels().count();
        Ok(SessionConfig {
            ports: (FIRST_PORT..).take(listeners).collect(),
            plan: plan.with_own_password().map_or(plan, Arc::new),
            version,
            seed,
            group,
            unix_ms: 0,
            processes: Vec::new(),
        })
    }

    /// Creates the configuration for the programs of `plan`. Every address has a port, including
    /// those to which nodes move.
    pub(crate) fn for_programs(
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        seed: u64,
    ) -> Result<SessionConfig, String> {
        if version.binaries().is_none() && plan.actions().any(removes_primary) {
            return Err(
                "the model cannot answer programs after SENTINEL REMOVE: use --server PATH"
                    .to_owned(),
            );
        }
        let addresses = (0..).take_while(|index| plan.addresses.contains(Addr(*index)));
        Ok(SessionConfig {
            plan: Arc::clone(plan),
            version,
            seed,
            group: plan.modelled_groups().len(),
            ports: addresses.map(|index| FIRST_PORT + index).collect(),
            unix_ms: PROGRAM_EPOCH_MS,
            processes: Vec::new(),
        })
    }

    /// Returns the number of programs, which is zero under `serve`.
    pub(crate) fn program_count(&self) -> usize {
        self.plan
            .programs()
            .map_or(0, |programs| self.plan.groups.len() - programs.first_group)
    }

    /// Returns the IP address and port by which servers and the resolver know an address.
    pub(crate) fn simulated_socket(&self, address: Addr) -> SocketAddrV4 {
        SocketAddrV4::new(
            simulated_ip(address),
            self.plan.addresses.entry(address).port,
        )
    }

    /// Returns the address behind a loopback port or a simulated socket address.
    pub(crate) fn address_at(&self, to: SocketAddrV4) -> Option<Addr> {
        let mut addresses = self.listeners().map(|(address, _)| address);
        addresses.find(|address| {
            self.socket(*address) == to.into() || self.simulated_socket(*address) == to
        })
    }

    /// Returns the node or host name at which clients start.
    pub(crate) fn start(&self) -> Addr {
        let start = self.plan.groups.get(self.group).map(|group| group.start[0]);
        let start = start.filter(|start| self.plan.sentinel_listening(*start).is_none());
        start.unwrap_or(AddressBook::of(self.plan.root_of(NodeId(0))))
    }

    /// Returns the virtual time of the first connection: late enough for replicas and Sentinels to
    /// have connected, and before the first event of the scenario.
    pub(crate) fn start_time(&self) -> Time {
        let items = self.plan.timeline.iter();
        let planned = items.filter_map(|item| match item.occasion {
            StepTiming::At(at) => Some(at + item.after),
            StepTiming::When { .. } | StepTiming::Then(_) => None,
        });
        let possible = self.plan.faults.specs.iter().map(|fault| fault.between.0);
        let first = planned
            .chain(possible)
            .fold(self.plan.limits.load_until, Time::min);
        Time(first.0 / 2).min(Time::ZERO + Duration::millis(120))
    }

    /// Returns the real port of a simulated address. An address without a listener maps to port 1,
    /// so that no client is ever sent to another machine.
    pub(crate) fn port(&self, address: Addr) -> u16 {
        self.ports.get(usize::from(address.0)).copied().unwrap_or(1)
    }

    pub(crate) fn socket(&self, address: Addr) -> SocketAddr {
        (HOST, self.port(address)).into()
    }

    /// Returns the address and name of each node, host name and Sentinel.
    pub(crate) fn listeners(&self) -> impl Iterator<Item = (Addr, &str)> {
        let addresses = (0..self.ports.len() as u16).map(Addr);
        addresses.map(|address| (address, self.name(address)))
    }

    pub(crate) fn name(&self, address: Addr) -> &str {
        self.plan.names().host_at(address)
    }

    /// Returns the memory limit for requests, values and replies, in bytes. It is a third of the
    /// budget, because checking a session takes twice as much again.
    pub(crate) fn memory_limit(&self) -> usize {
        usize::try_from(self.plan.limits.max_memory / 3).unwrap_or(usize::MAX)
    }

    /// Returns the scenario's plan with these real clients in place of the simulated ones.
    pub(crate) fn plan_with(
        &self,
        identities: &[ExternalClientIdentity],
        visit: impl RecordedClients + 'static,
    ) -> Arc<Plan> {
        let place = (self.group, self.start());
        Arc::new(
            self.plan
                .with_external_clients(place, identities, Arc::new(visit)),
        )
    }
}
