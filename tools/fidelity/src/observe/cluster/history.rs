//! The history of a cluster run: the events at each node and their effect on clients, in one form
//! for real and modelled runs.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::CompactSort;
use rebound_sim::valkey::{ElectionReset, VoteRefusal};

use crate::observe::statistics::Millis;

/// Longest delay, on a busy machine, until a poll shows a change in a node's view of the others.
pub(super) const POLL: Millis = 250.0;

/// A server logs the events of one event loop iteration within this time.
const SAME_ITERATION: Millis = 2.0;

/// The history of one cluster run. Times count from the first action on the cluster.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterHistory {
    /// The name of the run in reports.
    pub name: String,
    /// The machine's largest lag. Zero for the model.
    pub late: Millis,
    /// The time at which clients stop issuing commands.
    pub end: Millis,
    /// Each node, with its initial primary if it is a replica.
    pub nodes: BTreeMap<String, Option<String>>,
    /// The events at the nodes, in time order.
    pub milestones: Vec<ClusterNodeEvent>,
    /// Each reply to `CLUSTER FAILOVER`, as (node, reply).
    pub replies: Vec<(String, String)>,
    /// The kinds of reply that clients received, as (node, description such as `SET: MOVED`).
    pub words: BTreeSet<(String, String)>,
    /// The longest redirect chain of any command.
    pub redirects: u32,
    /// For each initial primary, the longest time without a successful write to its slots.
    pub outages: BTreeMap<String, Millis>,
}

/// An event at a cluster node.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterNodeEvent {
    /// Milliseconds since the first action.
    pub at: Millis,
    /// The node's name.
    pub node: String,
    /// The event.
    pub what: ClusterMilestoneKind,
}

/// The kinds of event at a cluster node. A `String` field names another node.
#[derive(Clone, Debug, PartialEq)]
pub enum ClusterMilestoneKind {
    /// The node marks a peer `PFAIL`, or `FAIL` if that comes first.
    Suspects(String),
    /// The node marks a peer `FAIL`.
    Fails(String),
    /// The node clears a peer's `PFAIL` or `FAIL` flag.
    TakesBack(String),
    /// The node's `cluster_state` becomes `fail`.
    Down,
    /// The node's `cluster_state` becomes `ok`.
    Up,
    /// The replica schedules an election.
    Plans {
        /// The time until the election starts.
        delay: Millis,
        /// The replica's rank among the replicas of its primary.
        rank: u64,
        /// The rank of its primary among the failed primaries. Servers before 8.1 do not log it.
        primaries: u64,
    },
    /// The replica reschedules its election.
    Moves,
    /// The replica requests votes for this epoch.
    Asks(u64),
    /// The primary votes for a replica in this epoch.
    Votes(String, u64),
    /// The primary denies a replica its vote.
    Refuses(String, VoteRefusal),
    /// The replica wins the election of this epoch.
    Wins(u64),
    /// The node takes this config epoch without a vote.
    TakesEpoch(u64),
    /// The replica abandons an election in order to start another.
    GivesUp(ElectionReset),
    /// The replica's election times out.
    Expires,
    /// The replica accepts `CLUSTER FAILOVER`.
    Accepts,
    /// The primary pauses writes for a replica's manual failover.
    Pauses(String),
    /// A manual failover times out.
    TimesOut,
    /// The node becomes a primary.
    Promoted,
    /// The node becomes a replica.
    Demoted,
    /// The node resyncs partially with its new primary.
    GoesOn,
    /// The node starts a full resync with its new primary.
    StartsOver,
    /// The node learns that a peer has taken over slots.
    Learns(String),
}

impl ClusterNodeEvent {
    /// Describes the milestone without its times. An election is numbered by its position in
    /// `epochs`, because a real cluster may start at any epoch.
    fn describe_without_times(&self, epochs: &BTreeSet<u64>) -> String {
        let node = &self.node;
        let nth = |epoch: &u64| epochs.iter().position(|known| known == epoch).unwrap_or(0) + 1;

        match &self.what {
            ClusterMilestoneKind::Suspects(peer) => format!("{node} marks {peer} PFAIL"),
            ClusterMilestoneKind::Fails(peer) => format!("{node} marks {peer} FAIL"),
            ClusterMilestoneKind::TakesBack(peer) => format!("{node} marks {peer} healthy again"),
            ClusterMilestoneKind::Down => format!("{node} considers the cluster down"),
            ClusterMilestoneKind::Up => format!("{node} considers the cluster healthy"),
            ClusterMilestoneKind::Plans {
                rank, primaries, ..
            } => format!("{node} plans an election (rank {rank}, primary rank {primaries})"),
            ClusterMilestoneKind::Moves => format!("{node} moves its election"),
            ClusterMilestoneKind::Asks(epoch) => {
                format!("{node} asks for votes in election {}", nth(epoch))
            }
            ClusterMilestoneKind::Votes(to, epoch) => {
                format!("{node} votes for {to} in election {}", nth(epoch))
            }
            ClusterMilestoneKind::Refuses(to, why) => {
                format!("{node} refuses {to} its vote: {}", why.describe())
            }
            ClusterMilestoneKind::Wins(epoch) => format!("{node} wins election {}", nth(epoch)),
            ClusterMilestoneKind::TakesEpoch(_) => format!("{node} takes an epoch without a vote"),
            ClusterMilestoneKind::GivesUp(why) => {
                format!("{node} gives up an election: {}", why.describe())
            }
            ClusterMilestoneKind::Expires => format!("{node} has no time left to be elected"),
            ClusterMilestoneKind::Accepts => format!("{node} is told to take over"),
            ClusterMilestoneKind::Pauses(replica) => format!("{node} pauses writes for {replica}"),
            ClusterMilestoneKind::TimesOut => format!("{node} gives up a manual failover"),
            ClusterMilestoneKind::Promoted => format!("{node} becomes a primary"),
            ClusterMilestoneKind::Demoted => format!("{node} becomes a replica"),
            ClusterMilestoneKind::GoesOn => {
                format!("{node} resyncs partially with its new primary")
            }
            ClusterMilestoneKind::StartsOver => {
                format!("{node} resyncs fully with its new primary")
            }
            ClusterMilestoneKind::Learns(owner) => format!("{node} learns that {owner} has slots"),
        }
    }

    /// Returns whether servers log this milestone. The others are seen only by periodic polls.
    pub(super) fn is_logged(&self) -> bool {
        !matches!(
            self.what,
            ClusterMilestoneKind::Suspects(_)
                | ClusterMilestoneKind::TakesBack(_)
                | ClusterMilestoneKind::Learns(_)
        )
    }

    /// Returns whether the milestone is a step in the node's own promotion or demotion.
    pub(super) fn is_takeover_step(&self) -> bool {
        matches!(
            self.what,
            ClusterMilestoneKind::Plans { .. }
                | ClusterMilestoneKind::Asks(_)
                | ClusterMilestoneKind::Wins(_)
                | ClusterMilestoneKind::GivesUp(_)
                | ClusterMilestoneKind::Expires
                | ClusterMilestoneKind::Accepts
                | ClusterMilestoneKind::TimesOut
                | ClusterMilestoneKind::Promoted
                | ClusterMilestoneKind::Demoted
        )
    }
}

impl ClusterHistory {
    pub(super) fn add_milestone(&mut self, at: Millis, node: String, what: ClusterMilestoneKind) {
        self.milestones.push(ClusterNodeEvent { at, node, what });
    }

    /// Sorts the milestones, which come from several sources, and drops those that repeat a state
    /// which the node already had.
    pub(super) fn normalize(&mut self) {
        self.milestones
            .compact_sort_by(|a, b| a.at.total_cmp(&b.at));
        let end = self.end;
        self.milestones.retain(|milestone| milestone.at <= end);

        // Follow each node's state through the milestones.
        let mut suspected = BTreeSet::new();
        let mut cleared_at: BTreeMap<(String, String), Millis> = BTreeMap::new();
        let mut moved_at: BTreeMap<String, Millis> = BTreeMap::new();
        let mut last_election_step: BTreeMap<String, ClusterMilestoneKind> = BTreeMap::new();
        let mut owners = BTreeMap::new();
        let nodes = &self.nodes;
        let initial_replicas = nodes.iter().filter(|(_, primary)| primary.is_some());
        let mut replicas: BTreeSet<String> =
            initial_replicas.map(|(node, _)| node.clone()).collect();

        self.milestones.retain(|milestone| {
            let node = milestone.node.clone();
            match &milestone.what {
                ClusterMilestoneKind::Suspects(peer) => {
                    let pair = (node, peer.clone());
                    // A poll's reply may be older than a log line that was already read.
                    let since = cleared_at
                        .get(&pair)
                        .map(|cleared_at| milestone.at - cleared_at);
                    since.is_none_or(|since| since > POLL) && suspected.insert(pair)
                }
                ClusterMilestoneKind::TakesBack(peer) => {
                    let pair = (node, peer.clone());
                    let was_suspected = suspected.remove(&pair);
                    if was_suspected {
                        cleared_at.insert(pair, milestone.at);
                    }
                    was_suspected
                }
                // Keep only a change of the shard's owner, which at first is its initial primary.
                ClusterMilestoneKind::Learns(owner) => {
                    let shard = initial_primary_of(nodes, owner).to_owned();
                    let before = owners.insert((node, shard.clone()), owner.clone());
                    before.unwrap_or(shard) != *owner
                }
                // The server logs this again after each other reason why it cannot fail over.
                ClusterMilestoneKind::Expires => {
                    let before = last_election_step.insert(node, milestone.what.clone());
                    before != Some(ClusterMilestoneKind::Expires)
                }
                // 8.0 also logs this for an election that was won, and does nothing (until PR
                // 1711).
                ClusterMilestoneKind::GivesUp(ElectionReset::EpochTaken) => !matches!(
                    last_election_step.get(&node),
                    Some(ClusterMilestoneKind::Wins(_))
                ),
                ClusterMilestoneKind::Asks(_)
                | ClusterMilestoneKind::Wins(_)
                | ClusterMilestoneKind::Plans { .. } => {
                    last_election_step.insert(node, milestone.what.clone());
                    true
                }
                // Two simultaneous reasons yield two log lines for one rescheduling.
                ClusterMilestoneKind::Moves => {
                    let before = moved_at.insert(node, milestone.at);
                    before.is_none_or(|before| milestone.at - before > SAME_ITERATION)
                }
                ClusterMilestoneKind::Fails(_)
                | ClusterMilestoneKind::Down
                | ClusterMilestoneKind::Up
                | ClusterMilestoneKind::Votes(..)
                | ClusterMilestoneKind::Refuses(..)
                | ClusterMilestoneKind::TakesEpoch(_)
                | ClusterMilestoneKind::GivesUp(
                    ElectionReset::ManualFailover | ElectionReset::Refused,
                )
                | ClusterMilestoneKind::Accepts
                | ClusterMilestoneKind::Pauses(_)
                | ClusterMilestoneKind::TimesOut
                | ClusterMilestoneKind::GoesOn
                | ClusterMilestoneKind::StartsOver => true,
                ClusterMilestoneKind::Promoted => {
                    replicas.remove(&node);
                    true
                }
                // A restarted replica logs this too, twice.
                ClusterMilestoneKind::Demoted => replicas.insert(node),
            }
        });
    }

    /// Returns whether a milestone depends only on network timing: the vote of the primary that is
    /// being replaced. Linux may delay the request until that primary knows the result, and no
    /// majority needs its vote.
    fn is_timing_dependent(&self, milestone: &ClusterNodeEvent) -> bool {
        let (ClusterMilestoneKind::Votes(to, _) | ClusterMilestoneKind::Refuses(to, _)) =
            &milestone.what
        else {
            return false;
        };
        initial_primary_of(&self.nodes, to) == initial_primary_of(&self.nodes, &milestone.node)
    }

    /// Returns the milestones with their descriptions. Repeated descriptions are numbered.
    pub(super) fn described_milestones(&self) -> Vec<(String, &ClusterNodeEvent)> {
        let epochs = self.election_epochs();
        let mut times: BTreeMap<String, u32> = BTreeMap::new();
        let milestones = self.milestones.iter();
        let milestones = milestones.filter(|milestone| !self.is_timing_dependent(milestone));
        let keyed = milestones.map(|milestone| {
            let key = milestone.describe_without_times(&epochs);
            let time = times.entry(key.clone()).or_default();
            *time += 1;
            match *time {
                1 => (key, milestone),
                time => (format!("{key} ({time})"), milestone),
            }
        });
        keyed.collect()
    }

    /// Returns the epochs in which votes were requested.
    fn election_epochs(&self) -> BTreeSet<u64> {
        let mut epochs = BTreeSet::new();
        for milestone in &self.milestones {
            if let ClusterMilestoneKind::Asks(epoch) = milestone.what {
                epochs.insert(epoch);
            }
        }
        epochs
    }

    /// Describes each node's final view of the slots that changed owner.
    pub(super) fn describe_final_owners(&self) -> BTreeSet<String> {
        let mut owners: BTreeMap<(&str, &str), &str> = BTreeMap::new();
        for milestone in &self.milestones {
            if let ClusterMilestoneKind::Learns(owner) = &milestone.what {
                owners.insert(
                    (&milestone.node, initial_primary_of(&self.nodes, owner)),
                    owner,
                );
            }
        }
        let lines = owners
            .iter()
            .map(|((by, of), owner)| format!("{by}: {owner} has the slots of {of}"));
        lines.collect()
    }

    /// Lists the nodes that took a new config epoch, ordered by their final epoch.
    pub(super) fn describe_winners(&self) -> String {
        let mut epochs: BTreeMap<&str, u64> = BTreeMap::new();
        for milestone in &self.milestones {
            if let ClusterMilestoneKind::Wins(epoch) | ClusterMilestoneKind::TakesEpoch(epoch) =
                milestone.what
            {
                epochs.insert(&milestone.node, epoch);
            }
        }
        let mut nodes: Vec<&str> = epochs.keys().copied().collect();
        nodes.compact_sort_by_key(|node| epochs[node]);
        nodes.join(" < ")
    }
}

/// Returns the initial primary of the node's shard.
pub(super) fn initial_primary_of<'a>(
    nodes: &'a BTreeMap<String, Option<String>>,
    node: &'a str,
) -> &'a str {
    match nodes.get(node) {
        Some(Some(primary)) => primary,
        Some(None) | None => node,
    }
}

/// The times of successful writes, grouped by the initial owner of their slot.
pub(super) struct ShardWriteTimes<'a> {
    slots: &'a [((u16, u16), String)],
    at: BTreeMap<&'a str, Vec<Millis>>,
    last: Millis,
}

impl<'a> ShardWriteTimes<'a> {
    pub(super) fn new(slots: &'a [((u16, u16), String)]) -> ShardWriteTimes<'a> {
        ShardWriteTimes {
            slots,
            at: BTreeMap::new(),
            last: 0.0,
        }
    }

    pub(super) fn add(&mut self, slot: u16, at: Millis) {
        let has = |((first, last), _): &&((u16, u16), String)| (*first..=*last).contains(&slot);
        if let Some((_, owner)) = self.slots.iter().find(has) {
            self.at.entry(owner).or_default().push(at);
            self.last = self.last.max(at);
        }
    }

    /// Returns each shard's longest gap between successful writes, from the first action to the
    /// last write to any shard.
    pub(super) fn longest_outages(
        mut self,
        nodes: &BTreeMap<String, Option<String>>,
    ) -> BTreeMap<String, Millis> {
        let last = self.last;
        let longest = self.at.iter_mut().map(|(owner, at)| {
            at.retain(|at| *at > 0.0);
            at.extend([0.0, last]);
            at.compact_sort_by(f64::total_cmp);
            let gaps = at.windows(2).map(|pair| pair[1] - pair[0]);
            (
                initial_primary_of(nodes, owner).to_owned(),
                gaps.fold(0.0, Millis::max),
            )
        });
        longest.collect()
    }
}
