//! Each change that `drill` can recommend is made on real servers under load, by its printed steps.
//!
//! The figures are the writer's own. The steps must lose nothing, and the drill must then do under
//! half of the harm that it does without them.

use rebound_advice::remedy::{Property, Remedy, Situation};
use rebound_advice::rule::HarmKind::{self, Loss, Outage};
use rebound_advice::steps::{COORDINATION_PERMISSIONS, RunbookAction, RunbookStep};
use rebound_advice::symptom::HarmSymptoms;
use rebound_sim::scenario::parse;
use serde_json::{Value, json};

use super::{Workspace, server};

/// The time of each drill. The steps have ended by then, and Sentinels have seen their effect.
const DRILL: &str = "25s";

struct RunbookCase {
    change: &'static Remedy,
    harm: HarmKind,
    /// The deployment that gets the advice, with the drill as its timeline.
    scenario: Value,
    /// The fields that add the idle processes which the preconditions ask for.
    spares: Value,
    /// The fields that stand for work on the platform, which cannot change during a run.
    platform: Option<Value>,
}

/// Merges objects, and replaces any other value.
fn merged(mut base: Value, fields: &Value) -> Value {
    let Some(entries) = fields.as_object() else {
        return fields.clone();
    };
    if !base.is_object() {
        base = json!({});
    }
    for (key, value) in entries {
        base[key] = merged(base[key].take(), value);
    }
    base
}

fn at_drill(action: Value) -> Value {
    json!({"at": DRILL, "do": action})
}

fn crash(node: &str) -> Value {
    at_drill(json!({"crash": {"node": node}}))
}

fn quick_restart(node: &str) -> Value {
    at_drill(json!({"crash": {"node": node, "restart_after": "500ms"}}))
}

fn replica(name: &str) -> Value {
    json!({"name": name, "replica_of": "a"})
}

impl RunbookCase {
    /// Returns a case whose `fields` change a pair with Sentinels, in which the primary crashes.
    fn sentinel(change: &'static Remedy, harm: HarmKind, fields: Value) -> RunbookCase {
        let pair = json!({
            "name": "drill", "version": "9.1",
            "nodes": [{"name": "a"}, replica("b")],
            "sentinel": {"service": "shop", "down_after": "5s"},
            "clients": [{"name": "operator"}],
            "timeline": [crash("a")],
            "phases": {"faults_until": "50s", "load_until": "50s"},
        });
        RunbookCase {
            change,
            harm,
            scenario: crate::support::deployments::without_null_sections(merged(pair, &fields)),
            spares: json!({}),
            platform: None,
        }
    }

    fn cluster(change: &'static Remedy, fields: Value) -> RunbookCase {
        let cluster = json!({
            "sentinel": null, "cluster": {}, "config": {"cluster-node-timeout": "5s"},
            "nodes": [{"name": "a"}, {"name": "x"}, {"name": "y"}, replica("b")],
        });
        RunbookCase::sentinel(change, Outage, merged(cluster, &fields))
    }

    fn with_spares(self, spares: Value) -> RunbookCase {
        RunbookCase { spares, ..self }
    }

    fn on_platform(mut self, fields: Value) -> RunbookCase {
        self.platform = Some(fields);
        self
    }

    fn steps(&self) -> Vec<RunbookStep> {
        let plan = parse(&self.scenario.to_string(), "drill").unwrap();
        let situation = Situation {
            plan: &plan,
            version: plan.version,
            symptoms: &HarmSymptoms::default(),
        };
        assert!(!situation.fit(self.change).is_empty(), "{:?}", self.change);
        self.change.runbook(&plan).steps
    }

    fn verify(&self) {
        let steps = self.steps();
        let drill = merged(self.scenario.clone(), &self.spares);
        let [_, before] = follow(&drill, &[]).unwrap();

        // A procedure takes the place of the drill.
        let is_procedure = self.change.is_procedure();
        let [during, after] = if is_procedure || self.platform.is_some() {
            let [_, during] = follow(&without_drill(&drill, &steps), &steps).unwrap();
            let after = match &self.platform {
                Some(fields) => follow(&merged(drill, fields), &[]).unwrap()[1].take(),
                None => during.clone(),
            };
            [during, after]
        } else {
            follow(&drill, &steps).unwrap()
        };

        let summary = format!("{:?}: {before}, {during}, {after}", self.change);
        println!("{summary}");
        let figure = |counts: &Value| counts[self.harm.to_string()].as_u64().expect(&summary);
        assert!(during["written"].as_u64() > Some(10), "{summary}");
        assert_eq!(during["loss"], 0, "{summary}");
        assert!(2 * figure(&after) < figure(&before), "{summary}");
    }
}

/// Replaces the drill by a supervisor, which starts each process that the `steps` shut down.
fn without_drill(scenario: &Value, steps: &[RunbookStep]) -> Value {
    let mut processes = vec!["a", "b"];
    if scenario["sentinel"].is_object() {
        processes.extend(["sentinel/0", "sentinel/1", "sentinel/2"]);
    }
    let supervise = |node| {
        json!({
            "when": {"node": node, "logs": "ready to exit"}, "after": "2s", "may_fail": true,
            "do": {"restart": {"node": node}},
        })
    };

    let mut actions = steps.iter().flat_map(|step| &step.actions);
    let is_long = actions.any(|action| matches!(action, RunbookAction::Sleep { .. }));
    let end = if is_long { "220s" } else { "60s" };

    let mut scenario = scenario.clone();
    scenario["timeline"] = processes.into_iter().map(supervise).collect();
    scenario["phases"] = json!({"faults_until": end, "load_until": end});
    scenario
}

/// Returns the writer's counts after the steps and at the end, or else its output.
fn follow(scenario: &Value, steps: &[RunbookStep]) -> Result<[Value; 2], String> {
    let workspace = Workspace::new();
    workspace.write("drill.json", &scenario.to_string());
    workspace.write("steps.json", &json!(steps).to_string());
    workspace.write("follow.py", include_str!("follow_runbook.py"));

    let route = if scenario["names"].is_array() {
        "proxy"
    } else {
        ""
    };
    let program = format!("operator=python3 -S follow.py steps.json {route}");
    let mut command = workspace.command("run drill.json --keep-files kept", &server("9.1.0"));
    let ended = command.args(["--program", &program]).output().unwrap();

    let log = workspace
        .path()
        .join("kept/drill-seed-1/programs/operator-1/output.log");
    let output = std::fs::read_to_string(log).unwrap_or_else(|_| panic!("{ended:?}"));
    let counts: Vec<Value> = output.lines().flat_map(serde_json::from_str).collect();
    counts.try_into().map_err(|_| output)
}

fn setting_case(setting: &'static Remedy) -> Option<RunbookCase> {
    let sentinel = |harm, fields| RunbookCase::sentinel(setting, harm, fields);
    let cluster = |fields| RunbookCase::cluster(setting, fields);

    Some(match setting.name {
        "append-only" => sentinel(Loss, json!({"timeline": [quick_restart("a")]})),
        "require-replicas" => {
            let split = json!({"groups": [["a"], ["b", "c", "sentinel"]], "lasts": "20s"});
            let fields = json!({
                "nodes": [{"name": "a"}, replica("b"), replica("c")],
                "timeline": [at_drill(json!({"partition": split}))],
            });
            sentinel(Loss, fields)
        }
        "immediate-resync" => {
            let fields = json!({
                "config": {"min-replicas-to-write": 1, "persistence": "none"},
                "timeline": [quick_restart("b")],
            });
            sentinel(Outage, fields)
        }
        "replica-priority" => sentinel(Outage, json!({"config": {"replica-priority": 0}})),
        "down-after-5s" => {
            let fields = json!({"sentinel": {"down_after": "20s"}});
            sentinel(Outage, fields)
        }
        "failover-timeout" => {
            // The first attempt finds no replica.
            let stall = at_drill(json!({"pause": {"node": "b", "lasts": "10s"}}));
            let fields = json!({"timeline": [crash("a"), stall], "phases": {"load_until": "90s"}});
            sentinel(Outage, fields)
        }
        "node-timeout-5s" => {
            let fields = json!({"config": {"cluster-node-timeout": "20s"}});
            cluster(fields)
        }
        "longer-down-after" => {
            // The primary stays healthy, and the writer stays with it after a needless failover.
            let split = json!({"groups": [["a"], ["sentinel"]], "lasts": "2500ms"});
            let fields = json!({
                "sentinel": {"down_after": "500ms"},
                "timeline": [at_drill(json!({"partition": split}))],
            });
            sentinel(Loss, fields)
        }
        "any-replica-age" => {
            // The replica's data are too old by the time that a majority can vote.
            let stall = at_drill(json!({"pause": {"node": "x", "lasts": "20s"}}));
            let fields = json!({
                "config": {"cluster-node-timeout": "2s", "cluster-replica-validity-factor": 1},
                "timeline": [crash("a"), stall], "phases": {"load_until": "90s"},
            });
            cluster(fields)
        }
        "failover-on-sigterm" => cluster(sigterm()),
        "replica-failover" => cluster(json!({"config": {"cluster-replica-no-failover": true}})),
        _ => return None,
    })
}

fn sigterm() -> Value {
    json!({"timeline": [at_drill(json!({"terminate": {"node": "a"}}))]})
}

fn classic_failover() -> Value {
    json!({"timeline": [at_drill(json!({"sentinel": {"failover": "classic"}}))]})
}

fn proxy(closes_connections: bool) -> Value {
    let check = json!({"every": "1s", "closes_connections": closes_connections});
    json!({
        "names": [{"name": "proxy", "leads_to": ["a", "b"], "health_check": check}],
        "clients": [{"name": "operator", "start": "proxy"}],
    })
}

/// Returns an ACL user for the Sentinels with the permissions of a classic failover, and `more`.
fn sentinel_user(more: &str) -> Value {
    let user = format!(
        "watcher on >secret allchannels +multi +slaveof +replicaof +ping +exec +subscribe \
         +config|rewrite +role +publish +info +client|setname +client|kill +script|kill {more}"
    );
    let login = json!({"sentinel auth-user": "shop watcher", "sentinel auth-pass": "shop secret"});
    json!({"server_config": {"user": [user]}, "sentinel": {"server_config": login}})
}

fn procedure_cases(change: &'static Remedy) -> Vec<RunbookCase> {
    let planned = |fields| RunbookCase::sentinel(change, Loss, merged(classic_failover(), &fields));

    match change.name {
        "coordinated" => vec![planned(sentinel_user(COORDINATION_PERMISSIONS))],
        "pause-and-demote" => vec![planned(json!({})), planned(proxy(true))],
        "coordinated-before-stop" | "paused-before-stop" => {
            vec![RunbookCase::sentinel(change, Outage, sigterm())]
        }
        "cluster-before-stop" => vec![RunbookCase::cluster(change, sigterm())],
        _ => Vec::new(),
    }
}

/// Returns three Sentinels of which only the first `active` monitor the primary, and a crash of the
/// primary together with the first.
fn idle_sentinels(service: &str, active: usize) -> Value {
    let mut timeline = vec![crash("a"), crash("sentinel/0")];
    for index in 0..3 {
        let (at, command) = if index < active {
            ("1s", "SENTINEL RESET *".to_owned())
        } else {
            ("500ms", format!("SENTINEL REMOVE {service}"))
        };
        let node = format!("sentinel/{index}");
        timeline.push(json!({"at": at, "do": {"command": {"node": node, "run": [command]}}}));
    }
    json!({"sentinel": {"count": 3}, "timeline": timeline})
}

/// Returns a rollout that stops the primary once its restarted replica is in this state.
fn rollout(state: &str) -> Value {
    let restart_primary = json!({"crash": {"node": "a", "restart_after": "10s"}});
    json!({
        "config": {"persistence": "none"},
        "timeline": [
            quick_restart("b"),
            {"then": true, "after": "1s", "wait_for": {"node": "b", "is": state}, "do": restart_primary},
        ],
    })
}

fn topology_cases(change: &'static Remedy) -> Vec<RunbookCase> {
    let case = |harm, fields| RunbookCase::sentinel(change, harm, fields);
    let with_node = |case: RunbookCase| {
        let is_cluster = case.scenario["cluster"].is_object();
        let mut nodes = case.scenario["nodes"].as_array().unwrap().clone();
        nodes.push(json!({"name": "new", "alone": is_cluster}));
        case.with_spares(json!({"nodes": nodes, "allow_several_primaries": !is_cluster}))
    };

    match change.name {
        "close-proxy-sessions" => {
            let hand_over = at_drill(json!({"command": {"node": "a", "run": ["FAILOVER"]}}));
            let fields = merged(
                proxy(false),
                &json!({"sentinel": null, "timeline": [hand_over]}),
            );
            vec![case(Outage, fields).on_platform(proxy(true))]
        }
        "prompt-proxy-rise" => {
            let mut slow = proxy(true);
            slow["names"][0]["health_check"]["rise"] = 30.into();
            vec![case(Outage, slow).on_platform(proxy(true))]
        }
        "saved-roles" => {
            let fixed = json!({"name": "b", "replica_of": "a", "restarts_as": {"replica_of": "a"}});
            let earlier = json!({"at": "5s", "do": {"sentinel": {"failover": "coordinated"}}});
            let fields =
                json!({"nodes": [{"name": "a"}, fixed], "timeline": [earlier, quick_restart("b")]});
            vec![case(Outage, fields).on_platform(json!({"nodes": [{"name": "a"}, replica("b")]}))]
        }
        "readiness-probe" => vec![case(Loss, rollout("ready")).on_platform(rollout("in-sync"))],
        "first-replica" => {
            let primaries = json!({"nodes": [{"name": "a"}, {"name": "x"}, {"name": "y"}]});
            vec![
                with_node(case(Outage, json!({"nodes": [{"name": "a"}]}))),
                with_node(RunbookCase::cluster(change, primaries)),
            ]
        }
        "second-replica" => {
            vec![with_node(case(
                Outage,
                json!({"config": {"min-replicas-to-write": 1}}),
            ))]
        }
        "sentinel-majority" => {
            let pair = json!({"sentinel": {"count": 2}, "config": {"requirepass": true, "primaryauth": true}});
            let unanimous =
                json!({"sentinel": {"quorum": 3}, "timeline": [crash("a"), crash("sentinel/0")]});
            vec![
                case(Outage, pair).with_spares(idle_sentinels("shop", 2)),
                case(Outage, unanimous),
            ]
        }
        "first-sentinels" => {
            let fields = json!({"sentinel": null, "phases": {"load_until": "100s"}});
            vec![case(Outage, fields).with_spares(idle_sentinels("mymaster", 0))]
        }
        "persistent-volume" => {
            let fields =
                json!({"config": {"persistence": "no-volume"}, "timeline": [quick_restart("a")]});
            // The steps restart each node empty, but with the address of the current primary.
            let spares = json!({"config": {"persistence": "none"}});
            let volumes = json!({"config": {"persistence": "last-sync", "appendonly": true}});
            vec![case(Loss, fields).with_spares(spares).on_platform(volumes)]
        }
        "separate-hosts" => {
            let host_loss = |node| at_drill(json!({"host_down": {"node": node}}));
            let shared = json!({"timeline": [host_loss("a"), host_loss("b")]});
            let cases = [
                case(Outage, shared.clone()),
                RunbookCase::cluster(change, shared),
            ];
            cases
                .map(|case| case.on_platform(json!({"timeline": [host_loss("a")]})))
                .into()
        }
        _ => Vec::new(),
    }
}

/// Returns each kind of change with its cases.
fn all_cases() -> Vec<(&'static Remedy, Vec<RunbookCase>)> {
    let mut all = Vec::new();
    for remedy in Remedy::all().filter(|remedy| remedy.is_for_operators()) {
        let mut cases = procedure_cases(remedy);
        cases.extend(setting_case(remedy));
        cases.extend(topology_cases(remedy));
        all.push((remedy, cases));
    }
    all
}

#[test]
fn each_change_that_init_can_recommend_has_a_case_with_steps() {
    for (change, cases) in all_cases() {
        assert!(
            !change.has(Property::SuitsDeployments) || !cases.is_empty(),
            "{change:?}"
        );
        assert!(
            cases.iter().all(|case| !case.steps().is_empty()),
            "{change:?}"
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn the_steps_for_an_aof_keep_the_data_through_a_crash() {
    setting_case(Remedy::named("append-only")).unwrap().verify();
}

#[test]
#[ignore = "slow: runs two or three drills for each change"]
fn each_runbook_loses_nothing_and_cures_its_drill() {
    for case in all_cases().into_iter().flat_map(|(_, cases)| cases) {
        case.verify();
    }
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_coordinated_failover_needs_the_permissions_that_its_runbook_names() {
    let case = &procedure_cases(Remedy::named("coordinated"))[0];
    let steps = case.steps();
    let scenario = merged(without_drill(&case.scenario, &steps), &sentinel_user(""));

    let output = follow(&scenario, &steps).unwrap_err();
    assert!(output.contains("TimeoutError"), "{output}");
}
