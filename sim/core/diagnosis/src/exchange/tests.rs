//! Tests of the exchanges of short logs.

use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::parse;
use rebound_scenario::scenario::wire_log::{
    ClosingEnd, ConnectionEvent, OperatorRequest, WireLog, WireRequest,
};

use super::{ExchangeFocus, WireExchange};

fn time(millis: u64) -> Time {
    Time::ZERO + Duration::millis(millis)
}

/// Each line has a time in milliseconds, a connection, and a request with its reply or `close`. The
/// fault begins at 1 s. A request is for a key if it has the word `key`.
fn log_of(lines: &[(u64, u32, &str, &str)]) -> WireLog {
    let mut log = WireLog::default();
    log.disturbed_at = time(1_000);
    log.ends_at = time(20_000);

    for &(millis, connection, request, reply) in lines {
        let server = "a".to_owned();
        if request == "close" {
            let event = ConnectionEvent::Close(ClosingEnd::Client);
            log.push(time(millis), server, connection, event);
            continue;
        }
        let request = WireRequest {
            request: request.to_owned(),
            reply: (!reply.is_empty()).then(|| reply.to_owned()),
            has_key: request.contains(" key"),
            ..WireRequest::default()
        };
        log.push_request(time(millis), server, connection, request);
    }
    log
}

fn exchange_of(log: &WireLog) -> WireExchange {
    let plan = parse("name: s\nversion: '9.1'\nnodes: [{name: a}]", "s.yaml").unwrap();
    WireExchange::of(&plan, log, ExchangeFocus::at(time(1_000))).unwrap()
}

fn quoted(exchange: &WireExchange) -> Vec<&str> {
    let requests = exchange.entries.iter().flat_map(|entry| entry.requests());
    requests.map(|request| &*request.request).collect()
}

#[test]
fn a_handshake_that_the_client_gets_past_is_left_out() {
    let exchange = exchange_of(&log_of(&[
        (1_100, 0, "SET key", "-READONLY"),
        (1_200, 1, "HELLO 3", "-ERR unknown command"),
        (1_201, 1, "CLIENT SETINFO", "-ERR unknown subcommand"),
        (1_201, 1, "SET key", "+OK"),
        (1_300, 2, "CLIENT SETINFO", "-ERR unknown subcommand"),
    ]));
    assert_eq!(quoted(&exchange), ["SET key", "SET key"]);
    assert_eq!(exchange.omitted, 0);
}

#[test]
fn a_handshake_that_fails_its_connection_is_quoted() {
    for (request, reply, next, next_reply) in [
        ("AUTH …", "-WRONGPASS", "GET key", "-NOAUTH Authentication"),
        ("CLIENT SETNAME", "-NOPERM", "close", ""),
        ("HELLO 3", "", "close", ""),
    ] {
        let log = log_of(&[(1_100, 0, request, reply), (1_200, 0, next, next_reply)]);
        assert_eq!(quoted(&exchange_of(&log))[0], request);
    }
}

#[test]
fn the_recovery_of_another_connection_does_not_hide_a_command_that_is_never_sent_again() {
    let exchange = exchange_of(&log_of(&[
        (1_100, 0, "XADD key", ""),
        (1_200, 1, "XREADGROUP key", ""),
        (4_100, 0, "close", ""),
        (4_200, 2, "XADD key", "+1-1"),
    ]));
    assert_eq!(quoted(&exchange), ["XREADGROUP key"]);

    let [unserved] = &exchange.sequel.unserved[..] else {
        panic!("{exchange:?}");
    };
    assert_eq!(unserved.command, "XREADGROUP");
    assert!(unserved.is_abandoned);
}

#[test]
fn a_command_is_unserved_only_until_it_succeeds() {
    let mut lines = vec![
        (1_100, 0, "SET key", "-READONLY"),
        (1_200, 0, "GET key", "nil"),
        (9_000, 0, "SET key", "-READONLY"),
        (19_000, 0, "SET key", "-READONLY"),
    ];
    let unserved = exchange_of(&log_of(&lines)).sequel.unserved;
    assert_eq!(unserved[0].since_ns, time(1_100).0);
    assert!(!unserved[0].is_abandoned);

    lines.push((19_500, 1, "SET key", "+OK"));
    assert_eq!(exchange_of(&log_of(&lines)).sequel.unserved, []);
}

#[test]
fn only_the_operators_commands_for_the_quoted_servers_and_slots_bear_on_an_exchange() {
    let mut log = log_of(&[(1_100, 0, "GET key", "-MOVED 7 b:6379")]);
    for (millis, server, request) in [
        (1_000, "a", "cluster setslot 7 node"),
        (1_010, "a", "CLUSTER SETSLOT 8 NODE"),
        (1_020, "c", "CLUSTER SETSLOT 7 NODE"),
        (1_030, "a", "CLUSTER NODES"),
        (9_000, "a", "CLUSTER FAILOVER"),
    ] {
        log.operator_requests.push(OperatorRequest {
            at_ns: time(millis).0,
            server: server.to_owned(),
            request: request.to_owned(),
            reply: None,
        });
    }
    assert_eq!(
        exchange_of(&log).operator_requests,
        log.operator_requests[..1]
    );
}
