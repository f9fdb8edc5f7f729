//! Hints for a command line that clap has rejected.
//!
//! Clap suggests the option that is spelt most alike, whatever it means. Here each rule proposes an
//! edit of the command line, and the edit is tried before it is suggested. If no rule applies,
//! there is no hint. `logs` also serves the commands that have refused an input.

mod line;
mod logs;
mod options;
mod values;

use clap::Command;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use rebound_sim::scenario::nearest;

use line::RejectedLine;
pub use logs::for_log;

/// Returns the answer if the word that clap has rejected names a log.
pub fn for_rejected_log(error: &clap::Error) -> Option<String> {
    let subcommand = error.get(ContextKind::InvalidSubcommand);
    let word = line::unknown_argument(error).or_else(|| subcommand.map(ToString::to_string))?;
    for_log(word.as_ref())
}

/// Replaces clap's suggestions in `error`. `words` is the command line, with the program's name.
pub fn improve(error: &mut clap::Error, program: &Command, words: &[String]) {
    let line = RejectedLine::new(program, words);

    let hint = if let Some(unknown) = line::unknown_argument(error) {
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::Suggested);
        line.and_then(|line| {
            // Clap's usage line includes the option that it has guessed.
            error.insert(ContextKind::Usage, ContextValue::StyledStr(line.usage()));
            values::for_program(&line)
                .or_else(|| options::for_unknown(&line, &unknown))
                .or_else(|| values::for_bare_value(&line))
                .or_else(|| values::for_configuration(&line, &unknown))
        })
    } else if error.kind() == ErrorKind::InvalidSubcommand {
        let word = error
            .get(ContextKind::InvalidSubcommand)
            .map(ToString::to_string);
        error.remove(ContextKind::SuggestedSubcommand);
        word.and_then(|word| {
            values::for_missing_command(&word).or_else(|| for_misspelt_command(program, &word))
        })
    } else if error.kind() == ErrorKind::InvalidValue {
        error.remove(ContextKind::SuggestedValue);
        for_misspelt_value(error)
    } else if error.kind() == ErrorKind::MissingRequiredArgument {
        line.and_then(|line| values::for_swallowed_input(&line))
    } else if error.kind() == ErrorKind::ArgumentConflict {
        line.and_then(|line| values::for_program(&line))
    } else {
        None
    };

    if let Some(hint) = hint {
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![hint.into()]),
        );
    }
}

fn for_misspelt_command(program: &Command, word: &str) -> Option<String> {
    let names: Vec<&str> = program.get_subcommands().map(Command::get_name).collect();
    let name = nearest(word, &names)?;
    Some(format!("a similar subcommand exists: '{name}'"))
}

fn for_misspelt_value(error: &clap::Error) -> Option<String> {
    let word = error.get(ContextKind::InvalidValue)?.to_string();
    let ContextValue::Strings(values) = error.get(ContextKind::ValidValue)? else {
        return None;
    };
    let names: Vec<&str> = values.iter().map(String::as_str).collect();
    let name = nearest(&word, &names)?;
    Some(format!("a similar value exists: '{name}'"))
}
