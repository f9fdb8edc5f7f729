//! Recognises the elements that only wake a worker, as BullMQ's marker does.
//!
//! Such a *token* carries no work, so a pop that loses it loses no job. The traffic must show all of
//! this, because jobs can be identical too:
//!
//! - The pops of the key keep returning the same element.
//! - After most of them, the worker at once fetches its job: with a script, or from another key.
//! - It fetches again after the loss.
//! - Tokens do not count the jobs: they are members of a set, or the worker also fetches without one.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::valkey::CommandKind;

use super::commands::ClientCommands;
use super::consumers::FETCH_DELAY;
use crate::observer::{AttemptId, AttemptOutcome, KeyWriteKind, RequestAttempt};
use crate::resp::Arg;

/// A queue may have one token for jobs that are due, and another for delayed ones.
const MAX_TOKENS: usize = 2;

/// A request by which a worker takes a job.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum JobFetch<'a> {
    Script(u32),
    Pop(&'a [Arg]),
}

/// The pops of one program from the same keys as one whose reply was lost.
struct QueuePops<'a> {
    all: &'a ClientCommands,
    lost: &'a RequestAttempt,
    /// The pops that gave the worker an element, each with a hash of that.
    received: Vec<(&'a RequestAttempt, u64)>,
}

/// Returns whether the element that a pop has lost was a token.
pub(super) fn is_token(all: &ClientCommands, id: AttemptId) -> bool {
    let facts = &all.facts;
    let lost = facts.attempt(id);
    if !lost.is_wait() {
        return false;
    }
    let Some(element) = element_of(all, id) else {
        return false;
    };

    let received = (0..)
        .zip(&facts.attempts)
        .filter(|(_, pop)| pop.kind == lost.kind && pop.is_read && !pop.writes.is_empty())
        .filter(|(_, pop)| facts.consumed_keys(pop) == facts.consumed_keys(lost))
        .filter(|(_, pop)| is_same_program(all, pop, lost))
        .filter_map(|(id, pop)| Some((pop, element_of(all, id)?)));
    let pops = QueuePops {
        all,
        lost,
        received: received.collect(),
    };
    if !pops.keep_returning(element) {
        return false;
    }

    let Some(fetch) = pops.usual_fetch() else {
        return false;
    };
    let fetches: Vec<&RequestAttempt> = facts
        .attempts
        .iter()
        .filter(|attempt| attempt.outcome == AttemptOutcome::Served)
        .filter(|attempt| pops.as_fetch(attempt) == Some(fetch))
        .collect();
    let fetches_again = fetches.iter().any(|fetch| fetch.begun > lost.executed);
    if is_from_sorted_set(lost) {
        return fetches_again;
    }

    // Any script may be the work itself, unless the producer adds the tokens in a script too.
    let is_apart_from_job = matches!(fetch, JobFetch::Pop(_)) || !is_pushed_directly(all, id);
    fetches_again && is_apart_from_job && fetches.len() > pops.received.len()
}

fn is_same_program(all: &ClientCommands, one: &RequestAttempt, other: &RequestAttempt) -> bool {
    all.connection_of(one).program == all.connection_of(other).program
}

fn is_from_sorted_set(pop: &RequestAttempt) -> bool {
    matches!(
        pop.kind,
        CommandKind::BzPopMin | CommandKind::BzPopMax | CommandKind::BzMPop
    )
}

/// Returns a hash of the element with which a node has answered a pop.
fn element_of(all: &ClientCommands, id: AttemptId) -> Option<u64> {
    let reply = all
        .facts
        .executions
        .get(&id)?
        .parts
        .first()?
        .reply
        .as_ref()?;
    if is_from_sorted_set(all.facts.attempt(id)) {
        Some(reply.unscored_digest)
    } else {
        Some(reply.digest)
    }
}

/// Returns whether any request outside a script adds to the list of a pop.
fn is_pushed_directly(all: &ClientCommands, pop: AttemptId) -> bool {
    let executions = &all.facts.executions;
    let list = executions[&pop].parts[0].key;

    executions
        .iter()
        .filter(|(id, _)| !all.facts.attempt(**id).is_wait())
        .flat_map(|(_, execution)| &execution.requested_writes)
        .any(|write| Some(write.key) == list && write.kind == KeyWriteKind::Modifies)
}

impl<'a> QueuePops<'a> {
    /// Returns whether `element` is one of very few that recur. If there are several, it must return
    /// after its loss, or it may have been a recurring job.
    fn keep_returning(&self, element: u64) -> bool {
        let distinct: BTreeSet<u64> = self.received.iter().map(|(_, hash)| *hash).collect();
        let same: Vec<_> = self
            .received
            .iter()
            .filter(|(_, hash)| *hash == element)
            .collect();
        let returns = same.iter().any(|(pop, _)| pop.begun > self.lost.begun);

        same.len() > 1 && (distinct.len() == 1 || (distinct.len() <= MAX_TOKENS && returns))
    }

    fn as_fetch(&self, attempt: &RequestAttempt) -> Option<JobFetch<'a>> {
        if !is_same_program(self.all, attempt, self.lost) {
            return None;
        }
        if let Some(script) = attempt.script() {
            return Some(JobFetch::Script(script));
        }

        let facts = &self.all.facts;
        let keys = facts.consumed_keys(attempt);
        let takes_job = attempt.repeat_effect.consumes()
            && !attempt.is_wait()
            && keys != facts.consumed_keys(self.lost);
        takes_job.then_some(JobFetch::Pop(keys))
    }

    /// Returns the fetch that is the next request of the process after most pops.
    fn usual_fetch(&self) -> Option<JobFetch<'a>> {
        let attempts = &self.all.facts.attempts;
        let process_of = |attempt: &RequestAttempt| self.all.connection_of(attempt).process;

        let mut counts: BTreeMap<JobFetch<'a>, usize> = BTreeMap::new();
        for (pop, _) in &self.received {
            let next = attempts[attempts.partition_point(|other| other.begun < pop.ended)..]
                .iter()
                .take_while(|next| next.begun.since(pop.ended) <= FETCH_DELAY)
                .find(|next| process_of(next) == process_of(pop));
            if let Some(fetch) = next.and_then(|next| self.as_fetch(next)) {
                *counts.entry(fetch).or_default() += 1;
            }
        }

        let (fetch, count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
        (2 * count > self.received.len()).then_some(fetch)
    }
}
