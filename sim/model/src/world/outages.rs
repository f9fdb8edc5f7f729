//! Outages of one client's reads or writes, measured per shard.

use std::ops::Range;

use rebound_engine::{Duration, Time};

use crate::trace::ClientOutage;
use rebound_client::ClientId;
use rebound_scenario::results::ReadOrWrite;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{CommandKind, HashSlot, NodeId};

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
}

/// The outages of one kind of a client's commands.
#[derive(Debug, Default)]
pub(super) struct ClientOutageTracker {
    ongoing_outages: Vec<OngoingOutage>,
    longest: OutagePeriod,
    /// The longest outages without a long silence at their end, indexed by whether they ended.
    longest_active: [OutagePeriod; 2],
    /// The outages of a real client that are long enough to be judged one by one.
    notable: Vec<OutagePeriod>,
    /// The outages of a real client's consumer, which must not hide those of its other commands.
    pub(super) of_consumer: Vec<ClientOutage>,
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
}

/// One outage. The default is an empty one.
#[derive(Copy, Clone, Debug, Default)]
struct OutagePeriod {
    shard: Option<NodeId>,
    since: Time,
    length: Duration,
    has_ended: bool,
}

impl OutagePeriod {
    fn of(self, client: ClientId, kind: ReadOrWrite) -> Option<ClientOutage> {
        let period = [self.since, self.since + self.length];
        (self.length > Duration::ZERO)
            .then(|| ClientOutage::new(client, kind, self.shard, period, self.has_ended))
    }

    /// Becomes the outage of `scope` between two times, if that is longer.
    fn keep_longer(&mut self, scope: OutageScope, [since, until]: [Time; 2], has_ended: bool) {
        if until.since(since) > self.length {
            *self = OutagePeriod {
                shard: match scope {
                    OutageScope::Shard(node) => Some(node),
                    OutageScope::Keyless | OutageScope::Uncovered => None,
                },
                since,
                length: until.since(since),
                has_ended,
            };
        }
    }
}

impl ClientOutageTracker {
    pub(super) fn reset(&mut self) {
        self.ongoing_outages.clear();
        self.of_consumer.clear();
        (self.longest, self.longest_active, self.notable) = Default::default();
    }

    pub(super) fn longest(&self) -> Duration {
        let lengths = self
            .of_consumer
            .iter()
            .map(|outage| outage.until.since(outage.since));
        lengths.fold(self.longest.length, Duration::max)
    }

    /// Returns the longest outage, if there was any, and those of the consumer.
    pub(super) fn longest_outages(
        &self,
        client: ClientId,
        kind: ReadOrWrite,
    ) -> impl Iterator<Item = ClientOutage> {
        (self.longest.of(client, kind).into_iter()).chain(self.of_consumer.iter().copied())
    }

    pub(super) fn active_outages(
        &self,
        client: ClientId,
        kind: ReadOrWrite,
    ) -> impl Iterator<Item = ClientOutage> {
        (self.longest_active.iter().chain(&self.notable))
            .filter_map(move |period| period.of(client, kind))
            .chain(self.of_consumer.iter().copied())
    }

    pub(super) fn is_ongoing(&self) -> bool {
        !self.ongoing_outages.is_empty()
    }

    /// Records a served command. It ends the outage of its own target. It also ends that of keyless
    /// commands, which any node can serve.
    pub(super) fn on_served(&mut self, target: OutageScope, issued: Time, now: Time, prompt: bool) {
        let [_, ended] = &mut self.longest_active;
        let ends =
            |outage: &mut OngoingOutage| [target, OutageScope::Keyless].contains(&outage.scope);
        for outage in self.ongoing_outages.extract_if(.., ends) {
            let since = outage.since.min(issued);
            let busy_until = outage.busy_until;
            self.longest.keep_longer(target, [since, now], true);
            // For the active outage, a long silence of the client does not count.
            let was_silent = issued > busy_until + ClientOutage::LONGEST_SILENCE;
            let until = if was_silent { busy_until } else { now };
            ended.keep_longer(target, [since, until], true);
        }

        if !prompt {
            self.longest.keep_longer(target, [issued, now], true);
            ended.keep_longer(target, [issued, now], true);
            self.mark_busy(target, issued, now);
        }
    }

    /// Records a slow or failed command. A client that waits for another shard is not thinking.
    fn mark_busy(&mut self, scope: OutageScope, issued: Time, until: Time) {
        for it in &mut self.ongoing_outages {
            if it.scope == scope || issued.since(it.busy_until) <= ClientOutage::LONGEST_SILENCE {
                it.busy_until = until;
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
            }
            None => self.ongoing_outages.push(OngoingOutage {
                scope,
                since: issued,
                failures: [Time::ZERO, at],
                busy_until: at,
            }),
        }
    }

    /// Records an outage that was measured elsewhere.
    pub(super) fn add_period(&mut self, shard: Option<NodeId>, period: [Time; 2], has_ended: bool) {
        let scope = shard.map_or(OutageScope::Keyless, OutageScope::Shard);
        self.longest.keep_longer(scope, period, has_ended);
        let [since, until] = period;
        match until.since(since) {
            length if length >= Duration::secs(1) => self.notable.push(OutagePeriod {
                shard,
                since,
                length,
                has_ended,
            }),
            _ => self.longest_active[usize::from(has_ended)].keep_longer(scope, period, has_ended),
        }
    }

    /// Ends the run, and with it every outage that is still going on. `recovery` lasts from the end
    /// of the faults to the end of the load.
    pub(super) fn end(&mut self, now: Time, recovery: Range<Time>) {
        for outage in self.ongoing_outages.drain(..) {
            let since = outage.since;
            let [previous, last] = outage.failures;
            self.longest.keep_longer(outage.scope, [since, now], false);

            // A client may learn of a failover only by failing, so one late failure proves nothing.
            let is_stuck = previous >= recovery.start || last >= recovery.end;
            let period = [since, if is_stuck { now } else { last }];
            self.longest_active[usize::from(!is_stuck)].keep_longer(
                outage.scope,
                period,
                !is_stuck,
            );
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

    #[test]
    fn silence_is_no_active_outage_and_hides_no_failure_to_recover() {
        let at = |second| Time::ZERO + Duration::secs(second);
        // The faults heal at 30 s, and the load ends at 60 s.
        for (failed, served, expected) in [
            (&[10, 14][..], 15, vec![(5, true)]),
            (&[10, 14], 29, vec![(4, true)]),
            (&[1, 24, 50], 25, vec![(24, true)]),
            (&[1, 24, 50, 51], 25, vec![(10, false), (24, true)]),
        ] {
            let mut outages = ClientOutageTracker::default();
            for second in 0..60 {
                if failed.contains(&second) {
                    outages.on_failed(A, at(second), at(second));
                } else if second == served {
                    outages.on_served(A, at(second), at(second), true);
                }
            }
            outages.end(at(60), at(30)..at(60));
            let active = outages.active_outages(ClientId(0), ReadOrWrite::Write);
            let active =
                active.map(|it| (it.until.since(it.since).0 / 1_000_000_000, it.has_ended));
            assert_eq!(Vec::from_iter(active), expected, "{failed:?}");
        }
    }

    #[test]
    fn a_wait_for_another_shard_is_no_silence() {
        let at = |second| Time::ZERO + Duration::secs(second);
        for (issued, until) in [(15, 18), (17, 15)] {
            let mut outages = ClientOutageTracker::default();
            outages.on_failed(A, at(10), at(15));
            outages.on_served(B, at(issued), at(18), false);
            outages.on_served(A, at(18), at(18), true);
            let active = outages.active_outages(ClientId(0), ReadOrWrite::Write);
            assert_eq!(Vec::from_iter(active.map(|it| it.until)), [at(until)]);
        }
    }

    #[test]
    fn any_served_command_ends_an_outage_of_keyless_commands() {
        let mut outages = ClientOutageTracker::default();
        outages.on_failed(OutageScope::Keyless, Time(10), Time(11));
        outages.on_served(B, Time(20), Time(21), true);
        outages.end(Time(500), Time(100)..Time(400));
        assert_eq!(outages.longest(), Duration(11));
    }
}
