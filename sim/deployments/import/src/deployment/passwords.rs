//! The passwords in directives. One that is not known is never reported as a mismatch.

use rebound_sim::scenario::{setting_name, sha256};

use crate::directive::ConfigDirective;
use crate::notes::ImportNotes;
use crate::process::ProcessConfig;
use crate::template::{is_placeholder, is_unknown};

/// Returns the passwords that `directive` accepts: in plain text for the `sign` `>`, or their hashes
/// for `#`.
fn accepted(directive: &ConfigDirective, sign: char) -> Vec<String> {
    let words = directive.arguments.iter().filter(|word| !word.is_empty());
    match &*directive.name {
        "requirepass" if sign == '>' => words.cloned().collect(),
        "user" => words
            .filter_map(|rule| rule.strip_prefix(sign))
            .map(str::to_owned)
            .collect(),
        _ => Vec::new(),
    }
}

/// Returns the password that `directive` sends to other processes, which is its last argument.
fn sent(directive: &ConfigDirective) -> Option<&String> {
    let name = if directive.name == "sentinel" {
        directive.arguments.first()?
    } else {
        &directive.name
    };
    directive.arguments.last().filter(|word| {
        !word.is_empty()
            && matches!(
                &*setting_name(name),
                "primaryauth" | "auth-pass" | "sentinel-pass"
            )
    })
}

pub fn collect(processes: &[ProcessConfig]) -> Vec<String> {
    let directives = processes.iter().flat_map(|process| &process.directives);
    directives
        .flat_map(|directive| {
            accepted(directive, '>')
                .into_iter()
                .chain(sent(directive).cloned())
        })
        .collect()
}

/// Makes a password match if only a placeholder, on either side, keeps it from matching.
pub(crate) fn match_unknown(processes: &mut [ProcessConfig], notes: &mut ImportNotes) {
    adopt_known_requirepass(processes);
    treat_open_hashes_as_plain(processes);
    match_sent_passwords(processes, notes);
}

/// Returns whether the files do not show the value of `password`.
fn is_open(password: &str) -> bool {
    is_placeholder(password) || is_unknown(password)
}

/// Replaces an unknown `requirepass` among guessed settings with the last one of a peer whose
/// settings are known. Servers are peers of servers, and Sentinels of Sentinels.
fn adopt_known_requirepass(processes: &mut [ProcessConfig]) {
    for is_sentinel in [false, true] {
        let peers = processes
            .iter_mut()
            .filter(|process| process.is_sentinel == is_sentinel);
        let (guessed, known): (Vec<_>, Vec<_>) = peers.partition(|process| process.is_uncertain());
        let known_password = known
            .iter()
            .flat_map(|process| &process.directives)
            .rfind(|directive| directive.is("requirepass"));
        let Some(known_password) = known_password else {
            continue;
        };

        for directive in guessed
            .into_iter()
            .flat_map(|process| &mut process.directives)
        {
            if directive.is("requirepass") && is_unknown(&directive.value()) {
                directive.arguments.clone_from(&known_password.arguments);
            }
        }
    }
}

/// Turns each ACL rule `#HASH` whose hash is not known into `>HASH`, which a password can match.
fn treat_open_hashes_as_plain(processes: &mut [ProcessConfig]) {
    let users = processes
        .iter_mut()
        .flat_map(|process| &mut process.directives)
        .filter(|directive| directive.name == "user");
    for rule in users.flat_map(|user| &mut user.arguments) {
        if rule.strip_prefix('#').is_some_and(is_open) {
            rule.replace_range(..1, ">");
        }
    }
}

/// Replaces each sent password that no process accepts with an accepted one, if the value of either
/// is not known.
fn match_sent_passwords(processes: &mut [ProcessConfig], notes: &mut ImportNotes) {
    let all_accepted = |sign| -> Vec<String> {
        let directives = processes.iter().flat_map(|process| &process.directives);
        directives
            .flat_map(|directive| accepted(directive, sign))
            .collect()
    };
    // These are the signs of a password and of its SHA-256 hash in an ACL rule.
    let plain = all_accepted('>');
    let hashes = all_accepted('#');

    for process in processes {
        let is_guessed = process.is_uncertain();
        for directive in &mut process.directives {
            let Some(password) = sent(directive) else {
                continue;
            };
            if plain.contains(password) || hashes.contains(&sha256(password)) {
                continue;
            }
            let Some(replacement) = plain
                .iter()
                .find(|other| is_open(password) || is_open(other))
            else {
                continue;
            };

            // Another unknown already reports settings that are a guess.
            if !is_guessed {
                notes.unknown(directive.error(
                    "this password or the one that it must match is not in the files. The drill \
                     assumes that they are equal. Pass the files with their values.",
                ));
            }
            directive.arguments.pop();
            directive.arguments.push(replacement.clone());
        }
    }
}
