//! What the faults that may happen are called by choices: after what they do and to whom, since
//! their places change with each fault that is added.

use std::collections::BTreeMap;

use super::SENTINEL;
use super::plan::{Action, PathFault, Paths, Plan, Selector, SentinelAction, WhichSentinel};
use rebound_server::valkey::Addr;

/// The names of a plan's faults, in its order, such as `crash/old` and `clog/old>new`. Of several
/// with one name, each but the first has its number: `crash/old#2`.
pub fn fault_names(plan: &Plan) -> Vec<String> {
    let mut alike: BTreeMap<String, u32> = BTreeMap::new();
    let names = plan.faults.specs.iter().map(|spec| {
        let name = action_name(plan, &spec.action);
        let count = alike.entry(name.clone()).or_default();
        *count += 1;
        match *count {
            1 => name,
            count => format!("{name}#{count}"),
        }
    });
    names.collect()
}

fn action_name(plan: &Plan, action: &Action) -> String {
    let (what, whom) = match action {
        Action::Operator(node, _) => ("command", plan.node_name(*node).to_owned()),
        Action::Point(name, _) => {
            let place = plan.nodes.len() + name;
            let entry = plan.addresses.entry(Addr(place as u16));
            ("point", entry.host.clone())
        }
        Action::Sentinel(which, done) => return sentinel_name(*which, done),
        Action::Paths(paths, fault, _) => (path_fault(*fault), paths_name(plan, paths)),
        Action::Reset(paths) => ("reset", paths_name(plan, paths)),
        Action::Pause(node, _) => ("pause", plan.node_name(*node).to_owned()),
        Action::Refuse(node, _) => ("refuse", plan.node_name(*node).to_owned()),
        Action::Slow(node, ..) => ("slow", plan.node_name(*node).to_owned()),
        Action::Crash(node, _) => ("crash", plan.node_name(*node).to_owned()),
        Action::HostDown(node, _) => ("host-down", plan.node_name(*node).to_owned()),
        Action::JumpClock(process, _) => ("jump-clock", plan.names().party(*process)),
        Action::Restart(node) => ("restart", plan.node_name(*node).to_owned()),
    };
    format!("{what}/{whom}")
}

fn sentinel_name(which: WhichSentinel, done: &SentinelAction) -> String {
    let what = match done {
        SentinelAction::Commands(_) => "command",
        SentinelAction::Pause(_) => "pause",
        SentinelAction::Crash(_) => "crash",
        SentinelAction::HostDown(_) => "host-down",
        SentinelAction::Restart => "restart",
    };
    match which {
        WhichSentinel::This(id) => format!("{what}/{SENTINEL}/{}", id.0),
        WhichSentinel::Leader => format!("{what}/{SENTINEL}/leader"),
    }
}

fn path_fault(fault: PathFault) -> &'static str {
    match fault {
        PathFault::Cut(_) => "cut",
        PathFault::Clog(_) => "clog",
        PathFault::Spike(_) => "spike",
        PathFault::Loss(_) => "loss",
    }
}

fn paths_name(plan: &Plan, paths: &Paths) -> String {
    let name = |(from, to): &(Selector, Selector)| {
        format!(
            "{}>{}",
            selector_name(plan, *from),
            selector_name(plan, *to)
        )
    };
    let names: Vec<String> = paths.ends.iter().map(name).collect();
    names.join(",")
}

fn selector_name(plan: &Plan, selector: Selector) -> String {
    match selector {
        Selector::All => "all".to_owned(),
        Selector::Nodes => "nodes".to_owned(),
        Selector::Node(node) => plan.node_name(node).to_owned(),
        Selector::Bus => "bus".to_owned(),
        Selector::BusOf(node) => format!("{}@bus", plan.node_name(node)),
        Selector::Clients => "clients".to_owned(),
        Selector::Group(group) => plan.groups[group].name.clone(),
        Selector::Sentinels => SENTINEL.to_owned(),
        Selector::Sentinel(sentinel) => plan.names().sentinel(sentinel),
    }
}
