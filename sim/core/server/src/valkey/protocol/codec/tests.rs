//! Tests of the command codec.

use super::*;

fn book() -> AddressBook {
    AddressBook::new([("old".to_owned(), 6379), ("new".to_owned(), 6380)])
}

fn failover(to: Option<u16>, force: bool, timeout_ms: Option<u32>) -> Command {
    Command::Failover {
        to: to.map(Addr),
        force,
        timeout_ms,
    }
}

#[test]
fn failover_is_parsed_as_valkey_parses_it() {
    use ErrorKind::{FailoverTimeout, NotAnInteger, Syntax};
    let bad = Command::FailoverMalformed;
    for (text, command) in [
        ("FAILOVER", failover(None, false, None)),
        ("failover abort", Command::FailoverAbort),
        ("FAILOVER TO new 6380", failover(Some(1), false, None)),
        (
            "FAILOVER to NEW 6380 force Timeout 500",
            failover(Some(1), true, Some(500)),
        ),
        (
            "FAILOVER TIMEOUT 500 FORCE TO new 6380",
            failover(Some(1), true, Some(500)),
        ),
        ("FAILOVER FORCE", failover(None, true, None)),
        ("FAILOVER TO new 6379", failover(Some(2), false, None)),
        ("FAILOVER TO nobody 1", failover(Some(2), false, None)),
        ("FAILOVER TO new 99999999", failover(Some(2), false, None)),
        (
            "FAILOVER TIMEOUT 99999999999",
            failover(None, false, Some(u32::MAX)),
        ),
        ("FAILOVER ABORT NOW", bad(Syntax)),
        ("FAILOVER TIMEOUT 5 ABORT", bad(Syntax)),
        ("FAILOVER TO new", bad(Syntax)),
        ("FAILOVER TIMEOUT", bad(Syntax)),
        ("FAILOVER TIMEOUT 5 TIMEOUT 6", bad(Syntax)),
        ("FAILOVER FORCE FORCE", bad(Syntax)),
        ("FAILOVER TO new 6380 TO old 6379", bad(Syntax)),
        ("FAILOVER TIMEOUT 0", bad(FailoverTimeout)),
        ("FAILOVER TIMEOUT -7", bad(FailoverTimeout)),
        ("FAILOVER TIMEOUT soon", bad(NotAnInteger)),
        ("FAILOVER TIMEOUT 05", bad(NotAnInteger)),
        ("FAILOVER TIMEOUT 99999999999999999999", bad(NotAnInteger)),
        ("FAILOVER TO new http", bad(NotAnInteger)),
        ("FAILOVER TIMEOUT x quux", bad(NotAnInteger)),
    ] {
        assert_eq!(parse(text, &mut book()), Ok(command), "{text}");
    }
}

#[test]
fn other_commands_are_parsed() {
    for (text, command) in [
        ("REPLICAOF new 6380", Command::ReplicaOf(Some(Addr(1)))),
        ("replicaof no one", Command::ReplicaOf(None)),
        (
            "CLIENT PAUSE 500",
            Command::ClientPause(PauseKind::All, 500),
        ),
        (
            "client pause 500 write",
            Command::ClientPause(PauseKind::Write, 500),
        ),
        ("CLIENT UNPAUSE", Command::ClientUnpause),
        ("CLIENT CAPA redirect", Command::ClientCapa),
        (
            "CLIENT KILL TYPE normal",
            Command::ClientKill(ClientType::Normal),
        ),
        (
            "client kill type SLAVE skipme YES",
            Command::ClientKill(ClientType::Replica),
        ),
        ("config rewrite", Command::ConfigRewrite),
        (
            "config set Repl-Timeout 5",
            Command::ConfigSet(ConfigSetting::read(Parameter::ReplTimeout, "5").expect("seconds")),
        ),
        ("SLAVEOF NO ONE", Command::ReplicaOf(None)),
        ("  MULTI  ", Command::Multi),
        ("SET 5 x", Command::Set(5, WriteId::NONE)),
        ("MGET 5 6 7", Command::MGet(5, 2)),
        (
            "WAIT 1 0",
            Command::Wait {
                replicas: 1,
                timeout_ms: 0,
            },
        ),
        ("INFO replication", Command::Info),
        ("RPUSH 5 x", Command::RPush(5, WriteId::NONE)),
        ("xadd 5 * field x", Command::XAdd(5, WriteId::NONE)),
        ("PEXPIRE 5 200", Command::PExpire(5, 200)),
        ("PFCOUNT 5", Command::PfCount(5)),
        ("object encoding 5", Command::ObjectEncoding(5)),
        ("DBSIZE", Command::DbSize),
        ("SCAN 0", Command::Scan),
        ("KEYS *", Command::Keys),
        ("FLUSHALL", Command::FlushAll(WriteId::NONE)),
        ("WATCH 5", Command::Watch(5)),
        ("unwatch", Command::Unwatch),
        ("RESET", Command::Reset),
        (
            "shutdown NOW nosave",
            Command::Shutdown(Shutdown {
                nosave: true,
                now: true,
                failover: false,
                save: false,
                force: false,
                safe: false,
            }),
        ),
        ("SHUTDOWN abort", Command::ShutdownAbort),
    ] {
        assert_eq!(parse(text, &mut book()), Ok(command), "{text}");
    }
}

#[test]
fn parse_errors_name_the_problem() {
    for (text, part) in [
        ("", "empty command"),
        ("FAILOVR", "nearest: \"FAILOVER\""),
        ("FLUSHAL", "nearest: \"FLUSHALL\""),
        ("FLUSHALL 5", "FLUSHALL takes no arguments"),
        ("XADD 5 1-1 f x", "expected for example \"XADD 5 * f x\""),
        (
            "OBJECT FREQ 5",
            "expected for example \"OBJECT ENCODING 5\"",
        ),
        ("KEYS a*", "the pattern *"),
        ("PEXPIRE 5 soon", "\"soon\" milliseconds"),
        ("SET 5", "expected for example \"SET 5 x\""),
        ("SET name x", "keys and channels are numbers"),
        ("GET 10000000", "below 10000000"),
        ("GET -1", "below 10000000"),
        ("CLIENT PAUSE 5 WRITES", "nearest: \"WRITE\""),
        ("CLIENT PAUSE soon", "\"soon\" milliseconds"),
        ("CLIENT PUASE 5", "nearest: \"PAUSE\""),
        ("REPLICAOF new 70000", "0 to 65535"),
        ("REPLICAOF new", "expected for example"),
        ("MGET 5 7", "consecutive keys"),
        ("WAIT 300 0", "0 to 255"),
        ("EXEC now", "takes no arguments"),
        ("SHUTDOWN NOWSAVE", "nearest: \"NOSAVE\""),
        ("SHUTDOWN NOW ABORT", "takes nothing else"),
        ("CONFIG GET hz", "expected for example \"CONFIG SET"),
        ("CONFIG SET repl-timeouts 5", "nearest: \"repl-timeout\""),
        (
            "CONFIG SET hz 0",
            "\"0\" is not a valid value for hz: expected a number from 1 to 500",
        ),
        (
            "CLIENT KILL",
            "expected for example \"CLIENT KILL TYPE normal\"",
        ),
        ("CLIENT KILL ID 5", "no CLIENT KILL filter \"ID\""),
        ("CLIENT KILL TYPE nromal", "nearest: \"normal\""),
        ("CLIENT KILL TYPE normal SKIPME no", "always exists"),
        ("CLIENT KILL TYPE normal twice", "optionally SKIPME yes"),
    ] {
        let error = parse(text, &mut book()).expect_err(text);
        assert!(error.contains(part), "{text}: {error}");
    }
}

fn encoded(command: Command) -> String {
    let at = |addr: Addr| ("127.0.0.1".to_owned(), 7000 + addr.0);
    encode(command, |key| key.to_string(), at)
        .expect("an encodable command")
        .join(" ")
}

#[test]
fn commands_are_encoded_for_real_servers() {
    let failover = Command::Failover {
        to: Some(Addr(1)),
        force: true,
        timeout_ms: Some(100),
    };
    assert_eq!(
        encoded(failover),
        "FAILOVER TO 127.0.0.1 7001 FORCE TIMEOUT 100"
    );
    assert_eq!(encoded(Command::ReplicaOf(None)), "REPLICAOF NO ONE");
    assert_eq!(
        encoded(Command::ReplicaOf(Some(Addr(0)))),
        "REPLICAOF 127.0.0.1 7000"
    );
    assert_eq!(encoded(Command::Set(1, WriteId::NONE)), "SET 1 x");
    assert_eq!(encoded(Command::Set(1, WriteId(70))), "SET 1 70");
    assert_eq!(encoded(Command::MGet(3, 2)), "MGET 3 4 5");
    assert_eq!(encoded(Command::Info), "INFO replication");
    assert_eq!(encoded(Command::ClientCapa), "CLIENT CAPA redirect");
    assert_eq!(encoded(Command::ClientCapaBare), "CLIENT CAPA");
    assert_eq!(encoded(Command::ObjectEncoding(3)), "OBJECT ENCODING 3");
    assert_eq!(
        encoded(Command::FailoverMalformed(ErrorKind::FailoverTimeout)),
        "FAILOVER TIMEOUT 0"
    );
    assert_eq!(encoded(Command::Scan), "SCAN 0");
    let at_once = Shutdown {
        nosave: true,
        now: true,
        failover: false,
        save: false,
        force: false,
        safe: false,
    };
    assert_eq!(encoded(Command::Shutdown(at_once)), "SHUTDOWN NOSAVE NOW");
    let pop = |timeout_ms| Command::BlPop {
        key: 9,
        timeout_ms,
        write: WriteId(0),
    };
    assert_eq!(encoded(pop(0)), "BLPOP 9 0");
    assert_eq!(encoded(pop(1_050)), "BLPOP 9 1.050");
}

#[test]
fn server_to_server_commands_are_not_encoded() {
    let at = |_| (String::new(), 0);
    let encoded = encode(Command::ReplConfCapa, |key| key.to_string(), at);
    assert_eq!(encoded, Err(CommandEncodeError::ServersOwn));
}

#[test]
fn every_usage_example_parses_and_survives_a_round_trip() {
    let mut book = AddressBook::new([("new".to_owned(), 6379), ("b".to_owned(), 6379)]);
    for (_, _, example) in USAGE.iter().filter(|(_, _, example)| !example.is_empty()) {
        let command = parse(example, &mut book).expect(example);
        let address = |addr| (book.entry(addr).host.clone(), book.entry(addr).port);
        let words = encode(command, |key| key.to_string(), address).expect(example);
        // A step writes an empty argument as two quotation marks.
        let text = words.join(" ").replace("  ", " \"\" ");
        let text = text.replace(&cluster_id(NodeId(1)), "b");
        assert_eq!(parse(&text, &mut book), Ok(command), "{example}");
    }
}

#[test]
fn an_operator_has_no_blocking_commands_or_named_keys() {
    for text in ["BLPOP 5 0.5", "SUBSCRIBE 5", "PSYNC ? -1", "GET name"] {
        assert!(parse(text, &mut book()).is_err(), "{text}");
    }
}
