//! A modelled server as a process: its state, and its reactions to signals and commands.

mod sockets;
mod turn;

use std::sync::Arc;

use super::bus::BusLinks;
use super::inspection::StreamArrival;
use super::process::Process;
use super::{ActiveRun, Scheduler};
use crate::check::RawFinding;
use crate::real;
use crate::real::reshard::ReshardingId;
use rebound_engine::{Duration, RandomChooser, RandomStreamName, StreamId, Time};
use rebound_net::{ConnId, HostId};
use rebound_scenario::results::Cause;
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::intervention::InterventionReader;
use rebound_server::valkey::{
    AddressBook, Behaviour, Command, ConnSlot, HostClock, InitialClusterLayout, Input, NodeId,
    PrimaryLinkId, ProcessEvent, Server, ServerStartMode,
};

/// A modelled server, with its connections and the schedule of its event loop.
pub(super) struct ModelledServer {
    pub(super) server: Server,
    pub(super) version: &'static Behaviour,
    /// The end of the current turn.
    pub(super) busy_until: Time,
    /// The earliest scheduled wake-up.
    pub(super) wake_at: Time,
    /// `true` if a signal has interrupted the event loop's sleep since the last turn.
    pub(super) interrupted: bool,
    /// The accepted connections, indexed by [`ConnSlot`].
    pub(super) slots: Vec<Option<ConnId>>,
    /// The connections beyond `maxclients` that the stopped process rejects when it continues.
    pub(super) excess_conns: Vec<ConnId>,
    /// The outgoing connections: to its primary, and to the targets of slot migrations.
    pub(super) links: Vec<(PrimaryLinkId, ConnId)>,
    /// `None` for a standalone server.
    pub(super) bus: Option<BusLinks>,
    /// The random stream for the `run_id` of a standalone server.
    pub(super) run_id_stream: StreamId,
    /// The random stream for the cron phase at the start of the run.
    pub(super) phase_stream: StreamId,
    /// The random stream for the clock offset and the cron drift.
    pub(super) clock_stream: StreamId,
    /// The connection with an unanswered `PSYNC FAILOVER`.
    pub(super) handover_slot: Option<ConnSlot>,
    /// The operator's commands so far. A command's index determines its tag.
    pub(super) operator_commands: Vec<Command>,
    /// The connections of reshardings, which have no socket.
    pub(super) reshard_conns: Vec<(ConnSlot, ReshardingId)>,
    pub(super) interventions: InterventionReader,
    /// The key and the time of the operator's last acknowledged `SET`.
    pub(super) last_set: Option<(u32, Time)>,
    /// A stream entry that has arrived. Another replaces it once the server has applied it.
    pub(super) stream_arrival: Option<StreamArrival>,
}

impl ModelledServer {
    /// Creates the server of a node, and registers its random streams.
    pub(super) fn new(
        plan: &Plan,
        id: NodeId,
        cluster: Option<&Arc<InitialClusterLayout>>,
        version: &'static Behaviour,
        chooser: &mut RandomChooser,
    ) -> ModelledServer {
        let name = plan.node_name(id);
        let mut stream = |topic| chooser.stream(RandomStreamName::new("node", name, topic));
        ModelledServer {
            server: match cluster {
                Some(layout) => Server::in_cluster(id, layout.clone()),
                None => Server::new(id),
            },
            version,
            busy_until: Time::ZERO,
            wake_at: Time::NEVER,
            interrupted: false,
            slots: Vec::new(),
            excess_conns: Vec::new(),
            links: Vec::new(),
            bus: cluster.map(|_| BusLinks::new(plan.nodes.len(), stream("cluster"))),
            run_id_stream: stream("run-id"),
            phase_stream: stream("phase"),
            clock_stream: stream("clock"),
            handover_slot: None,
            operator_commands: Vec::new(),
            reshard_conns: Vec::new(),
            interventions: InterventionReader::default(),
            last_set: None,
            stream_arrival: None,
        }
    }

    /// Prepares for a new run, which starts with this behaviour and the replication ID of `root`.
    pub(super) fn reset(&mut self, initial: &'static Behaviour, root: NodeId) {
        self.forget_connections();
        // The pattern is exhaustive, so that a new field cannot leak into the next run unnoticed.
        let ModelledServer {
            server,
            version,
            busy_until,
            wake_at,
            interrupted,
            slots: _,
            excess_conns: _,
            links: _,
            bus: _,
            run_id_stream: _,
            phase_stream: _,
            clock_stream: _,
            handover_slot: _,
            operator_commands,
            reshard_conns: _,
            interventions,
            last_set,
            stream_arrival,
        } = self;

        server.reset(root);
        *version = initial;
        *busy_until = Time::ZERO;
        *wake_at = Time::NEVER;
        *interrupted = false;
        operator_commands.clear();
        *interventions = InterventionReader::default();
        *last_set = None;
        *stream_arrival = None;
    }

    fn forget_connections(&mut self) {
        self.slots.clear();
        self.excess_conns.clear();
        self.links.clear();
        self.reshard_conns.clear();
        if let Some(bus) = &mut self.bus {
            bus.forget();
        }
        self.handover_slot = None;
    }
}

/// The modelled server of a node.
#[derive(Copy, Clone)]
pub(super) struct ServerHandle(pub(super) NodeId);

impl Process for ServerHandle {
    fn start(&self, run: &mut ActiveRun<'_>, restarted: bool, sched: &mut Scheduler) {
        let id = self.0;
        let model = run.modelled_server(id);
        if let Some(version) = model.server.unloadable_rdb_version(model.version.base) {
            let name = run.state.plan.quoted_node(id);
            let why = format!(
                "{name} refused to start: its version cannot load its file of RDB version {version}."
            );
            let found = RawFinding::of_nodes(Cause::ServerCrashed, sched.now(), why);
            run.state
                .recorder
                .checks
                .findings
                .add(found.cause, || found);
            return run.on_server_panicked(id, sched);
        }

        let start = if restarted {
            ServerStartMode::Now
        } else {
            run.random_start(id, sched)
        };
        let plan = &run.state.plan;
        let now = sched.now();
        let host = plan.node_host(id);

        let mut primary = plan.nodes[usize::from(id.0)].replica_of;
        if restarted && let Some(&fixed) = plan.restart_roles.get(&id) {
            primary = fixed;
            run.modelled_server(id).server.forget_saved_role();
        }

        let listens = run.node_mut(id).refuse_faults == 0;
        run.state.net.listen(host, listens);
        run.listen_on_bus(id, true);

        let limit = run.state.effects_within_budget();
        let model = run.modelled_server(id);
        model.busy_until = now;
        model.operator_commands.clear();
        model.last_set = None;
        model.stream_arrival = None;
        // The first slot is the operator's, which has no connection.
        model.slots.push(None);
        model.server.limit_fan_out(limit);

        run.run_first_turn(id, primary.map(AddressBook::of), start, sched);
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "new inputs are for real servers"
    )]
    fn handle(&self, run: &mut ActiveRun<'_>, input: real::Input, sched: &mut Scheduler) {
        let id = self.0;
        match input {
            real::Input::Command(command) => run.run_operator_command(id, command, sched),
            real::Input::Reshard(resharding, request) => {
                run.send_modelled_reshard_request(id, resharding, request, sched);
            }
            real::Input::Terminate => {
                run.modelled_server(id).server.deliver(Input::Terminate);
                run.run_or_schedule_turn(id, sched);
            }
            real::Input::Continue => {
                run.reject_excess_connections(id, sched);
                run.run_or_schedule_turn(id, sched);
            }
            real::Input::PowerLoss => run.modelled_server(id).server.lose_page_cache(sched.now()),
            real::Input::ChangeVersion(index) => {
                let version = run.restart_version(index).version;
                run.modelled_server(id).version = version;
                let to = version.release;
                run.trace_process(id, ProcessEvent::ChangesVersion { to }, sched);
            }
            _ => {}
        }
    }

    fn pause(&self, run: &mut ActiveRun<'_>, now: Time) {
        let alive = run.node_mut(self.0).life.alive;
        let model = run.modelled_server(self.0);
        model.interrupted |= alive && model.busy_until <= now;
    }

    fn close_sockets(&self, run: &mut ActiveRun<'_>, host: HostId, sched: &mut Scheduler) {
        let unread = run.modelled_server(self.0).connections_with_unread_input();
        run.close_modelled_sockets(host, &unread, sched);
    }

    fn kill(&self, run: &mut ActiveRun<'_>, was_alive: bool) {
        let index = usize::from(self.0.0);
        let model = &mut run.state.modelled_servers[index];
        if was_alive {
            model.server.crash(&run.state.nodes[index].config);
        }
        model.interrupted = false;
        model.forget_connections();
    }
}

impl ActiveRun<'_> {
    /// Closes the sockets of a modelled process that dies. `unread` lists the connections whose
    /// input it has not read.
    pub(super) fn close_modelled_sockets(
        &mut self,
        host: HostId,
        unread: &[ConnId],
        sched: &mut Scheduler,
    ) {
        // A modelled process writes at the end of its turn, which it does not live to see.
        self.state.net.cancel_future_writes(sched.now(), host);
        (self.state.net).close_all(sched, host, |conn, _, _| unread.contains(&conn));
    }

    #[inline]
    pub(super) fn modelled_server(&mut self, node: NodeId) -> &mut ModelledServer {
        &mut self.state.modelled_servers[usize::from(node.0)]
    }

    /// Randomizes a process that is already running at time zero: the phases of its cron and of its
    /// PINGs to replicas, its clock offset and its cron drift. On idle machines, ten cron ticks were
    /// measured to take 1.004 to 1.006 s.
    fn random_start(&mut self, id: NodeId, sched: &mut Scheduler) -> ServerStartMode {
        let ModelledServer {
            phase_stream,
            clock_stream,
            ..
        } = *self.modelled_server(id);
        let ping_period = u64::from(self.node_mut(id).config.repl_ping_replica_period);
        let cron = (sched.chooser).between(
            phase_stream,
            "cron",
            Duration::ZERO,
            Duration::secs(1) - Duration(1),
        );
        let cron_runs = sched
            .chooser
            .below(phase_stream, "replica-ping", ping_period);
        let mut below = |stream, topic, bound: Duration| {
            (sched.chooser).between(stream, topic, Duration::ZERO, bound - Duration(1))
        };
        ServerStartMode::Earlier {
            phase: cron + Duration::secs(cron_runs),
            clock: HostClock {
                ahead: below(clock_stream, "clock-ahead", Duration::secs(1)),
                late: Duration::micros(400)
                    + below(clock_stream, "cron-late", Duration::micros(200)),
            },
            in_turn: true,
        }
    }
}
