//! Finds the parts of a scenario that cannot run on real servers in real time.

use super::action::{Action, ActionTarget, SentinelAction};
use super::plan::{HostSelector, NodePlan, Paths, Plan, StepTiming, Trigger};
use super::request::request;
use super::resolve::is_default_latency;
use rebound_engine::{Distribution, Duration, Probability, ReplayFallback};
use rebound_net::{HostId, TcpTimers};
use rebound_server::sentinel::SentinelCommand;
use rebound_server::valkey::codec::MONITORED;
use rebound_server::valkey::{Config, HASH_SLOTS, Parameter, Persistence};
use schemars::JsonSchema;
use serde::Serialize;

/// A part of a scenario, or a check, that live servers do not support.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LiveUnsupportedFeature {
    /// Its JSON path, such as `timeline[2]`, or the name of the check.
    pub place: String,
    /// The reason.
    pub why: String,
}

/// The random choices of workloads and faults. A live run follows these, whereas real servers and
/// networks make the others themselves.
const SCENARIO_CHOICES: [&str; 8] = [
    "arrival", "kind", "key", "think", "gap", "happens", "begins", "lasts",
];

/// The fallback for choices that `choices` does not name, in a model run that mirrors a live one:
/// the scenario's own choices take their defaults, and the seed decides the others.
pub const LIVE_FALLBACK: ReplayFallback = ReplayFallback::SeededBut(&SCENARIO_CHOICES);

/// More clients than this would measure the machine that they share with the servers.
const MAX_CLIENTS: u32 = 200;
const MAX_NODES: usize = 8;

fn check_names(plan: &Plan, refuse: &mut impl FnMut(String, &str)) {
    if let Some((index, _)) = plan.proxies.first() {
        refuse(
            format!("names[{index}].health_check"),
            "live runs have no such proxy",
        );
    }
    for node in plan.restart_roles.keys() {
        refuse(
            format!("nodes[{}].restarts_as", node.0),
            "in live runs, a node restarts from its own file",
        );
    }
    if plan.sentinel_service() != MONITORED {
        refuse(
            "sentinel.service".to_owned(),
            "live runs use the name mymaster",
        );
    }
}

/// Returns everything in `plan` that prevents a live run. The scenario's version is ignored,
/// since real servers have their own.
pub fn live_obstacles(plan: &Plan) -> Vec<LiveUnsupportedFeature> {
    let mut obstacles = live_obstacles_except_random_faults(plan);
    for (index, spec) in plan.faults.specs.iter().enumerate() {
        if let Some(why) = action_obstacle(plan, &spec.action) {
            let place = format!("faults.may[{index}]");
            obstacles.push(LiveUnsupportedFeature { place, why });
        }
    }
    obstacles
}

/// Like [`live_obstacles`], but ignores the entries of `faults.may`.
pub fn live_obstacles_except_random_faults(plan: &Plan) -> Vec<LiveUnsupportedFeature> {
    let mut obstacles = Vec::new();
    let mut refuse = |place: String, why: &str| {
        obstacles.push(LiveUnsupportedFeature {
            place,
            why: why.to_owned(),
        });
    };

    if is_never_healthy(plan) {
        let why = "a live run starts when the cluster is healthy, which never happens with \
                   unassigned slots";
        refuse("cluster.uncovered".to_owned(), why);
    }
    check_sentinels(plan, &mut refuse);
    if let Some(setting) = plan.unsimulated_setting() {
        let why = format!("{setting}, which the model does not simulate");
        refuse("nodes".to_owned(), &why);
    }
    check_names(plan, &mut refuse);

    if !plan.document.known_problems.is_empty() {
        refuse("known_problems".to_owned(), "no run reproduces them");
    }
    if plan.dns.is_configured {
        refuse("dns".to_owned(), "live runs do not support DNS");
    }
    if !plan.names.is_empty() {
        refuse("names".to_owned(), "live runs do not support names");
    }

    if plan.nodes.len() > MAX_NODES {
        refuse("nodes".to_owned(), "at most 8 servers are supported");
    }
    if plan.clients() > MAX_CLIENTS {
        let why =
            "more than 200 clients would measure the machine that they share with the servers";
        refuse("clients".to_owned(), why);
    }

    check_network(plan, &mut refuse);
    check_choices(plan, &mut refuse);
    for (index, node) in plan.nodes.iter().enumerate() {
        for why in node_obstacles(node) {
            refuse(format!("nodes[{index}]"), &why);
        }
    }
    check_timeline(plan, &mut refuse);
    obstacles
}

/// Refuses the network settings that the proxies between real servers cannot reproduce.
fn check_network(plan: &Plan, refuse: &mut impl FnMut(String, &str)) {
    if plan.network.tcp != TcpTimers::default() {
        refuse(
            "network.tcp".to_owned(),
            "TCP timers belong to the host kernel",
        );
    }

    for (index, profile) in plan.network.profiles.iter().enumerate() {
        if profile.loss != Probability::per_million(0) {
            refuse("network".to_owned(), "a TCP proxy cannot drop segments");
        }

        // The default latency models hosts next to each other, which real servers are without a
        // proxy's help.
        let is_random = !matches!(profile.latency, Distribution::Constant(_));
        if is_random && !is_default_latency(&profile.latency) && in_use(plan, index) {
            let field = match index {
                0 => "network.latency",
                _ => "network.paths",
            };
            let why = "a proxy adds a fixed delay: expected a constant latency";
            refuse(field.to_owned(), why);
        }
    }
}

/// Refuses the fixed random choices, except those that the scenario itself makes.
fn check_choices(plan: &Plan, refuse: &mut impl FnMut(String, &str)) {
    let Some(fixed) = &plan.choices else {
        return;
    };
    for name in fixed.choices.keys() {
        if !SCENARIO_CHOICES.contains(&name.what.as_str()) {
            let why = "real servers and networks make their own random choices";
            refuse(format!("choices.\"{name}\""), why);
        }
    }
}

/// Refuses the steps whose action a live run cannot perform, and then those whose timing it cannot
/// follow.
fn check_timeline(plan: &Plan, refuse: &mut impl FnMut(String, &str)) {
    for (index, step) in plan.timeline.iter().enumerate() {
        if let Some(why) = action_obstacle(plan, &step.action) {
            refuse(format!("timeline[{index}]"), &why);
        }
    }

    for (index, step) in plan.timeline.iter().enumerate() {
        let mut refuse_step = |why: &str| refuse(format!("timeline[{index}]"), why);
        if let StepTiming::Then(_) = step.occasion {
            refuse_step("\"then\" runs only in virtual time");
        }
        if step.reset.is_orderly {
            refuse_step("\"orderly\" runs only in virtual time");
        }
        if matches!(step.trigger(), Some(Trigger::Real(_) | Trigger::Request(_))) {
            refuse_step("this trigger fires only in virtual time");
        }
    }
}

fn check_sentinels(plan: &Plan, refuse: &mut impl FnMut(String, &str)) {
    if let Some(sentinel) = &plan.sentinel {
        let config = &sentinel.config;
        for (name, span) in [
            ("down_after", config.down_after),
            ("failover_timeout", config.failover_timeout),
        ] {
            if !is_whole(span, Duration::millis(1)) {
                let why = "real Sentinels take whole milliseconds";
                refuse(format!("sentinel.{name}"), why);
            }
        }
    }
    if plan
        .sentinels()
        .any(|id| plan.sentinel_plan(id) != plan.sentinel)
    {
        refuse(
            "sentinel.instances".to_owned(),
            "in a live run, all Sentinels have the same settings",
        );
    }
}

/// Returns `true` if a cluster starts with unassigned slots and a node requires full coverage.
fn is_never_healthy(plan: &Plan) -> bool {
    let Some(cluster) = &plan.cluster else {
        return false;
    };
    let ranges = cluster.slots.iter().flatten();
    let served: u32 = ranges
        .map(|(first, last)| u32::from(last.0 - first.0) + 1)
        .sum();
    let mut nodes = plan.nodes.iter();
    served < u32::from(HASH_SLOTS) && nodes.any(|node| node.config.cluster_require_full_coverage)
}

fn is_whole(span: Duration, unit: Duration) -> bool {
    span.as_nanos().is_multiple_of(unit.as_nanos())
}

fn in_use(plan: &Plan, profile: usize) -> bool {
    let mut paths = plan.network.paths.iter();
    paths.any(|path| path.forward == profile || path.backward == profile)
}

/// Returns a reason for each setting of `node` that a real server cannot take in a live run.
fn node_obstacles(node: &NodePlan) -> Vec<String> {
    let mut reasons = Vec::new();
    if let Some(version) = node.version {
        reasons.push(format!(
            "its version is set to {}, but a real server has its own",
            version.name
        ));
    }

    let config = &node.config;
    if config.requirepass {
        reasons.push("requirepass: passwords are not supported".to_owned());
    }
    if config.primaryauth {
        reasons.push("primaryauth: passwords are not supported".to_owned());
    }
    if config.dual_channel_replication_enabled {
        let why = "the proxies do not support dual-channel replication";
        reasons.push(format!("dual-channel-replication-enabled: {why}"));
    }

    // These are the modelled times to serve, save, load and boot, which no server setting controls.
    let defaults = Config::default().machine_times();
    for ((name, value), (_, default)) in config.machine_times().into_iter().zip(defaults) {
        if value != default {
            reasons.push(format!("{name} depends on the machine"));
        }
    }
    // This value is short for `appendonly yes` with `appendfsync always`. A live run does not
    // expand it in the configuration that it writes.
    if config.persistence == Persistence::Everything {
        reasons.push("a killed server keeps only what it has saved".to_owned());
    }
    if config.value_size > 0 {
        reasons.push("value-size: live runs write short values".to_owned());
    }

    for parameter in Parameter::ALL {
        if let Some(unit) = parameter.rounded_to(config) {
            let name = parameter.name();
            reasons.push(format!("real servers take {name} in whole {unit}"));
        }
    }
    reasons
}

/// Returns the reason why a live run cannot perform `action`, if there is one.
fn action_obstacle(plan: &Plan, action: &Action) -> Option<String> {
    if let Err(why) = action.description().real_time {
        return Some(why.to_owned());
    }
    if let ActionTarget::Paths(paths) = action.target() {
        return paths_obstacle(plan, paths);
    }
    if let Action::Sentinel(_, SentinelAction::Commands(commands)) = action {
        let is_supported = |command: &SentinelCommand| {
            matches!(
                command,
                SentinelCommand::Failover(_) | SentinelCommand::Reset
            )
        };
        if commands.iter().all(is_supported) {
            return None;
        }
        return Some("SENTINEL MONITOR, REMOVE and SET run only in virtual time".to_owned());
    }

    action.commands().iter().find_map(|command| {
        let encoded = request(*command, plan.cluster.as_ref(), |_| (String::new(), 0));
        let why = encoded.err()?.reason();
        Some(format!("{}: {why}", command.kind().name()))
    })
}

fn paths_obstacle(plan: &Plan, paths: &Paths) -> Option<String> {
    let real = |end: HostSelector| {
        let mut hosts = (0..plan.hosts()).map(HostId);
        hosts.any(|host| plan.selects(end, host))
    };
    if (paths.ends.iter()).any(|(from, to)| real(*from) && real(*to)) {
        None
    } else {
        Some("there are no such paths between real servers".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A new key fails this test until real servers receive it or `node_obstacles` refuses it.
    #[test]
    fn every_configuration_key_is_passed_to_real_servers_or_refused() {
        let config = Config::default();
        let mut handled = vec![
            "requirepass",
            "primaryauth",
            "dual-channel-replication-enabled",
            "persistence",
            "value-size",
        ];
        handled.extend(Parameter::ALL.iter().map(|parameter| parameter.name()));
        handled.extend(config.machine_times().map(|(name, _)| name));
        handled.sort_unstable();
        let json = serde_json::to_value(config).expect("JSON");
        let mut keys: Vec<&String> = json.as_object().expect("an object").keys().collect();
        keys.sort_unstable();
        assert_eq!(keys, handled);
    }
}
