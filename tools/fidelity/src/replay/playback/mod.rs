//! Replays a recording's admin actions, faults and client commands on the model's servers.

mod clients;
mod handshakes;
mod script;

use rebound_engine::{Duration, Time};
use rebound_harness::{Harness, TimedServerLinkEvent};
use rebound_sim::valkey::{
    AddressBook, Behaviour, Config, LinkState, NodeId, RdbDownloadMode, ReplId, Role, ServerEvent,
};

use super::calibration::RecordingCalibration;
use super::clients::RecordedClientTraffic;
use super::command_parser::RecordedCommandParser;
use super::milestones::{FailoverMilestone, FailoverMilestoneTracker};
use super::replies::InfoReplicationState;
use super::script::{ReplayScript, ScriptWaitCondition};
use super::time_map::RecordedToModelTimeMap;
use crate::recording::node_table::NodeTable;
use clients::ClientReplayer;
use handshakes::ReplHandshakeTracker;
use script::ScriptReplayer;

pub use clients::{RawClientReplies, ReplayedCommandReplies};

/// Everything from a recording that its playback needs.
pub struct ReplayPlan {
    pub servers: NodeTable,
    pub reader: RecordedCommandParser,
    pub script: ReplayScript,
    pub clients: RecordedClientTraffic,
    pub calibration: RecordingCalibration,
    pub version: &'static Behaviour,
}

/// An offset of the clients' times from the recorded ones.
///
/// A recorded time is the client's own, and the server read the command later by up to the
/// recorder's lag. Near a phase boundary that changes the result.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplayedClientTiming {
    /// Nanoseconds later, or earlier if negative.
    pub by: i64,
    pub pace: RedirectResendTiming,
}

/// The rule for when a client resends a command after a redirect. The recording has only the times
/// of the redirect and of the next reply.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum RedirectResendTiming {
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
pub struct FinalServerState {
    /// `None` if the process is dead.
    pub state: Option<InfoReplicationState>,
    /// `master_replid` and `master_replid2`.
    pub replids: (ReplId, Option<ReplId>),
}

/// The result of one playback.
pub struct RecordingReplayResult {
    /// The time of each step of the script.
    pub steps: Vec<Time>,
    /// Indices of the steps whose wait timed out.
    pub timed_out: Vec<usize>,
    /// For each step, the reply to its operator command.
    pub operator: Vec<Option<String>>,
    /// For each operator command, the replication offset of its target.
    pub offsets: Vec<Option<u64>>,
    pub milestones: Vec<FailoverMilestone>,
    /// Each server's states, with their start times.
    pub states: Vec<Vec<(Time, InfoReplicationState)>>,
    pub wire: Vec<TimedServerLinkEvent>,
    pub ops: Vec<ReplayedCommandReplies>,
    pub probes: Vec<RawClientReplies>,
    /// The first server's replication ID at the start of the script.
    pub first_replid: ReplId,
    pub final_states: Vec<FinalServerState>,
}

/// The recorders' polling interval. Each poll makes a real server run its event loop.
const POLL: Duration = Duration::millis(5);

/// Returns a harness whose servers and links are as fast as the recorded ones.
fn calibrated_harness(plan: &ReplayPlan) -> Harness {
    let config = Config {
        repl_diskless_sync_delay: plan.calibration.sync_delay,
        snapshot_load: Duration::micros(200),
        ..Config::default()
    };
    let mut harness = Harness::empty(plan.version, config, plan.reader.addresses.clone());

    for (to, _) in plan.servers.nodes() {
        // A full resync from this node takes the recorded time, nearly all of it before the load.
        let others = plan.servers.other_nodes(to);
        let load = others.map(|from| plan.calibration.clocks[usize::from(from.0)].load);
        let load = match plan.version.snapshot_reader {
            RdbDownloadMode::EventLoop => load.max().unwrap_or_default(),
            // Nearly all of the time is the wait for `replicationCron`, which the model has
            // already.
            RdbDownloadMode::Thread => Duration::millis(1),
        };
        let persistence = plan.calibration.clocks[usize::from(to.0)].persistence;
        harness.tune(to, |config| {
            config.snapshot_save = load;
            config.persistence = persistence;
        });

        let path = &plan.calibration.paths[usize::from(to.0)];
        for from in plan.servers.other_nodes(to) {
            for forward in [true, false] {
                harness.delay(from, to, forward, path.latency);
            }
            // In the recording, Nagle's algorithm did not delay the handshake's writes.
            if path.early {
                harness.acknowledge_early(from, to);
            }
        }
    }
    harness
}

/// Plays a recording back. `time_map` converts the clients' recorded times to the model's.
pub fn play(
    plan: &ReplayPlan,
    time_map: &RecordedToModelTimeMap,
    shift: ReplayedClientTiming,
) -> RecordingReplayResult {
    let mut harness = calibrated_harness(plan);
    let mut script = ScriptReplayer::new(plan);
    let mut clients = ClientReplayer::new(plan, time_map, shift);
    let mut tracker = ReplayServerStateTracker {
        milestones: FailoverMilestoneTracker::default(),
        states: plan.servers.nodes().map(|_| Vec::new()).collect(),
    };

    let mut next_poll = Time::ZERO;
    while !script.is_over() {
        // Advance to the next thing that is due.
        let next = harness.next_instant().min(next_poll);
        let next = next.min(script.next_due()).min(clients.next_due());
        harness.advance_to(next);
        if next_poll <= harness.now {
            harness.run_idle_turns();
            next_poll = harness.now + POLL;
        }
        tracker.sample(&mut harness);

        // The script acts before the clients. Sample after each step, so that no state is missed.
        while script.run_due(&mut harness) {
            tracker.sample(&mut harness);
        }
        clients.run_due(&mut harness);
        harness.settle();
        tracker.sample(&mut harness);

        let readable = harness.take_readable();
        script.receive(&mut harness, &readable);
        clients.receive(&mut harness, &readable);
    }

    let final_states = plan.servers.nodes().map(|(node, _)| FinalServerState {
        state: state(&harness, node),
        replids: harness.server(node).replids(),
    });
    RecordingReplayResult {
        final_states: final_states.collect(),
        first_replid: script.first_replid,
        steps: script.step_times,
        timed_out: script.timed_out,
        operator: script.answers,
        offsets: script.offsets,
        milestones: tracker.milestones.passed_milestones,
        states: tracker.states,
        wire: std::mem::take(&mut harness.wire),
        ops: clients.ops,
        probes: clients.probes,
    }
}

/// Returns the state that `INFO` would report, or `None` for a dead process.
fn state(harness: &Harness, node: NodeId) -> Option<InfoReplicationState> {
    let status = harness.server(node).replication_status();
    harness.is_running(node).then_some(InfoReplicationState {
        role: status.role,
        failover: status.failover,
        linked: status.link == LinkState::Up,
    })
}

/// Collects the servers' milestones and states during a playback.
struct ReplayServerStateTracker {
    milestones: FailoverMilestoneTracker,
    states: Vec<Vec<(Time, InfoReplicationState)>>,
}

impl ReplayServerStateTracker {
    fn sample(&mut self, harness: &mut Harness) {
        for (node, event) in std::mem::take(&mut harness.events) {
            self.milestones.observe(harness.now, node, &event);
            // One event loop iteration may pass through a state, and a poll in it would show that.
            if let ServerEvent::Failover { state, .. } = event
                && let Some((_, last)) = self.states[usize::from(node.0)].last().copied()
                && last.failover != state
            {
                let passing = InfoReplicationState {
                    failover: state,
                    ..last
                };
                self.states[usize::from(node.0)].push((harness.now, passing));
            }
        }
        for (index, states) in self.states.iter_mut().enumerate() {
            let node = NodeId(index as u16);
            match state(harness, node) {
                Some(state) if states.last().is_none_or(|(_, last)| *last != state) => {
                    states.push((harness.now, state));
                }
                Some(_) => {}
                None => self.milestones.forget(node),
            }
        }
    }
}

/// Returns whether the condition that the script waits for holds.
fn is_met(wait: ScriptWaitCondition, harness: &Harness, handshakes: &ReplHandshakeTracker) -> bool {
    let linked = |node| harness.server(node).replication_status().link == LinkState::Up;
    let online = |node| {
        let primary = harness
            .primary_of(node)
            .map(|primary| harness.server(primary));
        primary.is_some_and(|primary| primary.has_online(AddressBook::of(node)))
    };
    let replicas: Vec<(NodeId, NodeId)> = (0..harness.len())
        .map(NodeId)
        .filter_map(|node| Some((node, harness.primary_of(node)?)))
        .collect();

    match wait {
        ScriptWaitCondition::Paired => {
            !replicas.is_empty() && replicas.iter().all(|(node, _)| linked(*node))
        }
        ScriptWaitCondition::Failover(node, state) => harness.state(node) == state,
        ScriptWaitCondition::Role(node, Role::Primary) => harness.is_primary(node),
        ScriptWaitCondition::Role(node, Role::Replica) => !harness.is_primary(node),
        ScriptWaitCondition::Linked(node) => linked(node),
        ScriptWaitCondition::Online(node) => {
            // The condition may name the replica, or the primary of several.
            let involves_node =
                |(replica, primary): &&(NodeId, NodeId)| *replica == node || *primary == node;
            let mut pairs = replicas.iter().filter(involves_node).peekable();
            pairs.peek().is_some() && pairs.all(|(replica, _)| online(*replica))
        }
        ScriptWaitCondition::Handshake {
            from,
            to,
            asked,
            answered,
        } => {
            let (requests, replies) = handshakes.request_and_reply_counts(from, to);
            requests >= asked && replies >= answered
        }
        ScriptWaitCondition::PsyncFailover => handshakes.asked_failover,
    }
}
