//! Recognition of resends, which joins a real client's attempts into commands.
//!
//! The protocol does not mark a resend. If a request occurs only once apart from failures, the same
//! bytes after a failure are one. If the client also repeats it in ordinary work, as with `INCR
//! visits` in a loop, order and timing decide, and the result may be marked as uncertain. The module
//! `prompt` decides first about those that were redirected.

mod prompt;

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{Duration, Time};
use rebound_sim::client::CommandOutcome;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::valkey::{CommandKind, ErrorKind};

use super::rhythm::UsualIntervals;
use super::senders::ConnectionSender;
use super::unanswered::REPLY_TIME;
use crate::observer::{AttemptId, AttemptOutcome, RequestAttempt, TrafficObserver};

/// The longest expected wait before a resend. valkey-swift waits 1.28 s.
pub(super) const MAX_RESEND_DELAY: Duration = Duration::secs(2);

/// The longest expected wait before a thread that has gone on resends a request.
const MAX_DEFERRED_RESEND: Duration = Duration::secs(10);

/// The limit on earlier attempts that are examined for one attempt, latest first.
const MAX_CANDIDATES: usize = 1_000;

/// A client that repeats this many different requests of one kind may repeat any of that kind.
const MANY_REPEATED_REQUESTS: usize = 5;

/// The link from a resent attempt to the one that it repeats.
#[derive(Copy, Clone, Debug)]
pub(super) struct Resend {
    pub earlier: AttemptId,
    /// False if it may as well have been a new command.
    pub is_certain: bool,
    /// True if its sender had long gone on to other work. It is then a command of its own, which
    /// nobody has waited for, but which may still repeat the effect of the earlier one.
    pub is_deferred: bool,
}

/// A sender, or else a connection, with one of its threads.
type SendingThread<'a> = (Result<ConnectionSender<'a>, u32>, u32);

/// The attempts that one attempt could repeat.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum CandidateSet {
    Identical(u64),
    /// Unfinished transactions that began with this command, or with none.
    TransactionStart(u32),
    /// A consumer may resume with another timeout, stream position or order of keys.
    Waits(CommandKind),
}

/// The way in which the clients repeat requests when nothing has failed.
#[derive(Default)]
struct OrdinaryRepetition<'a> {
    fingerprints: BTreeSet<u64>,
    counts_by_kind: BTreeMap<CommandKind, usize>,
    /// For each request that a thread sends twice in a row, the shortest pause in between.
    shortest_pauses: BTreeMap<u64, Duration>,
    /// For each request, the times from one sending to the next by any thread.
    intervals: BTreeMap<u64, UsualIntervals>,
    /// For each request, the shortest time from a reply to a later sending.
    shortest_gaps: BTreeMap<u64, Duration>,
    /// The requests that were sent while an identical one was open.
    overlapping: BTreeSet<u64>,
    /// The threads that have had several attempts open at once.
    concurrent_threads: BTreeSet<SendingThread<'a>>,
}

struct ResendFinder<'a> {
    facts: &'a TrafficObserver,
    senders: &'a [Option<ConnectionSender<'a>>],
    /// The first failure of each pipeline that had one, by its connection and its time.
    failed_pipelines: BTreeMap<(u32, Time), Time>,
    ordinary: OrdinaryRepetition<'a>,
    /// The time at which each thread last began a new command.
    last_issues: BTreeMap<SendingThread<'a>, Time>,
    /// The time at which each request was last sent as a new command, by its fingerprint.
    last_sendings: BTreeMap<u64, Time>,
}

/// Returns the link of each attempt that is a resend.
pub(super) fn find<'a>(
    facts: &'a TrafficObserver,
    senders: &'a [Option<ConnectionSender<'a>>],
) -> BTreeMap<AttemptId, Resend> {
    let failed = facts
        .attempts
        .iter()
        .rev()
        .filter(|attempt| attempt.has_failed());
    let mut finder = ResendFinder {
        facts,
        senders,
        failed_pipelines: failed
            .map(|attempt| ((attempt.connection, attempt.begun), attempt.ended))
            .collect(),
        ordinary: OrdinaryRepetition::default(),
        last_issues: BTreeMap::new(),
        last_sendings: BTreeMap::new(),
    };
    finder.ordinary = finder.find_ordinary_repetition();

    let mut candidates: BTreeMap<CandidateSet, Vec<AttemptId>> = BTreeMap::new();
    let mut resends = prompt::find(&finder);
    let promptly_resent: BTreeSet<_> = resends.values().map(|resend| resend.earlier).collect();
    for (id, attempt) in (0..).zip(&facts.attempts) {
        // `RESET` at the control address begins a new test, which resends nothing of the last one.
        if facts.test_starts.contains(&id) {
            candidates.clear();
        }

        // An `EXEC` may also repeat a transaction that failed before it was complete.
        let home_set = candidate_set(attempt);
        let transaction_starts = [attempt.family, 0].map(CandidateSet::TransactionStart);
        let other_sets = if attempt.kind == CommandKind::Exec {
            &transaction_starts[..]
        } else {
            &[]
        };
        let mut sets = std::iter::once(home_set).chain(other_sets.iter().copied());
        if !resends.contains_key(&id)
            && let Some(resend) =
                sets.find_map(|set| finder.take_earlier(candidates.get_mut(&set)?, attempt))
        {
            resends.insert(id, resend);
        }
        if !resends.contains_key(&id) {
            finder.note_new_command(attempt);
        }

        // Keep the attempt as a candidate for later resends.
        if finder.doubt_period(attempt).is_some()
            && !promptly_resent.contains(&id)
            && (was_refused(attempt) || !finder.is_repetitive(attempt))
        {
            candidates.entry(home_set).or_default().push(id);
        }
    }
    resends
}

fn candidate_set(attempt: &RequestAttempt) -> CandidateSet {
    if attempt.is_wait() {
        CandidateSet::Waits(attempt.kind)
    } else if attempt.is_complete {
        CandidateSet::Identical(attempt.fingerprint)
    } else {
        CandidateSet::TransactionStart(attempt.family)
    }
}

/// Returns true if the client knows that an attempt has not succeeded. An aborted transaction is
/// left out, because the application itself decides what follows it.
fn was_refused(attempt: &RequestAttempt) -> bool {
    attempt.has_failed()
        || (attempt.outcome == AttemptOutcome::Declined && attempt.kind != CommandKind::Exec)
}

/// Returns for each attempt how many earlier ones a server kept waiting, although they do not block.
fn count_stalls(attempts: &[RequestAttempt]) -> Vec<usize> {
    let mut stalls = 0;
    let mut counts = Vec::with_capacity(attempts.len());
    for attempt in attempts {
        counts.push(stalls);
        if !attempt.is_wait() && attempt.ended.since(attempt.begun) > MAX_RESEND_DELAY {
            stalls += 1;
        }
    }
    counts
}

impl<'a> ResendFinder<'a> {
    fn thread_of(&self, attempt: &RequestAttempt) -> SendingThread<'a> {
        (
            self.senders[attempt.connection as usize].ok_or(attempt.connection),
            attempt.thread,
        )
    }

    fn note_new_command(&mut self, attempt: &RequestAttempt) {
        // The other parts of a broadcast follow a failed one, even if the client will resend that.
        if attempt.broadcast_slot.is_none() {
            self.last_issues
                .insert(self.thread_of(attempt), attempt.begun);
        }
        self.last_sendings
            .insert(attempt.fingerprint, attempt.begun);
    }

    /// Returns the period in which the client had a reason to send an attempt again.
    fn doubt_period(&self, attempt: &RequestAttempt) -> Option<[Time; 2]> {
        // A client's timeout need not close the connection, and then the wire does not show it.
        let earliest_timeout = attempt.begun + REPLY_TIME;
        let may_time_out = earliest_timeout < attempt.ended && !attempt.is_wait();
        let timeout = may_time_out.then_some(earliest_timeout);
        if was_refused(attempt) {
            return Some([timeout.unwrap_or(attempt.ended), Time::NEVER]);
        }
        if attempt.is_wait() {
            return None;
        }

        // Libraries repeat a whole pipeline if a part of it fails.
        let pipeline_failure = self
            .failed_pipelines
            .get(&(attempt.connection, attempt.begun))
            .copied();
        let unread = if attempt.is_read {
            None
        } else {
            timeout.or(self.facts.connection(attempt.connection).lost_at())
        };
        match unread.or(pipeline_failure) {
            Some(since) => Some([since, Time::NEVER]),
            None => timeout.map(|since| [since, Time(attempt.ended.0 - 1)]),
        }
    }

    fn is_in_doubt(&self, attempt: &RequestAttempt, at: Time) -> bool {
        self.doubt_period(attempt)
            .is_some_and(|[since, until]| (since..=until).contains(&at))
    }

    /// Learns which requests the clients repeat without a failure, and at what pace.
    fn find_ordinary_repetition(&self) -> OrdinaryRepetition<'a> {
        let facts = self.facts;
        let mut found = OrdinaryRepetition::default();

        // Compare each attempt with the previous one that has the same bytes.
        let mut order: Vec<AttemptId> = (0..facts.attempts.len() as u32).collect();
        order.sort_unstable_by_key(|id| (facts.attempt(*id).fingerprint, *id));
        let stalls_before = count_stalls(&facts.attempts);
        let mut follows_doubt = false;
        for pair in order.windows(2) {
            let [earlier, later] = [pair[0], pair[1]].map(|id| facts.attempt(id));
            let is_same = earlier.fingerprint == later.fingerprint;
            let is_ordinary = is_same && !self.is_in_doubt(earlier, later.begun);
            // A timer can fire just after a resend.
            if is_ordinary && !follows_doubt {
                // A client that waited for a stalled server in between did not keep its pace.
                if stalls_before[pair[0] as usize] == stalls_before[pair[1] as usize] {
                    let usual = found.intervals.entry(later.fingerprint).or_default();
                    usual.0.push(later.begun.since(earlier.begun));
                }

                if later.begun < earlier.ended {
                    found.overlapping.insert(later.fingerprint);
                } else {
                    let gap = later.begun.since(earlier.ended);
                    let shortest = found.shortest_gaps.entry(later.fingerprint).or_insert(gap);
                    *shortest = gap.min(*shortest);
                }
            }
            follows_doubt = is_same && !is_ordinary;
            if is_ordinary && found.fingerprints.insert(later.fingerprint) {
                *found.counts_by_kind.entry(later.kind).or_default() += 1;
            }
        }

        // Compare each attempt with the previous one of its thread.
        let mut previous = BTreeMap::new();
        for attempt in &facts.attempts {
            let thread = self.thread_of(attempt);
            let Some(before) = previous.insert(thread, attempt) else {
                continue;
            };
            if before.ended > attempt.begun {
                found.concurrent_threads.insert(thread);
            }
            if before.fingerprint == attempt.fingerprint && !was_refused(before) {
                let pause = attempt.begun.since(before.ended);
                let shortest = found
                    .shortest_pauses
                    .entry(attempt.fingerprint)
                    .or_insert(pause);
                *shortest = pause.min(*shortest);
            }
        }
        found
    }

    fn is_repetitive(&self, attempt: &RequestAttempt) -> bool {
        // A shard that refuses its part every time shows no ordinary repetition, but the others do.
        let enough = if attempt.broadcast_slot.is_some() {
            1
        } else {
            MANY_REPEATED_REQUESTS
        };
        self.ordinary.fingerprints.contains(&attempt.fingerprint)
            || self.ordinary.counts_by_kind.get(&attempt.kind) >= Some(&enough)
    }

    /// Removes the candidate that `later` repeats, preferably one of the same thread.
    fn take_earlier(
        &self,
        candidates: &mut Vec<AttemptId>,
        later: &RequestAttempt,
    ) -> Option<Resend> {
        let latest = candidates.iter().enumerate().rev().take(MAX_CANDIDATES);
        let mut best = None;
        for (index, &id) in latest {
            let earlier = self.facts.attempt(id);
            let Some(is_certain) = self.certainty(earlier, later) else {
                continue;
            };
            let is_deferred = self.is_deferred(id, later);
            let found = Some((
                index,
                Resend {
                    earlier: id,
                    is_certain: is_certain && !is_deferred,
                    is_deferred,
                },
            ));
            if self.thread_of(earlier) == self.thread_of(later) {
                best = found;
                break;
            }
            best = best.or(found);
        }
        let (index, resend) = best?;
        candidates.remove(index);
        Some(resend)
    }

    /// Returns whether a thread sent a failed request again only long after it had resumed its other
    /// work at the same node. A slow timer looks the same as a late retry.
    fn is_deferred(&self, earlier_id: AttemptId, later: &RequestAttempt) -> bool {
        let earlier = self.facts.attempt(earlier_id);
        let thread = self.thread_of(earlier);

        // A concurrent client goes on with other work while one of its callers backs off.
        if later.begun.since(earlier.ended) <= MAX_DEFERRED_RESEND
            || earlier.is_wait()
            || self.ordinary.concurrent_threads.contains(&thread)
            || self.is_in_one_call(earlier, later) == Some(true)
        {
            return false;
        }

        let node_of = |attempt: &RequestAttempt| self.facts.connection(attempt.connection).node;
        self.facts.attempts[earlier_id as usize + 1..]
            .iter()
            .take_while(|other| other.begun + MAX_RESEND_DELAY < later.begun)
            .filter(|other| self.thread_of(other) == thread && node_of(other) == node_of(later))
            .filter(|other| ReadOrWrite::of(other.kind) == ReadOrWrite::of(later.kind))
            .any(RequestAttempt::is_served)
    }

    /// Returns whether two identical attempts belong to one call, if the program's calls show that.
    fn is_in_one_call(&self, earlier: &RequestAttempt, later: &RequestAttempt) -> Option<bool> {
        let calls = &self
            .facts
            .callers
            .get(self.facts.connection(earlier.connection).program?)?
            .calls;
        let key = self.facts.texts.key(earlier.request).unwrap_or_default();
        let started = calls[..calls.partition_point(|call| call.started <= later.begun)]
            .iter()
            .rev()
            .take(MAX_CANDIDATES);
        // A framework may add a prefix to each key.
        let related = started.filter(|call| {
            call.ended > earlier.begun
                && call
                    .key
                    .as_ref()
                    .is_none_or(|call_key| key.ends_with(call_key))
        });
        let (old, new): (Vec<_>, Vec<_>) = related.partition(|call| call.started <= earlier.begun);
        let [continues, has_new] =
            [&old, &new].map(|calls| calls.iter().any(|call| call.ended > later.begun));
        (!old.is_empty() && continues != has_new).then_some(continues)
    }

    /// Returns `None` if `later` is no resend of `earlier`, and otherwise whether that is certain.
    fn certainty(&self, earlier: &RequestAttempt, later: &RequestAttempt) -> Option<bool> {
        let [from, to] = [earlier, later].map(|attempt| self.facts.connection(attempt.connection));
        // Connections without a sender may all belong to one client.
        let is_same_sender =
            self.senders[earlier.connection as usize] == self.senders[later.connection as usize];
        let is_same_process = from.process.is_some() && from.process == to.process;
        if !(is_same_sender || is_same_process) || !self.is_in_doubt(earlier, later.begun) {
            return None;
        }
        // A new wait for one of the same keys resumes the consumer, even with other arguments.
        if earlier.is_wait() {
            let keys = self.facts.consumed_keys(later);
            let mut awaited = self.facts.consumed_keys(earlier).iter();
            return awaited.any(|key| keys.contains(key)).then_some(true);
        }
        let thread = self.thread_of(earlier);
        // A thread that has begun a new command since then may have given up on `earlier`.
        let went_on = self
            .last_issues
            .get(&thread)
            .is_some_and(|at| *at >= earlier.ended && *at > earlier.begun);
        let pause = later.begun.since(earlier.ended);
        let is_prompt = pause <= MAX_RESEND_DELAY;
        if !self.is_repetitive(later) {
            // A clean-up that failed can recur much later, as when a Celery worker shuts down. The
            // first one never ran, so taking the second for a new command hides no duplicate.
            let readonly = AttemptOutcome::Failed(CommandOutcome::Error(ErrorKind::ReadOnly));
            if earlier.outcome == readonly && went_on && pause > MAX_DEFERRED_RESEND {
                return None;
            }

            // An application reads the same key again sooner or later.
            let is_write = ReadOrWrite::of(later.kind) == ReadOrWrite::Write;
            return (is_prompt || is_write || !went_on).then_some(true);
        }
        // From here on, the request may also be ordinary work, so a resend needs more evidence.
        if !is_same_sender || later.begun < earlier.ended {
            return None;
        }
        if let Some(is_resend) = self.is_in_one_call(earlier, later) {
            return is_resend.then_some(true);
        }
        let usual = self.ordinary.intervals.get(&later.fingerprint);
        let interval = later.begun.since(earlier.begun);
        // A request that keeps the period of a slow loop is that loop's next turn.
        if !is_prompt
            && usual.is_some_and(|usual| usual.is_period(pause) || usual.is_period(interval))
        {
            return None;
        }
        let is_concurrent = self.ordinary.concurrent_threads.contains(&thread);
        let is_next = !went_on && !is_concurrent && earlier.thread == later.thread;
        let usual_pause = self.ordinary.shortest_pauses.get(&later.fingerprint);
        let is_resend = if let AttemptOutcome::Redirected(index) = earlier.outcome {
            // A goroutine changes its thread, so only the request shows that its loop has gone on.
            let is_superseded = self.last_sendings.get(&later.fingerprint) > Some(&earlier.ended);
            let is_sequential = !is_concurrent && earlier.thread == later.thread;
            if is_superseded && (!is_prompt || is_sequential) {
                return None;
            }

            let target = self.facts.redirects[index as usize].to;
            let follows = [to.address, to.server()].contains(&target) && (is_prompt || !went_on);
            // A loop that ignores redirects sends its next command after its usual pause.
            let is_usual = usual_pause
                .is_some_and(|usual| *usual > Duration::millis(1) && pause.0 >= usual.0 / 10 * 9);
            (follows && from.node != to.node) || ((follows || is_next) && !is_usual)
        } else if earlier.broadcast_slot.is_some() {
            // It was not prompt, so after other work it is a part of the next broadcast.
            !went_on
        } else {
            // A concurrent client may issue other commands without having given up on a failed one.
            !went_on || (is_prompt && is_concurrent)
        };
        let is_early = || usual.is_some_and(|usual| usual.is_early(interval));

        // An error can skip the rest of a loop's turn, so the next turn begins with the same request.
        let keeps_pace = || usual.is_some_and(|usual| usual.is_pace(pause));
        is_resend.then(|| (is_next && usual_pause.is_none() && !keeps_pace()) || is_early())
    }
}
