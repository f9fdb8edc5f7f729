//! Tests of the scenario library: every file is valid and deterministic, and the main claims hold.
//! `rebound check` verifies all expectations of the files, over more seeds.

use rebound_sim::valkey::{
    Behaviour, CommandKind, ErrorKind, FailoverState, GateVerdict, NodeId, RedirectKind, Role,
    ServerEvent, versions,
};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use rebound_sim::ScenarioRunner;
use rebound_sim::client::{ClientEvent, CommandOutcome};
use rebound_sim::results::{Cause, CheckId, RunReport, Verdict};
use rebound_sim::scenario::{Expectation, ExpectedVerdict, Plan, load, parse};
use rebound_sim::trace::{Event, NoTrace, Record};

use crate::sampling::one_in;

const SEEDS: std::ops::Range<u64> = 0..2;

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../scenarios")
}

/// Every scenario file, in the names' order.
fn files() -> Vec<PathBuf> {
    let mut files: Vec<PathBuf> = fs::read_dir(folder())
        .expect("scenarios/ can be read")
        .map(|entry| entry.expect("scenarios/ can be read").path())
        .filter(|path| path.extension().is_some_and(|ext| ext == "json"))
        .filter(|path| path.file_stem().is_some_and(|stem| stem != "regressions"))
        .collect();
    files.sort();
    assert!(files.len() > 40, "only {} scenarios", files.len());
    files
}

fn plan_of(path: &Path) -> Arc<Plan> {
    Arc::new(load(path).unwrap_or_else(|error| panic!("{error}")))
}

fn plan(name: &str) -> Arc<Plan> {
    plan_of(&folder().join(format!("{name}.json")))
}

fn behaviour(name: &str) -> &'static Behaviour {
    Behaviour::named(name).unwrap_or_else(|| panic!("no behaviour {name}"))
}

/// The seeds' runs of a scenario under a behaviour.
fn runs(scenario: &str, version_name: &str) -> Vec<RunReport> {
    let mut runner = ScenarioRunner::new(plan(scenario), behaviour(version_name));
    one_in(2, SEEDS)
        .map(|seed| runner.run(seed, &mut NoTrace))
        .collect()
}

/// Returns the report and the trace of a run.
fn traced(scenario: &str, version_name: &str, seed: u64) -> (RunReport, Vec<Record>) {
    let mut records = Vec::new();
    let mut runner = ScenarioRunner::new(plan(scenario), behaviour(version_name));
    let report = runner.run(seed, &mut records);
    (report, records)
}

fn has(report: &RunReport, check: CheckId) -> bool {
    report.found().any(|found| found == check.name())
}

fn errors(report: &RunReport, code: &str) -> u64 {
    report.errors.get(code).copied().unwrap_or(0)
}

#[test]
fn every_file_says_what_it_is() {
    for path in files() {
        let plan = plan_of(&path);
        let stem = path.file_stem().and_then(|stem| stem.to_str());
        assert_eq!(Some(plan.name.as_str()), stem, "the name is the file's");
        assert!(!plan.expect.is_empty(), "{} expects nothing", plan.name);
        let text = fs::read_to_string(&path).expect("it has just been read");
        let file: serde_json::Value = serde_json::from_str(&text).expect("it has just been parsed");
        for field in ["description", "source"] {
            let words = file[field].as_str().unwrap_or_default();
            assert!(words.len() > 20, "{} has no {field}", plan.name);
        }
    }
}

#[test]
fn the_canary_is_flagged_under_every_version() {
    let plan = plan("canary");
    let expected: BTreeSet<&str> = plan
        .expect
        .iter()
        .filter(|expectation| expectation.verdict == ExpectedVerdict::Flagged)
        .flat_map(|expectation| expectation.versions.iter().map(|b| b.name))
        .collect();
    for version in one_in(5, versions()) {
        assert!(expected.contains(version.name), "{}", version.name);
        for run in runs("canary", version.name) {
            assert_eq!(run.verdict, Verdict::Flagged, "{}", version.name);
        }
    }
}

/// A run is fixed by scenario, behaviour and seed, whatever the world has run before; and no seed
/// breaks what is expected of every run.
#[test]
fn every_scenario_runs_the_same_twice_under_its_first_version() {
    for plan in one_in(8, files().iter().map(|path| plan_of(path))) {
        let expectation = &plan.expect[0];
        run_twice(&plan, expectation, expectation.versions[0]);
    }
}

#[test]
#[ignore = "slow: runs every scenario under every expected behaviour"]
fn every_scenario_runs_the_same_twice() {
    let plans: Vec<Arc<Plan>> = files().iter().map(|path| plan_of(path)).collect();
    let work: Vec<(&Arc<Plan>, &Expectation, &'static Behaviour)> = plans
        .iter()
        .flat_map(|plan| {
            plan.expect
                .iter()
                .map(move |expectation| (plan, expectation))
        })
        .flat_map(|(plan, expectation)| {
            let versions = expectation.versions.iter();
            versions.map(move |version| (plan, expectation, *version))
        })
        .collect();
    let next = AtomicUsize::new(0);
    let threads = thread::available_parallelism().map_or(2, usize::from);
    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while let Some((plan, expectation, version)) =
                    work.get(next.fetch_add(1, Ordering::Relaxed))
                {
                    run_twice(plan, expectation, version);
                }
            });
        }
    });
}

fn run_twice(plan: &Arc<Plan>, expectation: &Expectation, version: &'static Behaviour) {
    if plan.needs_real_servers().is_some() {
        return;
    }
    let mut used = ScenarioRunner::new(plan.clone(), version);
    let reports: Vec<RunReport> = SEEDS.map(|seed| used.run(seed, &mut NoTrace)).collect();
    // Nothing of one seed's run may reach the next one's.
    let mut fresh = ScenarioRunner::new(plan.clone(), version);
    let last = fresh.run(SEEDS.end - 1, &mut NoTrace);
    assert_eq!(Some(&last), reports.last(), "{}", plan.name);
    for (seed, first) in SEEDS.zip(&reports) {
        let run = format!("{} under {}, seed {seed}", plan.name, version.name);
        let lacks_defect = first.count_findings(Cause::MissingDefect) > 0;
        assert_eq!(
            first.verdict == Verdict::Inconclusive,
            lacks_defect,
            "{run}"
        );
        match expectation.verdict {
            ExpectedVerdict::Clean if lacks_defect => {}
            ExpectedVerdict::Clean => assert_eq!(first.verdict, Verdict::Clean, "{run}"),
            ExpectedVerdict::Flagged => assert_eq!(first.verdict, Verdict::Flagged, "{run}"),
            ExpectedVerdict::Share { .. } => {}
        }
        for check in &expectation.never {
            assert!(!has(first, *check), "{run}: {}", check.name());
        }
        if let Some(most) = expectation.max_chain {
            assert!(first.hops.max_chain <= u64::from(most), "{run}");
        }
    }
}

#[test]
fn a_held_hand_over_bounces_under_rc1_and_costs_one_redirect_with_the_fix() {
    for run in runs("handover-slow", "8.0.0-rc1") {
        assert!(has(&run, CheckId::Bounce), "seed {}", run.seed);
        assert!(run.hops.max_chain > 100, "seed {}", run.seed);
    }
    for fixed in ["8.0.1", "merged"] {
        for run in runs("handover-slow", fixed) {
            assert_eq!(run.verdict, Verdict::Clean, "{fixed}, seed {}", run.seed);
            assert_eq!(run.hops.max_chain, 1, "{fixed}, seed {}", run.seed);
            assert_eq!(run.bounces.total, 0, "{fixed}, seed {}", run.seed);
        }
    }
}

#[test]
fn a_demoted_primary_counts_as_a_replica_of_a_shard_without_a_primary() {
    for run in runs("cluster-new-primary-dies-early", "9.1") {
        let why = &run.findings[0].why;
        assert!(why.contains(" `a` did not start an election"), "{why}");
    }
}

#[test]
fn a_primary_that_died_before_the_outage_is_not_described_as_a_replica() {
    let text = r#"{
      "name": "t",
      "cluster": {},
      "network": {"latency": "1ms"},
      "config": {"cluster-node-timeout": "1500ms"},
      "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "a2", "replica_of": "a"}],
      "timeline": [
        {"at": "1s", "do": {"command": {"node": "a2", "run": ["CLUSTER FAILOVER"]}}},
        {"when": {"node": "a2", "becomes": "primary"}, "after": "2ms", "do": {"crash": {"node": "a2", "restart_after": "6s"}}}
      ],
      "phases": {"faults_until": "8s", "load_until": "10s"}
    }"#;
    let plan = Arc::new(parse(text, "t.json").unwrap_or_else(|error| panic!("{error}")));
    let run = ScenarioRunner::new(plan, behaviour("9.1")).run(0, &mut NoTrace);
    let why = &run.findings[0].why;
    assert!(why.contains(" `a2` came back as a primary at "), "{why}");
}

/// new → old, a wait there, old → new: two redirects, never three.
#[test]
fn late_joiners_meet_exactly_two_redirects_with_the_fix() {
    for run in runs("late-joiners", "8.0.1") {
        assert_eq!(run.hops.max_chain, 2, "seed {}", run.seed);
        assert_eq!(run.clients.flagged, 20, "seed {}", run.seed);
    }
}

/// The pause of a failover is one of writes, so a read passes `ClientPause` wherever that stands.
/// Under pause-first it then meets `StandaloneRedirect`, which redirects as ever; under combined
/// that lets it through while the failover is in progress, and the demoted node serves it.
#[test]
fn reads_bounce_under_pause_first_and_are_served_under_combined() {
    for run in runs("reads-only", "pause-first") {
        assert!(has(&run, CheckId::Bounce), "seed {}", run.seed);
    }
    let (run, records) = traced("reads-only", "combined", 0);
    assert_eq!(run.verdict, Verdict::Clean);
    assert_eq!(run.hops.max_chain, 1);
    let mut window = false;
    let mut served = 0;
    for record in &records {
        if let Event::Node(_, ServerEvent::Failover { state, .. }) = record.event {
            window = state == FailoverState::InProgress;
        } else if let Event::Client(_, ClientEvent::Ended { kind, outcome, .. }) = record.event {
            let read = kind == CommandKind::Get && outcome == CommandOutcome::Served;
            served += u32::from(window && read);
        }
    }
    assert!(served > 100, "{served} reads served in the window");
}

/// Writes wait under pause-first: `ClientPause` stands before everything that would send them
/// away.
#[test]
fn writes_wait_under_pause_first() {
    for run in runs("writes-only", "pause-first") {
        assert_eq!(run.verdict, Verdict::Clean, "seed {}", run.seed);
        assert!(run.hops.max_chain <= 1, "seed {}", run.seed);
    }
}

/// The order is `StandaloneRedirect`, …, `ReadOnlyReplica`, …, `ClientPause`. state-check lets a
/// command through the first while the failover is in progress; the old primary is a replica by
/// then, so a write is stopped by the second and never reaches the third, which would have made
/// it wait.
#[test]
fn state_check_surfaces_readonly() {
    for run in runs("writes-only", "state-check") {
        assert!(has(&run, CheckId::ErrorSurfaced), "seed {}", run.seed);
        assert!(
            errors(&run, ErrorKind::ReadOnly.code()) > 0,
            "seed {}",
            run.seed
        );
        assert!(!has(&run, CheckId::Bounce), "seed {}", run.seed);
    }
}

/// No version protects against a lost reply to PSYNC FAILOVER: the target has promoted itself, and
/// the old primary treats the silence as a refusal.
#[test]
fn a_lost_reply_makes_two_primaries_under_every_version() {
    for version in one_in(5, versions()) {
        for run in runs("psync-reply-lost", version.name) {
            let run_is = format!("{}, seed {}", version.name, run.seed);
            assert!(has(&run, CheckId::TwoPrimaries), "{run_is}");
        }
        let (_, records) = traced("psync-reply-lost", version.name, 0);
        let mut primary = [false; 2];
        for record in &records {
            if let Event::Node(node, ServerEvent::Role { role, .. }) = record.event {
                primary[usize::from(node.0)] = role == Role::Primary;
            }
        }
        assert_eq!(primary, [true; 2], "{}: for good", version.name);
    }
}

/// PR 871 alone lets a redirect pass through a transaction; PR 895 makes EXEC abort.
#[test]
fn an_empty_exec_is_a_lost_write_until_pr_895() {
    for run in runs("transactions", "merged") {
        assert!(has(&run, CheckId::LostWrite), "seed {}", run.seed);
    }
    for run in runs("transactions", "8.0.1") {
        assert_eq!(run.writes.lost, 0, "seed {}", run.seed);
    }
}

/// A library that is redirected in answer to BLPOP follows, and waits at the new primary: to the
/// application the failover is one long pop.
#[test]
fn a_redirected_pop_waits_at_the_new_primary() {
    let (run, records) = traced("blocked-clients", "redirect-at-completion", 0);
    assert_eq!(run.verdict, Verdict::Clean);
    let (old, new) = (NodeId(0), NodeId(1));
    let (mut redirected, mut waiting) = (0, 0);
    for record in &records {
        if let Event::Client(_, ClientEvent::Hop { kind, from, .. }) = record.event {
            assert_eq!((kind, from), (CommandKind::BlPop, old));
            redirected += 1;
        } else if let Event::Node(node, ServerEvent::Gate { verdict, .. }) = record.event
            && node == new
        {
            assert_eq!(verdict, GateVerdict::Passed);
            waiting += 1;
        } else if let Event::Client(_, ClientEvent::Ended { outcome, .. }) = record.event {
            assert_eq!(outcome, CommandOutcome::Served);
            assert_eq!(redirected, 5, "nobody's pop ends before the failover");
        }
    }
    assert!(redirected == 5 && waiting >= 5, "{redirected}, {waiting}");
}

/// The three rules for blocked clients give a premature error, an error once there is a new
/// primary, and no error.
#[test]
fn the_rules_for_blocked_clients_differ() {
    for (version, aborted, succeeded) in [
        ("8.0.1", true, true),
        ("unblock-at-completion", false, true),
        ("redirect-at-completion", false, false),
    ] {
        for (scenario, flagged) in [
            ("blocked-clients-aborted", aborted),
            ("blocked-clients", succeeded),
        ] {
            for run in runs(scenario, version) {
                let run_is = format!("{scenario}, {version}, seed {}", run.seed);
                assert_eq!(has(&run, CheckId::ErrorSurfaced), flagged, "{run_is}");
            }
        }
    }
}

/// A standalone failover in 8.0.0-rc1 has a state in which two nodes redirect to each other. A
/// cluster failover has none, however slow its bus is.
#[test]
fn a_cluster_s_failover_does_not_bounce_where_a_standalone_one_does() {
    for report in runs("handover-slow", "8.0.0-rc1") {
        assert!(has(&report, CheckId::Bounce));
        assert!(report.hops.max_chain > 100, "{}", report.hops.max_chain);
    }
    for name in ["8.0.0-rc1", "8.0.1"] {
        for report in runs("cluster-failover", name) {
            assert_eq!(
                report.verdict,
                Verdict::Clean,
                "{name}: {:?}",
                report.findings
            );
            assert_eq!((report.hops.max_chain, report.bounces.total), (1, 0));
            assert!(report.hops.total > 100, "the shard did fail over");
        }
        for report in runs("cluster-failover-slow-bus", name) {
            assert_eq!(
                report.verdict,
                Verdict::Clean,
                "{name}: {:?}",
                report.findings
            );
            assert_eq!(report.hops.max_chain, 2, "by way of the old primary");
            assert_eq!(report.bounces.total, 0, "the scenario allows two hops");
        }
    }
}

/// The replica is promoted before the old primary is demoted. A standalone failover does the
/// reverse.
#[test]
fn a_cluster_s_replica_promotes_itself_first() {
    let (_, records) = traced("cluster-failover", "8.0.1", 0);
    let becomes = |node: u16, role: Role| {
        let found = records.iter().filter(|record| record.at.0 > 1_000_000_000);
        let mut found = found.filter(|record| {
            matches!(record.event, Event::Node(of, ServerEvent::Role { role: is, .. })
                if of == NodeId(node) && is == role)
        });
        found.next().expect("changes its role").at
    };
    assert!(becomes(3, Role::Primary) < becomes(0, Role::Replica));
}

/// The writes that `CLUSTER FAILOVER` loses depend on its option.
#[test]
fn only_an_agreed_failover_keeps_every_write() {
    for (scenario, loses) in [
        ("cluster-failover", false),
        ("cluster-failover-force", true),
        ("cluster-failover-takeover", true),
        ("cluster-partition", true),
        ("cluster-no-quorum", false),
    ] {
        for report in runs(scenario, "8.0.1") {
            assert_eq!(has(&report, CheckId::LostWrite), loses, "{scenario}");
        }
    }
}

/// Nobody votes: the old primary's pause ends after five seconds (it looks every 100 ms).
#[test]
fn a_failover_without_a_quorum_holds_writes_for_five_seconds() {
    let (_, records) = traced("cluster-no-quorum", "8.0.1", 0);
    let longest = records.iter().filter_map(|record| {
        let Event::Client(_, ClientEvent::Ended { outcome, took, .. }) = record.event else {
            return None;
        };
        (outcome == CommandOutcome::Served).then_some(took.0)
    });
    let longest = longest.max().expect("some are served");
    assert!(
        (4_900_000_000..5_200_000_000).contains(&longest),
        "{longest}"
    );
}

/// A client that keeps its connection asks the old primary forever. One that reconnects reaches the
/// new one.
#[test]
fn a_redirect_to_its_own_name_traps_connected_clients() {
    for report in runs("cluster-shard-names", "8.1") {
        let errors = |name: &str| {
            let group = report.groups.iter().find(|group| group.group == name);
            let group = group.expect("a group of that name");
            group.errors.values().sum::<u64>()
        };
        assert!(errors("stays") > 100);
        assert_eq!(errors("reconnects"), 0);
        let why = "The command got 17 redirects in a row (`a` → `a` → `a` → …). \
                   `a` sent the client to shard-a:6379, which had led to `a2` since 1.";
        assert!(
            report
                .findings
                .iter()
                .any(|finding| finding.why.starts_with(why))
        );
    }
}

#[test]
fn a_mistake_in_a_saved_hop_is_told_with_its_place_and_the_fields() {
    let text = "{\"at_ns\": 1,\n\"nodee\": \"a\",\n\"to\": \"b\"\n}";
    let read = serde_json::from_str::<rebound_sim::results::RedirectChainHop>(text);
    let error = read.expect_err("no such field");
    assert_eq!(error.line(), 2);
    assert!(error.to_string().contains("`node`"), "{error}");
}

/// A finding in a cluster gives the kind and the slot of each redirect.
#[test]
fn a_chain_in_a_cluster_names_its_slots() {
    let reports = runs("cluster-setslot-wrong-order", "8.0.1");
    let findings = reports.iter().flat_map(|report| &report.findings);
    let bounce = findings
        .filter(|finding| finding.check == CheckId::Bounce)
        .find(|finding| finding.chain.len() > 2)
        .expect("a loop");
    for hop in &bounce.chain {
        assert_eq!(hop.what.via.as_deref(), Some("MOVED 13907"));
    }
    assert!(
        bounce.why.contains(
            "`c` considered `b` the owner of slot 13907, and `b` considered `c` the owner"
        ),
        "{}",
        bounce.why
    );
    for report in runs("handover-slow", "8.0.0-rc1") {
        let chains = report.findings.iter().flat_map(|finding| &finding.chain);
        assert!(chains.into_iter().all(|hop| hop.what.via.is_none()));
    }
}

/// Both nodes serve a migrating slot, through ASK and TRYAGAIN. The old owner deletes its remaining
/// keys when it learns of the new one.
#[test]
fn resharding_asks_and_loses_what_is_left_behind() {
    let (report, records) = traced("cluster-resharding", "8.0.1", 0);
    let causes: Vec<&String> = report.causes["lost-write"].keys().collect();
    assert_eq!(causes, ["other-shard"]);
    assert_eq!(report.commands.failed, 0);
    let count = |wanted: fn(&RedirectKind) -> bool| {
        records
            .iter()
            .filter(|record| matches!(&record.event, Event::Client(_, ClientEvent::Hop { via, .. }) if wanted(via)))
            .count()
    };
    assert!(count(|via| matches!(via, RedirectKind::Ask(_))) > 50);
    assert!(count(|via| matches!(via, RedirectKind::Moved(_))) > 0);
}

#[test]
fn findings_are_counted_by_what_caused_them() {
    let cases = [
        ("handover-slow", "bounce", "hand-over"),
        ("replicaof-primary-first", "bounce", "mutual-replicas"),
        ("late-joiners", "bounce", "role-changes"),
        ("chained-replica", "bounce", "replica-chain"),
        ("cluster-resharding", "bounce", "slot-migration"),
        ("cluster-setslot-wrong-order", "bounce", "owners-disagree"),
        ("cluster-shard-names", "bounce", "own-name"),
        ("cluster-stale-third-node", "bounce", "late-news"),
        ("force-lagging", "lost-write", "force"),
        ("target-restarts-old-snapshot", "lost-write", "restart"),
        ("writable-replica", "lost-write", "two-histories"),
        ("cluster-partition", "lost-write", "promotion"),
        ("cluster-primary-crash", "no-primary", "primary-died"),
        ("subscribers-upgrade", "lost-message", "connection-lost"),
        ("subscribers-apart", "lost-message", "other-node"),
    ];
    for (scenario, check, cause) in cases {
        let plan = plan(scenario);
        let under = plan.version;
        let report = ScenarioRunner::new(plan, under).run(1, &mut NoTrace);
        let causes = &report.causes[check];
        let counted: u64 = causes.values().map(|count| count.findings).sum();
        assert_eq!(counted, report.findings_total[check], "{scenario}");
        let all: Vec<&String> = causes.keys().collect();
        assert_eq!(all, [cause], "{scenario}");
        let mut told = report.findings.iter();
        assert!(told.any(|finding| finding.cause == cause), "{scenario}");
        let lost = report.findings_total.get("lost-write");
        assert_eq!(report.writes.lost, lost.copied().unwrap_or(0), "{scenario}");
    }
}

#[test]
fn slots_that_stay_in_their_shard_or_are_moved_on_are_no_undone_migration() {
    for (node, run) in [
        ("b2", r#""CLUSTER FAILOVER""#),
        (
            "c",
            r#""CLUSTER SETSLOT 7 IMPORTING b", "CLUSTER SETSLOT 7 NODE c""#,
        ),
    ] {
        let text = format!(
            r#"{{"name": "moved", "cluster": {{}}, "phases": {{"load_until": "8s"}},
            "nodes": [{{"name": "a"}}, {{"name": "b"}}, {{"name": "c"}}, {{"name": "b2", "replica_of": "b"}}],
            "timeline": [
                {{"at": "1s", "do": {{"command": {{"node": "a", "run": ["CLUSTER MIGRATESLOTS SLOTSRANGE 7 7 NODE b"]}}}}}},
                {{"at": "3s", "do": {{"command": {{"node": "{node}", "run": [{run}]}}}}}}
            ]}}"#
        );
        let plan = Arc::new(parse(&text, "moved.json").expect("a scenario"));
        let report = ScenarioRunner::new(plan, behaviour("9.1")).run(1, &mut NoTrace);
        assert_eq!(report.findings, [], "{run}");
    }
}

#[test]
fn the_format_reference_quotes_a_real_error() {
    let page = folder().join("../docs/formats.md");
    let page = fs::read_to_string(page).expect("the page");
    let misspelt = r#"{
        "name": "test", "clients": [{"name": "app"}],
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "timeline": [{"at": "1s", "do": {"clog": {"from": "odl", "to": "new", "lasts": "2s"}}}]
    }"#;
    let error = parse(misspelt, "test.json").expect_err("wrong");
    assert!(page.contains(&error.message), "{}", error.message);
}

/// The findings are those of Redis 7.4.7, 8.6.2 and 8.8.0 in virtual time.
#[test]
fn of_the_redis_releases_only_7_4_loses_writes_in_a_failback() {
    for (version, loses) in [
        ("redis-7.4", true),
        ("redis-8.6", false),
        ("redis-8.8", false),
    ] {
        let (run, _) = traced("cluster-failback-stale-offset", version, 1);
        assert_eq!(has(&run, CheckId::LostWrite), loses, "{version}");
    }
}
