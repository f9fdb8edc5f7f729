//! The one measure of an outage, for one client's reads or writes at one shard.
//!
//! An outage begins with a request that fails or waits, and ends when one of its kind is served. A
//! client that has nothing to send has none. A long pause after its last failure therefore counts
//! only while no primary could have served it, and only if the client asks again.

use std::ops::Range;

use rebound_engine::{Duration, Time};

use crate::trace::ClientOutage;
use rebound_client::ClientId;
use rebound_diagnosis::events::TrailingSilence;
use rebound_diagnosis::state::service::{Demand, Route};
use rebound_scenario::results::{Margin, ReadOrWrite};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{CommandKind, HashSlot, NodeId};

/// The longest pause that counts as part of an outage once the client's other kind of command is
/// served. Such a client is working, and only has nothing of this kind to send.
const LONGEST_IDLENESS: Duration = Duration::millis(250);

/// The part of the data that a command needs.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum OutageScope {
    /// The command has no key.
    Keyless,
    /// The shard that this node owned at the start of the run. Standalone servers are one shard.
    Shard(NodeId),
    /// Slots that had no owner at the start.
    Uncovered,
}

impl OutageScope {
    pub(super) fn of(plan: &Plan, kind: CommandKind, key: u32) -> OutageScope {
        if matches!(
            kind,
            CommandKind::Ping | CommandKind::Publish | CommandKind::Subscribe
        ) || kind.is_sharded_pubsub()
        {
            return OutageScope::Keyless;
        }
        let Some(cluster) = &plan.cluster else {
            return OutageScope::Shard(NodeId(0));
        };
        let owner = cluster.initial_owner(HashSlot::of_key(key, cluster.keys_per_tag));
        owner.map_or(OutageScope::Uncovered, OutageScope::Shard)
    }

    /// Returns the service that a client's commands with this scope need.
    pub(super) fn demand(self, client: ClientId, kind: ReadOrWrite) -> Demand {
        let route = match self {
            OutageScope::Keyless => Route::AnyNode,
            OutageScope::Shard(node) => Route::Shard(node),
            OutageScope::Uncovered => Route::UnknownShard,
        };
        Demand {
            client,
            route,
            writes: kind == ReadOrWrite::Write,
        }
    }
}

/// The facts about the end of a run that decide whether a client was still asking.
#[derive(Copy, Clone, Debug)]
pub(super) struct LoadEnding {
    pub(super) now: Time,
    pub(super) healed_at: Time,
    pub(super) load_until: Time,
    /// True if the client may have run out of commands.
    pub(super) has_limited_commands: bool,
}

/// The outages of one kind of a client's commands.
#[derive(Debug, Default)]
pub(super) struct ClientOutageTracker {
    ongoing_outages: Vec<OngoingOutage>,
    /// The longest outages, indexed by whether they ended.
    longest: [OutagePeriod; 2],
    /// The outages that were served only after a long silence, each with the time of that. They are
    /// measured at the end of the run.
    served_after_silence: Vec<(OngoingOutage, Time)>,
    /// The outages of a real client that are long enough to be judged one by one.
    notable: Vec<OutagePeriod>,
    /// The outages of a real client's consumer or of one kind of its requests, which must not hide
    /// those of its other commands, and those that have stopped all shards.
    pub(super) of_parts: Vec<ClientOutage>,
    /// See [`ClientOutage::only_reads`].
    pub(super) only_reads: bool,
}

/// Consecutive failed commands for one target.
#[derive(Copy, Clone, Debug)]
struct OngoingOutage {
    scope: OutageScope,
    /// The time at which the first was issued.
    since: Time,
    /// The times at which the last two failed.
    failures: [Time; 2],
    /// The end of the last failure, or of the waits and failures at other shards that followed it.
    busy_until: Time,
    /// Like `busy_until`, but also with the waits and failures of the other kind of command.
    waiting_until: Time,
    /// The first time since the last failure at which the shard served the other kind of command.
    other_served_at: Option<Time>,
}

impl OngoingOutage {
    /// Returns the end of an outage whose client was not served again, unless the client has never
    /// recovered. `first_service` searches a period for a time at which a primary could serve it.
    fn end_without_retry(
        &self,
        ending: LoadEnding,
        first_service: impl Fn(Range<Time>) -> Option<Time>,
    ) -> Option<Time> {
        let [previous, last] = self.failures;
        if last >= ending.load_until {
            return None;
        }

        let silence = self.waiting_until.min(ending.load_until)..ending.load_until;
        let is_silent = silence.end.since(silence.start) > ClientOutage::LONGEST_SILENCE;
        if !is_silent {
            // A client may learn of a failover only by failing, so one late failure proves nothing.
            let is_repeated = previous >= ending.healed_at
                || ending.load_until.since(previous) <= Margin::OUTAGE_NOISE;
            let has_service = first_service(last..ending.load_until).is_some();
            let keeps_failing = is_repeated || !has_service;
            return if keeps_failing { None } else { Some(last) };
        }

        // Nothing shows that such a client had anything left to send.
        if ending.has_limited_commands {
            return Some(silence.start);
        }

        // A refusal shows only in replies, so it seems to end with the last one: just after this
        // client's own, or just before the end of the load.
        let service = first_service(silence.clone())
            .filter(|at| silence.end.since(*at) > ClientOutage::LONGEST_SILENCE)?;
        let have_servers_recovered = service > silence.start + Duration(1);
        let keeps_failing = previous >= ending.healed_at && !have_servers_recovered;
        if keeps_failing { None } else { Some(service) }
    }
}

/// One outage. The default is an empty one.
#[derive(Copy, Clone, Debug, Default)]
struct OutagePeriod {
    shard: Option<NodeId>,
    since: Time,
    length: Duration,
    has_ended: bool,
    silence: Option<TrailingSilence>,
}

impl OutagePeriod {
    fn new(scope: OutageScope, [since, until]: [Time; 2], has_ended: bool) -> OutagePeriod {
        OutagePeriod {
            shard: match scope {
                OutageScope::Shard(node) => Some(node),
                OutageScope::Keyless | OutageScope::Uncovered => None,
            },
            since,
            length: until.since(since),
            has_ended,
            silence: None,
        }
    }

    fn of(self, client: ClientId, kind: ReadOrWrite) -> Option<ClientOutage> {
        let period = [self.since, self.since + self.length];
        let mut outage = ClientOutage::new(client, kind, self.shard, period, self.has_ended);
        outage.silence = self.silence;
        (self.length > Duration::ZERO).then_some(outage)
    }

    /// Becomes the outage of `scope` between two times, if that is longer.
    fn keep_longer(&mut self, scope: OutageScope, period: [Time; 2], has_ended: bool) {
        let other = OutagePeriod::new(scope, period, has_ended);
        if other.length > self.length {
            *self = other;
        }
    }

    /// Like [`keep_longer`](Self::keep_longer), for an outage that a silence of its client follows.
    fn keep_longer_before(&mut self, silence: TrailingSilence, other: OutagePeriod) {
        if other.length > self.length {
            *self = OutagePeriod {
                silence: Some(silence),
                ..other
            };
        }
    }
}

impl ClientOutageTracker {
    pub(super) fn reset(&mut self) {
        self.ongoing_outages.clear();
        self.served_after_silence.clear();
        self.of_parts.clear();
        self.only_reads = false;
        (self.longest, self.notable) = Default::default();
    }

    /// Returns the length of the longest outage, once the run has [ended](Self::end).
    pub(super) fn longest(&self) -> Duration {
        let periods = self.longest.iter().chain(&self.notable);
        let of_parts = self.of_parts.iter().map(ClientOutage::length);
        let lengths = periods.map(|period| period.length).chain(of_parts);
        lengths.max().unwrap_or_default()
    }

    pub(super) fn outages(
        &self,
        client: ClientId,
        kind: ReadOrWrite,
    ) -> impl Iterator<Item = ClientOutage> {
        (self.longest.iter().chain(&self.notable))
            .filter_map(move |period| period.of(client, kind))
            .map(|outage| ClientOutage {
                only_reads: self.only_reads,
                ..outage
            })
            .chain(self.of_parts.iter().copied())
    }

    pub(super) fn is_ongoing(&self) -> bool {
        !self.ongoing_outages.is_empty()
    }

    /// Records a served command. It ends the outage of its own target. It also ends that of keyless
    /// commands, which any node can serve.
    pub(super) fn on_served(&mut self, target: OutageScope, issued: Time, now: Time, prompt: bool) {
        let [_, ended] = &mut self.longest;
        let ends =
            |outage: &mut OngoingOutage| [target, OutageScope::Keyless].contains(&outage.scope);
        for mut outage in self.ongoing_outages.extract_if(.., ends) {
            let since = outage.since.min(issued);
            if issued > outage.busy_until + ClientOutage::LONGEST_SILENCE {
                self.served_after_silence.push((outage, now));
            } else if let Some(idle_since) = outage.other_served_at
                && issued > idle_since + LONGEST_IDLENESS
                && prompt
            {
                outage.waiting_until = outage.waiting_until.max(idle_since);
                self.served_after_silence.push((outage, now));
            } else {
                ended.keep_longer(target, [since, now], true);
            }
        }

        if !prompt {
            ended.keep_longer(target, [issued, now], true);
            self.mark_busy(target, issued, now);
        }
    }

    /// Records a slow or failed command. A client that waits for another shard is not thinking.
    fn mark_busy(&mut self, scope: OutageScope, issued: Time, until: Time) {
        for it in &mut self.ongoing_outages {
            if it.scope == scope || issued.since(it.busy_until) <= ClientOutage::LONGEST_SILENCE {
                it.busy_until = until;
                it.waiting_until = until;
            }
        }
    }

    /// Records a slow or failed command of either kind.
    pub(super) fn on_other_wait(&mut self, issued: Time, until: Time) {
        for outage in &mut self.ongoing_outages {
            if issued.since(outage.waiting_until) <= ClientOutage::LONGEST_SILENCE {
                outage.waiting_until = until;
            }
        }
    }

    /// Records that `scope` has served a command of the other kind.
    pub(super) fn on_other_served(&mut self, scope: OutageScope, now: Time) {
        for outage in &mut self.ongoing_outages {
            if outage.scope == scope {
                outage.other_served_at.get_or_insert(now);
            }
        }
    }

    /// Records a command that failed `at` a time, which is [`Time::NEVER`] if it is unfinished.
    pub(super) fn on_failed(&mut self, scope: OutageScope, issued: Time, at: Time) {
        self.mark_busy(scope, issued, at);
        match self
            .ongoing_outages
            .iter_mut()
            .find(|outage| outage.scope == scope)
        {
            Some(outage) => {
                outage.since = issued.min(outage.since);
                outage.failures = [outage.failures[1], at];
                outage.other_served_at = None;
            }
            None => self.ongoing_outages.push(OngoingOutage {
                scope,
                since: issued,
                failures: [Time::ZERO, at],
                busy_until: at,
                waiting_until: at,
                other_served_at: None,
            }),
        }
    }

    /// Records an outage that was measured elsewhere.
    pub(super) fn add_period(&mut self, shard: Option<NodeId>, period: [Time; 2], has_ended: bool) {
        let scope = shard.map_or(OutageScope::Keyless, OutageScope::Shard);
        let [since, until] = period;
        match until.since(since) {
            length if length >= Duration::secs(1) => {
                self.notable
                    .push(OutagePeriod::new(scope, period, has_ended));
            }
            _ => self.longest[usize::from(has_ended)].keep_longer(scope, period, has_ended),
        }
    }

    /// Ends the run, and with it every outage that is still going on. `first_service` returns the
    /// first time in a period at which a primary could have served the client.
    pub(super) fn end(
        &mut self,
        ending: LoadEnding,
        first_service: impl Fn(OutageScope, Range<Time>) -> Option<Time>,
    ) {
        let [endless, ended] = &mut self.longest;
        for (outage, served_at) in self.served_after_silence.drain(..) {
            let end = first_service(outage.scope, outage.waiting_until..served_at);
            let silence = TrailingSilence {
                until: served_at,
                is_served: true,
            };
            let period = [outage.since, end.unwrap_or(served_at)];
            ended.keep_longer_before(silence, OutagePeriod::new(outage.scope, period, true));
        }

        for outage in self.ongoing_outages.drain(..) {
            let silence = TrailingSilence {
                until: ending.now,
                is_served: false,
            };
            let until =
                |end, has_ended| OutagePeriod::new(outage.scope, [outage.since, end], has_ended);
            match outage.end_without_retry(ending, |period| first_service(outage.scope, period)) {
                Some(end) => ended.keep_longer_before(silence, until(end, true)),
                None => {
                    // After the load, a client has nothing to send but what it has begun.
                    let [_, last] = outage.failures;
                    let end = last.clamp(ending.load_until, ending.now);
                    endless.keep_longer_before(silence, until(end, false));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: OutageScope = OutageScope::Shard(NodeId(0));
    const B: OutageScope = OutageScope::Shard(NodeId(1));

    #[test]
    fn only_a_command_for_the_failing_shard_ends_its_outage() {
        let mut outages = ClientOutageTracker::default();
        outages.on_failed(A, Time(10), Time(11));
        outages.on_served(B, Time(20), Time(21), true);
        outages.on_served(OutageScope::Keyless, Time(30), Time(31), true);
        assert!(outages.is_ongoing());
        outages.on_served(A, Time(100), Time(101), true);
        assert!(!outages.is_ongoing());
        assert_eq!(outages.longest(), Duration(91));
    }

    fn at(second: u64) -> Time {
        Time::ZERO + Duration::secs(second)
    }

    /// The faults heal at 30 s, and the load ends at 60 s.
    const ENDING: LoadEnding = LoadEnding {
        now: Time(Duration::secs(60).0),
        healed_at: Time(Duration::secs(30).0),
        load_until: Time(Duration::secs(60).0),
        has_limited_commands: false,
    };

    /// Returns the seconds of each outage, and whether it ended. The servers serve from the second
    /// `recovery` on.
    fn measure(
        failed: &[u64],
        served: Option<u64>,
        recovery: u64,
        ending: LoadEnding,
    ) -> Vec<(u64, bool)> {
        let mut outages = ClientOutageTracker::default();
        for second in 0..60 {
            if failed.contains(&second) {
                outages.on_failed(A, at(second), at(second));
            } else if served == Some(second) {
                outages.on_served(A, at(second), at(second), true);
            }
        }
        outages.end(ending, |_, period| {
            Some(period.start.max(at(recovery))).filter(|at| period.contains(at))
        });

        let active = outages.outages(ClientId(0), ReadOrWrite::Write);
        let seconds = |outage: &ClientOutage| outage.length().0 / Duration::secs(1).0;
        active.map(|it| (seconds(&it), it.has_ended)).collect()
    }

    #[test]
    fn a_long_pause_counts_only_while_the_servers_cannot_serve() {
        assert_eq!(measure(&[10, 14], Some(15), 0, ENDING), [(5, true)]);
        assert_eq!(measure(&[10, 14], Some(29), 0, ENDING), [(4, true)]);
        assert_eq!(measure(&[10, 14], Some(29), 20, ENDING), [(10, true)]);
    }

    #[test]
    fn a_short_pause_does_not_count_while_the_other_kind_is_served() {
        let millisecond = |count| Time::ZERO + Duration::millis(count);
        for (other_scope, length) in [(A, 120), (B, 900)] {
            let mut outages = ClientOutageTracker::default();
            outages.on_failed(A, millisecond(0), millisecond(10));
            outages.on_other_served(other_scope, millisecond(120));
            outages.on_served(A, millisecond(899), millisecond(900), true);
            outages.end(ENDING, |_, period| Some(period.start));
            assert_eq!(outages.longest(), Duration::millis(length));
        }
    }

    #[test]
    fn a_client_never_recovers_if_it_fails_twice_after_the_faults() {
        assert_eq!(measure(&[1, 24, 50], Some(25), 0, ENDING), [(24, true)]);
        assert_eq!(
            measure(&[1, 24, 50, 51], Some(25), 0, ENDING),
            [(10, false), (24, true)]
        );
    }

    #[test]
    fn a_client_never_recovers_if_it_fails_until_faults_and_load_end_together() {
        let ending = LoadEnding {
            healed_at: at(60),
            ..ENDING
        };
        assert_eq!(measure(&[50, 58, 59], None, 0, ending), [(10, false)]);
        assert_eq!(measure(&[50, 59], None, 0, ending), [(9, true)]);
    }

    #[test]
    fn a_pausing_client_never_recovers_only_if_the_servers_do_not() {
        assert_eq!(measure(&[40, 41], None, 99, ENDING), [(20, false)]);
        assert_eq!(measure(&[40, 41], None, 45, ENDING), [(5, true)]);
    }

    #[test]
    fn the_time_after_the_load_is_no_outage() {
        let ending = LoadEnding {
            now: at(90),
            ..ENDING
        };
        assert_eq!(measure(&[40, 58, 59], None, 0, ending), [(20, false)]);
    }

    #[test]
    fn a_client_without_further_commands_has_no_outage() {
        let ending = LoadEnding {
            has_limited_commands: true,
            ..ENDING
        };
        assert_eq!(measure(&[40, 41], None, 99, ending), [(1, true)]);
        assert_eq!(measure(&[40, 58, 59], None, 99, ending), [(20, false)]);
    }

    #[test]
    fn a_wait_for_another_shard_is_no_silence() {
        for (issued, until) in [(15, 18), (17, 15)] {
            let mut outages = ClientOutageTracker::default();
            outages.on_failed(A, at(10), at(15));
            outages.on_served(B, at(issued), at(18), false);
            outages.on_served(A, at(18), at(18), true);
            outages.end(ENDING, |_, period| Some(period.start));
            let active = outages.outages(ClientId(0), ReadOrWrite::Write);
            assert_eq!(Vec::from_iter(active.map(|it| it.until)), [at(until)]);
        }
    }

    #[test]
    fn any_served_command_ends_an_outage_of_keyless_commands() {
        let mut outages = ClientOutageTracker::default();
        outages.on_failed(OutageScope::Keyless, Time(10), Time(11));
        outages.on_served(B, Time(20), Time(21), true);
        outages.end(ENDING, |_, period| Some(period.start));
        assert_eq!(outages.longest(), Duration(11));
    }
}
