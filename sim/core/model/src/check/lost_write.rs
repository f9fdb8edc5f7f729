//! The `lost-write` check: a write was acknowledged and is gone at the end of the run.
//!
//! A write is gone if no primary has it then or, if there is no primary, no node at all. In a
//! cluster this applies to each shard. A write that only one of two primaries has is not lost yet,
//! and is counted as [at risk](super::writes_at_risk).

use std::iter::once;

use super::event_kind::{EventKind, EventKinds};
use super::observed::ObservedRun;
use super::transactions;
use super::write_provenance::LostWriteAnalysis;
use super::writes_at_risk::RiskAssessment;
use super::{Cause, Check, CheckState, Findings, NodeAtEnd, RawFinding, RunEnd};
use crate::inspection::OpaqueWrite;
use crate::trace::Event;
use rebound_client::{ClientEvent, ClientId, CommandOutcome, ReadResult, WriteRange};
use rebound_engine::{PackedRows, Time, memory};
use rebound_scenario::results::FindingDetail;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{Addr, CommandKind, NodeId, StoredValue, WriteId};

/// The writes of one acknowledged command.
#[derive(Copy, Clone, Debug)]
struct AcknowledgedCommand {
    at: Time,
    command: (ClientId, u32, CommandKind),
    writes: WriteRange,
    acknowledged_by: Addr,
}

impl AcknowledgedCommand {
    fn to_row(self) -> [u64; 7] {
        let (client, number, kind) = self.command;
        [
            self.at.nanos(),
            client.0.into(),
            number.into(),
            kind as u64,
            self.writes.first.0.into(),
            self.writes.count.into(),
            self.acknowledged_by.0.into(),
        ]
    }

    fn from_row([at, client, number, kind, first, count, by]: [u64; 7]) -> AcknowledgedCommand {
        let kind = CommandKind::ALL[kind as usize];
        AcknowledgedCommand {
            at: Time(at),
            command: (ClientId(client as u32), number as u32, kind),
            writes: WriteRange {
                first: WriteId(first as u32),
                count: count as u16,
            },
            acknowledged_by: Addr(by as u16),
        }
    }
}

/// The number of commands that are kept unpacked.
const RECENT_COMMANDS: usize = 1 << 17;

#[derive(Default)]
pub(super) struct LostWriteCheck {
    /// The commands before `recent`, in about seven bytes each. None can be dropped, because a
    /// restart can lose a write of any age.
    older: PackedRows<7>,
    recent: Vec<AcknowledgedCommand>,
}

impl Check for LostWriteCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Ended]);

    fn memory(&self) -> u64 {
        self.older.memory() + memory::of_list::<AcknowledgedCommand>(self.recent.len())
    }

    fn reset(&mut self, _plan: &Plan) {
        self.older = PackedRows::default();
        self.recent.clear();
    }

    #[inline(always)]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, _findings: &mut Findings) {
        if let Event::Client(
            client,
            ClientEvent::Ended {
                command,
                kind,
                outcome: CommandOutcome::Served,
                writes,
                from,
                saw,
                ..
            },
        ) = *event
            && writes.count > 0
            // A modelled pop has a write ID even if it found nothing.
            && (kind != CommandKind::BlPop || state.plan.is_external(client))
            // A DEL of a key that was not there has written nothing.
            && (kind != CommandKind::Del || saw != ReadResult::Value(StoredValue::Number(0)))
        {
            let command = (client, command, kind);
            if self.recent.len() == RECENT_COMMANDS {
                self.pack();
            }
            self.recent.push(AcknowledgedCommand {
                at: now,
                command,
                writes,
                acknowledged_by: from,
            });
        }
    }

    fn end(&mut self, ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        let survivors = surviving_nodes(ending, state);
        let is_settled = |write| {
            state
                .inspections()
                .any(|(_, node)| node.settled_writes.contains(&write))
        };
        let is_gone = |write: WriteId| {
            !survivors.iter().any(|node| node.data.has(write)) && !is_settled(write)
        };
        let risks = RiskAssessment::new(ending, state);

        // The commands of clients.
        let older = self.older.iter_from(0).map(AcknowledgedCommand::from_row);
        for acknowledged in older.chain(self.recent.iter().copied()) {
            let WriteRange { first, count } = acknowledged.writes;
            let writes = (first.0..first.0 + u32::from(count)).map(WriteId);

            // The servers know the writes of real clients by other IDs.
            let stored = writes.filter_map(|write| match &state.plan.visit {
                Some(recording) => recording.stored(write),
                None => Some(write),
            });
            let mut lost = stored.clone().filter(|&write| {
                is_gone(write) && !was_flushed(&state.plan, write, acknowledged.at, ending)
            });

            if let Some(write) = lost.next() {
                let provenance = LostWriteAnalysis {
                    state,
                    ending,
                    acknowledged_by: state.node_at(acknowledged.acknowledged_by, acknowledged.at),
                    at: acknowledged.at,
                    write,
                };
                report_command(&acknowledged, 1 + lost.count(), &provenance, findings);
            } else if let Some(risks) = &risks {
                risks.add(stored, acknowledged.at, &mut findings.writes_at_risk);
            }
        }

        // The writes that only the inspection of a real server has shown.
        for (node, inspection) in state.inspections() {
            for write in &inspection.writes {
                if !is_gone(write.id) {
                    if let Some(risks) = &risks {
                        risks.add(once(write.id), write.at, &mut findings.writes_at_risk);
                    }
                    continue;
                }

                let provenance = LostWriteAnalysis {
                    state,
                    ending,
                    acknowledged_by: Some(node),
                    at: write.at,
                    write: write.id,
                };
                report_opaque_write(node, write, &provenance, findings);
            }
        }
    }
}

/// Returns the nodes whose data counts at the end: the running primaries, and all nodes of a shard
/// that has none.
fn surviving_nodes<'a>(ending: &'a RunEnd<'_>, state: &CheckState) -> Vec<&'a NodeAtEnd<'a>> {
    let shards = state.primaries.shards();
    let shard_of = |index: usize| shards.shard_of(NodeId(index as u16));
    let is_running_primary = |node: &NodeAtEnd<'_>| node.is_primary && node.is_alive;
    let nodes = ending.nodes.iter().enumerate();

    let shards_with_primary: Vec<usize> = nodes
        .clone()
        .filter(|(_, node)| is_running_primary(node))
        .map(|(index, _)| shard_of(index))
        .collect();
    nodes
        .filter(|(index, node)| {
            is_running_primary(node) || !shards_with_primary.contains(&shard_of(*index))
        })
        .map(|(_, node)| node)
        .collect()
}

impl LostWriteCheck {
    #[cold]
    fn pack(&mut self) {
        for acknowledged in self.recent.drain(..) {
            self.older.push(acknowledged.to_row());
        }
    }
}

/// Counts and reports a command of which `lost` writes are gone. `provenance` concerns the first.
fn report_command(
    acknowledged: &AcknowledgedCommand,
    lost: usize,
    provenance: &LostWriteAnalysis<'_>,
    findings: &mut Findings,
) {
    let (client, number, _) = acknowledged.command;
    let plan = &provenance.state.plan;
    let recording = plan.visit.as_ref();
    let emptied_by = if provenance.was_never_stored() {
        provenance.state.transactions.emptied_by(client, number)
    } else {
        None
    };
    let cause = match recording.and_then(|recording| recording.is_confirmed_by_wait(client, number))
    {
        Some(true) => Cause::ConfirmedByWait,
        Some(false) => Cause::UnconfirmedByWait,
        None if emptied_by.is_some() => Cause::RedirectInMulti,
        None => provenance.cause(),
    };

    findings.mark_affected(cause, client);
    findings.lost_writes.add(acknowledged.at, 1);
    let (group, _) = plan.group_of(client.0);
    *findings.lost_writes_by_group.entry(group).or_default() += 1;

    let owner = provenance.owner(cause, Some(client));
    findings.add_owned(cause, owner, || match emptied_by {
        Some(node) => emptied_transaction(plan, acknowledged, node),
        None => build_finding(plan, cause, acknowledged, lost, provenance),
    });
}

/// Builds the finding for a transaction that `node` has acknowledged without its commands.
fn emptied_transaction(
    plan: &Plan,
    acknowledged: &AcknowledgedCommand,
    node: NodeId,
) -> RawFinding {
    let at = acknowledged.at;
    let why = format!(
        "{} acknowledged the command, and the reply reached the client at {at}. {}",
        plan.quoted_node(node),
        transactions::describe(plan, node)
    );
    RawFinding::of_command(Cause::RedirectInMulti, at, acknowledged.command, why)
        .about_node(node)
        .with_details([FindingDetail::RedirectInMulti])
}

/// Counts and reports a write that `node` acknowledged, and that belongs to no client's command.
fn report_opaque_write(
    node: NodeId,
    write: &OpaqueWrite,
    provenance: &LostWriteAnalysis<'_>,
    findings: &mut Findings,
) {
    let cause = provenance.cause();
    findings.lost_writes.add(write.at, 1);

    let owner = provenance.owner(cause, None);
    findings.add_owned(cause, owner, || {
        let why = format!(
            "{} acknowledged {} at {}.{}",
            provenance.state.plan.quoted_node(node),
            write.description,
            write.at,
            provenance.describe()
        );
        let (since, until) = provenance.period();
        let found = RawFinding::of_nodes(cause, write.at, why);
        found.about_node(node).during(since, until)
    });
}

/// Returns whether a write survived until `RESET` deleted it, so that no later test has lost it.
/// All nodes were in sync then, so any node that has had it since proves that.
fn was_flushed(plan: &Plan, write: WriteId, at: Time, ending: &RunEnd<'_>) -> bool {
    let Some(log) = ObservedRun::of(plan).and_then(|run| run.control_log.as_ref()) else {
        return false;
    };
    let Some(&flushed_at) = log.flushes.iter().find(|flush| at <= **flush) else {
        return false;
    };

    let mut dropped = ending.nodes.iter().flat_map(|node| node.dropped);
    dropped.any(|writes| writes.at > flushed_at && writes.has(write))
}

/// Builds the finding for a command of which `lost` writes are gone.
fn build_finding(
    plan: &Plan,
    cause: Cause,
    acknowledged: &AcknowledgedCommand,
    lost: usize,
    provenance: &LostWriteAnalysis<'_>,
) -> RawFinding {
    let AcknowledgedCommand {
        at,
        command,
        writes,
        acknowledged_by,
    } = *acknowledged;

    let share = match writes.count {
        1 => String::new(),
        all => format!("{lost} of its {all} writes are gone. "),
    };
    let wait = if cause == Cause::ConfirmedByWait {
        " WAIT then confirmed it."
    } else if cause == Cause::UnconfirmedByWait {
        " The WAIT that followed did not confirm it."
    } else {
        ""
    };

    // A reply can be delayed until after the node has discarded the write.
    let why = format!(
        "{share}{} acknowledged the command, and the reply reached the client at {at}.{wait}{}",
        plan.names().quoted().listener(acknowledged_by),
        provenance.describe()
    );

    let (since, until) = provenance.period();
    RawFinding::of_command(cause, at, command, why)
        .about_node(provenance.acknowledged_by)
        .during(since, until)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::testing::{findings_at, plan, write};
    use crate::check::{CheckId, Checks};

    /// The first findings for `count` acknowledged writes, which no node has at the end.
    fn lost(count: usize) -> (u64, Vec<String>) {
        let mut checks = Checks::new(&plan("{}"), |check| check == CheckId::LostWrite);
        for number in 0..count as u32 {
            let at = Time(u64::from(number) * 1_000);
            for (at, event) in write(CommandKind::Incr, number, 7, at, Some(Time(at.0 + 90))) {
                checks.observe(at, &event);
            }
        }
        (checks.memory(), findings_at(checks, Time(1 << 40)))
    }

    #[test]
    fn the_time_of_an_acknowledgement_is_that_of_its_arrival() {
        let (_, found) = lost(1);
        let arrival = Time(90);
        let sentence = format!(
            "`old` acknowledged the command, and the reply reached the client at {arrival}."
        );
        assert_eq!(found, [sentence]);
    }

    #[test]
    fn packed_writes_are_judged_like_recent_ones() {
        let (_, recent) = lost(100);
        let (memory, packed) = lost(RECENT_COMMANDS + 1);
        assert!(!recent.is_empty());
        assert_eq!(packed, recent);
        assert!(memory < 8 * RECENT_COMMANDS as u64, "{memory}");
    }
}
