//! The rules of `FAILOVER`, the broken invariants, and the warning about unrecognized log lines.

use rebound_sim::valkey::{FailoverState, Role};

use super::*;
use crate::resp::encode;

fn status(role: Role, failover: FailoverState) -> NodeStatus {
    let mut status = NodeStatus::default();
    (
        status.replication.role,
        status.replication.failover,
        status.offset,
    ) = (role, failover, 100);
    status
}

#[test]
fn failover_pauses_writes_and_waits_for_its_target() {
    let hand_over = |acknowledged, next, may_be_forced| {
        let (mut rules, mut context) = (FailoverCommandRules::default(), RuleContext::default());
        rules.may_be_forced = may_be_forced;
        rules.on_status(
            &status(Role::Primary, FailoverState::WaitForSync),
            &mut context,
        );
        rules.on_bytes_arrived(1, &encode(&["REPLCONF", "ACK", acknowledged]));
        rules.on_bytes_arrived(2, &encode(&["REPLCONF", "ACK", "100"]));
        rules.on_bytes_written(
            1,
            "b",
            &encode(&["PSYNC", "id", next, "FAILOVER"]),
            &mut context,
        );
        context
            .violations
            .iter()
            .map(|(cause, _)| *cause)
            .collect::<Vec<_>>()
    };
    assert_eq!(hand_over("100", "101", false), []);
    assert_eq!(
        hand_over("99", "101", false),
        [Cause::FailoverBeforeCatchUp]
    );
    assert_eq!(hand_over("99", "101", true), []);
    // The stream's `PING` has 14 bytes.
    assert_eq!(hand_over("114", "115", false), []);
    assert_eq!(hand_over("130", "131", false), [Cause::WriteWhilePaused]);
}

#[test]
fn only_a_writable_replica_acknowledges_writes() {
    let acknowledge = |links: [LinkState; 2], is_read_only| {
        let mut server = WatchedServerState::default();
        server.on_write_acknowledged(links, is_read_only);
        server.context.violations.pop().map(|(cause, _)| cause)
    };
    assert_eq!(
        acknowledge([LinkState::Up; 2], true),
        Some(Cause::WriteAtReplica)
    );
    assert_eq!(acknowledge([LinkState::Up; 2], false), None);
    assert_eq!(acknowledge([LinkState::Up, LinkState::None], true), None);
}

#[test]
fn corruption_is_a_broken_invariant_and_a_fault_is_not() {
    let critical = "== CRITICAL == This replica is sending an error to its primary: ";
    let rdb = "Internal error in RDB reading offset 9, function at rdb.c:1 -> ";
    for (line, cause) in [
        (
            format!("{critical}'EXEC without MULTI'"),
            Some(Cause::ReplicatedCommandFailed),
        ),
        (format!("{critical}'-MISCONF Errors writing'"), None),
        (
            "Protocol error (expected $) from client: id=5".to_owned(),
            Some(Cause::CorruptStream),
        ),
        ("I/O error reading bulk count from PRIMARY".to_owned(), None),
        (
            format!("{rdb}Duplicate set members detected"),
            Some(Cause::CorruptSnapshot),
        ),
        (format!("{rdb}Short read, assuming connection error"), None),
        (
            "Bad file format reading the append only file a".to_owned(),
            Some(Cause::CorruptAof),
        ),
        (
            "!!! Warning: short read while loading the AOF file a!!!".to_owned(),
            None,
        ),
        (
            "Received invalid ping packet of length 9".to_owned(),
            Some(Cause::CorruptBusMessage),
        ),
        ("Received unknown packet type: 12".to_owned(), None),
    ] {
        assert_eq!(invariants::broken_invariant(&line, false), cause, "{line}");
    }
    assert_eq!(invariants::broken_invariant(critical, true), None);
}

#[test]
fn a_change_of_role_needs_a_recognized_line() {
    let change = |roles: [Role; 2], line| {
        let mut coverage = RoleChangeLogCoverage::default();
        coverage.on_log_line(line, NodeLogEvent::parse(line));
        roles.map(|role| {
            coverage.unlogged_change_in_status(NodeId(0), &status(role, FailoverState::NoFailover))
        })[1]
    };
    let (up, down) = (
        [Role::Replica, Role::Primary],
        [Role::Primary, Role::Replica],
    );
    assert_eq!(change(up, "PRIMARY MODE enabled (user request)"), None);
    assert_eq!(change(up, "Now a primary"), Some("became a primary"));
    assert_eq!(change(down, "Connecting to MASTER 192.0.2.1:6379"), None);
    assert_eq!(change(down, "Now a replica"), Some("became a replica"));
    let switch = |line| {
        let mut coverage = RoleChangeLogCoverage::default();
        coverage.on_log_line(line, NodeLogEvent::parse(line));
        ["192.0.2.1:1", "192.0.2.2:1"]
            .map(|primary| coverage.unlogged_switch_to(primary.parse().unwrap()))
    };
    assert_eq!(switch("+switch-master m"), [None, None]);
    assert_eq!(
        switch("+switch-primary m"),
        [None, Some("switched its primary")]
    );
}
