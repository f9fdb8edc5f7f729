//! What a transcript shows once it is complete: who the clients were, which commands they had, and what
//! became of each. It is put as the notes that the model's own clients make while they run.

mod attempts;
mod clients;
mod history;
mod resends;

pub(crate) use clients::name;

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Duration;
use rebound_sim::client::{
    ClientId, CommandOutcome, Note, Pending, Saw, Waits, WriteRange, WrittenKeys,
};
use rebound_sim::guests::{Departure, Guest};
use rebound_sim::valkey::{AddressBook, CallId, CommandKind, Tag, WriteId};

use self::attempts::Fate;
use self::history::History;
use self::resends::{Command, PATIENCE, follows};
use crate::step::End;
use crate::transcript::{Moment, Subscription, Transcript};

/// What is known of a session.
#[derive(Debug)]
pub(crate) struct Hindsight {
    pub guests: Vec<Guest>,
    pub history: History,
    /// By connection.
    owners: Vec<ClientId>,
    tags: BTreeMap<CallId, Tag>,
    /// In the order of their moments.
    pub notes: Vec<(Moment, ClientId, Note)>,
    pub repeats: BTreeMap<CallId, Repeat>,
    pub departures: Vec<Departure>,
    /// Of the replies that it was learnt from.
    pub digest: Option<String>,
}

/// A write of a command that had been carried out before.
#[derive(Debug)]
pub(crate) struct Repeat {
    /// A write of each earlier time.
    pub earlier: Vec<WriteId>,
    /// The write by which the checks know the command.
    pub known_as: WriteId,
}

impl Hindsight {
    /// What is known while a session runs: all connections are one client's, which has no commands.
    pub(crate) const NONE: Hindsight = Hindsight {
        guests: Vec::new(),
        history: History::EMPTY,
        owners: Vec::new(),
        tags: BTreeMap::new(),
        notes: Vec::new(),
        repeats: BTreeMap::new(),
        departures: Vec::new(),
        digest: None,
    };

    pub(crate) fn of(transcript: &Transcript, digest: String) -> Hindsight {
        let attempts = attempts::attempts(transcript);
        let commands = resends::commands(transcript, &attempts);
        let (names, owners) = clients::clients(transcript, &commands);
        let mut departures = vec![Departure::default(); names.len()];
        for (connection, owner) in transcript.connections.iter().zip(&owners) {
            let closed = connection
                .closed
                .map_or(transcript.latest, |(moment, _)| moment);
            let left = &mut departures[owner.0 as usize].at;
            *left = closed.at.max(*left);
        }
        let said = transcript
            .exchanges
            .iter()
            .filter(|it| it.kind == CommandKind::ReadOnly);
        let readers: BTreeSet<ClientId> = said.map(|it| owners[it.connection as usize]).collect();
        let guests = (0..).map(ClientId).zip(names).map(|(id, name)| Guest {
            name,
            readonly: readers.contains(&id),
        });
        let mut known = Hindsight {
            guests: guests.collect(),
            history: History::of(transcript, &commands),
            owners,
            departures,
            digest: Some(digest),
            ..Hindsight::NONE
        };
        let mut own: BTreeMap<ClientId, Vec<&Command>> = BTreeMap::new();
        for command in &commands {
            own.entry(known.owner(command.last().connection))
                .or_default()
                .push(command);
        }
        for (client, commands) in own {
            let last_issue = commands[commands.len() - 1].attempts[0].begun;
            for (number, command) in (0..).zip(commands) {
                known.add_command(transcript, (client, number), command, last_issue);
            }
        }
        known.add_subscriptions(transcript);
        known.notes.sort_by_key(|(moment, ..)| moment.number);
        known
    }

    pub(crate) fn owner(&self, connection: u32) -> ClientId {
        self.owners
            .get(connection as usize)
            .copied()
            .unwrap_or(ClientId(0))
    }

    pub(crate) fn tag(&self, call: CallId) -> Tag {
        self.tags.get(&call).copied().unwrap_or(Tag::own(0))
    }

    /// The notes of the moment with this number.
    pub(crate) fn notes(&self, number: u64) -> impl Iterator<Item = (ClientId, Note)> {
        let first = self
            .notes
            .partition_point(|(moment, ..)| moment.number < number);
        let own = self.notes[first..]
            .iter()
            .take_while(move |(moment, ..)| moment.number == number);
        own.map(|(_, client, note)| (*client, *note))
    }

    fn add_command(
        &mut self,
        transcript: &Transcript,
        (client, number): (ClientId, u32),
        command: &Command,
        last_issue: Moment,
    ) {
        let (last, issued) = (command.last(), command.attempts[0].begun);
        let (kind, operation) = (last.kind, self.history.operation(command));
        let key = operation.map_or(last.channel, |operation| operation.key);
        let writes = operation.map_or(self.history.other_writes(&last.writes), |it| it.writes);
        if !command.is_habit && !last.writes.is_empty() {
            self.add_repeats(transcript, command, writes.first);
        }
        let calls = command.attempts.iter().flat_map(|attempt| &attempt.calls);
        self.tags
            .extend(calls.map(|call| (*call, Tag::command(number))));
        let note = Note::Issued {
            command: number,
            kind,
            writes: operation.map_or(WriteRange::NONE, |operation| operation.writes),
            keys: WrittenKeys::one(key),
            queued_us: 0,
        };
        self.notes.push((issued, client, note));
        let (hops, bounces) = self.add_hops(transcript, (client, number), command);
        let connection = transcript.connection(last.connection);
        let from = connection
            .node
            .map_or(connection.client.address, AddressBook::of);
        let ended = last
            .ended
            .filter(|_| !is_cut_off(transcript, command, hops, last_issue));
        let Some((ended, fate)) = ended else {
            return self.departures[client.0 as usize].unfinished.push(Pending {
                command: number,
                kind,
                issued_at: issued.at,
                queued: Duration::ZERO,
                waits: if connection.is_connected {
                    Waits::Reply(from)
                } else {
                    Waits::Connection(from)
                },
                over: None,
            });
        };
        let note = Note::Ended {
            command: number,
            kind,
            outcome: match fate {
                Fate::Served => CommandOutcome::Served,
                Fate::Redirected(_) => CommandOutcome::Redirect,
                Fate::Failed(outcome) => outcome,
            },
            hops,
            bounces,
            took: ended.at.since(issued.at),
            writes,
            from,
            key,
            saw: operation.map_or(Saw::Nothing, |operation| operation.saw),
        };
        self.notes.push((ended, client, note));
    }

    /// Notes the redirects that were followed. Returns how many, and how many of them led back.
    fn add_hops(
        &mut self,
        transcript: &Transcript,
        (client, number): (ClientId, u32),
        command: &Command,
    ) -> (u32, u32) {
        let (mut hops, mut bounces, mut redirected_by) = (0, 0, BTreeSet::new());
        for pair in command.attempts.windows(2) {
            let [from, to] = [0, 1].map(|n| transcript.connection(pair[n].connection).node);
            if let (Some((moment, Fate::Redirected(redirect))), Some(from)) = (pair[0].ended, from)
                && follows(transcript, pair[1], redirect)
            {
                redirected_by.insert(from);
                let bounce = to.is_some_and(|to| redirected_by.contains(&to));
                hops += 1;
                bounces += u32::from(bounce);
                let note = Note::Hop {
                    command: number,
                    kind: pair[0].kind,
                    from,
                    to: redirect.to,
                    via: redirect.kind,
                    hops,
                    bounce,
                    belief: redirect.belief,
                };
                self.notes.push((moment, client, note));
            }
        }
        (hops, bounces)
    }

    /// Notes which of a command's attempts wrote once more.
    fn add_repeats(&mut self, transcript: &Transcript, command: &Command, known_as: WriteId) {
        let words = |calls: &[CallId]| -> Vec<_> {
            calls
                .iter()
                .map(|call| &transcript.exchange(*call).words)
                .collect()
        };
        let certain = command
            .attempts
            .iter()
            .filter(|attempt| words(&attempt.calls) == words(&command.last().calls));
        let mut earlier = Vec::new();
        for attempt in certain {
            let wrote = |call: &&CallId| !transcript.exchange(**call).writes.is_empty();
            if let Some(call) = attempt.calls.iter().find(wrote) {
                if !earlier.is_empty() {
                    let earlier = earlier.clone();
                    self.repeats.insert(*call, Repeat { earlier, known_as });
                }
                earlier.push(WriteId(attempt.writes.start));
            }
        }
    }

    fn add_subscriptions(&mut self, transcript: &Transcript) {
        let mut joined_later = BTreeSet::new();
        for &(moment, on, what) in transcript.subscriptions.iter().rev() {
            let client = self.owner(on);
            let note = match what {
                Subscription::Joined(channel, _) => {
                    joined_later.insert((client, channel));
                    continue;
                }
                Subscription::Left(channel) => Note::SubscriptionLost {
                    channel,
                    again: false,
                },
                Subscription::Lost(channel) => Note::SubscriptionLost {
                    channel,
                    again: joined_later.contains(&(client, channel)),
                },
                Subscription::Heard(message) => Note::Heard { message },
            };
            self.notes.push((moment, client, note));
        }
    }
}

/// Whether a command failed so shortly before the session was ended that its client may have been
/// about to send it again. One that had failed for longer counts as failed.
fn is_cut_off(transcript: &Transcript, command: &Command, hops: u32, last_issue: Moment) -> bool {
    let (Some((first, _)), Some((last, fate))) = (command.attempts[0].ended, command.last().ended)
    else {
        return false;
    };
    let failed = if hops > 0 { last } else { first };
    // A client that has gone on with other commands would have been quick about it.
    let patience = if last_issue < last {
        PATIENCE
    } else {
        Duration::millis(10)
    };
    fate != Fate::Served
        && transcript.end != Some(End::Left)
        && transcript.latest.at.since(failed.at) < patience
}
