//! The passwords in directives. One that is not known is never reported as a mismatch.

use rebound_sim::scenario::setting_name;

use crate::directive::{ConfigDirective, sha256};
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
pub fn match_unknown(processes: &mut [ProcessConfig], notes: &mut ImportNotes) {
    let is_open = |password: &str| is_placeholder(password) || is_unknown(password);
    for is_sentinel in [false, true] {
        let peers = processes
            .iter_mut()
            .filter(|it| it.is_sentinel == is_sentinel);
        let (guessed, known): (Vec<_>, Vec<_>) =
            peers.partition(|it| it.container.iter().any(|facts| facts.is_uncertain));
        let known = known
            .iter()
            .flat_map(|it| &it.directives)
            .rfind(|it| it.is("requirepass"));
        for own in guessed.into_iter().flat_map(|it| &mut it.directives) {
            if let Some(known) = known.filter(|_| own.is("requirepass") && is_unknown(&own.value()))
            {
                own.arguments.clone_from(&known.arguments);
            }
        }
    }
    let users = processes
        .iter_mut()
        .flat_map(|process| &mut process.directives)
        .filter(|directive| directive.name == "user");
    for rule in users
        .flat_map(|user| &mut user.arguments)
        .filter(|rule| rule.strip_prefix('#').is_some_and(is_open))
    {
        rule.replace_range(..1, ">");
    }
    let [plain, hashes] = ['>', '#'].map(|sign| {
        Vec::from_iter(
            processes
                .iter()
                .flat_map(|process| &process.directives)
                .flat_map(|directive| accepted(directive, sign)),
        )
    });
    for process in processes {
        for directive in &mut process.directives {
            let Some(own) = sent(directive)
                .filter(|own| !plain.contains(own) && !hashes.contains(&sha256(own)))
            else {
                continue;
            };
            let Some(other) = plain.iter().find(|other| is_open(own) || is_open(other)) else {
                continue;
            };
            if !process
                .container
                .as_ref()
                .is_some_and(|facts| facts.is_uncertain)
            {
                notes.unknown(directive.error(
                    "this password or the one that it must match is not in the files. The drill \
                     assumes that they are equal. Pass the files with their values.",
                ));
            }
            directive.arguments.pop();
            directive.arguments.push(other.clone());
        }
    }
}
