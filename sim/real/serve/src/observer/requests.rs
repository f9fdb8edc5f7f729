//! Records requests as clients send them, and joins those of a transaction into one attempt.

use rebound_engine::{Duration, Time};
use rebound_sim::scenario::programs::requests::{ProgramRequest, RequestRisk};
use rebound_sim::scenario::wire_evidence::AskingPlace;
use rebound_sim::valkey::{CommandKind, ExternalRequestId, HashSlot};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::connection::AwaitedReply;
use super::{AttemptId, AttemptOutcome, ObservedWait, RequestAttempt, TrafficObserver};
use crate::classify::{RepeatEffect, blocking_limit, is_data_command, is_subscription};
use crate::commands::ServerKind;
use crate::resp::Arg;

/// A whole request, as the server's command table describes it.
pub(crate) struct SentRequest<'a> {
    pub connection: u32,
    pub thread: u32,
    /// Empty for a protocol error.
    pub args: &'a [Arg],
    pub kind: CommandKind,
    /// Its keys, or its channels.
    pub keys: &'a [&'a Arg],
    pub slot: Option<HashSlot>,
    /// False if `CLIENT REPLY` has turned its reply off.
    pub expects_reply: bool,
}

/// Returns a hash of the script or function that a request calls. `EVAL` and `EVALSHA` agree,
/// because a library falls back from one to the other when it resends to a new primary.
fn script_hash(args: &[Arg]) -> Option<u64> {
    let [name, script, ..] = args else {
        return None;
    };
    let is_any = |names: &[&str]| names.iter().any(|known| name.is_keyword(known));
    let identity = if is_any(&["eval", "eval_ro"]) {
        sha1_smol::Sha1::from(&**script).digest().to_string()
    } else if is_any(&["evalsha", "evalsha_ro", "fcall", "fcall_ro"]) {
        script.to_keyword()
    } else {
        return None;
    };
    Some(xxh3_64_with_seed(identity.as_bytes(), 0))
}

/// Returns whether a `WAIT` or `WAITAOF` asks for a replica. Only then is it about a failover.
fn awaits_replicas(args: &[Arg]) -> bool {
    matches!(args, [.., replicas, _timeout] if replicas.to_integer() > Some(0))
}

fn is_topology_query(args: &[Arg]) -> bool {
    let is_map = |word: &Arg| {
        ["slots", "shards", "nodes"]
            .iter()
            .any(|subcommand| word.is_keyword(subcommand))
    };
    let [name, subcommand, ..] = args else {
        return false;
    };
    name.is_keyword("sentinel") || (name.is_keyword("cluster") && is_map(subcommand))
}

impl TrafficObserver {
    /// Records a request on an open connection, and returns its ID.
    pub(crate) fn on_request(&mut self, request: &SentRequest<'_>) -> ExternalRequestId {
        let SentRequest {
            connection: number,
            args,
            kind,
            ..
        } = *request;

        let id = self.texts.next_id();
        self.record_login(id, args);
        self.note_output(number);
        let connection = &mut self.connections[number as usize];
        connection.requests += 1;
        connection.identity.observe(args);
        connection.is_readonly |= kind == CommandKind::ReadOnly;
        let is_at_node = connection.server_kind == ServerKind::Node;

        // Inside a transaction, the request joins the attempt that `MULTI` began.
        let transaction = self.open[&number].transaction;
        let can_begin_attempt = is_at_node
            && (kind == CommandKind::Multi || is_data_command(kind) || is_subscription(kind));
        let attempt = match transaction {
            None if can_begin_attempt => Some(self.begin_attempt(request)),
            _ => transaction,
        };
        let ends_attempt = match transaction {
            Some(_) => matches!(
                kind,
                CommandKind::Exec | CommandKind::Discard | CommandKind::Reset
            ),
            None => kind != CommandKind::Multi,
        };
        if let Some(attempt) = attempt {
            self.extend_attempt(attempt, request, ends_attempt);
        } else if kind == CommandKind::Wait && awaits_replicas(args) {
            let attempts_before = self.attempts.len() as u32;
            let wait = ObservedWait {
                connection: number,
                attempts_before,
                is_satisfied: None,
            };
            self.waits.insert(id, wait);
        }

        if is_topology_query(args) {
            self.topology_queries.push((number, self.now));
        }
        if is_at_node {
            self.pubsub.on_request(request, attempt, self.now);
        }
        self.texts.push(
            self.now,
            number,
            attempt,
            args,
            request.keys.first().copied(),
        );

        let state = self.open.entry(number).or_default();
        state.transaction = if ends_attempt { None } else { attempt };
        state.is_asking = kind == CommandKind::Asking;
        if request.expects_reply {
            // No command blocks inside a transaction.
            let may_block_for = match transaction {
                Some(_) => Some(Duration::ZERO),
                None => blocking_limit(kind, args),
            };

            let waits = &mut self.connections[number as usize].waits;
            match may_block_for {
                Some(limit) => waits.longest_block = waits.longest_block.max(limit),
                // A healthy server answers a `WAIT` at once, whatever its limit.
                None => waits.blocks_endlessly |= kind.is_blocking_pop(),
            }

            state.awaited.push_back(AwaitedReply {
                kind,
                attempt,
                ends_attempt,
                sent: self.now,
                may_block_for,
            });
        }
        id
    }

    /// Describes an attempt as triggers and `rebound test` see it.
    pub(crate) fn describe(&self, attempt: &RequestAttempt) -> ProgramRequest {
        let mut words = self
            .texts
            .request(attempt.request)
            .unwrap_or_default()
            .split(' ');
        let command = words.next().unwrap_or_default().to_ascii_uppercase();
        let qualifier = match words.next() {
            _ if attempt.kind == CommandKind::Exec => "in MULTI".to_owned(),
            Some(hash) if command.starts_with("EVALSHA") => format!("with {hash:.8}"),
            Some(function) if command.starts_with("FCALL") => format!("with {function}"),
            _ => String::new(),
        };

        let risk = match attempt.repeat_effect {
            RepeatEffect::Claims | RepeatEffect::Removes => RequestRisk::Consumes,
            RepeatEffect::Accumulates => RequestRisk::Accumulates,
            RepeatEffect::Overwrites if is_subscription(attempt.kind) => RequestRisk::Subscribes,
            RepeatEffect::Overwrites if attempt.writes.is_empty() => RequestRisk::Reads,
            RepeatEffect::Overwrites => RequestRisk::Overwrites,
        };

        let has_failed = !matches!(
            attempt.outcome,
            AttemptOutcome::Served | AttemptOutcome::Unanswered
        );
        let consumed_nothing = risk == RequestRisk::Consumes && attempt.writes.is_empty();

        ProgramRequest {
            qualifier,
            command,
            key: self
                .texts
                .key(attempt.request)
                .unwrap_or_default()
                .to_owned(),
            sent_at: attempt.begun,
            node: self.connection(attempt.connection).node,
            client: None,
            database: self.settings_of(attempt).database,
            slot: attempt.slot,
            risk,
            error: self.error_of(attempt).map(str::to_owned),
            is_refused: attempt.has_failed(),
            is_unanswered: attempt.outcome == AttemptOutcome::Unanswered && !attempt.is_wait(),
            failed_or_empty: has_failed || consumed_nothing,
        }
    }

    fn begin_attempt(&mut self, request: &SentRequest<'_>) -> AttemptId {
        let is_transaction = request.kind == CommandKind::Multi;
        self.attempts.push(RequestAttempt {
            connection: request.connection,
            thread: request.thread,
            request: self.texts.next_id(),
            deciding_request: self.texts.next_id(),
            asking: if self.open[&request.connection].is_asking {
                AskingPlace::Before
            } else {
                AskingPlace::Absent
            },
            fingerprint: self.connection(request.connection).program.unwrap_or(0) as u64,
            family: 0,
            slot: None,
            broadcast_slot: None,
            kind: if is_transaction {
                CommandKind::Exec
            } else {
                request.kind
            },
            repeat_effect: RepeatEffect::Overwrites,
            is_complete: false,
            is_read: false,
            begun: self.now,
            executed: Time::NEVER,
            ended: Time::NEVER,
            outcome: AttemptOutcome::Unanswered,
            writes: 0..0,
        });
        self.attempts.len() as u32 - 1
    }

    /// Adds a request to its attempt. `is_last` is true if no further request belongs to it.
    fn extend_attempt(&mut self, id: AttemptId, request: &SentRequest<'_>, is_last: bool) {
        let script = script_hash(request.args);
        self.add_part(id, request, script.is_some());

        let attempt = &mut self.attempts[id as usize];
        // go-redis follows `ASK` with `ASKING` inside `MULTI`, which is still the same transaction.
        if request.kind == CommandKind::Asking {
            if attempt.asking == AskingPlace::Absent {
                attempt.asking = AskingPlace::InsideTransaction;
            }
            return;
        }

        let words = &request.args[if script.is_some() { 2 } else { 0 }..];
        let seed = attempt.fingerprint ^ script.unwrap_or(0);
        attempt.fingerprint = words
            .iter()
            .fold(seed, |hash, word| xxh3_64_with_seed(word, hash));
        // A transaction that was discarded after a failure is resent with more commands.
        attempt.is_complete = is_last && request.kind != CommandKind::Discard;
        let effect = RepeatEffect::of(request.kind, request.args);
        attempt.repeat_effect = attempt.repeat_effect.max(effect);
        // The family identifies the script, or the first command of the transaction. Zero is
        // reserved for "no family", so a hash of zero becomes one.
        if attempt.kind != CommandKind::Exec {
            attempt.family = script.map_or(0, |hash| (hash as u32).max(1));
        } else if attempt.family == 0 && request.kind != CommandKind::Multi {
            attempt.family = (attempt.fingerprint as u32).max(1);
        }
        if attempt.slot.is_none() && request.slot.is_some() {
            (attempt.slot, attempt.request) = (request.slot, self.texts.next_id());
        }
        // The client has turned replies off, so the attempt ends as it is sent.
        if is_last && !request.expects_reply {
            (attempt.outcome, attempt.ended) = (AttemptOutcome::Cancelled, self.now);
        }
        if is_last && (effect.consumes() || attempt.is_wait()) {
            let keys = || request.keys.iter().copied().cloned().collect();
            self.consumed_keys
                .entry(attempt.fingerprint)
                .or_insert_with(keys);
        }
    }
}
