//! The count of replicas that `min-replicas-to-write` relies on.

use rebound_engine::Duration;
use rebound_harness::{A, B, Harness};
use rebound_server::valkey::{Command, ErrorKind, Reply, Script, WriteId};

fn requiring_a_replica(max_lag: Duration) -> Harness {
    Harness::with("8.0.1", 2, |config| {
        config.min_replicas_to_write = 1;
        config.min_replicas_max_lag = max_lag;
    })
}

#[test]
fn good_replicas_are_counted_once_a_second() {
    let mut harness = requiring_a_replica(Duration::secs(1));
    let client = harness.connect(A);

    harness.hold(B, A, true);
    harness.advance(Duration::secs(3));
    harness.release(B, A, true);
    let set = harness.set();
    assert_eq!(
        harness.ask(client, set),
        Some(Reply::Error(ErrorKind::NoReplicas))
    );
    harness.advance(Duration::secs(1));
    assert_eq!(harness.ask(client, set), Some(Reply::Ok));
}

#[test]
fn a_maximum_lag_of_zero_also_lets_scripts_write() {
    let mut harness = requiring_a_replica(Duration::ZERO);
    harness.kill(B);
    let client = harness.connect(A);
    let script = Command::Script(Script::Set(WriteId(1)), 1);
    assert_eq!(harness.ask(client, script), Some(Reply::Ok));
}
