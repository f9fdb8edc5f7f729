//! The instructions with which an operator makes a change to a running deployment.

use std::collections::BTreeSet;
use std::fmt;

use itertools::Itertools;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::restored_settings;
use super::rollout::PendingRollout;
use super::site::{ChangeSite, CommandRename, ModuleArguments};

pub(crate) const MODULE_CAVEAT: &str = "Skip `CONFIG REWRITE` on a node that gets `--loadmodule` as an \
    argument, as in the Redis 8 image. Its next start would load the module twice, and fail.";

pub(super) const IGNORE_FAILED_REWRITE: &str =
    "If a node has no writable file, ignore the error of its rewrite.";

const STOP_RULE: &str = "Stop if a process is down, a command fails, or a wait takes over a minute \
    although no server is loading or resyncing. Unless the step says otherwise, read that process's \
    log, repair it, and repeat the action.";

/// The instructions for one change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Runbook {
    /// The change, in a sentence.
    pub purpose: String,
    /// The facts that must hold before the first step, as sentences.
    pub preconditions: Vec<String>,
    /// The steps, in order.
    pub steps: Vec<RunbookStep>,
    /// The cost that no run measures.
    pub price: String,
    /// The unified diff of the owner's files that a step refers to. It follows those of earlier changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diff: Option<String>,
    /// The shell commands that apply `diff`, in the folder in which Rebound ran.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diff_command: Option<String>,
}

/// Actions that finish on one process before they begin on the next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunbookStep {
    /// The processes.
    pub on: RunbookTarget,
    /// The actions, in order.
    pub actions: Vec<RunbookAction>,
    /// The operator's next move if a check fails or a wait does not end, as sentences.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_stop: Option<String>,
}

/// The place of a step. Roles are the current ones, and the old primary is that of the last hand-over.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::Display)]
#[serde(rename_all = "kebab-case")]
pub enum RunbookTarget {
    #[strum(to_string = "On each node in turn, replicas first")]
    EachNode,
    #[strum(to_string = "On each replica in turn")]
    EachReplica,
    #[strum(to_string = "On one replica of the primary")]
    OneReplica,
    #[strum(to_string = "On the primary")]
    Primary,
    #[strum(to_string = "On the configured primary")]
    ConfiguredPrimary,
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
    /// Sends a command once to each process of `on`. If a reply lacks one of the texts, a restart has
    /// undone an earlier step, and the runbook begins again.
    Confirm {
        on: RunbookTarget,
        command: String,
        shows: Vec<String>,
    },
    /// Runs commands that change nothing, and judges their output as the sentences of `result` say.
    /// A command in lower case is for a shell.
    Inspect {
        commands: Vec<String>,
        result: String,
    },
    /// Goes on at the step with this number, from 1, if the process is the primary.
    SkipIfPrimary { to_step: usize },
    /// Goes on at the step with this number if the process is not the primary.
    SkipIfReplica { to_step: usize },
    /// Waits until a replica has all writes that its primary has accepted so far.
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
    pub(crate) fn new(purpose: impl Into<String>, price: &str) -> Runbook {
        Runbook {
            purpose: purpose.into(),
            preconditions: Vec::new(),
            steps: Vec::new(),
            price: price.to_owned(),
            diff: None,
            diff_command: None,
        }
    }

    /// Returns the steps for a reader. A check that an earlier step has stated, here or in one of the
    /// named `earlier` runbooks, keeps its number and refers to that step.
    pub fn abridged_steps(&self, earlier: &[(&str, &Runbook)]) -> Vec<RunbookStep> {
        let mut steps = self.steps.clone();
        for (index, step) in steps.iter_mut().enumerate() {
            if !step.is_check() {
                continue;
            }

            let number_in = |steps: &[RunbookStep]| {
                let position = steps.iter().position(|stated| stated == step)?;
                Some(position + 1)
            };
            let elsewhere = earlier.iter().find_map(|(name, runbook)| {
                Some(format!("{} of {name}", number_in(&runbook.steps)?))
            });
            let here = number_in(&self.steps[..index]).map(|number| number.to_string());
            if let Some(place) = elsewhere.or(here) {
                step.actions = vec![manual(format!("Check as in step {place}."))];
                step.at_stop = None;
            }
        }
        steps
    }

    pub(crate) fn require(&mut self, precondition: impl Into<String>) {
        let precondition = precondition.into();
        if !self.preconditions.contains(&precondition) {
            self.preconditions.push(precondition);
        }
    }

    /// Appends actions, to the last step if that has the same target.
    pub(crate) fn add(&mut self, on: RunbookTarget, actions: impl Into<Vec<RunbookAction>>) {
        let actions = actions.into();
        match self.steps.last_mut() {
            Some(last) if last.on == on => last.actions.extend(actions),
            Some(_) | None => self.add_step(on, actions),
        }
    }

    /// Appends a step that begins only when the last one has ended on all processes.
    pub(super) fn add_step(&mut self, on: RunbookTarget, actions: impl Into<Vec<RunbookAction>>) {
        let actions = actions.into();
        self.steps.push(RunbookStep {
            on,
            actions,
            at_stop: None,
        });
    }

    /// Says what to do if the last step stops the operator.
    pub(super) fn at_stop(&mut self, text: &str) {
        if let Some(last) = self.steps.last_mut() {
            last.at_stop = Some(text.to_owned());
        }
    }

    /// Adapts the finished steps to `site`, and adds the preconditions that follow from them. `rollout`
    /// is the one whose restarts are among the steps.
    pub(crate) fn complete(&mut self, site: &ChangeSite, rollout: Option<&PendingRollout>) {
        let mut actions = self.steps.iter().flat_map(|step| &step.actions);
        if actions.any(|action| !action.commands().is_empty()) {
            self.require(STOP_RULE);
        }
        self.adapt_rewrites(site, rollout);
        restored_settings::save(self, site, rollout);
        self.require_commands(site);
        self.require_permissions();
    }

    /// Drops `CONFIG REWRITE` if it cannot succeed or does harm, and otherwise says when to skip it.
    fn adapt_rewrites(&mut self, site: &ChangeSite, rollout: Option<&PendingRollout>) {
        let rewrite = run("CONFIG REWRITE");
        let mut actions = self.steps.iter().flat_map(|step| &step.actions);
        if !actions.any(|action| *action == rewrite) {
            return;
        }

        if site.can_rewrite && site.modules != ModuleArguments::Present {
            self.require(IGNORE_FAILED_REWRITE);
            if site.modules == ModuleArguments::Unknown {
                self.require(MODULE_CAVEAT);
            }
            return;
        }

        for step in &mut self.steps {
            step.actions.retain(|action| *action != rewrite);
        }

        // The start script of new files removes the modules, so a restored setting gets its rewrite.
        let adds_files = rollout.is_some_and(|rollout| rollout.adds_files);
        if site.can_rewrite && !adds_files {
            self.require(
                "Do not run `CONFIG REWRITE`: it saves the nodes' `--loadmodule` arguments, and they \
                 then do not start. Make each edit by hand in the file of each node, too.",
            );
        }
    }

    /// Returns the commands that the steps send to the Sentinels, or those for the nodes.
    fn commands(&self, of_sentinels: bool) -> Vec<&str> {
        let mut commands = Vec::new();
        for step in &self.steps {
            for action in &step.actions {
                let target = if let RunbookAction::Confirm { on, .. } = action {
                    *on
                } else {
                    step.on
                };
                if target.is_sentinel() == of_sentinels {
                    commands.extend(action.commands());
                }
            }
        }
        commands
    }

    /// Adds a precondition for each command of the steps that the nodes have renamed or disabled.
    fn require_commands(&mut self, site: &ChangeSite) {
        for (name, rename) in &site.renamed_commands {
            let is_that = |command: &&str| command.split(' ').next() == Some(name);
            if !self.commands(false).iter().any(is_that) {
                continue;
            }

            self.require(match rename {
                CommandRename::Renamed => {
                    format!(
                        "Send `{name}` to the nodes under the name that `rename-command` gives it."
                    )
                }
                CommandRename::Disabled => format!(
                    "Do not begin while `rename-command` disables `{name}` on a node. These steps \
                     need it, and Rebound has no tested steps without it."
                ),
            });
        }
    }

    /// Adds the precondition that the operator may send the commands of the steps. A node rejects the
    /// rules for `SENTINEL`, so the Sentinels have their own list.
    fn require_permissions(&mut self) {
        let mut lists = Vec::new();
        for (of_sentinels, processes) in [(false, "nodes"), (true, "Sentinels")] {
            let commands = self.commands(of_sentinels).into_iter();
            let rules: BTreeSet<String> = commands.filter_map(acl_rule).collect();
            if !rules.is_empty() {
                lists.push(format!("`{}` on the {processes}", rules.iter().join(" ")));
            }
        }
        if !lists.is_empty() {
            self.require(format!("Your own ACL user has {}.", lists.join(", and ")));
        }
    }
}

impl RunbookStep {
    /// Returns whether it can stop the operator, and changes no process.
    fn is_check(&self) -> bool {
        use RunbookAction::{Restart, Run};

        let mut actions = self.actions.iter();
        self.at_stop.is_some() && !actions.any(|own| matches!(own, Run { .. } | Restart { .. }))
    }
}

impl RunbookTarget {
    fn is_sentinel(self) -> bool {
        matches!(
            self,
            Self::EachSentinel | Self::OneSentinel | Self::NewSentinel
        )
    }
}

impl RunbookAction {
    fn commands(&self) -> Vec<&str> {
        match self {
            Self::Run { command }
            | Self::Await { command, .. }
            | Self::Confirm { command, .. }
            | Self::AwaitNewPrimary { command } => vec![command],
            Self::Inspect { commands, .. } => commands.iter().map(String::as_str).collect(),
            Self::AwaitCatchUp | Self::SkipIfPrimary { .. } | Self::SkipIfReplica { .. } => {
                vec!["INFO"]
            }
            Self::Sleep { .. } | Self::Restart { .. } | Self::Manual { .. } => Vec::new(),
        }
    }
}

/// Returns the ACL rule that allows `command`.
fn acl_rule(command: &str) -> Option<String> {
    if command.starts_with("valkey-cli --cluster") {
        return Some("+cluster|nodes".to_owned());
    }

    // The options of `valkey-cli` can precede the command, which is in capitals.
    let mut words = command
        .split(' ')
        .skip_while(|word| !word.starts_with(char::is_uppercase))
        .map(str::to_ascii_lowercase);
    let name = words.next()?;
    if matches!(
        name.as_str(),
        "acl" | "client" | "cluster" | "config" | "module" | "sentinel"
    ) {
        return Some(format!("+{name}|{}", words.next()?));
    }
    Some(format!("+{name}"))
}

/// Formats it as an instruction.
impl fmt::Display for RunbookAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Run { command } => write!(f, "Run `{command}`."),
            Self::Await { command, shows } => {
                write!(f, "Wait until `{command}` shows `{}`.", shows.join("`, `"))
            }
            Self::Confirm { on, command, shows } => write!(
                f,
                "{on}, check that `{command}` shows `{}`. If it does not, begin again at step 1.",
                shows.join("`, `")
            ),
            Self::Inspect { commands, result } => {
                write!(f, "Run `{}`. {result}", commands.join("`, `"))
            }
            Self::SkipIfPrimary { to_step } => {
                write!(
                    f,
                    "If the Sentinels name it as the primary, go to step {to_step}."
                )
            }
            Self::SkipIfReplica { to_step } => {
                write!(
                    f,
                    "If the Sentinels name another node as the primary, go to step {to_step}."
                )
            }
            Self::AwaitCatchUp => f.write_str(
                "Wait until `slave_repl_offset` in `INFO replication` has reached the primary's \
                 `master_repl_offset`, as read just before.",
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
        if let Some(text) = &self.at_stop {
            write!(f, " At a stop: {text}")?;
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

pub(super) fn confirm(on: RunbookTarget, command: &str, shows: &[&str]) -> RunbookAction {
    RunbookAction::Confirm {
        on,
        command: command.to_owned(),
        shows: shows.iter().map(ToString::to_string).collect(),
    }
}

pub(super) fn inspect(commands: &[&str], result: &str) -> RunbookAction {
    RunbookAction::Inspect {
        commands: commands.iter().map(ToString::to_string).collect(),
        result: result.to_owned(),
    }
}

pub(crate) fn await_replication() -> RunbookAction {
    await_reply("INFO replication", &["master_link_status:up"])
}

pub(crate) fn manual(text: impl Into<String>) -> RunbookAction {
    RunbookAction::Manual { text: text.into() }
}
