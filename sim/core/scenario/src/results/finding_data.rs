//! Structured data of a check violation: its cause and its subjects.

use super::Harm;
use rebound_engine::Time;

use crate::results::{Cause, FindingDetail};
use rebound_client::ClientId;
use rebound_server::valkey::{CommandKind, NodeId};

/// The cause and subjects of a finding, as identifiers within the run's plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindingCauseAndSubjects {
    /// The cause.
    pub cause: Cause,
    /// The node that the finding is about.
    pub node: Option<NodeId>,
    /// The client that the finding is about.
    pub client: Option<ClientId>,
    /// The number and kind of that client's command.
    pub command: Option<(u32, CommandKind)>,
    /// The start and the end of the state that the finding reports, if it reports one.
    pub period: Option<(Time, Time)>,
    /// The facts that are more specific than the cause.
    pub details: Vec<FindingDetail>,
    /// The end of the command, if the finding is about one that may or may not have been served.
    pub fate: Option<CommandFate>,
    /// The worst harm of the run that the finding is behind, once the findings have been ranked.
    pub harm: Option<Harm>,
}

/// The way in which a command ended for its application.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum CommandFate {
    Served,
    /// It ended with this error code.
    Failed(&'static str),
    Unfinished,
}
