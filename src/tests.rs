//! Tests of the whole command line, to which each part adds its arguments.

use std::any::TypeId;
use std::path::PathBuf;

use clap::{Arg, Command};
use itertools::Itertools;
use rebound_cli::arguments::paths::{CommandPaths, PathRole, role};
use rebound_cli::exit::Exit;
use rebound_cli::help::{GROUPS, TASKS, render_examples};
use rebound_cli::hook::PartName;
use rebound_cli::parts;

fn command_line() -> Command {
    parts::install(crate::BUILD);
    rebound_cli::cli::command()
}

#[test]
fn each_part_has_the_commands_that_the_core_lists_for_it() {
    let program = command_line();
    for part in crate::BUILD.parts {
        let mut listed = 0;
        for name in program.get_subcommands().map(Command::get_name) {
            if PartName::of_command(name) == Some(part.name()) {
                assert!(parts::command(name).is_some(), "{name}");
                listed += 1;
            }
        }
        assert_eq!(listed, part.commands().len(), "{}", part.name());
    }
}

fn help(command: &str) -> String {
    let parsed = command_line().try_get_matches_from(["rebound", command, "--help"]);
    parsed.expect_err("help").to_string()
}

#[test]
fn every_command_is_in_a_group_and_has_valid_examples() {
    for command in command_line().get_subcommands() {
        let name = command.get_name();
        let groups = GROUPS.iter().filter(|(_, names)| names.contains(&name));
        assert_eq!(groups.count(), 1, "{name}");
        let text = render_examples(name);
        assert!(text.lines().count() > 1, "{name} has no example");
        for line in text.lines().skip(1) {
            let words = line.split_whitespace().take_while(|word| *word != ">");
            if let Err(error) = command_line().try_get_matches_from(words) {
                panic!("{line}: {error}");
            }
        }
    }
}

#[test]
fn no_help_uses_a_retired_name() {
    const RETIRED: [&str; 10] = [
        "behaviour",
        "behavior",
        "policy",
        "policies",
        "preset",
        "ppm",
        "bless",
        "trial",
        "case",
        "combination",
    ];
    let mut program = command_line();
    let mut texts = vec![program.render_long_help().to_string()];
    texts.extend(
        program
            .get_subcommands_mut()
            .map(|command| command.render_long_help().to_string()),
    );

    for text in texts {
        for word in text
            .to_lowercase()
            .split(|char: char| !char.is_alphabetic())
        {
            let is_retired = RETIRED.iter().any(|name| word.starts_with(name));
            assert!(!is_retired, "`{word}` in:\n{text}");
        }
    }
}

#[test]
fn every_task_has_a_valid_command() {
    for (_, line) in TASKS {
        let words = shell_words::split(&format!("rebound {line}")).unwrap();
        command_line().try_get_matches_from(words).expect(line);
    }
}

#[test]
fn an_option_that_does_not_apply_is_hidden_but_accepted() {
    assert!(help("run").contains("--git-bisect"));
    assert!(help("compare").contains("--git-bisect"));
    assert!(!help("libraries").contains("--quiet"));
    for words in [
        ["rebound", "libraries", "-q"],
        ["rebound", "-q", "libraries"],
    ] {
        let matches = command_line().try_get_matches_from(words).expect("valid");
        assert!(matches.get_flag("quiet"));
    }
}

fn takes_path(option: &Arg) -> bool {
    let placeholders = option
        .get_value_names()
        .unwrap_or_default()
        .iter()
        .join(" ");
    option.get_value_parser().type_id() == TypeId::of::<PathBuf>()
        || ["FILE", "DIR", "FOLDER", "PATH"]
            .iter()
            .any(|word| placeholders.contains(word))
}

#[test]
fn every_path_option_is_an_input_or_refuses_to_replace_a_configuration() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "port 6379\n").unwrap();
    let path = file.path().to_str().unwrap();

    for subcommand in command_line().get_subcommands() {
        let name = subcommand.get_name();
        for option in subcommand
            .get_arguments()
            .filter(|option| takes_path(option))
        {
            let Some(long) = option.get_long() else {
                continue;
            };
            let flag = format!("--{long}");
            let role = role(name, option)
                .unwrap_or_else(|| panic!("add {name} {flag} to arguments/paths/roles.rs"));

            if matches!(
                role,
                PathRole::Input | PathRole::Words | PathRole::ProgramOutput
            ) {
                let help = option.get_help().unwrap().to_string();
                let writes = ["Write", "Save", "Keep"]
                    .iter()
                    .any(|verb| help.starts_with(verb));
                assert!(!writes, "{name} {flag} is listed as an input");
                continue;
            }

            let lenient = subcommand.clone().ignore_errors(true);
            let matches = lenient.get_matches_from([name, &flag, path]);
            let refusal = CommandPaths::new(subcommand, &matches)
                .check()
                .expect_err(&format!("{name} {flag}"));
            assert_eq!(refusal.exit, Exit::Usage);
            assert!(refusal.message.starts_with(&flag), "{}", refusal.message);
        }
    }
}
