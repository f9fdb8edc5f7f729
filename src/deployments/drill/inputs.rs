//! Reads a deployment's files, and asks its servers.

use std::path::Path;

use itertools::Itertools;
use rebound_cli::arguments::{report_all, stdin};
use rebound_cli::exit::Failure;
use rebound_cli::output::print_message;
use rebound_cli::writer;
use rebound_cli::writer::OutputKind;
use rebound_import::collect::{CliCommand, CollectError, collect};
use rebound_import::deployment::ImportedDeployment;
use rebound_import::files::InitInputs;
use rebound_import::notes::ImportNotes;
use rebound_import::options::ImportOptions;
use rebound_import::report::InitInputFormat;
use rebound_import::scripts::StartedContainers;
use rebound_import::source::{self, InputText};

use super::DeploymentArguments;

/// The most errors that are printed.
const MAX_ERRORS: usize = 50;

/// Returns the replies of the running deployment, if the arguments name one, and saves them.
fn ask_servers(arguments: &DeploymentArguments) -> Result<Option<InputText>, Failure> {
    if arguments.commands().next().is_none() {
        return Ok(None);
    }

    // The command may hold a password, so no message quotes it.
    let refuse = |error| {
        Failure::usage(format!(
            "--cli: {error}. The command must print a server's state when INFO is added to it, \
             as `valkey-cli -h HOST` does"
        ))
    };
    let commands: Vec<_> = arguments
        .commands()
        .map(CliCommand::parse)
        .try_collect()
        .map_err(|error| Failure::usage(format!("--cli or URL: {error}")))?;

    let replies = collect(&commands, arguments.service.as_deref(), &|server| {
        print_message(&format!("asking {server}"))
    })
    .map_err(refuse)?;

    if let Some(path) = &arguments.save {
        writer::write(path, OutputKind::SavedReplies, &replies)?;
    }
    let name = arguments
        .save
        .as_deref()
        .unwrap_or(Path::new("the deployment"));
    InputText::decode(name, replies.as_bytes())
        .map(Some)
        .map_err(Failure::usage)
}

/// Refuses a URL or a command in place of a file, without quoting it or the words after it.
fn check_paths(arguments: &DeploymentArguments) -> Result<(), Failure> {
    let numbered = (1..).zip(arguments.paths());
    for (number, path) in numbered.filter(|(_, path)| !path.exists()) {
        let text = path.to_string_lossy();
        let remedy = if text.split(' ').any(|word| word.ends_with("-cli")) {
            "pass a command in quotes after --cli, as in --cli 'valkey-cli -h HOST'".to_owned()
        } else if text.contains("://") {
            CollectError::UnknownScheme.to_string()
        } else if text.contains([':', '@']) {
            format!(
                "check its path; for a server, {}",
                CollectError::MalformedUrl
            )
        } else {
            continue;
        };
        let message = format!("cannot read input {number}, which is not a file: {remedy}");
        return Err(Failure::usage(message));
    }
    Ok(())
}

fn read_input(path: &Path) -> Result<InputText, String> {
    if path != Path::new(stdin::ARGUMENT) {
        return InputText::read(path);
    }
    let bytes = stdin::bytes().map_err(|why| format!("cannot read standard input: {why}"))?;
    InputText::decode(path, bytes)
}

/// The texts of the files and of the servers' replies, with the errors in reading them.
#[derive(Clone)]
pub struct DeploymentTexts {
    texts: Vec<InputText>,
    notes: ImportNotes,
}

/// Reads the files, and asks the servers.
pub fn read_texts(arguments: &DeploymentArguments) -> Result<DeploymentTexts, Failure> {
    check_paths(arguments)?;
    let mut notes = ImportNotes::ignoring(arguments.ignore.clone());
    let mut texts: Vec<_> = arguments
        .paths()
        .filter_map(|path| notes.accept(read_input(path)))
        .collect();

    if let Some(replies) = ask_servers(arguments)? {
        notes.input(
            &source::display_name(&replies.path),
            InitInputFormat::Collected,
        );
        texts.push(replies);
    }
    Ok(DeploymentTexts { texts, notes })
}

/// Joins the texts and the `started` containers into one deployment. It fails with all errors at once.
pub fn read_deployment(
    DeploymentTexts { texts, mut notes }: DeploymentTexts,
    started: &StartedContainers,
    arguments: &DeploymentArguments,
    options: &ImportOptions,
) -> Result<(ImportedDeployment, ImportNotes), Failure> {
    let mut inputs = InitInputs::parse(texts, &mut notes);
    started.apply(&mut inputs);
    let deployment = ImportedDeployment::collect(inputs, options, &mut notes);
    notes.remove_repetitions();

    if !notes.errors.is_empty() {
        let omitted = notes.errors.len().saturating_sub(MAX_ERRORS);
        let mut messages: Vec<_> = notes.errors.into_iter().take(MAX_ERRORS).collect();
        if omitted > 0 {
            messages.push(format!("and {omitted} more"));
        }
        return Err(report_all(messages.into_iter()));
    }

    // List the inputs in the order of the command line, and any others last.
    let names: Vec<String> = arguments.paths().map(source::display_name).collect();
    notes.inputs.sort_by_key(|input| {
        names
            .iter()
            .position(|name| *name == input.file)
            .unwrap_or(names.len())
    });
    Ok((deployment, notes))
}
