//! The scripts that the command line puts around real servers.

use std::sync::Arc;

use rebound_cli::arguments::ScriptArguments;
use rebound_cli::exit::Failure;
use rebound_formats::script_folder::ScriptFolder;
use rebound_host::{NodeScript, NodeScriptKind, ServerBinarySelection};
use rebound_sim::scenario::shell_word;

use super::programs::resolve_command;
use super::variables::ProgramVariables;

/// Reads the scripts, and adds them to `selection`.
pub(super) fn add_to(
    arguments: &ScriptArguments,
    selection: &mut ServerBinarySelection,
) -> Result<(), Failure> {
    let mut variables =
        ProgramVariables::parse(&arguments.variables.secret, &arguments.variables.plain)?;
    for command in arguments
        .start_script
        .iter()
        .chain(&arguments.pre_stop_script)
    {
        variables.add_passwords(command);
    }

    for (kind, text) in [
        (NodeScriptKind::Start, &arguments.start_script),
        (NodeScriptKind::PreStop, &arguments.pre_stop_script),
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

    if let Some(path) = &arguments.folder {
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
