//! The steps that replay the commands of a user's tests in circumstances that those tests lack.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::real::test_suite::LearnedCommand;
use serde_json::{Value, json};

use super::commands::{hash_tag, to_step_entry};
use super::{BuildInputs, settings, waiters};
use crate::setup::script::SetupScript;

/// The most tests that one setup replays, and the length of the timeline at which it stops.
const REPLAYS: usize = 30;
const MAX_STEPS: usize = 500;
/// The most earlier tests that precede a replayed one, because they may create its data.
const MAX_PREDECESSORS: u64 = 4;

/// The commands of one test.
#[derive(Clone, Debug)]
pub struct LearnedSequence {
    pub commands: Vec<LearnedCommand>,
    /// The IDs of the patch's lines that the test has reached.
    pub lines: BTreeSet<u32>,
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum ReplayMode {
    AtPrimary,
    /// A replica gets each command too.
    AtReplica,
    /// Two clients send each command.
    Concurrent,
    /// The commands are spread over seconds, so that the setup's failovers and restarts fall between them.
    Stretched,
}

/// Adds replays to three setups in four.
pub(super) fn add_steps(script: &mut SetupScript<'_>, inputs: &BuildInputs) {
    let sequences = &inputs.sequences;
    if sequences.is_empty() || script.draw.once_in(4) {
        return;
    }

    // Each changed line gets the same share, however few tests reach it. The tests of a corpus have run on
    // another build, so only the names of their commands can select them.
    let mut groups = BTreeMap::<Option<u32>, Vec<usize>>::new();
    let preferred = inputs.preferred_names();
    for (index, sequence) in sequences.iter().enumerate() {
        let is_named = sequence
            .commands
            .iter()
            .any(|command| preferred.iter().any(|name| calls(command, name)));
        for line in &sequence.lines {
            groups.entry(Some(*line)).or_default().push(index);
        }
        if is_named {
            groups.entry(None).or_default().push(index);
        }
    }
    let groups: Vec<_> = groups.into_values().collect();

    let mut replayer = SequenceReplayer {
        with_admin_commands: script.draw.once_in(3),
        inputs,
        // The steps of `waiters` use the connections up to this number.
        last_connection: waiters::CONNECTIONS,
    };
    for _ in 0..REPLAYS {
        let last = if groups.is_empty() || script.draw.once_in(3) {
            script.draw.between(0, sequences.len() as u64 - 1) as usize
        } else {
            let group = script.draw.entry(&groups);
            *script.draw.entry(group)
        };
        // The preceding tests are replayed too, because they may create the chosen one's data.
        let first = last.saturating_sub(script.draw.between(0, MAX_PREDECESSORS) as usize);
        replayer.replay(script, &sequences[first..=last]);
    }
}

/// Returns whether a command has this name, which may include a subcommand.
fn calls(command: &LearnedCommand, name: &str) -> bool {
    name.split(' ')
        .zip(&command.words)
        .all(|(part, word)| part.eq_ignore_ascii_case(word))
}

struct SequenceReplayer<'a> {
    inputs: &'a BuildInputs,
    /// True if it keeps the commands that can take the deployment apart.
    with_admin_commands: bool,
    last_connection: u8,
}

impl SequenceReplayer<'_> {
    fn suits(&self, script: &mut SetupScript<'_>, command: &LearnedCommand) -> bool {
        if calls(command, "SENTINEL") {
            return script.has_sentinels();
        }
        if calls(command, "CONFIG SET") {
            return !command
                .words
                .iter()
                .any(|word| settings::is_unsafe_to_replay(word));
        }
        let known = self
            .inputs
            .node_commands
            .iter()
            .rfind(|known| calls(command, &known.name));
        script.builds_may_differ |= known.is_some_and(|known| known.is_new);
        self.with_admin_commands
            || !known.is_some_and(|known| known.definition.flags.contains("admin"))
    }

    /// Adds the commands of consecutive `tests` around a random time, in a random mode.
    fn replay(&mut self, script: &mut SetupScript<'_>, tests: &[LearnedSequence]) {
        use ReplayMode::*;
        let mode = *script
            .draw
            .entry(&[AtPrimary, AtPrimary, AtReplica, Concurrent, Stretched]);
        let commands: Vec<_> = tests
            .iter()
            .flat_map(|test| &test.commands)
            .filter(|command| self.suits(script, command))
            .collect();

        // The server that gets the first key becomes the primary `a`.
        let mut nodes = BTreeMap::new();
        if let Some(command) = commands.iter().find(|command| !command.keys.is_empty()) {
            nodes.insert(command.server, "a".to_owned());
        }

        // Commands that follow each other closely on one connection share a step.
        let runs: Vec<_> = commands
            .chunk_by(|command, next| command.connection == next.connection && next.delay_ms < 5)
            .flat_map(|run| run.chunks(if mode == Stretched { 6 } else { 50 }))
            .collect();

        // Centre the steps on a random time.
        script.jump_to_random_time();
        let gap = if mode == Stretched {
            3_000 / runs.len().max(1) as i64
        } else {
            3
        };
        script.shift(-gap * runs.len() as i64 / 2);

        let mut connections = BTreeMap::new();
        for run in runs {
            let first = run[0];
            script.shift(i64::from(first.delay_ms.min(200)).max(gap));
            let is_for_sentinel = run.iter().any(|command| calls(command, "SENTINEL"));
            let node = if is_for_sentinel {
                format!("sentinel/{}", first.server % 3)
            } else {
                nodes
                    .entry(first.server)
                    .or_insert_with(|| script.random_node())
                    .clone()
            };

            // Some modes send the commands a second time, on another connection.
            let second = match mode {
                AtReplica if node == "a" => Some(if script.is_cluster() { "a2" } else { "b" }),
                Concurrent => Some(&*node),
                AtPrimary | AtReplica | Stretched => None,
            };
            for (copy, target) in [&*node].into_iter().chain(second).enumerate() {
                if self.last_connection == u8::MAX || script.step_count() >= MAX_STEPS {
                    return;
                }
                let mut entries = Vec::new();
                let connection =
                    *connections
                        .entry((first.connection, copy))
                        .or_insert_with(|| {
                            entries.push(json!(if script.is_cluster() {
                                "READONLY".to_owned()
                            } else {
                                format!("SELECT {}", first.database)
                            }));
                            self.last_connection += 1;
                            self.last_connection
                        });
                entries.extend(run.iter().map(|command| adapt(script, command, target)));
                script.send_on(target, connection, Value::Array(entries));
            }
        }
    }
}

/// Returns a command with its keys in a slot of `node`, and the setup's nodes in place of the suite's.
fn adapt(script: &mut SetupScript<'_>, command: &LearnedCommand, node: &str) -> Value {
    let mut words = command.words.clone();
    // `send` would take such a word for a node, and has no escape. A suffix keeps it text.
    for word in &mut words {
        if (word.starts_with("<id:") || word.starts_with("<ip:")) && word.ends_with('>') {
            word.push('_');
        }
    }
    let is_host = |word: &str| matches!(word, "127.0.0.1" | "localhost");
    for (index, word) in words.iter_mut().enumerate().skip(1) {
        if command.keys.contains(&index) && script.is_cluster() {
            word.insert_str(0, hash_tag(script, node));
        } else if is_host(word) {
            *word = format!("<ip:{}>", script.random_node());
        } else if is_host(&command.words[index - 1]) && word.parse::<u16>().is_ok() {
            "6379".clone_into(word);
        } else if word.len() == 40 && calls(command, "CLUSTER") {
            *word = format!("<id:{}>", script.random_node());
        }
    }
    to_step_entry(&words)
}
