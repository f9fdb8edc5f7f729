//! A run with real clients: its one execution, and the conclusions from its traffic.
//!
//! Whether a real client gives up on a request or sends it again is known only later. The run is
//! therefore executed without checks, and its trace is kept. An observer then works out the
//! clients and their commands, and the checks read the kept trace with those merged in.

use std::fmt::Debug;
use std::sync::Arc;

use rebound_client::{ClientId, CommandOutcome, ConnSlot, PendingCommandInfo};
use rebound_engine::{RecordedChoice, Time};
use rebound_scenario::results::{BudgetExhaustion, ClientTraffic, Owner, StepReport};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::programs::control::ControlLog;
use rebound_server::valkey::{CommandKind, Dataset, DroppedWrites, ExternalRequestId, NodeId};

use crate::check::{Findings, NodeAtEnd, RawFinding, UnfinishedCommand};
use crate::inspection::InspectedNodeState;
use crate::trace::{ClientOutage, Record, Sink, TraceTape};

pub use rebound_diagnosis::diagnosis::owners::{FailureKind, UnservedRequest};
pub use rebound_diagnosis::state::service::{Demand, REACTION_TIME};

/// The state of a stopped run that its report needs, apart from the nodes.
#[derive(Clone, Debug)]
pub(crate) struct RunConclusion {
    pub at: Time,
    pub events: u64,
    pub trace_hash: u128,
    pub unmet_choices: Vec<String>,
    /// The budget that stopped the run, with its description.
    pub exhausted: Option<(BudgetExhaustion, String)>,
    pub steps: Vec<StepReport>,
    /// The open commands of each modelled client.
    pub open_commands: Vec<Vec<PendingCommandInfo>>,
    /// The oldest open command of each modelled client that has one.
    pub unfinished: Vec<UnfinishedCommand>,
}

/// An owned copy of a [`NodeAtEnd`], with the node's inspection.
#[derive(Debug)]
pub(crate) struct KeptNodeState {
    pub data: Dataset,
    pub dropped: Vec<DroppedWrites>,
    pub is_primary: bool,
    pub is_alive: bool,
    pub inspection: InspectedNodeState,
}

/// A finished run that no check has judged. Each program is one client in it, and each request is
/// tagged with its [`ExternalRequestId`].
#[derive(Debug)]
pub struct UnjudgedRun {
    pub(crate) tape: TraceTape,
    pub(crate) conclusion: RunConclusion,
    pub(crate) nodes: Vec<KeptNodeState>,
    /// The findings that processes have reported themselves, such as a crash.
    pub(crate) findings: Findings,
    /// The non-default random choices, if they were asked for.
    pub(crate) choices: Vec<RecordedChoice>,
}

impl UnjudgedRun {
    /// Passes the whole trace to `sink`.
    pub fn play(&self, sink: &mut dyn Sink) {
        self.tape.play(sink);
    }

    /// Returns the final state of each node.
    pub fn nodes(&self) -> impl Iterator<Item = NodeAtEnd<'_>> {
        self.nodes.iter().map(|node| NodeAtEnd {
            data: &node.data,
            dropped: &node.dropped,
            is_primary: node.is_primary,
            is_alive: node.is_alive,
        })
    }

    /// Records that the clients have exceeded a budget, which `what` describes.
    pub fn set_exhausted(&mut self, budget: BudgetExhaustion, what: String) {
        self.conclusion.exhausted.get_or_insert((budget, what));
    }

    /// Returns the budget that has stopped the run, if one has.
    pub fn exhausted_mut(&mut self) -> Option<&mut BudgetExhaustion> {
        self.conclusion.exhausted.as_mut().map(|(budget, _)| budget)
    }

    /// Adds a digest of the clients' bytes to the trace hash, which covers no keys or values.
    /// Returns the new hash.
    pub fn extend_hash(&mut self, digest: u128) -> u128 {
        self.conclusion.trace_hash ^= digest;
        self.conclusion.trace_hash
    }
}

/// The clients and commands behind the traffic of an [`UnjudgedRun`].
pub trait ObservedCommands: Debug + Send + Sync {
    /// Returns the client that owns a connection.
    fn owner(&self, connection: ConnSlot) -> ClientId;

    /// Returns the client that sent a request, and the number of the command that it belongs to.
    fn origin(&self, request: ExternalRequestId) -> (ClientId, Option<u32>);

    /// Returns the connection on which a request was sent.
    fn connection(&self, request: ExternalRequestId) -> ConnSlot;

    /// Returns the trace records of the commands, in order of time.
    fn records(&self) -> Box<dyn Iterator<Item = Record> + '_>;

    /// Returns the way in which a command's last attempt failed, if it did.
    fn failure(&self, client: ClientId, command: u32) -> Option<FailureKind>;

    /// Returns whether a command did not go where a redirect led, or went there without `ASKING`.
    fn mishandles_redirect(&self, client: ClientId, command: u32) -> bool;

    /// Returns whether a client's errors are in [`ObservedRun::failed_calls`].
    fn reports_calls(&self, client: ClientId) -> bool;
}

/// The owner of an observer's finding, or the facts that decide it.
#[derive(Clone, Debug)]
pub enum Attribution {
    To(Owner),
    MissedMessages {
        /// The longest period in which a subscriber missed every message.
        gap: UnservedRequest,
        /// The node of its previous subscription, unless that node told it of the end.
        abandoned: Option<NodeId>,
    },
}

/// An error that has reached an application.
#[derive(Clone, Debug)]
pub struct SurfacedError {
    /// The command. A call that sent nothing is represented by an earlier command like its own.
    pub command: (ClientId, u32, CommandKind),
    pub request: UnservedRequest,
    /// The failure on the wire, if there was one.
    pub outcome: Option<CommandOutcome>,
    /// The error that a program has reported for its call.
    pub message: Option<String>,
    /// True if `command` itself did not fail, and only stands for the client.
    pub is_stand_in: bool,
}

/// An executed run with the observer's conclusions. Running a plan that has one starts no process.
#[derive(Debug)]
pub struct ObservedRun {
    pub run: UnjudgedRun,
    pub commands: Arc<dyn ObservedCommands>,
    /// All outages of the real clients.
    pub outages: Vec<ClientOutage>,
    /// The findings that depend on the contents of requests, which the trace lacks.
    pub findings: Vec<(RawFinding, Attribution)>,
    /// The publication time of each message that a subscriber missed.
    pub lost_messages: Vec<Time>,
    /// In the order of their ends.
    pub failed_calls: Vec<SurfacedError>,
    /// The duplicates that wrote only once, and so have no record in the trace.
    pub unrecorded_duplicates: u64,
    pub traffic: Vec<ClientTraffic>,
    /// The commands at the control address and their outcomes, if the run was on request.
    pub control_log: Option<ControlLog>,
}

/// Returns the time until which a command that was open until `end` kept its client waiting. A
/// library may leave a request on a dead connection, and go on working on another.
pub(crate) fn waited_until(plan: &Plan, client: ClientId, number: u32, end: Time) -> Time {
    plan.visit
        .as_ref()
        .and_then(|clients| clients.overtaken_at(client, number))
        .map_or(end, |overtaken_at| overtaken_at.min(end))
}

impl ObservedRun {
    /// Returns the run that `plan` stands for, if it has been executed already.
    pub fn of(plan: &Plan) -> Option<&ObservedRun> {
        plan.visit.as_ref()?.observed_run()?.downcast_ref()
    }
}
