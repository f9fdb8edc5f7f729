//! The interface through which real server processes take the place of the modelled ones.
//!
//! The world keeps its scheduler, network, clients, timeline, faults and checks. It hands each
//! process its [`Input`]s and carries out its [`Effect`]s, as it does for the model. This crate does
//! no I/O, so `rebound-host` implements the traits.
//!
//! [`register`] turns a [`ServerLauncher`] into a [`Behaviour`]. Everything that runs a scenario under a
//! behaviour can therefore run it on real servers.

pub mod catalog;
pub mod own_start;
pub mod reshard;
pub mod test_suite;
pub mod waivers;

#[doc(inline)]
pub use crate::dns::{program_ip, simulated_ip};
pub use rebound_scenario::results::RealServersReport;
pub use rebound_scenario::scenario::programs::ServerError;
pub use rebound_server::valkey::ServerBuild;

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use derive_more::From;
use rebound_server::valkey::{Behaviour, OpaqueServerBinaries, binaries_missing};

use rebound_engine::{Duration, RandomChooser, Time};
use rebound_net::{CloseReason, ConnectFailure, HostId, TcpKeepalive};

use crate::dns::DnsResolver;
use crate::inspection::{InspectedNodeState, RawCommandReply};
use crate::trace::{Annotation, Event, ServerCoverage};
use rebound_scenario::results::{Cause, FindingDetail};
use rebound_scenario::scenario::external_clients::ExternalClients;
use rebound_scenario::scenario::{DiskFault, Plan, Trigger};
use rebound_server::sentinel::{InstanceId, SentinelCommand};
use rebound_server::valkey::{
    Addr, ClusterSlotsReplies, Command, Dataset, DroppedWrites, Message, MgetValueTable, WriteId,
};

/// Server binaries that can be started.
pub trait ServerLauncher: OpaqueServerBinaries {
    /// Prepares the runs of `plan` and registers their random streams. Starts no process.
    fn prepare(
        &self,
        plan: &Arc<Plan>,
        chooser: &mut RandomChooser,
    ) -> Box<dyn RealServerProcesses>;

    /// Asks the default binary for its settings and commands.
    ///
    /// # Errors
    /// If it does not start or does not answer.
    fn query_catalog(&self) -> Result<catalog::BuildCatalog, ServerError> {
        Ok(catalog::BuildCatalog::default())
    }

    /// Runs a test suite, with the default binary in place of each server that the suite executes.
    ///
    /// # Errors
    /// If the suite cannot be started.
    fn record_suite(
        &self,
        _run: test_suite::SuiteRun<'_>,
    ) -> Result<test_suite::SuiteRecording, ServerError> {
        Err(ServerError::new(
            "these servers cannot run a test suite".to_owned(),
        ))
    }

    /// Starts a deployment from its own settings, and takes it through a crash and a failback.
    ///
    /// # Errors
    /// If a process cannot be simulated.
    fn start_own(
        &self,
        _deployment: &own_start::OwnStart,
    ) -> Result<own_start::OwnStartResult, ServerError> {
        Err(ServerError::new("these servers cannot start a deployment"))
    }

    /// Returns the lines of configuration with which the scripts of pods first executed each server or
    /// Sentinel, by its name in the scenario. It is empty before the first run.
    fn scripted_settings(&self) -> BTreeMap<String, Vec<String>> {
        BTreeMap::new()
    }

    /// Returns whether a node's script has run on a processor that cannot hide `RDRAND`.
    fn scripts_expose_rdrand(&self) -> bool {
        false
    }
}

/// The concrete type by which [`launcher_for`] recognizes binaries that can be started.
#[derive(Debug)]
struct LaunchableBinaries(Box<dyn ServerLauncher>);

impl OpaqueServerBinaries for LaunchableBinaries {
    fn builds(&self) -> Vec<ServerBuild> {
        self.0.builds()
    }

    fn options(&self) -> String {
        self.0.options()
    }

    fn script_labels(&self) -> Vec<String> {
        self.0.script_labels()
    }
}

/// Returns a behaviour under which `launcher` starts all nodes and Sentinels.
pub fn register(launcher: impl ServerLauncher) -> &'static Behaviour {
    Behaviour::of_real_servers(LaunchableBinaries(Box::new(launcher)))
}

/// Returns the launcher of `version`, or `None` for a modelled version.
///
/// # Errors
/// If only stored results name the binaries.
pub fn launcher_for(
    version: &Behaviour,
) -> Result<Option<&'static dyn ServerLauncher>, ServerError> {
    let Some(binaries) = version.binaries() else {
        return Ok(None);
    };
    match (binaries as &dyn Any).downcast_ref::<LaunchableBinaries>() {
        Some(LaunchableBinaries(launcher)) => Ok(Some(launcher.as_ref())),
        None => Err(ServerError::new(binaries_missing(version.name))),
    }
}

/// The real processes of one run after another. Dropping the value kills them.
pub trait RealServerProcesses: Send {
    /// Brings the servers into the scenario's initial state, in virtual time before the run.
    ///
    /// # Errors
    /// If a server does not start or does not reach that state.
    fn begin(&mut self, seed: u64, context: &mut Context<'_>) -> Result<(), ServerError>;

    /// Hands a process an input. The process reacts in its next turn.
    ///
    /// # Errors
    /// If a process cannot be started.
    fn handle(
        &mut self,
        process: InstanceId,
        input: Input,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError>;

    /// Offers `host` a connection from `peer`, whose end has `cookie`. Returns the accepting
    /// socket, or `None` if the process does not take the connection.
    fn accept(&mut self, host: HostId, peer: HostId, cookie: u32) -> Option<SocketId>;

    /// Runs one iteration of a process's event loop and returns its virtual duration.
    ///
    /// # Errors
    /// If the process does something that cannot be simulated.
    fn turn(
        &mut self,
        process: InstanceId,
        context: &mut Context<'_>,
    ) -> Result<Duration, ServerError>;

    /// Returns when a process needs its next turn. The time may be in the past.
    fn next_turn(&self, process: InstanceId) -> Time;

    /// Returns whether `host` drops SYNs, because too many connections wait to be accepted.
    fn is_backlog_full(&self, _host: HostId) -> bool {
        false
    }

    /// Returns whether closing a socket resets its connection, because its process has not accepted
    /// it or has not read all of its input.
    fn has_unread_input(&self, _socket: SocketId) -> bool {
        false
    }

    /// Returns the wall clock at time zero of the current run, as the time since 1970.
    fn wall_clock(&self) -> Option<Duration> {
        None
    }

    /// Replaces the plan with one that has further steps.
    fn extend_plan(&mut self, _plan: &Arc<Plan>) {}

    /// Kills a process without giving it a chance to react.
    fn kill(&mut self, process: InstanceId);

    /// Inspects the nodes, in their order, and then stops all processes.
    ///
    /// # Errors
    /// If a process fails during the inspection, or its log cannot be saved.
    fn finish(&mut self, context: &mut Context<'_>) -> Result<Vec<FinalNodeState>, ServerError>;

    /// Returns the parts of the servers that the finished run has used.
    fn coverage(&self) -> ServerCoverage {
        ServerCoverage::default()
    }
}

/// A socket of a real process. The network keeps it as the cookie of a connection's end.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, From)]
pub struct SocketId(pub u32);

/// The simulation state that real servers use to handle an input or take a turn.
pub struct Context<'a> {
    /// The current time.
    pub now: Time,
    /// The source of random choices.
    pub chooser: &'a mut RandomChooser,
    /// The values of `MGET` replies.
    pub elements: &'a mut MgetValueTable,
    /// The tables of `CLUSTER SLOTS` replies.
    pub topologies: &'a mut ClusterSlotsReplies,
    /// The real clients, if they take the place of the scenario's.
    pub external: Option<&'a mut dyn ExternalClients>,
    /// The effects to carry out, in order.
    pub effects: &'a mut Vec<Effect>,
    /// The first write ID that neither a client nor the host has used.
    pub next_write: &'a mut WriteId,
    /// The DNS resolver.
    pub resolver: &'a mut DnsResolver,
}

/// Something that reaches a real process.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The process starts. One that has been running since before the run reports its state.
    Start,
    /// The process continues after `SIGSTOP`.
    Continue,
    /// The machine's wall clock jumps by this many nanoseconds.
    JumpClock(i64),
    /// The operator runs a command on a node.
    Command(Command),
    /// The operator runs a command on a Sentinel.
    SentinelCommand(SentinelCommand),
    /// A connection attempt has succeeded.
    Connected(SocketId),
    /// A connection attempt has failed.
    ConnectFailed(SocketId, ConnectFailure),
    /// A message has arrived.
    Received(SocketId, Message),
    /// The peer or the network has ended a connection.
    Closed(SocketId, CloseReason),
    /// The operator sends the command at this index of `RealServerPlan::commands`.
    RawCommand(u32),
    /// The process receives `SIGTERM`.
    Terminate,
    /// The next process listens at this address.
    Move(Addr),
    /// The next process runs the binary that is nearest to the version at this index of
    /// [`Plan::restart_changes`].
    ChangeVersion(usize),
    /// The workload at this index of `RealServerPlan::exercises` starts at the node.
    Exercise(u32),
    /// The machine, whose process has been killed, loses the changes to its files that are not
    /// durable.
    PowerLoss,
    /// A fault of the machine's disk begins. The process may be dead.
    DiskFaultBegins(DiskFault),
    /// Such a fault ends.
    DiskFaultEnds(DiskFault),
    /// The grace period after [`Input::Terminate`] has ended, and the process is about to be killed.
    GraceOver,
    /// A program has read this many bytes of what the process wrote to a socket.
    WindowOpened(SocketId, usize),
    /// A resharding sends a command to a node, on a connection of its own.
    Reshard(reshard::ReshardingId, reshard::ReshardRequest),
}

/// The target of a connection attempt.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ConnectDestination {
    /// A node, its cluster bus port, or a Sentinel.
    Host(HostId),
    /// One of the scenario's `names`, which the world resolves.
    Name(Addr),
    /// An address of the node at this host, at which the node does not listen at present.
    Vacated(HostId, Addr),
}

/// Something that the world must do for a real process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Accept connections at this host, or stop doing so.
    Listen(HostId, bool),
    /// Open a connection.
    Dial {
        /// The initiating socket.
        socket: SocketId,
        /// The host that opens it.
        from: HostId,
        /// The host that accepts it.
        to: ConnectDestination,
    },
    /// Send a message, this long after the end of the turn.
    Send(SocketId, Message, Duration),
    /// Close a connection or abandon an attempt.
    Close(SocketId),
    /// Ask another process again for its next turn.
    Wake(InstanceId),
    /// Add an event to the trace.
    Record(Event),
    /// Add a line of the server's log to the trace.
    Log {
        /// The line, without its prefix.
        text: String,
        /// `true` if it is part of the trace hash. A crash report contains raw memory and is not.
        hashed: bool,
    },
    /// Run the steps that wait for this trigger.
    Trigger(Trigger),
    /// The process has ended: by `SHUTDOWN` if `true`, otherwise by a failure.
    Exited(bool),
    /// Turn TCP keepalive on or off.
    Keepalive(SocketId, Option<TcpKeepalive>),
    /// The process has answered an [`Input::RawCommand`].
    Replied(RawCommandReply),
    /// Set or clear `TCP_NODELAY`. A new connection has it at both ends.
    NoDelay(SocketId, bool),
    /// The Sentinel has answered an [`Input::SentinelCommand`] with this error, for which the trace
    /// has no event.
    SentinelError(SentinelCommand, String),
    /// Report a finding that was judged from outside the process, with this explanation.
    Violation(Cause, String),
    /// Close a connection with a reset.
    Abort(SocketId),
    /// Start a process again that has ended by itself, as its supervisor would.
    Restart,
    /// Like [`Effect::Violation`], with facts that are more specific than the cause.
    DetailedViolation(Cause, String, Vec<FindingDetail>),
    /// Add an annotation to the trace.
    Annotate(Annotation),
    /// A line of a crash report from the final inspection, whose effects come from all processes.
    InspectionLog(InstanceId, String),
    /// The node has answered an [`Input::Reshard`], or has closed the connection of that resharding.
    ReshardReply(reshard::ReshardingId, reshard::ReshardReply),
}

/// A node at the end of a run.
#[derive(Debug, Default)]
pub struct FinalNodeState {
    /// The writes that it has, or had when it died.
    pub data: Dataset,
    /// The writes that it has discarded.
    pub dropped: Vec<DroppedWrites>,
    /// `true` if it is a primary.
    pub is_primary: bool,
    /// The facts that it was asked for.
    pub inspection: InspectedNodeState,
}
