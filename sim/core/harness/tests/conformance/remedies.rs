//! The effect of each remedy, and the absence of side effects. These are proposed rules that no
//! real server has been seen to follow.

use rebound_engine::Duration;
use rebound_server::valkey::{
    AddressBook, Command, Epoch, ErrorKind, FailoverState, LinkState, Redirect, Reply, Role,
};

use rebound_harness::{A, B, C, Harness};

const GET: Command = Command::Get(1);
const HOLDS: &str = "8.0.1+target-holds";
const CONNECTED: &str = "8.0.1+demote-when-connected";
const AGAIN: &str = "8.0.1+idempotent-promotion";
const CHECKED: &str = "8.0.1+checked-promotion";
const EPOCHS: &str = "none+epoch-redirect";

fn address(node: rebound_server::valkey::NodeId) -> rebound_server::valkey::Addr {
    AddressBook::of(node)
}

fn redirected_to(reply: Option<Reply>) -> rebound_server::valkey::NodeId {
    let Some(Reply::Redirect(Redirect { to, .. })) = reply else {
        panic!("no redirect: {reply:?}");
    };
    rebound_server::valkey::NodeId(to.0)
}

/// Returns the epoch and the target of a redirect.
fn epoch_of(reply: Option<Reply>) -> (u16, rebound_server::valkey::NodeId) {
    let Some(Reply::Redirect(Redirect { epoch, .. })) = reply else {
        panic!("no redirect: {reply:?}");
    };
    let epoch = epoch.map_or(0, Epoch::number);
    (epoch, redirected_to(reply))
}

/// A waits for B, whose ACKs are held. B has been notified of the failover.
fn told(version: &str, timeout_ms: Option<u32>) -> Harness {
    let mut harness = Harness::new(version, 3);
    harness.hold(B, A, true);
    assert_eq!(harness.failover(false, timeout_ms), Some(Reply::Ok));
    assert_eq!(harness.state(A), FailoverState::WaitForSync);
    harness
}

#[test]
fn a_target_that_is_told_holds_until_it_is_promoted() {
    let mut harness = told(HOLDS, None);
    let (reader, writer, plain) = (harness.capa(B), harness.capa(B), harness.connect(B));
    let set = harness.set();
    assert_eq!(harness.ask(reader, GET), None);
    assert_eq!(harness.ask(writer, set), None);
    let read_only = Some(Reply::Error(ErrorKind::ReadOnly));
    assert_eq!(harness.ask(plain, set), read_only, "without the capability");
    let elsewhere = harness.capa(C);
    assert_eq!(
        redirected_to(harness.ask(elsewhere, GET)),
        A,
        "not the target"
    );
    harness.release(B, A, true);
    assert!(harness.is_primary(B) && !harness.is_primary(A));
    assert_eq!(
        harness.reply(reader),
        Some(Reply::Nil),
        "in the order they came"
    );
    assert_eq!(harness.reply(writer), Some(Reply::Ok));
}

#[test]
fn without_the_remedy_the_target_redirects() {
    let mut harness = Harness::waiting("8.0.1", None);
    let client = harness.capa(B);
    assert_eq!(redirected_to(harness.ask(client, GET)), A);
}

#[test]
fn a_failover_that_is_off_lets_the_target_redirect_again() {
    let mut harness = told(HOLDS, None);
    let client = harness.capa(B);
    assert_eq!(harness.ask(client, GET), None);
    let admin = harness.connect(A);
    assert_eq!(harness.ask(admin, Command::FailoverAbort), Some(Reply::Ok));
    assert_eq!(redirected_to(harness.reply(client)), A);

    let mut harness = told(HOLDS, Some(1_000));
    let client = harness.capa(B);
    assert_eq!(harness.ask(client, GET), None);
    harness.advance(Duration::millis(900));
    assert_eq!(harness.reply(client), None);
    harness.advance(Duration::millis(300));
    assert_eq!(harness.state(A), FailoverState::NoFailover);
    assert_eq!(redirected_to(harness.reply(client)), A);
    assert_eq!(redirected_to(harness.ask(client, GET)), A);
}

#[test]
fn a_target_that_loses_the_old_primary_or_follows_another_lets_go() {
    let mut harness = told(HOLDS, None);
    let client = harness.capa(B);
    assert_eq!(harness.ask(client, GET), None);
    harness.cut(B, A);
    assert_eq!(redirected_to(harness.reply(client)), A);

    let mut harness = told(HOLDS, None);
    let client = harness.capa(B);
    assert_eq!(harness.ask(client, GET), None);
    let admin = harness.connect(B);
    harness.ask(admin, Command::ReplicaOf(Some(address(C))));
    assert_eq!(redirected_to(harness.reply(client)), C);
}

/// An abort in `failover-in-progress` breaks the target's link, because the replication ID changes.
#[test]
fn an_abort_after_the_demotion_lets_the_target_go_as_well() {
    let mut harness = Harness::in_progress(HOLDS);
    let client = harness.capa(B);
    assert_eq!(harness.ask(client, GET), None);
    let admin = harness.connect(A);
    harness.ask(admin, Command::FailoverAbort);
    assert!(harness.is_primary(A));
    assert_eq!(redirected_to(harness.reply(client)), A);
}

/// The notification is acknowledged at once, like GETACK, so the wait for a replica that is in sync
/// ends at once and not at its next periodic ACK.
#[test]
fn telling_the_target_shortens_the_wait() {
    for (version, at_once) in [("8.0.1", false), (HOLDS, true)] {
        let mut harness = Harness::new(version, 2);
        let client = harness.connect(A);
        let set = harness.set();
        assert_eq!(harness.ask(client, set), Some(Reply::Ok));
        assert_eq!(harness.failover(false, None), Some(Reply::Ok));
        assert_eq!(harness.is_primary(B), at_once, "{version}");
        harness.advance(Duration::millis(1_100));
        assert!(harness.is_primary(B), "{version}");
    }
}

#[test]
fn without_to_the_first_that_has_caught_up_is_told_and_must_acknowledge_that() {
    let mut harness = Harness::new(HOLDS, 3);
    let admin = harness.connect(A);
    harness.hold(B, A, true);
    harness.hold(C, A, true);
    let any = Command::Failover {
        to: None,
        force: false,
        timeout_ms: None,
    };
    assert_eq!(harness.ask(admin, any), Some(Reply::Ok));
    assert_eq!(harness.state(A), FailoverState::WaitForSync);
    let (at_b, at_c) = (harness.capa(B), harness.capa(C));
    assert_eq!(harness.ask(at_b, GET), None, "the first in the list");
    assert_eq!(redirected_to(harness.ask(at_c, GET)), A);
    // The chosen replica is lost, so the other is chosen instead.
    harness.release(C, A, true);
    harness.kill(B);
    harness.advance(Duration::millis(1_500));
    assert!(harness.is_primary(C) && !harness.is_primary(A));
    assert_eq!(harness.state(A), FailoverState::NoFailover);
}

#[test]
fn a_primary_that_cannot_reach_the_target_stays_one_until_the_time_out() {
    let mut harness = Harness::new(CONNECTED, 2);
    harness.refuse(B, true);
    assert_eq!(harness.failover(false, Some(2_000)), Some(Reply::Ok));
    let (reader, writer) = (harness.capa(A), harness.connect(A));
    let set = harness.set();
    harness.advance(Duration::secs(1));
    assert!(harness.is_primary(A) && harness.state(A) == FailoverState::WaitForSync);
    assert_eq!(
        harness.ask(reader, GET),
        Some(Reply::Nil),
        "reads are served"
    );
    assert_eq!(
        harness.ask(writer, set),
        None,
        "writes wait, READONLY to nobody"
    );
    harness.advance(Duration::millis(1_200));
    assert_eq!(harness.state(A), FailoverState::NoFailover);
    assert_eq!(
        harness.reply(writer),
        Some(Reply::Ok),
        "the time-out applies"
    );
    harness.refuse(B, false);
    harness.advance(Duration::secs(2));
    assert!(
        harness.is_primary(A) && !harness.is_primary(B),
        "and it is over"
    );
    // 8.0.1 demotes itself and has no timeout.
    let mut harness = Harness::new("8.0.1", 2);
    harness.refuse(B, true);
    harness.failover(false, Some(2_000));
    harness.advance(Duration::secs(5));
    assert_eq!(harness.state(A), FailoverState::InProgress);
}

#[test]
fn a_target_that_can_be_reached_again_is_dialled_within_100_ms() {
    let mut harness = Harness::new(CONNECTED, 2);
    harness.refuse(B, true);
    harness.failover(false, Some(10_000));
    harness.advance(Duration::secs(1));
    harness.refuse(B, false);
    harness.advance(Duration::millis(210));
    assert!(harness.is_primary(B) && !harness.is_primary(A));
    assert_eq!(harness.state(A), FailoverState::NoFailover);
}

#[test]
fn a_hand_over_connection_that_breaks_before_the_demotion_is_made_anew() {
    let mut harness = Harness::new(CONNECTED, 2);
    harness.hold(A, B, true);
    harness.failover(false, None);
    assert!(harness.is_primary(A) && harness.state(A) == FailoverState::WaitForSync);
    harness.cut(A, B);
    assert!(harness.is_primary(A) && harness.state(A) == FailoverState::WaitForSync);
    harness.release(A, B, true);
    harness.advance(Duration::millis(210));
    assert!(harness.is_primary(B) && harness.state(A) == FailoverState::NoFailover);
}

/// Without TIMEOUT, every version sends a PING each second while it waits, and can forever miss the
/// moment at which the target has caught up.
#[test]
fn pings_stop_while_the_connection_is_awaited() {
    let grown = |version: &str| {
        let mut harness = Harness::new(version, 2);
        harness.hold(B, A, true);
        let client = harness.connect(A);
        let set = harness.set();
        assert_eq!(
            harness.ask(client, set),
            Some(Reply::Ok),
            "not acknowledged"
        );
        harness.failover(false, None);
        assert_eq!(harness.state(A), FailoverState::WaitForSync);
        let before = harness.server(A).offset();
        harness.advance(Duration::secs(12));
        harness.server(A).offset() - before
    };
    assert!(grown("8.0.1") >= 10 * 14, "C10");
    assert_eq!(grown(CONNECTED), 0);
}

#[test]
fn an_abort_before_the_demotion_closes_the_hand_over_connection() {
    let mut harness = Harness::new(CONNECTED, 2);
    harness.hold(A, B, true);
    harness.failover(false, None);
    let admin = harness.connect(A);
    assert_eq!(harness.ask(admin, Command::FailoverAbort), Some(Reply::Ok));
    harness.release(A, B, true);
    harness.advance(Duration::secs(2));
    assert!(harness.is_primary(A) && !harness.is_primary(B));
    assert_eq!(harness.server(A).replication_status().link, LinkState::None);
    assert_eq!(harness.server(A).replication_status().role, Role::Primary);
    // No state is left over, so the next failover succeeds.
    harness.failover(false, None);
    harness.advance(Duration::secs(2));
    assert!(harness.is_primary(B));
}

#[test]
fn force_does_not_ask_for_equality_but_for_a_connection() {
    let mut harness = Harness::new(CONNECTED, 2);
    harness.hold(B, A, false);
    let client = harness.connect(A);
    let set = harness.set();
    harness.ask(client, set);
    harness.refuse(B, true);
    assert_eq!(harness.failover(true, Some(500)), Some(Reply::Ok));
    harness.advance(Duration::secs(2));
    assert!(harness.is_primary(A), "there is nobody to hand over to");
    harness.refuse(B, false);
    harness.advance(Duration::millis(210));
    assert!(harness.is_primary(B) && !harness.is_primary(A));
}

/// A failover whose reply is lost with its connection.
fn reply_lost(version: &str) -> Harness {
    let mut harness = Harness::new(version, 2);
    harness.hold(A, B, false);
    harness.failover(false, None);
    for _ in 0..4 {
        // PING, the address and two more REPLCONF pass. The reply to PSYNC is held.
        if harness.is_primary(B) {
            break;
        }
        harness.pass(A, B, false);
    }
    assert!(harness.is_primary(B));
    harness.cut(A, B);
    harness.release(A, B, false);
    harness
}

#[test]
fn a_lost_reply_is_asked_for_again() {
    let mut harness = reply_lost("8.0.1");
    harness.advance(Duration::millis(210));
    assert!(
        harness.is_primary(A) && harness.is_primary(B),
        "two primaries"
    );

    let mut harness = reply_lost(AGAIN);
    assert!(!harness.is_primary(A));
    // Writes that the new primary accepts meanwhile reach the old one.
    let client = harness.connect(B);
    let set = harness.set();
    assert_eq!(harness.ask(client, set), Some(Reply::Ok));
    harness.advance(Duration::millis(210));
    assert!(harness.is_primary(B) && !harness.is_primary(A));
    assert_eq!(harness.state(A), FailoverState::NoFailover);
    harness.advance(Duration::secs(1));
    assert_eq!(harness.server(A).offset(), harness.server(B).offset());
}

#[test]
fn only_a_target_promoted_by_the_same_replication_id_answers_again() {
    let mut harness = reply_lost(AGAIN);
    let (_, before) = harness.server(B).replids();
    let psync = |replid| Command::Psync {
        replid,
        offset: 1.into(),
        failover: true,
        epoch: None,
    };
    let refused = Some(Reply::Error(ErrorKind::PsyncFailoverPrimary));
    let stranger = harness.connect(B);
    assert_eq!(harness.ask(stranger, psync(None)), refused);
    let (now, _) = harness.server(B).replids();
    assert_eq!(harness.ask(stranger, psync(Some(now))), refused);
    // After a manual promotion replid2 is the same, but no PSYNC FAILOVER caused it.
    let mut by_hand = Harness::new(AGAIN, 2);
    let admin = by_hand.connect(B);
    by_hand.ask(admin, Command::ReplicaOf(None));
    let (_, replid2) = by_hand.server(B).replids();
    assert_eq!(by_hand.ask(admin, psync(replid2)), refused);
    assert!(before.is_some() && replid2.is_some());
}

/// A refused connection means that the target's process is gone, and its promotion with it.
#[test]
fn a_refused_connection_after_an_unanswered_request_ends_the_failover() {
    let mut harness = reply_lost(AGAIN);
    harness.kill(B);
    harness.advance(Duration::millis(210));
    assert!(harness.is_primary(A) && harness.state(A) == FailoverState::NoFailover);

    // Before the request has been sent, a refused connection proves nothing.
    let mut harness = Harness::in_progress(AGAIN);
    harness.kill(B);
    harness.advance(Duration::secs(2));
    assert_eq!(harness.state(A), FailoverState::InProgress);
}

/// Returns a target whose link to the old primary is down when PSYNC FAILOVER arrives.
fn asked_without_a_link(version: &str) -> Harness {
    let mut harness = Harness::in_progress(version);
    harness.cut(B, A);
    harness.advance(Duration::millis(50));
    assert_ne!(harness.server(B).replication_status().link, LinkState::Up);
    harness.release(A, B, true);
    harness.advance(Duration::millis(50));
    harness
}

#[test]
fn a_checked_promotion_needs_the_link_to_the_old_primary() {
    let harness = asked_without_a_link("8.0.1");
    assert!(harness.is_primary(B), "nobody asks");
    let harness = asked_without_a_link(CHECKED);
    assert!(harness.is_primary(A) && !harness.is_primary(B));
    assert_eq!(harness.state(A), FailoverState::NoFailover);

    let mut harness = Harness::in_progress(CHECKED);
    harness.release(A, B, true);
    assert!(harness.is_primary(B), "with the link up it is as ever");
}

/// A target that restarts as a primary replies with an error, which settles the failover.
#[test]
fn an_error_still_ends_the_failover() {
    let mut harness = Harness::in_progress(AGAIN);
    harness.kill(B);
    harness.configure(B, None);
    harness.release(A, B, true);
    harness.start(B);
    harness.advance(Duration::millis(300));
    assert!(harness.is_primary(A) && harness.state(A) == FailoverState::NoFailover);
}

#[test]
fn no_version_says_an_epoch() {
    let mut harness = Harness::in_progress("none");
    let client = harness.capa(A);
    assert_eq!(epoch_of(harness.ask(client, GET)), (0, B));
}

/// The demoted node's redirects have a newer epoch than those of the unaware target, and the
/// target's are newer still when it hands back.
#[test]
fn epochs_order_the_redirects_of_a_failover_and_of_one_back() {
    let mut harness = Harness::in_progress(EPOCHS);
    let (at_a, at_b) = (harness.capa(A), harness.capa(B));
    assert_eq!(epoch_of(harness.ask(at_a, GET)), (2, B));
    assert_eq!(epoch_of(harness.ask(at_b, GET)), (1, A));
    harness.complete();
    assert_eq!(epoch_of(harness.ask(at_a, GET)), (2, B));
    let admin = harness.connect(B);
    harness.advance(Duration::millis(1_100));
    harness.hold(B, A, true);
    let back = Command::Failover {
        to: Some(address(A)),
        force: false,
        timeout_ms: None,
    };
    assert_eq!(harness.ask(admin, back), Some(Reply::Ok));
    assert_eq!(harness.state(B), FailoverState::InProgress);
    assert_eq!(epoch_of(harness.ask(at_b, GET)), (3, A));
    assert_eq!(epoch_of(harness.ask(at_a, GET)), (2, B));
}

/// An abort gives the node a newer epoch than any it has announced, and its replicas learn it.
#[test]
fn an_abort_outdoes_what_was_said_before_it() {
    let mut harness = Harness::in_progress(EPOCHS);
    let (at_a, at_b) = (harness.capa(A), harness.capa(B));
    assert_eq!(epoch_of(harness.ask(at_a, GET)), (2, B));
    let admin = harness.connect(A);
    harness.ask(admin, Command::FailoverAbort);
    harness.advance(Duration::millis(1_100));
    assert_eq!(epoch_of(harness.ask(at_b, GET)), (3, A));
}

/// REPLICAOF on the primary first makes two replicas of each other, of which one has the newer
/// epoch.
#[test]
fn replicaof_counts_too() {
    let mut harness = Harness::new(EPOCHS, 2);
    let (at_a, at_b) = (harness.capa(A), harness.capa(B));
    let admin = harness.connect(A);
    harness.ask(admin, Command::ReplicaOf(Some(address(B))));
    assert_eq!(epoch_of(harness.ask(at_a, GET)), (2, B));
    assert_eq!(epoch_of(harness.ask(at_b, GET)), (1, A));
    let admin = harness.connect(B);
    harness.ask(admin, Command::ReplicaOf(None));
    harness.advance(Duration::secs(8));
    assert_eq!(harness.ask(at_b, GET), Some(Reply::Nil));
    assert_eq!(epoch_of(harness.ask(at_a, GET)).1, B);
}

/// Of two primaries, the one with the older epoch remains, and learns the other's epoch.
#[test]
fn a_primary_learns_the_epoch_of_a_new_replica() {
    let mut harness = reply_lost("none+epoch-redirect");
    assert!(
        harness.is_primary(A) && harness.is_primary(B),
        "A is at 3, B at 2"
    );
    let admin = harness.connect(A);
    harness.ask(admin, Command::ReplicaOf(Some(address(B))));
    let at_a = harness.capa(A);
    assert_eq!(epoch_of(harness.ask(at_a, GET)), (4, B));
    harness.advance(Duration::secs(8));
    let admin = harness.connect(B);
    harness.ask(admin, Command::ReplicaOf(Some(address(A))));
    let at_b = harness.capa(B);
    assert_eq!(
        epoch_of(harness.ask(at_b, GET)),
        (5, A),
        "newer than (4, B)"
    );
}

#[test]
fn an_epoch_outlives_the_process_with_its_replication_id() {
    use rebound_server::valkey::{Persistence, Shutdown};
    for (persistence, epoch) in [(Persistence::LastSync, 2), (Persistence::None, 1)] {
        let mut harness = Harness::with(EPOCHS, 2, |config| config.persistence = persistence);
        harness.failover(false, None);
        harness.advance(Duration::secs(2));
        assert!(harness.is_primary(B));
        harness.configure(A, Some(B));
        let admin = harness.connect(A);
        harness.ask(admin, Command::Shutdown(Shutdown::default()));
        harness.refuse(B, true);
        harness.start(A);
        let at_a = harness.capa(A);
        assert_eq!(
            epoch_of(harness.ask(at_a, GET)),
            (epoch, B),
            "{persistence:?}"
        );
    }
}
