//! The programs that the command line names, as a launcher.

use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::{Arc, Once};

use itertools::Itertools;
use rebound_cli::arguments::ProgramArguments;
use rebound_cli::exit::Failure;
use rebound_cli::output::print_warning;
use rebound_host::programs::{ProgramCommand, ProgramListener};
use rebound_serve::ProgramSet;
use rebound_sim::scenario::programs::{ALL_CLIENTS, CertificateScope, ProgramLauncher};
use rebound_sim::scenario::quoted;

use super::variables::ProgramVariables;

/// The words that can begin a command, and that only a shell knows.
const SHELL_BUILTINS: [&str; 7] = ["!", ".", ":", "command", "eval", "exec", "exit"];

/// Makes the programs of `arguments` report their output and their files to `listener`.
pub fn listen(arguments: &mut ProgramArguments, listener: Arc<dyn ProgramListener>) {
    arguments.resolver = Some(Arc::new(move |arguments| {
        resolve(arguments, Some(&listener))
    }));
}

/// Finds the executable of each `--program`, and that of the command after `--`.
pub fn resolve(
    arguments: &ProgramArguments,
    listener: Option<&Arc<dyn ProgramListener>>,
) -> Result<Arc<dyn ProgramLauncher>, Failure> {
    let mut variables = ProgramVariables::parse(&arguments.variables, &arguments.plain_variables)?;

    // This precedes every error that quotes a command.
    let trailing = shell_words::join(&arguments.trailing);
    for option in &arguments.programs {
        let named = option
            .split_once('=')
            .filter(|(group, _)| !group.contains(' '));
        variables.add_passwords(named.map_or(option.as_str(), |(_, command)| command));
    }
    variables.add_passwords(&trailing);

    let mut commands = arguments.named_commands()?;
    if !trailing.is_empty() {
        commands.push((ALL_CLIENTS, &*trailing));
    }
    if let Some(group) = commands.iter().map(|(group, _)| group).duplicates().next() {
        return Err(Failure::usage(format!(
            "the group {} has two programs: expected one for each group",
            quoted(group)
        )));
    }

    let mut set = ProgramSet::default();
    for (group, text) in commands {
        let (printed, command) = resolve_command(text, &variables)?;
        let command = command.with_listener(listener.cloned());
        set.push(group, &printed, command);
    }

    set.map_addresses(&arguments.address_map);
    let implied_tls = (!arguments.tls_ca_files.is_empty()).then_some(CertificateScope::All);
    set.set_tls(arguments.tls.or(implied_tls), &arguments.tls_ca_files);
    if let Some(directory) = &arguments.kept_files {
        create_private_directory(directory)?;
        set.keep_files_in(directory.clone());
    }
    Ok(Arc::new(set))
}

/// Creates the directory for `--keep-files`, unless an earlier run has. It must exist before the first
/// run, so that a program which lists its working directory sees the same in each.
fn create_private_directory(directory: &Path) -> Result<(), Failure> {
    let failed = |error| {
        Failure::usage(format!(
            "--keep-files: cannot create {}: {error}",
            directory.display()
        ))
    };
    if directory.is_dir() {
        return Ok(());
    }

    directory
        .parent()
        .map_or(Ok(()), fs::create_dir_all)
        .map_err(failed)?;
    DirBuilder::new()
        .mode(0o700)
        .create(directory)
        .map_err(failed)
}

/// Warns, once, if this system's limits can change the traces of real processes.
pub(super) fn warn_of_address_limits() {
    static WARNED: Once = Once::new();
    let warning = "virtual memory and the stack both have limits, so a seed may give \
        another trace than without them. Remove `ulimit -v`, or limit the stack with `ulimit -S -s`";
    if rebound_host::limits_change_addresses() {
        WARNED.call_once(|| print_warning(warning));
    }
}

/// Finds the program of a command in the shell's syntax. As in `make`, a shell runs the command only
/// if it is more than a list of words. Also returns the command as reports print it.
pub(super) fn resolve_command(
    text: &str,
    variables: &ProgramVariables,
) -> Result<(String, ProgramCommand), Failure> {
    // A replay command has `${env:NAME}` in place of each secret. The program needs the value, and
    // the command that is printed needs the placeholder.
    let text = &*variables.reveal(text);
    let mut words = shell_words::split(text).map_err(|why| {
        Failure::usage(format!("the command {} is malformed: {why}", quoted(text)))
    })?;
    let is_literal =
        |text: &str| !text.contains(['$', '`', '|', '&', ';', '<', '>', '(', '*', '?', '~', '\n']);
    let starts_with_name = words.first().is_some_and(|first| !first.contains('='));
    // The command after `--` arrives quoted by `join`, so its special characters are literal.
    let is_word_list = shell_words::join(&words) == text || (is_literal(text) && starts_with_name);
    if !is_word_list
        || words
            .first()
            .is_none_or(|first| SHELL_BUILTINS.contains(&&**first))
    {
        // The shell ignores the words after its own name, but the hash covers the files among them.
        words.splice(..0, ["sh", "-c", text, "sh"].map(str::to_owned));
    }
    warn_of_address_limits();
    let name = quoted(&words[0]);
    let secrets = variables
        .secret
        .iter()
        .map(|(name, value)| (name.into(), value.clone()));
    let mut command = ProgramCommand::resolve(
        words.into_iter().map(OsString::from).collect(),
        secrets.collect(),
    )
    .map_err(|error| Failure::usage(format!("the program {name} {error}")))?;

    if variables.inherits_all {
        command.inherit_environment();
    }
    let command = command.with_plain_variables(variables.plain.clone());
    Ok((variables.conceal(text), command))
}
