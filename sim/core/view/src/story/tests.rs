//! Story tests on small synthetic traces.

use std::sync::Arc;

use super::*;
use rebound_engine::Duration;
use rebound_net::{CloseReason, ConnId, TcpEvent};
use rebound_sim::client::{ClientEvent, CommandOutcome, ReadResult, WriteRange, WrittenKeys};
use rebound_sim::valkey::{
    Addr, Behaviour, Command, CommandKind, ErrorKind, FailoverEnd, FailoverState, Gate,
    GateVerdict, LinkState, Message, RedirectKind, ReplId, ReplicationStatus, Reply, Request,
    RequestTag, Role, ServerEvent, WriteId,
};

const OLD: NodeId = NodeId(0);
const NEW: NodeId = NodeId(1);
const OLD_HOST: HostId = HostId(0);
const NEW_HOST: HostId = HostId(1);
const APP: ClientId = ClientId(0);
const APP_HOST: HostId = HostId(2);
const CONN: ConnId = ConnId {
    index: 0,
    generation: 0,
};

fn plan() -> rebound_sim::scenario::Plan {
    let text = r#"{
        "name": "told",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "clients": [{"name": "app", "count": 2}],
        "timeline": [{"at": "1s", "do": {"command":
            {"node": "old", "run": ["FAILOVER TO new 6379 TIMEOUT 10000"]}}}]
    }"#;
    rebound_sim::scenario::parse(text, "told.json").expect("a scenario")
}

/// Returns the story of events that are a millisecond apart, as `who words`.
fn story_with(version: &str, filter: &StoryFilter, events: &[Event]) -> Vec<String> {
    let records = events.iter().zip(1_u64..).map(|(event, ms)| Record {
        at: Time(ms * 1_000_000),
        event: *event,
    });
    story_of_records(version, filter, &records.collect::<Vec<_>>())
}

fn story_of_records(version: &str, filter: &StoryFilter, records: &[Record]) -> Vec<String> {
    let version = Behaviour::named(version).expect("a behaviour");
    let mut run = RunState::new(&Arc::new(plan()), version);
    let mut story = Story::default();
    let mut lines = Vec::new();
    for record in records {
        run.observe(record);
        lines.extend(story.render(&run, record, filter));
    }
    lines.extend(story.finish(&run));
    assert!(lines.windows(2).all(|pair| pair[0].at_ns <= pair[1].at_ns));
    let text = |line: StoryLine| format!("{} {}", line.who, line.words);
    lines.into_iter().map(text).collect()
}

fn story_of(events: &[Event]) -> Vec<String> {
    story_with("8.0.0-rc1", &StoryFilter::story(vec![APP]), events)
}

fn status(role: Role, failover: FailoverState, link: LinkState) -> ReplicationStatus {
    ReplicationStatus {
        role,
        failover,
        link,
    }
}

/// The state of `old` in the middle of its hand-over.
fn handing_over() -> ReplicationStatus {
    status(Role::Replica, FailoverState::InProgress, LinkState::Down)
}

fn gate(
    node: NodeId,
    (number, command): (u32, CommandKind),
    verdict: GateVerdict,
    status: ReplicationStatus,
) -> Event {
    Event::Node(
        node,
        ServerEvent::Gate {
            peer: APP_HOST,
            number: Some(number),
            command,
            verdict,
            belief: status,
            rule_use: None,
        },
    )
}

fn role(node: NodeId, role: Role, primary: Option<Addr>, link: LinkState) -> Event {
    Event::Node(
        node,
        ServerEvent::Role {
            role,
            primary,
            link,
            replid: ReplId::new(OLD, 0),
            offset: 1_000,
            claim: None,
        },
    )
}

const NO_WRITES: WriteRange = WriteRange {
    first: WriteId::NONE,
    count: 0,
};

fn issued(command: u32, kind: CommandKind) -> Event {
    Event::Client(
        APP,
        ClientEvent::Issued {
            command,
            kind,
            writes: NO_WRITES,
            keys: WrittenKeys::one(0),
            queued_us: 0,
        },
    )
}

fn ended(command: u32, kind: CommandKind, hops: u32, outcome: CommandOutcome) -> Event {
    Event::Client(
        APP,
        ClientEvent::Ended {
            command,
            kind,
            outcome,
            hops,
            bounces: hops.saturating_sub(1),
            took: rebound_engine::Duration::millis(3),
            writes: NO_WRITES,
            from: Addr(0),
            key: 0,
            saw: ReadResult::Nothing,
        },
    )
}

/// Redirect `hops` of SET #0: from `old` if it is odd.
fn hop(hops: u32) -> Event {
    let from = if hops % 2 == 1 { OLD } else { NEW };
    Event::Client(
        APP,
        ClientEvent::Hop {
            is_followed: true,
            command: 0,
            kind: CommandKind::Set,
            from,
            to: Addr(1 - from.0),
            via: RedirectKind::Redirect,
            hops,
            bounce: hops > 1,
            belief: handing_over(),
        },
    )
}

fn roles_at_start() -> [Event; 2] {
    [
        role(OLD, Role::Primary, None, LinkState::None),
        role(NEW, Role::Replica, Some(Addr(0)), LinkState::Up),
    ]
}

#[test]
fn a_failover_says_what_each_node_is() {
    let failover = |state, how| {
        Event::Node(
            OLD,
            ServerEvent::Failover {
                state,
                target: Some(Addr(1)),
                how,
            },
        )
    };
    let mut events = roles_at_start().to_vec();
    events.extend([
        failover(FailoverState::WaitForSync, FailoverEnd::Underway),
        Event::Node(
            OLD,
            ServerEvent::Operator {
                command: CommandKind::Failover,
                reply: Reply::Ok,
                claim: None,
            },
        ),
        failover(FailoverState::InProgress, FailoverEnd::Underway),
        role(OLD, Role::Replica, Some(Addr(1)), LinkState::Down),
        role(NEW, Role::Primary, None, LinkState::None),
        failover(FailoverState::NoFailover, FailoverEnd::Success),
    ]);
    assert_eq!(
        story_of(&events),
        [
            "old starts as a primary (replid-0, offset 1000)",
            "new starts as a replica of `old`, link up (replid-0, offset 1000)",
            "old begins a failover to `new` (waiting-for-sync): writes are paused until the replica \
             catches up",
            "old answers the operator's FAILOVER TO new 6379 TIMEOUT 10000: +OK",
            "old hands over to `new` (failover-in-progress): it becomes a replica and asks the \
             target to take over; writes stay paused",
            "old demotes itself: it is a replica of `new` now, link down (replid-0, offset 1000); no \
             node is a primary, since `new` is a replica of `old`",
            "new promotes itself: it is a primary now (replid-0, offset 1000)",
            "old sees its failover to `new` succeed (no-failover): `new` has promoted itself, and the \
             pause is over",
        ]
    );
}

#[test]
fn a_redirect_names_its_reason() {
    let redirected = GateVerdict::Redirected(Gate::StandaloneRedirect, Addr(1));
    let mut events = roles_at_start().to_vec();
    events.extend([
        role(OLD, Role::Replica, Some(Addr(1)), LinkState::Down),
        issued(0, CommandKind::Set),
        gate(OLD, (0, CommandKind::Set), redirected, handing_over()),
        issued(1, CommandKind::Get),
        gate(OLD, (1, CommandKind::Get), redirected, handing_over()),
    ]);
    let why = "and redirects it to new:6379, because `old` is a replica of `new`, \
               failover-in-progress, link down and the client sent CLIENT CAPA redirect";
    let lines = story_of(&events);
    assert_eq!(
        lines[3..],
        [
            "app/0 issues SET #0".to_owned(),
            format!("old handles SET #0 from app/0 {why}; the pause is checked only later"),
            "app/0 issues GET #1".to_owned(),
            format!(
                "old handles GET #1 from app/0 {why} and not READONLY; the pause is checked only \
                 later"
            ),
        ]
    );
    // If the pause gate comes first, the line does not mention it.
    let lines = story_with("pause-first", &StoryFilter::story(vec![APP]), &events);
    assert!(lines[4].ends_with("CLIENT CAPA redirect"), "{}", lines[4]);
}

#[test]
fn only_a_read_at_a_replica_of_the_slots_owner_lacks_readonly() {
    for (kind, owner, reason) in [
        (CommandKind::Get, 1, "the connection has not sent READONLY"),
        (CommandKind::Get, 0, "its slot table says so"),
        (CommandKind::Set, 1, "its slot table says so"),
    ] {
        let moved = GateVerdict::Redirected(Gate::ClusterRedirect, Addr(owner));
        let mut events = roles_at_start().to_vec();
        events.extend([
            role(OLD, Role::Replica, Some(Addr(1)), LinkState::Down),
            issued(0, kind),
            gate(OLD, (0, kind), moved, handing_over()),
        ]);

        let lines = story_of(&events);
        assert!(lines[4].ends_with(reason), "{}", lines[4]);
    }
}

#[test]
fn long_runs_of_redirects_become_a_line() {
    let mut events = vec![issued(0, CommandKind::Set)];
    let redirected = GateVerdict::Redirected(Gate::StandaloneRedirect, Addr(1));
    for number in 1..=1_500 {
        events.push(gate(OLD, (0, CommandKind::Set), redirected, handing_over()));
        events.push(hop(number));
        events.push(Event::Net(TcpEvent::Dialled {
            conn: CONN,
            from: APP_HOST,
            to: NEW_HOST,
        }));
    }
    events.push(ended(0, CommandKind::Set, 1_500, CommandOutcome::Served));
    let lines = story_of(&events);
    let redirects = |line: &&String| line.contains("follows redirect");
    assert_eq!(lines.iter().filter(redirects).count(), 4);
    assert_eq!(
        lines[lines.len() - 2..],
        [
            "app/0 … 1,496 more redirects of SET #0 between `new` and `old` until 4.500000s, each a \
             BOUNCE",
            "app/0 SET #0 is served, 3ms after it was issued, after 1,500 redirects and 1,499 \
             bounces",
        ]
    );
    assert!(lines.iter().any(|line| line
        == "app/0 follows redirect 2 of SET #0 from `new` back to `old`: BOUNCE (`old` had already \
            redirected it)"));
    // A node's events are interleaved in time order.
    events.insert(3_000, role(NEW, Role::Primary, None, LinkState::None));
    let lines = story_of(&events);
    assert_eq!(lines.iter().filter(|line| line.contains('…')).count(), 2);
    // An unfiltered story folds nothing.
    assert_eq!(
        story_with("8.0.1", &StoryFilter::all(), &events).len(),
        events.len()
    );
}

#[test]
fn commands_that_are_served_at_once_are_counted() {
    let primary = status(Role::Primary, FailoverState::NoFailover, LinkState::None);
    let mut events = Vec::new();
    for number in 0..5 {
        events.extend([
            issued(number, CommandKind::Get),
            gate(
                OLD,
                (number, CommandKind::Get),
                GateVerdict::Passed,
                primary,
            ),
            ended(number, CommandKind::Get, 0, CommandOutcome::Served),
        ]);
    }
    assert_eq!(
        story_of(&events),
        ["app/0 … 5 commands served without delay until 0.015000s"]
    );
    // A command that is open when another line is shown is not folded.
    events.insert(4, role(OLD, Role::Primary, None, LinkState::None));
    assert_eq!(
        story_of(&events),
        [
            "app/0 … 1 command served without delay until 0.003000s",
            "app/0 issues GET #1",
            "old starts as a primary (replid-0, offset 1000)",
            "old handles GET #1 from app/0: it passes all gates (`old` is a primary)",
            "app/0 GET #1 is served, 3ms after it was issued",
            "app/0 … 3 commands served without delay until 0.016000s",
        ]
    );
}

/// Thirty seconds on a silent connection are not "without delay".
#[test]
fn a_slow_command_is_not_folded() {
    let mut events = vec![issued(9, CommandKind::Get)];
    for number in 0..3 {
        events.push(issued(number, CommandKind::Get));
        events.push(ended(number, CommandKind::Get, 0, CommandOutcome::Served));
    }
    let mut end = ended(9, CommandKind::Get, 0, CommandOutcome::Served);
    events.push(end);
    assert_eq!(
        story_of(&events),
        ["app/0 … 4 commands served within 7ms until 0.008000s"]
    );
    let Event::Client(_, ClientEvent::Ended { took, .. }) = &mut end else {
        panic!("it has ended");
    };
    *took = Duration::secs(30);
    events.pop();
    events.push(end);
    let lines = story_of(&events);
    assert_eq!(
        lines.last().map(String::as_str),
        Some("app/0 GET #9 is served, 30s after it was issued")
    );
}

#[test]
fn acknowledgements_and_repetitions_are_left_out() {
    let request = |command| {
        Message::Request(Request {
            tag: RequestTag::own(0),
            command,
        })
    };
    let reply = |reply| Message::Reply {
        tag: RequestTag::own(0),
        reply,
    };
    let delivered = |from, to, message| {
        Event::Net(TcpEvent::Delivered {
            conn: CONN,
            from,
            to,
            sent_at: Time(500_000),
            message,
        })
    };
    let looked_at = |command| {
        Event::Node(
            OLD,
            ServerEvent::Gate {
                peer: NEW_HOST,
                number: None,
                command,
                verdict: GateVerdict::Passed,
                belief: ReplicationStatus::default(),
                rule_use: None,
            },
        )
    };
    let events = [
        delivered(NEW_HOST, OLD_HOST, request(Command::Ping)),
        looked_at(CommandKind::Ping),
        delivered(NEW_HOST, OLD_HOST, request(Command::ReplConfAck(5.into()))),
        looked_at(CommandKind::ReplConf),
        delivered(
            OLD_HOST,
            NEW_HOST,
            request(Command::Psync {
                epoch: None,
                replid: Some(ReplId::new(OLD, 0)),
                offset: 7.into(),
                failover: true,
            }),
        ),
        delivered(OLD_HOST, NEW_HOST, reply(Reply::NewLine)),
        delivered(OLD_HOST, NEW_HOST, reply(Reply::Error(ErrorKind::Loading))),
    ];
    assert_eq!(
        story_of(&events),
        [
            "old receives PING from `new`",
            "new receives PSYNC replid-0 7 FAILOVER (\"take over\") from `old`",
            &format!(
                "new receives {} from `old`, sent 6.5ms earlier",
                ErrorKind::Loading.text()
            ),
        ]
    );
    assert_eq!(
        story_with("8.0.1", &StoryFilter::all(), &events).len(),
        events.len()
    );
}

/// An operator's command is shown once, with its reply, unless another event intervenes.
#[test]
fn operator_commands_are_shown_with_their_replies() {
    let looked_at = |command, verdict| {
        Event::Node(
            OLD,
            ServerEvent::Gate {
                peer: HostId(u32::MAX),
                number: None,
                command,
                verdict,
                belief: ReplicationStatus::default(),
                rule_use: None,
            },
        )
    };
    let events = [
        looked_at(CommandKind::ReplicaOf, GateVerdict::Passed),
        Event::Node(
            OLD,
            ServerEvent::Operator {
                command: CommandKind::ReplicaOf,
                reply: Reply::Ok,
                claim: None,
            },
        ),
        looked_at(CommandKind::Set, GateVerdict::Postponed(Gate::ClientPause)),
    ];
    assert_eq!(
        story_of(&events),
        [
            "old answers the operator's REPLICAOF: +OK",
            "old handles SET from the operator and postpones it, because of CLIENT \
             PAUSE (`old` is a primary)",
        ]
    );
    let all = story_with("8.0.1", &StoryFilter::all(), &events);
    assert_eq!(
        all[0],
        "old handles REPLICAOF from the operator: it passes all gates (`old` is a primary)"
    );
}

#[test]
fn a_reconnect_names_the_stalled_command() {
    let primary = status(Role::Primary, FailoverState::NoFailover, LinkState::None);
    let at = |ms: u64, event| Record {
        at: Time(ms * 1_000_000),
        event,
    };
    let dialled = Event::Net(TcpEvent::Dialled {
        conn: CONN,
        from: APP_HOST,
        to: OLD_HOST,
    });
    let closed = Event::Net(TcpEvent::Closed {
        conn: CONN,
        from: APP_HOST,
        to: OLD_HOST,
        how: CloseReason::Fin,
    });
    let attempt = gate(OLD, (0, CommandKind::Get), GateVerdict::Passed, primary);
    let records = [
        at(0, issued(0, CommandKind::Get)),
        at(1, attempt),
        at(5_001, dialled),
        at(5_002, closed),
        at(5_003, attempt),
        at(
            5_004,
            ended(0, CommandKind::Get, 0, CommandOutcome::TimedOut),
        ),
        at(5_005, closed),
    ];
    assert_eq!(
        story_of_records("8.0.1", &StoryFilter::story(vec![APP]), &records),
        [
            "app/0 issues GET #0",
            "old handles GET #0 from app/0: it passes all gates (`old` is a primary)",
            "app/0 dials `old` (GET #0 has made no progress for 5s)",
            "old learns that its connection with app/0 is closed (GET #0 has made no progress for \
             5.001s)",
            "old handles GET #0 from app/0 again: it passes all gates (`old` is a primary)",
            "app/0 GET #0 fails: the reply timed out, 3ms after it was issued",
        ]
    );
}

/// Gate decisions name the right command of a pipeline, and the transaction of a queued command.
#[test]
fn a_gate_knows_which_command_it_looks_at() {
    let waiting = status(Role::Primary, FailoverState::WaitForSync, LinkState::None);
    let postponed = GateVerdict::Postponed(Gate::ClientPause);
    let events = [
        issued(0, CommandKind::Set),
        issued(1, CommandKind::Set),
        issued(2, CommandKind::Exec),
        gate(OLD, (1, CommandKind::Set), postponed, waiting),
        gate(OLD, (2, CommandKind::Multi), GateVerdict::Passed, waiting),
        gate(OLD, (2, CommandKind::Exec), postponed, waiting),
    ];
    let lines = story_with("8.0.1", &StoryFilter::all(), &events);
    let attempt: Vec<_> = lines
        .iter()
        .filter_map(|line| line.strip_prefix("old handles "))
        .filter_map(|line| line.split_once(" from app/0"))
        .map(|(what, _)| what)
        .collect();
    assert_eq!(attempt, ["SET #1", "MULTI of #2", "EXEC #2"]);
}

#[test]
fn postponed_commands_are_followed() {
    let waiting = status(Role::Primary, FailoverState::WaitForSync, LinkState::None);
    let postponed = |gate| GateVerdict::Postponed(gate);
    let events = [
        issued(0, CommandKind::Set),
        gate(
            OLD,
            (0, CommandKind::Set),
            postponed(Gate::ClientPause),
            waiting,
        ),
        Event::Node(
            OLD,
            ServerEvent::Released {
                commands: 1,
                peer: None,
            },
        ),
        gate(
            OLD,
            (0, CommandKind::Set),
            postponed(Gate::StandaloneRedirect),
            handing_over(),
        ),
    ];
    assert_eq!(
        story_of(&events)[1..],
        [
            "old handles SET #0 from app/0 and postpones it, because writes are \
             paused for the failover (`old` is a primary, waiting-for-sync)",
            "old retries 1 postponed command",
            "old retries SET #0 of app/0 and postpones it, because \
             its failover is in progress (`old` is a replica, \
             failover-in-progress, link down)",
        ]
    );
}

#[test]
fn filters_select_lines() {
    let mut events = roles_at_start().to_vec();
    events.extend([
        issued(0, CommandKind::Set),
        hop(1),
        ended(0, CommandKind::Set, 1, CommandOutcome::Served),
    ]);
    let with = |change: &dyn Fn(&mut StoryFilter)| {
        let mut filter = StoryFilter::story(vec![APP]);
        change(&mut filter);
        story_with("8.0.1", &filter, &events).len()
    };
    assert_eq!(with(&|_| {}), 5);
    assert_eq!(with(&|filter| filter.clients = Some(vec![ClientId(1)])), 2);
    assert_eq!(with(&|filter| filter.nodes = Some(vec![NEW])), 1);
    assert_eq!(with(&|filter| filter.kinds = vec![StoryKind::Command]), 3);
    assert_eq!(with(&|filter| filter.from = Time(3_000_000)), 3);
    assert_eq!(with(&|filter| filter.until = Time(3_000_000)), 2);
}
