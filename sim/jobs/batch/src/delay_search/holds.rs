//! Tests whether a request has come too early, by holding it back in the failing run.
//!
//! A long hold shows whether the test then passes, and what the server does in that time. Runs that
//! differ only in the hold are equal until the shorter one ends. A bisection over the server's
//! events therefore finds the one before which the reply is still wrong, and after which it is right.

use std::collections::BTreeSet;

use rebound_engine::{CompactSort, Duration, Time};
use rebound_sim::scenario::programs::held_request::HeldRequest;

use super::alignment::{AlignedRuns, RunRequest};
use super::controls::passes_despite;
use super::events::{EventPattern, MachineServerEvent, ServerEventCounts, ServerEventLog};
use super::replies::{ReplyDifference, ReplySignificance};
use super::trials::{DelayTrial, SearchEnd, TrialRunner};

/// The first hold. It exceeds Sentinel's hello period, and the time for which a cluster node that
/// has started refuses writes.
const LONG_HOLD: Duration = Duration::millis(2_500);

/// The second hold, if the server has yet to log a line of the passing runs. It exceeds the periods
/// of Sentinel's `INFO` and of the replication `PING`.
const LONGEST_HOLD: Duration = Duration::secs(12);

/// The unit of a hold.
const STEP: Duration = Duration::millis(1);

/// A journal has the start of the turn in which something happened, and a turn lasts up to half of this.
const TIME_ERROR: Duration = Duration::micros(200);

/// Two holds that differ by no more than this enclose only one moment.
const NARROW: Duration = Duration::millis(3);

/// The runs of one bisection.
const MAX_PROBES: usize = 7;

/// The differences that are tested from each end of the run.
const SUSPECTS: usize = 2;

/// The requests before a differing reply that may have come too early instead.
const EARLIER_REQUESTS: usize = 4;

/// How well an event explains a reply, the best first. A *usual* event has preceded the request in
/// all passing runs.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum EventRank {
    /// A usual line that the server had never logged before.
    NewLine,
    UsualLine,
    UsualMessage,
    OtherLine,
    OtherMessage,
}

/// A request that has come too early.
pub(super) struct FoundHold<'d> {
    pub difference: &'d ReplyDifference,
    /// The index of the held request, which is that of the difference or an earlier one.
    pub request: usize,
    /// The shortest hold with which the test has passed.
    pub passing: HeldRequest,
    /// The run with the shortest hold that has corrected the reply.
    pub corrected: DelayTrial,
    pub corrected_reply: String,
    /// The longest hold that has not corrected the reply.
    too_short: Duration,
    /// The events of `corrected` that the request had to wait for, if they are known.
    pub events: Vec<MachineServerEvent>,
    /// True if they have preceded the request in all passing runs.
    pub are_usual: bool,
    /// True if the server has logged and read nothing between the two holds.
    is_silent: bool,
}

/// A run with one hold.
struct HoldProbe {
    length: Duration,
    trial: DelayTrial,
    /// The events of the server, unless the run has ended in an error.
    log: Option<ServerEventLog>,
    /// The reply to the request of the difference.
    reply: String,
    is_corrected: bool,
}

struct HoldSearch<'s, 'a, 'd> {
    runner: &'s mut TrialRunner<'a>,
    runs: &'s AlignedRuns<'s>,
    difference: &'d ReplyDifference,
    request: RunRequest<'s>,
    usual: ServerEventCounts,
    /// The events before the request in the longest run whose reply is wrong.
    insufficient: ServerEventCounts,
    too_short: Duration,
    /// The hold above which the bisection continues. It is no shorter than `too_short`.
    floor: Duration,
}

/// Returns the differences to test, the latest first. If holding a later request back is enough,
/// an earlier reply has not mattered, although holding that one back shifts the later one too.
pub(super) fn suspects(differences: &[ReplyDifference]) -> Vec<&ReplyDifference> {
    let (recovered, lasting): (Vec<_>, Vec<_>) =
        differences.iter().partition(|own| own.is_recovered);
    let is_detail = |own: &&ReplyDifference| own.significance == ReplySignificance::Detail;
    let (details, mut clear): (Vec<_>, Vec<_>) = lasting.into_iter().partition(is_detail);
    if clear.is_empty() {
        clear = recovered;
        clear.retain(|own| !is_detail(own));
    }

    let mut chosen: Vec<&ReplyDifference> = clear.iter().take(SUSPECTS).copied().collect();
    chosen.extend(clear.iter().skip(SUSPECTS).rev().take(SUSPECTS));
    chosen.extend(details.iter().rev().take(SUSPECTS));
    chosen.compact_sort_by_key(|own| std::cmp::Reverse(own.request));
    chosen
}

/// Returns the request that has come too early, if holding one back makes the test pass. `harmless`
/// gets each request whose reply a control has shown not to matter.
pub(super) fn find_hold<'d>(
    runner: &mut TrialRunner<'_>,
    runs: &AlignedRuns<'_>,
    differences: &'d [ReplyDifference],
    harmless: &mut Vec<usize>,
) -> Result<Option<FoundHold<'d>>, SearchEnd> {
    for difference in suspects(differences) {
        let search = HoldSearch::new(runner, runs, difference, difference.request);
        let Some(found) = search.confirm()? else {
            continue;
        };
        if !found.is_lucky(runner, runs)? {
            return Ok(Some(found));
        }
        harmless.push(difference.request);
    }

    // A request such as `REPLICAOF NO ONE` does its harm with the usual reply.
    let clearest = super::replies::clearest(runs, differences);
    let Some(difference) = clearest.filter(|own| !harmless.contains(&own.request)) else {
        return Ok(None);
    };
    let steps = runs.last_of_each_step();
    let earlier = steps.range(..difference.request).rev();
    for &index in earlier.take(EARLIER_REQUESTS) {
        let search = HoldSearch::new(runner, runs, difference, index);
        if search.missing_patterns().next().is_none() {
            continue;
        }

        // Any earlier hold shifts the rest of the test, so only a usual event is evidence.
        let Some(found) = search.confirm()?.filter(|found| found.are_usual) else {
            continue;
        };
        if !found.is_lucky(runner, runs)? {
            return Ok(Some(found));
        }
        harmless.push(difference.request);
        break;
    }
    Ok(None)
}

fn round_up(nanos: u64) -> Duration {
    Duration(nanos.next_multiple_of(STEP.as_nanos()))
}

fn round_down(nanos: u64) -> Duration {
    Duration(nanos - nanos % STEP.as_nanos())
}

/// Returns the holds with which a request that is due at `start` just precedes an event at `at`, and
/// just follows it.
fn holds_around(start: Time, at: Time) -> [Duration; 2] {
    let wait = at.nanos().saturating_sub(start.nanos());
    [
        round_down(wait.saturating_sub(TIME_ERROR.as_nanos())),
        round_up(wait + TIME_ERROR.as_nanos()),
    ]
}

impl<'s, 'a, 'd> HoldSearch<'s, 'a, 'd> {
    fn new(
        runner: &'s mut TrialRunner<'a>,
        runs: &'s AlignedRuns<'s>,
        difference: &'d ReplyDifference,
        index: usize,
    ) -> Self {
        let request = runs.failing(index);
        HoldSearch {
            runner,
            runs,
            difference,
            request,
            usual: ServerEventCounts::before_all(&runs.counterparts(index)),
            insufficient: ServerEventLog::of(request).counts(),
            too_short: Duration::ZERO,
            floor: Duration::ZERO,
        }
    }

    /// Returns the usual events of which the server has had none in the longest hold that failed.
    fn missing_patterns(&self) -> impl Iterator<Item = &EventPattern> {
        self.usual.absent_from(&self.insufficient)
    }

    fn confirm(mut self) -> Result<Option<FoundHold<'d>>, SearchEnd> {
        let Some(mut enough) = self.first_passing_hold()? else {
            return Ok(None);
        };
        let mut passing = enough.length;

        for _ in 0..MAX_PROBES {
            let Some(length) = self.next_length(&enough) else {
                break;
            };
            let probe = match self.probe(length) {
                Err(SearchEnd::OutOfRuns) => break,
                result => result?,
            };

            if !probe.is_corrected {
                self.note_too_short(&probe);
            } else if self.has_waited_in_server(&probe) {
                self.floor = length;
            } else {
                if probe.trial.passes {
                    passing = length;
                }
                enough = probe;
            }
        }
        Ok(self.conclude(enough, passing))
    }

    /// Returns whether the events have followed the end of the hold, and have preceded the reply only
    /// because the server was stalled or the command blocks. That hold is no measure of the wait.
    fn has_waited_in_server(&self, probe: &HoldProbe) -> bool {
        let end = self.request.sent_at() + probe.length;
        let (_, events) = self.best_events(probe);
        events.first().is_some_and(|first| first.at > end)
    }

    fn note_too_short(&mut self, probe: &HoldProbe) {
        self.too_short = probe.length;
        self.floor = probe.length;
        if let Some(log) = &probe.log {
            self.insufficient = log.counts();
        }
    }

    /// Returns a hold that corrects the reply and lets the test pass.
    fn first_passing_hold(&mut self) -> Result<Option<HoldProbe>, SearchEnd> {
        let mut probe = self.probe(LONG_HOLD)?;

        if !probe.is_corrected && !probe.trial.passes && self.awaits_usual_line(&probe) {
            self.note_too_short(&probe);
            probe = self.probe(LONGEST_HOLD)?;
        }

        // A long hold can exceed a timeout of the test, or outlast the state that it expects.
        if !probe.trial.passes {
            let (rank, events) = self.best_events(&probe);
            let Some(last) = events.last() else {
                return Ok(None);
            };
            if rank > Some(EventRank::UsualMessage) {
                return Ok(None);
            }

            let [_, after] = holds_around(self.request.sent_at(), last.at);
            probe = self.probe(after)?;
        }

        let is_confirmed = probe.is_corrected && probe.trial.passes;
        Ok(is_confirmed.then_some(probe))
    }

    fn awaits_usual_line(&self, probe: &HoldProbe) -> bool {
        let Some(log) = &probe.log else {
            return false;
        };

        let counts = log.counts();
        let mut absent = self.usual.absent_from(&counts);
        absent.any(|pattern| matches!(pattern, EventPattern::Logged(_)))
    }

    fn probe(&mut self, length: Duration) -> Result<HoldProbe, SearchEnd> {
        let variant = self.runner.with_hold(self.hold(length))?;
        let trial = self.runner.run(&variant.0)?;
        let journal = &*trial.journal;

        let held = journal.held.map(|(index, _)| RunRequest { journal, index });
        let judged = if self.request.index == self.difference.request {
            held
        } else {
            self.runs.locate(self.difference.request, journal)
        };

        // The test may fail at a later request, and it may ignore a part of the reply.
        let is_corrected = judged.is_some_and(|request| {
            let remaining = self.difference.remaining_in(request.reply()).len();
            remaining == 0 || (trial.passes && remaining < self.difference.terms.len())
        });

        Ok(HoldProbe {
            length,
            log: held.map(ServerEventLog::of),
            reply: judged.map(RunRequest::reply).unwrap_or_default().to_owned(),
            is_corrected,
            trial,
        })
    }

    fn hold(&self, length: Duration) -> HeldRequest {
        HeldRequest {
            number: self.request.index as u64 + 1,
            length,
        }
    }

    fn rank(&self, event: &MachineServerEvent) -> EventRank {
        match (&event.pattern, self.usual.includes(event)) {
            (EventPattern::Logged(_), true) if event.occurrence == 1 => EventRank::NewLine,
            (EventPattern::Logged(_), true) => EventRank::UsualLine,
            (EventPattern::Read(..), true) => EventRank::UsualMessage,
            (EventPattern::Logged(_), false) => EventRank::OtherLine,
            (EventPattern::Read(..), false) => EventRank::OtherMessage,
        }
    }

    /// Returns the events that precede the request with this hold, and not with one that is too short.
    fn added_events<'p>(&self, probe: &'p HoldProbe) -> Vec<&'p MachineServerEvent> {
        let earlier = probe.log.iter().flat_map(ServerEventLog::earlier);
        let added = earlier.filter(|event| !self.insufficient.includes(event));
        added.collect()
    }

    /// Returns the added events of the best rank.
    fn best_events<'p>(
        &self,
        probe: &'p HoldProbe,
    ) -> (Option<EventRank>, Vec<&'p MachineServerEvent>) {
        let mut events = self.added_events(probe);
        let best = events.iter().map(|event| self.rank(event)).min();
        events.retain(|event| Some(self.rank(event)) == best);
        (best, events)
    }

    /// Returns the hold that halves the events which may have corrected the reply.
    fn next_length(&self, enough: &HoldProbe) -> Option<Duration> {
        let is_open = |length: &Duration| self.floor < *length && *length < enough.length;
        let median = |events: &[&MachineServerEvent]| {
            let start = self.request.sent_at();
            let holds = events
                .iter()
                .flat_map(|event| holds_around(start, event.at));
            let open: BTreeSet<Duration> = holds.filter(is_open).collect();
            open.iter().nth(open.len() / 2).copied()
        };

        let (_, best) = self.best_events(enough);
        if let Some(length) = median(&best) {
            return Some(length);
        }
        let gap = enough.length - self.floor;
        if gap <= NARROW && self.floor > Duration::ZERO {
            return None;
        }
        if let Some(length) = median(&self.added_events(enough)) {
            return Some(length);
        }

        // No event is left to aim at, as when a key expires. A rough length is enough for that.
        let next = if self.too_short == Duration::ZERO {
            STEP
        } else {
            let [short, long] = [self.too_short, enough.length].map(|hold| hold.as_nanos().isqrt());
            round_up(short * long)
        };
        let is_rough = gap.times(4) > enough.length;
        (best.is_empty() && is_rough && is_open(&next)).then_some(next)
    }

    fn conclude(&self, enough: HoldProbe, passing: Duration) -> Option<FoundHold<'d>> {
        let (rank, best) = self.best_events(&enough);
        let are_usual = rank.is_some_and(|rank| rank <= EventRank::UsualMessage);

        // A hold gives the rest of the run other delays, so the test may pass by luck. Without a usual
        // event, only a shorter hold that fails shows that the length matters.
        if !are_usual && self.too_short == Duration::ZERO {
            return None;
        }

        let is_narrow = enough.length - self.floor <= NARROW;
        let events = if are_usual || is_narrow {
            best.into_iter().cloned().collect()
        } else {
            Vec::new()
        };

        Some(FoundHold {
            difference: self.difference,
            request: self.request.index,
            passing: self.hold(passing),
            too_short: self.too_short,
            events,
            are_usual,
            is_silent: rank.is_none(),
            corrected: enough.trial,
            corrected_reply: enough.reply,
        })
    }
}

impl FoundHold<'_> {
    /// Returns whether the test also passes without the corrected reply. If no runs remain to show
    /// that, only a usual event speaks for the hold.
    fn is_lucky(
        &self,
        runner: &mut TrialRunner<'_>,
        runs: &AlignedRuns<'_>,
    ) -> Result<bool, SearchEnd> {
        match passes_despite(runner, runs, self.difference, self.passing.length) {
            Err(SearchEnd::OutOfRuns) if self.are_usual => Ok(false),
            result => result,
        }
    }

    /// Returns the last event before the end of the hold. A server that stalls in the middle of one
    /// task logs the rest later, and keeps the request waiting by itself.
    pub(super) fn last_awaited(&self, request: RunRequest<'_>) -> Option<&MachineServerEvent> {
        let end = request.sent_at() + self.passing.length;
        let last = self.events.iter().rfind(|event| event.at <= end);
        last.or(self.events.first())
    }

    /// Returns whether the request had to wait for a server's timer, and not for a late thread.
    pub(super) fn awaits_timer(&self, runs: &AlignedRuns<'_>, calm: &DelayTrial) -> bool {
        let request = runs.failing(self.request);
        let Some(event) = self.events.first() else {
            return self.is_silent && !self.has_late_helper(request);
        };

        // Without delays, whatever the test sets off happens at once. The rest waits for a timer.
        let journal = &calm.journal;
        let Some(counterpart) = runs.locate(self.request, journal) else {
            return false;
        };
        let log = ServerEventLog::of(counterpart);
        let is_same = |other: &&MachineServerEvent| other.pattern == event.pattern;
        let nearest = if calm.fails {
            log.later().iter().find(is_same)
        } else {
            log.earlier().iter().rfind(is_same)
        };

        match nearest {
            Some(same) => (journal.after_timers.iter()).any(|span| span.contains(&same.entry)),
            None => calm.fails && !matches!(event.pattern, EventPattern::Read(None, _)),
        }
    }

    /// Returns whether a background thread of the server was delayed while the reply was still wrong.
    fn has_late_helper(&self, request: RunRequest<'_>) -> bool {
        let still_wrong = request.sent_at() + self.too_short;
        self.corrected.journal.delays.iter().any(|delay| {
            let is_helper = delay.process == request.server() && delay.thread != delay.process;
            is_helper && (delay.at..delay.at + delay.length).contains(&still_wrong)
        })
    }
}
