//! Interprets the replies to `exercise` for the checks `lost-write`, `overstated-wait` and
//! `still-blocked`.

use rebound_engine::{Duration, Time};
use rebound_sim::real::Effect;
use rebound_sim::results::Cause;
use rebound_sim::valkey::{FailoverState, Role};

use super::batch::slot_of;
use super::clients::{BatchPart, BatchProgress, ExerciseClients, ExerciseReply};
use super::rows::RowKind;
use crate::hosted::launch::RealServerInstance;
use crate::hosted::observe::status::NodeStatus;
use crate::reply::Resp;

/// The commands whose reply is an argument of a later command.
const PAYLOAD_COMMANDS: [&str; 3] = ["DUMP", "FUNCTION DUMP", "SCRIPT LOAD"];
/// A longer payload could make a batch span several reads.
const MAX_PAYLOAD_BYTES: usize = 2_048;
/// The most time that one turn accounts for. A longer gap means that the process was stopped.
const LONGEST_TURN: Duration = Duration::millis(110);

/// Returns the offset in a primary's reply to `ROLE`.
fn primary_offset(reply: &Resp) -> Option<u64> {
    let [_, Resp::Int(offset), _] = reply.items()? else {
        return None;
    };
    u64::try_from(*offset).ok()
}

/// A fact that a reply shows.
pub(super) enum BatchResult<'a> {
    /// The command with this name, which may write, has run.
    WriteSucceeded(String),
    /// The writes of a batch lie between these two replication offsets.
    Replicated {
        batch: &'a BatchProgress,
        offsets: [u64; 2],
    },
    /// `WAIT` or `WAITAOF` has counted replicas for the writes that end at `offset`.
    Waited {
        command: String,
        replicas: u32,
        offset: u64,
        written_at: Time,
    },
}

/// Advances a batch by one reply.
pub(super) fn interpret(
    clients: &mut ExerciseClients,
    reply: ExerciseReply,
    now: Time,
) -> Option<BatchResult<'_>> {
    let ExerciseReply {
        connection,
        part,
        reply,
    } = reply;
    let batch = &mut clients.batches[connection];
    let kind = ExerciseClients::row_kind_of(connection);
    let has_failed = matches!(reply, Resp::Error(_));
    batch.blocked_at = None;

    match part {
        BatchPart::Ignored => {}
        BatchPart::DatabaseProbe => clients.has_databases = Some(!has_failed),
        BatchPart::Opening => {
            batch.offset_before = primary_offset(&reply);
            batch.writes.clear();
            // The write before it has passed, so no pause has postponed the next command.
            batch.blocked_at = (kind == RowKind::Block && batch.was_writable).then_some(now);
        }
        BatchPart::Command(name, may_write) => {
            let has_run = !has_failed && !matches!(&reply, Resp::Simple(text) if text == "QUEUED");
            batch.was_writable = has_run && may_write;
            if batch.was_writable {
                if !matches!(reply, Resp::Nil | Resp::Int(0)) && !batch.writes.contains(&name) {
                    batch.writes.push(name.clone());
                }
                return Some(BatchResult::WriteSucceeded(name));
            }

            if let Resp::Bulk(bytes) = reply
                && PAYLOAD_COMMANDS.contains(&name.as_str())
                && bytes.len() <= MAX_PAYLOAD_BYTES
            {
                clients.payloads.insert(name, bytes);
            }
        }
        BatchPart::Closing => {
            // In a batch that waits for replicas, the wait follows this `ROLE`.
            batch.blocked_at = (kind == RowKind::Wait).then_some(now);
            let (before, after) = batch.offset_before.zip(primary_offset(&reply))?;
            if before < after && !batch.writes.is_empty() {
                batch.offset_after = Some((after, now));
                return Some(BatchResult::Replicated {
                    batch,
                    offsets: [before, after],
                });
            }
        }
        BatchPart::Wait(command) => {
            // `WAITAOF` counts the node itself first, and then its replicas.
            let count = reply.items().map_or(Some(&reply), <[Resp]>::last);
            if let Some(Resp::Int(count @ 1..)) = count
                && let Some((offset, written_at)) = batch.offset_after
            {
                let replicas = u32::try_from(*count).unwrap_or(u32::MAX);
                return Some(BatchResult::Waited {
                    command,
                    replicas,
                    offset,
                    written_at,
                });
            }
        }
    }
    None
}

/// Reports each client that is still blocked although the node has long ceased to serve its key.
/// `elapsed` is the time since the node's previous turn.
pub(super) fn check_blocked_clients(
    clients: &mut ExerciseClients,
    server: &RealServerInstance,
    status: &NodeStatus,
    elapsed: Duration,
    release_within: Duration,
    effects: &mut Vec<Effect>,
) {
    // `FAILOVER` releases clients when it completes, and a loading server runs no `clientsCron`.
    if status.replication.failover != FailoverState::NoFailover
        || status.loading
        || !server.is_polling()
    {
        return;
    }

    for connection in clients.blocked_on_keys().collect::<Vec<_>>() {
        let slot = || slot_of(clients.batches[connection].tag);
        let unserved = match server.node().and_then(|node| status.member(node)) {
            // A node does not redirect the clients that block on a slot which it is importing.
            Some(member) if member.is_importing => None,
            // A cluster node releases only the clients that it can redirect by a key
            // (`disconnectOrRedirectAllBlockedClients`, 9.1.2, blocked.c).
            Some(_) if clients.batches[connection].last_command == "WAIT" => None,
            _ if status.replication.role != Role::Primary => {
                Some((Cause::NodeDemoted, "been a replica".to_owned()))
            }
            Some(member) if !member.has_slot(slot()) => Some((
                Cause::SlotLost,
                format!("not owned the key's slot {}", slot().0),
            )),
            Some(_) | None => None,
        };

        let batch = &mut clients.batches[connection];
        let Some((cause, state)) = unserved else {
            batch.unserved_for = Duration::ZERO;
            continue;
        };
        batch.unserved_for += elapsed.min(LONGEST_TURN);
        if batch.unserved_for >= release_within
            && let Some(since) = batch.blocked_at.take()
        {
            let why = format!(
                "A client has been blocked in {} at {name} since {since}, although {name} has {state} for {release_within} or more.",
                batch.last_command,
                name = server.quoted_name
            );
            effects.push(Effect::Violation(cause, why));
        }
    }
}
