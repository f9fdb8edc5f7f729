//! Judges each resend by what it changed: the data, the caller's reply, or a subscriber's messages.
//!
//! Only writes that the final data contain count. If a failover has undone the first execution, the
//! resend was needed.

mod data;
mod deliveries;
mod repetition;
mod replies;
mod words;

use rebound_sim::check::RawFinding;
use rebound_sim::observed::Attribution;
use rebound_sim::results::{Cause, Owner, UnjudgedRepeat, UnjudgedRepeatKind};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::Record;
use rebound_sim::valkey::CommandKind;

use self::repetition::{RepeatedCommand, RepetitionEffect};
use super::commands::ClientCommands;
use super::surviving_writes::SurvivingWrites;
use crate::observer::{AttemptId, AttemptOutcome, RequestAttempt};

/// The conclusions about all resends of a run.
#[derive(Default)]
pub(super) struct JudgedResends {
    pub findings: Vec<(RawFinding, Attribution)>,
    /// One for each command that has certainly written twice.
    pub records: Vec<(AttemptId, Record)>,
    /// The number of certain duplicates without a second write, and so without a record.
    pub unrecorded: u64,
    /// Each with the index of its program.
    pub unjudged: Vec<(usize, UnjudgedRepeat)>,
}

/// Returns the cause and the owner of a repetition's finding, if it has one.
fn classify(effect: RepetitionEffect, is_misled: bool, is_certain: bool) -> Option<(Cause, Owner)> {
    use RepetitionEffect::{
        ChangedData, DeliveredAgain, NoWrite, Overwrote, Recognized, SameData, Unseen,
    };

    let (cause, owner) = match effect {
        ChangedData | DeliveredAgain => (Cause::EffectAgain, Owner::Client),
        NoWrite | SameData | Overwrote | Recognized | Unseen if is_misled => {
            (Cause::MisleadingReply, Owner::Client)
        }
        Unseen => (Cause::UnseenEffect, Owner::Unknown),
        // A correct client may resend a value: one slow request would have overwritten it too.
        Overwrote => (Cause::EffectAgain, Owner::Scenario),
        SameData | Recognized => (Cause::NoEffect, Owner::Scenario),
        NoWrite => return None,
    };

    if is_certain {
        Some((cause, owner))
    } else if owner == Owner::Scenario || matches!(effect, NoWrite | SameData) {
        // It does not matter to the data whether this repetition was a resend or a new command.
        None
    } else {
        Some((Cause::IdenticalRequests, Owner::Unknown))
    }
}

impl JudgedResends {
    pub(super) fn of(plan: &Plan, all: &ClientCommands, writes: &SurvivingWrites<'_>) -> Self {
        let delivered_again = deliveries::find_repeated(all);
        let mut judged = JudgedResends::default();

        let deferred: Vec<_> = all.deferred_repeats().collect();
        for command in all.resent_commands().chain(&deferred) {
            // A second pop takes the next element, as asked. The first is judged as a lost pop.
            if all.facts.attempt(command.last).repeat_effect.consumes() {
                continue;
            }
            let is_delivered_again = delivered_again.contains(&command.first);
            if let Some(repeated) =
                RepeatedCommand::of(all, command, writes.of_command(command), is_delivered_again)
            {
                judged.add_repetition(plan, &repeated);
            }
        }

        judged.add_unconfirmed_transactions(all, writes);
        judged
    }

    fn add_repetition(&mut self, plan: &Plan, repeated: &RepeatedCommand<'_>) {
        let all = repeated.all;
        let last = repeated.last();
        let effect = repeated.effect();
        let reply = repeated.changed_reply();
        let is_certain = repeated.is_certain();
        let verdict = classify(
            effect,
            reply.is_some_and(|reply| reply.is_misleading),
            is_certain,
        );

        if let Some((cause, owner)) = verdict {
            let why = words::finding(plan, repeated, effect, reply);
            let mut found =
                RawFinding::of_command(cause, last.executed, all.identify(repeated.command), why);
            found.node = all.connection_of(last).node;
            self.findings.push((found, Attribution::To(owner)));
        }

        if is_certain {
            match repeated.record(plan) {
                Some(record) => self.records.push(record),
                None => self.unrecorded += u64::from(verdict.is_some()),
            }
        }

        // A repetition that passes may still have an effect that only the application can judge.
        if verdict.is_none_or(|(_, owner)| owner == Owner::Scenario) {
            if let Some(reply) = reply {
                self.add_unjudged(
                    all,
                    last,
                    UnjudgedRepeatKind::ChangedReply,
                    words::changed_reply(all, reply),
                );
            } else if effect == RepetitionEffect::Recognized {
                self.add_unjudged(
                    all,
                    last,
                    UnjudgedRepeatKind::RemainingWrites,
                    words::remaining_writes(all, last),
                );
            }
        }
    }

    /// An application may compute a failed transaction again, which then looks like a new one.
    fn add_unconfirmed_transactions(&mut self, all: &ClientCommands, writes: &SurvivingWrites<'_>) {
        for command in &all.commands {
            let last = all.facts.attempt(command.last);
            if last.kind != CommandKind::Exec {
                continue;
            }

            let is_confirmed =
                last.outcome == AttemptOutcome::Served && all.is_acknowledged(command.last);
            let has_gone_on = all.present_until(last) > last.ended;
            if !is_confirmed
                && has_gone_on
                && let Some(id) = writes.of_command(command).first()
            {
                let committed = all.facts.attempt(*id);
                let why = words::unconfirmed_transaction(all, committed);
                self.add_unjudged(
                    all,
                    committed,
                    UnjudgedRepeatKind::UnconfirmedTransaction,
                    why,
                );
            }
        }
    }

    fn add_unjudged(
        &mut self,
        all: &ClientCommands,
        attempt: &RequestAttempt,
        kind: UnjudgedRepeatKind,
        why: String,
    ) {
        let program = all.connection_of(attempt).program.unwrap_or(0);
        let at_ns = attempt.ended.min(all.facts.now).nanos();
        self.unjudged
            .push((program, UnjudgedRepeat { kind, at_ns, why }));
    }
}

#[cfg(test)]
mod tests {
    use super::RepetitionEffect::*;
    use super::*;

    #[test]
    fn the_client_owns_a_certain_resend_that_changed_something() {
        for (effect, is_misled, if_certain, if_uncertain) in [
            (
                ChangedData,
                false,
                Some(Owner::Client),
                Some(Owner::Unknown),
            ),
            (
                DeliveredAgain,
                false,
                Some(Owner::Client),
                Some(Owner::Unknown),
            ),
            (NoWrite, true, Some(Owner::Client), None),
            (Unseen, false, Some(Owner::Unknown), Some(Owner::Unknown)),
            (Overwrote, false, Some(Owner::Scenario), None),
            (SameData, false, Some(Owner::Scenario), None),
            (NoWrite, false, None, None),
        ] {
            let owner =
                |is_certain| classify(effect, is_misled, is_certain).map(|(_, owner)| owner);
            assert_eq!(owner(true), if_certain, "{effect:?}");
            assert_eq!(owner(false), if_uncertain, "{effect:?}");
        }
    }
}
