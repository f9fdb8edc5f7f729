//! Tests that injections keep every scenario valid.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use rebound_sim::scenario::{Plan, StepTiming, Trigger, load};
use rebound_sim::valkey::{HashSlot, NodeId};
use serde_json::{Value, json};

use super::{FaultInjectionGenerator, FaultTargetSelector, Feature, StableRoleInterval};
use crate::Draw;
use crate::tests::plan_of;

/// Returns the library's scenarios and some random ones.
fn plans() -> Vec<Arc<Plan>> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../scenarios");
    let files = std::fs::read_dir(&folder).expect("the scenarios");
    let files = files.map(|file| file.expect("a file").path());
    let library = files.filter(|path| path.is_file() && !path.ends_with("regressions.json"));
    let library = library.map(|path| load(&path).expect("a scenario"));
    let random = (0..200).map(|seed| plan_of(&crate::scenario(seed)));
    let plans: Vec<Arc<Plan>> = library.chain(random).map(Arc::new).collect();
    assert!(plans.len() > 300);
    plans
}

fn plan(scenario: &Value) -> Arc<Plan> {
    Arc::new(plan_of(scenario))
}

#[test]
#[ignore = "slow: validates every feature in every scenario"]
fn injections_keep_the_scenario_valid() {
    let mut features = BTreeSet::new();
    for (seed, own) in (0..).zip(plans()) {
        let swarm = FaultInjectionGenerator::for_real_servers(&own, 4);
        let draw = &mut Draw::of(seed, "test");
        plan(&swarm.scenario(&swarm.blind(draw)));
        let late = StableRoleInterval {
            from: own.limits.heal_at,
            occasion: StepTiming::When {
                trigger: Trigger::Promoted(NodeId(0)),
                not_before: own.limits.heal_at,
            },
            ..StableRoleInterval::opening(&own)
        };
        let scenes = [StableRoleInterval::opening(&own), late];
        for feature in &swarm.features {
            let scene = draw.entry(&scenes);
            let injection = swarm.aimed(
                (*feature, *draw.entry(&FaultTargetSelector::BOTH)),
                scene,
                draw,
            );
            let mut added = swarm.companion_injections(&injection, scene, true, draw);
            added.push(injection);
            plan(&swarm.scenario(&added));
            features.insert(*feature);
        }
    }
    assert_eq!(features.len(), Feature::all().count(), "{features:?}");
}

/// Returns two nodes with their own ports, and a group whose name collides with a newcomer's.
fn pair(clients: u32) -> Arc<Plan> {
    plan(&json!({
        "name": "pair",
        "version": "8.0.0-rc1",
        "phases": {"load_until": "8s"},
        "nodes": [{"name": "a", "port": 7000}, {"name": "b", "port": 7001, "replica_of": "a"}],
        "clients": [{"name": "newcomer-1", "count": clients, "library": "valkey-java-redirect"}],
    }))
}

fn with(own: &Arc<Plan>, feature: Feature, scene: &StableRoleInterval) -> Value {
    let swarm = FaultInjectionGenerator::new(own, 1);
    swarm.scenario(&[swarm.aimed(
        (feature, FaultTargetSelector::First),
        scene,
        &mut Draw::of(0, "test"),
    )])
}

#[test]
fn a_failover_targets_the_current_primary() {
    let own = pair(1);
    let swapped = StableRoleInterval {
        primaries: vec![Some(NodeId(1)), None],
        ..StableRoleInterval::opening(&own)
    };
    let command = &with(&own, Feature::Force, &swapped)["timeline"][0]["do"]["command"];
    assert_eq!(command["node"], "b");
    assert!(command.to_string().contains("FAILOVER TO a 7000 FORCE"));
}

#[test]
fn newcomers_use_the_scenarios_libraries_and_come_only_if_there_is_room() {
    let own = pair(1);
    let more = plan(&with(
        &own,
        Feature::Newcomers,
        &StableRoleInterval::opening(&own),
    ));
    assert_eq!(more.groups[1].name, "newcomer-2");
    assert_eq!(more.groups[1].policy, own.groups[0].policy);
    let may_come = |own| {
        FaultInjectionGenerator::new(own, 1)
            .features
            .contains(&Feature::Newcomers)
    };
    assert!(may_come(&own));
    assert!(!may_come(&pair(100_000)));
}

#[test]
fn only_real_servers_get_kills_at_writes_clock_jumps_and_disk_faults() {
    let own = pair(1);
    let (model, real) = (
        FaultInjectionGenerator::new(&own, 1),
        FaultInjectionGenerator::for_real_servers(&own, 1),
    );
    for feature in [
        Feature::KillAtWrite,
        Feature::ClockJump,
        Feature::FullDisk,
        Feature::SlowDisk,
    ] {
        assert!(!model.features.contains(&feature) && real.features.contains(&feature));
        let scene = StableRoleInterval::opening(&own);
        let what = (feature, FaultTargetSelector::First);
        let scenario = real.scenario(&[real.aimed(what, &scene, &mut Draw::of(0, "test"))]);
        assert!(plan(&scenario).needs_real_servers().is_some(), "{scenario}");
    }
}

/// Returns a cluster of three shards, two of them with a replica.
fn cluster() -> Arc<Plan> {
    plan(&json!({
        "name": "cluster",
        "version": "8.0.0-rc1",
        "cluster": {},
        "config": {"cluster-node-timeout": "1s"},
        "nodes": [
            {"name": "a"}, {"name": "b"}, {"name": "c"},
            {"name": "a2", "replica_of": "a"}, {"name": "b2", "replica_of": "b"},
        ],
        "phases": {"faults_until": "4s", "load_until": "20s"},
    }))
}

/// Returns 50 plans, each with one injection of `feature` for real servers.
fn real_samples(own: &Arc<Plan>, feature: Feature) -> Vec<Arc<Plan>> {
    let swarm = FaultInjectionGenerator::for_real_servers(own, 1);
    let scene = StableRoleInterval::opening(own);
    let what = (feature, FaultTargetSelector::First);
    (0..50)
        .map(|seed| swarm.aimed(what, &scene, &mut Draw::of(seed, "test")))
        .map(|injection| plan(&swarm.scenario(&[injection])))
        .collect()
}

#[test]
fn commands_for_real_servers_start_before_the_quiet_period() {
    let own = cluster();
    for feature in [Feature::ClientPause, Feature::OperatorWrite] {
        for sample in real_samples(&own, feature) {
            let timing = sample.timeline[0].occasion;
            assert!(matches!(timing, StepTiming::At(at) if at < own.limits.heal_at));
        }
    }
    let load_until = own.limits.load_until.nanos();
    assert_eq!(Feature::ClientPause.end(&own, false), load_until);
    assert_eq!(Feature::Newcomers.end(&own, true), load_until);
}

#[test]
fn a_restart_waits_for_the_exit() {
    for feature in [Feature::Shutdown, Feature::NewAddress] {
        let mut samples = real_samples(&cluster(), feature);
        samples.retain(|sample| sample.timeline.len() > 1);
        assert!(!samples.is_empty());
        for sample in samples {
            let restart = &sample.written["timeline"][1];
            let node = &restart["do"]["restart"]["node"];
            assert_eq!(restart["wait_for"], json!({"node": node, "is": "stopped"}));
        }
    }
}

/// Returns the timeline items of all [`real_samples`].
fn real_items(own: &Arc<Plan>, feature: Feature) -> Vec<Value> {
    let samples = real_samples(own, feature);
    let timelines = samples
        .iter()
        .filter_map(|sample| sample.written["timeline"].as_array());
    timelines.flatten().cloned().collect()
}

/// Returns the words of an item's first command, if it has one.
fn words(item: &Value) -> Vec<&str> {
    let command = item["do"]["command"]["run"][0].as_str();
    command.unwrap_or_default().split(' ').collect()
}

#[test]
fn on_real_servers_each_setslot_waits_for_the_previous_one() {
    let mut samples = real_samples(&cluster(), Feature::Resharding);
    samples.retain(|sample| sample.timeline.len() > 1);
    assert!(!samples.is_empty());
    for sample in samples {
        let items = sample.written["timeline"].as_array().expect("a timeline");
        for item in &items[1..] {
            assert_eq!(item["wait_for"], json!({"is": "accepted"}));
        }
        for steps in items.chunks(4) {
            let node = |step: usize| &steps[step]["do"]["command"]["node"];
            assert_eq!(
                (node(0), node(1)),
                (node(2), node(3)),
                "the target is first"
            );
        }
    }
}

#[test]
fn on_real_servers_setslot_moves_no_keys() {
    let own = plan(&json!({
        "name": "keys",
        "cluster": {},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}],
        "clients": [{"name": "app", "library": "warm-cluster", "workload": {"keys": 5_000}}],
    }));
    let keys_per_tag = own.cluster.as_ref().expect("a cluster").keys_per_tag;
    let used: BTreeSet<String> = (0..5_000)
        .map(|key| HashSlot::of_key(key, keys_per_tag).0.to_string())
        .collect();
    for item in real_items(&own, Feature::Resharding) {
        let words = words(&item);
        assert!(words[1] != "SETSLOT" || !used.contains(words[2]), "{item}");
    }
}

#[test]
fn real_servers_forget_only_replicas() {
    let mut items = real_items(&cluster(), Feature::Membership);
    items.retain(|item| words(item)[1] == "FORGET");
    assert!(!items.is_empty());
    for item in items {
        let guard = json!({"node": words(&item)[2], "is": "replica", "within": "0s"});
        assert_eq!(item["wait_for"], guard);
    }
}

#[test]
fn a_real_client_pause_ends_with_the_faults() {
    let own = cluster();
    for sample in real_samples(&own, Feature::ClientPause) {
        let StepTiming::At(at) = sample.timeline[0].occasion else {
            panic!("the pause has a time");
        };
        let ms = words(&sample.written["timeline"][0])[2].parse::<u64>();
        let end = at.nanos() / 1_000_000 + ms.expect("milliseconds");
        assert!(end <= own.limits.heal_at.nanos() / 1_000_000);
    }
}

#[test]
fn a_real_shard_needs_no_more_replicas_than_it_has() {
    for item in real_items(&cluster(), Feature::ConfigSet) {
        let is_alone = item["do"]["command"]["node"] == "c";
        let too_many = if is_alone { "to-write" } else { "to-write 2" };
        assert!(!item.to_string().contains(too_many), "{item}");
    }
}

#[test]
fn the_only_real_node_of_a_shard_restarts() {
    let own = plan(&json!({"name": "alone", "nodes": [{"name": "a"}]}));
    for item in real_items(&own, Feature::Fault("crash")) {
        assert!(item["do"]["crash"]["restart_after"].is_string(), "{item}");
    }
    for sample in real_samples(&own, Feature::Shutdown) {
        assert_eq!(sample.timeline.len(), 2);
    }
}

#[test]
fn a_real_cluster_changes_during_bus_faults() {
    let own = cluster();
    let swarm = FaultInjectionGenerator::for_real_servers(&own, 6);
    let scene = StableRoleInterval::opening(&own);
    for seed in 0..100 {
        let near = seed * 100_000_000;
        let added = swarm.changes_under_bus_fault(near, &scene, &mut Draw::of(seed, "test"));
        plan(&swarm.scenario(&added));
        let [fault, first, second] = &added;
        let healed = fault.start.at + fault.steps[0].duration_ns.expect("a duration");
        assert!((fault.start.at..=healed).contains(&first.start.at));
        assert!((first.start.at..=own.limits.heal_at.nanos()).contains(&second.start.at));
    }
    let model = FaultInjectionGenerator::new(&own, 6);
    assert!(!model.features.contains(&Feature::BusFault));
}
