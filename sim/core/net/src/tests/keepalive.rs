//! Tests of TCP keepalive.

use super::*;

const TIMED_OUT: Seen = Closed(Initiator, CloseReason::TimedOut);
const RESET: Seen = Closed(Initiator, CloseReason::Reset);

/// A connection, established at 10 ms, whose initiator probes after 30 s, three times 5 s apart.
fn probing() -> (Bench, ConnId) {
    let mut bench = Bench::plain();
    let conn = bench.connect();
    let options = TcpKeepalive::from_secs(30, 5, 3);
    (bench.wire.network).set_keepalive(&mut bench.sched, conn, Initiator, options);
    bench.run_to(100);
    bench.wire.log.clear();
    (bench, conn)
}

fn host_down(bench: &mut Bench, from_ms: u64, to_ms: u64) {
    for (ms, up) in [(from_ms, false), (to_ms, true)] {
        bench.at(ms, move |wire, sched| {
            wire.network.set_host_up(sched, SERVER, up);
        });
    }
}

#[test]
fn a_healthy_connection_costs_no_events() {
    let (mut bench, _) = probing();
    let before = bench.sched.events();
    assert_eq!(bench.run(), []);
    assert_eq!(bench.sched.events(), before);
}

#[test]
fn a_peer_that_has_rebooted_answers_the_first_probe_with_a_reset() {
    let (mut bench, conn) = probing();
    bench.send_at(1_000, conn, Initiator, 1);
    host_down(&mut bench, 2_000, 5_000);
    assert_eq!(bench.run(), [(1_005, Got(Acceptor, 1)), (31_010, RESET)]);
    assert_eq!(bench.wire.network.open_connections(), 0);
}

#[test]
fn unanswered_probes_end_the_connection_one_interval_after_the_last() {
    // Probes were answered at 30, 60 and 90 s.
    let (mut bench, _) = probing();
    bench.cut_at(100_000, Direction::Forward);
    assert_eq!(bench.run(), [(135_010, TIMED_OUT)]);
    // The reset at the end gets through if only the answers are lost.
    let (mut bench, _) = probing();
    bench.cut_at(100_000, Direction::Backward);
    let told = Closed(Acceptor, CloseReason::Reset);
    assert_eq!(bench.run(), [(135_010, TIMED_OUT), (135_015, told)]);
}

#[test]
fn an_answer_resets_the_count() {
    let (mut bench, _) = probing();
    bench.lose_once(1_000, 39_000);
    bench.cut_at(41_000, Direction::Forward);
    assert_eq!(bench.run(), [(85_010, TIMED_OUT)]);
}

#[test]
fn incoming_data_restarts_the_idle_time() {
    let (mut bench, conn) = probing();
    bench.cut_at(1_000, Direction::Forward);
    bench.send_at(42_000, conn, Acceptor, 1);
    bench.run_to(100_000);
    assert_eq!(bench.log()[1..], [(87_000, TIMED_OUT)]);
}

#[test]
fn unacknowledged_data_suspends_the_probes() {
    let (mut bench, conn) = probing();
    bench.cut_at(1_000, Direction::Forward);
    bench.send_at(2_000, conn, Initiator, 1);
    assert_eq!(bench.run(), [(926_600, TIMED_OUT)]);
}

#[test]
fn a_probe_finds_a_peer_whose_retries_ran_out() {
    let (mut bench, conn) = probing();
    let loss = Some(Probability::per_million(1_000_000));
    bench.wire.network.add_loss(CLIENT, SERVER, loss);
    bench.send_at(1_000, conn, Acceptor, 1);
    bench.at(2_000, |wire, _| wire.network.add_loss(CLIENT, SERVER, None));
    let gave_up = Closed(Acceptor, CloseReason::TimedOut);
    assert_eq!(bench.run(), [(925_600, gave_up), (930_020, RESET)]);
}

#[test]
fn keepalive_can_be_turned_off() {
    let (mut bench, conn) = probing();
    host_down(&mut bench, 2_000, 5_000);
    bench.at(6_000, move |wire, sched| {
        wire.network.set_keepalive(sched, conn, Initiator, None);
    });
    assert_eq!(bench.run(), []);
}
