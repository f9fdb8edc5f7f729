//! Tests of the released `Parcel` handle.
#![expect(deprecated, reason = "tests the released API")]

use super::*;

/// Sends `message` from the client, and takes it at the server without handling its event.
fn deliver(bench: &mut Bench, conn: ConnId, message: u32) -> Parcel {
    let Bench { wire, scheduler } = bench;
    let network = &mut wire.network;
    network.send(scheduler, scheduler.now(), conn, Initiator, &message);
    // A clog keeps the wire from receiving the message while time passes.
    network.clog(CLIENT, SERVER, Direction::Forward);
    let later = scheduler.now().nanos() / 1_000_000 + 10;
    bench.run_to(later);
    let Bench { wire, scheduler } = bench;
    let network = &mut wire.network;
    network.unclog(scheduler, CLIENT, SERVER, Direction::Forward);
    if message.is_multiple_of(2) {
        return network
            .take_single(scheduler, conn, Acceptor)
            .expect("one is due");
    }
    let Some((Arrival::Message(parcel), _)) = network.take(scheduler, conn, Acceptor) else {
        panic!("a message is due");
    };
    parcel
}

#[test]
fn a_fresh_parcel_gives_its_message() {
    let (mut bench, conn) = Bench::connected();
    for message in [1, 2] {
        let sent_at = bench.scheduler.now();
        let parcel = deliver(&mut bench, conn, message);
        assert_eq!(bench.wire.network.read(parcel), (sent_at, &message));
    }
}

#[test]
#[should_panic(expected = "stale Parcel")]
fn a_parcel_is_stale_once_a_send_reuses_its_slot() {
    let (mut bench, conn) = Bench::connected();
    let parcel = deliver(&mut bench, conn, 1);
    let Bench { wire, scheduler } = &mut bench;
    (wire.network).send(scheduler, scheduler.now(), conn, Acceptor, &2);
    wire.network.read(parcel);
}

#[test]
#[should_panic(expected = "stale Parcel")]
fn a_parcel_is_stale_once_its_slot_belongs_to_another_parcel() {
    let (mut bench, conn) = Bench::connected();
    let parcel = deliver(&mut bench, conn, 1);
    deliver(&mut bench, conn, 2);
    bench.wire.network.read(parcel);
}

#[test]
#[should_panic(expected = "stale Parcel")]
fn a_parcel_is_stale_after_a_reset() {
    let (mut bench, conn) = Bench::connected();
    let parcel = deliver(&mut bench, conn, 1);
    bench.wire.network.reset();
    bench.wire.network.read(parcel);
}
