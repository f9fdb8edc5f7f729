//! Pub/sub in a cluster, with and without shard channels.

use rebound_harness::ClientHandle;
use rebound_server::valkey::shard_channel;

use super::*;

fn subscriber(harness: &mut Harness, node: NodeId, channel: u32) -> ClientHandle {
    let client = harness.connect(node);
    let reply = harness.ask(client, Command::Subscribe(channel));
    assert_eq!(reply, Some(Reply::Subscribed));
    client
}

fn messages(harness: &mut Harness, client: ClientHandle) -> usize {
    let replies = harness.replies(client).into_iter();
    replies
        .filter(|reply| matches!(reply, Reply::Published(_)))
        .count()
}

/// The replication stream does not carry it a second time.
#[test]
fn a_message_reaches_every_node_that_the_bus_reaches() {
    for version in ["6.2", "8.0.1"] {
        let mut harness = cluster(version);
        harness.advance(Duration::millis(300));
        let clients = [A, B, C, D].map(|node| subscriber(&mut harness, node, 4));
        harness.partition_bus(A, D);
        assert_eq!(
            asked(&mut harness, A, Command::Publish(4)),
            Some(Reply::Int(1))
        );
        let heard = clients.map(|client| messages(&mut harness, client));
        assert_eq!(heard, [1, 1, 1, 0], "{version}");
    }
}

#[test]
fn a_shard_channel_is_served_by_its_shard() {
    let mut harness = cluster("8.0.1");
    let key = harness.key_of(A);
    let channel = shard_channel(key);
    for command in [Command::Subscribe(channel), Command::Publish(channel)] {
        assert!(moved(key, A, asked(&mut harness, C, command)));
    }
    let clients = [(A, channel), (B, channel), (A, key)];
    let clients = clients.map(|(node, channel)| subscriber(&mut harness, node, channel));
    harness.kill(D);
    harness.advance(TIMEOUT.times(2));
    assert_eq!(
        harness.server(B).cluster_health(),
        Some(ClusterHealth::NotCovered)
    );
    assert_eq!(
        asked(&mut harness, B, Command::Publish(channel)),
        Some(Reply::Int(1))
    );
    assert_eq!(
        clients.map(|client| messages(&mut harness, client)),
        [1, 1, 0]
    );
    assert_eq!(
        asked(&mut cluster("6.2"), A, Command::Subscribe(channel)),
        Some(Reply::Error(ErrorKind::UnknownCommand))
    );
}

#[test]
fn a_failover_unsubscribes_from_the_shards_channels() {
    let mut harness = cluster("8.0.1");
    let key = harness.key_of(A);
    let channel = shard_channel(key);
    let sharded = [A, B].map(|node| subscriber(&mut harness, node, channel));
    let plain = subscriber(&mut harness, A, key);
    fail_over(&mut harness, B, ClusterFailover::Agreed);
    harness.advance(Duration::millis(300));
    assert!(harness.is_primary(B));
    for client in sharded {
        assert_eq!(harness.replies(client), [Reply::Unsubscribed(channel)]);
        // The connection has left subscriber mode.
        assert_eq!(harness.ask(client, Command::DbSize), Some(Reply::Int(0)));
    }
    assert_eq!(harness.replies(plain), []);
}

/// Redis issue 12558.
#[test]
fn leaving_a_shard_unsubscribes_from_its_channels_after_7_2() {
    for (version, pushes) in [("7.2.7", 0), ("redis-7.4", 1), ("8.0.1", 1)] {
        let mut harness = cluster(version);
        let channel = shard_channel(harness.key_of(A));
        let client = subscriber(&mut harness, B, channel);
        asked(
            &mut harness,
            B,
            Command::ClusterPeer(MembershipSubcommand::Replicate, C),
        );
        let expected = vec![Reply::Unsubscribed(channel); pushes];
        assert_eq!(harness.replies(client), expected, "{version}");
    }
}
