//! Unit tests of a candidate's handling of votes and refusals.

use super::*;
use crate::valkey::VoteRefusal;

/// The voting primaries other than A, which has failed.
const VOTERS: [NodeId; 6] = [C, D, E, NodeId(5), NodeId(6), NodeId(7)];

/// Returns B, a replica of A, after it has requested votes.
fn candidate(version: &str) -> TestNode {
    let mut node = TestNode::new(version, B, 8, Duration::secs(2));
    node.cluster.server_view.data_age = Some(Duration::ZERO);
    // Without data it is not the best replica, and waits before each election.
    node.cluster.server_view.replica_offset = 0;
    node.turn(|cluster, turn| {
        cluster.process_fail(A, turn);
        cluster.before_sleep(turn);
    });
    asks_again(&mut node);
    node
}

/// Advances time until the node requests votes again.
fn asks_again(node: &mut TestNode) {
    let before = node.sent(BusKind::FailoverAuthRequest).len();
    let deadline = node.now + Duration::secs(600);
    while node.sent(BusKind::FailoverAuthRequest).len() == before {
        assert!(node.now < deadline, "the replica does not ask again");
        node.now += Duration::millis(100);
        node.turn(Cluster::handle_replica_failover);
    }
}

fn votes(node: &mut TestNode, voter: NodeId, epoch: u64) {
    let mut packet = node.packet_from(voter, PacketBody::Nothing);
    packet.current_epoch = epoch;
    node.receive_as(BusKind::FailoverAuthAck, packet);
}

fn refuses(node: &mut TestNode, voter: NodeId, why: VoteRefusal) {
    let epoch = node.cluster.current_epoch;
    let packet = node.packet_from(voter, PacketBody::Refusal(epoch, why));
    node.receive_as(BusKind::FailoverAuthNack, packet);
    node.turn(Cluster::update_state);
}

fn gives_up(node: &TestNode) -> bool {
    let reset = |effect: &Effect| {
        matches!(
            effect,
            Effect::Note(ServerEvent::Cluster(ClusterEvent::ElectionReset { .. }))
        )
    };
    node.effects.iter().any(reset)
}

/// Issue 4626: of seven voters, A has failed and C fails after replying. Four votes are still
/// possible.
#[test]
fn a_voter_that_fails_after_replying_counts_once() {
    let mut node = candidate("9.2");
    refuses(&mut node, C, VoteRefusal::AlreadyVoted);
    node.turn(|cluster, turn| cluster.process_fail(C, turn));
    refuses(&mut node, D, VoteRefusal::AlreadyVoted);
    assert!(!gives_up(&node));
    refuses(&mut node, E, VoteRefusal::AlreadyVoted);
    assert!(gives_up(&node));

    let mut node = candidate("9.2");
    let epoch = node.cluster.current_epoch;
    votes(&mut node, C, epoch);
    node.turn(|cluster, turn| cluster.process_fail(C, turn));
    refuses(&mut node, D, VoteRefusal::AlreadyVoted);
    refuses(&mut node, E, VoteRefusal::AlreadyVoted);
    assert!(!gives_up(&node));

    // The failure of a voter that has not answered decides it.
    node.turn(|cluster, turn| cluster.process_fail(VOTERS[VOTERS.len() - 1], turn));
    node.turn(Cluster::update_state);
    assert!(gives_up(&node));
}

/// PR 4700
#[test]
fn only_refusals_that_a_new_epoch_can_change_count() {
    for (why, version, counts) in [
        (VoteRefusal::AlreadyVoted, "9.1", false),
        (VoteRefusal::JustStarted, "9.2", false),
        (VoteRefusal::PrimaryIsUp, "9.2", false),
        (VoteRefusal::AlreadyVoted, "9.2", true),
        (VoteRefusal::OldSlots, "9.2", true),
    ] {
        let mut node = candidate(version);
        for voter in VOTERS {
            refuses(&mut node, voter, why);
        }
        assert_eq!(gives_up(&node), counts, "{version}, {why:?}");
    }
}

/// A primary claims a later epoch, so the replica restarts its election. The votes for the first
/// election arrive before the second request, and suffice to win it. Versions before 8.0.5 never
/// restart an election.
#[test]
fn late_votes_win_the_next_election_before_9_2() {
    for (version, wins) in [
        ("8.0.9", true),
        ("8.1", true),
        ("9.0", true),
        ("9.1", true),
        ("9.2", false),
    ] {
        let mut node = candidate(version);
        let epoch = node.cluster.current_epoch;
        let mut later = node.packet_from(C, PacketBody::Nothing);
        later.config_epoch = epoch + 1;
        later.current_epoch = epoch + 1;
        node.receive(later);
        assert!(gives_up(&node), "{version}");
        node.turn(Cluster::before_sleep);
        for voter in VOTERS {
            votes(&mut node, voter, epoch);
        }
        asks_again(&mut node);
        node.now += Duration::millis(100);
        node.turn(Cluster::handle_replica_failover);
        assert_eq!(node.cluster.myself().is_primary(), wins, "{version}");
        assert_eq!(node.cluster.current_epoch, epoch + 2, "{version}");
    }
}
