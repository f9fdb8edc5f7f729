//! Recognizes the state for which the command of a readiness probe waits.

use super::files::ContainerFiles;
use super::spec::ContainerSpec;
use crate::process::{PodReadiness, ReadinessState};
use crate::source::{InputLine, join_lines};

/// The words that a probe looks for, the strongest first. `valkey-cli ping` alone succeeds even if the
/// reply is an error such as `LOADING`.
const EVIDENCE: [(&[&str], ReadinessState); 8] = [
    (&["master_link_status", "up"], ReadinessState::InSync),
    (&["master_link_status", "down"], ReadinessState::InSync),
    (&["role", "connected"], ReadinessState::InSync),
    (&["cluster_state"], ReadinessState::ClusterHealthy),
    (&["pong"], ReadinessState::Loaded),
    (&["loading"], ReadinessState::Loaded),
    (&["ping"], ReadinessState::Listening),
    (&["nc"], ReadinessState::Listening),
];

/// Returns whether `word` stands by itself, unlike "connected" in "disconnected" or "connected_clients".
fn has_word(text: &str, word: &str) -> bool {
    let is_in_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    text.match_indices(word).any(|(start, _)| {
        !text[..start].ends_with(is_in_word) && !text[start + word.len()..].starts_with(is_in_word)
    })
}

/// Returns whether the last command, which gives a script its exit code, is a test.
fn ends_in_test(text: &str) -> bool {
    // Split at the separators outside quotes.
    let mut quote: Option<char> = None;
    let commands: Vec<&str> = text
        .split(|letter: char| {
            if "'\"".contains(letter) && quote.is_none_or(|open| open == letter) {
                quote = quote.xor(Some(letter));
            }
            quote.is_none() && "\n;|".contains(letter)
        })
        .collect();

    let last = commands
        .iter()
        .map(|command| command.trim())
        .rfind(|command| !command.is_empty());
    last.unwrap_or("")
        .split("&&")
        .map(str::trim)
        .any(|command| {
            let program = command.split(' ').next().unwrap_or("");
            command.ends_with(']') || program.ends_with("grep") || program == "test"
        })
}

/// Returns whether the rest of a probe casts doubt on the `state` that its words suggest. A final
/// command can hide a failure, and a test of the role alone can keep replicas from being ready.
fn is_doubtful(text: &str, state: ReadinessState) -> bool {
    let alternative = text.rsplit_once("||").map_or("", |(_, last)| last.trim());
    let always_passes = !alternative.contains(['\n', ';', '&', '|'])
        && ["true", ":", "echo", "exit 0"]
            .iter()
            .any(|command| alternative.starts_with(*command));
    let can_fail = text
        .split("exit ")
        .skip(1)
        .any(|code| !code.starts_with('0'))
        || ["set -e", "\n-e"]
            .iter()
            .any(|option| text.contains(*option));
    let hides_failure = (always_passes || !can_fail) && !ends_in_test(text);
    let tests_only_role = has_word(text, "role") && state < ReadinessState::InSync;
    (hides_failure && state > ReadinessState::Listening) || tests_only_role
}

impl PodReadiness {
    /// Adds the probes of a server's container, and the scripts in `files` that they name.
    pub(super) fn add_commands(&mut self, spec: &ContainerSpec, files: &ContainerFiles<'_>) {
        for probe in spec
            .probes
            .iter()
            .filter(|probe| probe.field != "livenessProbe" && !probe.command.is_empty())
        {
            let lines = self.with_called_scripts(&probe.command, files);

            let text = join_lines(&lines).to_ascii_lowercase();
            if has_word(&text, "master_link_status")
                && !has_word(&text, "master")
                && !has_word(&text, "role")
            {
                self.replica_probe = Some(lines[0].place.clone());
            }

            match EVIDENCE
                .iter()
                .find(|(words, _)| words.iter().all(|word| has_word(&text, word)))
                .filter(|(_, state)| !is_doubtful(&text, *state))
            {
                Some((_, state)) => self.state = self.state.max(*state),
                None => self.opaque_probe = Some(lines[0].place.clone()),
            }
        }
    }

    /// Returns `command`, followed by the lines of the scripts that it names, directly or not. A
    /// script that is not in `files` makes the probe opaque.
    fn with_called_scripts(
        &mut self,
        command: &[InputLine],
        files: &ContainerFiles<'_>,
    ) -> Vec<InputLine> {
        let mut lines = command.to_vec();
        // Charts have a script that calls the others in its directory.
        let mut directory = String::new();
        let mut next = 0;
        // Scripts may name each other, so the number of lines is bounded.
        while next < lines.len() && lines.len() < 1_000 {
            let line = lines[next].clone();
            let words = line.text.split([' ', '\n', '"', ';']);
            for path in words.filter(|word| word.ends_with(".sh")) {
                let (parent, name) = path.rsplit_once('/').unwrap_or((".", path));
                if !parent.contains('$') {
                    parent.clone_into(&mut directory);
                }
                match files.read(&format!("{directory}/{name}")) {
                    Some(script) => {
                        lines.extend(script.lines().into_iter().filter(InputLine::has_content))
                    }
                    None => self.opaque_probe = Some(line.place.clone()),
                }
            }
            next += 1;
        }
        lines
    }
}
