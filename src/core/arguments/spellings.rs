//! The spellings that work in every command: `-o`, and the other names of options.

use std::path::PathBuf;

use clap::{Arg, Command, value_parser};

/// The ID of `--out` in the commands that print their result.
pub const REDIRECT: &str = "redirect";

/// Options, each with the name that other commands give it. The help omits that name.
const ALIASES: [(&str, &str); 3] = [
    ("versions", "version"),
    ("from", "version"),
    ("seeds-per-scenario", "seeds"),
];

/// Adds the spellings to a subcommand.
pub fn add(mut command: Command) -> Command {
    let is_interactive = matches!(command.get_name(), "tui" | "serve");
    if is_free(&command, "out") && !is_interactive {
        let redirect = Arg::new(REDIRECT)
            .long("out")
            .short('o')
            .value_name("FILE")
            .value_parser(value_parser!(PathBuf))
            .help_heading(None)
            .help("Write to this file instead of standard output");
        command = command.arg(redirect);
    }

    for (name, alias) in ALIASES {
        if !is_free(&command, alias) {
            continue;
        }
        command = command.mut_args(|option| {
            if option.get_long() == Some(name) {
                option.alias(alias)
            } else {
                option
            }
        });
    }
    command
}

/// Returns whether no option has `name`, even as an alias.
fn is_free(command: &Command, name: &str) -> bool {
    !command.get_arguments().any(|option| {
        let aliases = option.get_all_aliases().unwrap_or_default();
        option.get_long() == Some(name) || aliases.contains(&name)
    })
}
