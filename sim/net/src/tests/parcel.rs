//! Tests of the released `Parcel` handle.
#![expect(deprecated, reason = "tests the released API")]

use super::*;

/// A connection without latency, so that a message can be taken as soon as it is sent.
fn connected() -> (Bench, ConnId) {
    let mut bench = Bench::with(Distribution::Constant(Duration::ZERO), Probability::NEVER);
    let conn = bench.connect();
    bench.run_to(100);
    (bench, conn)
}

/// Sends `message` to the server, and takes it by `take_single` if it is even, or else by `take`.
fn deliver(bench: &mut Bench, conn: ConnId, message: u32) -> Parcel {
    let Bench { wire, sched } = bench;
    let network = &mut wire.network;
    network.send(sched, sched.now(), conn, Initiator, &message);
    if message.is_multiple_of(2) {
        return network
            .take_single(sched, conn, Acceptor)
            .expect("one is due");
    }
    let Some((Arrival::Message(parcel), _)) = network.take(sched, conn, Acceptor) else {
        panic!("a message is due");
    };
    parcel
}

#[test]
fn a_fresh_parcel_gives_its_message() {
    let (mut bench, conn) = connected();
    for message in [1, 2] {
        let sent_at = bench.sched.now();
        let parcel = deliver(&mut bench, conn, message);
        assert_eq!(bench.wire.network.read(parcel), (sent_at, &message));
    }
}

#[test]
#[should_panic(expected = "stale Parcel")]
fn a_parcel_is_stale_once_a_send_reuses_its_slot() {
    let (mut bench, conn) = connected();
    let parcel = deliver(&mut bench, conn, 1);
    let Bench { wire, sched } = &mut bench;
    (wire.network).send(sched, sched.now(), conn, Acceptor, &2);
    wire.network.read(parcel);
}

#[test]
#[should_panic(expected = "stale Parcel")]
fn a_parcel_is_stale_once_its_slot_belongs_to_another_parcel() {
    let (mut bench, conn) = connected();
    let parcel = deliver(&mut bench, conn, 1);
    deliver(&mut bench, conn, 2);
    bench.wire.network.read(parcel);
}

#[test]
#[should_panic(expected = "stale Parcel")]
fn a_parcel_is_stale_after_a_reset() {
    let (mut bench, conn) = connected();
    let parcel = deliver(&mut bench, conn, 1);
    bench.wire.network.reset();
    bench.wire.network.read(parcel);
}
