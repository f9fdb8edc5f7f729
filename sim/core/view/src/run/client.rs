//! A client's state, reconstructed from the trace.

use std::collections::BTreeMap;

use super::command::{CommandStatus, TrackedCommand};
use super::network::TrackedConnection;
use super::state::{ClientStateReport, OpenCommandReport, append_commands, describe_connections};
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::client::{ClientId, CommandOutcome};
use rebound_sim::scenario::DisplayNames;
use rebound_sim::valkey::{CommandKind, NodeId};

/// A client's connections, open commands and counters.
#[derive(Clone, Debug, Default)]
pub struct TrackedClientState {
    /// Connection counts per host, indexed by `OPEN` and `DIALLING`.
    hosts: BTreeMap<HostId, [u64; 2]>,
    /// Keyed by command number.
    commands: BTreeMap<u32, TrackedCommand>,
    /// The number of commands without an outcome.
    open_commands: u64,
    served: u64,
    failed: u64,
    hops: u64,
    bounces: u64,
}

const OPEN: usize = 0;
const DIALLING: usize = 1;

impl TrackedClientState {
    /// Returns a command that is open or that the latest record ends.
    pub fn command(&self, number: u32) -> Option<&TrackedCommand> {
        self.commands.get(&number)
    }

    /// Returns the open commands, oldest first.
    pub fn open(&self) -> impl Iterator<Item = &TrackedCommand> {
        let is_open = |command: &&TrackedCommand| command.outcome.is_none();
        self.commands.values().filter(is_open)
    }

    /// Returns the oldest command that has made no progress after `since`.
    pub(crate) fn oldest_stalled_command(&self, since: Time) -> Option<&TrackedCommand> {
        self.commands
            .values()
            .find(|command| command.progressed_at <= since)
    }

    pub(super) fn command_mut(&mut self, number: u32) -> Option<&mut TrackedCommand> {
        self.commands.get_mut(&number)
    }

    pub(super) fn on_dial(&mut self, to: HostId) {
        self.hosts.entry(to).or_default()[DIALLING] += 1;
    }

    pub(super) fn on_connect(&mut self, to: HostId) {
        let counts = self.hosts.entry(to).or_default();
        counts[DIALLING] -= 1;
        counts[OPEN] += 1;
    }

    pub(super) fn on_disconnect(&mut self, connection: TrackedConnection) {
        let which = if connection.established {
            OPEN
        } else {
            DIALLING
        };
        self.hosts.entry(connection.to).or_default()[which] -= 1;
    }

    pub(super) fn on_issue(&mut self, number: u32, kind: CommandKind, at: Time) {
        let command = TrackedCommand::issued(number, kind, at);
        if self.commands.insert(number, command).is_none() {
            self.open_commands += 1;
        }
    }

    pub(super) fn on_hop(&mut self, bounce: bool) {
        self.hops += 1;
        self.bounces += u64::from(bounce);
    }

    pub(super) fn on_end(&mut self, number: u32, outcome: CommandOutcome) {
        if outcome == CommandOutcome::Served {
            self.served += 1;
        } else {
            self.failed += 1;
        }
        if let Some(command) = self.command_mut(number)
            && command.outcome.replace(outcome).is_none()
        {
            self.open_commands -= 1;
        }
    }

    pub(super) fn forget(&mut self, number: u32) {
        let forgotten = self.commands.remove(&number);
        if forgotten.is_some_and(|command| command.outcome.is_none()) {
            self.open_commands -= 1;
        }
    }

    pub(super) fn cut_off(&mut self, node: NodeId) {
        for command in self.commands.values_mut() {
            command.cut_off(node);
        }
    }

    pub(super) fn state(&self, names: DisplayNames<'_>, client: ClientId) -> ClientStateReport {
        ClientStateReport {
            client: names.client(client),
            connected_to: self.connected_to(names, OPEN),
            connections: self.connection_count(),
            dialling: self.connected_to(names, DIALLING),
            open: self.open().map(|command| command.state(names)).collect(),
            served: self.served,
            failed: self.failed,
            hops: self.hops,
            bounces: self.bounces,
        }
    }

    /// Returns the text of [`ClientStateReport`] without building it, because a client can have
    /// thousands of open commands. `connections` is from [`Self::describe_connections`].
    pub(crate) fn describe(&self, names: DisplayNames<'_>, connections: &str) -> String {
        let mut text = String::with_capacity(128);
        text.push_str(connections);
        let oldest = self.open().next().map(|command| command.state(names));
        append_commands(&mut text, oldest.as_ref(), self.open_commands);
        text
    }

    pub(crate) fn describe_connections(&self, names: DisplayNames<'_>) -> String {
        let open = self.connected_to(names, OPEN);
        let dialling = self.connected_to(names, DIALLING);
        describe_connections(&open, self.connection_count(), &dialling)
    }

    fn connected_to(&self, names: DisplayNames<'_>, which: usize) -> Vec<String> {
        let there = self.hosts.iter();
        let there = there.filter(move |(_, counts)| counts[which] > 0);
        let mut to: Vec<_> = there.map(|(host, _)| names.host(*host)).collect();
        to.sort_unstable();
        to
    }

    fn connection_count(&self) -> u64 {
        self.hosts.values().map(|counts| counts[OPEN]).sum()
    }
}

impl TrackedCommand {
    fn state(&self, names: DisplayNames<'_>) -> OpenCommandReport {
        let now = match self.now {
            CommandStatus::Issued => "issued".to_owned(),
            CommandStatus::Passed(node) => ["passed all gates of ", names.node(node)].concat(),
            CommandStatus::Postponed(node) => format!("postponed by {}", names.node(node)),
            CommandStatus::Redirected(node, to) => {
                format!(
                    "redirected by {} to {}",
                    names.node(node),
                    names.listener(to)
                )
            }
            CommandStatus::Rejected(node, error) => {
                format!("rejected by {} with {}", names.node(node), error.code())
            }
            CommandStatus::Forwarded(node, to) => {
                format!(
                    "forwarded by {} to {}",
                    names.node(node),
                    names.listener(to)
                )
            }
            CommandStatus::Follows(from, to) => format!(
                "follows a redirect of {} to {}",
                names.node(from),
                names.listener(to)
            ),
            CommandStatus::Diverts(from, to) => format!(
                "goes to {} despite a redirect of {}",
                names.listener(to),
                names.node(from)
            ),
            CommandStatus::Ignores(from) => {
                format!("ignores a redirect of {} as out of date", names.node(from))
            }
        };
        OpenCommandReport {
            command: [
                self.kind.name(),
                " #",
                itoa::Buffer::new().format(self.number),
            ]
            .concat(),
            issued_at_ns: self.issued_at.nanos(),
            hops: self.hops,
            bounces: self.bounces,
            now,
            has_new_redirect: matches!(self.now, CommandStatus::Redirected(..)),
        }
    }
}
