//! The setups that an audit searches on real servers.
//!
//! A setup is a small scenario: a deployment with random settings and lagging replicas, light
//! clients, often a workload of all commands, and a script of ordinary operations or failures. It
//! also has settings and commands from the build's own lists (`inputs`). The fault search adds its
//! injections to that. Consecutive numbers take the deployments and their scripts
//! in turn, so a short audit meets each of them.

mod accounts;
mod cluster;
mod complications;
mod eviction;
mod inputs;
mod recovery;
mod reduce;
mod script;
mod sentinel;
mod settings;
mod standalone;
mod threads;

use rebound_sim::scenario::{Plan, validate_document};
use serde_json::{Value, json};

use crate::draw::Draw;
use crate::stress::push_step;
pub use inputs::{BuildInputs, LearnedSequence};
pub use reduce::without_unneeded_groups;
use script::SetupScript;

/// The major and minor number of a Valkey release. A setup uses only what that release has.
pub type ValkeyRelease = (u32, u32);

/// The kinds of deployment, in the order in which consecutive setups have them.
pub const DEPLOYMENT_KINDS: [&str; 3] = ["standalone", "cluster", "sentinel"];

/// The events after which a run is stopped. Only a storm of retries reaches this.
const MAX_EVENTS: u64 = 60_000;

/// A deployment with its scripts, before settings, clients and workload are added.
struct SetupDeployment {
    /// The fields that describe the servers and the phases.
    fields: Value,
    /// The client library.
    policy: &'static str,
    /// The time at which faults heal, in milliseconds.
    faults_until: u64,
    /// One setup in this many has the workload of all commands, which triples the cost of a run.
    workload_once_in: u64,
    /// The time between that workload's batches at each primary.
    workload_period: &'static str,
    scripts: &'static [NamedScript],
}

/// A script's name, and the function that writes its steps.
type NamedScript = (&'static str, fn(&mut SetupScript<'_>));

/// A generated scenario.
#[derive(Debug)]
pub struct GeneratedSetup {
    /// The scenario's document.
    pub scenario: Value,
    /// True if two correct builds can behave differently in it, because it has a memory limit or an
    /// input that the baseline lacks.
    pub builds_may_differ: bool,
}

/// Returns the setup with this `number`, for servers of `release` or later.
pub fn generate(number: u64, release: ValkeyRelease, inputs: &BuildInputs) -> GeneratedSetup {
    // Each part has its own stream, so that a further draw in one leaves the others unchanged.
    let draw = |part| Draw::of(number, part);
    let topology = &mut draw("topology");
    let kind = DEPLOYMENT_KINDS[(number % 3) as usize];
    let deployment = match kind {
        "standalone" => standalone::random_deployment(topology),
        "cluster" => cluster::random_deployment(topology),
        _ => sentinel::random_deployment(topology, release),
    };

    let mut scenario = deployment.fields;
    let (name, write_script) =
        deployment.scripts[(number / 3 % deployment.scripts.len() as u64) as usize];
    scenario["name"] = json!(format!("{kind}-{name}"));
    scenario["version"] = json!("9.1");
    scenario["budget"] = json!({"max_events": MAX_EVENTS});
    scenario["clients"] = client_groups(deployment.policy);
    let workload = (draw("workload").once_in(deployment.workload_once_in))
        .then(|| workload_step(deployment.faults_until, deployment.workload_period));
    scenario["timeline"] = json!(workload.as_slice());
    scenario["checks"] = json!({
        "bounce": {"max_hops": 2},
        "error-surfaced": {"ignore": ["DISCONNECTED", "UNREACHABLE"]},
        "orphaned-replica": {"allowed_for": "4s"},
        "stuck-client": {"within": "3s"},
    });
    settings::add(&mut scenario, release, &mut draw("settings"));
    settings::delay_replicas(&mut scenario, &mut draw("network"));

    let script_draw = &mut draw("script");
    let mut script = SetupScript::new(&mut scenario, release, deployment.faults_until, script_draw);
    write_script(&mut script);
    *script.draw = draw("complications");
    complications::maybe_add(&mut script);
    *script.draw = draw("accounts");
    accounts::maybe_add(&mut script);
    *script.draw = draw("eviction");
    eviction::maybe_add(&mut script);
    *script.draw = draw("threads");
    threads::maybe_add(&mut script, name);
    inputs.add_to(&mut script, number);
    let builds_may_differ = script.builds_may_differ;

    settings::reconcile_persistence(&mut scenario);
    if workload.is_some() {
        rewrite_aof(&mut scenario, deployment.faults_until);
    }
    GeneratedSetup {
        scenario,
        builds_may_differ,
    }
}

/// Makes the node `b` rewrite its append-only file, if it has one, once the workload has ended at
/// `millis`. The reload at the end of the run then tests that rewrite.
fn rewrite_aof(scenario: &mut Value, millis: u64) {
    let config = &scenario["config"];
    let mut nodes = scenario["nodes"].as_array().into_iter().flatten();
    let persistence = nodes
        .find(|node| node["name"] == "b")
        .and_then(|node| node["config"].get("persistence"))
        .unwrap_or(&config["persistence"]);
    let has_aof = config["appendonly"] == true
        || persistence == "everything"
        || scenario["server_config"]["appendonly"] == "yes";
    if !has_aof {
        return;
    }

    let send = json!({"send": {"node": "b", "run": ["BGREWRITEAOF"]}});
    push_step(scenario, millis, send);
}

fn client_groups(policy: &str) -> Value {
    let workload = json!({
        "mix": {"get": 1, "set": 3, "incr": 1, "multi": 1},
        "keys": 12,
        "transaction_size": 1,
        "pace": {"closed": {"workers": 1, "think": "80ms"}},
    });
    json!([{"name": "app", "count": 2, "library": policy, "workload": workload}])
}

/// Returns the step that sends every kind of command for `millis`.
fn workload_step(millis: u64, period: &str) -> Value {
    json!({"at": "0s", "do": {"exercise": {"every": period, "lasts": format!("{millis}ms")}}})
}

/// Returns `plan` with the workload of all commands, until its faults heal.
pub fn with_workload(plan: &Plan) -> Value {
    let mut scenario = Value::Object(plan.runnable_fields());
    let step = workload_step((plan.limits.heal_at.nanos() / 1_000_000).max(1), "50ms");
    match scenario["timeline"].as_array_mut() {
        Some(timeline) => timeline.push(step),
        None => scenario["timeline"] = json!([step]),
    }
    scenario
}

/// Returns `scenario` without its workload of all commands, or `None` if it has none that can go.
pub fn without_workload(scenario: &Value) -> Option<Value> {
    let mut lighter = scenario.clone();
    let timeline = lighter.get_mut("timeline")?.as_array_mut()?;
    let is_workload = |step: &Value| step["do"].get("exercise").is_some();
    timeline.remove(timeline.iter().position(is_workload)?);
    let is_valid = validate_document(&lighter, "lighter.json").is_ok();
    is_valid.then_some(lighter)
}

/// Returns `plan` with few and slow clients, because each command costs a real server a turn.
/// Returns `None` if it is still too large for a search, or needs several binaries.
pub fn lightened(plan: &Plan) -> Option<Value> {
    const MAX_NODES: usize = 12;
    const MAX_MILLIS: u64 = 120_000;
    const COMMANDS_PER_CLIENT: u64 = 100;

    let millis = plan.limits.load_until.nanos() / 1_000_000;
    let changes_version = (plan.restart_changes()).any(|(_, changes)| changes.version.is_some());
    if plan.nodes.len() > MAX_NODES || millis > MAX_MILLIS || changes_version {
        return None;
    }
    let mut fields = plan.runnable_fields();
    fields.remove("choices");
    let mut scenario = Value::Object(fields);
    scenario["budget"] = json!({"max_events": MAX_EVENTS});
    let think = format!("{}ms", (millis / COMMANDS_PER_CLIENT).max(20));
    let groups = scenario.get_mut("clients").and_then(Value::as_array_mut);
    for (group, resolved) in groups.into_iter().flatten().zip(&plan.groups) {
        group["count"] = json!(resolved.count.min(2));
        // A client with few commands is usually timed to hit one instant.
        let limit = resolved.workload.commands;
        if limit.is_none_or(|commands| commands > COMMANDS_PER_CLIENT) {
            group["workload"]["pace"] = json!({"closed": {"workers": 1, "think": think}});
        }
    }
    Some(scenario)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rebound_sim::scenario::parse;

    use super::*;

    fn generated(number: u64, release: ValkeyRelease) -> Value {
        generate(number, release, &BuildInputs::default()).scenario
    }

    #[test]
    fn a_nodes_own_persistence_decides_whether_it_rewrites_an_aof() {
        for (shared, own, rewrites) in [("none", "everything", 1), ("everything", "none", 0)] {
            let mut scenario = json!({
                "config": {"persistence": shared},
                "nodes": [{"name": "a"}, {"name": "b", "config": {"persistence": own}}],
                "timeline": [],
            });
            rewrite_aof(&mut scenario, 1_000);
            assert_eq!(scenario["timeline"].as_array().unwrap().len(), rewrites);
        }
    }

    #[test]
    fn every_setup_is_valid_and_the_first_ones_have_every_script() {
        let mut names = BTreeSet::new();
        for number in 0..crate::tests::seed_count() {
            for release in [(6, 2), (9, 1)] {
                let plan = crate::tests::plan_of(&generated(number, release));
                assert!(!names.insert(plan.name) || number < 57, "{number}");
            }
        }
        let scripts = [standalone::SCRIPTS, cluster::SCRIPTS, sentinel::SCRIPTS];
        assert_eq!(names.len(), scripts.concat().len());
    }

    #[test]
    fn a_setup_uses_only_what_its_release_has() {
        let uses = |release, feature| {
            (0..120).any(|number| generated(number, release).to_string().contains(feature))
        };
        for (feature, before, since) in [
            ("dual-channel", (7, 2), (8, 0)),
            ("MIGRATESLOTS", (8, 1), (9, 0)),
            ("io-threads", (9, 0), (9, 1)),
            ("coordinated\"", (8, 1), (9, 0)),
        ] {
            assert!(!uses(before, feature) && uses(since, feature), "{feature}");
        }
    }

    #[test]
    fn a_lightened_scenario_keeps_its_steps_and_has_few_clients() {
        let text = r#"{"name": "busy", "nodes": [{"name": "a"}],
            "clients": [{"name": "app", "count": 500}],
            "timeline": [{"at": "1s", "do": {"crash": {"node": "a"}}}]}"#;
        let plan = parse(text, "busy.json").unwrap();
        let light = parse(&lightened(&plan).unwrap().to_string(), "light.json").unwrap();
        assert_eq!((light.clients(), light.timeline.len()), (2, 1));
        let loaded = parse(&with_workload(&plan).to_string(), "loaded.json").unwrap();
        assert_eq!((loaded.clients(), loaded.timeline.len()), (500, 2));
        assert_eq!(
            without_workload(&loaded.written).as_ref(),
            Some(&*plan.written)
        );
        let large = r#"{"name": "large", "cluster": {"shards": 20}}"#;
        assert_eq!(lightened(&parse(large, "large.json").unwrap()), None);
    }
}
