//! The interface between the world and whatever runs on its hosts.
//!
//! The world owns the network, the clock and the faults. It knows a program only as a
//! [`SocketOwner`], which receives network events, and a [`Process`], which can be started, paused
//! and killed. Each implementation turns those calls into the inputs of its state machine or real
//! process, and carries out the effects.
//!
//! The implementations are small handles, and their state lives in the world. An effect can fire a
//! timeline step that kills another process, or the caller itself, so no call may hold a borrow of
//! one process while it applies effects.

use std::ops::Deref;

use rebound_engine::Time;
use rebound_net::{CloseReason, ConnId, ConnectFailure, HostId};
use rebound_scenario::scenario::Plan;
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{Message, NodeId};

use super::bus::BusPort;
use super::clients::ClientHandle;
use super::dispatch::ReceivingEndpoint;
use super::real::RealProcess;
use super::sentinel::SentinelHandle;
use super::server::ServerHandle;
use super::{ActiveRun, Scheduler};
use crate::real::Input;

/// The program behind the sockets of one host. The caller has already traced each event.
pub(super) trait SocketOwner: Copy {
    /// Returns whether `host` drops SYNs, because too many connections wait to be accepted.
    fn is_backlog_full(self, _run: &mut ActiveRun<'_>, _host: HostId) -> bool {
        false
    }

    /// Takes a connection whose handshake has completed at the accepting end.
    fn accept(self, run: &mut ActiveRun<'_>, conn: ConnId, sched: &mut Scheduler);

    /// Handles the outcome of a connection attempt.
    fn connected(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        outcome: Result<(), ConnectFailure>,
        sched: &mut Scheduler,
    );

    /// Handles a message.
    fn receive(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        message: &Message,
        sched: &mut Scheduler,
    );

    /// Handles the end of a connection.
    fn closed(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        how: CloseReason,
        sched: &mut Scheduler,
    );

    /// Runs after a socket's pending events have been delivered. A server only queues each event,
    /// and processes the whole batch here in one iteration of its event loop.
    #[inline]
    fn poll(self, _run: &mut ActiveRun<'_>, _sched: &mut Scheduler) {}
}

/// The life cycle of a server or a Sentinel.
///
/// The world tracks whether the process is alive or stopped and whether its host is up, and traces
/// those changes.
pub(super) trait Process {
    /// Starts the process. Unless it is `restarted`, it has been running since before time zero.
    fn start(&self, run: &mut ActiveRun<'_>, restarted: bool, sched: &mut Scheduler);

    /// Delivers a command, a signal, or an event of the host such as a power loss. A modelled
    /// process ignores the inputs that it does not simulate.
    fn handle(&self, run: &mut ActiveRun<'_>, input: Input, sched: &mut Scheduler);

    /// Reacts to `SIGSTOP`. The process takes no turn until [`Input::Continue`].
    fn pause(&self, _run: &mut ActiveRun<'_>, _now: Time) {}

    /// Closes the sockets at one of its hosts, as the kernel does when the process dies. A socket
    /// with unread input is reset, and any other ends with a FIN.
    fn close_sockets(&self, run: &mut ActiveRun<'_>, host: HostId, sched: &mut Scheduler);

    /// Discards the process and keeps its files. `was_alive` is `false` if it was dead or booting.
    fn kill(&self, run: &mut ActiveRun<'_>, was_alive: bool);
}

/// Any [`SocketOwner`]. Messages are the most frequent events, so [`with_owner!`] dispatches on
/// this enum, which lets the compiler inline the receiver.
#[derive(Copy, Clone)]
#[repr(u64)] // A smaller one is packed into a register, only to be unpacked again.
pub(super) enum HostOwner {
    Server(ServerHandle),
    Bus(BusPort),
    Client(ClientHandle),
    Sentinel(SentinelHandle),
    Real(RealProcess),
}

/// Evaluates an expression with the [`SocketOwner`] inside a [`HostOwner`].
macro_rules! with_owner {
    ($owner:expr, $it:ident => $call:expr) => {
        match $owner {
            HostOwner::Server($it) => $call,
            HostOwner::Bus($it) => $call,
            HostOwner::Client($it) => $call,
            HostOwner::Sentinel($it) => $call,
            HostOwner::Real($it) => $call,
        }
    };
}
pub(super) use with_owner;

/// Returns the owners of the hosts that accept connections: nodes, bus ports, then Sentinels.
pub(super) fn server_host_owners(plan: &Plan, is_real: bool) -> Vec<HostOwner> {
    let nodes = (0..plan.nodes.len() as u16).map(NodeId);
    let nodes = nodes.map(|id| (InstanceId::Node(id), HostOwner::Server(ServerHandle(id))));
    let buses = (plan.buses()).map(|id| (InstanceId::Node(id), HostOwner::Bus(BusPort(id))));
    let sentinels = plan.sentinels().map(|id| {
        let modelled = HostOwner::Sentinel(SentinelHandle(id));
        (InstanceId::Sentinel(id), modelled)
    });
    let hosts = nodes.chain(buses).chain(sentinels);
    let owners = hosts.map(|(instance, modelled)| {
        if is_real {
            HostOwner::Real(RealProcess(instance))
        } else {
            modelled
        }
    });
    owners.collect()
}

/// Any [`Process`], as a value that does not borrow the world.
#[derive(Copy, Clone)]
pub(super) enum AnyProcess {
    Server(ServerHandle),
    Sentinel(SentinelHandle),
    Real(RealProcess),
}

impl Deref for AnyProcess {
    type Target = dyn Process;

    fn deref(&self) -> &Self::Target {
        match self {
            AnyProcess::Server(process) => process,
            AnyProcess::Sentinel(process) => process,
            AnyProcess::Real(process) => process,
        }
    }
}

impl ActiveRun<'_> {
    /// Returns the process of a node or a Sentinel.
    pub(super) fn process(&self, instance: InstanceId) -> AnyProcess {
        let host = self.state.plan.names().party_host(instance);
        match self.state.owner_of(host) {
            HostOwner::Server(process) => AnyProcess::Server(process),
            HostOwner::Sentinel(process) => AnyProcess::Sentinel(process),
            HostOwner::Real(process) => AnyProcess::Real(process),
            HostOwner::Bus(_) | HostOwner::Client(_) => {
                unreachable!("the first host of an instance is a server's or a Sentinel's")
            }
        }
    }

    /// Hands an input to a node or a Sentinel.
    pub(super) fn send_input(&mut self, instance: InstanceId, input: Input, sched: &mut Scheduler) {
        self.process(instance).handle(self, input, sched);
    }
}
