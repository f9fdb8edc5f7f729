//! Timestamped actions of real clients, such as connecting, sending and closing, kept for replay.

use rebound_sim::scenario::programs::ProgramEvent;
use rebound_sim::valkey::Addr;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::resp::Arg;

/// A client's action with its time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TimedClientSocketAction {
    /// The virtual time in nanoseconds.
    pub at_ns: u64,
    /// The action.
    #[serde(rename = "do")]
    pub action: ClientAction,
}

/// An action of a real client. Connections are numbered from zero, in the order in which they were
/// opened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum ClientAction {
    /// A client opens a connection.
    Open {
        /// The listener, counted from zero: the scenario's nodes, then its host names, then its
        /// Sentinels.
        to: u16,
        /// The client's own port.
        port: u16,
    },
    /// A client sends a request.
    Send {
        /// The connection.
        on: u32,
        /// The command and its arguments.
        words: Vec<Arg>,
    },
    /// A client sends bytes that are not valid RESP.
    Garble {
        /// The connection.
        on: u32,
        /// Valkey's description of the protocol error.
        error: String,
    },
    /// A client closes a connection.
    Close {
        /// The connection.
        on: u32,
    },
    /// The session ends.
    End(ServeEndReason),
}

/// An input of the bridge. Only programs in virtual time have steps other than client actions.
#[derive(Clone, Debug)]
pub(crate) enum BridgeStep {
    Client(ClientAction),
    /// A program opens a connection.
    Open(Addr, ProgramConnection),
    /// A thread of a program writes to a connection.
    Write {
        conn: u32,
        thread: u32,
        bytes: Vec<u8>,
    },
    /// A program reads this many bytes from a connection.
    Read {
        conn: u32,
        count: usize,
    },
    /// A program ends its own direction of a connection. The FIN follows as an event.
    HalfClose {
        conn: u32,
        is_stopping: bool,
    },
    /// A connection closes because its program has ended.
    Abandon(u32),
    /// The program with this index does something other than RESP traffic.
    Event(usize, ProgramEvent),
    /// A program has run, but has done nothing that the simulation can see.
    Idle,
}

/// The origin of a program's connection.
#[derive(Copy, Clone, Debug)]
pub(crate) struct ProgramConnection {
    /// The program's index.
    pub index: usize,
    /// The process, by a number that is unique in the run.
    pub process: u32,
    /// The local port.
    pub port: u16,
    /// False if replies name the servers by their loopback ports.
    pub is_direct: bool,
}

/// The reason that a session ends.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ServeEndReason {
    /// The scenario is over.
    Over,
    /// The client program has exited.
    Left,
    /// A signal arrived, or the parent process exited.
    Stopped,
    /// Requests and values have reached the memory limit.
    Full,
}

/// Checks that the steps are in order and refer only to existing listeners and connections.
pub(crate) fn check(steps: &[TimedClientSocketAction], listeners: usize) -> Result<(), String> {
    let mut latest = 0;
    let mut opened = 0;
    for (index, step) in steps.iter().enumerate() {
        let wrong = |what: String| Err(format!("steps[{index}]: {what}"));
        if step.at_ns < latest {
            return wrong(format!(
                "at_ns is {}: expected {latest} or later",
                step.at_ns
            ));
        }
        latest = step.at_ns;

        match &step.action {
            ClientAction::Open { to, .. } if usize::from(*to) >= listeners => {
                return wrong(format!(
                    "there is no listener {to}: expected less than {listeners}"
                ));
            }
            ClientAction::Open { .. } => opened += 1,
            ClientAction::Send { on, .. }
            | ClientAction::Garble { on, .. }
            | ClientAction::Close { on }
                if *on >= opened =>
            {
                return wrong(format!("connection {on} has not been opened"));
            }
            ClientAction::Send { words, .. } if words.is_empty() => {
                return wrong("words is empty: expected a command".to_owned());
            }
            ClientAction::Send { .. }
            | ClientAction::Garble { .. }
            | ClientAction::Close { .. }
            | ClientAction::End(_) => {}
        }
    }
    Ok(())
}
