//! Tests of the reconstructed state at known instants of a run.

use std::sync::Arc;

use super::*;
use rebound_net::CloseReason;
use rebound_sim::client::{ClientEvent, CommandOutcome, ReadResult, WriteRange, WrittenKeys};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{
    Addr, ClusterEvent, CommandKind, FailoverState, Gate, GateVerdict, Redirect, RedirectKind,
    ReplicationStatus, Request, RequestTag, ServerEvent, WriteId,
};
use rebound_sim::world::ScenarioRunner;

fn plan(name: &str) -> Arc<Plan> {
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("scenarios")
        .join(name);
    Arc::new(rebound_sim::scenario::load(&path).expect("a shipped scenario"))
}

fn trace(plan: &Arc<Plan>, version: &'static Behaviour, seed: u64) -> Vec<Record> {
    let mut records = Vec::new();
    ScenarioRunner::new(plan.clone(), version).run(seed, &mut records);
    records
}

/// Returns the state just after the first record that `wanted` matches.
fn after(plan: &Arc<Plan>, records: &[Record], wanted: impl Fn(&Event) -> bool) -> RunState {
    let mut run = RunState::new(plan, plan.version);
    for record in records {
        run.observe(record);
        if wanted(&record.event) {
            return run;
        }
    }
    panic!("no such record");
}

#[test]
fn between_demotion_and_promotion_both_are_replicas() {
    let plan = plan("handover-slow.json");
    let records = trace(&plan, plan.version, 1);
    let run = after(&plan, &records, |event| {
        matches!(event, Event::Client(_, ClientEvent::Hop { hops: 4, .. }))
    });
    let old = run.node_state(NodeId(0));
    let new = run.node_state(NodeId(1));
    assert_eq!(
        old.to_string(),
        "replica of new, failover-in-progress to new, link down, 22 postponed; \
         its path to new is clogged: packets are held"
    );
    assert!(
        new.to_string().starts_with("replica of old, link up"),
        "{new}"
    );
    let Some(ChangedHost::Client(client)) = run.changed().first().copied() else {
        panic!("a client follows a redirect");
    };
    let client = run.client_state(client);
    assert_eq!((client.open[0].hops, client.open[0].bounces), (4, 3));
    assert!(
        client.to_string().contains("(redirect 4, bounce 3)"),
        "{client}"
    );
}

#[test]
fn all_is_quiet_at_the_end() {
    let plan = plan("handover-slow.json");
    let records = trace(&plan, plan.version, 1);
    let mut run = RunState::new(&plan, plan.version);
    for record in &records {
        run.observe(record);
    }
    let report = run.report(1, (0..plan.clients()).map(ClientId));
    assert_eq!(report.records, records.len() as u64);
    assert_eq!(report.nodes[1].to_string(), "primary");
    assert_eq!(report.nodes[0].to_string(), "replica of new, link up");
    assert!(report.clients.iter().all(|client| client.open.is_empty()));
    let served: u64 = report.clients.iter().map(|client| client.served).sum();
    let ended =
        |record: &&Record| matches!(record.event, Event::Client(_, ClientEvent::Ended { .. }));
    assert_eq!(served, records.iter().filter(ended).count() as u64);
}

#[test]
fn postponed_commands_are_counted_until_they_are_released() {
    let plan = plan("handover-slow.json");
    let version = rebound_sim::scenario::version_named("8.0.1").expect("a version");
    let records = trace(&plan, version, 1);
    let mut run = RunState::new(&plan, version);
    let mut most = 0;
    for record in &records {
        run.observe(record);
        let old = run.node_state(NodeId(0));
        most = most.max(old.postponed);
        if matches!(record.event, Event::Node(node, ServerEvent::Released { .. }) if node == NodeId(0))
        {
            assert_eq!(old.postponed, 0);
        }
        if let Event::Node(
            NodeId(0),
            ServerEvent::Gate {
                verdict: GateVerdict::Postponed(gate),
                ..
            },
        ) = record.event
        {
            // Writes wait for the pause; then 8.0.1 holds what it would redirect.
            let expected = if old.failover == FailoverState::WaitForSync.name() {
                Gate::ClientPause
            } else {
                Gate::StandaloneRedirect
            };
            assert_eq!(gate, expected, "{old}");
            assert_ne!(old.failover, FailoverState::NoFailover.name());
        }
    }
    assert!(most > 10, "{most}");
}

#[test]
fn a_fault_ends_when_that_fault_ends() {
    let plan = plan("handover-slow.json");
    let records = trace(&plan, plan.version, 1);
    let mut run = RunState::new(&plan, plan.version);
    let mut began = None;
    for record in &records {
        run.observe(record);
        if let Event::Fault { kind, of, from, .. } = record.event {
            let HostRole::Node(node) = run.names().role(from) else {
                continue;
            };
            if kind == FaultKind::Healed {
                assert_eq!(began.take(), Some(of));
                assert!(run.node_state(node).faults.is_empty());
            } else {
                assert_eq!(kind, of);
                began = Some(kind);
                assert_eq!(run.node_state(node).faults.len(), 1);
            }
        }
    }
    assert_eq!(began, None);
}

/// Returns the initial state of two nodes and a client.
fn small() -> RunState {
    let text = r#"{
        "name": "small",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "clients": [{"name": "app"}]
    }"#;
    let plan = rebound_sim::scenario::parse(text, "small.json").expect("a scenario");
    RunState::new(
        &Arc::new(plan),
        Behaviour::named("8.0.1").expect("a version"),
    )
}

const OLD: HostId = HostId(0);
const APP: HostId = HostId(2);
const CONN: ConnId = ConnId {
    index: 0,
    generation: 0,
};

/// Feeds events to a run, one millisecond apart.
fn play(run: &mut RunState, events: &[Event]) {
    for event in events {
        let at = Time(run.at().0 + 1_000_000);
        run.observe(&Record { at, event: *event });
    }
}

fn issued(command: u32) -> Event {
    Event::Client(
        ClientId(0),
        ClientEvent::Issued {
            command,
            kind: CommandKind::Get,
            writes: WriteRange {
                first: WriteId::NONE,
                count: 0,
            },
            keys: WrittenKeys::one(0),
            queued_us: 0,
        },
    )
}

fn gate(node: u16, command: u32, verdict: GateVerdict) -> Event {
    Event::Node(
        NodeId(node),
        ServerEvent::Gate {
            peer: APP,
            number: Some(command),
            command: CommandKind::Get,
            verdict,
            belief: ReplicationStatus::default(),
            rule_use: None,
        },
    )
}

fn redirect(command: u32) -> Message {
    Message::Reply {
        tag: RequestTag::command(command),
        reply: Reply::Redirect(Redirect {
            kind: RedirectKind::Redirect,
            to: Addr(1),
            epoch: None,
            belief: ReplicationStatus::default(),
        }),
    }
}

fn arrives(message: Message) -> Event {
    Event::Net(TcpEvent::Delivered {
        conn: CONN,
        from: OLD,
        to: APP,
        sent_at: Time::ZERO,
        message,
    })
}

fn hop(command: u32) -> Event {
    Event::Client(
        ClientId(0),
        ClientEvent::Hop {
            is_followed: true,
            command,
            kind: CommandKind::Get,
            from: NodeId(0),
            to: Addr(1),
            via: RedirectKind::Redirect,
            hops: 1,
            bounce: false,
            belief: ReplicationStatus::default(),
        },
    )
}

fn redirected() -> GateVerdict {
    GateVerdict::Redirected(Gate::StandaloneRedirect, Addr(1))
}

#[test]
fn each_pipelined_command_has_its_own_decision_and_redirect() {
    let mut run = small();
    // Records 1 to 4.
    play(
        &mut run,
        &[
            issued(7),
            issued(8),
            gate(0, 7, redirected()),
            gate(0, 8, redirected()),
        ],
    );
    play(&mut run, &[arrives(redirect(7))]);
    assert_eq!(run.links.decided_by, Some(3));
    play(&mut run, &[arrives(redirect(8))]);
    assert_eq!(run.links.decided_by, Some(4));
    play(&mut run, &[hop(7)]);
    assert_eq!(run.links.redirect.map(|arrival| arrival.record), Some(5));
    play(&mut run, &[hop(8)]);
    assert_eq!(run.links.redirect.map(|arrival| arrival.record), Some(6));
}

#[test]
fn closing_a_connection_discards_pending_decisions() {
    let mut run = small();
    play(&mut run, &[issued(7), gate(0, 7, GateVerdict::Passed)]);
    let closed = TcpEvent::Closed {
        conn: CONN,
        from: OLD,
        to: APP,
        how: CloseReason::Reset,
    };
    play(&mut run, &[Event::Net(closed), gate(0, 7, redirected())]);
    play(&mut run, &[arrives(redirect(7))]);
    assert_eq!(run.links.decided_by, Some(4));
}

#[test]
fn only_the_node_that_postponed_a_command_resumes_it() {
    let mut run = small();
    let held = GateVerdict::Postponed(Gate::ClientPause);
    let ask = |run: &RunState| run.links.attempt.map(|attempt| attempt.ask);
    play(&mut run, &[issued(7), gate(0, 7, held)]);
    assert_eq!(ask(&run), Some(CommandAttemptKind::First));
    // The client gives up waiting and asks the other node.
    play(&mut run, &[gate(1, 7, held)]);
    assert_eq!(ask(&run), Some(CommandAttemptKind::Again));
    play(&mut run, &[gate(1, 7, GateVerdict::Passed)]);
    assert_eq!(ask(&run), Some(CommandAttemptKind::Resumed));
}

#[test]
fn messages_to_a_dead_process_are_lost() {
    let sending = |message| OutgoingMessage {
        at: Time::ZERO,
        conn: CONN,
        from: APP,
        to: OLD,
        message,
    };
    let ping = Message::Request(Request {
        tag: RequestTag::command(7),
        command: rebound_sim::valkey::Command::Ping,
    });
    let mut run = small();
    let (first, can_arrive) = run.on_sent(&sending(ping)).expect("it is tracked");
    assert!(can_arrive);
    assert_eq!(run.network.undelivered_messages(), [(sending(ping), false)]);
    let crash = Event::Fault {
        kind: FaultKind::Crash,
        of: FaultKind::Crash,
        from: OLD,
        to: OLD,
    };
    play(&mut run, &[crash]);
    let lost: Vec<SentMessageId> = run.lost().iter().map(|flight| flight.id).collect();
    assert_eq!(lost, [first]);
    // The sender does not know yet.
    let (_, can_arrive) = run.on_sent(&sending(ping)).expect("it is tracked");
    assert!(!can_arrive);
    assert_eq!(
        run.network.undelivered_messages(),
        [(sending(ping), true); 2]
    );
}

#[test]
fn a_command_is_there_until_the_record_after_its_end() {
    let mut run = small();
    let ended = Event::Client(
        ClientId(0),
        ClientEvent::Ended {
            command: 7,
            kind: CommandKind::Get,
            outcome: CommandOutcome::TimedOut,
            hops: 0,
            bounces: 0,
            took: Duration::ZERO,
            writes: WriteRange {
                first: WriteId::NONE,
                count: 0,
            },
            from: Addr(0),
            key: 0,
            saw: ReadResult::Nothing,
        },
    );
    play(&mut run, &[issued(7), ended]);
    let client = run.client(ClientId(0));
    let outcome = client.command(7).and_then(|command| command.outcome);
    assert_eq!(outcome, Some(CommandOutcome::TimedOut));
    assert_eq!(client.open().count(), 0);
    play(&mut run, &[issued(8)]);
    assert!(run.client(ClientId(0)).command(7).is_none());
}

#[test]
fn slots_that_are_moved_are_counted_at_both_ends() {
    let plan = plan("cluster-resharding.json");
    let records = trace(&plan, plan.version, 1);
    let mut run = RunState::new(&plan, plan.version);
    let claimed = |run: &RunState| -> Vec<u16> {
        let states = (0..3).map(|node| run.node_state(NodeId(node)).cluster);
        states
            .map(|cluster| cluster.map_or(0, |cluster| cluster.slots))
            .collect()
    };
    let starts = |event: &Event| matches!(event, Event::Net(_));
    let first = records.iter().position(|record| starts(&record.event));
    let (start, later) = records.split_at(first.expect("something is sent"));
    start.iter().for_each(|record| run.observe(record));
    assert_eq!(claimed(&run), [5_461, 5_462, 5_461]);
    later.iter().for_each(|record| run.observe(record));
    assert_eq!(claimed(&run), [5_461, 5_463, 5_460]);
}

#[test]
fn a_dead_node_holds_no_failure_flags() {
    let plan = plan("cluster-partition.json");
    let records = trace(&plan, plan.version, 1);
    let (a, b) = (NodeId(0), NodeId(1));
    let flags_peer = |event: &Event| matches!(event, Event::Node(node, ServerEvent::Cluster(ClusterEvent::PossiblyFailing { peer })) if (*node, *peer) == (a, b));
    let mut run = after(&plan, &records, flags_peer);
    let failing_for = |run: &RunState| {
        let cluster = run.node_state(b).cluster.expect("it is in a cluster");
        cluster.possibly_failing_for
    };
    assert_eq!(failing_for(&run), ["a"]);
    let (kind, host) = (FaultKind::Crash, HostId(0));
    play(
        &mut run,
        &[Event::Fault {
            kind,
            of: kind,
            from: host,
            to: host,
        }],
    );
    assert_eq!(failing_for(&run), [""; 0]);
    assert!(run.changed().contains(&ChangedHost::Node(b)));
}
