//! Plans and trace events for the unit tests of checks.

use std::sync::Arc;

use super::{Checks, RunEnd};
use crate::trace::{Event, FaultKind, Record};
use rebound_client::{ClientEvent, ClientId, CommandOutcome, ReadResult, WriteRange, WrittenKeys};
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_scenario::scenario::{Plan, parse};
use rebound_server::valkey::{
    Addr, ClusterEvent, CommandKind, FailoverState, GateVerdict, LinkState, NodeId, ReplId,
    ReplicationStatus, Role, ServerEvent, StoredValue, WriteId,
};

/// A plan with the nodes `old` and `new` (a replica), one client and these checks.
pub(super) fn plan(checks: &str) -> Arc<Plan> {
    let text = format!(
        r#"{{
            "name": "test",
            "nodes": [{{"name": "old"}}, {{"name": "new", "replica_of": "old"}}],
            "clients": [{{"name": "app"}}],
            "phases": {{"load_until": "8s"}},
            "checks": {checks}
        }}"#
    );
    Arc::new(parse(&text, "test.json").expect("right"))
}

/// A plan of a cluster of three shards: the primaries `a`, `b` and `c`, and their replicas `a2`, `b2`
/// and `c2`.
pub(super) fn shards(timeline: &str) -> Arc<Plan> {
    let text = format!(
        r#"{{
            "name": "test",
            "cluster": {{}},
            "nodes": [
                {{"name": "a"}}, {{"name": "b"}}, {{"name": "c"}}, {{"name": "a2", "replica_of": "a"}},
                {{"name": "b2", "replica_of": "b"}}, {{"name": "c2", "replica_of": "c"}}
            ],
            "timeline": {timeline}
        }}"#
    );
    Arc::new(parse(&text, "test.json").expect("right"))
}

/// Ends a run at `at`, and returns the text of each finding.
pub(super) fn findings_at(mut checks: Checks, at: Time) -> Vec<String> {
    checks.end(&RunEnd {
        at,
        healed_at: Time::ZERO,
        nodes: Vec::new(),
        unfinished: Vec::new(),
    });
    let found = checks.take_findings().into_iter();
    found.map(|found| found.why).collect()
}

/// Builds a cluster event of `node`.
pub(super) fn happens(node: u16, what: ClusterEvent) -> Event {
    Event::Node(NodeId(node), ServerEvent::Cluster(what))
}

/// Builds a role event of `node`.
pub(super) fn role(node: u16, role: Role) -> Record {
    Record {
        at: Time::ZERO,
        event: Event::Node(
            NodeId(node),
            ServerEvent::Role {
                role,
                primary: None,
                link: LinkState::None,
                replid: ReplId::default(),
                offset: 0,
                claim: None,
            },
        ),
    }
}

/// Builds the gate event for the client's GET, at a node in the middle of a failover.
pub(super) fn gate(node: u16, verdict: GateVerdict) -> Event {
    Event::Node(
        NodeId(node),
        ServerEvent::Gate {
            peer: HostId(2),
            number: Some(0),
            command: CommandKind::Get,
            verdict,
            belief: ReplicationStatus {
                role: Role::Replica,
                failover: FailoverState::InProgress,
                link: LinkState::Down,
            },
            rule_use: None,
        },
    )
}

/// Builds the event for a crash of `node`.
pub(super) fn crashed(node: u16) -> Record {
    let host = HostId(u32::from(node));
    Record {
        at: Time::ZERO,
        event: Event::Fault {
            kind: FaultKind::Crash,
            of: FaultKind::Crash,
            from: host,
            to: host,
        },
    }
}

/// Builds the events of a write whose command and write IDs are both `number`: its issue and, if it
/// has one, its acknowledgement by `old`.
pub(super) fn write(
    kind: CommandKind,
    number: u32,
    key: u32,
    issued: Time,
    ended: Option<Time>,
) -> Vec<(Time, Event)> {
    let writes = WriteRange {
        first: WriteId(number),
        count: 1,
    };
    let begin = Event::Client(
        ClientId(0),
        ClientEvent::Issued {
            command: number,
            kind,
            writes,
            keys: WrittenKeys::one(key),
            queued_us: 0,
        },
    );
    let end = ended.map(|at| {
        (
            at,
            served(kind, number, issued, at, writes, key, ReadResult::Nothing),
        )
    });
    [Some((issued, begin)), end].into_iter().flatten().collect()
}

/// The end of a GET, the client's command 99, served by `old`.
pub(super) fn read(key: u32, value: StoredValue, issued: Time, ended: Time) -> Event {
    let nothing = WriteRange {
        first: WriteId::NONE,
        count: 0,
    };
    let saw = ReadResult::Value(value);
    served(CommandKind::Get, 99, issued, ended, nothing, key, saw)
}

/// The end of a command that `old` has served.
pub(super) fn served(
    kind: CommandKind,
    command: u32,
    issued: Time,
    ended: Time,
    writes: WriteRange,
    key: u32,
    saw: ReadResult,
) -> Event {
    Event::Client(
        ClientId(0),
        ClientEvent::Ended {
            command,
            kind,
            outcome: CommandOutcome::Served,
            hops: 0,
            bounces: 0,
            took: ended.since(issued),
            writes,
            from: Addr(0),
            key,
            saw,
        },
    )
}
