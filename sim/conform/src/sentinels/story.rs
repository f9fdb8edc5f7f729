//! What a run shows, real or modelled, in the same words: which Sentinel said what, and when, and what
//! clients had of it.

use std::collections::{BTreeMap, BTreeSet};

use super::Millis;
use rebound_sim::sentinel::Note;

/// One run, from the first thing that is done.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Story {
    /// By how much the machine was late at most; nothing for the model.
    pub late: Millis,
    /// When it ends.
    pub end: Millis,
    /// The primary that they watch at first.
    pub primary: String,
    /// What Sentinels said, in order of time.
    pub said: Vec<Said>,
    /// What clients had of it. Client libraries are called by their names.
    pub clients: BTreeMap<String, Client>,
    /// Writes that were acknowledged, and how many of them are gone.
    pub writes: (u64, u64),
}

/// What a client had of a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Client {
    /// When commands were served, and by which node, where that is known.
    pub served: Vec<(Millis, String)>,
    /// How many errors its application was given.
    pub errors: u64,
}

impl Client {
    /// The end of the longest time without a served command, if that is longer than `pause`.
    pub fn served_again(&self, pause: Millis) -> Option<Millis> {
        let mut longest = (pause, None);
        for pair in self.served.windows(2) {
            let (before, after) = (pair[0].0, pair[1].0);
            if after > 0.0 && after - before > longest.0 {
                longest = (after - before, Some(after));
            }
        }
        longest.1
    }

    /// When another node than the old primary first served it.
    pub fn moved(&self) -> Option<Millis> {
        let mut served = self.served.iter();
        let moved = served.find(|(at, node)| *at > 0.0 && !node.is_empty() && node != "a");
        moved.map(|(at, _)| *at)
    }
}

/// Something that a Sentinel said.
#[derive(Clone, Debug, PartialEq)]
pub struct Said {
    /// When, in milliseconds since the first thing that was done.
    pub at: Millis,
    /// Which Sentinel: `s1`, `s2`.
    pub by: String,
    /// What.
    pub what: Note,
    /// About whom: a node or a Sentinel.
    pub about: String,
}

/// A time that runs are compared by.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Time {
    /// The first Sentinel finds the primary down.
    Down,
    /// The first quorum does.
    ObjectivelyDown,
    /// A leader is elected.
    Elected,
    /// Somebody gives up, since nobody was.
    NotElected,
    /// It has told a replica to be a primary, or the primary to hand over.
    Ordered,
    /// The replica says that it is a primary.
    Promoted,
    /// The first Sentinel switches.
    FirstSwitch,
    /// The last one does: the leader.
    LastSwitch,
    /// The old primary is made a replica.
    Converted,
    /// A replica that follows somebody else is told whom to follow.
    Fixed,
    /// All clients are served again.
    ServedAgain,
}

impl Time {
    /// All of them, in the order in which they come.
    pub const ALL: [Time; 11] = [
        Time::Down,
        Time::ObjectivelyDown,
        Time::Elected,
        Time::NotElected,
        Time::Ordered,
        Time::Promoted,
        Time::FirstSwitch,
        Time::LastSwitch,
        Time::Converted,
        Time::Fixed,
        Time::ServedAgain,
    ];

    /// In a word or two.
    pub const fn name(self) -> &'static str {
        match self {
            Time::Down => "sdown",
            Time::ObjectivelyDown => "odown",
            Time::Elected => "elected",
            Time::NotElected => "not elected",
            Time::Ordered => "ordered",
            Time::Promoted => "promoted",
            Time::FirstSwitch => "first switch",
            Time::LastSwitch => "last switch",
            Time::Converted => "converted",
            Time::Fixed => "fixed",
            Time::ServedAgain => "clients back",
        }
    }
}

/// Libraries that were recorded, as their lines are called. In the model each has a preset of that name,
/// with `-sentinel` behind it.
pub const LIBRARIES: [&str; 5] = ["redis-py", "valkey-py", "ioredis", "iovalkey", "node-redis"];

/// Between two commands of a client that is served lies less.
const PAUSE: Millis = 300.0;

impl Story {
    /// When something first happened, if it did.
    pub fn time(&self, of: Time) -> Option<Millis> {
        let first = |what: Note, about: Option<&str>| {
            let mut said = self.said.iter();
            let found = said
                .find(|said| said.what == what && about.is_none_or(|about| said.about == about));
            found.map(|said| said.at)
        };
        match of {
            Time::Down => first(Note::Down, Some(&self.primary)),
            Time::ObjectivelyDown => first(Note::ObjectivelyDown, None),
            Time::Elected => first(Note::ElectedLeader, None),
            Time::NotElected => first(Note::NotElected, None),
            Time::Ordered => first(Note::WaitPromotion, None),
            Time::Promoted => first(Note::Promoted, None),
            Time::FirstSwitch => first(Note::SwitchPrimary, None),
            Time::LastSwitch => {
                let switches = self.said.iter().rev();
                let mut switches = switches.filter(|said| said.what == Note::SwitchPrimary);
                switches.next().map(|said| said.at)
            }
            Time::Converted => first(Note::ConvertToReplica, Some(&self.primary)),
            Time::Fixed => first(Note::FixReplica, None),
            Time::ServedAgain => {
                let clients = self.clients.iter();
                let own = clients.filter(|(name, _)| !LIBRARIES.contains(&name.as_str()));
                let pause = PAUSE + 2.0 * self.late;
                own.filter_map(|(_, client)| client.served_again(pause))
                    .reduce(Millis::max)
            }
        }
    }

    /// The share of acknowledged writes that are gone, in parts of a hundred.
    pub fn lost(&self) -> Millis {
        let (acknowledged, lost) = self.writes;
        100.0 * lost as f64 / acknowledged.max(1) as f64
    }

    /// What was said, by roles instead of names: which replica is promoted and who leads is up to
    /// chance. What a Sentinel says again has a number.
    pub(super) fn by_role(&self) -> Vec<(String, Millis)> {
        let mut times: BTreeMap<(String, String), u32> = BTreeMap::new();
        let promoted = self.first_about(Note::Selected);
        let leaders: BTreeSet<&str> = self
            .said
            .iter()
            .filter(|said| said.what == Note::ElectedLeader)
            .map(|said| said.by.as_str())
            .collect();
        let whom = |said: &Said| match said.about.as_str() {
            about if about == self.primary => "the old primary",
            about if about == said.by => "itself",
            about if about.starts_with('s') => "another",
            about if Some(about) == promoted => "the selected replica",
            _ => "the other replica",
        };
        let told = |said: &Said| {
            let by = if leaders.contains(said.by.as_str()) {
                "the leader"
            } else {
                "another Sentinel"
            };
            let key = format!("{by}: {} {}", said.what.name(), whom(said));
            let nth = times.entry((said.by.clone(), key.clone())).or_default();
            *nth += 1;
            let key = match *nth {
                1 => key,
                nth => format!("{key} ({nth}.)"),
            };
            (key, said.at)
        };
        self.said.iter().map(told).collect()
    }

    fn first_about(&self, what: Note) -> Option<&str> {
        let mut said = self.said.iter();
        let first = said.find(|said| said.what == what);
        first.map(|said| said.about.as_str())
    }
}
