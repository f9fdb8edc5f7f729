//! Tests of whole runs: the interplay of servers, clients, network and faults.

use std::sync::Arc;

use rebound_net::{CloseReason, HostId, TcpEvent};
use rebound_sim::client::ClientEvent;
use rebound_sim::results::{RunReport, Verdict};
use rebound_sim::trace::{Event, NoTrace, Record};
use rebound_sim::valkey::{Behaviour, ClusterEvent, LinkState, NodeId, Role, ServerEvent};
use rebound_sim::{ScenarioRunner, scenario};

/// A run of two nodes with these further fields, as `8.0.1` or whatever is named.
fn run_as(version: &str, fields: &str) -> (RunReport, Vec<Record>) {
    let phases = if fields.contains("phases") {
        ""
    } else {
        r#""phases": {"load_until": "8s"},"#
    };
    let text = format!(
        r#"{{"name": "test", "nodes": [{{"name": "old"}}, {{"name": "new", "replica_of": "old"}}], {phases} {fields}}}"#
    );
    let plan = scenario::parse(&text, "test.json").unwrap_or_else(|error| panic!("{error}"));
    let version = Behaviour::named(version).expect("a known behaviour");
    let mut trace = Vec::new();
    let report = ScenarioRunner::new(Arc::new(plan), version).run(1, &mut trace);
    (report, trace)
}

fn run(fields: &str) -> (RunReport, Vec<Record>) {
    run_as("8.0.1", fields)
}

const FEW: &str = r#""clients": [{"name": "app", "count": 4, "library": "warm"}]"#;

fn boots(trace: &[Record], node: u16) -> usize {
    let boot = |record: &&Record| matches!(record.event, Event::Node(NodeId(n), ServerEvent::Role { role: Role::Primary, .. }) if n == node);
    trace.iter().filter(boot).count()
}

#[test]
fn a_process_that_is_started_twice_runs_once() {
    let (report, trace) = run(&format!(
        r#"{FEW}, "timeline": [
            {{"at": "1s", "do": {{"crash": {{"node": "old", "restart_after": "1s"}}}}}},
            {{"at": "1500ms", "do": {{"restart": {{"node": "old"}}}}}}]"#
    ));
    assert_eq!(boots(&trace, 0), 2, "at the start, and once more");
    assert!(report.commands.served > 0);
}

#[test]
fn a_machine_that_is_down_twice_over_comes_up_when_both_are_over() {
    let (_, trace) = run(&format!(
        r#"{FEW}, "timeline": [
            {{"at": "1s", "do": {{"host_down": {{"node": "old", "lasts": "1s"}}}}}},
            {{"at": "1500ms", "do": {{"host_down": {{"node": "old", "lasts": "1500ms"}}}}}}]"#
    ));
    assert_eq!(boots(&trace, 0), 2);
    let boot = |record: &&Record| {
        matches!(
            record.event,
            Event::Node(NodeId(0), ServerEvent::Role { .. })
        )
    };
    let last = trace.iter().rfind(boot).expect("a boot").at;
    assert!(last.nanos() >= 3_000_000_000, "{last}");
}

#[test]
fn a_process_that_is_stopped_while_it_boots_starts_when_it_continues() {
    let (_, trace) = run(&format!(
        r#"{FEW}, "timeline": [
            {{"at": "1s", "do": {{"crash": {{"node": "old", "restart_after": "100ms"}}}}}},
            {{"at": "1200ms", "do": {{"pause": {{"node": "old", "lasts": "1s"}}}}}}]"#
    ));
    let boot = |record: &&Record| {
        matches!(
            record.event,
            Event::Node(NodeId(0), ServerEvent::Role { .. })
        )
    };
    let second = trace.iter().filter(boot).nth(1).expect("a restart").at;
    assert_eq!(second.nanos(), 2_200_000_000);
}

#[test]
fn a_stopped_process_rejects_connections_beyond_maxclients_when_it_continues() {
    // The replica takes the only connection.
    let (_, trace) = run(r#""config": {"maxclients": 1},
        "clients": [{"name": "app", "count": 1, "library": "warm", "start": "old",
            "arrive": {"from": "1100ms", "to": "1100ms"}}],
        "timeline": [{"at": "1s", "do": {"pause": {"node": "old", "lasts": "500ms"}}}]"#);
    let is_rejection = |record: &&Record| {
        matches!(
            record.event,
            Event::Net(TcpEvent::Closed {
                from: HostId(0),
                ..
            })
        )
    };
    let first = trace.iter().find(is_rejection).expect("a rejection").at;
    assert!((1_500_000_000..1_510_000_000).contains(&first.nanos()));
}

#[test]
fn a_stopped_process_that_is_killed_starts_anew_unstopped() {
    let (report, _) = run(&format!(
        r#"{FEW}, "timeline": [
            {{"at": "1s", "do": {{"pause": {{"node": "old", "lasts": "3s"}}}}}},
            {{"at": "1500ms", "do": {{"crash": {{"node": "old", "restart_after": "100ms"}}}}}}]"#
    ));
    assert_eq!(report.commands.unfinished, 0);
}

/// A peer that has timed out is dropped before its pending request is read.
#[test]
fn a_stopped_process_that_goes_on_looks_at_its_timers_first() {
    let closed = |config: &str| {
        let (_, trace) = run(&format!(
            r#""config": {{{config}}}, {FEW}, "timeline": [
                {{"at": "1s", "do": {{"pause": {{"node": "old", "lasts": "3s"}}}}}}]"#
        ));
        let closes = |record: &&Record| {
            record.at.nanos() >= 4_000_000_000
                && matches!(
                    record.event,
                    Event::Net(TcpEvent::Closed {
                        from: HostId(0),
                        ..
                    })
                )
        };
        trace.iter().filter(closes).count()
    };
    assert_eq!(closed(r#""timeout": "2s""#), 4);
    assert_eq!(closed(r#""timeout": "4s""#), 0);
}

/// The cluster is older than the run. Measured on 8.0.1 with this timeout, in 60 runs: each node
/// marks a stopped one `PFAIL` after 2.0 to 3.0 s, uniformly distributed.
#[test]
fn the_initial_ping_times_are_random() {
    let text = r#"{"name": "silent", "cluster": {}, "config": {"cluster-node-timeout": "2s"},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}],
        "timeline": [{"at": "1s", "do": {"pause": {"node": "a", "lasts": "4s"}}}],
        "phases": {"faults_until": "5s", "load_until": "5s"}}"#;
    let plan = scenario::parse(text, "silent.json").unwrap_or_else(|error| panic!("{error}"));
    let version = Behaviour::named("8.0.1").expect("known");
    let mut runner = ScenarioRunner::new(Arc::new(plan), version);
    let mut found = |seed| {
        let mut trace = Vec::new();
        runner.run(seed, &mut trace);
        let suspects = |record: &&Record| {
            let what = ClusterEvent::PossiblyFailing { peer: NodeId(0) };
            record.event == Event::Node(NodeId(1), ServerEvent::Cluster(what))
        };
        let suspects = trace.iter().find(suspects).expect("it is silent");
        suspects.at.nanos() / 1_000_000 - 1_000
    };
    let mut after: Vec<u64> = (0..60).map(&mut found).collect();
    after.sort_unstable();
    assert!(after[0] >= 2_000 && after[59] <= 3_200, "{after:?}");
    assert!(after[15] < 2_400 && after[45] > 2_600, "{after:?}");
}

/// An idle replica has acknowledged everything, as long as no `PING` enters the stream.
#[test]
fn an_idle_failover_takes_milliseconds_from_the_beginning_on() {
    for at in ["20ms", "300ms", "1s"] {
        let text = format!(
            r#"{{"name": "idle", "config": {{"repl-ping-replica-period": 1000000}},
                "nodes": [{{"name": "old"}}, {{"name": "new", "replica_of": "old"}}],
                "timeline": [{{"at": "{at}", "do": {{"command": {{"node": "old", "run": ["FAILOVER TO new 6379"]}}}}}}],
                "phases": {{"faults_until": "2s", "load_until": "2s"}}}}"#
        );
        let plan = scenario::parse(&text, "idle.json").unwrap_or_else(|error| panic!("{error}"));
        let version = Behaviour::named("8.1").expect("known");
        let mut runner = ScenarioRunner::new(Arc::new(plan), version);
        for seed in 1..40 {
            let mut trace = Vec::new();
            runner.run(seed, &mut trace);
            let changes = trace.iter().filter(|record| {
                matches!(
                    record.event,
                    Event::Node(NodeId(0), ServerEvent::Failover { .. })
                )
            });
            let times: Vec<u64> = changes.map(|record| record.at.nanos()).collect();
            let [first, .., last] = times[..] else {
                panic!("seed {seed}, {at}: {times:?}");
            };
            assert!(last - first < 20_000_000, "seed {seed}, {at}: {times:?}");
        }
    }
}

/// A signal reaches only the process that is running.
#[test]
fn a_fault_of_a_dead_process_leaves_the_next_one_alone() {
    for fault in [
        r#"{"pause": {"node": "new", "lasts": "3s"}}"#,
        r#"{"slow": {"node": "new", "factor": 1000000, "lasts": "3s"}}"#,
    ] {
        let timeline = |at: &str| {
            format!(
                r#"{FEW}, "timeline": [
                    {{"at": "1s", "do": {{"crash": {{"node": "new", "restart_after": "300ms"}}}}}},
                    {{"at": "{at}", "do": {fault}}},
                    {{"at": "2300ms", "do": {{"command": {{"node": "new", "run": ["REPLICAOF NO ONE"]}}}}}}]"#
            )
        };
        let promoted = |at| {
            let (_, trace) = run(&timeline(at));
            let primary = trace.iter().find(|record| {
                matches!(
                    record.event,
                    Event::Node(
                        NodeId(1),
                        ServerEvent::Role {
                            role: Role::Primary,
                            ..
                        }
                    )
                )
            });
            primary.map(|record| record.at.nanos() / 1_000_000)
        };
        assert_eq!(promoted("1200ms"), Some(2_300), "dead: {fault}");
        // It is starting up: it has a process that can be stopped.
        assert_ne!(promoted("1400ms"), Some(2_300), "there: {fault}");
    }
}

/// `time()` counts seconds of a clock that began long before the run: real links were seen to be
/// dropped from 2,913 ms after the last write on, with a `repl-timeout` of 2 s.
#[test]
fn a_time_out_in_whole_seconds_may_end_early() {
    let text = r#"{"name": "silent", "config": {"repl-timeout": "2s", "repl-ping-replica-period": 1000000},
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "timeline": [{"at": "1s", "do": {"command": {"node": "old", "run": ["SET 1 x"]}}}],
        "phases": {"faults_until": "5s", "load_until": "5s"}}"#;
    let plan = scenario::parse(text, "silent.json").unwrap_or_else(|error| panic!("{error}"));
    let version = Behaviour::named("8.1").expect("known");
    let mut runner = ScenarioRunner::new(Arc::new(plan), version);
    let dropped = |seed| {
        let mut trace = Vec::new();
        runner.run(seed, &mut trace);
        let lost = trace.iter().find(|record| {
            record.at.nanos() > 1_000_000_000
                && matches!(
                    record.event,
                    Event::Node(
                        NodeId(1),
                        ServerEvent::Role {
                            link: LinkState::Down,
                            ..
                        }
                    )
                )
        });
        lost.expect("the link is dropped").at.nanos() / 1_000_000 - 1_000
    };
    let after: Vec<u64> = (1..60).map(dropped).collect();
    let (least, most) = (after.iter().min(), after.iter().max());
    assert!(least < Some(&2_500) && most > Some(&3_500), "{after:?}");
    assert!(
        after.iter().all(|ms| (2_000..=4_100).contains(ms)),
        "{after:?}"
    );
}

#[test]
fn overlapping_slow_faults_apply_the_largest_factor() {
    let served = |factors: &[u32]| {
        let slow = |factor: &u32| {
            format!(
                r#"{{"at": "1s", "do": {{"slow": {{"node": "old", "factor": {factor}, "lasts": "1s"}}}}}}"#
            )
        };
        let steps: Vec<String> = factors.iter().map(slow).collect();
        let (report, _) = run(&format!(r#"{FEW}, "timeline": [{}]"#, steps.join(", ")));
        report.commands.served
    };
    let slowest = served(&[1_000]);
    assert!(slowest < served(&[100]));
    assert_eq!(served(&[100, 1_000]), slowest);
    assert_eq!(served(&[1_000, 100]), slowest);
    assert!(served(&[1_000_000; 4]) > 0);
}

#[test]
fn a_slow_turn_finishes_at_full_speed_after_the_fault() {
    let (_, trace) = run(&format!(
        r#"{FEW}, "timeline": [
            {{"at": "1s", "do": {{"slow": {{"node": "new", "factor": 1000000, "lasts": "1s"}}}}}},
            {{"at": "2300ms", "do": {{"command": {{"node": "new", "run": ["REPLICAOF NO ONE"]}}}}}}]"#
    ));
    let is_promotion = |record: &&Record| matches!(record.event, Event::Node(NodeId(1), ServerEvent::Role { role, .. }) if role == Role::Primary);
    let promotion = trace.iter().find(is_promotion).expect("a promotion");
    assert_eq!(promotion.at.nanos() / 1_000_000, 2_300);
}

#[test]
fn the_end_of_one_loss_leaves_another() {
    let served = |second: &str| {
        let loss = r#"{"at": "1s", "do": {"loss": {"from": "clients", "to": "nodes", "loss": "30%", "lasts": "3s"}}}"#;
        run(&format!(r#"{FEW}, "timeline": [{loss}{second}]"#))
            .0
            .commands
            .served
    };
    let short = r#", {"at": "1s", "do": {"loss": {"from": "clients", "to": "nodes", "loss": "30%", "lasts": "100ms"}}}"#;
    assert_eq!(served(""), served(short));
}

#[test]
fn groups_of_any_size_share_keys_by_their_kind() {
    let (report, _) = run(r#""clients": [
            {"name": "counters", "count": 3, "library": "warm", "workload": {"keys": 100, "mix": {"incr": 1}}},
            {"name": "strings", "count": 3, "library": "warm", "workload": {"keys": 150, "mix": {"set": 1}}},
            {"name": "own", "count": 3, "library": "warm", "workload": {"keys": 7, "own_keys": true, "mix": {"lpush": 1, "incr": 1}}}]"#);
    assert_eq!(report.errors.get("WRONGTYPE"), None);
    assert_eq!(report.verdict, Verdict::Clean);
}

/// The hand-over is blocked forever, so no bouncing command ever ends.
const FOR_GOOD: &str = r#""timeline": [
    {"at": "1s", "do": {"command": {"node": "old", "run": ["FAILOVER TO new 6379"]}}},
    {"when": {"node": "old", "failover_state": "failover-in-progress"},
     "do": {"crash": {"node": "new"}}}]"#;

#[test]
fn redirects_of_commands_without_an_end_are_counted_and_judged() {
    // A third node keeps answering: it redirects to the old primary, which redirects to the dead
    // target; clients that dial in vain stay where they are.
    let text = format!(
        r#""clients": [{{"name": "readers", "count": 3, "library": "redisson-single-redirect",
            "workload": {{"mix": {{"get": 1}}}}}}],
           "phases": {{"faults_until": "2s", "load_until": "3s", "settle_within": "2s"}}, {FOR_GOOD}"#
    );
    let (report, _) = run_as("8.0.0-rc1", &text);
    assert!(report.commands.unfinished > 0);
    assert!(report.hops.max_chain > 100, "{:?}", report.hops);
    assert!(
        report.bounces.max > 100,
        "a redirect that leads back to the same node is a bounce"
    );
    assert_eq!(report.clients.flagged, 3);
    assert_eq!(report.findings_total.get("bounce"), Some(&3));
}

#[test]
fn a_run_that_would_run_away_is_stopped_and_says_so() {
    let (report, _) = run(&format!(r#"{FEW}, "budget": {{"max_events": 1000}}"#));
    assert_eq!(report.verdict, Verdict::Inconclusive);
    assert_eq!(report.events, 1_000);
    assert_eq!(report.findings_total.get("budget-exceeded"), Some(&1));
    // What was flagged before stays flagged.
    let text = format!(
        r#""clients": [{{"name": "readers", "count": 3, "library": "redisson-single-redirect",
            "workload": {{"mix": {{"get": 1}}}}}}], "budget": {{"max_events": 20000}}, {FOR_GOOD}"#
    );
    let (report, _) = run_as("8.0.0-rc1", &text);
    assert_eq!(report.verdict, Verdict::Flagged);
    assert!(report.findings_total.contains_key("budget-exceeded"));
}

/// An event can issue a whole pipeline, and cut off all clients.
#[test]
fn a_run_that_does_too_much_in_an_event_is_stopped() {
    for what in [
        r#""config": {"service-time": "0", "turn-time": "0"}, "network": {"latency": "0"},
           "clients": [{"name": "app", "workload": {
               "pipeline": 1000, "pace": {"closed": {"workers": 1, "think": "0"}}, "mix": {"ping": 1}}}]"#,
        r#""clients": [{"name": "app", "count": 6000, "arrive": "2s"}],
           "timeline": [{"at": "1s", "do": {"cut": {"from": "all", "to": "all", "lasts": "100ms"}}}]"#,
    ] {
        let text = format!(
            r#"{{"name": "much", "nodes": [{{"name": "a"}}], {what}, "budget": {{"max_events": 10000}}}}"#
        );
        let plan = Arc::new(scenario::parse(&text, "much.json").expect("a scenario"));
        let report = ScenarioRunner::new(Arc::clone(&plan), plan.version).run(1, &mut NoTrace);
        assert_eq!(report.verdict, Verdict::Inconclusive);
        assert!(report.events < 1_000, "{} events", report.events);
        let why = &report.findings[0].why;
        assert!(
            why.contains("more than 10000 commands and fault-induced"),
            "{why}"
        );
    }
}

#[test]
fn a_run_that_takes_too_much_memory_is_stopped_alike_in_every_world() {
    let text = r#"{"name": "fills", "nodes": [{"name": "a"}],
        "clients": [{"name": "app", "count": 20, "library": "warm",
                     "workload": {"mix": {"lpush": 1}, "pace": {"closed": {"workers": 5, "think": "0us"}}}}],
        "budget": {"max_memory": 3000000}}"#;
    let plan = Arc::new(scenario::parse(text, "fills.json").expect("a scenario"));
    let mut used = ScenarioRunner::new(Arc::clone(&plan), plan.version);
    for seed in [1, 2, 1] {
        let report = used.run(seed, &mut NoTrace);
        assert_eq!(report.verdict, Verdict::Inconclusive);
        let why = &report.findings[0].why;
        assert!(why.contains("more than 3000000 bytes of memory"), "{why}");
        let fresh = ScenarioRunner::new(Arc::clone(&plan), plan.version).run(seed, &mut NoTrace);
        assert_eq!(report, fresh, "what earlier runs have left does not count");
    }
}

#[test]
fn a_turn_whose_fan_out_exceeds_a_budget_ends_the_run() {
    for (budget, why) in [
        (r#""max_memory": 5000000"#, "bytes of memory"),
        (r#""max_backlog": 10000"#, "piled up"),
    ] {
        let (report, trace) = run(&format!(
            r#""budget": {{{budget}}}, "clients": [
            {{"name": "reader", "count": 100, "library": "warm",
              "workload": {{"mix": {{"subscribe": 1}}, "keys": 1, "commands": 1}}}},
            {{"name": "writer", "library": "warm", "arrive": "500ms",
              "workload": {{"mix": {{"publish": 1}}, "keys": 1, "pipeline": 500}}}}]"#
        ));
        assert_eq!(report.verdict, Verdict::Inconclusive);
        assert!(report.findings[0].why.contains(why), "{report:?}");
        let heard =
            |record: &Record| matches!(record.event, Event::Client(_, ClientEvent::Heard { .. }));
        assert!(!trace.iter().any(heard), "the messages were never sent");
    }
}

#[test]
fn a_subscriber_that_receives_nothing_exceeds_its_output_buffer() {
    let closed_at = |limit: &str| {
        let (_, trace) = run(&format!(
            r#""config": {{"value-size": "1mb", "client-output-buffer-limit": "{limit}"}},
            "clients": [
                {{"name": "writer", "workload": {{"mix": {{"publish": 1}}, "keys": 1,
                    "pace": {{"closed": {{"workers": 1, "think": "100ms"}}}}}}}},
                {{"name": "reader", "workload": {{"mix": {{"subscribe": 1}}, "keys": 1, "commands": 1}}}}],
            "timeline": [{{"at": "2s", "do": {{"clog": {{"from": "reader", "to": "old", "lasts": "2s"}}}}}}],
            "phases": {{"faults_until": "4s", "load_until": "5s"}}"#
        ));
        let is_full = |event| {
            use rebound_sim::valkey::{ProcessEvent::OutputBufferFull, ServerEvent::Process};
            matches!(event, Event::Node(_, Process(OutputBufferFull { .. })))
        };
        let record = trace.iter().find(|record| is_full(record.event));
        record.map(|record| record.at.nanos() / 1_000_000_000)
    };
    // The socket takes 4 MB of the roughly 20 MB that are published during the fault.
    assert!(matches!(closed_at("pubsub 8mb 0 0"), Some(2 | 3)));
    assert_eq!(closed_at("pubsub 32mb 8mb 60"), None);
}

#[test]
fn a_host_that_goes_down_loses_the_writes_since_the_last_fsync() {
    let loses_writes = |fault: &str| {
        let (report, _) = run(&format!(
            r#""config": {{"appendonly": "yes", "appendfsync": "no"}},
            "clients": [{{"name": "app"}}],
            "timeline": [{{"at": "1s", "do": {fault}}}],
            "phases": {{"faults_until": "2s", "load_until": "3s"}}"#
        ));
        let mut checks = report.findings.iter().map(|finding| finding.check);
        checks.any(|check| check == rebound_sim::results::CheckId::LostWrite)
    };
    assert!(!loses_writes(
        r#"{"crash": {"node": "old", "restart_after": "100ms"}}"#
    ));
    assert!(loses_writes(
        r#"{"host_down": {"node": "old", "lasts": "100ms"}}"#
    ));
}

#[test]
fn keepalive_frees_a_client_that_is_blocked_on_a_rebooted_host() {
    let unfinished = |policy: &str| {
        let (report, _) = run(&format!(
            r#""clients": [{{"name": "worker", "library": {policy},
                "workload": {{"mix": {{"blpop": 1}}, "blpop_timeout": "5s"}}}}],
            "timeline": [{{"at": "1s", "do": {{"host_down": {{"node": "old", "lasts": "3s"}}}}}}],
            "phases": {{"faults_until": "10s", "load_until": "20s"}}"#
        ));
        report.commands.unfinished
    };
    assert_eq!(unfinished(r#""ioredis""#), 0);
    assert_eq!(unfinished(r#"{"preset": "ioredis", "keepalive": null}"#), 1);
}

#[test]
fn a_server_drops_a_silent_client_after_twice_its_keepalive_time() {
    let (_, trace) = run(r#""config": {"tcp-keepalive": "3s"},
        "clients": [{"name": "app", "library": "jedis", "workload": {"commands": 1}}],
        "timeline": [{"at": "1s", "do": {"cut": {"from": "app", "to": "old", "lasts": "8s"}}}],
        "phases": {"faults_until": "10s", "load_until": "11s"}"#);
    let dropped = trace.iter().filter_map(|record| {
        let Event::Net(TcpEvent::Closed { to, how, .. }) = record.event else {
            return None;
        };
        Some((record.at.nanos() / 1_000_000_000, to, how))
    });
    let expected = [(6, HostId(0), CloseReason::TimedOut)];
    assert_eq!(dropped.collect::<Vec<_>>(), expected);
}

#[test]
fn independent_primaries_do_not_share_a_history() {
    let text = r#"{"name": "two", "allow_several_primaries": true,
        "nodes": [{"name": "one"}, {"name": "other"}],
        "timeline": [{"at": "1s", "do": {"command": {"node": "other", "run": ["REPLICAOF one 6379"]}}}],
        "clients": [{"name": "app", "library": "warm"}],
        "phases": {"faults_until": "8s", "load_until": "9s"}}"#;
    let plan =
        Arc::new(scenario::parse(text, "two.json").unwrap_or_else(|error| panic!("{error}")));
    let mut trace = Vec::new();
    ScenarioRunner::new(plan, Behaviour::named("8.0.1").expect("known")).run(1, &mut trace);
    let synchronized = trace.iter().any(|record| {
        matches!(record.event, Event::Node(NodeId(1), ServerEvent::Role { link, .. })
            if link == LinkState::Sync)
    });
    assert!(synchronized, "a full resynchronization, not a partial one");
}

/// A replica that is behind has the same replication ID as one that is ahead, and sends it an older
/// snapshot (`readSyncBulkPayload`, 8.0.1, replication.c).
#[test]
fn a_replica_of_one_that_is_behind_goes_back() {
    let text = r#"{"name": "behind",
        "nodes": [{"name": "one"}, {"name": "behind", "replica_of": "one"},
            {"name": "ahead", "replica_of": "one"}],
        "clients": [{"name": "app", "count": 4, "library": "warm"}],
        "phases": {"faults_until": "8s", "load_until": "9s"},
        "timeline": [
            {"at": "100ms", "do": {"cut": {"from": "one", "to": "behind", "both_ways": true, "lasts": "7s"}}},
            {"at": "1s", "do": {"command": {"node": "ahead", "run": ["REPLICAOF behind 6379"]}}}]}"#;
    let plan = scenario::parse(text, "behind.json").unwrap_or_else(|error| panic!("{error}"));
    let mut trace = Vec::new();
    let version = Behaviour::named("8.0.1").expect("known");
    ScenarioRunner::new(Arc::new(plan), version).run(1, &mut trace);
    let mut offsets = Vec::new();
    for record in &trace {
        if let Event::Node(NodeId(2), ServerEvent::Role { offset, .. }) = record.event {
            offsets.push(offset);
        }
    }
    assert!(!offsets.is_sorted(), "{offsets:?}");
}

/// Three primaries and a replica of the first, on a bus of their own.
const CLUSTER: &str = r#"{"name": "test", "cluster": {}, "nodes": [
    {"name": "a", "config": {"cluster-node-timeout": "2s"}},
    {"name": "b", "config": {"cluster-node-timeout": "2s"}},
    {"name": "c", "config": {"cluster-node-timeout": "2s"}},
    {"name": "a2", "replica_of": "a", "config": {"cluster-node-timeout": "2s"}}],
    "clients": [{"name": "app", "count": 4}], "phases": {"faults_until": "20s", "load_until": "23s"},
    "timeline": "#;

fn run_cluster(timeline: &str) -> (RunReport, Vec<Record>) {
    let text = format!("{CLUSTER}{timeline}}}");
    let plan = scenario::parse(&text, "test.json").unwrap_or_else(|error| panic!("{error}"));
    let version = Behaviour::named("8.0.1").expect("a known behaviour");
    let mut trace = Vec::new();
    let mut runner = ScenarioRunner::new(Arc::new(plan), version);
    let report = runner.run(1, &mut trace);
    let again = runner.run(1, &mut Vec::new());
    assert_eq!(again.trace_hash, report.trace_hash, "a world is used again");
    (report, trace)
}

#[test]
fn a_cluster_replaces_a_primary_that_crashes_and_takes_it_back_as_a_replica() {
    let (_, trace) =
        run_cluster(r#"[{"at": "3s", "do": {"crash": {"node": "a", "restart_after": "8s"}}}]"#);
    let roles = |node: u16| -> Vec<_> {
        let role = |record: &Record| {
            if let Event::Node(n, ServerEvent::Role { role, .. }) = record.event
                && n == NodeId(node)
            {
                return Some((record.at, role));
            }
            None
        };
        trace.iter().filter_map(role).collect()
    };
    let (promoted, _) = *roles(3)
        .iter()
        .find(|(_, role)| *role == Role::Primary)
        .expect("the replica takes over");
    // The node time-out, half of it since the last PONG at most, agreement, and the election.
    assert!(
        (5_000_000_000..8_000_000_000).contains(&promoted.nanos()),
        "{promoted}"
    );
    assert_eq!(roles(0).last().map(|(_, role)| *role), Some(Role::Replica));
}

#[test]
fn a_fault_of_the_bus_alone_fails_over_a_primary_that_serves_its_clients() {
    let cut = r#"{"cut": {"from": "bus", "to": "a@bus", "both_ways": true, "lasts": "9s"}}"#;
    let (_, trace) = run_cluster(&format!(r#"[{{"at": "3s", "do": {cut}}}]"#));
    let promoted = |record: &&Record| {
        matches!(
            record.event,
            Event::Node(
                NodeId(3),
                ServerEvent::Role {
                    role: Role::Primary,
                    ..
                }
            )
        )
    };
    assert!(trace.iter().any(|record| promoted(&record)));
}

/// 9.1 begins an empty stream with a PING as soon as a replica has loaded the snapshot, others ten
/// seconds after the start (measured with 8.1.8, 9.0.0 and 9.1.2).
#[test]
fn an_empty_stream_begins_with_a_ping_in_9_1() {
    let timeline = r#""config": {"persistence": "none", "repl-diskless-sync-delay": "0s"}, "timeline": [
        {"at": "1s", "do": {"crash": {"node": "old", "restart_after": "100ms"}}},
        {"at": "6s", "do": {"command": {"node": "new", "run": ["REPLICAOF NO ONE"]}}}],
        "phases": {"faults_until": "6500ms", "load_until": "6500ms"}"#;
    let offset = |version| {
        let (_, trace) = run_as(version, timeline);
        trace.iter().find_map(|record| {
            let Event::Node(NodeId(1), ServerEvent::Role { role, offset, .. }) = record.event
            else {
                return None;
            };
            (role == Role::Primary).then_some(offset)
        })
    };
    assert_eq!(offset("9.0"), Some(0));
    assert_eq!(offset("9.1"), Some(14));
}

/// Returns a group's longest outage in milliseconds and its number of affected clients, for reads
/// and for writes.
fn outages(report: &RunReport, group: usize) -> [(u64, u64); 2] {
    let group = &report.groups[group];
    [&group.reads, &group.writes].map(|service| {
        let longest = service.longest_outage_ns / 1_000_000;
        (longest, service.clients_with_outage)
    })
}

#[test]
fn an_outage_counts_only_for_affected_clients() {
    let clients = r#""clients": [
        {"name": "writers", "count": 3, "library": "warm", "workload": {"mix": {"set": 1}}},
        {"name": "readers", "count": 2, "start": "new", "library": "no-capa", "readonly": true, "workload": {"mix": {"get": 1}}}
    ]"#;
    let (report, _) = run(clients);
    assert_eq!(outages(&report, 0), [(0, 0), (0, 0)]);
    assert_eq!(outages(&report, 1), [(0, 0), (0, 0)]);
    let writes = &report.groups[0].writes.latency;
    assert_eq!(writes.count, report.groups[0].commands.issued);
    assert!(writes.p50_ns < 1_000_000 && writes.max_ns >= writes.p999_ns);

    let stopped = r#""timeline": [{"at": "1s", "do": {"pause": {"node": "old", "lasts": "2s"}}}]"#;
    let (report, _) = run(&format!("{clients}, {stopped}"));
    let [reads, (longest, writers)] = outages(&report, 0);
    assert_eq!((reads, writers), ((0, 0), 3));
    assert!((1_900..2_010).contains(&longest), "{longest} ms");
    assert_eq!(outages(&report, 1), [(0, 0), (0, 0)]);
}

#[test]
fn a_pop_that_waits_for_an_element_is_served() {
    let waiting = r#""clients": [{"name": "workers", "count": 4, "library": "warm", "workload": {"mix": {"blpop": 1}, "blpop_timeout": "30s"}}]"#;
    let (report, _) = run(waiting);
    assert_eq!(outages(&report, 0), [(0, 0), (0, 0)]);
    assert_eq!(report.groups[0].writes.latency.count, 0);

    // Whoever waited at a process that is gone waits nowhere until there is another.
    let killed =
        r#""timeline": [{"at": "1s", "do": {"crash": {"node": "old", "restart_after": "1s"}}}]"#;
    let (report, _) = run(&format!("{waiting}, {killed}"));
    let [_, (longest, workers)] = outages(&report, 0);
    assert_eq!(workers, 4);
    assert!((1_200..1_500).contains(&longest), "{longest} ms");
}

/// While the server is stopped, one command waits for it, and all others queue behind that one.
#[test]
fn queueing_in_the_application_counts_as_latency() {
    let (report, _) = run(r#""clients": [{"name": "app", "count": 1,
            "workload": {"pace": {"open": {"every": "10ms", "max_open": 1}}}}],
            "timeline": [{"at": "200ms", "do": {"pause": {"node": "old", "lasts": "1500ms"}}}],
            "phases": {"faults_until": "1800ms", "load_until": "2s"}"#);
    let app = &report.groups[0];
    let waited = [app.reads.latency.p50_ns, app.writes.latency.p50_ns];
    assert!(waited.iter().all(|ns| *ns > 100_000_000), "{waited:?}");
}

/// A client whose redirect target is down retries the same node, which redirects it again.
#[test]
fn a_redirect_to_nobody_leads_nowhere() {
    let (report, _) = run(
        r#""clients": [{"name": "app", "count": 4, "library": "valkey-go-redirect"}],
            "timeline": [{"at": "1s", "do": {"command": {"node": "old", "run": ["REPLICAOF nowhere 6379"]}}}]"#,
    );
    assert!(report.hops.max_chain > 1);
    assert_eq!(report.bounces.max, report.hops.max_chain - 1);
}

#[test]
fn resynchronizations_are_counted_by_their_reason() {
    let (report, _) = run(&format!(
        r#"{FEW}, "timeline": [{{"at": "1s", "do": {{"reset": {{"from": "new", "to": "old"}}}}}}]"#
    ));
    assert_eq!(report.resyncs["new"].partial, 1);
    assert_eq!(report.resyncs["new"].full(), 0);
    let (report, _) = run(&format!(
        r#"{FEW}, "config": {{"persistence": "none"}}, "timeline": [{{"at": "1s", "do": {{"crash": {{"node": "new", "restart_after": "1s"}}}}}}]"#
    ));
    // A process without a file has no history to ask for.
    assert_eq!(report.resyncs["new"].full["no-history"], 1);
    assert_eq!(report.resyncs["new"].full(), 1);
}

#[test]
fn a_dead_primary_still_delivers_what_it_wrote_during_a_cut() {
    let (report, _) = run(
        r#""clients": [{"name": "app", "library": "warm", "workload": {"mix": {"set": 1},
            "keys": 1000, "commands": 108, "pace": {"closed": {"workers": 1, "think": "10ms"}}}}],
        "timeline": [
            {"at": "1s", "do": {"cut": {"from": "new", "to": "old", "lasts": "150ms"}}},
            {"at": "1140ms", "do": {"crash": {"node": "old"}}},
            {"at": "3s", "do": {"command": {"node": "new", "run": ["REPLICAOF NO ONE"]}}}],
        "phases": {"faults_until": "3500ms", "load_until": "4s"}"#,
    );
    assert_eq!((report.commands.served, report.writes.lost), (108, 0));
}

#[test]
fn a_crash_resets_only_the_connections_with_unread_input() {
    // The client's next command reaches the stopped process, which never reads it.
    let pause = r#"{"at": "900ms", "do": {"pause": {"node": "old", "lasts": "1s"}}},"#;
    for (first_step, expected) in [("", CloseReason::Fin), (pause, CloseReason::Reset)] {
        let (_, trace) = run(&format!(
            r#""clients": [{{"name": "app", "library": "warm",
                "workload": {{"pace": {{"closed": {{"workers": 1, "think": "50ms"}}}}}}}}],
            "timeline": [{first_step} {{"at": "1s", "do": {{"crash": {{"node": "old"}}}}}}]"#
        ));
        let seen_by_client = trace.iter().find_map(|record| {
            let Event::Net(TcpEvent::Closed { to, how, .. }) = record.event else {
                return None;
            };
            (to == HostId(2)).then_some(how)
        });
        assert_eq!(seen_by_client, Some(expected));
    }
}
