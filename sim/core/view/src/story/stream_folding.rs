//! Collapses repeated events while the run executes, to keep the output of a replay short.
//!
//! - A command's lines are deferred until another line is shown. If the command is served quickly
//!   before that, it is only counted.
//! - After the first redirects of a command, its bounces are only counted.
//! - Some records are always omitted: acknowledgements between nodes, a gate passing a node's
//!   message, and a client's handshake on later connections.

use std::collections::{BTreeMap, BTreeSet};

use super::sentences::SLOW;
use super::{StoryKind, StoryLine};
use crate::format;
use crate::run::{CommandAttemptKind, RunState};
use rebound_engine::{CompactSort, Duration, Time};
use rebound_net::{CloseReason, TcpEvent};
use rebound_sim::client::{ClientEvent, ClientId, CommandOutcome};
use rebound_sim::scenario::{DisplayNames, QuotedName};
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{Addr, CommandKind, GateVerdict, NodeId, ServerEvent};

/// The number of redirects at the start of a chain that stories and diagrams show individually.
pub(crate) const REDIRECTS_SHOWN: u32 = 4;

/// The folding decision for one record.
pub(super) enum StoryFoldDecision {
    Show,
    Omit,
    /// Defers the line until the command ends or another line is shown.
    Defer(ClientId, u32),
    /// Counts a command that was served without being shown.
    CountServed(ClientId, u32),
    /// Counts a redirect.
    CountRedirect(ClientId, u32, NodeId, Addr),
}

/// The folded redirects of one command.
#[derive(Clone, Default)]
struct FoldedRedirects {
    count: u64,
    last_at: Time,
    between: BTreeSet<String>,
    /// The line of the first folded redirect.
    line: Option<StoryLine>,
}

/// The folded commands of one client.
#[derive(Clone)]
struct FoldedCommands {
    count: u64,
    first_at: Time,
    last_at: Time,
    /// The highest latency among them.
    slowest: Duration,
}

/// A command that takes longer than this is never folded.
const LONG: Duration = Duration::secs(1);

/// Returns `true` for a slow command. Blocking pops are exempt, since they wait by design.
fn is_long(kind: CommandKind, took: Duration) -> bool {
    took > LONG && !kind.is_blocking_pop()
}

/// The deferred lines and the counts of folded events.
#[derive(Clone, Default)]
pub(super) struct RepeatedEventCondenser {
    /// Commands whose redirects have begun to be folded.
    chains: BTreeMap<(ClientId, u32), FoldedRedirects>,
    served: BTreeMap<ClientId, FoldedCommands>,
    held: BTreeMap<(ClientId, u32), Vec<StoryLine>>,
    greeted: BTreeSet<(ClientId, CommandKind)>,
}

impl RepeatedEventCondenser {
    /// Decides whether a record is shown, deferred, only counted or omitted.
    pub(super) fn fold_decision(&mut self, record: &Record, run: &RunState) -> StoryFoldDecision {
        match record.event {
            Event::Client(client, ClientEvent::Issued { command, .. }) => {
                StoryFoldDecision::Defer(client, command)
            }
            Event::Client(
                client,
                ClientEvent::Ended {
                    command,
                    kind,
                    outcome: CommandOutcome::Served,
                    hops: 0,
                    took,
                    ..
                },
            ) if self.held.contains_key(&(client, command)) && !is_long(kind, took) => {
                StoryFoldDecision::CountServed(client, command)
            }
            Event::Client(
                client,
                ClientEvent::Hop {
                    command,
                    from,
                    to,
                    hops,
                    bounce: true,
                    ..
                },
            ) if hops > REDIRECTS_SHOWN => {
                StoryFoldDecision::CountRedirect(client, command, from, to)
            }
            Event::Node(
                _,
                ServerEvent::Gate {
                    peer,
                    command,
                    verdict,
                    ..
                },
            ) => match run.client_at(peer) {
                Some(client) => self.client_gate(client, command, verdict, run),
                None if verdict == GateVerdict::Passed => StoryFoldDecision::Omit,
                None => StoryFoldDecision::Show,
            },
            Event::Net(TcpEvent::Dialled { from, .. } | TcpEvent::Connected { from, .. }) => {
                if self.in_chain(run.client_at(from)) {
                    StoryFoldDecision::Omit
                } else {
                    StoryFoldDecision::Show
                }
            }
            Event::Net(TcpEvent::Closed {
                from,
                how: CloseReason::Fin,
                ..
            }) => match run.client_at(from) {
                Some(client) if run.oldest_stalled_command(client).is_none() => {
                    StoryFoldDecision::Omit
                }
                Some(_) | None => StoryFoldDecision::Show,
            },
            Event::Client(_, ClientEvent::Element { .. } | ClientEvent::Heard { .. })
            | Event::Node(_, ServerEvent::Published { .. }) => StoryFoldDecision::Omit,
            Event::Client(
                _,
                ClientEvent::Ended { .. }
                | ClientEvent::Hop { .. }
                | ClientEvent::Ignored { .. }
                | ClientEvent::SubscriptionLost { .. },
            )
            | Event::Net(
                TcpEvent::ConnectFailed { .. }
                | TcpEvent::Delivered { .. }
                | TcpEvent::Closed { .. },
            )
            | Event::Node(
                _,
                ServerEvent::Released { .. }
                | ServerEvent::Role { .. }
                | ServerEvent::Failover { .. }
                | ServerEvent::Cluster(_)
                | ServerEvent::Repeated { .. }
                | ServerEvent::Resync { .. }
                | ServerEvent::Process(_)
                | ServerEvent::Operator { .. },
            )
            | Event::Sentinel { .. }
            | Event::Fault { .. } => StoryFoldDecision::Show,
        }
    }

    /// Like [`fold_decision`](Self::fold_decision), for a gate's verdict on a client's command.
    fn client_gate(
        &mut self,
        client: ClientId,
        kind: CommandKind,
        verdict: GateVerdict,
        run: &RunState,
    ) -> StoryFoldDecision {
        match (verdict, run.links.attempt) {
            (GateVerdict::Passed, Some(attempt)) => {
                let held = self.held.contains_key(&(client, attempt.number));
                match attempt.ask {
                    CommandAttemptKind::First | CommandAttemptKind::Part
                        if attempt.hops == 0 && held =>
                    {
                        StoryFoldDecision::Defer(client, attempt.number)
                    }
                    CommandAttemptKind::Part => StoryFoldDecision::Omit,
                    CommandAttemptKind::First
                    | CommandAttemptKind::Again
                    | CommandAttemptKind::Resumed => StoryFoldDecision::Show,
                }
            }
            // Not an application's command, so it is part of the connection handshake.
            (GateVerdict::Passed, None) => {
                if self.greeted.insert((client, kind)) {
                    StoryFoldDecision::Show
                } else {
                    StoryFoldDecision::Omit
                }
            }
            (GateVerdict::Redirected(..), _) if self.in_chain(Some(client)) => {
                StoryFoldDecision::Omit
            }
            (
                GateVerdict::Redirected(..)
                | GateVerdict::Postponed(_)
                | GateVerdict::Rejected(..)
                | GateVerdict::Forwarded { .. },
                _,
            ) => StoryFoldDecision::Show,
        }
    }

    fn in_chain(&self, client: Option<ClientId>) -> bool {
        client.is_some_and(|client| {
            let range = (client, 0)..=(client, u32::MAX);
            self.chains.range(range).next().is_some()
        })
    }

    pub(super) fn defer(&mut self, client: ClientId, command: u32, line: StoryLine) {
        self.held.entry((client, command)).or_default().push(line);
    }

    /// Replaces the deferred lines of a served command with a count.
    pub(super) fn count_served(&mut self, client: ClientId, command: u32, at: Time) {
        let held = self.held.remove(&(client, command));
        let first = held
            .iter()
            .flatten()
            .next()
            .map_or(at, |line| Time(line.at_ns));
        let served = self.served.entry(client).or_insert(FoldedCommands {
            count: 0,
            first_at: first,
            last_at: at,
            slowest: Duration::ZERO,
        });
        served.slowest = served.slowest.max(at.since(first));
        served.count += 1;
        served.first_at = served.first_at.min(first);
        served.last_at = at;
    }

    /// Counts a folded redirect. `line` is called only for the first one.
    pub(super) fn count_redirect(
        &mut self,
        (client, command): (ClientId, u32),
        (from, to): (NodeId, Addr),
        at: Time,
        names: DisplayNames<'_>,
        line: impl FnOnce() -> StoryLine,
    ) {
        let skipped = self.chains.entry((client, command)).or_default();
        if skipped.count == 0 {
            skipped.between.clear();
            skipped.line = Some(line());
        }
        skipped.count += 1;
        skipped.last_at = at;
        let node = names.node(from);
        if !skipped.between.contains(node) {
            skipped.between.insert(node.to_owned());
        }
        skipped.between.insert(names.listener(to));
    }

    /// Starts folding a command's redirects once `hops` reaches [`REDIRECTS_SHOWN`].
    pub(super) fn begin_chain(&mut self, client: ClientId, command: u32, hops: u32) {
        if hops >= REDIRECTS_SHOWN {
            self.chains.entry((client, command)).or_default();
        }
    }

    /// Returns `true` if this command has folded redirects that are not reported yet.
    pub(super) fn has_unreported_redirects(&self, client: ClientId, command: u32) -> bool {
        let skipped = self.chains.get(&(client, command));
        skipped.is_some_and(|skipped| skipped.count > 0)
    }

    /// Drops the state of a command that has ended.
    pub(super) fn forget(&mut self, client: ClientId, command: u32) {
        self.chains.remove(&(client, command));
        self.held.remove(&(client, command));
    }

    /// Returns the deferred lines and the summaries of folded events, in time order.
    pub(super) fn flush(&mut self, run: &RunState) -> Vec<StoryLine> {
        let names = run.names();
        let mut lines: Vec<StoryLine> = Vec::new();

        for ((client, command), skipped) in &mut self.chains {
            let Some(line) = skipped.line.take() else {
                continue;
            };
            let count = std::mem::replace(&mut skipped.count, 0);
            // A summary of one redirect would be no shorter than its own line.
            if count == 1 {
                lines.push(line);
                continue;
            }

            let name = run.client(*client).command(*command);
            let name = name.map_or("command", |command| command.kind.name());
            let between: Vec<_> = skipped
                .between
                .iter()
                .map(|node| QuotedName(node).to_string())
                .collect();
            let preposition = if between.len() == 1 { "at" } else { "between" };
            let words = format!(
                "… {} of {name} #{command} {preposition} {} until {}, each a BOUNCE",
                format::count(count, "more redirect"),
                between.join(" and "),
                skipped.last_at
            );
            lines.push(StoryLine {
                other: None,
                target: None,
                words,
                ..line
            });
        }

        for (client, served) in std::mem::take(&mut self.served) {
            let commands = format::count(served.count, "command");
            let delay = if served.slowest < SLOW {
                "without delay".to_owned()
            } else {
                format!("within {}", served.slowest)
            };
            let words = format!("… {commands} served {delay} until {}", served.last_at);
            let who = names.client(client);
            lines.push(StoryLine::new(
                served.first_at,
                StoryKind::Command,
                who,
                words,
            ));
        }

        lines.extend(std::mem::take(&mut self.held).into_values().flatten());
        lines.compact_sort_by_key(|line| line.at_ns);
        lines
    }
}
