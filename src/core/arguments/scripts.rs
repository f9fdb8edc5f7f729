//! The options that run a deployment's own scripts around real servers.

use std::path::PathBuf;

use clap::Args;

use super::variables::{SCRIPT_OPTIONS, ScriptVariableArguments};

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
    pub start_script: Option<String>,
    /// Run this command when a node is terminated, before its server gets SIGTERM
    #[arg(
        long,
        value_name = "COMMAND",
        requires = "servers",
        help_heading = "Real servers"
    )]
    pub pre_stop_script: Option<String>,
    /// Run the containers and hooks in this folder, which `init --export-scripts` has written
    #[arg(long = "scripts", value_name = "DIR", requires = "servers", conflicts_with_all = ["start_script", "pre_stop_script"], help_heading = "Real servers")]
    pub folder: Option<PathBuf>,
    #[command(flatten)]
    pub variables: ScriptVariableArguments,
}
