//! Infers real clients, their commands and the outcomes from a complete record of the traffic. The
//! result is the trace events that simulated clients would have emitted.

mod attempts;
mod clients;
mod consumers;
mod history;
mod programs;
mod reconnects;
mod resends;
mod senders;
mod waits;

pub(crate) use clients::name;

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{CompactSort, Duration};
use rebound_sim::client::{
    ClientEvent, ClientId, PendingCommandInfo, ReadResult, WaitReason, WriteRange, WrittenKeys,
};
use rebound_sim::scenario::external_clients::{ClientExitState, ExternalClientIdentity};
use rebound_sim::scenario::wire_evidence::ClientStall;
use rebound_sim::valkey::{AddressBook, CommandKind, ExternalRequestId, RequestTag, WriteId};

use self::attempts::{NumberedAttempt, RequestAttempt, RequestAttemptOutcome};
use self::history::SessionOperationHistory;
use self::resends::{CommandWithRetries, MAX_RESEND_DELAY, follows_redirect};
use crate::config::SessionConfig;
use crate::step::ServeEndReason;
use crate::transcript::{ClientTrafficTranscript, SubscriptionEvent, TranscriptPosition};

/// The clients and commands inferred from a transcript.
///
/// The default is for the first pass: all connections belong to one client, which has no commands.
#[derive(Debug, Default)]
pub(crate) struct ReconstructedCommands {
    pub identities: Vec<ExternalClientIdentity>,
    /// The number of consecutive clients that each program has.
    pub clients_per_program: Vec<usize>,
    pub history: SessionOperationHistory,
    /// The client of each connection.
    owners: Vec<ClientId>,
    tags: BTreeMap<ExternalRequestId, RequestTag>,
    /// Sorted by moment.
    pub events: Vec<(TranscriptPosition, ClientId, ClientEvent)>,
    pub repeats: BTreeMap<ExternalRequestId, RepeatedWrite>,
    pub departures: Vec<ClientExitState>,
    /// For each writing command that a `WAIT` followed, whether that confirmed it.
    pub confirmations: BTreeMap<(ClientId, u32), bool>,
    /// The names of the commands that have no kind of their own.
    pub command_names: BTreeMap<(ClientId, u32), String>,
    pub stalls: Vec<ClientStall>,
    /// A list of the data commands that the model rejected, with their counts.
    pub unmodelled_commands: Option<String>,
    /// The digest of the replies in the transcript, which the second pass must reproduce.
    pub digest: Option<String>,
}

/// A write by a command that had already been executed.
#[derive(Debug)]
pub(crate) struct RepeatedWrite {
    /// One write from each earlier execution.
    pub earlier: Vec<WriteId>,
    /// The write that identifies the command to the checks.
    pub known_as: WriteId,
}

impl ReconstructedCommands {
    pub(crate) fn of(
        config: &SessionConfig,
        transcript: &ClientTrafficTranscript,
        digest: String,
    ) -> ReconstructedCommands {
        let attempts = attempts::collect_attempts(transcript);
        let senders = senders::identify_senders(transcript);
        let commands = resends::group_into_commands(transcript, &senders, &attempts);
        let (mut names, mut owners) = clients::assign_clients(transcript, &senders, &commands);
        let clients_per_program =
            programs::split_by_program(config, transcript, &mut names, &mut owners);
        let mut departures = vec![ClientExitState::default(); names.len()];
        for (connection, owner) in transcript.connections.iter().zip(&owners) {
            let closed = transcript.end_of(connection);
            let left = &mut departures[owner.0 as usize].at;
            *left = closed.at.max(*left);
        }
        let exchanges = transcript.exchanges.iter();
        let said = exchanges.filter(|it| it.kind == CommandKind::ReadOnly);
        let readers: BTreeSet<ClientId> = said.map(|it| owners[it.connection as usize]).collect();
        let identities = (0..).zip(names).map(|(id, name)| ExternalClientIdentity {
            name,
            readonly: readers.contains(&ClientId(id)),
        });
        let mut known = ReconstructedCommands {
            identities: identities.collect(),
            clients_per_program,
            // A history renumbers keys and writes, which would collide with those of modelled clients.
            history: if config.program_count() > 0 && config.plan.modelled_clients() > 0 {
                SessionOperationHistory::default()
            } else {
                SessionOperationHistory::of(transcript, &commands)
            },
            owners,
            departures,
            unmodelled_commands: list_unmodelled(transcript),
            digest: Some(digest),
            ..ReconstructedCommands::default()
        };
        let mut own: BTreeMap<ClientId, Vec<&CommandWithRetries>> = BTreeMap::new();
        for command in &commands {
            own.entry(known.owner(command.last_attempt().connection))
                .or_default()
                .push(command);
        }
        let confirmations = waits::confirmations(transcript);
        let first_client = if config.program_count() > 0 {
            config.plan.modelled_clients()
        } else {
            0
        };
        let mut numbered = Vec::new();
        for (client, commands) in own {
            let last_issue = commands[commands.len() - 1].attempts[0].begun;
            for (number, command) in (0..).zip(commands) {
                known.add_command(transcript, (client, number), command, last_issue);
                // The checks read these directly, and count the modelled clients first.
                let client = ClientId(first_client + client.0);
                known.add_details((client, number), command.last_attempt(), &confirmations);
                numbered.extend(command.attempts.iter().map(|attempt| NumberedAttempt {
                    client,
                    number,
                    attempt,
                }));
            }
        }
        numbered.compact_sort_by_key(|it| it.attempt.begun);
        known.stalls = consumers::find_stalled(transcript, &numbered);
        for program in 0..config.program_count() {
            known.stalls.extend(reconnects::find_outages(
                config, transcript, &numbered, program,
            ));
        }
        known.add_subscriptions(transcript);
        known
            .events
            .compact_sort_by_key(|(moment, ..)| moment.number);
        known
    }

    pub(crate) fn owner(&self, connection: u32) -> ClientId {
        self.owners
            .get(connection as usize)
            .copied()
            .unwrap_or(ClientId(0))
    }

    pub(crate) fn tag(&self, call: ExternalRequestId) -> RequestTag {
        self.tags.get(&call).copied().unwrap_or(RequestTag::own(0))
    }

    /// Returns the events of the moment with this number.
    pub(crate) fn events_of_moment(
        &self,
        number: u64,
    ) -> impl Iterator<Item = (ClientId, ClientEvent)> {
        let first = self.events.partition_point(|(at, ..)| at.number < number);
        let later = self.events[first..].iter();
        let own = later.take_while(move |(at, ..)| at.number == number);
        own.map(|(_, client, event)| (*client, *event))
    }

    /// Records the facts about a command that its trace events have no room for.
    fn add_details(
        &mut self,
        command: (ClientId, u32),
        last: &RequestAttempt,
        confirmations: &[Option<bool>],
    ) {
        if !last.writes.is_empty()
            && let Some(is_confirmed) = confirmations[last.last_call().0 as usize]
        {
            self.confirmations.insert(command, is_confirmed);
        }
        if matches!(last.kind, CommandKind::OtherRead | CommandKind::OtherWrite) {
            self.command_names
                .insert(command, name(&last.args[0]).to_ascii_uppercase());
        }
    }

    fn add_command(
        &mut self,
        transcript: &ClientTrafficTranscript,
        (client, number): (ClientId, u32),
        command: &CommandWithRetries,
        last_issue: TranscriptPosition,
    ) {
        let (last, issued) = (command.last_attempt(), command.attempts[0].begun);
        let (kind, operation) = (last.kind, self.history.operation(command));
        let key = operation.map_or(last.channel, |operation| operation.key);
        let writes = operation.map_or(self.history.other_writes(&last.writes), |it| it.writes);
        if !command.is_repetitive && !last.writes.is_empty() {
            self.add_repeats(transcript, command, writes.first);
        }
        let calls = command.attempts.iter().flat_map(|attempt| &attempt.calls);
        self.tags
            .extend(calls.map(|call| (*call, RequestTag::command(number))));
        let event = ClientEvent::Issued {
            command: number,
            kind,
            writes: operation.map_or(WriteRange::NONE, |operation| operation.writes),
            keys: WrittenKeys::one(key),
            queued_us: 0,
        };
        self.events.push((issued, client, event));
        let (hops, bounces) = self.add_hops(transcript, (client, number), command);
        let connection = transcript.connection(last.connection);
        let from = connection
            .node
            .map_or(connection.client.address, AddressBook::of);
        let ended = last
            .ended
            .filter(|_| !is_cut_off(transcript, command, hops, last_issue));
        let Some((ended, outcome)) = ended else {
            return self.departures[client.0 as usize]
                .unfinished
                .push(PendingCommandInfo {
                    command: number,
                    kind,
                    issued_at: issued.at,
                    queued: Duration::ZERO,
                    waits: if !connection.is_connected {
                        WaitReason::Connection(from)
                    } else if kind.is_blocking_pop()
                        && last.ended.is_none()
                        && transcript.end_of(connection).at <= last.due
                    {
                        WaitReason::Element(from)
                    } else {
                        WaitReason::Reply(from)
                    },
                    over: None,
                });
        };
        // A pop that was cancelled may have taken an element, but that was never acknowledged.
        let is_cancelled =
            !last.has_failed() && transcript.exchange(last.last_call()).answer.is_none();
        let event = ClientEvent::Ended {
            command: number,
            kind,
            outcome: outcome.to_command_outcome(),
            hops,
            bounces,
            took: ended.at.since(issued.at),
            writes: if is_cancelled {
                WriteRange::NONE
            } else {
                writes
            },
            from,
            key,
            saw: operation.map_or(ReadResult::Nothing, |operation| operation.saw),
        };
        self.events.push((ended, client, event));
    }

    /// Adds an event for each redirect that was followed. Returns the numbers of hops and bounces.
    fn add_hops(
        &mut self,
        transcript: &ClientTrafficTranscript,
        (client, number): (ClientId, u32),
        command: &CommandWithRetries,
    ) -> (u32, u32) {
        let (mut hops, mut bounces, mut redirected_by) = (0, 0, BTreeSet::new());
        for pair in command.attempts.windows(2) {
            let [from, to] = [0, 1].map(|n| transcript.connection(pair[n].connection).node);
            if let (Some((moment, RequestAttemptOutcome::Redirected(redirect))), Some(from)) =
                (pair[0].ended, from)
                && follows_redirect(transcript, pair[1], redirect)
            {
                redirected_by.insert(from);
                let bounce = to.is_some_and(|to| redirected_by.contains(&to));
                hops += 1;
                bounces += u32::from(bounce);
                let event = ClientEvent::Hop {
                    command: number,
                    kind: pair[0].kind,
                    from,
                    to: redirect.to,
                    via: redirect.kind,
                    hops,
                    bounce,
                    belief: redirect.belief,
                };
                self.events.push((moment, client, event));
            }
        }
        (hops, bounces)
    }

    /// Records the attempts of a command that executed it again.
    fn add_repeats(
        &mut self,
        transcript: &ClientTrafficTranscript,
        command: &CommandWithRetries,
        known_as: WriteId,
    ) {
        let args = |calls: &[ExternalRequestId]| -> Vec<_> {
            calls
                .iter()
                .map(|call| &transcript.exchange(*call).args)
                .collect()
        };
        let certain = command
            .attempts
            .iter()
            .filter(|attempt| args(&attempt.calls) == args(&command.last_attempt().calls));
        let mut earlier = Vec::new();
        for attempt in certain {
            let wrote = |call: &&ExternalRequestId| !transcript.exchange(**call).writes.is_empty();
            if let Some(call) = attempt.calls.iter().find(wrote) {
                if !earlier.is_empty() {
                    let earlier = earlier.clone();
                    self.repeats
                        .insert(*call, RepeatedWrite { earlier, known_as });
                }
                earlier.push(WriteId(attempt.writes.start));
            }
        }
    }

    fn add_subscriptions(&mut self, transcript: &ClientTrafficTranscript) {
        let mut joined_later = BTreeSet::new();
        for &(moment, conn, what) in transcript.subscriptions.iter().rev() {
            let client = self.owner(conn);
            let event = match what {
                SubscriptionEvent::Joined(channel, _) => {
                    joined_later.insert((client, channel));
                    continue;
                }
                SubscriptionEvent::Left(channel) => ClientEvent::SubscriptionLost {
                    channel,
                    again: false,
                },
                SubscriptionEvent::Lost(channel) => ClientEvent::SubscriptionLost {
                    channel,
                    again: joined_later.contains(&(client, channel)),
                },
                SubscriptionEvent::Heard(message) => ClientEvent::Heard { message },
            };
            self.events.push((moment, client, event));
        }
    }
}

fn list_unmodelled(transcript: &ClientTrafficTranscript) -> Option<String> {
    let counted = transcript
        .unmodelled
        .iter()
        .map(|name| match transcript.unknown[name] {
            1 => format!("{name} (once)"),
            count => format!("{name} ({count} times)"),
        });
    counted.reduce(|list, next| format!("{list}, {next}"))
}

/// Returns true if a command failed so shortly before the session ended that its client may have
/// been about to resend it. It then counts as unfinished instead of failed.
fn is_cut_off(
    transcript: &ClientTrafficTranscript,
    command: &CommandWithRetries,
    hops: u32,
    last_issue: TranscriptPosition,
) -> bool {
    let (Some((first, _)), Some((last, outcome))) =
        (command.attempts[0].ended, command.last_attempt().ended)
    else {
        return false;
    };
    let failed = if hops > 0 { last } else { first };
    // A client that has issued other commands since would have resent this one quickly.
    let grace = if last_issue < last {
        MAX_RESEND_DELAY
    } else {
        Duration::millis(10)
    };
    outcome != RequestAttemptOutcome::Served
        && transcript.end != Some(ServeEndReason::Left)
        && transcript.latest.at.since(failed.at) < grace
}
