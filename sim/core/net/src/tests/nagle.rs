//! Nagle's rule and delayed acknowledgements, as measured on Linux 6.18 with messages of 2.3 KB. On
//! loopback, where each is one segment, the second of two came 42 to 44 ms after the first if the
//! acceptor had answered the last message before these; with an MTU of 1500 it came at once.

use super::*;

/// A connection whose initiator has not set `TCP_NODELAY`, at 100 ms; the acceptor has answered once.
fn without_nodelay(delayed_ack: Duration, proxied: bool) -> (Bench, ConnId) {
    let mut bench = Bench::plain();
    bench.wire.network.timers.delayed_ack = delayed_ack;
    bench.wire.network.timers.proxied = proxied;
    let conn = bench.connect();
    bench.wire.network.clear_nodelay(conn);
    bench.send_at(20, conn, Initiator, 0);
    bench.send_at(25, conn, Acceptor, 0);
    bench.run_to(100);
    bench.wire.log.clear();
    (bench, conn)
}

/// Returns the arrival times of messages, in milliseconds.
fn arrivals(bench: &Bench) -> Vec<(u64, u32)> {
    let arrived = bench
        .wire
        .log
        .iter()
        .filter_map(|(at, _, seen)| match seen {
            Got(_, message) => Some((at.nanos() / 1_000_000, *message)),
            Accepted | Connected | Failed(_) | Closed(..) => None,
        });
    arrived.collect()
}

#[test]
fn the_second_of_two_messages_waits_for_a_delayed_acknowledgement() {
    for (delayed_ack, second) in [(Duration::ZERO, 115), (TcpTimers::DELAYED_ACK, 155)] {
        let (mut bench, conn) = without_nodelay(delayed_ack, false);
        bench.send_at(100, conn, Initiator, 1);
        bench.send_at(101, conn, Initiator, 2);
        bench.send_at(102, conn, Initiator, 3);
        // What the acceptor sends waits for nothing.
        bench.send_at(200, conn, Acceptor, 4);
        bench.send_at(201, conn, Acceptor, 5);
        bench.run_to(300);
        let expected = [(105, 1), (second, 2), (second, 3), (205, 4), (206, 5)];
        assert_eq!(arrivals(&bench), expected);
    }
}

#[test]
fn either_end_delays_its_writes_until_it_sets_nodelay() {
    for side in [Initiator, Acceptor] {
        let (mut bench, conn) = without_nodelay(Duration::ZERO, false);
        let set_nodelay = |bench: &mut Bench, millis, nodelay| {
            bench.run_to(millis);
            let at = Time::ZERO + Duration::millis(millis);
            (bench.wire.network).set_nodelay(&mut bench.sched, at, conn, side, nodelay);
        };
        set_nodelay(&mut bench, 100, false);
        bench.send_at(100, conn, side, 1);
        bench.send_at(101, conn, side, 2);
        bench.send_at(111, conn, side, 3);
        set_nodelay(&mut bench, 112, true);
        bench.send_at(113, conn, side, 4);
        bench.run_to(300);
        assert_eq!(arrivals(&bench), [(105, 1), (115, 2), (117, 3), (118, 4)]);
    }
}

#[test]
fn an_answer_takes_the_acknowledgement_along() {
    let (mut bench, conn) = without_nodelay(TcpTimers::DELAYED_ACK, false);
    bench.send_at(100, conn, Initiator, 1);
    bench.send_at(101, conn, Initiator, 2);
    bench.send_at(107, conn, Acceptor, 3);
    // The second is there at 117 ms; its own acknowledgement is back at 162 ms.
    bench.send_at(130, conn, Initiator, 4);
    bench.run_to(300);
    assert_eq!(arrivals(&bench), [(105, 1), (112, 3), (117, 2), (167, 4)]);
}

/// The initiator is busy until 120 ms, and writes then.
#[test]
fn what_is_not_yet_written_is_not_taken_along() {
    let (mut bench, conn) = without_nodelay(TcpTimers::DELAYED_ACK, false);
    bench.send_at(100, conn, Initiator, 1);
    bench.at(101, move |wire, sched| {
        let later = Time(Duration::millis(120).0);
        wire.network.send(sched, later, conn, Initiator, &2);
    });
    bench.send_at(107, conn, Acceptor, 3);
    bench.run_to(300);
    assert_eq!(arrivals(&bench), [(105, 1), (112, 3), (125, 2)]);
}

/// It was sent before the first had come.
#[test]
fn an_answer_to_something_else_acknowledges_nothing() {
    let (mut bench, conn) = without_nodelay(TcpTimers::DELAYED_ACK, false);
    bench.send_at(100, conn, Initiator, 1);
    bench.send_at(101, conn, Initiator, 2);
    bench.send_at(104, conn, Acceptor, 3);
    bench.run_to(300);
    assert_eq!(arrivals(&bench), [(105, 1), (109, 3), (155, 2)]);
}

/// After one delayed ACK has timed out, ACKs are immediate until the acceptor replies again.
#[test]
fn a_silent_receiver_acknowledges_at_once() {
    let (mut bench, conn) = without_nodelay(TcpTimers::DELAYED_ACK, false);
    bench.send_at(100, conn, Initiator, 1);
    for (ms, message) in [(200, 2), (201, 3), (300, 4)] {
        bench.send_at(ms, conn, Initiator, message);
    }
    bench.send_at(306, conn, Acceptor, 5);
    for (ms, message) in [(400, 6), (401, 7)] {
        bench.send_at(ms, conn, Initiator, message);
    }
    bench.run_to(500);
    let expected = [
        (105, 1),
        (205, 2),
        (215, 3),
        (305, 4),
        (311, 5),
        (405, 6),
        (455, 7),
    ];
    assert_eq!(arrivals(&bench), expected);
}

/// The replies of a distant receiver come too late for the proxy's kernel to enter ping-pong mode.
#[test]
fn a_proxy_acknowledges_however_far_the_receiver_is() {
    let (mut bench, conn) = without_nodelay(TcpTimers::DELAYED_ACK, true);
    for (ms, message) in [(100, 1), (101, 2), (200, 3)] {
        bench.send_at(ms, conn, Initiator, message);
    }
    bench.send_at(250, conn, Acceptor, 4);
    for (ms, message) in [(300, 5), (301, 6)] {
        bench.send_at(ms, conn, Initiator, message);
    }
    bench.run_to(400);
    let expected = [(105, 1), (145, 2), (205, 3), (255, 4), (305, 5), (306, 6)];
    assert_eq!(arrivals(&bench), expected);
}

#[test]
fn the_end_of_a_connection_waits_for_nothing() {
    let (mut bench, conn) = without_nodelay(TcpTimers::DELAYED_ACK, false);
    bench.send_at(100, conn, Initiator, 1);
    bench.send_at(101, conn, Initiator, 2);
    bench.at(103, move |wire, sched| {
        let now = sched.now();
        wire.network.close(sched, now, conn, Initiator);
    });
    bench.run_to(300);
    assert_eq!(arrivals(&bench), [(105, 1), (108, 2)]);
}
