//! The spellings that work in every command: `-o`, and the other names of options.

use std::path::PathBuf;

use clap::{Arg, Command, value_parser};

/// The ID of `--out` in the commands that print their result.
pub const REDIRECT: &str = "redirect";

/// Other names of an option. Each applies unless the command has an option of that name.
const ALIASES: [(&str, &[&str]); 3] = [
    ("behaviour", &["behavior", "version"]),
    ("behaviours", &["behaviors", "versions", "behaviour"]),
    ("seeds-per-scenario", &["seeds"]),
];

/// Adds the spellings to a subcommand.
pub fn add(mut command: Command) -> Command {
    let long_names: Vec<String> = command
        .get_arguments()
        .filter_map(Arg::get_long)
        .map(str::to_owned)
        .collect();
    let is_free = |name: &&str| !long_names.iter().any(|taken| taken == name);

    let is_interactive = matches!(command.get_name(), "tui" | "serve");
    if is_free(&"out") && !is_interactive {
        let redirect = Arg::new(REDIRECT)
            .long("out")
            .short('o')
            .value_name("FILE")
            .value_parser(value_parser!(PathBuf))
            .help_heading(None)
            .help("Write to this file instead of standard output");
        command = command.arg(redirect);
    }

    command.mut_args(|option| {
        match ALIASES
            .iter()
            .find(|(name, _)| option.get_long() == Some(name))
        {
            Some((_, aliases)) => option.aliases(aliases.iter().copied().filter(is_free)),
            None => option,
        }
    })
}
