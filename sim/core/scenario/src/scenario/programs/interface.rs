//! The interface between the simulation, which does no I/O, and the code that executes programs.

use std::fmt::Debug;
use std::sync::Arc;

use rebound_engine::{Duration, ReplayFallback, Schedule, Time};
use rebound_server::valkey::Behaviour;

use super::journal::DelaySelection;
use super::sockets::{EndpointAction, PeerArrival, ProgramEndpoint};
use super::{ProgramReport, ServerError};
use crate::scenario::Plan;

/// A list of programs that can be run.
pub trait ProgramLauncher: Debug + Send + Sync {
    /// Describes each program, as of the runs so far.
    fn reports(&self) -> Vec<ProgramReport>;

    /// Returns the value of a variable that the command line has set, such as a password.
    fn variable(&self, _name: &str) -> Option<String> {
        None
    }

    /// Executes a run of `plan`, and returns a plan that holds the recording of it.
    ///
    /// # Errors
    /// If a program or a real server cannot continue.
    fn record(
        &self,
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        choices: RunChoices<'_>,
    ) -> Result<Plan, ServerError>;
}

/// The source of a run's random choices.
#[derive(Copy, Clone, Debug)]
pub struct RunChoices<'a> {
    /// The seed.
    pub seed: u64,
    /// The choices that take precedence over the seed, with the fallback for all others.
    pub schedule: Option<(&'a Schedule, ReplayFallback)>,
    /// The time from which choices are fresh, and the number that selects them.
    pub reseed: Option<(Time, u64)>,
    /// True if the run keeps its non-default choices.
    pub is_recorded: bool,
}

impl<'a> RunChoices<'a> {
    /// Lets the seed make every choice.
    pub fn seeded(seed: u64) -> RunChoices<'a> {
        RunChoices {
            seed,
            schedule: None,
            reseed: None,
            is_recorded: false,
        }
    }

    /// Follows the plan's own choices if it has any, and otherwise the seed.
    pub fn of(plan: &'a Plan, seed: u64) -> RunChoices<'a> {
        RunChoices {
            schedule: plan.choices.as_deref().map(|own| (own, plan.unnamed)),
            ..RunChoices::seeded(seed)
        }
    }
}

/// Something that the simulation does to a program, apart from its traffic with servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProgramInput {
    /// The program starts on a fresh machine.
    Start {
        /// The seed of the machine's entropy and of its thread schedule.
        seed: u64,
        /// The real servers' wall clock at time zero, as the time since 1970.
        wall_clock: Option<Duration>,
        /// The delays that replace those of the seed.
        delays: Option<DelaySelection>,
    },
    /// All its processes stop.
    Pause,
    /// They continue.
    Continue,
    /// It receives `SIGTERM`, and is killed after this grace period.
    Terminate(Duration),
    /// It is killed.
    Kill,
    /// The control address answers a [`ProgramEvent::Control`]. No bytes close the connection.
    ControlReply { socket: u32, bytes: Vec<u8> },
    /// The modelled servers forget the scripts of all programs.
    ScriptsFlushed,
    /// It has looked up a name that the scenario does not have.
    UnknownName(String),
    /// Something arrives from another program.
    Peer(ProgramEndpoint, PeerArrival),
    /// The answer to a [`ProgramEvent::DnsQuery`] arrives at this time.
    DnsAnswer {
        at: Time,
        socket: u32,
        bytes: Vec<u8>,
    },
}

/// Something that a program does, apart from its traffic with servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProgramEvent {
    /// A line for the story, as a predicate such as `prints: done`.
    Log(String),
    /// It opens a connection to the program with this index.
    DialPeer(usize),
    /// It acts on its end of a connection.
    Socket(ProgramEndpoint, EndpointAction),
    /// It sends a datagram to the resolver.
    DnsQuery { socket: u32, bytes: Vec<u8> },
    /// It writes to the control address. No bytes are the end of its input.
    Control { socket: u32, bytes: Vec<u8> },
    /// It has ended, other than by [`ProgramInput::Kill`].
    Exited,
    /// Its exit is a finding, with this explanation and this `FindingDetail::Site`.
    Failed {
        by_signal: bool,
        why: String,
        site: String,
    },
    /// It cannot be simulated any further, so the run has no result.
    Broken,
}
