//! The options that run a deployment's own scripts around real servers.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use rebound_host::script_folder::ScriptFolder;
use rebound_host::{NodeScript, NodeScriptKind, ServerBinarySelection};
use rebound_sim::scenario::shell_word;

use super::programs::resolve_command;
use super::variables::{SCRIPT_OPTIONS, ScriptVariableArguments};
use crate::exit::Failure;

/// Start scripts and hooks.
#[derive(Args, Clone, Default)]
#[command(group = clap::ArgGroup::new(SCRIPT_OPTIONS).multiple(true).args(["start_script", "pre_stop_script", "folder"]))]
pub struct ScriptArguments {
    /// Run this command for each start of a node. It chooses the configuration and executes
    /// valkey-server
    #[arg(
        long,
        value_name = "COMMAND",
        requires = "servers",
        help_heading = "Real servers"
    )]
    start_script: Option<String>,
    /// Run this command when a node is terminated, before its server gets SIGTERM
    #[arg(
        long,
        value_name = "COMMAND",
        requires = "servers",
        help_heading = "Real servers"
    )]
    pre_stop_script: Option<String>,
    /// Run the containers and hooks in this folder, which `init --export-scripts` has written
    #[arg(long = "scripts", value_name = "DIR", requires = "servers", conflicts_with_all = ["start_script", "pre_stop_script"], help_heading = "Real servers")]
    pub folder: Option<PathBuf>,
    #[command(flatten)]
    variables: ScriptVariableArguments,
}

impl ScriptArguments {
    /// Reads the scripts, and adds them to `selection`.
    pub(super) fn add_to(&self, selection: &mut ServerBinarySelection) -> Result<(), Failure> {
        let mut variables = self.variables.parse()?;
        for command in self.start_script.iter().chain(&self.pre_stop_script) {
            variables.add_passwords(command);
        }

        for (kind, text) in [
            (NodeScriptKind::Start, &self.start_script),
            (NodeScriptKind::PreStop, &self.pre_stop_script),
        ] {
            let Some(text) = text else { continue };
            if text.trim().is_empty() {
                let option = kind.option_name();
                return Err(Failure::usage(format!(
                    "--{option} is empty: expected a command, such as ./script.sh"
                )));
            }

            let (printed, command) = resolve_command(text, &variables)?;
            let script = NodeScript::new(kind, &printed, command);
            selection.scripts.push(script);
        }

        if let Some(path) = &self.folder {
            let mut folder = ScriptFolder::load(path)
                .map_err(|error| Failure::usage(format!("--scripts: {error}")))?;
            for (name, value) in &variables.plain {
                folder.variables.insert(name.into(), value.into());
            }
            for (name, value) in &variables.secret {
                folder.variables.insert(name.into(), value.clone());
            }
            selection.script_folder = Some(Arc::new(folder));
        }

        // The options that repeat the variables name a secret without its value.
        let secret = variables
            .secret
            .keys()
            .map(|name| format!("--env {}", shell_word(name)));
        let plain = variables
            .plain
            .iter()
            .map(|(name, value)| format!("--plain-env {}", shell_word(&format!("{name}={value}"))));
        selection.script_variable_options = secret.chain(plain).collect();
        Ok(())
    }
}
