//! Passes the results of `exercise` to the checks `lost-write`, `overstated-wait` and `still-blocked`.

use rebound_engine::Duration;
use rebound_sim::inspection::{OpaqueWrite, WaitReply};
use rebound_sim::real::{Context, Effect};
use rebound_sim::results::Cause;
use rebound_sim::valkey::{FailoverState, NodeId};

use super::clients::{BatchPart, ExerciseClients, ExerciseReply};
use super::rows::RowKind;
use super::{own_line, slot_of};
use crate::hosted::deployment::RealServerDeployment;
use crate::reply::Resp;

/// The commands whose reply is an argument of a later command.
const PAYLOAD_COMMANDS: [&str; 3] = ["DUMP", "FUNCTION DUMP", "SCRIPT LOAD"];
/// A longer payload could make a batch span several reads.
const MAX_PAYLOAD_BYTES: usize = 2_048;
/// The time that a node has to release a blocked client. A cluster node leaves that to `clientsCron`,
/// which visits each client about once a second (`clientsCronHandleTimeout`, 9.1.2, timeout.c:70).
const RELEASE_WITHIN: Duration = Duration::secs(2);
/// The most time that one turn accounts for. A longer gap means that the process was stopped.
const LONGEST_TURN: Duration = Duration::millis(110);

/// Returns the offset in a primary's reply to `ROLE`.
fn primary_offset(reply: &Resp) -> Option<u64> {
    let [_, Resp::Int(offset), _] = reply.items()? else {
        return None;
    };
    u64::try_from(*offset).ok()
}

impl RealServerDeployment {
    pub(in crate::hosted) fn handle_exercise_reply(
        &mut self,
        index: usize,
        reply: ExerciseReply,
        context: &mut Context<'_>,
    ) {
        let ExerciseReply {
            connection,
            part,
            reply,
        } = reply;
        let Some(process) = &mut self.servers[index].process else {
            return;
        };
        let (clients, node, now) = (&mut process.exercise, NodeId(index as u16), context.now);
        let (batch, kind) = (
            &mut clients.batches[connection],
            ExerciseClients::kind(connection),
        );
        let has_failed = matches!(reply, Resp::Error(_));
        batch.blocked_at = None;
        match part {
            BatchPart::Ignored => {}
            BatchPart::DatabaseProbe => clients.has_databases = Some(!has_failed),
            BatchPart::Opening => {
                batch.opening = primary_offset(&reply);
                batch.writes.clear();
                // The write before it has passed, so no pause has postponed the next command.
                batch.blocked_at = (kind == RowKind::Block && batch.was_writable).then_some(now);
            }
            BatchPart::Command(name, may_write) => {
                let has_run =
                    !has_failed && !matches!(&reply, Resp::Simple(text) if text == "QUEUED");
                batch.was_writable = has_run && may_write;
                if batch.was_writable {
                    if let Some(sent) = self.exercise.write_commands.get_mut(&name) {
                        *sent = true;
                    }
                    if !matches!(reply, Resp::Nil | Resp::Int(0)) && !batch.writes.contains(&name) {
                        batch.writes.push(name);
                    }
                } else if let Resp::Bulk(bytes) = reply
                    && PAYLOAD_COMMANDS.contains(&name.as_str())
                    && bytes.len() <= MAX_PAYLOAD_BYTES
                {
                    clients.payloads.insert(name, bytes);
                }
            }
            BatchPart::Closing => {
                batch.blocked_at = (kind == RowKind::Wait).then_some(now);
                let offsets = batch.opening.zip(primary_offset(&reply));
                let Some((before, after)) =
                    offsets.filter(|(before, after)| before < after && !batch.writes.is_empty())
                else {
                    return;
                };
                batch.closing = Some((after, now));
                let id = *context.next_write;
                // Real clients number their own writes.
                if self.plan.visit.is_none()
                    && self
                        .ledger
                        .execute_opaque(node, &batch.replid, [before, after], id)
                {
                    context.next_write.0 += 1;
                    let description = format!(
                        "the exercise's {} (offsets {before} to {after} of replication ID {:.8})",
                        batch.writes.join(", "),
                        batch.replid
                    );
                    let write = OpaqueWrite::new(now, id, description);
                    self.exercise.writes.push((node, batch.tag, write));
                }
            }
            BatchPart::Wait(name) => {
                // `WAITAOF` counts the node itself first, and then its replicas.
                let count = reply.items().map_or(Some(&reply), <[Resp]>::last);
                if let (Some(Resp::Int(count @ 1..)), Some((offset, written_at))) =
                    (count, batch.closing)
                    && self.plan.checks.overstated_wait.enabled
                {
                    let count = u32::try_from(*count).unwrap_or(u32::MAX);
                    let mut wait = WaitReply::new(now, count, String::new(), written_at);
                    wait.by_offset = Some((name, offset));
                    self.probe_offsets(node, wait, context);
                }
            }
        }
    }

    /// Reports each client that is still blocked although the node has long ceased to serve its key.
    /// `elapsed` is the time since the node's previous turn.
    pub(super) fn check_blocked_clients(
        &mut self,
        node: NodeId,
        elapsed: Duration,
        context: &mut Context<'_>,
    ) {
        let server = &mut self.servers[usize::from(node.0)];
        let Some(process) = &mut server.process else {
            return;
        };
        let Some(status) = &process.monitor.status else {
            return;
        };
        // `FAILOVER` releases clients when it completes, and a loading server runs no `clientsCron`.
        if status.belief.failover != FailoverState::NoFailover
            || status.loading
            || !process.machine.is_polling()
        {
            return;
        }
        for connection in process.exercise.blocked_on_keys().collect::<Vec<_>>() {
            let slot = || slot_of(process.exercise.batches[connection].tag);
            let stranded = match own_line(process, node) {
                Some(own) if own.is_importing => None,
                _ if !process.monitor.is_primary() => {
                    Some((Cause::NodeDemoted, "been a replica".to_owned()))
                }
                Some(own) if !own.has_slot(slot()) => Some((
                    Cause::SlotLost,
                    format!("not owned the key's slot {}", slot().0),
                )),
                Some(_) | None => None,
            };
            let batch = &mut process.exercise.batches[connection];
            let Some((cause, state)) = stranded else {
                batch.stranded_for = Duration::ZERO;
                continue;
            };
            batch.stranded_for += elapsed.min(LONGEST_TURN);
            if let Some(since) = batch
                .blocked_at
                .take_if(|_| batch.stranded_for >= RELEASE_WITHIN)
            {
                let why = format!(
                    "A client has been blocked in {} at {name} since {since}, although {name} has {state} for {RELEASE_WITHIN} or more.",
                    batch.last_command,
                    name = server.name
                );
                context.effects.push(Effect::Violation(cause, why));
            }
        }
    }
}
