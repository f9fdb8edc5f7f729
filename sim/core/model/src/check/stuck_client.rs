//! The `stuck-client` check: a command is unfinished long after the last fault healed.

use super::event_kind::{EventKind, EventKinds};
use super::{Cause, Check, CheckState, Findings, RawFinding, RunEnd, UnfinishedCommand};
use crate::check::observed::{ObservedRun, waited_until};
use crate::trace::Event;
use rebound_client::{ClientEvent, ClientId, WaitReason};
use rebound_diagnosis::diagnosis::owners::{FailureKind, UnservedRequest};
use rebound_engine::{Duration, Time};
use rebound_scenario::results::Owner;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::CommandKind;

#[derive(Default)]
pub(super) struct StuckClientCheck {
    within: Duration,
    healed_at: Time,
}

impl StuckClientCheck {
    /// Reports a finished command that took too long after the faults had healed.
    #[cold]
    fn judge(
        &self,
        now: Time,
        command: (ClientId, u32, CommandKind),
        took: Duration,
        (key, state): (u32, &CheckState),
        findings: &mut Findings,
    ) {
        let issued_at = Time(now.0 - took.0);
        // A real client's wait ends earlier if a later request of its own has overtaken this one.
        let until = waited_until(&state.plan, command.0, command.1, now);
        let waited = until.since(issued_at.max(self.healed_at));
        if waited <= self.within {
            return;
        }

        findings.mark_affected(Cause::EndedLate, command.0);
        let wait = UnservedRequest {
            demand: state.demand_of(command, Some(key)),
            period: issued_at..until,
            kind: FailureKind::Unanswered,
            node: None,
        };
        let of_bounce = state.owner_if_bouncing(command.1, &wait);
        let owner = of_bounce.unwrap_or_else(|| state.service.owner_of_wait(&wait, true));

        findings.add_owned(Cause::EndedLate, owner, || {
            let late = if issued_at < self.healed_at {
                let healed_at = self.healed_at;
                format!(", and {waited} of that after the fault phase ended, at {healed_at}")
            } else {
                String::new()
            };
            let wait = if until < now {
                format!("kept its client waiting for {}", until.since(issued_at))
            } else {
                format!("took {took}")
            };
            let why = format!("The command {wait}{late}; {} is allowed.", self.within);
            let found = RawFinding::of_command(Cause::EndedLate, now, command, why);
            state.with_deciding_fact(found.during(issued_at, until))
        });
    }
}

impl Check for StuckClientCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Ended]);

    fn new(plan: &Plan) -> StuckClientCheck {
        let config = &plan.checks.stuck_client;
        StuckClientCheck {
            within: config.within,
            healed_at: plan.limits.heal_at,
        }
    }

    #[inline(always)]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        if let Event::Client(client, ClientEvent::Ended { command, kind, took, key, .. }) = *event
            && took > self.within
            // A blocking pop waits for its list, not for a failover.
            && !kind.is_blocking_pop()
        {
            self.judge(now, (client, command, kind), took, (key, state), findings);
        }
    }

    fn end(&mut self, ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        judge_stalls(ending, state, findings);
        for unfinished in &ending.unfinished {
            let waited = ending.at.since(unfinished.issued_at.max(ending.healed_at));
            let after = if unfinished.issued_at < ending.healed_at {
                "the fault phase ended"
            } else {
                "that"
            };
            let cause = classify_cause(unfinished.waits);
            findings.mark_affected(cause, unfinished.command.0);
            findings.add_owned(cause, owner_of_unfinished(unfinished, ending.at, state), || {
                let why = format!(
                    "The command was issued at {} and is unfinished at the end, {waited} after {after}: it {}.",
                    unfinished.issued_at,
                    unfinished.reason
                );
                let found = RawFinding::of_command(cause, ending.at, unfinished.command, why);
                state.with_deciding_fact(found.during(unfinished.issued_at, ending.at))
            });
        }
    }
}

fn classify_cause(waits: Option<WaitReason>) -> Cause {
    match waits {
        None => Cause::EndedLate,
        Some(WaitReason::Reply(_)) => Cause::NoReply,
        Some(WaitReason::Element(_)) => Cause::NoElement,
        Some(WaitReason::Connection(_) | WaitReason::Redial { .. }) => Cause::NoConnection,
        Some(WaitReason::Turn(_) | WaitReason::Redirect { .. } | WaitReason::Retry { .. }) => {
            Cause::NotSent
        }
        Some(WaitReason::Primary | WaitReason::Topology) => Cause::NoServerKnown,
    }
}

fn owner_of_unfinished(command: &UnfinishedCommand, end: Time, state: &CheckState) -> Owner {
    let node = match command.waits {
        Some(WaitReason::Reply(to) | WaitReason::Element(to) | WaitReason::Retry { to, .. }) => {
            state.node_at(to, end)
        }
        _ => None,
    };
    let wait = UnservedRequest {
        demand: state.demand_of(command.command, None),
        period: command.issued_at..end,
        kind: FailureKind::Unanswered,
        node,
    };
    let of_bounce = state.owner_if_bouncing(command.command.1, &wait);
    of_bounce.unwrap_or_else(|| state.service.owner_of_wait(&wait, command.waits.is_none()))
}

/// Reports the external clients that were stuck without an open command, once each.
fn judge_stalls(ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
    let stalls = state.plan.visit.iter().flat_map(|clients| clients.stalls());
    let mut reported = Vec::new();
    for stall in stalls.filter(|stall| stall.is_stuck(&state.plan)) {
        let client = stall.command.0;
        // A client with an unfinished command is reported for that command.
        if reported.contains(&client)
            || ending
                .unfinished
                .iter()
                .any(|open| open.command.0 == client)
        {
            continue;
        }

        reported.push(client);
        findings.mark_affected(stall.cause.into(), stall.command.0);

        let (_, number, _) = stall.command;
        let failure =
            ObservedRun::of(&state.plan).and_then(|run| run.commands.failure(client, number));
        let mut demand = state.demand_of(stall.command, None);
        if stall.is_unsent {
            demand = demand.of_unsent_command();
        }
        let wait = UnservedRequest {
            demand,
            period: stall.since..stall.until,
            kind: failure.unwrap_or(FailureKind::Unanswered),
            node: None,
        };

        findings.add_owned(
            stall.cause.into(),
            state.service.owner_of_wait(&wait, stall.has_ended),
            || {
                let why = stall.description.clone();
                let found =
                    RawFinding::of_command(stall.cause.into(), stall.since, stall.command, why)
                        .without_command_if(stall.is_stand_in)
                        .during(stall.since, stall.until);
                state.with_deciding_fact(found)
            },
        );
    }
}
