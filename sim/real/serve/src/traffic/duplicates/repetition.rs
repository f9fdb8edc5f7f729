//! A command that was executed more than once, and the effect of that.

use std::collections::BTreeSet;

use rebound_engine::CompactSort;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{ServerEvent, WriteId};

use super::data;
use super::replies::{self, ChangedReply};
use crate::classify::RepeatEffect;
use crate::observer::{AttemptExecution, AttemptId, AttemptOutcome, RequestAttempt};
use crate::traffic::commands::{ClientCommands, ObservedCommand};
use crate::traffic::unanswered::REPLY_TIME;

/// The effect of the later executions of a command on the data and on subscribers.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum RepetitionEffect {
    NoWrite,
    SameData,
    /// They wrote the same again, after another command's write to the key.
    Overwrote,
    /// A script skipped its work, but counted or logged the repetition.
    Recognized,
    /// A script wrote again, and the writes were not seen.
    Unseen,
    ChangedData,
    DeliveredAgain,
}

/// The executions of one command.
pub(super) struct RepeatedCommand<'a> {
    pub all: &'a ClientCommands,
    pub command: &'a ObservedCommand,
    /// At least two attempts, in the order of their execution.
    pub executed: Vec<AttemptId>,
    /// Those of them whose writes are in the final data.
    written: Vec<AttemptId>,
    is_delivered_again: bool,
}

impl<'a> RepeatedCommand<'a> {
    /// Returns `None` unless a command was executed again after it had taken effect.
    pub(super) fn of(
        all: &'a ClientCommands,
        command: &'a ObservedCommand,
        mut written: Vec<AttemptId>,
        is_delivered_again: bool,
    ) -> Option<Self> {
        let facts = &all.facts;
        let last = facts.attempt(command.last);

        // TCP can deliver the original after its resend.
        written.compact_sort_by_key(|id| facts.attempt(*id).executed);

        let mut executed = written.clone();
        if is_delivered_again {
            executed = all.attempts_of(command);
            executed.retain(|id| facts.attempt(*id).was_executed());
        } else if last.writes.is_empty()
            && last.outcome == AttemptOutcome::Served
            && facts.attempt(*written.first()?).executed <= last.executed
        {
            // An execution that writes nothing still answers the caller.
            executed.push(command.last);
        }
        executed.compact_sort_by_key(|id| facts.attempt(*id).executed);

        (executed.len() > 1).then_some(RepeatedCommand {
            all,
            command,
            executed,
            written,
            is_delivered_again,
        })
    }

    pub(super) fn first(&self) -> &'a RequestAttempt {
        self.all.facts.attempt(self.executed[0])
    }

    pub(super) fn last(&self) -> &'a RequestAttempt {
        self.all
            .facts
            .attempt(self.executed[self.executed.len() - 1])
    }

    fn execution(&self, id: AttemptId) -> Option<&'a AttemptExecution> {
        self.all.facts.executions.get(&id)
    }

    /// Returns false if the executions may as well have been separate commands.
    pub(super) fn is_certain(&self) -> bool {
        // Two writes are a duplicate, whatever follows them.
        let linked = if self.written.len() > 1 {
            &self.written
        } else {
            &self.executed
        };
        let earliest = linked.iter().min();
        let latest = linked.iter().max();

        self.all
            .attempts_of(self.command)
            .iter()
            .filter(|id| earliest < Some(id) && Some(*id) <= latest)
            .all(|id| self.all.resends[id].is_certain)
    }

    /// Returns whether the client had long gone on to other work before one of the executions.
    pub(super) fn is_deferred(&self) -> bool {
        let resends = self.all.attempts_of(self.command).into_iter().skip(1);
        resends
            .map(|id| self.all.resends[&id])
            .any(|resend| resend.is_deferred)
    }

    pub(super) fn effect(&self) -> RepetitionEffect {
        if self.is_delivered_again {
            return RepetitionEffect::DeliveredAgain;
        }

        // The change count cannot tell which request of a pipeline has written, but the stream can.
        let comparisons: Vec<Option<bool>> = self.written[1..]
            .iter()
            .filter(|id| !self.is_seen_without_writes(**id))
            .map(|id| self.leaves_same_data(*id))
            .collect();

        if comparisons.is_empty() {
            RepetitionEffect::NoWrite
        } else if comparisons.iter().all(|is_same| *is_same == Some(true)) {
            if self.overwrites_another_command() {
                RepetitionEffect::Overwrote
            } else {
                RepetitionEffect::SameData
            }
        } else if self.is_recognized() {
            RepetitionEffect::Recognized
        } else if comparisons.contains(&Some(false)) {
            RepetitionEffect::ChangedData
        } else {
            RepetitionEffect::Unseen
        }
    }

    fn is_seen_without_writes(&self, id: AttemptId) -> bool {
        self.execution(id)
            .and_then(|execution| execution.observed_writes.as_ref())
            .is_some_and(Vec::is_empty)
    }

    fn leaves_same_data(&self, repeat: AttemptId) -> Option<bool> {
        let elapsed = self
            .all
            .facts
            .attempt(repeat)
            .executed
            .since(self.first().executed);
        data::is_unchanged(
            self.execution(self.written[0])?,
            self.execution(repeat)?,
            elapsed,
        )
    }

    /// Returns the difference between the first reply and the one that the caller got.
    pub(super) fn changed_reply(&self) -> Option<ChangedReply<'a>> {
        let answered = self.command.last;
        if !self.executed.contains(&answered) || !self.all.facts.attempt(answered).is_read {
            return None;
        }

        let mut change =
            replies::compare(self.execution(self.executed[0])?, self.execution(answered)?)?;
        if self.is_read_back() || self.is_awaited() || self.is_ignored() {
            change.is_misleading = false;
        }
        Some(change)
    }

    /// Returns whether the write was declined, and the caller at once read its key. The caller may
    /// then have found its own token there.
    fn is_read_back(&self) -> bool {
        let facts = &self.all.facts;
        let answered = facts.attempt(self.command.last);
        if !answered.writes.is_empty() {
            return false;
        }

        facts.attempts[self.command.last as usize + 1..]
            .iter()
            .take_while(|next| next.begun <= answered.ended + REPLY_TIME)
            .filter(|next| next.begun >= answered.ended && next.thread == answered.thread)
            .filter(|next| self.all.owner_of(next) == self.all.owner_of(answered))
            .find(|next| facts.texts.key(next.request) == facts.texts.key(answered.request))
            .is_some_and(|next| !next.kind.may_change_data())
    }

    /// Returns whether the write was declined, and the caller did nothing but repeat it until it was
    /// granted, as a blocking lock does. The wrong reply then cost only time, like a failed release.
    fn is_awaited(&self) -> bool {
        let attempts = &self.all.facts.attempts;
        let answered = self.all.facts.attempt(self.command.last);
        let is_same = |other: &RequestAttempt| other.fingerprint == answered.fingerprint;
        let is_grant = |other: &&RequestAttempt| is_same(other) && !other.writes.is_empty();

        // Any further grant shows a periodic claim, whose caller has skipped one turn.
        if !answered.writes.is_empty() || attempts.iter().filter(is_grant).count() != 2 {
            return false;
        }

        attempts[self.command.last as usize + 1..]
            .iter()
            .filter(|next| next.thread == answered.thread)
            .filter(|next| self.all.owner_of(next) == self.all.owner_of(answered))
            .take_while(|next| is_same(next))
            .any(|next| is_grant(&next))
    }

    /// Returns whether the write was declined, and its caller went on with the same other work as
    /// after a granted one. A caller that fills a cache does so, and one that claims a job does not.
    fn is_ignored(&self) -> bool {
        let facts = &self.all.facts;
        let answered = facts.attempt(self.command.last);
        if !answered.writes.is_empty() {
            return false;
        }

        let own = facts.describe(answered).pattern();
        let Some(next) = self.next_pattern(self.command.last) else {
            return false;
        };
        let is_granted = |attempt: &RequestAttempt| {
            attempt.kind == answered.kind
                && attempt.is_served()
                && !attempt.writes.is_empty()
                && facts.describe(attempt).pattern() == own
        };
        let attempts = (0..).zip(&facts.attempts);
        let mut granted = attempts.filter(|(_, attempt)| is_granted(attempt));
        next != own && granted.any(|(id, _)| self.next_pattern(id).as_ref() == Some(&next))
    }

    /// Returns the pattern of the request with which a thread went on after an attempt.
    fn next_pattern(&self, id: AttemptId) -> Option<String> {
        let facts = &self.all.facts;
        let attempt = facts.attempt(id);
        let next = facts.attempts[id as usize + 1..].iter().find(|next| {
            next.begun >= attempt.ended
                && next.thread == attempt.thread
                && self.all.owner_of(next) == self.all.owner_of(attempt)
        })?;
        Some(facts.describe(next).pattern())
    }

    /// Returns whether a script has recognized each repetition. It may still count or log that, as
    /// BullMQ does for a known job ID, and no comparison can tell a log from the work itself.
    ///
    /// The reply must identify the work: the same for both, and for no other request. That alone
    /// could be an echo of an argument, so the repeat must also do under half of the usual work.
    fn is_recognized(&self) -> bool {
        let facts = &self.all.facts;
        let first = self.written[0];
        let reply_of =
            |id: AttemptId| Some(self.execution(id)?.parts.first()?.reply.as_ref()?.digest);
        let Some(script) = facts.attempt(first).script() else {
            return false;
        };

        let ordinary = facts.executions.keys().copied().filter(|id| {
            facts.attempt(*id).script() == Some(script)
                && reply_of(*id).is_some()
                && !self.all.resends.contains_key(id)
        });
        let does_little = |id: AttemptId, measure: fn(&AttemptExecution) -> Option<u64>| {
            let work_of = |id: AttemptId| measure(self.execution(id)?);
            let usual = ordinary.clone().filter_map(work_of).min();
            work_of(id).is_some_and(|work| Some(2 * work) < usual)
        };
        let mut others = ordinary.clone().filter(|id| *id != first).peekable();
        let is_reply_unique =
            others.peek().is_some() && others.all(|id| reply_of(id) != reply_of(first));

        is_reply_unique
            && self.written[1..].iter().all(|id| {
                // The change count includes the rest of a pipeline, and the stream needs a replica.
                let has_skipped_work = does_little(*id, |execution| execution.changes)
                    || does_little(*id, AttemptExecution::observed_write_count);
                reply_of(*id) == reply_of(first) && has_skipped_work
            })
    }

    /// Returns the other commands that wrote between the first and the last write of this one.
    fn writers_between(&self) -> impl Iterator<Item = (AttemptId, &'a RequestAttempt)> {
        let facts = &self.all.facts;
        let first = facts.attempt(self.written[0]);
        let last = facts.attempt(self.written[self.written.len() - 1]);

        (0..).zip(&facts.attempts).filter(move |(_, other)| {
            (first.writes.end..last.writes.start).contains(&other.writes.start)
                && other.fingerprint != last.fingerprint
        })
    }

    fn overwrites_another_command(&self) -> bool {
        let rewritten_keys: BTreeSet<u64> = self.written[1..]
            .iter()
            .filter_map(|id| self.execution(*id))
            .flat_map(AttemptExecution::changed_keys)
            .collect();

        self.writers_between()
            .filter_map(|(id, _)| self.execution(id))
            .flat_map(AttemptExecution::changed_keys)
            .any(|key| rewritten_keys.contains(&key))
    }

    /// Returns the trace record of the second write, if there was one. A third adds none.
    pub(super) fn record(&self, plan: &Plan) -> Option<(AttemptId, Record)> {
        let id = *self.written.get(1)?;
        let attempt = self.all.facts.attempt(id);
        let key_of = |attempt: &RequestAttempt| self.all.facts.texts.key(attempt.request);

        // This flag is hashed, so it says only whether the request could have changed the data.
        let changed = if attempt.repeat_effect == RepeatEffect::Overwrites {
            self.writers_between()
                .any(|(_, other)| key_of(other) == key_of(attempt))
        } else {
            !self.is_recognized()
        };

        let event = ServerEvent::Repeated {
            peer: plan.client_host(self.all.identify(self.command).0),
            write: WriteId(attempt.writes.start),
            changed,
        };
        let event = Event::Node(self.all.connection_of(attempt).node?, event);
        Some((
            id,
            Record {
                at: attempt.executed,
                event,
            },
        ))
    }
}
