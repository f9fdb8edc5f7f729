//! The spellings that work in every command: `-o`, and the other names of options.

use std::path::{Path, PathBuf};

use clap::{Arg, ArgMatches, Command, value_parser};
use rebound_batch::files;

use crate::exit::Failure;

/// The ID of `--out` in the commands that print their result.
const REDIRECT: &str = "redirect";

/// Other names of an option. Each applies unless the command has an option of that name.
const ALIASES: [(&str, &[&str]); 3] = [
    ("behaviour", &["behavior", "version"]),
    ("behaviours", &["behaviors", "versions", "behaviour"]),
    ("seeds-per-scenario", &["seeds"]),
];

/// Adds the spellings to a subcommand.
pub fn add(command: Command) -> Command {
    let names = Vec::from_iter(
        command
            .get_arguments()
            .filter_map(Arg::get_long)
            .map(str::to_owned),
    );
    let is_free = |name: &&str| !names.iter().any(|own| own == name);
    let is_interactive = matches!(command.get_name(), "tui" | "serve");
    let redirect = Arg::new(REDIRECT)
        .long("out")
        .short('o')
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .help_heading(None)
        .help("Write to this file instead of standard output");
    command
        .args((is_free(&"out") && !is_interactive).then_some(redirect))
        .mut_args(|option| {
            let own = ALIASES
                .iter()
                .find(|(name, _)| option.get_long() == Some(name));
            option.aliases(
                own.into_iter()
                    .flat_map(|(_, aliases)| aliases.iter().copied())
                    .filter(is_free),
            )
        })
}

/// Returns the file that replaces standard output, given a subcommand's matches.
///
/// # Errors
/// If the file is not writable, is named like a page, or is also another argument's file.
pub fn output_file(matches: &ArgMatches) -> Result<Option<PathBuf>, Failure> {
    let Ok(Some(file)) = matches.try_get_one::<PathBuf>(REDIRECT) else {
        return Ok(None);
    };
    let refuse = |why| Err(Failure::usage(format!("--out {}: {why}", file.display())));
    let is_same = |other: &Path| match super::ScenarioSource::resolve(other) {
        Ok(super::ScenarioSource::File(resolved)) => files::are_same(&resolved, file),
        Ok(_) | Err(_) => false,
    };
    let others = matches.ids().filter(|id| *id != REDIRECT);
    let mut paths = others
        .filter_map(|id| matches.try_get_many::<PathBuf>(id.as_str()).ok()?)
        .flatten();
    if paths.any(|other| files::are_same(other, file) || is_same(other)) {
        return refuse("the command already uses this file: expected another one");
    }
    if file
        .extension()
        .is_some_and(|extension| extension == "html")
    {
        return refuse(
            "this option saves the printed output; for a page, use --html or `rebound report`",
        );
    }
    files::probe(file)?;
    Ok(Some(file.clone()))
}
