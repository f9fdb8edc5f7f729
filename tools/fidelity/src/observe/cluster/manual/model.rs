//! Simulates the `CLUSTER FAILOVER` that was recorded on real servers, for comparison.

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_engine::Time;
use rebound_sim::client::{ClientEvent, CommandOutcome};
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{
    Addr, AddressBook, Behaviour, ClusterEvent, ClusterFailover, CommandKind, HashSlot, NodeId,
    RedirectKind, Reply, Role, ServerEvent,
};
use rebound_sim::{ScenarioRunner, scenario};

use super::run::{
    CommandHopReply, CommandWithReplies, ManualFailoverHistory, ManualFailoverMilestone,
};
use crate::observe::live_plan::use_loopback_tcp;

/// The time of `CLUSTER FAILOVER`, in milliseconds.
const START: f64 = 1_000.0;

/// Follows `MOVED` at once and stays at the target. The limit exceeds every recorded chain and only
/// ends infinite loops.
const POLICY: &str = r#"{"preset": "valkey-cli-cluster", "max_redirects": 16}"#;

/// Returns the scenario. One-shot clients stand in for recorded clients that send every command to
/// the same node first.
fn scenario_json(how: ClusterFailover, paths: &str) -> String {
    let how = match how {
        ClusterFailover::Agreed => "",
        ClusterFailover::Force => " FORCE",
        ClusterFailover::Takeover => " TAKEOVER",
    };
    let arrivals = ["a", "b", "c", "d"].map(|node| {
        format!(
            r#"{{"name": "at-{node}", "count": 150, "start": "{node}", "arrive": {{"from": "950ms", "to": "2300ms"}},
                "library": {POLICY}, "workload": {{"keys": 1, "commands": 1}}}},
               {{"name": "just-then-at-{node}", "count": 60, "start": "{node}", "arrive": {{"from": "999ms", "to": "1003ms"}},
                "library": {POLICY}, "workload": {{"keys": 1, "commands": 1}}}}"#
        )
    });
    format!(
        r#"{{"name": "recorded", "cluster": {{}},
        "nodes": [{{"name": "a", "slots": ["10923-16383"]}}, {{"name": "b", "replica_of": "a"}},
            {{"name": "c", "slots": ["0-5460"]}}, {{"name": "d", "slots": ["5461-10922"]}}],
        "network": {{"latency": {{"uniform": {{"low": "30us", "high": "100us"}}}}, "paths": [{paths}]}},
        "clients": [{{"name": "steady", "count": 6, "start": "a", "library": {POLICY},
            "workload": {{"keys": 1}}}}, {}],
        "timeline": [{{"at": "1s", "do": {{"command": {{"node": "b", "run": ["CLUSTER FAILOVER{how}"]}}}}}}],
        "phases": {{"faults_until": "2s", "load_until": "3s"}}}}"#,
        arrivals.join(", ")
    )
}

/// Runs the manual failover once for each seed. `paths` is the JSON content of the scenario's
/// `network.paths`.
///
/// # Errors
/// Fails if `paths` is not valid in a scenario.
pub fn model_runs(
    version: &'static Behaviour,
    how: ClusterFailover,
    paths: &str,
    seeds: std::ops::Range<u64>,
) -> Result<Vec<ManualFailoverHistory>, scenario::ScenarioError> {
    let mut plan = scenario::parse(&scenario_json(how, paths), "the recorded cluster")?;
    use_loopback_tcp(&mut plan, !paths.is_empty());
    let mut runner = ScenarioRunner::new(Arc::new(plan), version);
    let run = |seed| {
        let mut trace: Vec<Record> = Vec::new();
        runner.run(seed, &mut trace);
        read_trace(format!("model, seed {seed}"), how, &trace)
    };
    Ok(seeds.map(run).collect())
}

fn to_millis(at: Time) -> f64 {
    at.nanos() as f64 / 1e6 - START
}

fn node_letter(node: NodeId) -> char {
    "abcd".chars().nth(usize::from(node.0)).unwrap_or('?')
}

fn node_at(addr: Addr) -> char {
    let found = (0..4).map(NodeId).find(|n| AddressBook::of(*n) == addr);
    found.map_or('?', node_letter)
}

/// Formats a redirect with `SLOT` in place of the slot number, because recordings use another key.
fn redirect_text(via: RedirectKind) -> String {
    if via == RedirectKind::Moved(HashSlot::of_key(0, 1)) {
        "MOVED SLOT".to_owned()
    } else {
        via.to_string()
    }
}

/// Returns the marks that a real log would yield for a cluster event, each with its number.
fn expected_log_marks(node: NodeId, what: ClusterEvent) -> Vec<(&'static str, Option<u64>)> {
    match what {
        ClusterEvent::ManualFailoverStarted { replica } if replica == node => {
            vec![("accepted", None)]
        }
        ClusterEvent::ManualFailoverStarted { .. } => vec![("paused", None)],
        ClusterEvent::ElectionPlanned { delay, .. } => {
            vec![("planned", Some(delay.0 / 1_000_000))]
        }
        ClusterEvent::ElectionStarted { epoch } => vec![("election", Some(epoch))],
        ClusterEvent::Voted { epoch, .. } => vec![("voted", Some(epoch))],
        ClusterEvent::ElectionWon { epoch } => vec![("won", None), ("epoch", Some(epoch))],
        ClusterEvent::EpochTaken { epoch, .. } => vec![("epoch", Some(epoch))],
        ClusterEvent::PossiblyFailing { .. }
        | ClusterEvent::CannotFailOver { .. }
        | ClusterEvent::ElectionMoved { .. }
        | ClusterEvent::ElectionReset { .. }
        | ClusterEvent::Failed { .. }
        | ClusterEvent::Reachable { .. }
        | ClusterEvent::State { .. }
        | ClusterEvent::VoteRefused { .. }
        | ClusterEvent::ShardJoined { .. }
        | ClusterEvent::NodeMet { .. }
        | ClusterEvent::NodeForgotten { .. }
        | ClusterEvent::ManualFailoverEnded { .. }
        | ClusterEvent::SlotsMoved { .. }
        | ClusterEvent::SlotMigration { .. } => Vec::new(),
    }
}

/// Converts a trace to the form in which recordings are read.
#[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
fn read_trace(name: String, how: ClusterFailover, trace: &[Record]) -> ManualFailoverHistory {
    // A trace has exact times, so it needs smaller margins than the timestamps of logs.
    let mut run = ManualFailoverHistory {
        blur: 0.25,
        clock: 0.0,
        ..ManualFailoverHistory::new(name, how, START)
    };

    // The commands that have been issued and have not ended, by client and number.
    let mut open = BTreeMap::new();
    for record in trace {
        let at = to_millis(record.at);
        match record.event {
            Event::Node(node, ServerEvent::Cluster(what)) => {
                for (what, number) in expected_log_marks(node, what) {
                    add_mark(&mut run, at, node_letter(node), what, number);
                }
            }
            Event::Node(node, ServerEvent::Role { role, offset, .. }) if at > 0.0 => {
                add_role_marks(&mut run, at, (node_letter(node), role), offset);
            }
            Event::Node(_, ServerEvent::Operator { reply, .. }) => {
                run.reply = if reply == Reply::Ok {
                    "+OK".to_owned()
                } else {
                    format!("{reply:?}")
                };
            }
            Event::Client(client, ClientEvent::Issued { command, kind, .. }) => {
                let op = CommandWithReplies {
                    command: if kind == CommandKind::Set {
                        "SET"
                    } else {
                        "GET"
                    },
                    sent: at,
                    steps: Vec::new(),
                };
                open.insert((client, command), op);
            }
            Event::Client(
                client,
                ClientEvent::Hop {
                    command,
                    from,
                    to,
                    via,
                    ..
                },
            ) => {
                run.redirect = redirect_text(via);
                if let Some(op) = open.get_mut(&(client, command)) {
                    op.steps.push(CommandHopReply {
                        node: node_letter(from),
                        answer: format!("moved {}", node_at(to)),
                        at,
                    });
                }
            }
            Event::Client(
                client,
                ClientEvent::Ended {
                    command,
                    outcome,
                    hops,
                    from,
                    ..
                },
            ) => {
                run.redirects[hops.min(3) as usize] += 1;
                if let Some(mut op) = open.remove(&(client, command)) {
                    let answer = match (outcome, op.command) {
                        (CommandOutcome::Served, "SET") => "ok".to_owned(),
                        (CommandOutcome::Served, _) => "value".to_owned(),
                        (other, _) => other.code().unwrap_or("served").to_owned(),
                    };
                    let node = node_at(from);
                    op.steps.push(CommandHopReply { node, answer, at });
                    run.ops.push(op);
                }
            }
            _ => {}
        }
    }
    run
}

fn add_mark(run: &mut ManualFailoverHistory, at: f64, node: char, what: &str, number: Option<u64>) {
    let what = format!("{node} {what}");
    run.marks.push(ManualFailoverMilestone { at, what, number });
}

/// Adds the marks that a real log would yield for the promotion of `b` or the demotion of `a`.
fn add_role_marks(run: &mut ManualFailoverHistory, at: f64, change: (char, Role), offset: u64) {
    if change == ('b', Role::Primary) {
        if run.how == ClusterFailover::Takeover {
            add_mark(run, at, 'b', "won", None);
        }
        add_mark(run, at, 'b', "takes-over-from", Some(offset + 1));
    } else if change == ('a', Role::Replica) && run.at("a demoted").is_none() {
        add_mark(run, at, 'a', "demoted", None);
        add_mark(run, at, 'a', "asks-from", Some(offset + 1));
    }
}
