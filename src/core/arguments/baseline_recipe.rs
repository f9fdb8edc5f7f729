//! The two commands that record a baseline and compare with it, made from this command line.

use itertools::{Itertools, chain};
use rebound_sim::scenario::{escape, shell_path, shell_word};
use rebound_sim::text::mask_secrets;

use super::baseline::BaselineArguments;
use super::stdin;
use crate::output::{mask_passwords, typed_words};
use crate::render::text::format::wrap;

/// The options that the commands set themselves, and that take a value.
const REPLACED_OPTIONS: [&str; 6] = [
    "--since",
    "--format",
    "--out",
    "-o",
    "--max-time",
    "--extra-runs",
];
/// The same for flags.
const REPLACED_FLAGS: [&str; 2] = ["--json", "--exit-zero-on-findings"];

/// Returns the text that offers a baseline for this invocation. `size` has the options that select
/// its runs.
pub fn offer_baseline(
    arguments: &BaselineArguments,
    default_file: &str,
    size: &[String],
) -> String {
    let given = arguments
        .latest_file()
        .map(|path| path.display().to_string());
    let given = given.filter(|file| file != stdin::ARGUMENT);
    let file = given.as_deref().unwrap_or(default_file);

    let (record, compare) = commands(&typed_words(), file, size);
    let advice = "If you cannot remove the remaining failures, record a baseline. In CI, the second \
                  command then fails only if they grow or others appear:";
    format!("{}  {record}\n  {compare}\n", wrap(advice, ""))
}

/// Returns a command that records the known failures, and one that fails only for others.
fn commands(words: &[String], file: &str, size: &[String]) -> (String, String) {
    let end = words
        .iter()
        .position(|word| word == "--")
        .unwrap_or(words.len());
    let (options, program) = words.split_at(end);
    let options = kept_options(options);

    let command = |added: &str| {
        let mut passwords = 0;
        let mut quoted = |word: &String| quote_without_secrets(word, &mut passwords);
        let before = chain!(&options, size).map(&mut quoted).collect_vec();
        let mut all = chain!(before, [added.to_owned()], program.iter().map(quoted));
        escape(&format!("rebound {}", all.join(" ")))
    };

    let file = escape(&shell_path(file));
    // A shell's `>` would empty a finished baseline, even if the command is then interrupted.
    let record = command(&format!("--format json --out {file}"));
    let compare = command(&format!("--since {file}"));
    (record, compare)
}

/// Returns this invocation as a command for a shell, without its secrets.
pub(crate) fn typed_command() -> String {
    let mut passwords = 0;
    let words = typed_words();
    let mut quoted = words
        .iter()
        .map(|word| quote_without_secrets(word, &mut passwords));
    format!("rebound {}", quoted.join(" "))
}

/// Quotes `word` so that the shell takes each secret from a variable. `passwords` counts those that
/// had no name.
fn quote_without_secrets(word: &str, passwords: &mut usize) -> String {
    let mut masked = mask_secrets(&mask_passwords(word)).into_owned();
    if masked == word {
        return shell_word(word);
    }
    while masked.contains("***") {
        *passwords += 1;
        masked = masked.replacen("***", &format!("${{PASSWORD_{passwords}}}"), 1);
    }

    let mut quoted = String::new();
    for piece in masked.split_inclusive('}') {
        if let Some((text, name)) = piece.trim_end_matches('}').rsplit_once("${")
            && shell_word(name) == name
            && !word.contains(&piece[text.len()..])
        {
            quoted += shell_word(text).trim_start_matches("''");
            quoted += &format!("\"${{{name}:?}}\"");
        } else {
            quoted += &shell_word(piece);
        }
    }
    quoted
}

/// Drops the replaced options, and the value of each `--env`, which is a secret.
fn kept_options(options: &[String]) -> Vec<String> {
    let mut kept = Vec::new();
    let mut words = options.iter();
    while let Some(word) = words.next() {
        let (name, attached) = match word.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (word.as_str(), None),
        };
        let mut take_value = || attached.or_else(|| words.next().map(String::as_str));

        if name == "--env" {
            let variable = take_value().and_then(|value| value.split('=').next());
            kept.extend([name, variable.unwrap_or_default()].map(str::to_owned));
        } else if REPLACED_OPTIONS.contains(&name) {
            take_value();
        } else if !REPLACED_FLAGS.contains(&name) {
            kept.push(word.clone());
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commands_keep_the_program_and_replace_only_their_own_options() {
        let line = "test --max-time 2m --env KEY=hidden --since=old.json --exit-zero-on-findings \
                    --mode sentinel -- sh job.sh --json";
        let words = line.split_whitespace().map(String::from).collect_vec();
        let size = ["--extra-runs", "4"].map(String::from);
        let (record, compare) = commands(&words, "my base.json", &size);

        let start = "rebound test --env KEY --mode sentinel --extra-runs 4";
        assert_eq!(
            record,
            format!("{start} --format json --out 'my base.json' -- sh job.sh --json")
        );
        assert_eq!(
            compare,
            format!("{start} --since 'my base.json' -- sh job.sh --json")
        );
    }
}
