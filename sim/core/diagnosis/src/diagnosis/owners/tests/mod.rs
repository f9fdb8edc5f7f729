//! A table for each owner function, with a row for each of its rules. Times are in seconds.

mod proof;

use std::sync::Arc;

use rebound_net::HostId;
use rebound_scenario::results::Owner::{Client, Scenario, Servers, Unknown};
use rebound_scenario::scenario::intervention::Intervention;
use rebound_server::sentinel::{SentinelEvent, SentinelId};
use rebound_server::valkey::{
    AddressBook, ClusterEvent, ErrorKind, LinkState, PauseKind, Redirect, RedirectKind, ReplId,
    ReplicationStatus, Role, ServerEvent,
};

use self::RunFact::{Assigns, Crashes, Demoted, Executes, Promoted, SentinelsSwitchTo};
use super::FailureKind::{Redirected, Rejected, Unanswered, Unrecognized};
use super::*;
use crate::diagnosis::attempts::{AttemptFailure, FailureCount};
use crate::diagnosis::findings::TrackedRedirect;
use crate::diagnosis::obstacle::ClientActivity;
use crate::diagnosis::redirects::{DiagnosedLeg, RedirectLeg};
use crate::events::{Annotation, Event, FaultKind, Record};

/// The first primary.
const A: NodeId = NodeId(0);
/// Its replica.
const B: NodeId = NodeId(1);
const SLOT: HashSlot = HashSlot(7);
const WRITE: Demand = Demand {
    client: ClientId(0),
    route: Route::Shard(A),
    writes: true,
};

const STANDALONE: &str = "";
const LOSSY: &str = r#""network": {"loss": "0.1%"},"#;
const FULL: &str = r#""config": {"maxclients": 2},"#;
const CLUSTER: &str = r#""cluster": {},"#;
const SENTINEL: &str = r#""sentinel": {"down_after": "2s"},"#;

#[derive(Copy, Clone, Debug)]
enum RunFact {
    Promoted,
    Demoted(NodeId),
    /// The node accepts an operator's `REPLICAOF`.
    Assigns,
    Crashes,
    /// The node is a replica of the first primary, and its link is down.
    Unlinked,
    Reports(ClusterEvent),
    Executes(Intervention),
    SentinelsSwitchTo,
}

const HAND_OVER: [(u64, NodeId, RunFact); 2] = [(10, A, Demoted(B)), (10, B, Promoted)];

fn at(seconds: u64) -> Time {
    Time::ZERO + Duration::secs(seconds)
}

/// Returns the history of a run with these facts. The scenario's own step never fires.
fn history(deployment: &str, facts: &[(u64, NodeId, RunFact)]) -> ServiceHistory {
    let unfired = match deployment {
        CLUSTER => "CLUSTER SETSLOT 8 NODE a",
        _ => "REPLICAOF NO ONE",
    };
    let text = format!(
        r#"{{"name": "s", {deployment} "clients": [{{"name": "app"}}],
            "nodes": [{{"name": "a"}}, {{"name": "b", "replica_of": "a"}}],
            "timeline": [{{"at": "1s", "do": {{"command": {{"node": "b", "run": ["{unfired}"]}}}}}}]}}"#
    );
    let plan = Arc::new(rebound_scenario::scenario::parse(&text, "s.json").unwrap());
    let mut history = ServiceHistory::new(&plan);
    for &(seconds, node, fact) in [(0, A, Promoted), (0, B, Demoted(A))].iter().chain(facts) {
        apply(&mut history, at(seconds), node, fact);
    }
    history
}

fn apply(history: &mut ServiceHistory, at: Time, node: NodeId, fact: RunFact) {
    let host = history.state.plan.node_host(node);
    let role = |role, primary, link| {
        let event = ServerEvent::Role {
            role,
            primary,
            link,
            replid: ReplId::new(A, 0),
            offset: 0,
            claim: None,
        };
        vec![Event::Node(node, event)]
    };
    let events = match fact {
        Promoted => role(Role::Primary, None, LinkState::None),
        Demoted(to) => role(Role::Replica, Some(AddressBook::of(to)), LinkState::Up),
        RunFact::Unlinked => role(Role::Replica, Some(AddressBook::of(A)), LinkState::Down),
        RunFact::Reports(event) => vec![Event::Node(node, ServerEvent::Cluster(event))],
        Assigns => return apply(history, at, node, Executes(Intervention::ReplicaOf)),
        Executes(it) => return history.annotate(at, host, &Annotation::Intervention(it)),
        Crashes => vec![Event::Fault {
            kind: FaultKind::Crash,
            of: FaultKind::Crash,
            from: host,
            to: host,
        }],
        SentinelsSwitchTo => Vec::from_iter((0..3).map(|id| Event::Sentinel {
            by: SentinelId(id),
            what: SentinelEvent::SwitchPrimary,
            about: InstanceId::Node(node),
            epoch: 1,
        })),
    };
    for event in events {
        history.observe(&Record { at, event });
    }
}

fn request(kind: FailureKind, node: NodeId, seconds: Range<u64>) -> UnservedRequest {
    UnservedRequest {
        demand: WRITE,
        period: at(seconds.start)..at(seconds.end),
        kind,
        node: Some(node),
    }
}

#[test]
fn owners_of_causes() {
    for (cause, owner) in [
        (Cause::EffectAgain, Client),
        (Cause::FromReplica, Scenario),
        (Cause::Unseen, Unknown),
        (Cause::ByServer, Servers),
        (Cause::NotAPrimary, Servers),
        (Cause::Error("READONLY"), Unknown),
    ] {
        assert_eq!(owner_of_cause(cause), owner, "{cause:?}");
    }
}

#[test]
fn owners_of_errors() {
    let history = history(STANDALONE, &HAND_OVER);
    for (rule, kind, node, period, noticed, owner) in [
        ("no timeout", Unanswered, A, 9..90, None, Client),
        ("during the change", Rejected, A, 9..11, None, Scenario),
        ("unknown error", Unrecognized, B, 20..20, Some(11), Unknown),
        ("late redirect", Redirected, A, 13..13, None, Client),
        ("early redirect", Redirected, A, 11..11, None, Scenario),
        ("before any change", Unanswered, A, 5..6, None, Client),
        ("right node", Unanswered, B, 20..21, Some(11), Scenario),
        ("no reaction", Rejected, A, 14..14, Some(11), Client),
        ("reacting", Rejected, A, 13..13, Some(11), Scenario),
        ("first news", Rejected, A, 20..20, Some(5), Scenario),
    ] {
        let found = history.owner_of_error(&request(kind, node, period), &mut noticed.map(at));
        assert_eq!(found, owner, "{rule}");
    }
}

#[test]
fn a_pause_excuses_only_what_it_postpones() {
    let pause = |at, kind, seconds| {
        (
            at,
            B,
            Executes(Intervention::Pause(kind, Duration::secs(seconds))),
        )
    };
    let (long, short) = (
        pause(11, PauseKind::Write, 60),
        pause(12, PauseKind::Write, 1),
    );
    let lift = |node| (13, node, Executes(Intervention::Unpause));
    let restart = vec![long, (12, B, Crashes), (13, B, Promoted)];
    for (rule, facts, of_write, of_read) in [
        ("in force", vec![long], Scenario, Client),
        ("expired", vec![short], Client, Client),
        ("lifted", vec![long, lift(B)], Client, Client),
        ("lifted elsewhere", vec![long, lift(A)], Scenario, Client),
        ("restarted", restart, Client, Client),
        ("not shortened", vec![long, short], Scenario, Client),
        (
            "not weakened",
            vec![pause(11, PauseKind::All, 60), short],
            Scenario,
            Scenario,
        ),
        (
            "tightened",
            vec![long, pause(12, PauseKind::All, 1)],
            Scenario,
            Scenario,
        ),
    ] {
        let history = history(STANDALONE, &[&HAND_OVER[..], &facts].concat());
        for (writes, owner) in [(true, of_write), (false, of_read)] {
            let mut request = request(Rejected, A, 20..20);
            request.demand.writes = writes;
            let found = history.owner_of_error(&request, &mut Some(at(15)));
            assert_eq!(found, owner, "{rule}, writes: {writes}");
        }
    }
}

#[test]
fn only_a_command_with_an_effect_ends_the_calm() {
    let pause = Intervention::Pause(PauseKind::All, Duration::secs(1));
    for (commands, owner) in [
        (&[][..], Client),
        (&[Intervention::ReplicaOf], Client),
        (&[pause, Intervention::Unpause], Client),
        (&[pause], Scenario),
        (&[Intervention::Disruption], Scenario),
    ] {
        let facts = Vec::from_iter(commands.iter().map(|it| (1, A, Executes(*it))));
        let found =
            history(STANDALONE, &facts).owner_of_error(&request(Unanswered, A, 5..6), &mut None);
        assert_eq!(found, owner, "{commands:?}");
    }
}

#[test]
fn owners_of_waits() {
    let (moved, lossy) = (history(STANDALONE, &HAND_OVER), history(LOSSY, &[]));
    let dead = history(SENTINEL, &[(10, A, Crashes)]);
    let revived = history(SENTINEL, &[(10, A, Crashes), (40, A, Promoted)]);
    for (rule, history, kind, period, has_ended, owner) in [
        ("unknown error", &moved, Unrecognized, 10..20, true, Unknown),
        ("packet loss", &lossy, Unanswered, 1..9, true, Scenario),
        ("ignored", &moved, Unanswered, 1..9, true, Unknown),
        ("no reaction", &moved, Rejected, 10..13, true, Client),
        ("calm", &moved, Rejected, 1..2, true, Client),
        ("no failover", &dead, Unanswered, 10..30, false, Servers),
        ("late repair", &revived, Unanswered, 10..30, false, Scenario),
        ("recovered", &moved, Rejected, 10..12, true, Scenario),
        ("ended early", &moved, Rejected, 10..12, false, Unknown),
    ] {
        let found = history.owner_of_wait(&request(kind, A, period), has_ended);
        assert_eq!(found, owner, "{rule}");
    }
}

#[test]
fn owners_of_the_spans_of_an_outage() {
    let dead = history(SENTINEL, &[(10, A, Crashes)]);
    for (has_ended, owner) in [(true, Scenario), (false, Servers)] {
        let found = dead.owners_over(WRITE, at(9)..at(30), has_ended);
        assert_eq!(found, [(at(9)..at(10), Client), (at(10)..at(30), owner)]);
    }
}

#[test]
fn owners_of_missed_messages() {
    let moved = history(STANDALONE, &HAND_OVER);
    let silent = history(CLUSTER, &[(10, A, Crashes), (10, B, Promoted)]);
    for (rule, history, period, owner) in [
        ("reacting", &moved, 10..12, Scenario),
        ("no reaction", &moved, 10..13, Client),
        ("before a health check", &silent, 10..13, Scenario),
        ("no health check", &silent, 10..90, Client),
    ] {
        let found = history.owner_of_missed_messages(&request(Unanswered, A, period), None);
        assert_eq!(found, owner, "{rule}");
    }

    let unsubscribed = UnservedRequest {
        node: None,
        ..request(Unanswered, A, 10..15)
    };
    for (abandoned, owner) in [(None, Client), (Some(A), Scenario)] {
        let found = silent.owner_of_missed_messages(&unsubscribed, abandoned);
        assert_eq!(found, owner, "{abandoned:?}");
    }
}

#[test]
fn owners_of_lost_writes() {
    let switched = history(SENTINEL, &[(10, B, Promoted), (10, B, SentinelsSwitchTo)]);
    let set_slot = |to| {
        history(
            CLUSTER,
            &[(1, A, Executes(Intervention::SetSlot(SLOT, Some(to))))],
        )
    };
    for (rule, history, cause, time, owner) in [
        ("ignored switch", &switched, Cause::Promotion, 13, Client),
        ("asynchronous", &switched, Cause::Promotion, 11, Scenario),
        ("same owner", &set_slot(A), Cause::OtherShard, 5, Servers),
        ("new owner", &set_slot(B), Cause::OtherShard, 5, Scenario),
        ("unexplained", &switched, Cause::Unseen, 5, Unknown),
    ] {
        let found = history.owner_of_lost_write(cause, Some(WRITE.client), Some(A), at(time));
        assert_eq!(found, owner, "{rule}");
    }
}

#[test]
fn owners_of_redirect_chains() {
    use RedirectLoopDiagnosis as Why;
    let assigns = Executes(Intervention::SetSlot(SLOT, Some(B)));
    let opens = Executes(Intervention::SetSlot(HashSlot(8), None));
    let history = history(
        CLUSTER,
        &[(1, A, assigns), (1, A, opens), (10, A, Demoted(B))],
    );
    let to_itself = [TrackedRedirect {
        is_followed: true,
        at: at(5),
        from: A,
        to: AddressBook::of(A),
        via: RedirectKind::Moved(SLOT),
        bounce: true,
        status: ReplicationStatus::default(),
    }];
    for (why, end, is_mishandled, owner) in [
        (Why::HandOver(A, B), 6, true, Servers),
        (Why::Repeated(&to_itself, Some(at(1))), 6, true, Scenario),
        (Why::Repeated(&to_itself, None), 6, true, Servers),
        (Why::ReplicaChain, 6, true, Client),
        (Why::MutualReplicas(A, B), 11, true, Servers),
        (Why::OwnersDisagree(SLOT, A, B), 6, false, Scenario),
        (Why::OwnersDisagree(HashSlot(8), A, B), 6, false, Servers),
        (Why::ReplicaChain, 6, false, Scenario),
        (Why::Unknown, 11, false, Scenario),
        (Why::Unknown, 6, false, Unknown),
    ] {
        let found = history.owner_of_chain(&why, WRITE, at(5)..at(end), is_mishandled);
        assert_eq!(found, owner, "{:?}", why.cause());
    }
}

#[test]
fn owners_of_final_states() {
    let slow = r#""sentinel": {"instances": [{"down_after": "2s"}, {}, {}]},"#;
    let (crash, cycle) = ((10, A, Crashes), (10, A, Demoted(B)));
    for (deployment, facts, end, owner) in [
        (STANDALONE, &[cycle][..], 11, Servers),
        (STANDALONE, &[cycle, (10, A, Assigns)], 11, Scenario),
        (STANDALONE, &[(9, A, Assigns), cycle], 11, Servers),
        (STANDALONE, &[crash], 90, Scenario),
        (SENTINEL, &[crash], 17, Scenario),
        (SENTINEL, &[crash], 18, Servers),
        (SENTINEL, &[crash, (10, B, Crashes)], 90, Scenario),
        (slow, &[crash], 45, Scenario),
        (slow, &[crash], 46, Servers),
    ] {
        let found =
            history(deployment, facts).owner_of_final_state(None, at(10)..at(end), ELECTION_TIME);
        assert_eq!(found, owner, "{deployment} {facts:?} until {end}");
    }
}

#[test]
fn owners_of_phases() {
    let cluster = history(CLUSTER, &[]);
    let automatic = history(SENTINEL, &[(1, B, Crashes), (9, A, Demoted(A))]);
    let assigned = history(SENTINEL, &[(9, A, Demoted(A)), (9, A, Assigns)]);
    let ask = Redirect::new(
        RedirectKind::Ask(SLOT),
        AddressBook::of(B),
        ReplicationStatus::default(),
    );
    let leg = RedirectLeg::new(A, ask);
    let looped = |reason| {
        Obstacle::Loop(
            1,
            vec![DiagnosedLeg {
                leg,
                reason,
                detour: None,
            }],
        )
    };
    let cycle = |nodes| Obstacle::Servers(ServerObstacle::ReplicationCycle(nodes));
    let error = |kind| {
        Obstacle::Rejected(
            AttemptFailure::Rejected(HostId(0), kind),
            FailureCount::default(),
        )
    };
    let full = history(FULL, &[]);
    let idle = || Obstacle::Delay(ClientActivity::Idle);
    let unavailable = || Obstacle::Servers(ServerObstacle::TooFewReplicas(A));
    let demand = Demand::new(WRITE.client, CommandKind::Publish, None);
    for (history, obstacle, of_span, owner) in [
        (&cluster, looped(LegReason::WithoutAsking), Scenario, Client),
        (&cluster, looped(LegReason::Unstated), Client, Servers),
        (&automatic, cycle(vec![A]), Scenario, Servers),
        (&assigned, cycle(vec![A]), Scenario, Scenario),
        (&cluster, cycle(vec![A, B]), Scenario, Servers),
        (&cluster, idle(), Servers, Servers),
        (&cluster, unavailable(), Client, Client),
        (&automatic, unavailable(), Client, Scenario),
        (&cluster, Obstacle::Unknown(A), Client, Unknown),
        (&full, error(ErrorKind::MaxClients), Client, Servers),
        (&automatic, error(ErrorKind::MaxClients), Client, Client),
        (&cluster, error(ErrorKind::NoReplicas), Client, Servers),
        (&automatic, error(ErrorKind::NoReplicas), Client, Scenario),
        (&cluster, error(ErrorKind::ExecAbort), Client, Client),
        (&cluster, error(ErrorKind::Other), Client, Unknown),
        (&cluster, idle(), Client, Client),
    ] {
        let found = history.owner_of_phase(demand, &obstacle, of_span, at(20), None);
        assert_eq!(found, owner, "{obstacle:?}");
    }
}

#[test]
fn an_election_loses_a_write_only_if_it_bypasses_a_synchronized_candidate() {
    use RunFact::{Reports, Unlinked};
    const C: NodeId = NodeId(2);
    let text = r#"{"name": "s", "cluster": {}, "nodes": [{"name": "a"},
        {"name": "b", "replica_of": "a"}, {"name": "c", "replica_of": "a"}]}"#;
    let plan = Arc::new(rebound_scenario::scenario::parse(text, "s.json").unwrap());
    let stands = (B, Reports(ClusterEvent::ElectionStarted { epoch: 2 }));
    let forced = Reports(ClusterEvent::ManualFailoverStarted { replica: C });
    let start = [(A, Promoted), (B, Demoted(A)), (C, Unlinked), (B, Unlinked)];
    let end = [
        (C, Reports(ClusterEvent::ElectionWon { epoch: 3 })),
        (C, Promoted),
    ];
    for (rule, facts, holder, is_lost) in [
        ("bypassed", vec![stands], B, true),
        ("never replicated", vec![stands], A, false),
        ("no candidate", vec![], B, false),
        ("dead", vec![stands, (B, Crashes)], B, false),
        ("forced", vec![stands, (C, forced)], B, false),
        ("both synchronized", vec![stands, (C, Demoted(A))], B, false),
    ] {
        let mut history = ServiceHistory::new(&plan);
        for (seconds, &(node, fact)) in (0..).zip(start.iter().chain(&facts).chain(&end)) {
            apply(&mut history, at(seconds), node, fact);
        }
        let found = history.is_lost_by_election(|node, _| node == holder);
        assert_eq!(found, is_lost, "{rule}");
    }
}
