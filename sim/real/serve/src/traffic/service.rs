//! Joins the two accounts of the service that clients got: the wire's, and their callers'.

use std::collections::BTreeSet;

use rebound_engine::Time;
use rebound_sim::check::RawFinding;
use rebound_sim::observed::{FailureKind, SurfacedError};
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::wire_evidence::ClientStall;
use rebound_sim::trace::ClientOutage;
use rebound_sim::valkey::NodeId;

use super::calls::CallJudge;
use super::commands::ClientCommands;
use super::messages::MissedMessages;
use super::{abandoned_shards, consumers, outages};
use crate::observer::{AttemptId, AttemptOutcome};

/// The conclusions about all real clients. Where a program reports its calls, those decide.
#[derive(Default)]
pub(super) struct ServiceFindings {
    pub outages: Vec<ClientOutage>,
    pub stalls: Vec<ClientStall>,
    pub failed_calls: Vec<SurfacedError>,
    pub unexecuted_writes: Vec<RawFinding>,
    pub unacknowledged: BTreeSet<AttemptId>,
    pub programs_with_calls: BTreeSet<usize>,
}

impl ServiceFindings {
    /// Takes the reported calls of a program wherever they cover an outage, and the wire elsewhere.
    pub(super) fn of(plan: &Plan, all: &ClientCommands) -> ServiceFindings {
        let mut found = ServiceFindings::default();
        // A stalled consumer comes first, because it explains the most.
        (found.outages, found.stalls) = consumers::find_stalled(plan, all).into_iter().unzip();
        let (mut wire_outages, mut wire_stalls) = outages::find(plan, all);

        for program in 0..all.facts.callers.len() {
            let Some(judge) = CallJudge::new(plan, all, program) else {
                continue;
            };

            let is_covered = |client, kind, [since, until]: [Time; 2], has_ended| {
                // A program that has stopped making calls is stuck all the same, so an outage
                // without an end is covered only by a call in its second half.
                let since = if has_ended {
                    since
                } else {
                    Time(since.0.midpoint(until.0))
                };
                all.program_of(client) == Some(program) && judge.covers(kind, since, until)
            };
            wire_outages.retain(|outage| {
                !is_covered(
                    outage.client,
                    outage.kind,
                    [outage.since, outage.until],
                    outage.has_ended,
                )
            });
            wire_stalls.retain(|stall| {
                let (client, _, kind) = stall.command;
                !is_covered(
                    client,
                    ReadOrWrite::of(kind),
                    [stall.since, stall.until],
                    stall.has_ended,
                )
            });

            for (outage, stall) in judge.outages() {
                found.outages.push(outage);
                if let Some(stall) = stall {
                    found.stalls.push(stall);
                }
            }
            found.failed_calls.extend(judge.errors());
            found.unexecuted_writes.extend(judge.unexecuted_writes());
            found.unacknowledged.extend(judge.unacknowledged);
            found.programs_with_calls.insert(program);
        }

        found.outages.extend(wire_outages);
        found.stalls.extend(wire_stalls);
        found.stalls.extend(abandoned_shards::find(plan, all));
        found
    }

    /// Adds the outages of subscribers.
    pub(super) fn add_subscribers(&mut self, all: &ClientCommands, missed: &MissedMessages) {
        self.outages.extend(&missed.interruptions);

        let readers: BTreeSet<_> = all
            .facts
            .attempts
            .iter()
            .filter(|attempt| {
                ReadOrWrite::of(attempt.kind) == ReadOrWrite::Read && !attempt.is_wait()
            })
            .map(|attempt| all.client_id(all.owner_of(attempt)))
            .collect();
        for silence in &missed.silences {
            // `SUBSCRIBE` counts as a read, so its failures would report the same outage again.
            if !readers.contains(&silence.client) {
                self.outages.retain(|outage| {
                    let is_own =
                        outage.client == silence.client && outage.kind == ReadOrWrite::Read;
                    let is_within =
                        silence.period.start <= outage.since && outage.until <= silence.period.end;
                    outage.of_consumer || !(is_own && is_within)
                });
            }

            let period = [silence.period.start, silence.period.end];
            let mut outage = ClientOutage::new(
                silence.client,
                ReadOrWrite::Read,
                silence.shard,
                period,
                silence.has_ended,
            );
            outage.of_consumer = true;
            self.outages.push(outage);
        }
    }
}

/// Returns the times at which nodes were of no use to any client.
pub(super) fn refusals(plan: &Plan, all: &ClientCommands) -> Vec<(NodeId, Time)> {
    let facts = &all.facts;
    let refusals = facts.attempts.iter().filter_map(|attempt| {
        let connection = all.connection_of(attempt);
        let node = if let AttemptOutcome::Redirected(index) = attempt.outcome {
            // A node that redirects to itself hides the slot's owner.
            if facts.redirects[index as usize].to != connection.server() {
                return None;
            }
            outages::shard_of(plan, attempt)?
        } else {
            let node = connection.node?;
            if facts.failure_of(attempt) != Some(FailureKind::Refused) {
                return None;
            }
            node
        };
        Some((node, attempt.ended))
    });
    refusals.collect()
}
