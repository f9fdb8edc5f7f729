//! What Sentinels say to each other and to clients.

use super::note::Note;
use crate::valkey::NodeId;
use rebound_engine::{hashed, memory};

/// A Sentinel of the scenario, counted from zero (`myid`).
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SentinelId(pub u8);

hashed!(struct SentinelId(number));

/// What Sentinel knows of: a node of its primary, or another Sentinel.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum Party {
    /// A primary or a replica.
    Node(NodeId),
    /// Another Sentinel, or itself.
    Sentinel(SentinelId),
}

hashed!(
    enum Party {
        Node(node),
        Sentinel(sentinel),
    }
);

/// `SENTINEL …`, as other Sentinels and clients say it.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum Query {
    /// `IS-MASTER-DOWN-BY-ADDR host port epoch id`
    IsPrimaryDown {
        /// The node that the asker takes for the primary.
        primary: NodeId,
        /// The asker's `current_epoch`.
        epoch: u32,
        /// Who wants to be voted for; none (`*`) if only the state is asked for.
        candidate: Option<SentinelId>,
    },
    /// `GET-MASTER-ADDR-BY-NAME name`
    PrimaryAddress,
    /// `MASTERS`: the address, and whether the primary is down.
    Primaries,
}

hashed!(enum Query {
    IsPrimaryDown { primary, epoch, candidate },
    PrimaryAddress,
    Primaries,
});

/// Whom a Sentinel wants to replace the primary.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct Vote {
    /// `leader`
    pub leader: SentinelId,
    /// `leader_epoch`: each has one vote in an epoch.
    pub epoch: u32,
}

hashed!(struct Vote { leader, epoch });

/// What Sentinel answers, or publishes.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum Answer {
    /// To `IS-MASTER-DOWN-BY-ADDR`.
    PrimaryDown {
        /// Whether it finds that node down.
        down: bool,
        /// Whom it has voted for in this epoch; none (`*`) if it was not asked.
        vote: Option<Vote>,
    },
    /// To `GET-MASTER-ADDR-BY-NAME`, or `MASTERS`.
    Primary {
        /// The primary.
        node: NodeId,
        /// Whether `MASTERS` says that it is down (`s_down` or `o_down`).
        down: bool,
        /// Whether it says `failover_in_progress`. Not in the trace's hash, which has the
        /// Sentinel's own notes.
        failing_over: bool,
    },
    /// An event, on the channel that is called after it.
    Event {
        /// Which.
        what: Note,
        /// The primary: after `+switch-master` the new one.
        primary: NodeId,
        /// Whom it is about: after `+switch-master` the old primary. Not in the trace's hash, which
        /// has the Sentinel's own note.
        about: Party,
        /// Its `current_epoch`; for `+odown`, how many find the primary down. Not in the hash either.
        number: u32,
    },
}

hashed!(
    enum Answer {
        PrimaryDown { down, vote },
        Primary { node, down; not failing_over = false },
        Event { what, primary; not about = Party::Node(NodeId(0)), not number = 0 },
    }
);

/// What a hello message says (`sentinelSendHello`), but for the primary's name, which all Sentinels
/// share.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// Who says it.
    pub from: SentinelId,
    /// Its `current_epoch`.
    pub epoch: u32,
    /// What it takes for the primary.
    pub primary: NodeId,
    /// `config_epoch`: of two primaries, that with the higher one counts.
    pub config_epoch: u32,
}

/// The number of a hello message.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct HelloId(pub u32);

hashed!(struct HelloId(number));

/// The hello messages of a run, which are too long to travel. Equal ones have one number.
#[derive(Debug, Default)]
pub struct Hellos {
    kept: Vec<Hello>,
}

impl Hellos {
    /// Forgets all of them.
    pub fn clear(&mut self) {
        self.kept.clear();
    }

    /// Keeps a message.
    pub fn keep(&mut self, hello: Hello) -> HelloId {
        let known = self.kept.iter().rposition(|kept| *kept == hello);
        let index = known.unwrap_or_else(|| {
            self.kept.push(hello);
            self.kept.len() - 1
        });
        HelloId(index as u32)
    }

    /// What a message says.
    ///
    /// # Panics
    /// If it is not of this run.
    pub fn get(&self, id: HelloId) -> Hello {
        self.kept[id.0 as usize]
    }

    /// Bytes that they take.
    pub fn memory(&self) -> u64 {
        memory::of_list::<Hello>(self.kept.len())
    }
}
