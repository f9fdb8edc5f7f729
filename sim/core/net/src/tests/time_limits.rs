//! Tests of `TCP_USER_TIMEOUT` and `TCP_SYNCNT`.

use super::*;

const TIMED_OUT: Seen = Closed(Initiator, CloseReason::TimedOut);

fn set_limits(bench: &mut Bench, conn: ConnId, timeout_ms: Option<u64>, syn_retries: Option<u32>) {
    let limits = crate::TcpTimeLimits {
        user_timeout: timeout_ms.map(Duration::millis),
        syn_retries,
    };
    (bench.wire.network).set_time_limits(&mut bench.sched, conn, Initiator, limits);
}

#[test]
fn an_unanswered_connect_fails_at_the_times_measured_on_linux() {
    for (timeout_ms, syn_retries, measured_ms) in [
        (None, Some(1), 3_000),
        (None, Some(2), 7_000),
        (None, Some(3), 19_000),
        (Some(300), None, 1_000),
        (Some(2_500), None, 2_500),
        (Some(20_000), Some(1), 7_000),
    ] {
        let mut bench = Bench::plain();
        (bench.wire.network).set_host_up(&mut bench.sched, SERVER, false);
        let conn = bench.connect();
        set_limits(&mut bench, conn, timeout_ms, syn_retries);
        assert_eq!(
            bench.run(),
            [(measured_ms, Failed(ConnectFailure::TimedOut))]
        );
    }
}

#[test]
fn the_user_timeout_replaces_the_limit_on_retransmissions() {
    for timeout_ms in [3_000, 1_000_000] {
        let (mut bench, conn) = Bench::connected();
        set_limits(&mut bench, conn, Some(timeout_ms), None);
        bench.cut_at(1_000, Direction::Forward);
        bench.send_at(10_000, conn, Initiator, 1);
        assert_eq!(bench.run(), [(10_420 + timeout_ms, TIMED_OUT)]);
    }
}

#[test]
fn a_connection_survives_a_cut_that_is_shorter_than_its_user_timeout() {
    let (mut bench, conn) = Bench::connected();
    set_limits(&mut bench, conn, Some(3_000), None);
    bench.lose_once(1_000, 3_000);
    bench.send_at(2_000, conn, Initiator, 1);
    bench.run_to(60_000);
    assert_eq!(bench.log(), [(3_685, Got(Acceptor, 1))]);
}

#[test]
fn the_user_timeout_overrides_the_count_of_keepalive_probes() {
    let mut bench = Bench::plain();
    let conn = bench.connect();
    let options = TcpKeepalive::from_secs(4, 1, 3);
    (bench.wire.network).set_keepalive(&mut bench.sched, conn, Initiator, options);
    set_limits(&mut bench, conn, Some(12_000), None);
    bench.cut_at(2_000, Direction::Forward);
    assert_eq!(bench.run().last(), Some(&(12_010, TIMED_OUT)));
}
