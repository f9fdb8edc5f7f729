//! The instructions with which an operator makes a change to a running deployment.

use std::collections::BTreeSet;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The instructions for one change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Runbook {
    /// The change, in a sentence.
    pub purpose: String,
    /// The facts that must hold before the first step, as sentences.
    pub preconditions: Vec<String>,
    /// The steps, in order.
    pub steps: Vec<RunbookStep>,
    /// The cost that no run measures.
    pub price: String,
}

/// Actions that finish on one process before they begin on the next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct RunbookStep {
    /// The processes.
    pub on: RunbookTarget,
    /// The actions, in order.
    pub actions: Vec<RunbookAction>,
}

/// The place of a step. Roles are those before the first step.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::Display)]
#[serde(rename_all = "kebab-case")]
pub enum RunbookTarget {
    #[strum(to_string = "On each node in turn, replicas first")]
    EachNode,
    #[strum(to_string = "On each replica in turn")]
    EachReplica,
    #[strum(to_string = "On one replica of the primary")]
    OneReplica,
    #[strum(to_string = "On the old primary")]
    OldPrimary,
    #[strum(to_string = "On each new node")]
    NewNode,
    #[strum(to_string = "On each Sentinel in turn")]
    EachSentinel,
    #[strum(to_string = "On one Sentinel")]
    OneSentinel,
    #[strum(to_string = "On each new Sentinel")]
    NewSentinel,
    #[strum(to_string = "In your configuration")]
    Configuration,
}

/// One thing to do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "action", rename_all = "kebab-case")]
pub enum RunbookAction {
    /// Sends a command. The operator fills in words such as `<primary-ip>`.
    Run { command: String },
    /// Repeats a command until its reply contains all of these texts.
    Await { command: String, shows: Vec<String> },
    /// Waits until a replica has all writes of its paused primary.
    AwaitCatchUp,
    /// Repeats a command until its reply is not the old primary's address.
    AwaitNewPrimary { command: String },
    /// Waits for a fixed time.
    Sleep { seconds: u64 },
    /// Stops the process, and starts it again in the way that `how` describes.
    Restart { how: String },
    /// Work outside the servers, as sentences.
    Manual { text: String },
}

impl Runbook {
    pub(super) fn new(purpose: impl Into<String>, price: &str) -> Runbook {
        Runbook {
            purpose: purpose.into(),
            preconditions: Vec::new(),
            steps: Vec::new(),
            price: price.to_owned(),
        }
    }

    pub(super) fn require(&mut self, precondition: impl Into<String>) {
        self.preconditions.push(precondition.into());
    }

    /// Appends actions, to the last step if that has the same target.
    pub(super) fn add(&mut self, on: RunbookTarget, actions: impl Into<Vec<RunbookAction>>) {
        let actions = actions.into();
        match self.steps.last_mut() {
            Some(last) if last.on == on => last.actions.extend(actions),
            Some(_) | None => self.steps.push(RunbookStep { on, actions }),
        }
    }

    /// Adds the precondition that the operator may send the commands of the steps.
    pub(super) fn require_permissions(&mut self) {
        let actions = self.steps.iter().flat_map(|step| &step.actions);
        let rules: BTreeSet<String> = actions.filter_map(RunbookAction::acl_rule).collect();
        let rules: Vec<String> = rules.into_iter().collect();

        if !rules.is_empty() {
            self.require(format!("Your own ACL user has `{}`.", rules.join(" ")));
        }
    }
}

impl RunbookAction {
    fn acl_rule(&self) -> Option<String> {
        let command = match self {
            Self::Run { command }
            | Self::Await { command, .. }
            | Self::AwaitNewPrimary { command } => command.to_ascii_lowercase(),
            Self::AwaitCatchUp => "info".to_owned(),
            Self::Sleep { .. } | Self::Restart { .. } | Self::Manual { .. } => return None,
        };

        let mut words = command.split(' ');
        let name = words.next()?;
        if matches!(name, "client" | "cluster" | "config" | "sentinel") {
            return Some(format!("+{name}|{}", words.next()?));
        }
        Some(format!("+{name}"))
    }
}

/// Formats it as an instruction.
impl fmt::Display for RunbookAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Run { command } => write!(f, "Run `{command}`."),
            Self::Await { command, shows } => {
                write!(f, "Wait until `{command}` shows `{}`.", shows.join("`, `"))
            }
            Self::AwaitCatchUp => f.write_str(
                "Wait until `INFO replication` shows the primary's `master_repl_offset`.",
            ),
            Self::AwaitNewPrimary { command } => {
                write!(f, "Wait until `{command}` names a new primary.")
            }
            Self::Sleep { seconds } => write!(f, "Wait for {seconds} s."),
            Self::Restart { how } => write!(f, "Stop it, and start it {how}."),
            Self::Manual { text } => f.write_str(text),
        }
    }
}

impl fmt::Display for RunbookStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.on)?;
        for action in &self.actions {
            write!(f, " {action}")?;
        }
        Ok(())
    }
}

pub(super) fn run(command: impl Into<String>) -> RunbookAction {
    RunbookAction::Run {
        command: command.into(),
    }
}

pub(super) fn await_reply(command: &str, shows: &[&str]) -> RunbookAction {
    RunbookAction::Await {
        command: command.to_owned(),
        shows: shows.iter().map(ToString::to_string).collect(),
    }
}

pub(super) fn await_replication() -> RunbookAction {
    await_reply("INFO replication", &["master_link_status:up"])
}

pub(super) fn manual(text: impl Into<String>) -> RunbookAction {
    RunbookAction::Manual { text: text.into() }
}
