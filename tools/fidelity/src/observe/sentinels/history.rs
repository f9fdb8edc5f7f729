//! The history of a Sentinel run: the Sentinels' events and their effect on clients, in one form
//! for real and modelled runs.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::sentinel::SentinelEvent;
use strum::{EnumCount, VariantArray};

use crate::observe::statistics::Millis;

/// The history of one Sentinel run. Times count from the first action.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SentinelHistory {
    /// The machine's largest lag. Zero for the model.
    pub late: Millis,
    /// The end of the run.
    pub end: Millis,
    /// The primary that the Sentinels monitor at first.
    pub primary: String,
    /// The Sentinels' events, in time order.
    pub said: Vec<SentinelLogEntry>,
    /// The history of each client. A real client library goes by the library's name.
    pub clients: BTreeMap<String, ClientOutcomeHistory>,
    /// The number of acknowledged writes, and the number of those that were lost.
    pub writes: (u64, u64),
}

/// The successes and errors of one client in a Sentinel run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClientOutcomeHistory {
    /// The time of each successful command, and the node that served it if that is known.
    pub served: Vec<(Millis, String)>,
    /// The number of errors returned to the application.
    pub errors: u64,
}

impl ClientOutcomeHistory {
    /// Returns the end of the longest gap between successful commands, if it exceeds `pause`.
    pub fn served_again(&self, pause: Millis) -> Option<Millis> {
        let mut longest_gap = pause;
        let mut gap_end = None;
        for pair in self.served.windows(2) {
            let (before, _) = pair[0];
            let (after, _) = pair[1];
            if after > 0.0 && after - before > longest_gap {
                longest_gap = after - before;
                gap_end = Some(after);
            }
        }
        gap_end
    }

    /// Returns the time at which a node other than the old primary first served the client.
    pub fn moved(&self) -> Option<Millis> {
        let mut served = self.served.iter();
        let moved = served.find(|(at, node)| *at > 0.0 && !node.is_empty() && node != "a");
        moved.map(|(at, _)| *at)
    }
}

/// An event that a Sentinel logged.
#[derive(Clone, Debug, PartialEq)]
pub struct SentinelLogEntry {
    /// Milliseconds since the first action.
    pub at: Millis,
    /// The Sentinel, such as `s1`.
    pub by: String,
    /// The kind of event.
    pub what: SentinelEvent,
    /// The node or Sentinel that the event is about.
    pub about: String,
}

/// A point in a Sentinel failover whose time is compared between runs.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, EnumCount, VariantArray)]
pub enum SentinelMilestone {
    /// The first Sentinel marks the primary subjectively down (`+sdown`).
    Down,
    /// The first Sentinel marks it objectively down (`+odown`).
    ObjectivelyDown,
    /// A leader is elected.
    Elected,
    /// A Sentinel aborts its failover because it was not elected.
    NotElected,
    /// The leader has told a replica to promote itself, or the primary to hand over.
    Ordered,
    /// The replica reports that it is a primary.
    Promoted,
    /// The first Sentinel switches to the new primary (`+switch-master`).
    FirstSwitch,
    /// The last Sentinel switches, which is the leader.
    LastSwitch,
    /// The old primary is converted to a replica.
    Converted,
    /// A replica of the wrong primary is reconfigured.
    Fixed,
    /// All clients are served again.
    ServedAgain,
}

impl SentinelMilestone {
    /// All milestones, in their usual order.
    pub const ALL: [SentinelMilestone; SentinelMilestone::COUNT] =
        *SentinelMilestone::VARIANTS.first_chunk().unwrap();

    /// Returns the milestone's short name in reports.
    pub const fn name(self) -> &'static str {
        match self {
            SentinelMilestone::Down => "sdown",
            SentinelMilestone::ObjectivelyDown => "odown",
            SentinelMilestone::Elected => "elected",
            SentinelMilestone::NotElected => "not elected",
            SentinelMilestone::Ordered => "ordered",
            SentinelMilestone::Promoted => "promoted",
            SentinelMilestone::FirstSwitch => "first switch",
            SentinelMilestone::LastSwitch => "last switch",
            SentinelMilestone::Converted => "converted",
            SentinelMilestone::Fixed => "fixed",
            SentinelMilestone::ServedAgain => "clients back",
        }
    }
}

/// The recorded client libraries, by their names in recordings. The model has a preset
/// `NAME-sentinel` for each.
pub const LIBRARIES: [&str; 5] = ["redis-py", "valkey-py", "ioredis", "iovalkey", "node-redis"];

/// A longer gap between a client's successful commands counts as an outage.
const MIN_OUTAGE: Millis = 300.0;

impl SentinelHistory {
    /// Returns the time of a milestone, if the run reached it.
    pub fn time(&self, of: SentinelMilestone) -> Option<Millis> {
        let first = |what: SentinelEvent, about: Option<&str>| {
            let is_wanted = |entry: &&SentinelLogEntry| {
                entry.what == what && about.is_none_or(|about| entry.about == about)
            };
            self.said.iter().find(is_wanted).map(|entry| entry.at)
        };

        match of {
            SentinelMilestone::Down => first(SentinelEvent::Down, Some(&self.primary)),
            SentinelMilestone::ObjectivelyDown => first(SentinelEvent::ObjectivelyDown, None),
            SentinelMilestone::Elected => first(SentinelEvent::ElectedLeader, None),
            SentinelMilestone::NotElected => first(SentinelEvent::NotElected, None),
            SentinelMilestone::Ordered => first(SentinelEvent::WaitPromotion, None),
            SentinelMilestone::Promoted => first(SentinelEvent::Promoted, None),
            SentinelMilestone::FirstSwitch => first(SentinelEvent::SwitchPrimary, None),
            SentinelMilestone::LastSwitch => {
                let switches =
                    |entry: &&SentinelLogEntry| entry.what == SentinelEvent::SwitchPrimary;
                self.said.iter().rfind(switches).map(|entry| entry.at)
            }
            SentinelMilestone::Converted => {
                first(SentinelEvent::ConvertToReplica, Some(&self.primary))
            }
            SentinelMilestone::Fixed => first(SentinelEvent::FixReplica, None),
            SentinelMilestone::ServedAgain => {
                let clients = self.clients.iter();
                let plain_clients = clients.filter(|(name, _)| !LIBRARIES.contains(&name.as_str()));
                let pause = MIN_OUTAGE + 2.0 * self.late;
                plain_clients
                    .filter_map(|(_, client)| client.served_again(pause))
                    .reduce(Millis::max)
            }
        }
    }

    /// Returns the percentage of acknowledged writes that were lost.
    pub fn lost(&self) -> Millis {
        let (acknowledged, lost) = self.writes;
        100.0 * lost as f64 / acknowledged.max(1) as f64
    }

    /// Describes the events by role instead of by name, because the leader and the promoted replica
    /// are random. A Sentinel's repeated events are numbered.
    pub(super) fn by_role(&self) -> Vec<(String, Millis)> {
        let mut times: BTreeMap<(String, String), u32> = BTreeMap::new();
        let promoted = self.first_about(SentinelEvent::Selected);
        let elected = |entry: &&SentinelLogEntry| entry.what == SentinelEvent::ElectedLeader;
        let leaders: BTreeSet<_> = self
            .said
            .iter()
            .filter(elected)
            .map(|entry| &entry.by)
            .collect();

        let subject_of = |entry: &SentinelLogEntry| match entry.about.as_str() {
            about if about == self.primary => "the old primary",
            about if about == entry.by => "itself",
            // Sentinels are named `s1`, `s2` and so on.
            about if about.starts_with('s') => "another",
            about if Some(about) == promoted => "the selected replica",
            _ => "the other replica",
        };

        let describe = |entry: &SentinelLogEntry| {
            let by = if leaders.contains(&entry.by) {
                "the leader"
            } else {
                "another Sentinel"
            };
            let key = format!("{by}: {} {}", entry.what.name(), subject_of(entry));
            let nth = times.entry((entry.by.clone(), key.clone())).or_default();
            *nth += 1;
            let key = match *nth {
                1 => key,
                nth => format!("{key} ({nth}.)"),
            };
            (key, entry.at)
        };
        self.said.iter().map(describe).collect()
    }

    fn first_about(&self, what: SentinelEvent) -> Option<&str> {
        let first = self.said.iter().find(|entry| entry.what == what);
        first.map(|entry| entry.about.as_str())
    }
}
