//! The prompt resends of requests that a client also repeats in ordinary work.
//!
//! A pipeline, or several callers, have many requests open, so their order does not show which
//! request repeats which. But a library acts on a redirect long before the application's next turn.
//! All attempts with the same bytes are therefore matched together, across connections: first those
//! that arrive at the named node, and then those that go anywhere else.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Duration;

use super::{MAX_CANDIDATES, MAX_RESEND_DELAY, Resend, ResendFinder};
use crate::observer::{AttemptId, AttemptOutcome, RequestAttempt};
use crate::traffic::rhythm::UsualIntervals;
use crate::traffic::unanswered::REPLY_TIME;

/// All attempts with the same bytes.
struct IdenticalAttempts<'a> {
    finder: &'a ResendFinder<'a>,
    /// In order.
    ids: Vec<AttemptId>,
    /// The longest pause before a prompt resend.
    window: Duration,
    /// A new command never comes sooner after a reply than this.
    shortest_gap: Duration,
    resends: BTreeMap<AttemptId, Resend>,
    /// The earlier attempts in `resends`.
    resent: BTreeSet<AttemptId>,
}

/// Returns the link of each attempt that is a prompt resend.
pub(super) fn find<'a>(finder: &'a ResendFinder<'a>) -> BTreeMap<AttemptId, Resend> {
    let attempts = &finder.facts.attempts;
    let mut by_fingerprint: BTreeMap<u64, Vec<AttemptId>> = attempts
        .iter()
        .filter(|attempt| awaits_resend(attempt) && finder.is_repetitive(attempt))
        .map(|attempt| (attempt.fingerprint, Vec::new()))
        .collect();
    for (id, attempt) in (0..).zip(attempts) {
        if let Some(ids) = by_fingerprint.get_mut(&attempt.fingerprint) {
            ids.push(id);
        }
    }

    let mut resends = BTreeMap::new();
    for (fingerprint, ids) in by_fingerprint {
        let mut identical = IdenticalAttempts::new(finder, fingerprint, ids);
        identical.link(IdenticalAttempts::certainty_at_target);
        identical.link(IdenticalAttempts::certainty_elsewhere);
        resends.append(&mut identical.resends);
    }
    resends
}

/// Returns true for a redirected attempt, and for a failed part of a broadcast. The other parts
/// follow that one, so the client's going on does not show that it has given up.
fn awaits_resend(attempt: &RequestAttempt) -> bool {
    let is_redirected = matches!(attempt.outcome, AttemptOutcome::Redirected(_));
    let is_failed_part = attempt.broadcast_slot.is_some() && attempt.has_failed();
    (is_redirected || is_failed_part) && attempt.is_complete && !attempt.is_wait()
}

impl<'a> IdenticalAttempts<'a> {
    fn new(finder: &'a ResendFinder<'a>, fingerprint: u64, ids: Vec<AttemptId>) -> Self {
        let ordinary = &finder.ordinary;
        let intervals = ordinary.intervals.get(&fingerprint);
        let pace = intervals.and_then(UsualIntervals::typical);
        let mut window = pace.map_or(REPLY_TIME, |pace| Duration(pace.0 / 2));
        // Concurrent callers leave hardly any pause, and a resend may have to connect first.
        if ordinary.overlapping.contains(&fingerprint) {
            window = window.max(REPLY_TIME);
        }

        let shortest_gap = ordinary.shortest_gaps.get(&fingerprint).copied();
        IdenticalAttempts {
            finder,
            ids,
            window: window.min(MAX_RESEND_DELAY),
            shortest_gap: shortest_gap.unwrap_or(REPLY_TIME),
            resends: BTreeMap::new(),
            resent: BTreeSet::new(),
        }
    }

    /// Links each free attempt to the one that failed last before it, of those that `certainty`
    /// accepts. Failures of the same instant are taken in order.
    fn link(&mut self, certainty: fn(&Self, &RequestAttempt, usize) -> Option<bool>) {
        let facts = self.finder.facts;
        let mut waiting: Vec<AttemptId> = Vec::new();

        for index in 0..self.ids.len() {
            let id = self.ids[index];
            let later = facts.attempt(id);
            waiting.retain(|id| later.begun.since(facts.attempt(*id).ended) <= self.window);

            let candidates = waiting.iter().rev().take(MAX_CANDIDATES);
            let resends = candidates.filter_map(|&earlier| {
                let is_certain = certainty(self, facts.attempt(earlier), index)?;
                self.confirm(
                    Resend {
                        earlier,
                        is_certain,
                        is_deferred: false,
                    },
                    id,
                )
            });
            if !self.resends.contains_key(&id)
                && let Some(resend) =
                    resends.max_by_key(|resend| facts.attempt(resend.earlier).ended)
            {
                waiting.retain(|id| *id != resend.earlier);
                self.resent.insert(resend.earlier);
                self.resends.insert(id, resend);
            }

            if awaits_resend(later) && !self.resent.contains(&id) {
                waiting.push(id);
            }
        }
    }

    /// Checks a link against the senders and the reported calls, which outweigh the timing.
    fn confirm(&self, mut resend: Resend, later_id: AttemptId) -> Option<Resend> {
        let finder = self.finder;
        let [earlier, later] = [resend.earlier, later_id].map(|id| finder.facts.attempt(id));
        let mut test_starts = finder
            .facts
            .test_starts
            .range(resend.earlier + 1..=later_id);
        if later.begun < earlier.ended || test_starts.next().is_some() {
            return None;
        }

        // Some libraries give each connection its own name.
        let [from, to] = [earlier, later].map(|attempt| attempt.connection);
        let is_same_sender = finder.senders[from as usize] == finder.senders[to as usize];
        let process = finder.facts.connection(from).process;
        let is_same_process = process.is_some() && process == finder.facts.connection(to).process;
        let is_same_client = is_same_sender || (is_same_process && later.is_asking());
        if !is_same_client {
            return None;
        }

        if let Some(is_in_one_call) = finder.is_in_one_call(earlier, later) {
            resend.is_certain = true;
            return is_in_one_call.then_some(resend);
        }
        Some(resend)
    }

    fn attempt_at(&self, index: usize) -> Option<&RequestAttempt> {
        Some(self.finder.facts.attempt(*self.ids.get(index)?))
    }

    /// Accepts the attempt at `index` if it went to the node that the redirect of `earlier` named.
    /// Only a resend follows `ASKING`.
    fn certainty_at_target(&self, earlier: &RequestAttempt, index: usize) -> Option<bool> {
        let later = self.attempt_at(index)?;
        self.is_at_target(earlier, later)
            .then(|| later.is_asking() || self.is_too_early_to_be_new(earlier, later))
    }

    /// Accepts the attempt at `index` if it came too early to be new. If it may be either, the
    /// reading in which the command succeeds is taken, because a guess must not fail a program.
    fn certainty_elsewhere(&self, earlier: &RequestAttempt, index: usize) -> Option<bool> {
        let later = self.attempt_at(index)?;
        if self.is_too_early_to_be_new(earlier, later) {
            return Some(true);
        }

        let is_followed = self.resent.contains(&self.ids[index])
            || self
                .attempt_at(index + 1)
                .is_some_and(|next| self.is_at_target(later, next));
        (later.is_served() || is_followed).then_some(false)
    }

    fn is_too_early_to_be_new(&self, earlier: &RequestAttempt, later: &RequestAttempt) -> bool {
        later.begun.since(earlier.ended).0 < self.shortest_gap.0 / 4 * 3
    }

    fn is_at_target(&self, earlier: &RequestAttempt, later: &RequestAttempt) -> bool {
        let facts = self.finder.facts;
        let AttemptOutcome::Redirected(index) = earlier.outcome else {
            return false;
        };
        let connection = facts.connection(later.connection);
        [connection.address, connection.server()].contains(&facts.redirects[index as usize].to)
    }
}
