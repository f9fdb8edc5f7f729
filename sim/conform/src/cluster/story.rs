//! What a run of a cluster shows, real or modelled, in the same words, so that runs can be held
//! against each other: which node came to know or did what, and when, and what clients had of it.

use std::collections::{BTreeMap, BTreeSet};

use super::run::Millis;
use rebound_sim::valkey::{ElectionReset, VoteRefusal};

/// Each node's view of the others is polled in turn: it is known so late at most, on a machine that
/// has other work.
pub(super) const POLL: Millis = 250.0;

/// What a server does in one turn it logs within this.
const AT_A_TIME: Millis = 2.0;

/// One run of a cluster, from the first thing that is done to it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Story {
    /// Which run.
    pub name: String,
    /// By how much the machine was late at most; nothing for the model.
    pub late: Millis,
    /// When clients issue nothing any more.
    pub end: Millis,
    /// Each node, and whose replica it is at the start.
    pub nodes: BTreeMap<String, Option<String>>,
    /// What happened at the nodes, in order of time.
    pub milestones: Vec<Milestone>,
    /// What the operator was answered to `CLUSTER FAILOVER`, and by which node.
    pub replies: Vec<(String, String)>,
    /// What clients were answered: by which node, and in which words, such as `MOVED`.
    pub words: BTreeSet<(String, String)>,
    /// The most redirects that a command met in a row.
    pub redirects: u32,
    /// For the slots that a node has at the start: the longest that none of them took a write.
    pub outages: BTreeMap<String, Millis>,
}

/// Something that happened at a node.
#[derive(Clone, Debug, PartialEq)]
pub struct Milestone {
    /// When, in milliseconds since the first thing that was done.
    pub at: Millis,
    /// At which node.
    pub node: String,
    /// What.
    pub what: What,
}

/// What can happen at a node of a cluster. Nodes are called by their names.
#[derive(Clone, Debug, PartialEq)]
pub enum What {
    /// It takes another for possibly failing, or for failed if that comes first.
    Suspects(String),
    /// It takes another for failed.
    Fails(String),
    /// It takes another that it suspected for healthy.
    TakesBack(String),
    /// It takes the cluster for down.
    Down,
    /// It takes the cluster for healthy.
    Up,
    /// It will ask for votes.
    Plans {
        /// In how long.
        delay: Millis,
        /// How many replicas of its primary go first.
        rank: u64,
        /// How many failed primaries there are whose replicas go first; a server before 8.1 says
        /// nothing of them.
        primaries: u64,
    },
    /// It will do so earlier or later than planned.
    Moves,
    /// It asks for votes under this epoch.
    Asks(u64),
    /// It votes for another under this epoch.
    Votes(String, u64),
    /// It refuses another its vote.
    Refuses(String, VoteRefusal),
    /// It is elected under this epoch.
    Wins(u64),
    /// It gives itself an epoch without a vote.
    TakesEpoch(u64),
    /// It gives up an election, to hold another.
    GivesUp(ElectionReset),
    /// Its time to be elected is up.
    Expires,
    /// It is told to take over, and will.
    Accepts,
    /// It pauses writes, since its replica is to take over.
    Pauses(String),
    /// A manual failover has taken too long.
    TimesOut,
    /// It becomes a primary.
    Promoted,
    /// It becomes a replica.
    Demoted,
    /// Its new primary goes on where it is.
    GoesOn,
    /// Its new primary sends it everything.
    StartsOver,
    /// It learns that another has slots which were somebody else's.
    Learns(String),
}

impl Milestone {
    /// What it is, without when and how long. The epoch of an election counts among those of the
    /// run: a cluster may have had any before.
    fn key(&self, epochs: &BTreeSet<u64>) -> String {
        let node = &self.node;
        let nth = |epoch: &u64| epochs.iter().position(|e| e == epoch).unwrap_or(0) + 1;
        match &self.what {
            What::Suspects(peer) => format!("{node} marks {peer} PFAIL"),
            What::Fails(peer) => format!("{node} marks {peer} FAIL"),
            What::TakesBack(peer) => format!("{node} marks {peer} healthy again"),
            What::Down => format!("{node} considers the cluster down"),
            What::Up => format!("{node} considers the cluster healthy"),
            What::Plans {
                rank, primaries, ..
            } => format!("{node} plans an election (rank {rank}, primary rank {primaries})"),
            What::Moves => format!("{node} moves its election"),
            What::Asks(epoch) => format!("{node} asks for votes in election {}", nth(epoch)),
            What::Votes(to, epoch) => format!("{node} votes for {to} in election {}", nth(epoch)),
            What::Refuses(to, why) => format!("{node} refuses {to} its vote: {}", why.in_words()),
            What::Wins(epoch) => format!("{node} wins election {}", nth(epoch)),
            What::TakesEpoch(_) => format!("{node} takes an epoch without a vote"),
            What::GivesUp(why) => format!("{node} gives up an election: {}", why.in_words()),
            What::Expires => format!("{node} has no time left to be elected"),
            What::Accepts => format!("{node} is told to take over"),
            What::Pauses(replica) => format!("{node} pauses writes for {replica}"),
            What::TimesOut => format!("{node} gives up a manual failover"),
            What::Promoted => format!("{node} becomes a primary"),
            What::Demoted => format!("{node} becomes a replica"),
            What::GoesOn => format!("{node} resyncs partially with its new primary"),
            What::StartsOver => format!("{node} resyncs fully with its new primary"),
            What::Learns(owner) => format!("{node} learns that {owner} has slots"),
        }
    }

    /// Whether servers log it. The rest is seen by polls, which are some time apart.
    pub(super) fn is_logged(&self) -> bool {
        !matches!(
            self.what,
            What::Suspects(_) | What::TakesBack(_) | What::Learns(_)
        )
    }

    /// Whether it is a step of a node's own on its way to become a primary or a replica.
    pub(super) fn is_of_takeover(&self) -> bool {
        match self.what {
            What::Plans { .. }
            | What::Asks(_)
            | What::Wins(_)
            | What::GivesUp(_)
            | What::Expires
            | What::Accepts
            | What::TimesOut
            | What::Promoted
            | What::Demoted => true,
            What::Suspects(_)
            | What::Fails(_)
            | What::TakesBack(_)
            | What::Down
            | What::Up
            | What::Moves
            | What::Votes(..)
            | What::Refuses(..)
            | What::TakesEpoch(_)
            | What::Pauses(_)
            | What::GoesOn
            | What::StartsOver
            | What::Learns(_) => false,
        }
    }
}

impl Story {
    /// Sorts what was noted down from several sources, and drops of what a node suspects or learns
    /// all that it knew already.
    pub(super) fn put_in_order(&mut self) {
        self.milestones.sort_by(|a, b| a.at.total_cmp(&b.at));
        let end = self.end;
        self.milestones.retain(|milestone| milestone.at <= end);
        let mut suspected = BTreeSet::new();
        let mut trusted: BTreeMap<(String, String), Millis> = BTreeMap::new();
        let mut moved: BTreeMap<String, Millis> = BTreeMap::new();
        let mut last: BTreeMap<String, What> = BTreeMap::new();
        let mut owners = BTreeMap::new();
        let nodes = &self.nodes;
        let at_first = nodes.iter().filter(|(_, primary)| primary.is_some());
        let mut replicas: BTreeSet<String> = at_first.map(|(node, _)| node.clone()).collect();
        self.milestones.retain(|milestone| {
            let by = milestone.node.clone();
            match &milestone.what {
                What::Suspects(peer) => {
                    let place = (by, peer.clone());
                    // A poll may be answered before what the log has said already.
                    let since = trusted.get(&place).map(|trusted| milestone.at - trusted);
                    since.is_none_or(|since| since > POLL) && suspected.insert(place)
                }
                What::TakesBack(peer) => {
                    let place = (by, peer.clone());
                    let was = suspected.remove(&place);
                    if was {
                        trusted.insert(place, milestone.at);
                    }
                    was
                }
                What::Learns(owner) => {
                    let shard = shard(nodes, owner).to_owned();
                    let before = owners.insert((by, shard.clone()), owner.clone());
                    before.unwrap_or(shard) != *owner
                }
                // Said again after each other reason why it cannot.
                What::Expires => {
                    let before = last.insert(by, milestone.what.clone());
                    before != Some(What::Expires)
                }
                // 8.0 says so of elections that are won, too, and does nothing (until PR 1711).
                What::GivesUp(ElectionReset::EpochTaken) => {
                    !matches!(last.get(&by), Some(What::Wins(_)))
                }
                What::Asks(_) | What::Wins(_) | What::Plans { .. } => {
                    last.insert(by, milestone.what.clone());
                    true
                }
                // Two reasons at a time are two lines of a log, and one move.
                What::Moves => {
                    let before = moved.insert(by, milestone.at);
                    before.is_none_or(|before| milestone.at - before > AT_A_TIME)
                }
                What::Fails(_)
                | What::Down
                | What::Up
                | What::Votes(..)
                | What::Refuses(..)
                | What::TakesEpoch(_)
                | What::GivesUp(ElectionReset::ManualFailover | ElectionReset::Refused)
                | What::Accepts
                | What::Pauses(_)
                | What::TimesOut
                | What::GoesOn
                | What::StartsOver => true,
                What::Promoted => {
                    replicas.remove(&by);
                    true
                }
                // A replica that is started again says so, too, and twice.
                What::Demoted => replicas.insert(by),
            }
        });
    }

    /// Whether a milestone is by chance of the network alone: whether the primary that is to be
    /// replaced votes itself. Linux may keep the request back until that primary knows better, and
    /// no majority needs it.
    fn is_by_chance(&self, milestone: &Milestone) -> bool {
        match &milestone.what {
            What::Votes(to, _) | What::Refuses(to, _) => {
                shard(&self.nodes, to) == shard(&self.nodes, &milestone.node)
            }
            What::Suspects(_)
            | What::Fails(_)
            | What::TakesBack(_)
            | What::Down
            | What::Up
            | What::Plans { .. }
            | What::Moves
            | What::Asks(_)
            | What::Wins(_)
            | What::TakesEpoch(_)
            | What::GivesUp(_)
            | What::Expires
            | What::Accepts
            | What::Pauses(_)
            | What::TimesOut
            | What::Promoted
            | What::Demoted
            | What::GoesOn
            | What::StartsOver
            | What::Learns(_) => false,
        }
    }

    /// The milestones by what they are, each the first time, the second and so on.
    pub(super) fn keyed(&self) -> Vec<(String, &Milestone)> {
        let epochs = self.epochs();
        let mut times: BTreeMap<String, u32> = BTreeMap::new();
        let milestones = self.milestones.iter();
        let milestones = milestones.filter(|milestone| !self.is_by_chance(milestone));
        let keyed = milestones.map(|milestone| {
            let key = milestone.key(&epochs);
            let time = times.entry(key.clone()).or_default();
            *time += 1;
            match *time {
                1 => (key, milestone),
                time => (format!("{key} ({time})"), milestone),
            }
        });
        keyed.collect()
    }

    /// The epochs under which votes were asked for.
    fn epochs(&self) -> BTreeSet<u64> {
        let asked = self.milestones.iter().filter_map(|milestone| {
            if let What::Asks(epoch) = milestone.what {
                Some(epoch)
            } else {
                None
            }
        });
        asked.collect()
    }

    /// Who has which node's slots at the end, as each node sees it.
    pub(super) fn owners(&self) -> BTreeSet<String> {
        let mut owners: BTreeMap<(&str, &str), &str> = BTreeMap::new();
        for milestone in &self.milestones {
            if let What::Learns(owner) = &milestone.what {
                owners.insert((&milestone.node, shard(&self.nodes, owner)), owner);
            }
        }
        let told = owners
            .iter()
            .map(|((by, of), owner)| format!("{by}: {owner} has the slots of {of}"));
        told.collect()
    }

    /// The primaries that have taken slots over or kept them, by their epochs at the end.
    pub(super) fn winners(&self) -> String {
        let mut epochs: BTreeMap<&str, u64> = BTreeMap::new();
        for milestone in &self.milestones {
            if let What::Wins(epoch) | What::TakesEpoch(epoch) = milestone.what {
                epochs.insert(&milestone.node, epoch);
            }
        }
        let mut nodes: Vec<&str> = epochs.keys().copied().collect();
        nodes.sort_by_key(|node| epochs[node]);
        nodes.join(" < ")
    }
}

/// The primary at the start in whose shard a node is.
pub(super) fn shard<'a>(nodes: &'a BTreeMap<String, Option<String>>, node: &'a str) -> &'a str {
    match nodes.get(node) {
        Some(Some(primary)) => primary,
        Some(None) | None => node,
    }
}
