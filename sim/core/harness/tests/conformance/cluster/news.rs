//! Propagation of a failover to the other nodes, and commands without keys, by version.

use super::by_version::until_seen;
use super::*;

/// Returns whether `node` lists `replica` among the replicas of a slot's owner.
fn knows_replica(harness: &mut Harness, node: NodeId, replica: NodeId) -> bool {
    let Some(Reply::Topology(id)) = asked(harness, node, Command::ClusterSlots) else {
        panic!("a table");
    };
    let ranges = harness.topologies.get(id);
    let address = AddressBook::of(replica);
    ranges.iter().any(|range| range.replicas.contains(&address))
}

/// PR 1295. Measured: 0 to 10 ms after the new owner with 8.1.8 and 9.1.2, 650 ms with 8.0.1.
#[test]
fn others_learn_at_once_that_a_primary_is_a_replica_from_8_1_on() {
    for (version, at_once) in [
        ("8.0.1", false),
        ("8.0.9", false),
        ("8.1.1", true),
        ("8.1", true),
        ("9.0", true),
        ("9.1", true),
    ] {
        let mut harness = cluster(version);
        fail_over(&mut harness, B, ClusterFailover::Agreed);
        let won = |node, what| node == B && matches!(what, ClusterEvent::ElectionWon { .. });
        until_seen(&mut harness, Duration::secs(1), won);
        // An idle winner announces the result in its next cron.
        let hears = |node, what| node == A && matches!(what, ClusterEvent::SlotsMoved { .. });
        until_seen(&mut harness, Duration::millis(110), hears);
        let known = [C, D].map(|node| knows_replica(&mut harness, node, A));
        assert_eq!(known == [true, true], at_once, "{version}: {known:?}");
        harness.advance(TIMEOUT);
        assert!(knows_replica(&mut harness, C, A), "{version}");
    }
}

/// `CLUSTER BUMPEPOCH` (`clusterBumpConfigEpochWithoutConsensus`).
#[test]
fn a_node_takes_a_new_epoch_unless_it_has_the_greatest() {
    let mut harness = cluster("8.1");
    let bump = |harness: &mut Harness, node| match asked(harness, node, Command::ClusterBumpEpoch) {
        Some(Reply::ConfigEpoch { bumped, epoch }) => (bumped, u64::from(epoch)),
        reply => panic!("{reply:?}"),
    };
    let (_, first) = bump(&mut harness, C);
    assert_eq!(bump(&mut harness, C), (false, first));
    harness.advance(TIMEOUT);
    assert_eq!(bump(&mut harness, A), (true, first + 1));
    harness.advance(TIMEOUT);
    for node in [B, C, D] {
        assert_eq!(harness.server(node).config_epoch(A), Some(first + 1));
    }
}

/// PR 2301: C cannot hear B, but it hears A report that it now replicates B.
#[test]
fn a_demoted_primarys_report_moves_its_slots_from_9_0_on() {
    for (version, owner) in [("8.0.1", A), ("8.1", A), ("9.0", B), ("9.1", B)] {
        let mut harness = cluster(version);
        let slot = HashSlot::of_key(harness.key_of(A), 1);
        harness.partition_bus(B, C);
        fail_over(&mut harness, B, ClusterFailover::Agreed);
        harness.advance(TIMEOUT);
        assert!(harness.is_primary(B) && !harness.is_primary(A), "{version}");
        assert_eq!(harness.server(C).slot_owner(slot), Some(owner), "{version}");
        harness.heal_bus();
        harness.advance(TIMEOUT);
        assert_eq!(harness.server(C).slot_owner(slot), Some(B), "{version}");
    }
}

/// From 8.0 on the slots stay assigned to the demoted primary until another node claims them. Seen
/// on 6.2.5, where a stale packet from the new primary was enough.
#[test]
fn up_to_7_2_the_slots_of_a_demoted_primary_are_nobodys() {
    for (version, bound) in [("6.2", false), ("7.2.7", false), ("8.0.1", true)] {
        let mut harness = cluster(version);
        let slot = HashSlot::of_key(harness.key_of(A), 1);
        harness.partition_bus(B, C);
        fail_over(&mut harness, B, ClusterFailover::Agreed);
        harness.advance(TIMEOUT);
        let owner = harness.server(C).slot_owner(slot);
        assert_eq!(owner, bound.then_some(A), "{version}");
        let down = harness.server(C).cluster_health() != Some(ClusterHealth::Ok);
        assert_eq!(down, !bound, "{version}");
        harness.heal_bus();
        harness.advance(TIMEOUT);
        assert_eq!(harness.server(C).slot_owner(slot), Some(B), "{version}");
    }
}

/// PR 1061: C and D both mark A as PFAIL. Up to 8.0 the second of them detects the majority only
/// when the first repeats its report.
#[test]
fn a_voter_counts_reports_when_it_notices_a_failure_from_8_1_on() {
    for (version, counts) in [
        ("8.0.9", false),
        ("8.1", true),
        ("9.0", true),
        ("9.1", true),
    ] {
        let mut at_once = 0;
        for moment in 0..10 {
            // Returns when both have noticed, and whether A is then marked FAIL. C and D may be
            // partitioned before that.
            let run = |parted_after: Option<Duration>| {
                let mut harness = cluster(version);
                harness.advance(Duration::millis(97 * moment));
                harness.kill(A);
                if let Some(after) = parted_after {
                    harness.advance(after);
                    harness.partition_bus(C, D);
                }
                let noticed = [C, D].map(|voter| {
                    let lost = |node, what| {
                        node == voter && what == ClusterEvent::PossiblyFailing { peer: A }
                    };
                    until_seen(&mut harness, TIMEOUT.times(2), lost)
                });
                let failed = |what| what == ClusterEvent::Failed { peer: A };
                let is_failed = harness.cluster_events().any(|(_, what)| failed(what));
                (noticed[0] + noticed[1], is_failed)
            };
            let (noticed, _) = run(None);
            // The partition prevents a repeated report at that moment.
            let before = Duration(noticed.0.saturating_sub(1_000_000));
            at_once += u32::from(run(Some(before)).1);
        }
        assert_eq!(at_once > 0, counts, "{version}: {at_once}");
    }
}

/// PR 3505. Measured with 8.0.1, 8.1.8, 9.1.2 and the development branch of June 2026.
#[test]
fn a_replica_redirects_commands_without_keys_from_9_2_on() {
    for (version, redirects) in [
        ("8.0.1", false),
        ("8.1", false),
        ("9.1", false),
        ("9.2", true),
    ] {
        let mut harness = cluster(version);
        let client = harness.capa(B);
        let flush = Command::FlushAll(WriteId(99));
        for (command, otherwise) in [
            (Command::DbSize, Reply::Int(0)),
            (flush, Reply::Error(ErrorKind::ReadOnly)),
        ] {
            let reply = harness.ask(client, command);
            let to_primary = matches!(
                reply,
                Some(Reply::Redirect(Redirect { kind: RedirectKind::Redirect, to, .. }))
                    if to == AddressBook::of(A)
            );
            assert_eq!(to_primary, redirects, "{version}: {reply:?}");
            assert!(
                redirects || reply == Some(otherwise),
                "{version}: {reply:?}"
            );
        }
        assert_eq!(harness.ask(client, Command::Ping), Some(Reply::Pong));
        assert_eq!(harness.ask(client, Command::ReadOnly), Some(Reply::Ok));
        assert_eq!(harness.ask(client, Command::DbSize), Some(Reply::Int(0)));
    }
}

/// Measured with 8.1.8, 9.0.0, 9.1.2 and Redis 7.0.15, found by a random scenario.
#[test]
fn a_script_that_writes_on_a_replica_has_no_such_key_from_9_1_on() {
    for (version, read_only, expected) in [
        ("8.1", true, ErrorKind::ScriptReadOnly),
        ("8.1", false, ErrorKind::ScriptNonLocal),
        ("9.0", true, ErrorKind::ScriptReadOnly),
        ("9.0", false, ErrorKind::ScriptNonLocal),
        ("9.1", true, ErrorKind::ScriptNonLocalUnnamed),
        ("9.1", false, ErrorKind::ScriptNonLocalUnnamed),
    ] {
        let mut harness = cluster(version);
        harness.tune(B, |config| config.replica_read_only = read_only);
        let key = harness.key_of(A);
        let client = harness.capa(B);
        assert_eq!(harness.ask(client, Command::ReadOnly), Some(Reply::Ok));
        let writes = Command::Script(Script::Set(WriteId(99)), key);
        let refused = Some(Reply::Error(expected));
        assert_eq!(harness.ask(client, writes), refused, "{version}");
    }
}
