//! Executes a scenario once on real servers, from starting them to collecting the results.

use std::cell::{Cell, RefCell};
use std::net::Ipv4Addr;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rebound_conform::ServerBinary;
use rebound_conform::report::DRIVEN;
use rebound_engine::{CompactSort, Time};
use rebound_sim::scenario::{Action, Plan};
use rebound_sim::sentinel::SentinelId;
use rebound_sim::trace::{FaultKind, Record, Sink};
use rebound_sim::valkey::{Addr, ClusterHealth, Command, NodeId, ReplicationStatus};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::{LocalSet, spawn_local};

use super::clients::LiveClients;
use super::context::{
    LatestNodeRole, LiveNode, LiveRunState, LiveSentinel, OperatorPipeline, node_letter,
};
use super::error::{LiveAttemptError, LiveError};
use super::lag::EventLoopLagMonitor;
use super::net::listener::ProxyListener;
use super::process::cleanup::ServerTempDir;
use super::process::cluster_config::nodes_conf;
use super::process::ports::{BusPorts, ServerPorts, free_port, free_ports_apart};
use super::process::server::{InitialServerRole, LiveProcess};
use super::proxy::{bus, replication};
use super::release::is_at_least;
use super::stagger::StartupDelays;
use super::timeline::LiveTimelineExecutor;
use super::unblock::unblock_pops;
use super::{cluster_poll, operator, poll, sentinels, startup};
use crate::observe::distributions::PhaseTimesAndCounts;
use crate::observe::findings::{LiveFindings, run_checks};
use crate::observe::live_plan::STEP_JITTER;
use crate::observe::observed::ObservedRun;
use crate::observe::sentinels::SentinelHistory;
use crate::recording::{RecordedEvent, RecordingFileLine};

/// The results of a run on real servers.
pub struct LiveRunResult {
    /// The recording.
    pub lines: Vec<RecordingFileLine>,
    /// The observable behaviour, for comparison with the model's.
    pub seen: ObservedRun,
    /// The findings of the checks.
    pub judged: LiveFindings,
    /// Replies that the model has no equivalent for.
    pub unknown: Vec<(Time, String)>,
    /// Indices of the timeline items whose trigger never fired.
    pub missed: Vec<usize>,
    /// The trace in the model's format, in time order.
    pub records: Vec<Record>,
    /// The largest lag of the clients, the proxies and the timeline.
    max_lag: rebound_engine::Duration,
}

impl LiveRunResult {
    /// Returns whether the driver's lag stayed within the jitter that the model's runs allow for.
    pub fn is_punctual(&self) -> bool {
        self.max_lag <= STEP_JITTER
    }

    /// Returns the run's Sentinel history, if the plan has Sentinels.
    pub fn sentinels(&self, plan: &Plan) -> Option<SentinelHistory> {
        let _watching = plan.sentinel.as_ref()?;
        Some(crate::observe::sentinels::live_history(
            plan,
            &self.records,
            self.max_lag,
        ))
    }

    /// Returns the measurements for comparing the distributions of several runs.
    pub fn measured(&self, plan: &Plan) -> PhaseTimesAndCounts {
        PhaseTimesAndCounts::of(plan, &self.seen, self.max_lag)
    }
}

/// Limit on attempts if the servers' ports turn out to be taken.
const MAX_ATTEMPTS: u32 = 5;

/// Runs `plan` on servers of `binary`. `seed` determines the clients' random choices, `n` is the
/// run number in the recording, and `time_limit` bounds the servers' startup and initial sync.
///
/// # Errors
/// Fails if a server does not start, exits unexpectedly, hangs or sends invalid RESP. The message
/// includes the end of the servers' logs.
pub fn drive(
    plan: &Arc<Plan>,
    binary: &ServerBinary,
    seed: u64,
    n: u32,
    time_limit: Duration,
) -> Result<LiveRunResult, LiveError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let runtime =
        runtime.map_err(|error| LiveError::new(format!("cannot drive servers: {error}")))?;

    // A taken port or a slow start may be bad luck, so both get another attempt.
    let mut tries = 0;
    loop {
        tries += 1;
        let local = LocalSet::new();
        let outcome = local.block_on(&runtime, attempt(plan, binary, seed, n, time_limit));
        match outcome {
            Err(LiveAttemptError::PortTaken(_)) if tries < MAX_ATTEMPTS => {}
            Err(LiveAttemptError::Unready(_)) if tries == 1 => {}
            Err(error) => {
                let underway = matches!(error, LiveAttemptError::Underway(_));
                let (LiveAttemptError::PortTaken(why)
                | LiveAttemptError::Unready(why)
                | LiveAttemptError::Underway(why)
                | LiveAttemptError::Other(why)) = error;
                let server = binary.path.display();
                return Err(LiveError {
                    message: format!("{} on {server} ({}): {why}", plan.name, binary.label),
                    underway,
                });
            }
            Ok(run) => return Ok(run),
        }
    }
}

/// Starts the servers, plays the scenario on them once, and collects the results.
async fn attempt(
    plan: &Arc<Plan>,
    binary: &ServerBinary,
    seed: u64,
    n: u32,
    time_limit: Duration,
) -> Result<LiveRunResult, LiveAttemptError> {
    // Declared first so that it is dropped last: the servers write to it until they die.
    let folder = ServerTempDir::new()?;
    let origin = Instant::now();
    let (due, dues) = unbounded_channel();
    let (ports, listeners) = allocate_listeners(plan, binary)?;
    let (sentinel_ports, sentinel_listeners) = sentinel_listeners(plan)?;
    let root = folder.path();
    let (nodes, orders) = prepare_nodes(plan, binary, &root, &ports)?;
    let sentinels = (0..sentinel_ports.len() as u8).map(|id| {
        let all = (&ports[..], &sentinel_ports[..]);
        LiveSentinel::new(binary, (&**plan, SentinelId(id)), &root, all)
    });
    let sentinels = sentinels.collect::<Result<Vec<_>, _>>()?;

    let context = LiveRunState::new(plan.clone(), (nodes, sentinels), due, origin);
    let timeline = LiveTimelineExecutor::new(context.clone());
    let clients = LiveClients::new(context.clone(), seed);
    let event = RecordedEvent::Meta {
        label: binary.label.clone(),
        version: binary.version_line.clone(),
        scenario: DRIVEN.to_owned(),
        variant: plan.name.clone(),
        n,
    };
    // In a recording, `lab` is the recorder itself.
    context.record_line("lab", event);

    // Stagger the starts, so that the nodes' crons are out of phase as in the model.
    let stagger = StartupDelays::of(plan, &binary.label, u64::from(n) ^ seed.rotate_left(32));
    for (after, node) in stagger.starts {
        tokio::time::sleep_until((origin + after).into()).await;
        context.start(node_letter(node), &context.node(node).server)?;
    }
    for (node, (listener, bus)) in context.ids().zip(listeners) {
        spawn_local(replication::serve(timeline.clone(), node, listener));
        if let Some(bus) = bus {
            spawn_local(bus::serve(context.clone(), node, bus));
        }
    }

    // The scenario begins only when the deployment is healthy.
    startup::wait_until_synced(&context, time_limit, stagger.wait_after_sync).await?;
    if !context.sentinels.is_empty() {
        sentinels::start_all(&timeline, sentinel_listeners, time_limit).await?;
        tokio::time::sleep(stagger.wait_after_sync).await;
    }
    startup::record_topology(&context);
    // `Paired` marks the end of the setup.
    context.record_line("lab", RecordedEvent::Paired);

    // Start the operators, the timeline, the pollers and the clients.
    for (node, orders) in context.ids().zip(orders) {
        spawn_local(operator::run(timeline.clone(), node, orders));
    }
    timeline.begin();
    for node in context.ids() {
        spawn_local(poll::poll(timeline.clone(), node));
        if plan.cluster.is_some() {
            spawn_local(cluster_poll::poll(context.clone(), node));
        }
    }
    clients.begin();
    spawn_local(timeline.clone().perform_delayed(dues));

    let lag = EventLoopLagMonitor::default();
    tokio::select! {
        biased;
        () = context.failed.notified() => {}
        () = phases(&context, &timeline, &clients) => {}
        () = lag.measure() => {}
    }
    finish(&context, &clients, lag.max_lag()).await
}

/// Prepares the nodes without starting them, and returns each one's queue of operator commands.
fn prepare_nodes(
    plan: &Plan,
    binary: &ServerBinary,
    root: &Path,
    ports: &[ServerPorts],
) -> Result<(Vec<LiveNode>, Vec<UnboundedReceiver<OperatorPipeline>>), LiveAttemptError> {
    let mut nodes = Vec::new();
    let mut orders = Vec::new();
    for (index, (node, node_ports)) in plan.nodes.iter().zip(ports).enumerate() {
        let id = NodeId(index as u16);
        let initial_role = match &plan.cluster {
            Some(cluster) => {
                // 7.0 would parse a shard ID in `nodes.conf` as a host name.
                let with_shards = is_at_least(binary, 7, 2);
                InitialServerRole::InCluster(nodes_conf(plan, cluster, ports, id, with_shards))
            }
            None => {
                let primary = node.replica_of;
                InitialServerRole::Following(
                    primary.map(|primary| ports[usize::from(primary.0)].proxy),
                )
            }
        };

        let server = LiveProcess::new(binary, (plan, id), root, *node_ports, initial_role)?;
        let (operator, orders_of_node) = unbounded_channel();
        orders.push(orders_of_node);
        nodes.push(LiveNode {
            server: RefCell::new(server),
            ports: *node_ports,
            status: Cell::new(ReplicationStatus::default()),
            shard: Cell::new(plan.root_of(id)),
            cluster_health: Cell::new(ClusterHealth::Ok),
            known: Cell::new(LatestNodeRole::initial(node.replica_of.is_some())),
            handing_over: Cell::new(false),
            resumed_at: Cell::new(Time::ZERO),
            shutting_down: Cell::new(false),
            operator,
        });
    }
    Ok((nodes, orders))
}

/// The listeners of a node's replication proxy and bus proxy.
type NodeListeners = (ProxyListener, Option<ProxyListener>);

/// Allocates the ports of all nodes and their proxies.
fn allocate_listeners(
    plan: &Plan,
    binary: &ServerBinary,
) -> Result<(Vec<ServerPorts>, Vec<NodeListeners>), LiveAttemptError> {
    let no_port =
        |error: std::io::Error| LiveAttemptError::Other(format!("no port for a proxy: {error}"));

    // Where a link could come from several nodes, each connects from its own address.
    let is_source_ambiguous = plan.nodes.len() > 2
        || plan.cluster.is_some()
        || plan.sentinel.is_some()
        || has_self_replication(plan);

    let mut ports = Vec::new();
    let mut listeners = Vec::new();
    for index in 0..plan.nodes.len() {
        let mut listener = ProxyListener::new()?;
        listener.set(true).map_err(no_port)?;
        let bus = if plan.cluster.is_some() {
            Some(ProxyListener::new()?)
        } else {
            None
        };
        let (own, own_bus) = match &bus {
            // Before 7.0, the bus port is fixed at the client port plus 10000.
            Some(_) if !is_at_least(binary, 7, 0) => free_ports_apart()?,
            Some(_) => (free_port()?, free_port()?),
            None => (free_port()?, 0),
        };
        let bus_ports = bus.as_ref().map(|bus| BusPorts {
            own: own_bus,
            proxy: bus.port(),
        });

        ports.push(ServerPorts {
            own,
            proxy: listener.port(),
            from: is_source_ambiguous.then(|| Ipv4Addr::new(127, 0, 0, 2 + index as u8)),
            bus: bus_ports,
        });
        listeners.push((listener, bus));
    }
    Ok((ports, listeners))
}

/// Allocates the ports of all Sentinels and their proxies. Each connects from its own address.
fn sentinel_listeners(
    plan: &Plan,
) -> Result<(Vec<ServerPorts>, Vec<ProxyListener>), LiveAttemptError> {
    let count = plan.sentinel.as_ref().map_or(0, |sentinel| sentinel.count);
    let mut ports = Vec::new();
    let mut listeners = Vec::new();
    for index in 0..count {
        let listener = ProxyListener::new()?;
        ports.push(ServerPorts {
            own: free_port()?,
            proxy: listener.port(),
            from: Some(Ipv4Addr::new(127, 0, 1, 1 + index)),
            bus: None,
        });
        listeners.push(listener);
    }
    Ok((ports, listeners))
}

/// Returns whether a node is told to replicate itself. Otherwise, with two nodes, a connection to
/// one must come from the other.
fn has_self_replication(plan: &Plan) -> bool {
    plan.timeline.iter().any(|item| {
        let Action::Operator(node, commands) = &item.action else {
            return false;
        };
        let is_itself = |to: &Addr| plan.addresses.node(*to) == Some(*node);
        let mut commands = commands.iter();
        commands.any(|command| matches!(command, Command::ReplicaOf(Some(to)) if is_itself(to)))
    })
}

/// Runs until the faults have healed and the load has drained, or a server dies.
async fn phases(
    context: &Rc<LiveRunState>,
    timeline: &LiveTimelineExecutor,
    clients: &Rc<LiveClients>,
) {
    let limits = context.plan.limits;
    let until = |at: Time| tokio::time::sleep_until(context.instant(at).into());

    let drain = async {
        until(limits.load_until).await;
        clients.drain();
        while clients.open_commands() > 0 && context.now() < limits.deadline {
            // A `BLPOP` without a timeout could wait forever. The model releases it too.
            unblock_pops(context).await;
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };

    let heal = async {
        until(limits.heal_at).await;
        timeline.heal();
    };

    let alive = async {
        // A server that exits without being killed or shut down invalidates the run.
        loop {
            let last_seen_alive = context.now();
            tokio::time::sleep(Duration::from_millis(5)).await;
            for node in context.ids() {
                let live_node = context.node(node);
                if !live_node.server.borrow_mut().take_unexpected_exit() {
                    continue;
                }
                if !live_node.shutting_down.take() {
                    let name = &context.plan.nodes[usize::from(node.0)].name;
                    context.fail(format!("server {name} ended unexpectedly"));
                    return;
                }
                timeline.on_process_ended(node, FaultKind::Shutdown, last_seen_alive);
            }
        }
    };

    tokio::select! {
        () = alive => {}
        _ = async { tokio::join!(drain, heal) } => {}
    }
}

/// Ends a run: reads the final data, runs the checks, and orders the recording's lines by time.
async fn finish(
    context: &Rc<LiveRunState>,
    clients: &Rc<LiveClients>,
    max_lag: Duration,
) -> Result<LiveRunResult, LiveAttemptError> {
    if let Some(why) = context.failure.take() {
        let tails = context.log_tails();
        return Err(LiveAttemptError::Underway(format!("{why}; {tails}")));
    }

    let until = context.now();
    // Take the observations first, because reading the keys is not part of the run.
    let mut seen = context.observed.borrow().clone();
    let event = RecordedEvent::End {
        loop_maxlag_ms: max_lag.as_secs_f64() * 1e3,
    };
    context.record_line("lab", event);

    let final_data = clients.surviving_writes().await;
    let mut records = context.take_records();
    records.retain(|record| record.at <= until);
    for record in &records {
        seen.record(record);
    }
    seen.end();

    let judged = run_checks(seen.run(), &records, until, &final_data, |client| {
        clients.waits(client)
    });

    let mut lines = context.take_lines();
    lines.compact_sort_by(|left, right| left.t.total_cmp(&right.t));
    Ok(LiveRunResult {
        lines,
        seen,
        judged,
        unknown: context.unknown.take(),
        missed: context.untriggered_items(),
        records,
        max_lag: rebound_engine::Duration::nanos(max_lag.as_nanos() as u64),
    })
}
