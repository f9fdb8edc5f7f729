//! Brings real servers into a scenario's initial state.
//!
//! A scenario begins with replicas in sync and Sentinels that know each other. Real servers need
//! some virtual seconds to get there, so they run before the scenario's time zero, over a network
//! without delay or faults. Their connections are then made again in the simulated network, which
//! the servers do not notice.
//!
//! If passwords, ACL rules or renamed commands keep replicas from synchronizing, the scenario begins
//! in that state.

mod formation;

use std::collections::{BTreeMap, VecDeque};

use rebound_engine::{Duration, Time};
use rebound_kernel::FileId;
use rebound_net::{CloseReason, ConnectFailure};
use rebound_sim::real::{ConnectDestination, Context, Effect, Input, ServerError, SocketId};
use rebound_sim::results::Cause;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{HASH_SLOTS, LinkState, NodeId, Persistence};

use super::deployment::RealServerDeployment;
use super::launch::owning_server;
use super::observe::ObserverQuery;
use super::redials::{RedialThrottle, WarmUpDial};
use super::scripts::initial_start_error;
use crate::NodeScriptKind;

/// The timeout for the initial synchronization, in addition to the configured delays.
const SYNC_TIMEOUT: Duration = Duration::secs(60);
/// The time that start scripts get, first before the Sentinels run and then after.
const SCRIPT_TIMEOUT: Duration = Duration::secs(120);
const POLL_INTERVAL: Duration = Duration::millis(500);
/// The period of `replicationCron`, and of a replica's acknowledgements.
const SECOND: Duration = Duration::secs(1);
/// The turns after which the servers count as never becoming idle.
const MAX_TURNS: u64 = 1_000_000;

/// The scheduler and the ideal network of the warm-up.
struct WarmUpScheduler<'a, 'c> {
    deployment: &'a mut RealServerDeployment,
    context: &'a mut Context<'c>,
    busy_until: Vec<Time>,
    peers: BTreeMap<SocketId, SocketId>,
    redials: RedialThrottle,
    turns: u64,
}

/// Runs the warm-up. `context.now` is its length afterwards.
pub(super) fn run(
    deployment: &mut RealServerDeployment,
    context: &mut Context<'_>,
) -> Result<(), ServerError> {
    let mut warm_up = WarmUpScheduler {
        busy_until: vec![Time::ZERO; deployment.servers.len()],
        deployment,
        context,
        peers: BTreeMap::new(),
        redials: RedialThrottle::default(),
        turns: 0,
    };
    let plan = warm_up.deployment.plan.clone();
    let node_timeout = if plan.cluster.is_some() {
        plan.nodes
            .iter()
            .map(|node| node.config.cluster_node_timeout)
            .min()
    } else {
        None
    };

    // A cluster would take a node that starts too late for failed.
    let spread = node_timeout.map_or(SECOND, |timeout| {
        SECOND.min(Duration(timeout.as_nanos() / 4))
    });
    let servers = &warm_up.deployment.servers;
    let mut started_at = Time::ZERO;
    if servers.binaries.script_folder.is_some() {
        warm_up.start_pods(spread)?;
        started_at = warm_up.context.now;
    } else if servers.script_of(0, NodeScriptKind::Start).is_some() {
        warm_up.start_by_script(spread)?;
    } else {
        warm_up.start(0..plan.nodes.len(), spread)?;
    }

    if plan.cluster_protocol().is_some() {
        warm_up.form_cluster()?;
        started_at = warm_up.context.now;
    }
    warm_up.await_replication(started_at)?;
    warm_up.feed_streams()?;
    // `CLUSTER SLOTS` lists a replica only once gossip has brought its offset, which takes up to
    // half the node timeout.
    let gossip = node_timeout.map(|timeout| Duration(timeout.as_nanos() / 2).min(SYNC_TIMEOUT));
    warm_up.advance(SECOND + gossip.unwrap_or_default())?;

    // Sentinels that are `new` begin the scenario without knowing each other or the replicas.
    if let Some(sentinels) = plan.sentinel.as_ref().filter(|sentinels| !sentinels.new) {
        // Each Sentinel polls `INFO` at a phase of its own.
        let timers = &sentinels.config.timers;
        let ready = warm_up.context.now + timers.info_period + timers.publish_period + SECOND;
        let indices = plan.nodes.len()..warm_up.deployment.servers.len();
        warm_up.start(indices, timers.info_period)?;
        warm_up.advance(ready.since(warm_up.context.now))?;
        if plan.access_restriction().is_some() {
            // These Sentinels start without knowing each other.
            warm_up.advance(timers.publish_period.times(2))?;
        }
    }

    warm_up.advance_to_random_phase()?;
    // Another command keeps the links from being idle at time zero.
    warm_up.feed_streams()?;
    warm_up.settle_nodes()?;

    // Only established connections are made again in the scenario's network.
    while let Some((_, dial)) = warm_up.redials.take_due(Time::NEVER) {
        warm_up.connect(dial)?;
        warm_up.apply_effects(dial.server())?;
    }
    Ok(())
}

impl WarmUpScheduler<'_, '_> {
    /// Waits for a random time, so that the scenario starts at a random phase of the crons.
    fn advance_to_random_phase(&mut self) -> Result<(), ServerError> {
        let mut period = SECOND;
        for config in self.deployment.plan.nodes.iter().map(|node| &node.config) {
            // Where an idle link can time out, the phase of the stream's `PING` matters too.
            let pings = Duration::secs(config.repl_ping_replica_period.into());
            if config.repl_timeout <= pings {
                period = period.max(pings.min(SYNC_TIMEOUT));
            }
        }

        let stream = self.deployment.stream;
        let phase = self
            .context
            .chooser
            .between(stream, "phase", Duration::ZERO, period);
        self.advance(phase)
    }

    /// Brings the nodes' acknowledged offsets, files and statuses up to date for time zero.
    fn settle_nodes(&mut self) -> Result<(), ServerError> {
        let plan = self.deployment.plan.clone();
        for (index, node) in plan.nodes.iter().enumerate() {
            // A replica acknowledges its offset at once, and a primary ignores this.
            self.deployment.send_as_observer(index, |observer| {
                observer
                    .connection
                    .send_without_reply(&["REPLCONF", "GETACK", "*"]);
            });

            // A node last wrote `nodes.conf` before its peers had answered. After a restart it
            // would ping them at once, because `clusterLoadConfig` (8.0.1, cluster_legacy.c:705)
            // restores whether a PING was outstanding and whether a PONG had arrived.
            if plan.cluster.is_some() {
                self.send(index, &["CLUSTER", "SAVECONFIG"]);
            }

            // As in the model, save points count from time zero.
            if node.config.persistence != Persistence::None || node.config.save.is_some() {
                self.send(index, &["SAVE"]);
            }
        }

        self.advance(Duration::millis(10))?;
        self.refresh_statuses()
    }

    /// Starts those of `servers` that are not running, at random times within `spread`. The times
    /// decide the phases of their crons.
    fn start(
        &mut self,
        servers: impl Iterator<Item = usize>,
        spread: Duration,
    ) -> Result<(), ServerError> {
        let mut starts: Vec<(Duration, usize)> = servers
            .filter(|index| !self.deployment.servers[*index].is_running())
            .map(|index| {
                let stream = self.deployment.servers[index].streams.boot;
                (
                    self.context
                        .chooser
                        .between(stream, "start", Duration::ZERO, spread),
                    index,
                )
            })
            .collect();
        starts.sort_unstable();
        let begin = self.context.now;
        for (offset, index) in starts {
            self.advance((begin + offset).since(self.context.now))?;
            self.deployment.start(index, self.context)?;
        }
        Ok(())
    }

    /// Brings the nodes up through their start scripts. Outside a cluster the order is that of a
    /// `StatefulSet`: the primaries, the Sentinels, and then the replicas, whose scripts can ask them.
    fn start_by_script(&mut self, spread: Duration) -> Result<(), ServerError> {
        let plan = self.deployment.plan.clone();
        let nodes = 0..plan.nodes.len();
        let is_first =
            |index: &usize| plan.cluster.is_some() || plan.nodes[*index].replica_of.is_none();
        self.start(nodes.clone().filter(is_first), spread)?;
        self.await_scripts()?;
        if let Some(sentinels) = plan.sentinel.as_ref().filter(|sentinels| !sentinels.new) {
            self.start(
                nodes.end..self.deployment.servers.len(),
                sentinels.config.timers.info_period,
            )?;
            self.advance(SECOND)?;
        }
        self.start(nodes.clone().filter(|index| !is_first(index)), spread)?;
        self.await_scripts()?;
        self.check_scripted_start()
    }

    /// Brings up the pods of primaries, of replicas and then of Sentinels, whose scripts often ask a
    /// replica for its primary. Outside a cluster, each waits for the one before it.
    fn start_pods(&mut self, spread: Duration) -> Result<(), ServerError> {
        let plan = self.deployment.plan.clone();
        let mut order: Vec<usize> = (0..self.deployment.servers.len()).collect();
        order.sort_by_key(|index| match plan.nodes.get(*index) {
            Some(node) if node.replica_of.is_none() => 0,
            Some(_) => 1,
            None => 2,
        });

        if plan.cluster.is_some() {
            self.start(order.drain(..), spread)?;
            self.await_scripts()?;
        }
        for index in order {
            let members = self.deployment.scripts.pod_members(index);
            if members[0] == index {
                self.start(members.into_iter(), spread)?;
                self.await_scripts()?;
            }
        }
        self.check_scripted_start()
    }

    /// Fails unless the scripts have started every node in the role that the scenario gives it.
    fn check_scripted_start(&mut self) -> Result<(), ServerError> {
        let plan = self.deployment.plan.clone();
        let servers = &self.deployment.servers;
        if let Some((_, failure)) = self
            .deployment
            .scripts
            .unfinished(servers, self.context.now)
            .first()
        {
            return Err(initial_start_error(servers, failure));
        }

        self.advance(POLL_INTERVAL)?;
        self.refresh_statuses()?;
        for (index, node) in plan.nodes.iter().enumerate() {
            let observer = &self.deployment.observers[index];
            if observer.status().is_some() && observer.is_primary() != node.replica_of.is_none() {
                let role = if observer.is_primary() {
                    "primary"
                } else {
                    "replica"
                };
                return Err(initial_start_error(
                    &self.deployment.servers,
                    &format!(
                        "The script made {} a {role}, which contradicts \"replica_of\" in the \
                         scenario.",
                        node.name
                    ),
                ));
            }
        }
        Ok(())
    }

    /// Runs until no script is left, or for [`SCRIPT_TIMEOUT`].
    fn await_scripts(&mut self) -> Result<(), ServerError> {
        let deadline = self.context.now + SCRIPT_TIMEOUT;
        while !self.deployment.scripts.is_idle() && self.context.now < deadline {
            self.advance(POLL_INTERVAL)?;
        }
        Ok(())
    }

    fn send(&mut self, index: usize, words: &[&str]) {
        self.deployment
            .send_as_observer(index, |observer| observer.send(words, ObserverQuery::Other));
    }

    fn refresh_statuses(&mut self) -> Result<(), ServerError> {
        for index in 0..self.deployment.plan.nodes.len() {
            self.deployment.observers[index].mark_stale();
            self.run_turn(index)?;
        }
        self.advance(Duration::millis(1))
    }

    /// Returns what a node still lacks of its initial state, if anything.
    fn missing_initial_state(&self, index: usize) -> Option<&'static str> {
        let plan = &self.deployment.plan;
        let Some(status) = self.deployment.observers[index].status() else {
            return Some("answer INFO");
        };
        let me = NodeId(index as u16);
        let replicas = plan.nodes.iter().filter(|node| node.replica_of == Some(me));
        if plan.nodes[index].replica_of.is_some() && status.replication.link != LinkState::Up {
            return Some("synchronize with its primary");
        }
        // A cluster attaches a replica's replica to the primary.
        if status.online_replicas < replicas.count()
            && (plan.cluster.is_none() || status.primary.is_none())
        {
            return Some("bring its replicas online");
        }
        let view = status.cluster.as_ref()?;
        let ranges = plan
            .cluster
            .iter()
            .filter(|cluster| !cluster.is_alone(me))
            .flat_map(|cluster| cluster.slots.concat());
        let covered = ranges
            .map(|(first, last)| u32::from(last.0 - first.0) + 1)
            .sum::<u32>()
            == u32::from(HASH_SLOTS);
        (covered && !view.ok).then_some("reach cluster_state:ok")
    }

    /// Advances until every node is in its initial state. It is an error if that takes too long
    /// after `since`, unless the scenario restricts access and every node has reported a status.
    fn await_replication(&mut self, since: Time) -> Result<(), ServerError> {
        let plan = self.deployment.plan.clone();
        let delays = plan
            .nodes
            .iter()
            .map(|node| node.config.repl_diskless_sync_delay);
        let limit = delays.fold(SYNC_TIMEOUT, |sum, delay| sum + delay);

        loop {
            self.advance(POLL_INTERVAL)?;
            self.refresh_statuses()?;
            // A replica's log says more about a failed synchronization than its primary's.
            let mut nodes = (0..plan.nodes.len()).rev();
            let Some((index, lacking)) =
                nodes.find_map(|index| Some((index, self.missing_initial_state(index)?)))
            else {
                return Ok(());
            };

            if self.context.now > since + limit {
                let is_observed = |index| self.deployment.observers[index].status().is_some();
                if plan.access_restriction().is_some() && (0..plan.nodes.len()).all(is_observed) {
                    return Ok(());
                }
                let what = format!(
                    "did not {lacking} within {limit} of virtual time before the scenario's \
                     start"
                );
                return Err(self.deployment.servers[index].failure_with_log(&what));
            }
        }
    }

    /// Adds a command to each primary's replication stream. As in the model, its offset is then
    /// above zero, and its links are not idle. A cluster does not replicate `PUBLISH`.
    fn feed_streams(&mut self) -> Result<(), ServerError> {
        let plan = self.deployment.plan.clone();
        // A replica would reject a command that it knows by another name.
        let command = if plan.cluster.is_some() {
            "FLUSHALL"
        } else {
            "PUBLISH"
        };
        let name_at = |index: usize| {
            self.deployment.servers[index]
                .access
                .settings
                .renamed_commands
                .get(command)
        };
        if (1..plan.nodes.len()).any(|index| name_at(index) != name_at(0)) {
            return Ok(());
        }

        for (index, node) in plan.nodes.iter().enumerate() {
            if node.replica_of.is_some() {
                continue;
            }
            if plan.cluster.is_none() {
                self.send(index, &["PUBLISH", "rebound:warm-up", ""]);
                continue;
            }

            // The write must pass even if too few replicas are in sync.
            let required = node.config.min_replicas_to_write;
            if required > 0 {
                self.send(index, &["CONFIG", "SET", "min-replicas-to-write", "0"]);
            }
            self.send(index, &["FLUSHALL"]);
            if required > 0 {
                self.send(
                    index,
                    &[
                        "CONFIG",
                        "SET",
                        "min-replicas-to-write",
                        &required.to_string(),
                    ],
                );
            }
        }
        self.advance(Duration::millis(1))
    }

    /// Runs all servers for `span`.
    fn advance(&mut self, span: Duration) -> Result<(), ServerError> {
        let end = self.context.now + span;
        loop {
            let due = (self.busy_until.iter().enumerate())
                .map(|(index, busy)| (self.deployment.next_warm_up_turn(index).max(*busy), index));
            let next = due.min().filter(|(at, _)| *at < end);
            if let Some((at, dial)) = self.redials.take_due(next.map_or(end, |(at, _)| at)) {
                self.context.now = self.context.now.max(at);
                self.connect(dial)?;
                self.apply_effects(dial.server())?;
                continue;
            }
            let Some((at, index)) = next else {
                self.context.now = end;
                return Ok(());
            };
            self.context.now = self.context.now.max(at);
            self.run_turn(index)?;
        }
    }

    /// Runs one turn and delivers its output at once.
    fn run_turn(&mut self, index: usize) -> Result<(), ServerError> {
        self.turns += 1;
        if self.turns > MAX_TURNS {
            return Err(self.deployment.servers[index].failure_with_log("never becomes idle"));
        }
        self.busy_until[index] =
            self.context.now + self.deployment.run_turn(index, self.context)?;
        self.apply_effects(index)
    }

    /// Carries out the pending effects of the server at `index`.
    fn apply_effects(&mut self, index: usize) -> Result<(), ServerError> {
        let mut effects = VecDeque::from(std::mem::take(self.context.effects));
        while let Some(effect) = effects.pop_front() {
            if let Effect::Dial {
                socket, from, to, ..
            } = effect
            {
                let host = if let ConnectDestination::Host(host) = to {
                    Some(host)
                } else if let ConnectDestination::Name(name) = to {
                    let plan = &self.deployment.plan;
                    plan.dns_name_at(name)
                        .map(|name| plan.node_host(plan.names[name][0]))
                } else {
                    None
                };

                let dial = WarmUpDial {
                    socket,
                    from,
                    to: host,
                };
                if self.redials.admit(self.context.now, dial) {
                    self.connect(dial)?;
                }
            } else if let Effect::Send(socket, message, _) = effect
                && let Some(&peer) = self.peers.get(&socket)
            {
                self.deliver(peer, Input::Received(peer, message))?;
            } else if let Effect::Close(socket) = effect {
                self.redials.cancel(socket);
                if let Some(peer) = self.peers.remove(&socket) {
                    self.deliver(peer, Input::Closed(peer, CloseReason::Fin))?;
                }
            } else if let Effect::Record(event @ Event::Sentinel { .. }) = effect
                && self.deployment.plan.access_restriction().is_some()
            {
                // The checks must know that a Sentinel already considers a node down.
                self.deployment.deferred_events.push((index, event));
            } else if let Effect::DetailedViolation(Cause::ServerCrashed, why, _) = effect {
                return Err(self.deployment.servers[index]
                    .server_error(&format!("failed before the scenario's start: {why}")));
            }

            // Handling an effect may have caused more.
            effects.extend(self.context.effects.drain(..));
        }
        Ok(())
    }

    fn connect(&mut self, WarmUpDial { socket, from, to }: WarmUpDial) -> Result<(), ServerError> {
        match to.and_then(|host| self.deployment.accept(host, from, socket.0)) {
            Some(accepted) => {
                self.peers.extend([(socket, accepted), (accepted, socket)]);
                self.deliver(socket, Input::Connected(socket))
            }
            None => self.deliver(
                socket,
                Input::ConnectFailed(socket, ConnectFailure::Refused),
            ),
        }
    }

    fn deliver(&mut self, socket: SocketId, input: Input) -> Result<(), ServerError> {
        self.deployment
            .handle(owning_server(FileId(socket.0)), input, self.context)
    }
}
