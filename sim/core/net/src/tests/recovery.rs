//! Tests of loss recovery against measurements of Linux over loopback.

use super::*;

/// Returns the arrival of each message, in microseconds after the first is sent. Each is given by
/// its send time in milliseconds and its losses. A round trip takes 100 µs.
fn arrivals(messages: &[(u64, u64)]) -> Vec<u64> {
    let mut losses = vec![0];
    losses.extend(messages.iter().map(|(_, losses)| losses));
    let mut bench = losing_with(Duration::micros(50), &losses);
    let conn = bench.connect();
    for (number, (ms, _)) in (0..).zip(messages) {
        bench.send_at(100 + ms, conn, Initiator, number);
    }
    bench.run();
    let log = bench.wire.log[2..].iter();
    log.map(|(at, ..)| at.nanos() / 1_000 - 100_000).collect()
}

#[test]
fn a_lone_lost_segment_waits_for_the_timeout() {
    // Measured: 207 ms.
    assert_eq!(arrivals(&[(0, 1)]), [200_150]);
    assert_eq!(arrivals(&[(0, 0), (1, 1)]), [50, 201_150]);
}

#[test]
fn one_later_segment_triggers_the_retransmission() {
    // Measured: 10.5 ms.
    assert_eq!(arrivals(&[(0, 1), (10, 0)]), [10_150; 2]);
}

#[test]
fn the_probe_recovers_two_losses_at_the_tail() {
    // Measured: 7 ms after the second.
    assert_eq!(arrivals(&[(0, 1), (1, 1)]), [8_350; 2]);
    // A segment that gets through before the probe is due does it sooner.
    assert_eq!(arrivals(&[(0, 1), (1, 1), (2, 0)]), [2_150; 3]);
}

#[test]
fn a_lost_retransmission_needs_another_later_segment() {
    assert_eq!(arrivals(&[(0, 2), (5, 0), (10, 0)]), [10_150; 3]);
    assert_eq!(arrivals(&[(0, 2), (5, 0)]), [205_250; 2]);
}

#[test]
fn later_segments_do_not_help_after_a_timeout() {
    assert_eq!(arrivals(&[(0, 2), (250, 0)]), [400_250; 2]);
}

#[test]
fn a_retransmission_waits_for_the_reordering_window() {
    let mut bench = losing(&[0, 1]);
    let conn = bench.connect();
    bench.send_at(100, conn, Initiator, 0);
    bench.send_at(101, conn, Initiator, 1);
    // A round trip and a quarter, and the one-way delay.
    assert_eq!(bench.run()[2], (117, Got(Acceptor, 0)));
}

#[test]
fn recovery_needs_the_acknowledgement() {
    let mut bench = losing(&[0, 1]);
    let conn = bench.connect();
    bench.cut_at(50, Direction::Backward);
    bench.send_at(100, conn, Initiator, 0);
    bench.send_at(110, conn, Initiator, 1);
    assert_eq!(bench.run()[2], (315, Got(Acceptor, 0)));
}

fn end_loss_at(bench: &mut Bench, ms: u64) {
    bench.at(ms, |wire, sched| {
        wire.network.end_loss(sched, CLIENT, SERVER);
    });
}

#[test]
fn the_first_retransmission_after_a_loss_fault_gets_through() {
    let mut bench = losing(&[0, 8]);
    let conn = bench.connect();
    bench.send_at(100, conn, Initiator, 0);
    end_loss_at(&mut bench, 700);
    // The retransmissions leave at 310, 520 and 940 ms.
    assert_eq!(bench.run()[2..], [(945, Got(Acceptor, 0))]);
}

#[test]
fn the_end_of_a_loss_fault_does_not_end_a_cut() {
    let mut bench = losing(&[0, 8]);
    let conn = bench.connect();
    bench.send_at(100, conn, Initiator, 0);
    bench.lose_once(600, 1_000);
    end_loss_at(&mut bench, 700);
    assert_eq!(bench.run()[2..], [(1_785, Got(Acceptor, 0))]);
}

#[test]
fn a_held_back_segment_follows_the_first_retransmission_after_a_loss_fault() {
    let mut bench = losing(&[0, 8, 0]);
    let conn = bench.connect();
    bench.wire.network.clear_nodelay(conn);
    bench.send_at(100, conn, Initiator, 0);
    bench.send_at(600, conn, Initiator, 1);
    end_loss_at(&mut bench, 700);
    let expected = [(945, Got(Acceptor, 0)), (955, Got(Acceptor, 1))];
    assert_eq!(bench.run()[2..], expected);
}

#[test]
fn the_first_syn_after_a_loss_fault_gets_through() {
    let mut bench = losing(&[8]);
    bench.connect();
    end_loss_at(&mut bench, 1_500);
    assert_eq!(bench.run(), [(2_005, Accepted), (2_010, Connected)]);
}

#[test]
fn steady_traffic_with_one_percent_loss_is_late_by_one_gap() {
    const COUNT: usize = 4_000;
    let latency = Distribution::Constant(Duration::micros(50));
    let mut bench = Bench::with(latency, Probability::NEVER);
    let conn = bench.connect();
    let loss = Some(Probability::per_million(10_000));
    bench.wire.network.add_loss(CLIENT, SERVER, loss);
    let sent_at = |number: u32| 100 + 5 * u64::from(number);
    for number in 0..COUNT as u32 {
        bench.send_at(sent_at(number), conn, Initiator, number);
    }
    let log = bench.run();
    let mut delays: Vec<u64> = ((0..).zip(&log[2..]))
        .map(|(number, (at, _))| at - sent_at(number))
        .collect();
    delays.sort_unstable();
    // Measured for requests and their replies: a median of 0.1 ms, and 8 ms at the 99th percentile.
    assert_eq!((delays[COUNT / 2], delays[COUNT * 995 / 1_000]), (0, 5));
}
