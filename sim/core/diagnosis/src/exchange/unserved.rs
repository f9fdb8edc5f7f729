//! The commands that a client never got served again after an episode.

use std::collections::BTreeMap;

use rebound_engine::Duration;
use rebound_scenario::scenario::wire_log::{WireEntry, WireRequest};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::episode::Episode;

/// After a shorter time, a client may merely have been between two requests.
const MIN_OBSERVED: Duration = Duration::secs(1);

/// A command that was the last on a failed connection, and that no server has served since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UnservedCommand {
    /// Its name in upper case.
    pub command: String,
    /// The virtual time of its last request if `is_abandoned`, and otherwise of the failure.
    pub since_ns: u64,
    /// True if the client has not sent it either for most of that time.
    pub is_abandoned: bool,
    /// The connection of its last request.
    pub connection: u32,
    /// True if the client never sent it again after the failure.
    #[serde(skip)]
    pub(super) is_dropped_at_once: bool,
}

/// The requests with one command's name, on all connections.
#[derive(Default)]
struct CommandHistory {
    last_sent_ns: u64,
    connection: u32,
    /// The time of the first failure since its last success.
    failed_at_ns: Option<u64>,
}

/// Returns whether a healthy server could have treated the request like that.
fn is_untroubled(request: &WireRequest) -> bool {
    request.is_served() || (request.may_block && request.reply.is_none())
}

fn keyed_commands(entry: &WireEntry) -> impl Iterator<Item = String> {
    let keyed = entry.requests().iter().filter(|request| request.has_key);
    keyed.map(|request| request.command().to_ascii_uppercase())
}

/// Returns the commands in the order of their names.
pub(super) fn find(episode: &Episode<'_>) -> Vec<UnservedCommand> {
    let mut histories: BTreeMap<String, CommandHistory> = BTreeMap::new();
    let mut last_commands: BTreeMap<u32, String> = BTreeMap::new();

    for (index, entry) in episode.log.entries.iter().enumerate() {
        let is_served = entry.requests().iter().all(is_untroubled);
        for command in keyed_commands(entry) {
            let history = histories.entry(command.clone()).or_default();
            history.last_sent_ns = entry.at_ns;
            history.connection = entry.connection;
            if is_served {
                history.failed_at_ns = None;
            }
            last_commands.insert(entry.connection, command);
        }

        // A late reply is a failure, but it has served its command.
        let is_only_late = is_served && !entry.requests().is_empty();
        if (episode.first..=episode.last).contains(&index)
            && episode.is_failure(entry)
            && !is_only_late
            && let Some(command) = last_commands.get(&entry.connection)
            && let Some(history) = histories.get_mut(command)
        {
            history.failed_at_ns.get_or_insert(entry.at_ns);
        }
    }

    let end_ns = episode.log.ends_at.0;
    let mut unserved = Vec::new();
    for (command, history) in histories {
        let Some(failed_at_ns) = history.failed_at_ns else {
            continue;
        };
        let last_attempt_ns = history.last_sent_ns.max(failed_at_ns);
        let is_abandoned = end_ns.saturating_sub(last_attempt_ns) > last_attempt_ns - failed_at_ns;
        let since_ns = if is_abandoned {
            last_attempt_ns
        } else {
            failed_at_ns
        };

        if end_ns.saturating_sub(since_ns) >= MIN_OBSERVED.0 {
            unserved.push(UnservedCommand {
                command,
                since_ns,
                is_abandoned,
                connection: history.connection,
                is_dropped_at_once: history.last_sent_ns <= failed_at_ns,
            });
        }
    }
    unserved
}
