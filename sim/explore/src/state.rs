//! The state of an exploration: every process, what is on its way, and what may still happen.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use rebound_engine::Time;
use rebound_sim::client::{Client, ConnSlot};
use rebound_sim::valkey::{Config, Server, Snapshots, WriteId};
use xxhash_rust::xxh3::Xxh3Default;

use crate::found::Broken;
use crate::wire::{Wire, WireState};

/// Something that most steps leave as it is: states share it, with its hash.
#[derive(Clone, Debug)]
pub(crate) struct Kept<T>(Arc<Printed<T>>);

#[derive(Clone, Debug)]
struct Printed<T> {
    value: T,
    /// Its hash, unless it has changed since.
    print: Option<u64>,
}

impl<T: Clone + Hash> Kept<T> {
    pub(crate) fn new(value: T) -> Kept<T> {
        Kept(Arc::new(Printed { value, print: None }))
    }

    pub(crate) fn get(&self) -> &T {
        &self.0.value
    }

    /// To change it, for this state alone.
    pub(crate) fn change(&mut self) -> &mut T {
        let own = Arc::make_mut(&mut self.0);
        own.print = None;
        &mut own.value
    }

    /// To change it, if that has been done since its hash was taken.
    pub(crate) fn changed(&mut self) -> Option<&mut T> {
        match self.0.print {
            Some(_) => None,
            None => Some(self.change()),
        }
    }

    /// Its hash, which is taken if it has changed. What is equal is kept once.
    fn seal(&mut self, known: &mut Known<T>) -> u64 {
        if let Some(print) = self.0.print {
            return print;
        }
        let print = print(&self.0.value);
        match known.entry(print) {
            Entry::Occupied(one) => self.0 = Arc::clone(one.get()),
            Entry::Vacant(place) => {
                Arc::make_mut(&mut self.0).print = Some(print);
                place.insert(Arc::clone(&self.0));
            }
        }
        print
    }
}

/// Everything of a kind that any state has had, by its hash.
type Known<T> = BTreeMap<u64, Arc<Printed<T>>>;

/// All parts that any state has had.
#[derive(Default)]
pub(crate) struct Parts {
    processes: Known<Process>,
    clients: Known<Client>,
    wires: Known<WireState>,
    snapshots: Known<Snapshots>,
}

fn print(value: &impl Hash) -> u64 {
    let mut hasher = Xxh3Default::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// A node's process.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Process {
    pub server: Server,
    pub config: Config,
}

/// A node.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub process: Kept<Process>,
    pub up: bool,
}

impl Node {
    /// Whether it is a primary that is up.
    pub(crate) fn leads(&self) -> bool {
        self.up && self.process.get().server.primary().is_none()
    }
}

/// A client.
#[derive(Clone, Debug)]
pub(crate) struct Calling {
    pub client: Kept<Client>,
    /// Whether it has begun.
    pub begun: bool,
    /// Nobody looks at it any more.
    pub left: bool,
    /// What its next commands are, in the digits of a number: the next one first.
    pub program: u32,
    pub next_write: WriteId,
}

/// What may still happen.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Left {
    pub losses: u8,
    pub crashes: u8,
    pub waits: u8,
}

impl Left {
    /// Whether nothing is left.
    pub(crate) fn is_spent(self) -> bool {
        let Left {
            losses,
            crashes,
            waits,
        } = self;
        (losses, crashes, waits) == (0, 0, 0)
    }
}

/// A state of an exploration.
#[derive(Clone)]
pub(crate) struct State {
    pub(crate) now: Time,
    pub(crate) nodes: Vec<Node>,
    pub(crate) callers: Vec<Calling>,
    pub(crate) wires: Vec<Wire>,
    /// Attempts of clients to connect that will fail, and when.
    pub(crate) failing: Vec<(Time, u8, ConnSlot)>,
    pub(crate) snapshots: Kept<Snapshots>,
    /// Steps of the scenario that were taken.
    pub(crate) steps: u8,
    pub(crate) left: Left,
    /// When it is over if nothing but time passes.
    pub(crate) until: Time,
    /// Since when there have been several primaries, if there are.
    pub(crate) several_since: Option<Time>,
    /// Writes that clients have had acknowledged, one bit each.
    pub(crate) acknowledged: u64,
    pub(crate) broken: Broken,
    /// Of all of this.
    print: u64,
    /// How many steps led to it, which does not make it another state.
    pub(crate) depth: u32,
}

impl State {
    pub(crate) fn new(nodes: Vec<Node>, callers: Vec<Calling>, left: Left) -> State {
        State {
            now: Time::ZERO,
            nodes,
            callers,
            wires: Vec::new(),
            failing: Vec::new(),
            snapshots: Kept::new(Snapshots::default()),
            steps: 0,
            left,
            until: Time::NEVER,
            several_since: None,
            acknowledged: 0,
            broken: Broken::default(),
            print: 0,
            depth: 0,
        }
    }

    /// Brings what has no order into one, and takes the state's hash.
    pub(crate) fn seal(&mut self, parts: &mut Parts) {
        self.wires.retain(|wire| !wire.is_over());
        self.wires.sort_by_key(|wire| (wire.opener, wire.to));
        let State {
            depth: _,
            now,
            nodes,
            callers,
            wires,
            failing,
            snapshots,
            steps,
            left,
            until,
            several_since,
            acknowledged,
            broken,
            print,
        } = self;
        let mut hasher = Xxh3Default::new();
        for node in nodes {
            let process = node.process.seal(&mut parts.processes);
            (process, node.up).hash(&mut hasher);
        }
        for caller in callers {
            let client = caller.client.seal(&mut parts.clients);
            let Calling {
                client: _,
                begun,
                left,
                program,
                next_write,
            } = caller;
            (client, begun, left, program, next_write).hash(&mut hasher);
        }
        for wire in wires {
            wire.state.seal(&mut parts.wires).hash(&mut hasher);
        }
        let snapshots = snapshots.seal(&mut parts.snapshots);
        (now, failing, snapshots, steps).hash(&mut hasher);
        (left, until, several_since, acknowledged, broken).hash(&mut hasher);
        *print = hasher.finish();
    }
}

impl Hash for State {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.print);
    }
}

/// States with the same hash are the same.
impl PartialEq for State {
    fn eq(&self, other: &State) -> bool {
        self.print == other.print
    }
}

/// A state as somebody reads it who goes from one to the next.
impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "at {}, {:?} left", self.now, self.left)?;
        for (number, node) in self.nodes.iter().enumerate() {
            let server = &node.process.get().server;
            let role = match (node.up, server.primary()) {
                (false, _) => "dead".to_owned(),
                (true, None) => "primary".to_owned(),
                (true, Some(primary)) => format!("replica of node {}", primary.0),
            };
            let (failover, offset) = (server.failover_state().name(), server.offset());
            writeln!(f, "node {number}: {role}, {failover}, offset {offset}")?;
        }
        for wire in &self.wires {
            writeln!(f, "{:?} > node {}", wire.opener, wire.to.0)?;
            for (way, items) in ["sends", "is sent"].iter().zip(&wire.ways) {
                for item in items {
                    writeln!(f, "    {way} {:?}", item.what)?;
                }
            }
        }
        Ok(())
    }
}
