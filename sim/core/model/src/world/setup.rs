//! Builds the simulation state from a validated scenario, and resets it between runs.

use std::sync::Arc;

use super::budget::EventBudgetBucket;
use super::clients::SimulatedClient;
use super::faults::fault_streams;
use super::names::{DnsTargets, configured_address};
use super::nodes::NodeHost;
use super::process::server_host_owners;
use super::programs::ProgramHost;
use super::real::RealServerDriver;
use super::sentinel::ModelledSentinel;
use super::sentinel_hosts::SentinelHost;
use super::server::ModelledServer;
use super::{ActiveRun, ScheduledEvent, Scheduler, TraceRecorder, WorldState};
use crate::check::Checks;
use crate::dns::DnsResolver;
use crate::real::ServerLauncher;
use rebound_client::{Backoff, Client, ClientId, ClientRandomStreams, ClientSpec, Input};
use rebound_engine::RandomChooser;
use rebound_net::{HostId, Network};
use rebound_scenario::results::can_judge;
use rebound_scenario::scenario::{NetworkPathPlan, Plan};
use rebound_server::sentinel::{InstanceId, SentinelHelloInterner, SentinelId};
use rebound_server::valkey::{
    Behaviour, InitialClusterLayout, Message, MessagePayloadStore, NodeId, RedirectLoopGuard,
    WriteId,
};

/// In a larger cluster, the bus connections that a node opens share their random streams.
const MAX_NODES_WITH_OWN_STREAMS: usize = 32;

/// Returns the client specification of each modelled group, in the plan's order.
pub fn client_specs(plan: &Plan, guard: RedirectLoopGuard) -> Vec<ClientSpec> {
    let groups = plan.modelled_groups();
    let key_space = groups.iter().map(|group| group.workload.keys).max();
    let specs = groups.iter().map(|group| {
        let mut policy = group.policy.clone();
        match guard {
            RedirectLoopGuard::AsLibrary => {}
            RedirectLoopGuard::Everywhere => {
                policy.bounce_guard.get_or_insert(Backoff::GUARD);
            }
        }
        let spec = ClientSpec::new(policy, group.workload.clone(), plan.nodes.len() as u16)
            .expect("the plan's workloads have been validated")
            .with_key_space(key_space.unwrap_or(1))
            .with_sentinels(
                plan.sentinel_address(SentinelId(0)),
                plan.sentinels().count() as u16,
            );
        match &plan.cluster {
            None => spec,
            Some(cluster) => spec
                .in_cluster(cluster.keys_per_tag)
                .expect("the plan's clients fit to its cluster"),
        }
    });
    specs.collect()
}

/// Returns the cluster configuration on which all nodes agree at the start.
fn cluster_spec(plan: &Plan) -> Option<Arc<InitialClusterLayout>> {
    let cluster = plan.cluster.as_ref()?;
    Some(Arc::new(InitialClusterLayout {
        slots: cluster.slots.clone(),
        alone: cluster.alone.clone(),
        loaded: cluster.loaded,
        replica_of: plan.nodes.iter().map(|node| node.replica_of).collect(),
        keys_per_tag: cluster.keys_per_tag,
        slots_move: plan.moves_slots(),
    }))
}

/// Creates a client and registers its random streams.
fn simulated_client(plan: &Plan, client: ClientId, chooser: &mut RandomChooser) -> SimulatedClient {
    SimulatedClient {
        monitored_address: None,
        latest_slot: rebound_client::ConnSlot(0),
        client: Client::new(client),
        group: plan.group_of(client.0).0,
        start_address: configured_address(plan, plan.start_of(client)),
        slots: Default::default(),
        streams: ClientRandomStreams::new(&plan.client_name(client), chooser),
    }
}

/// Returns the IDs of the plan's nodes.
fn node_ids(plan: &Plan) -> impl Iterator<Item = NodeId> + use<> {
    (0..plan.nodes.len() as u16).map(NodeId)
}

/// Returns the behaviour with which a node starts.
fn initial_version(plan: &Plan, id: NodeId, default: &'static Behaviour) -> &'static Behaviour {
    plan.nodes[usize::from(id.0)].version.unwrap_or(default)
}

/// Creates the modelled servers.
fn modelled_servers(
    plan: &Plan,
    version: &'static Behaviour,
    chooser: &mut RandomChooser,
) -> Vec<ModelledServer> {
    let layout = cluster_spec(plan);
    let create = |id| {
        let version = initial_version(plan, id, version);
        ModelledServer::new(plan, id, layout.as_ref(), version, chooser)
    };
    node_ids(plan).map(create).collect()
}

/// Creates the modelled Sentinels. Unless they are new, they know each other and the primary's replicas.
fn modelled_sentinels(
    plan: &Plan,
    version: &Behaviour,
    chooser: &mut RandomChooser,
) -> Vec<ModelledSentinel> {
    let Some(monitoring) = &plan.sentinel else {
        return Vec::new();
    };

    let release = plan.sentinel_release(version).unwrap_or_default();
    let replicates =
        |node: &NodeId| plan.nodes[usize::from(node.0)].replica_of == Some(monitoring.primary);
    let replicas: Vec<NodeId> = node_ids(plan).filter(replicates).collect();

    let create = |id| {
        let mut known = Vec::new();
        if !monitoring.new {
            let others = plan.sentinels().filter(|other| *other != id);
            known.extend(replicas.iter().copied().map(InstanceId::Node));
            known.extend(others.map(InstanceId::Sentinel));
        }

        let mut sentinel_plan = plan.sentinel_plan(id).expect("the plan has Sentinels");
        sentinel_plan.config.release = release;
        ModelledSentinel::new(id, &sentinel_plan, known, chooser)
    };
    plan.sentinels().map(create).collect()
}

/// Returns the host names. They name the network's random streams, so they determine the trace.
fn host_names(plan: &Plan) -> Vec<String> {
    let node_names = plan.nodes.iter().map(|node| node.name.clone());
    // The names of external clients are known only after the run, and must not affect it.
    let client_names = (0..plan.clients()).map(|client| match plan.session() {
        None => {
            let (group, index) = plan.group_of(client);
            format!("{}/{index}", plan.groups[group].name)
        }
        Some(_) => format!("guest/{client}"),
    });
    let sentinel_names = plan.sentinels().map(|id| plan.names().sentinel(id));
    let bus_names = plan
        .buses()
        .map(|node| format!("{}@bus", plan.node_name(node)));
    node_names
        .chain(bus_names)
        .chain(sentinel_names)
        .chain(client_names)
        .collect()
}

/// Assigns the plan's latency and loss profiles to paths. A later entry overrides an earlier one.
fn assign_paths(net: &mut Network<Message>, plan: &Plan, hosts: u32) {
    let paths = &plan.network.paths;
    for (index, path) in paths.iter().enumerate() {
        let same = |later: &NetworkPathPlan| (later.from, later.to) == (path.from, path.to);
        // Every path starts with the first profile.
        let is_initial = (index, path.forward, path.backward) == (0, 0, 0);
        if is_initial || paths[index + 1..].iter().any(same) {
            continue;
        }
        let servers = (0..plan.servers()).map(HostId);
        let accept: Vec<HostId> = servers.filter(|to| plan.selects(path.to, *to)).collect();
        let all = (0..hosts).map(HostId);
        for from in all.filter(|from| plan.selects(path.from, *from)) {
            for to in accept.iter().filter(|to| **to != from) {
                net.assign(from, *to, path.forward, path.backward);
            }
        }
        for from in plan
            .program_hosts()
            .filter(|from| plan.selects(path.from, *from))
        {
            for to in plan.program_hosts().filter(|to| plan.selects(path.to, *to)) {
                net.assign(from, to, path.forward, path.backward);
            }
        }
    }
}

impl WorldState {
    /// Builds the world of a plan. Nodes follow `version` unless the plan binds them to another.
    /// With a `launcher`, all nodes and Sentinels are real.
    pub(super) fn new(
        plan: Arc<Plan>,
        version: &'static Behaviour,
        launcher: Option<&dyn ServerLauncher>,
        chooser: &mut RandomChooser,
    ) -> WorldState {
        let names = host_names(&plan);
        let servers = plan.servers();
        let mut net = Network::new(
            &names,
            servers,
            plan.network.profiles.clone(),
            plan.network.tcp,
            chooser,
        );
        net.set_peers(plan.program_hosts().collect());
        assign_paths(&mut net, &plan, names.len() as u32);
        // The bus paths of a large cluster share random streams, which saves memory for each pair.
        if plan.buses().count() > MAX_NODES_WITH_OWN_STREAMS {
            let first = plan.bus_host(NodeId(0)).0;
            net.set_mesh(first..first + plan.nodes.len() as u32, "bus");
        }

        let (modelled_servers, modelled_sentinels) = match launcher {
            None => (
                modelled_servers(&plan, version, chooser),
                modelled_sentinels(&plan, version, chooser),
            ),
            Some(_) => (Vec::new(), Vec::new()),
        };
        let clients = (0..plan.modelled_clients())
            .map(|client| simulated_client(&plan, ClientId(client), chooser))
            .collect();
        let fault_streams = fault_streams(&plan, chooser);
        let real =
            launcher.map(|launcher| Box::new(RealServerDriver::new(launcher, &plan, chooser)));

        // The replies, logs and `INFO` of real servers are not enough for every check.
        let judged = |check| launcher.is_none() || can_judge(&plan, check);
        WorldState {
            version,
            net,
            host_owners: server_host_owners(&plan, launcher.is_some()),
            nodes: node_ids(&plan).map(|id| NodeHost::new(&plan, id)).collect(),
            modelled_servers,
            addresses: plan.addresses.clone(),
            refusing_addresses: Vec::new(),
            terminated: Vec::new(),
            proxy_backends: Vec::new(),
            server_dials: Default::default(),
            waiting_steps: Vec::new(),
            reshardings: Vec::new(),
            resolver: DnsResolver::new(&plan),
            dns_targets: plan
                .names
                .iter()
                .map(|to| DnsTargets::from_nodes(to))
                .collect(),
            clients,
            client_specs: client_specs(&plan, version.client_guard),
            programs: ProgramHost::all(&plan, chooser),
            sentinels: vec![SentinelHost::default(); plan.sentinels().count()],
            modelled_sentinels,
            hellos: SentinelHelloInterner::default(),
            leader: None,
            payloads: MessagePayloadStore::default(),
            next_write: WriteId(0),
            pending_steps: Vec::new(),
            injected_faults: Vec::new(),
            paths_changed: 0,
            load_budget: plan.event_allowance().map(EventBudgetBucket::new),
            sampled_faults: Vec::new(),
            fault_streams,
            healed: false,
            recorder: TraceRecorder::new(&plan, Checks::new(&plan, judged)),
            node_effects: Vec::new(),
            client_effects: Vec::new(),
            sentinel_effects: Vec::new(),
            unresolved_slots: Vec::new(),
            real,
            plan,
        }
    }

    /// Prepares for a new run and keeps all allocations.
    ///
    /// No state may leak into the next run. The exhaustive pattern makes a new field a compile
    /// error until it is handled here.
    pub(super) fn reset(&mut self) {
        let WorldState {
            plan,
            version,
            net,
            host_owners: _,
            addresses,
            refusing_addresses,
            terminated,
            proxy_backends,
            server_dials,
            waiting_steps,
            reshardings,
            nodes,
            modelled_servers,
            dns_targets,
            resolver,
            clients,
            client_specs: _,
            programs,
            sentinels,
            modelled_sentinels,
            hellos,
            leader,
            payloads,
            next_write,
            pending_steps,
            injected_faults,
            paths_changed,
            load_budget,
            sampled_faults,
            fault_streams: _,
            healed,
            recorder,
            node_effects,
            client_effects,
            sentinel_effects,
            unresolved_slots,
            real,
        } = self;

        net.reset();
        for (id, node) in node_ids(plan).zip(nodes) {
            *node = NodeHost::new(plan, id);
        }
        for (id, model) in node_ids(plan).zip(modelled_servers) {
            model.reset(initial_version(plan, id, version), plan.root_of(id));
        }
        if plan.changes_addresses() {
            addresses.clone_from(&plan.addresses);
        }

        refusing_addresses.clear();
        terminated.clear();
        proxy_backends.clear();
        server_dials.clear();
        waiting_steps.clear();
        reshardings.clear();

        *resolver = DnsResolver::new(plan);
        dns_targets.clear();
        dns_targets.extend(plan.names.iter().map(|to| DnsTargets::from_nodes(to)));

        clients.iter_mut().for_each(SimulatedClient::reset);
        programs.iter_mut().for_each(ProgramHost::reset);
        sentinels.fill(SentinelHost::default());
        modelled_sentinels
            .iter_mut()
            .for_each(ModelledSentinel::reset);
        hellos.clear();
        *leader = None;
        payloads.clear();

        *next_write = WriteId(0);
        pending_steps.clear();
        injected_faults.clear();
        *paths_changed = 0;
        load_budget.iter_mut().for_each(EventBudgetBucket::reset);
        sampled_faults.clear();
        *healed = false;
        recorder.reset(plan);

        node_effects.clear();
        client_effects.clear();
        sentinel_effects.clear();
        unresolved_slots.clear();
        if let Some(real) = real {
            real.reset();
        }
    }
}

impl ActiveRun<'_> {
    /// Starts the servers and Sentinels, and schedules the clients, the timeline and the faults.
    pub(super) fn begin(&mut self, sched: &mut Scheduler) {
        self.hurry_first_handshakes(sched);
        for node in 0..self.state.nodes.len() as u16 {
            self.boot(NodeId(node), false, sched);
        }
        for client in 0..self.state.clients.len() as u32 {
            let simulated = &self.state.clients[client as usize];
            let between = self.state.plan.groups[simulated.group].arrive;
            let at = simulated.streams.arrival(between, &mut sched.chooser);
            sched.schedule(at, ScheduledEvent::ClientStart(ClientId(client)).into());
        }
        for sentinel in self.state.plan.sentinels() {
            self.start_sentinel(sentinel, false, sched);
        }
        self.plan_programs(sched);
        self.plan_timeline(sched);
        self.plan_faults(sched);
        self.plan_health_checks(sched);
    }

    /// Starts a client, unless it has to wait for the replicas to connect.
    #[inline(never)]
    pub(super) fn start_client(&mut self, client: ClientId, sched: &mut Scheduler) {
        let plan = &self.state.plan;
        let program = plan.program_at(plan.client_host(client));
        match (self.state.recorder.warm_up.retry_time(sched.now()), program) {
            (Some(later), _) => sched.schedule(later, ScheduledEvent::ClientStart(client).into()),
            (None, Some(program)) => self.start_program(program, sched),
            (None, None) => {
                self.monitor_name(client, sched);
                self.deliver_client_input(client, Input::Start, sched);
            }
        }
    }
}
