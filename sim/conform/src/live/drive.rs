//! One live run, from starting the servers to collecting the results.

use std::cell::{Cell, RefCell};
use std::net::Ipv4Addr;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rebound_engine::Time;
use rebound_sim::scenario::{Action, Plan};
use rebound_sim::sentinel::SentinelId;
use rebound_sim::trace::{FaultKind, Record, Sink};
use rebound_sim::valkey::{Addr, Belief, Command, NodeId};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::{LocalSet, spawn_local};

use super::clients::Clients;
use super::context::{Known, Node, Order, Stage, Watcher, letter};
use super::error::{LiveError, Trouble};
use super::lag::Lateness;
use super::net::listener::Door;
use super::process::binary::Binary;
use super::process::cleanup::Folder;
use super::process::cluster_config::nodes_conf;
use super::process::ports::{BusPorts, Ports, free_port, free_ports_apart};
use super::process::server::{Begins, Server};
use super::proxy::{bus, replication};
use super::stagger::Stagger;
use super::timeline::Script;
use super::unblock::end_pops;
use super::{cluster_poll, operator, poll, sentinels, startup};
use crate::observe::distributions::Measured;
use crate::observe::findings::{Judged, judge};
use crate::observe::live_plan::UNPUNCTUAL;
use crate::observe::observed::Seen;
use crate::observe::sentinels::Story;
use crate::recording::{DRIVEN, Event as LineEvent, Line as Recorded};

/// The results of a run on real servers.
pub struct LiveRun {
    /// The recording.
    pub lines: Vec<Recorded>,
    /// The observable behaviour, for comparison with the model's.
    pub seen: Seen,
    /// The findings of the checks.
    pub judged: Judged,
    /// Replies that the model has no equivalent for.
    pub unknown: Vec<(Time, String)>,
    /// Indices of the timeline items whose trigger never fired.
    pub missed: Vec<usize>,
    /// The trace in the model's format, in time order.
    pub records: Vec<Record>,
    /// The largest lag of the clients, the proxies and the timeline.
    late: rebound_engine::Duration,
}

impl LiveRun {
    /// Returns whether the driver's lag stayed within the jitter that the model's runs allow for.
    pub fn is_punctual(&self) -> bool {
        self.late <= UNPUNCTUAL
    }

    /// Returns the run's Sentinel history, if the plan has Sentinels.
    pub fn sentinels(&self, plan: &Plan) -> Option<Story> {
        let _watching = plan.sentinel.as_ref()?;
        Some(crate::observe::sentinels::driven(
            plan,
            &self.records,
            self.late,
        ))
    }

    /// Returns the measurements for comparing the distributions of several runs.
    pub fn measured(&self, plan: &Plan) -> Measured {
        Measured::of(plan, &self.seen, self.late)
    }
}

/// Limit on attempts if the servers' ports turn out to be taken.
const TRIES: u32 = 5;

/// Runs `plan` on servers of `binary`. `seed` determines the clients' random choices, `n` is the
/// run number in the recording, and `patience` is the time that the servers have to start and sync.
///
/// # Errors
/// Fails if a server does not start, exits unexpectedly, hangs or sends invalid RESP. The message
/// includes the end of the servers' logs.
pub fn drive(
    plan: &Arc<Plan>,
    binary: &Binary,
    seed: u64,
    n: u32,
    patience: Duration,
) -> Result<LiveRun, LiveError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let runtime =
        runtime.map_err(|error| LiveError::new(format!("cannot drive servers: {error}")))?;
    let mut tries = 0;
    loop {
        tries += 1;
        let local = LocalSet::new();
        let outcome = local.block_on(&runtime, attempt(plan, binary, seed, n, patience));
        match outcome {
            Err(Trouble::PortTaken(_)) if tries < TRIES => {}
            Err(Trouble::Unready(_)) if tries == 1 => {}
            Err(trouble) => {
                let underway = matches!(trouble, Trouble::Underway(_));
                let (Trouble::PortTaken(why)
                | Trouble::Unready(why)
                | Trouble::Underway(why)
                | Trouble::Other(why)) = trouble;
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

async fn attempt(
    plan: &Arc<Plan>,
    binary: &Binary,
    seed: u64,
    n: u32,
    patience: Duration,
) -> Result<LiveRun, Trouble> {
    // Declared first so that it is dropped last: the servers write to it until they die.
    let folder = Folder::new()?;
    let origin = Instant::now();
    let (due, mut dues) = unbounded_channel();
    let (ports, doors) = doors(plan, binary)?;
    let (ports_of_sentinels, doors_of_sentinels) = doors_of_sentinels(plan)?;
    let root = folder.path();
    let (nodes, orders) = nodes(plan, binary, &root, &ports)?;
    let sentinels = (0..ports_of_sentinels.len() as u8).map(|id| {
        let all = (&ports[..], &ports_of_sentinels[..]);
        Watcher::new(binary, (&**plan, SentinelId(id)), &root, all)
    });
    let sentinels = sentinels.collect::<Result<Vec<_>, _>>()?;
    let stage = Stage::new(plan.clone(), (nodes, sentinels), due, origin);
    let script = Script::new(stage.clone());
    let clients = Clients::new(stage.clone(), seed);
    stage.line(
        "lab",
        LineEvent::Meta {
            label: binary.label.clone(),
            version: binary.version.clone(),
            scenario: DRIVEN.to_owned(),
            variant: plan.name.clone(),
            n,
        },
    );
    let stagger = Stagger::of(plan, &binary.label, u64::from(n) ^ seed.rotate_left(32));
    for (after, node) in stagger.starts {
        tokio::time::sleep_until((origin + after).into()).await;
        stage.start(letter(node), &stage.node(node).server)?;
    }
    for (node, (door, bus)) in stage.ids().zip(doors) {
        spawn_local(replication::serve(script.clone(), node, door));
        if let Some(bus) = bus {
            spawn_local(bus::serve(stage.clone(), node, bus));
        }
    }
    startup::pair(&stage, patience, stagger.rest).await?;
    if !stage.sentinels.is_empty() {
        sentinels::gather(&script, doors_of_sentinels, patience).await?;
        tokio::time::sleep(stagger.rest).await;
    }
    startup::record_topology(&stage);
    stage.line("lab", LineEvent::Paired);
    for (node, orders) in stage.ids().zip(orders) {
        spawn_local(operator::work(script.clone(), node, orders));
    }
    script.begin();
    for node in stage.ids() {
        spawn_local(poll::watch(script.clone(), node));
        if plan.cluster.is_some() {
            spawn_local(cluster_poll::watch(stage.clone(), node));
        }
    }
    clients.begin();
    {
        let script = script.clone();
        spawn_local(async move {
            while let Some(item) = dues.recv().await {
                let script = script.clone();
                spawn_local(async move { script.later(item).await });
            }
        });
    }
    let lateness = Lateness::default();
    tokio::select! {
        biased;
        () = stage.breaks.notified() => {}
        () = phases(&stage, &script, &clients) => {}
        () = lateness.measure() => {}
    }
    finish(&stage, &clients, lateness.most()).await
}

/// Prepares the nodes without starting them, and returns each one's queue of operator commands.
fn nodes(
    plan: &Plan,
    binary: &Binary,
    root: &Path,
    ports: &[Ports],
) -> Result<(Vec<Node>, Vec<UnboundedReceiver<Order>>), Trouble> {
    let (mut nodes, mut orders) = (Vec::new(), Vec::new());
    for (id, (node, own)) in plan.nodes.iter().zip(ports).enumerate() {
        let begins = match &plan.cluster {
            Some(cluster) => {
                let with_shards = binary.is_at_least(7, 2);
                let me = NodeId(id as u16);
                Begins::InCluster(nodes_conf(plan, cluster, ports, me, with_shards))
            }
            None => {
                let primary = node.replica_of;
                Begins::Following(primary.map(|primary| ports[usize::from(primary.0)].proxy))
            }
        };
        let whose = (plan, NodeId(id as u16));
        let server = Server::new(binary, whose, root, *own, begins)?;
        let (operator, orders_of_node) = unbounded_channel();
        orders.push(orders_of_node);
        nodes.push(Node {
            server: RefCell::new(server),
            ports: *own,
            belief: Cell::new(Belief::default()),
            shard: Cell::new(plan.root_of(NodeId(id as u16))),
            known: Cell::new(Known::at_first(node.replica_of.is_some())),
            ordered: Cell::new(false),
            went_on: Cell::new(Time::ZERO),
            told_to_end: Cell::new(false),
            operator,
        });
    }
    Ok((nodes, orders))
}

/// The listeners of a node's replication proxy and bus proxy.
type Doors = (Door, Option<Door>);

/// Allocates the ports of all nodes and their proxies.
fn doors(plan: &Plan, binary: &Binary) -> Result<(Vec<Ports>, Vec<Doors>), Trouble> {
    let none = |error: std::io::Error| Trouble::Other(format!("no port for a proxy: {error}"));
    let ambiguous = plan.nodes.len() > 2
        || plan.cluster.is_some()
        || plan.sentinel.is_some()
        || a_node_follows_itself(plan);
    let (mut ports, mut doors) = (Vec::new(), Vec::new());
    for index in 0..plan.nodes.len() {
        let mut door = Door::new()?;
        door.set(true).map_err(none)?;
        let bus = plan.cluster.as_ref().map(|_| Door::new());
        let bus = bus.transpose()?;
        let (own, own_bus) = match &bus {
            Some(_) if !binary.is_at_least(7, 0) => free_ports_apart()?,
            Some(_) => (free_port()?, free_port()?),
            None => (free_port()?, 0),
        };
        let bus_ports = bus.as_ref().map(|bus| BusPorts {
            own: own_bus,
            proxy: bus.port(),
        });
        ports.push(Ports {
            own,
            proxy: door.port(),
            from: ambiguous.then(|| Ipv4Addr::new(127, 0, 0, 2 + index as u8)),
            bus: bus_ports,
        });
        doors.push((door, bus));
    }
    Ok((ports, doors))
}

/// Allocates the ports of all Sentinels and their proxies. Each connects from its own address.
fn doors_of_sentinels(plan: &Plan) -> Result<(Vec<Ports>, Vec<Door>), Trouble> {
    let count = plan.sentinel.as_ref().map_or(0, |sentinel| sentinel.count);
    let (mut ports, mut doors) = (Vec::new(), Vec::new());
    for place in 0..count {
        let door = Door::new()?;
        ports.push(Ports {
            own: free_port()?,
            proxy: door.port(),
            from: Some(Ipv4Addr::new(127, 0, 1, 1 + place)),
            bus: None,
        });
        doors.push(door);
    }
    Ok((ports, doors))
}

/// Returns whether a node is told to replicate itself. Otherwise, with two nodes, a connection to
/// one must come from the other.
fn a_node_follows_itself(plan: &Plan) -> bool {
    plan.timeline.iter().any(|item| {
        let Action::Operator(node, commands) = &item.action else {
            return false;
        };
        let own = |to: &Addr| plan.addresses.node(*to) == Some(*node);
        let mut commands = commands.iter();
        commands.any(|command| matches!(command, Command::ReplicaOf(Some(to)) if own(to)))
    })
}

/// Runs until the faults have healed and the load has drained, or a server dies.
async fn phases(stage: &Rc<Stage>, script: &Script, clients: &Rc<Clients>) {
    let limits = stage.plan.limits;
    let until = |at: Time| tokio::time::sleep_until(stage.instant(at).into());
    let drain = async {
        until(limits.load_until).await;
        clients.drain();
        while clients.open_commands() > 0 && stage.now() < limits.deadline {
            end_pops(stage).await;
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let heal = async {
        until(limits.heal_at).await;
        script.heal();
    };
    let alive = async {
        // A server that exits without being killed or shut down invalidates the run.
        loop {
            let ran = stage.now();
            tokio::time::sleep(Duration::from_millis(5)).await;
            for node in stage.ids() {
                let own = stage.node(node);
                if !own.server.borrow_mut().died() {
                    continue;
                }
                if !own.told_to_end.take() {
                    let name = &stage.plan.nodes[usize::from(node.0)].name;
                    stage.fail(format!("server {name} ended unexpectedly"));
                    return;
                }
                script.ended(node, FaultKind::Shutdown, ran);
            }
        }
    };
    tokio::select! {
        () = alive => {}
        _ = async { tokio::join!(drain, heal) } => {}
    }
}

async fn finish(
    stage: &Rc<Stage>,
    clients: &Rc<Clients>,
    late: Duration,
) -> Result<LiveRun, Trouble> {
    if let Some(why) = stage.broken.take() {
        let words: Vec<String> = stage
            .ids()
            .map(|node| stage.node(node).server.borrow().last_words())
            .collect();
        return Err(Trouble::Underway(format!("{why}; {}", words.join("\n"))));
    }
    let until = stage.now();
    // Take the observations first, because reading the keys is not part of the run.
    let mut seen = stage.seen.borrow().clone();
    stage.line(
        "lab",
        LineEvent::End {
            loop_maxlag_ms: late.as_secs_f64() * 1e3,
        },
    );
    let kept = clients.kept().await;
    let mut records = stage.take_records();
    records.retain(|record| record.at <= until);
    for record in &records {
        seen.record(record);
    }
    seen.end();
    let judged = judge(seen.run(), &records, until, &kept, |client| {
        clients.waits(client)
    });
    let mut lines = stage.take_lines();
    lines.sort_by(|one, other| one.t.total_cmp(&other.t));
    Ok(LiveRun {
        lines,
        seen,
        judged,
        unknown: stage.unknown.take(),
        missed: stage.missed(),
        records,
        late: rebound_engine::Duration::nanos(late.as_nanos() as u64),
    })
}
