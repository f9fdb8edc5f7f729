//! The proof that the owner `scenario` needs. Times are in seconds.

use rebound_server::valkey::{FailoverEnd, FailoverState, Gate, GateVerdict};

use super::*;

fn emit(history: &mut ServiceHistory, seconds: u64, event: Event) {
    let at = at(seconds);
    history.observe(&Record { at, event });
}

fn enter(history: &mut ServiceHistory, seconds: u64, state: FailoverState, to: Option<NodeId>) {
    let event = ServerEvent::Failover {
        state,
        target: to.map(AddressBook::of),
        how: FailoverEnd::Underway,
    };
    emit(history, seconds, Event::Node(A, event));
}

/// Completes the `FAILOVER` of `A`.
fn hand_over(history: &mut ServiceHistory, seconds: u64) {
    enter(history, seconds, FailoverState::InProgress, Some(B));
    apply(history, at(seconds), A, Demoted(B));
    apply(history, at(seconds), B, Promoted);
    enter(history, seconds, FailoverState::NoFailover, None);
}

fn cut_replication(history: &mut ServiceHistory, seconds: Range<u64>) {
    for (seconds, kind) in [
        (seconds.start, FaultKind::Cut),
        (seconds.end, FaultKind::Healed),
    ] {
        let event = Event::Fault {
            kind,
            of: FaultKind::Cut,
            from: HostId(1),
            to: HostId(0),
        };
        emit(history, seconds, event);
    }
}

#[test]
fn a_long_failover_belongs_to_the_scenario_only_if_a_fault_accounts_for_it() {
    for (rule, target, cut, outdated_acks, end, owner) in [
        ("prompt", None, None, 0..0, 12, Scenario),
        ("unexplained", None, None, 0..0, 40, Unknown),
        ("stalled", None, None, 11..40, 40, Servers),
        ("another replica", Some(A), None, 11..40, 40, Unknown),
        ("partition", None, Some(10..39), 0..0, 40, Scenario),
        ("retransmission", None, Some(10..25), 0..0, 40, Scenario),
        ("short partition", None, Some(10..12), 0..0, 40, Unknown),
        ("one outdated ACK", None, Some(10..38), 39..40, 40, Scenario),
        (
            "stalled afterwards",
            None,
            Some(10..28),
            29..40,
            40,
            Servers,
        ),
    ] {
        let mut history = history(STANDALONE, &[]);
        enter(&mut history, 10, FailoverState::WaitForSync, target);
        if let Some(cut) = cut {
            cut_replication(&mut history, cut);
        }
        for seconds in outdated_acks {
            history.annotate(at(seconds), HostId(0), &Annotation::OutdatedAck(B));
        }
        hand_over(&mut history, end);

        let found = history.owner_of_wait(&request(Unanswered, A, 10..end), true);
        assert_eq!(found, owner, "{rule}");
    }
}

#[test]
fn a_command_accounts_only_for_the_time_to_recover_from_it() {
    let mut history = history(STANDALONE, &[]);
    enter(&mut history, 10, FailoverState::WaitForSync, None);
    hand_over(&mut history, 40);

    let [(imposed, Scenario), (rest, Unknown)] =
        &history.owners_over(WRITE, at(10)..at(40), true)[..]
    else {
        panic!("not two parts");
    };
    assert!((at(15)..at(16)).contains(&imposed.end), "{imposed:?}");
    assert_eq!(*rest, imposed.end..at(40));
    assert_eq!(history.owner_of_state(at(10)..at(14)), Scenario);
    assert_eq!(history.owner_of_state(at(10)..at(20)), Unknown);
}

#[test]
fn a_refusal_excuses_the_client_that_retried() {
    let client = HostId(2);
    let lacks_replicas = ServerEvent::Gate {
        peer: client,
        number: None,
        command: CommandKind::Set,
        verdict: GateVerdict::Rejected(Gate::MinReplicas, ErrorKind::NoReplicas),
        belief: ReplicationStatus::default(),
        rule_use: None,
    };
    let owner_of_wait =
        |history: &ServiceHistory| history.owner_of_wait(&request(Rejected, A, 10..30), true);

    for (rule, deployment, peer, seconds, owner) in [
        ("refused until the end", FULL, client, 29, Servers),
        ("refused long ago", FULL, client, 11, Client),
        ("another host", FULL, HostId(0), 29, Client),
        ("a limit that suffices", STANDALONE, client, 29, Client),
    ] {
        let mut history = history(deployment, &HAND_OVER);
        history.annotate(at(seconds), HostId(1), &Annotation::RefusedConnection(peer));
        assert_eq!(owner_of_wait(&history), owner, "{rule}");
    }

    for (rule, facts, node, owner) in [
        ("after a step", &HAND_OVER[..], B, Scenario),
        ("without a step", &[], A, Servers),
        ("by a replica", &HAND_OVER, A, Client),
    ] {
        let mut history = history(STANDALONE, facts);
        emit(&mut history, 29, Event::Node(node, lacks_replicas));
        assert_eq!(owner_of_wait(&history), owner, "{rule}");
    }

    let mut replaced = history(SENTINEL, &[(10, B, Promoted), (10, B, SentinelsSwitchTo)]);
    let mut refusal = lacks_replicas;
    if let ServerEvent::Gate { peer, .. } = &mut refusal {
        *peer = replaced.state.plan.client_host(WRITE.client);
    }
    emit(&mut replaced, 29, Event::Node(A, refusal));
    assert_eq!(owner_of_wait(&replaced), Client);
}

#[test]
fn a_graceful_failover_accounts_for_no_lost_write() {
    let owner_of = |history: &ServiceHistory, cause| {
        history.owner_of_lost_write(cause, Some(WRITE.client), Some(A), at(9))
    };
    let mut graceful = history(STANDALONE, &[]);
    cut_replication(&mut graceful, 5..8);
    hand_over(&mut graceful, 10);
    assert_eq!(owner_of(&graceful, Cause::Promotion), Unknown);

    for fact in [(10, B, Promoted), (10, A, Crashes)] {
        let history = history(STANDALONE, &[fact]);
        assert_eq!(owner_of(&history, Cause::Promotion), Scenario, "{fact:?}");
        assert_eq!(owner_of(&history, Cause::RedirectInMulti), Servers);
    }
}
