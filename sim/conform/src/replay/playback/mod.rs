//! Playback of a recording's script and clients on the model's servers.

mod clients;
mod handshakes;
mod script;

use rebound_engine::{Duration, Time};
use rebound_sim::valkey::{
    AddressBook, Behaviour, Config, LinkState, NodeId, Note, ReplId, Role, SnapshotReader,
};

use super::calibration::Evidence;
use super::clients::Clients;
use super::command_parser::Words;
use super::milestones::{Milestone, Passing};
use super::replies::NodeState;
use super::script::{Script, Wait};
use super::time_map::TimeMap;
use crate::harness::{Bench, Passed};
use crate::recording::node_table::Members;
use clients::Crowd;
use handshakes::Talks;
use script::Stage;

pub use clients::{OpReplies, ProbeReplies};

/// Everything from a recording that its playback needs.
pub struct Plan {
    pub members: Members,
    pub words: Words,
    pub script: Script,
    pub clients: Clients,
    pub evidence: Evidence,
    pub behaviour: &'static Behaviour,
}

/// An offset of the clients' times from the recorded ones.
///
/// A recorded time is the client's own, and the server read the command later by up to the
/// recorder's lag. Near a phase boundary that changes the result.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct Shift {
    /// Nanoseconds later, or earlier if negative.
    pub by: i64,
    pub pace: Pace,
}

/// The rule for when a client resends a command after a redirect. The recording has only the times
/// of the redirect and of the next reply.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum Pace {
    /// Reproduces each short recorded gap between replies, and makes the last attempt promptly.
    #[default]
    AsRecorded,
    /// Resends immediately.
    AtOnce,
    /// Reproduces the last gap too, as if the server had been slow to read that attempt.
    Late,
}

/// A server's state at the end of a playback.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Ending {
    /// `None` if the process is dead.
    pub state: Option<NodeState>,
    /// `master_replid` and `master_replid2`.
    pub replids: (ReplId, Option<ReplId>),
    pub offset: u64,
}

/// The result of one playback.
pub struct Played {
    /// The time of each step of the script.
    pub steps: Vec<Time>,
    /// Indices of the steps whose wait timed out.
    pub in_vain: Vec<usize>,
    /// For each step, the operator's reply and its time.
    pub operator: Vec<Option<(Time, String)>>,
    /// For each operator command, the replication offset of its target.
    pub offsets: Vec<Option<u64>>,
    pub milestones: Vec<Milestone>,
    /// Each server's states, with their start times.
    pub states: Vec<Vec<(Time, NodeState)>>,
    pub wire: Vec<Passed>,
    pub ops: Vec<OpReplies>,
    pub probes: Vec<ProbeReplies>,
    /// The first server's replication ID at the start of the script.
    pub first_replid: ReplId,
    pub endings: Vec<Ending>,
}

/// The recorders' polling interval. Each poll makes a real server run its event loop.
const POLL: Duration = Duration::millis(5);

/// Plays a recording back. `time_map` converts the clients' recorded times to the model's.
pub fn play(plan: &Plan, time_map: &TimeMap, shift: Shift) -> Played {
    let config = Config {
        repl_diskless_sync_delay: plan.evidence.sync_delay,
        snapshot_load: Duration::micros(200),
        ..Config::default()
    };
    let mut bench = Bench::empty(plan.behaviour, config, plan.words.addresses.clone());
    for (to, _) in plan.members.nodes() {
        // A full resync from this node takes the recorded time, nearly all of it before the load.
        let others = plan.members.nodes().filter(|(from, _)| *from != to);
        let load = others.map(|(from, _)| plan.evidence.clocks[usize::from(from.0)].load);
        let load = match plan.behaviour.snapshot_reader {
            SnapshotReader::EventLoop => load.max().unwrap_or_default(),
            // Nearly all of the time is the wait for `replicationCron`, which the model has
            // already.
            SnapshotReader::Thread => Duration::millis(1),
        };
        let persistence = plan.evidence.clocks[usize::from(to.0)].persistence;
        bench.tune(to, |config| {
            config.snapshot_save = load;
            config.persistence = persistence;
        });
        let path = &plan.evidence.paths[usize::from(to.0)];
        for (from, _) in plan.members.nodes().filter(|(from, _)| *from != to) {
            for forward in [true, false] {
                bench.delay(from, to, forward, path.latency);
            }
            if path.early {
                bench.acknowledge_early(from, to);
            }
        }
    }
    let mut stage = Stage::new(plan);
    let mut crowd = Crowd::new(plan, time_map, shift);
    let mut watch = Watch::new(plan);
    let mut nudge = Time::ZERO;
    while !stage.is_over() {
        let next = bench.next_instant().min(nudge);
        let next = next.min(stage.next_due()).min(crowd.next_due());
        bench.go_to(next);
        if nudge <= bench.now {
            bench.nudge();
            nudge = bench.now + POLL;
        }
        watch.look(&mut bench);
        while stage.proceed(&mut bench) {
            watch.look(&mut bench);
        }
        crowd.proceed(&mut bench);
        bench.settle();
        watch.look(&mut bench);
        let news = bench.news();
        stage.hear(&mut bench, &news);
        crowd.hear(&mut bench, &news);
    }
    let endings = plan.members.nodes().map(|(node, _)| Ending {
        state: state(&bench, node),
        replids: bench.server(node).replids(),
        offset: bench.server(node).offset(),
    });
    Played {
        endings: endings.collect(),
        first_replid: stage.first_replid,
        steps: stage.taken,
        in_vain: stage.in_vain,
        operator: stage.answers,
        offsets: stage.offsets,
        milestones: watch.passing.passed,
        states: watch.states,
        wire: std::mem::take(&mut bench.wire),
        ops: crowd.ops,
        probes: crowd.probes,
    }
}

/// Returns the state that `INFO` would report, or `None` for a dead process.
fn state(bench: &Bench, node: NodeId) -> Option<NodeState> {
    let belief = bench.server(node).belief();
    bench.is_running(node).then_some(NodeState {
        role: belief.role,
        failover: belief.failover,
        linked: belief.link == LinkState::Up,
    })
}

/// Collects the servers' milestones and states during a playback.
struct Watch {
    passing: Passing,
    states: Vec<Vec<(Time, NodeState)>>,
}

impl Watch {
    fn new(plan: &Plan) -> Watch {
        Watch {
            passing: Passing::default(),
            states: plan.members.nodes().map(|_| Vec::new()).collect(),
        }
    }

    fn look(&mut self, bench: &mut Bench) {
        for (node, note) in std::mem::take(&mut bench.events) {
            self.passing.note(bench.now, node, &note);
            // One event loop iteration may pass through a state, and a poll in it would show that.
            if let Note::Failover { state, .. } = note
                && let Some((_, last)) = self.states[usize::from(node.0)].last().copied()
                && last.failover != state
            {
                let passing = NodeState {
                    failover: state,
                    ..last
                };
                self.states[usize::from(node.0)].push((bench.now, passing));
            }
        }
        for (index, states) in self.states.iter_mut().enumerate() {
            let node = NodeId(index as u16);
            match state(bench, node) {
                Some(state) if states.last().is_none_or(|(_, last)| *last != state) => {
                    states.push((bench.now, state));
                }
                Some(_) => {}
                None => self.passing.forget(node),
            }
        }
    }
}

/// Returns whether the condition that the script waits for holds.
fn is_met(wait: Wait, bench: &Bench, talks: &Talks) -> bool {
    let linked = |node| bench.server(node).belief().link == LinkState::Up;
    let online = |node| {
        let primary = bench.primary_of(node).map(|primary| bench.server(primary));
        primary.is_some_and(|primary| primary.has_online(AddressBook::of(node)))
    };
    let replicas: Vec<(NodeId, NodeId)> = (0..bench.len())
        .map(NodeId)
        .filter_map(|node| Some((node, bench.primary_of(node)?)))
        .collect();
    match wait {
        Wait::Paired => !replicas.is_empty() && replicas.iter().all(|(node, _)| linked(*node)),
        Wait::Failover(node, state) => bench.state(node) == state,
        Wait::Role(node, Role::Primary) => bench.is_primary(node),
        Wait::Role(node, Role::Replica) => !bench.is_primary(node),
        Wait::Linked(node) => linked(node),
        Wait::Online(node) => {
            let of = |(one, primary): &&(NodeId, NodeId)| *one == node || *primary == node;
            let mut meant = replicas.iter().filter(of).peekable();
            meant.peek().is_some() && meant.all(|(one, _)| online(*one))
        }
        Wait::Said {
            from,
            to,
            asked,
            answered,
        } => {
            let (said, heard) = talks.of(from, to);
            said >= asked && heard >= answered
        }
        Wait::PsyncFailover => talks.asked_failover,
    }
}
