//! The fate of each command, rebuilt from the events of `replay`.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::program::CommandFailure;

#[derive(Deserialize)]
struct Event {
    at_ns: u64,
    kind: String,
    who: String,
    other: Option<String>,
    command: Option<u64>,
    words: String,
}

/// The end of a command.
#[derive(Copy, Clone, Debug, Default, PartialEq)]
pub enum Outcome {
    Served,
    Failed,
    #[default]
    Unfinished,
}

/// One command of one client.
#[derive(Debug, Default)]
pub struct Command {
    pub name: String,
    pub issued_ns: u64,
    /// The end of the run, if the command is unfinished.
    pub ended_ns: u64,
    pub outcome: Outcome,
    pub redirects: u64,
    /// The number of times that a server let it pass.
    pub executions: u64,
    /// The slot that its first `MOVED` named.
    pub slot: Option<u64>,
}

/// The commands of a run, by client and number.
pub struct History(BTreeMap<String, BTreeMap<u64, Command>>);

impl Command {
    pub fn is_read(&self) -> bool {
        self.name == "GET"
    }

    fn apply(&mut self, event: &Event, number: u64) {
        let words = &event.words;
        if let Some(rest) = words.strip_prefix("issues ") {
            self.name = rest.split(' ').next().unwrap_or_default().to_owned();
            self.issued_ns = event.at_ns;
        } else if let Some(rest) = ["follows ", "does not follow "]
            .iter()
            .find_map(|start| words.strip_prefix(start))
        {
            self.redirects += 1;
            self.slot = self.slot.or_else(|| moved_slot(rest));
        } else if words.contains("passes all gates") {
            self.executions += 1;
        } else if words.contains(&format!("#{number} is served")) {
            self.outcome = Outcome::Served;
            self.ended_ns = event.at_ns;
        } else if words.contains(&format!("#{number} fails")) {
            self.outcome = Outcome::Failed;
            self.ended_ns = event.at_ns;
        }
    }
}

fn moved_slot(redirect: &str) -> Option<u64> {
    let (slot, _) = redirect.strip_prefix("MOVED ")?.split_once(',')?;
    slot.parse().ok()
}

impl History {
    /// Reads the lines of `replay --all --json` for a run that ends at `end_ns`.
    pub fn read(lines: &str, end_ns: u64) -> Result<History, CommandFailure> {
        let mut clients: BTreeMap<String, BTreeMap<u64, Command>> = BTreeMap::new();
        for line in lines.lines() {
            let event: Event = serde_json::from_str(line)
                .map_err(|error| CommandFailure(format!("replay prints {line}: {error}")))?;
            let client = match event.kind.as_str() {
                "command" => Some(&event.who),
                "gate" => event.other.as_ref(),
                _ => None,
            };
            let (Some(client), Some(number)) = (client, event.command) else {
                continue;
            };

            let commands = clients.entry(client.clone()).or_default();
            let command = commands.entry(number).or_insert_with(|| Command {
                ended_ns: end_ns,
                ..Command::default()
            });
            command.apply(&event, number);
        }
        Ok(History(clients))
    }

    pub fn command(&self, client: &str, number: u64) -> Option<&Command> {
        self.0.get(client)?.get(&number)
    }

    /// Returns a client's commands in the order in which it issued them.
    pub fn of_client(&self, client: &str) -> impl Iterator<Item = &Command> {
        self.0.get(client).into_iter().flat_map(BTreeMap::values)
    }

    pub fn all(&self) -> impl Iterator<Item = &Command> {
        self.0.values().flat_map(BTreeMap::values)
    }
}
