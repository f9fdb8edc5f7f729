//! The commands of real clients, and their trace records.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;
use rebound_engine::{CompactSort, Duration, Time};
use rebound_sim::client::{
    ClientEvent, ClientId, ConnSlot, PendingCommandInfo, ReadResult, WaitReason, WriteRange,
    WrittenKeys,
};
use rebound_sim::observed::{FailureKind, ObservedCommands};
use rebound_sim::scenario::external_clients::ClientExitState;
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{CommandKind, ExternalRequestId};

use super::clients::InferredClients;
use super::history::SessionOperationHistory;
use super::hops::{self, ReceivedRedirects, RedirectPath};
use super::resends::{self, MAX_RESEND_DELAY, Resend};
use super::{broadcasts, scripts, senders, unanswered};
use crate::config::SessionConfig;
use crate::observer::{
    AttemptId, AttemptOutcome, ObservedConnection, RequestAttempt, TrafficObserver,
};
use crate::step::ServeEndReason;

/// A command of an application.
#[derive(Copy, Clone, Debug)]
pub(crate) struct ObservedCommand {
    pub first: AttemptId,
    pub last: AttemptId,
    /// Its number within its client.
    pub number: u32,
}

/// The facts of a run, with the clients and the commands that they show.
#[derive(Debug, Default)]
pub(crate) struct ClientCommands {
    pub facts: TrafficObserver,
    pub clients: InferredClients,
    /// The number of modelled clients, which precede the real ones in the plan.
    first_client: u32,
    /// In order of issue.
    pub commands: Vec<ObservedCommand>,
    /// By attempt: an index into `commands`, or `u32::MAX` if it was withdrawn.
    command_indices: Vec<u32>,
    /// By client and number: indices into `commands`.
    by_number: Vec<Vec<u32>>,
    /// The commands that have ended, in that order.
    end_order: Vec<u32>,
    pub(super) resends: BTreeMap<AttemptId, Resend>,
    /// The path of each command that was resent after a redirect, by its last attempt.
    pub(super) chains: BTreeMap<AttemptId, RedirectPath>,
    /// The redirects that each command has received, by its last attempt.
    redirect_counts: BTreeMap<AttemptId, ReceivedRedirects>,
    /// The time at which each [overtaken](super::overtaken) attempt stopped holding up its client.
    pub(super) overtaken: BTreeMap<AttemptId, Time>,
    /// The attempts whose callers never learned of a success.
    pub(super) unacknowledged: BTreeSet<AttemptId>,
    /// The programs that are judged by the calls that they report.
    pub(super) programs_with_calls: BTreeSet<usize>,
    /// The records between a command's issue and its end, in order of time.
    inner_records: Vec<(AttemptId, Record)>,
    pub departures: Vec<ClientExitState>,
    pub history: SessionOperationHistory,
}

impl ClientCommands {
    /// Infers the clients from the traffic, and joins each attempt with its resends into a command.
    pub(super) fn of(config: &SessionConfig, mut facts: TrafficObserver) -> ClientCommands {
        // Decide the outcomes first, because the recognition of resends depends on them.
        unanswered::settle(&mut facts);
        scripts::fail_unloaded(&mut facts);
        broadcasts::separate_parts(&config.plan, &mut facts);

        let senders = senders::identify_senders(&facts);
        let resends = resends::find(&facts, &senders);
        let clients = InferredClients::of(&facts, config.program_count(), &senders, &resends);

        // A client departs when the last of its connections ends.
        let mut departures = vec![ClientExitState::default(); clients.count()];
        for (connection, owner) in facts.connections.iter().zip(&clients.owners) {
            departures[*owner].at = facts.end_of(connection).max(departures[*owner].at);
        }

        let first_client = if config.plan.programs().is_some() {
            config.plan.modelled_clients()
        } else {
            0
        };
        let mut all = ClientCommands {
            first_client,
            by_number: vec![Vec::new(); clients.count()],
            facts,
            clients,
            resends,
            departures,
            ..ClientCommands::default()
        };

        all.number_commands();
        let redirects = hops::find(&config.plan, &all);
        all.chains = redirects.paths;
        all.redirect_counts = redirects.counts;
        all.add_records(redirects.records);
        all.end_commands();
        all
    }

    /// Makes a command of each attempt that continues none, and numbers it within its client.
    fn number_commands(&mut self) {
        for (id, attempt) in (0..).zip(&self.facts.attempts) {
            let resend = self.resends.get(&id);
            let is_deferred = resend.is_some_and(|resend| resend.is_deferred);
            let mut index = resend.map_or(u32::MAX, |resend| {
                self.command_indices[resend.earlier as usize]
            });
            if index == u32::MAX {
                self.resends.remove(&id);
            }

            if !is_deferred && let Some(command) = self.commands.get_mut(index as usize) {
                command.last = id;
            } else {
                index = u32::MAX;
                if attempt.outcome != AttemptOutcome::Withdrawn {
                    let client_commands =
                        &mut self.by_number[self.clients.owners[attempt.connection as usize]];
                    index = self.commands.len() as u32;
                    self.commands.push(ObservedCommand {
                        first: id,
                        last: id,
                        number: client_commands.len() as u32,
                    });
                    client_commands.push(index);
                }
            }
            self.command_indices.push(index);
        }
    }

    /// Adds trace records, each with the attempt that it concerns.
    pub(super) fn add_records(&mut self, records: Vec<(AttemptId, Record)>) {
        self.inner_records.extend(records);
        self.inner_records
            .compact_sort_by_key(|(id, record)| (record.at, *id));
    }

    /// Orders the commands that have ended, and lists the others as their clients' unfinished ones.
    fn end_commands(&mut self) {
        for (index, command) in (0..).zip(&self.commands) {
            let last = self.facts.attempt(command.last);
            let has_failed_for_good = last.has_failed() && !self.is_cut_off(command);
            if last.is_served() || has_failed_for_good {
                self.end_order.push(index);
                continue;
            }

            let connection = self.connection_of(last);
            let first = self.facts.attempt(command.first);
            // Until `held_until`, a healthy server may hold the pop, so its reply is not overdue.
            let is_blocked = last.kind.is_blocking_pop()
                && !last.has_failed()
                && last.ended <= connection.held_until;
            let waits = match (connection.connected_at, is_blocked) {
                (None, _) => WaitReason::Connection(connection.server()),
                (Some(_), true) => WaitReason::Element(connection.server()),
                (Some(_), false) => WaitReason::Reply(connection.server()),
            };
            let owner = self.owner_of(first);
            self.departures[owner].unfinished.push(PendingCommandInfo {
                command: command.number,
                kind: first.kind,
                issued_at: first.begun,
                queued: Duration::ZERO,
                waits,
                over: None,
            });
        }

        self.end_order.sort_unstable_by_key(|index| {
            let last = self.commands[*index as usize].last;
            (self.facts.attempt(last).ended, last)
        });
    }

    /// Returns true if a command failed so shortly before its client was stopped that the client may
    /// have been about to resend it. It then counts as unfinished instead of failed.
    fn is_cut_off(&self, command: &ObservedCommand) -> bool {
        let [first, last] = [command.first, command.last].map(|id| self.facts.attempt(id));
        let failed = if self.chains.contains_key(&command.last) {
            last.ended
        } else {
            first.ended
        };
        let newest = self.by_number[self.owner_of(first)]
            .last()
            .map(|index| self.commands[*index as usize]);
        // A client that has issued other commands since would have resent this one quickly.
        let went_on =
            newest.is_some_and(|newest| self.facts.attempt(newest.first).begun >= last.ended);
        let grace = if went_on {
            Duration::millis(10)
        } else {
            MAX_RESEND_DELAY
        };
        self.facts.end != Some(ServeEndReason::Left) && self.facts.now.since(failed) < grace
    }

    pub(super) fn connection_of(&self, attempt: &RequestAttempt) -> &ObservedConnection {
        self.facts.connection(attempt.connection)
    }

    /// Returns the index of an attempt's client among the real ones.
    pub(crate) fn owner_of(&self, attempt: &RequestAttempt) -> usize {
        self.clients.owners[attempt.connection as usize]
    }

    /// Converts an index among the real clients to the plan's ID.
    pub(super) fn client_id(&self, index: usize) -> ClientId {
        ClientId(self.first_client + index as u32)
    }

    /// Returns the client, the number and the kind by which findings name a command.
    pub(super) fn identify(&self, command: &ObservedCommand) -> (ClientId, u32, CommandKind) {
        let first = self.facts.attempt(command.first);
        (
            self.client_id(self.owner_of(first)),
            command.number,
            first.kind,
        )
    }

    pub(super) fn command_of(&self, attempt: AttemptId) -> Option<&ObservedCommand> {
        self.commands
            .get(self.command_indices[attempt as usize] as usize)
    }

    pub(super) fn numbered(&self, client: ClientId, number: u32) -> Option<&ObservedCommand> {
        let client_commands = self
            .by_number
            .get(client.0.checked_sub(self.first_client)? as usize)?;
        Some(&self.commands[*client_commands.get(number as usize)? as usize])
    }

    pub(crate) fn hop_count(&self, command: &ObservedCommand) -> u32 {
        self.redirects_of(command).hops
    }

    fn redirects_of(&self, command: &ObservedCommand) -> ReceivedRedirects {
        let received = self.redirect_counts.get(&command.last);
        received.copied().unwrap_or_default()
    }

    pub(super) fn path_of(&self, client: ClientId, number: u32) -> Option<&RedirectPath> {
        self.chains.get(&self.numbered(client, number)?.last)
    }

    pub(super) fn resent_commands(&self) -> impl Iterator<Item = &ObservedCommand> {
        self.commands
            .iter()
            .filter(|command| command.first != command.last)
    }

    /// Returns each command that a [deferred](Resend::is_deferred) one may repeat, extended by that one.
    pub(super) fn deferred_repeats(&self) -> impl Iterator<Item = ObservedCommand> {
        let deferred = self.resends.iter().filter(|(_, resend)| resend.is_deferred);
        deferred.filter_map(|(&id, resend)| {
            Some(ObservedCommand {
                last: self.command_of(id)?.last,
                ..*self.command_of(resend.earlier)?
            })
        })
    }

    /// Returns a command's attempts in order.
    pub(super) fn attempts_of(&self, command: &ObservedCommand) -> Vec<AttemptId> {
        let earlier = |id: &AttemptId| {
            let resend = self.resends.get(id)?;
            (*id != command.first).then_some(resend.earlier)
        };
        let mut attempts: Vec<_> = std::iter::successors(Some(command.last), earlier).collect();
        attempts.reverse();
        attempts
    }

    /// Returns the last time at which the client of an attempt is known to have been running.
    pub(super) fn present_until(&self, attempt: &RequestAttempt) -> Time {
        let connection = self.connection_of(attempt);
        match self.facts.next_exit(connection, attempt.begun) {
            Some(exit) => exit,
            None if self.facts.end == Some(ServeEndReason::Left) => self.facts.now,
            None => self.departures[self.owner_of(attempt)].at,
        }
    }

    /// Returns whether the client has read an attempt's reply, and has not failed its caller.
    pub(super) fn is_acknowledged(&self, id: AttemptId) -> bool {
        self.facts.attempt(id).is_read && !self.unacknowledged.contains(&id)
    }

    /// Returns the program and the process of each of a real client's connections.
    pub(super) fn processes_of(&self, client: ClientId) -> BTreeSet<(Option<usize>, Option<u32>)> {
        let owned = self.facts.connections.iter().zip(&self.clients.owners);
        owned
            .filter(|(_, owner)| self.client_id(**owner) == client)
            .map(|(connection, _)| (connection.program, connection.process))
            .collect()
    }

    /// Returns the program of a real client.
    pub(super) fn program_of(&self, client: ClientId) -> Option<usize> {
        let programs = self.clients.by_program.iter().enumerate();
        let mut by_client =
            programs.flat_map(|(program, clients)| std::iter::repeat_n(program, clients.len()));
        by_client.nth(client.0.checked_sub(self.first_client)? as usize)
    }

    fn issue_record(&self, command: &ObservedCommand) -> Record {
        let (client, number, kind) = self.identify(command);
        let operation = self.history.operation(command.last);
        let event = ClientEvent::Issued {
            command: number,
            kind,
            writes: operation.map_or(WriteRange::NONE, |operation| operation.writes),
            keys: WrittenKeys::one(operation.map_or(0, |operation| operation.key)),
            queued_us: 0,
        };
        Record {
            at: self.facts.attempt(command.first).begun,
            event: Event::Client(client, event),
        }
    }

    fn end_record(&self, command: &ObservedCommand) -> Record {
        let (client, number, kind) = self.identify(command);
        let operation = self.history.operation(command.last);
        let last = self.facts.attempt(command.last);
        let outcome = last.outcome.for_command().expect("the command has ended");
        let ReceivedRedirects { hops, bounces } = self.redirects_of(command);

        let event = ClientEvent::Ended {
            command: number,
            kind,
            outcome,
            hops,
            bounces,
            took: last.ended.since(self.facts.attempt(command.first).begun),
            writes: match operation {
                Some(operation) => operation.writes,
                None if self.is_acknowledged(command.last) => {
                    self.history.other_writes(&last.writes)
                }
                None => WriteRange::NONE,
            },
            from: self.connection_of(last).server(),
            key: operation.map_or(0, |operation| operation.key),
            saw: operation.map_or(ReadResult::Nothing, |operation| operation.saw),
        };
        Record {
            at: last.ended,
            event: Event::Client(client, event),
        }
    }
}

impl ObservedCommands for ClientCommands {
    fn failure(&self, client: ClientId, command: u32) -> Option<FailureKind> {
        self.facts
            .failure_of(self.facts.attempt(self.numbered(client, command)?.last))
    }

    fn mishandles_redirect(&self, client: ClientId, command: u32) -> bool {
        self.path_of(client, command)
            .is_some_and(|path| path.is_mishandled)
    }

    fn reports_calls(&self, client: ClientId) -> bool {
        self.program_of(client)
            .is_some_and(|program| self.programs_with_calls.contains(&program))
    }

    fn owner(&self, connection: ConnSlot) -> ClientId {
        self.client_id(self.clients.owners[connection.0 as usize])
    }

    fn connection(&self, request: ExternalRequestId) -> ConnSlot {
        ConnSlot(self.facts.texts.connection_of(request))
    }

    fn origin(&self, request: ExternalRequestId) -> (ClientId, Option<u32>) {
        let texts = &self.facts.texts;
        let command = texts.attempt_of(request).and_then(|id| self.command_of(id));
        (
            self.owner(ConnSlot(texts.connection_of(request))),
            command.map(|command| command.number),
        )
    }

    fn records(&self) -> Box<dyn Iterator<Item = Record> + '_> {
        // Within one instant, the end of an attempt precedes the start of the next.
        fn precedes(one: &(AttemptId, Record), other: &(AttemptId, Record)) -> bool {
            (one.1.at, one.0) <= (other.1.at, other.0)
        }
        let issues = self
            .commands
            .iter()
            .map(|command| (command.first, self.issue_record(command)));
        let ended = self
            .end_order
            .iter()
            .map(|index| &self.commands[*index as usize]);
        let ends = ended.map(|command| (command.last, self.end_record(command)));
        let all = issues
            .merge_by(self.inner_records.iter().copied(), precedes)
            .merge_by(ends, precedes);
        Box::new(all.map(|(_, record)| record))
    }
}
