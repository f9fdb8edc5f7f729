//! Outages of one client's reads or writes, measured per shard.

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
    /// For each target that is failing, the issue time of its first failed command.
    ongoing_outages: Vec<(OutageScope, Time)>,
    longest: OutagePeriod,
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
        self.longest = OutagePeriod::default();
    }

    pub(super) fn longest(&self) -> Duration {
        self.longest.length
    }

    /// Returns the longest outage, if there was any.
    pub(super) fn longest_outage(
        &self,
        client: ClientId,
        kind: ReadOrWrite,
    ) -> Option<ClientOutage> {
        let longest = self.longest;
        (longest.length > Duration::ZERO).then(|| {
            ClientOutage::new(
                client,
                kind,
                longest.shard,
                [longest.since, longest.since + longest.length],
                longest.has_ended,
            )
        })
    }

    pub(super) fn is_ongoing(&self) -> bool {
        !self.ongoing_outages.is_empty()
    }

    /// Records a served command. It ends the outage of its own target. It also ends that of keyless
    /// commands, which any node can serve.
    pub(super) fn on_served(&mut self, target: OutageScope, issued: Time, now: Time, prompt: bool) {
        let mut since = (!prompt).then_some(issued);
        self.ongoing_outages.retain(|&(failing, start)| {
            let ends = failing == target || failing == OutageScope::Keyless;
            if ends {
                since = Some(start.min(since.unwrap_or(issued)));
            }
            !ends
        });
        if let Some(since) = since {
            self.longest.keep_longer(target, [since, now], true);
        }
    }

    pub(super) fn on_failed(&mut self, target: OutageScope, issued: Time) {
        match self
            .ongoing_outages
            .iter_mut()
            .find(|(its, _)| *its == target)
        {
            Some((_, since)) => *since = issued.min(*since),
            None => self.ongoing_outages.push((target, issued)),
        }
    }

    /// Records an outage that was measured elsewhere.
    pub(super) fn add_period(&mut self, shard: Option<NodeId>, period: [Time; 2], has_ended: bool) {
        self.longest.keep_longer(
            shard.map_or(OutageScope::Keyless, OutageScope::Shard),
            period,
            has_ended,
        );
    }

    /// Ends the run, and with it every outage that is still going on.
    pub(super) fn end(&mut self, now: Time) {
        for (scope, since) in self.ongoing_outages.drain(..) {
            self.longest.keep_longer(scope, [since, now], false);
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
        outages.on_failed(A, Time(10));
        outages.on_served(B, Time(20), Time(21), true);
        outages.on_served(OutageScope::Keyless, Time(30), Time(31), true);
        assert!(outages.is_ongoing());
        outages.on_served(A, Time(100), Time(101), true);
        assert!(!outages.is_ongoing());
        assert_eq!(outages.longest(), Duration(91));
    }

    #[test]
    fn any_served_command_ends_an_outage_of_keyless_commands() {
        let mut outages = ClientOutageTracker::default();
        outages.on_failed(OutageScope::Keyless, Time(10));
        outages.on_served(B, Time(20), Time(21), true);
        outages.end(Time(500));
        assert_eq!(outages.longest(), Duration(11));
    }
}
