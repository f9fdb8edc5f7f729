//! Applies the simulator's correctness checks to the trace of a run on real servers.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::check::{Checks, NodeAtEnd, RawFinding, RunEnd, UnfinishedCommand};
use rebound_sim::client::{ClientId, WaitReason};
use rebound_sim::results::CheckId;
use rebound_sim::trace::Record;
use rebound_sim::valkey::Dataset;
use rebound_view::RunState;

/// Returns `Ok` if `check` can be evaluated on real servers.
///
/// # Errors
/// Returns the reason if the check needs information that is not visible from outside.
pub const fn check_live_support(check: CheckId) -> Result<(), &'static str> {
    match check {
        CheckId::Bounce
        | CheckId::LostWrite
        | CheckId::TwoPrimaries
        | CheckId::NoPrimary
        | CheckId::StuckClient
        | CheckId::ErrorSurfaced
        | CheckId::ConnectionStorm => Ok(()),
        CheckId::DuplicateWrite => Err("needs a server's dataset before each write"),
        CheckId::LostMessage => Err("needs each message's path through the servers"),
        CheckId::UndoneMigration => Err("needs each node's view of slot ownership at every moment"),
        CheckId::TwoInOneEpoch | CheckId::UnvotedElection => {
            Err("needs to know who voted for whom, which servers only write to their logs")
        }
        CheckId::StaleRedirect => Err(
            "needs each server's role at the instant of a redirect, and polling is only \
             accurate to a few milliseconds",
        ),
        CheckId::ThunderingHerd => Err("needs the instant at which a server reads each request"),
        CheckId::EarlyUnblock => {
            Err("needs the instant at which a server releases a blocked command")
        }
        CheckId::StaleRead => Err("needs the order of writes inside a server"),
        CheckId::Linearizability => {
            Err("needs one clock for all clients and servers, to the microsecond")
        }
        CheckId::BudgetExceeded => Err("it concerns only the model's budget"),
        CheckId::OrphanedReplica => Err("needs a run that outlasts a full resync"),
        CheckId::ServerCrash => Err("the model has no crashes to compare with"),
        CheckId::FalseQuorum => Err("needs the instants at which each Sentinel marks a node down"),
        CheckId::DivergedReplica
        | CheckId::OverstatedWait
        | CheckId::InconsistentSlots
        | CheckId::SentinelDisagreement => Err("needs the state of several servers at one instant"),
        CheckId::MissingRedirect => Err("needs the node and the keys of each refused command"),
        CheckId::UnsafeElection => Err("needs the bytes that each server reads and writes"),
        CheckId::BrokenInvariant => Err("the model has no log to compare with"),
        CheckId::StillBlocked => Err("needs the action exercise, which runs only in virtual time"),
        CheckId::NotSimulated => Err("it concerns only the model's limits"),
        CheckId::BrokenDurability => Err("the model has no system calls to compare with"),
        CheckId::NotJudged => Err("it concerns only real clients"),
        CheckId::LongOutage => Err("needs the outages of the model's clients"),
        CheckId::ProgramFailed => Err("programs run only in virtual time"),
    }
}

/// The findings of the checks in a live run.
#[derive(Clone, Debug, Default)]
pub struct LiveFindings {
    /// The number of findings of each check that has any.
    pub totals: BTreeMap<CheckId, u64>,
    /// The first few findings, in time order.
    pub found: Vec<RawFinding>,
}

/// Runs every check that supports live runs over `records`, which are in time order and end at
/// `until`.
///
/// `run` must have observed all of the records. `nodes` holds each node's writes, whether it is a
/// primary and whether it is running. `waits` describes what a client's unfinished command waits
/// for.
pub fn run_checks(
    run: &RunState,
    records: &[Record],
    until: Time,
    nodes: &[(Dataset, bool, bool)],
    waits: impl Fn(ClientId) -> (Option<WaitReason>, String),
) -> LiveFindings {
    let plan = run.plan();
    let mut checks = Checks::new(plan, |check| check_live_support(check).is_ok());
    for record in records {
        checks.observe(record.at, &record.event);
    }

    // Each client's oldest open command stands for what the client is waiting for.
    let unfinished = run.clients().filter_map(|(client, state)| {
        let oldest = state.open().next()?;
        let (waits, reason) = waits(client);
        Some(UnfinishedCommand {
            command: (client, oldest.number, oldest.kind),
            issued_at: oldest.issued_at,
            waits,
            reason,
        })
    });
    checks.end(&RunEnd {
        at: until,
        healed_at: plan.limits.heal_at,
        nodes: (nodes.iter())
            .map(|(data, is_primary, is_alive)| NodeAtEnd {
                data,
                dropped: &[],
                is_primary: *is_primary,
                is_alive: *is_alive,
            })
            .collect(),
        unfinished: unfinished.collect(),
    });

    let totals = CheckId::ALL.into_iter().filter_map(|check| {
        let total = checks.total(check);
        (total > 0).then_some((check, total))
    });
    LiveFindings {
        totals: totals.collect(),
        found: checks.take_findings(),
    }
}
