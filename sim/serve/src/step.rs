//! What real clients do, as far as servers see it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::resp::Word;

/// Something that came from outside.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// When, in nanoseconds of virtual time.
    pub at_ns: u64,
    /// What.
    #[serde(rename = "do")]
    pub action: Action,
}

/// What came. Connections are numbered from zero, in the order in which they were opened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Action {
    /// A client opens a connection.
    Open {
        /// To whom, counted from zero: the scenario's nodes, then its names, then its Sentinels.
        to: u16,
        /// The client's own port.
        port: u16,
    },
    /// It sends a request.
    Send {
        /// The connection.
        on: u32,
        /// The command and its arguments.
        words: Vec<Word>,
    },
    /// It sends something that is not RESP.
    Garble {
        /// The connection.
        on: u32,
        /// What is wrong, as Valkey says it.
        error: String,
    },
    /// It closes a connection.
    Close {
        /// The connection.
        on: u32,
    },
    /// Nobody is served any longer.
    End(End),
}

/// Why a session ends.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum End {
    /// The scenario is over.
    Over,
    /// The program that was served has ended.
    Left,
    /// A signal has come, or the parent process is gone.
    Stopped,
    /// Requests and values take all the memory that they may.
    Full,
}

/// Whether steps can have happened, with this many listeners.
pub(crate) fn check(steps: &[Step], listeners: usize) -> Result<(), String> {
    let (mut latest, mut opened) = (0, 0);
    for (place, step) in steps.iter().enumerate() {
        let wrong = |what: String| Err(format!("steps[{place}]: {what}"));
        if step.at_ns < latest {
            return wrong(format!(
                "at_ns is {}: expected {latest} or later",
                step.at_ns
            ));
        }
        latest = step.at_ns;
        match &step.action {
            Action::Open { to, .. } if usize::from(*to) >= listeners => {
                return wrong(format!(
                    "there is no listener {to}: expected less than {listeners}"
                ));
            }
            Action::Open { .. } => opened += 1,
            Action::Send { on, .. } | Action::Garble { on, .. } | Action::Close { on }
                if *on >= opened =>
            {
                return wrong(format!("connection {on} has not been opened"));
            }
            Action::Send { words, .. } if words.is_empty() => {
                return wrong("there are no words: expected a command".to_owned());
            }
            Action::Send { .. } | Action::Garble { .. } | Action::Close { .. } | Action::End(_) => {
            }
        }
    }
    Ok(())
}
