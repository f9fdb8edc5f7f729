//! Stable names for random faults, by which files of recorded random choices refer to them. A name
//! consists of the action and its target, because an index would change whenever a fault is added.

use std::collections::BTreeMap;

use super::SENTINEL;
use super::plan::{
    HostSelector, PathFault, Paths, Plan, SentinelAction, SentinelTarget, TimelineAction,
};
use super::zones::OUTSIDE;
use rebound_server::valkey::Addr;

/// Returns the names of a plan's faults in order, such as `crash/old` and `clog/old>new`. A
/// repeated name gets a number: `crash/old#2`.
pub fn fault_names(plan: &Plan) -> Vec<String> {
    let mut counts: BTreeMap<String, u32> = BTreeMap::new();
    let names = plan.faults.specs.iter().map(|spec| {
        let name = action_name(plan, &spec.action);
        let count = counts.entry(name.clone()).or_default();
        *count += 1;
        match *count {
            1 => name,
            count => format!("{name}#{count}"),
        }
    });
    names.collect()
}

fn action_name(plan: &Plan, action: &TimelineAction) -> String {
    let (kind, target) = match action {
        TimelineAction::Operator(node, _) => ("command", plan.node_name(*node).to_owned()),
        TimelineAction::Point(name, _) => {
            let index = plan.nodes.len() + name;
            let entry = plan.addresses.entry(Addr(index as u16));
            ("point", entry.host.clone())
        }
        TimelineAction::Sentinel(sentinel, action) => return sentinel_name(*sentinel, action),
        TimelineAction::Paths(paths, fault, _) => (path_fault(*fault), paths_name(plan, paths)),
        TimelineAction::Reset(paths) => ("reset", paths_name(plan, paths)),
        TimelineAction::Pause(node, _) => ("pause", plan.node_name(*node).to_owned()),
        TimelineAction::Refuse(node, _) => ("refuse", plan.node_name(*node).to_owned()),
        TimelineAction::Slow(node, ..) => ("slow", plan.node_name(*node).to_owned()),
        TimelineAction::Crash(node, _) => ("crash", plan.node_name(*node).to_owned()),
        TimelineAction::HostDown(node, _) => ("host-down", plan.node_name(*node).to_owned()),
        TimelineAction::Send(process, _) => ("send", plan.names().party(*process)),
        TimelineAction::Disk(process, fault, _) => {
            let kind = fault.action_name().replace('_', "-");
            return format!("{kind}/{}", plan.names().party(*process));
        }
        TimelineAction::JumpClock(process, _) => ("jump-clock", plan.names().party(*process)),
        TimelineAction::RestartWith(process, _) => ("restart", plan.names().party(*process)),
        TimelineAction::Terminate(process, _) => ("terminate", plan.names().party(*process)),
        TimelineAction::Zone(zone, parts) => {
            let first = action_name(plan, &parts[0]);
            let kind = first.split('/').next().unwrap_or_default();
            return format!("{kind}/{}", plan.zones.target(*zone));
        }
        TimelineAction::Exercise(_) => return "exercise".to_owned(),
        TimelineAction::Wait => return "wait".to_owned(),
        TimelineAction::Restart(node) => ("restart", plan.node_name(*node).to_owned()),
    };
    format!("{kind}/{target}")
}

fn sentinel_name(sentinel: SentinelTarget, action: &SentinelAction) -> String {
    let kind = match action {
        SentinelAction::Commands(_) => "command",
        SentinelAction::Pause(_) => "pause",
        SentinelAction::Crash(_) => "crash",
        SentinelAction::HostDown(_) => "host-down",
        SentinelAction::Restart => "restart",
    };
    match sentinel {
        SentinelTarget::This(id) => format!("{kind}/{SENTINEL}/{}", id.0),
        SentinelTarget::Leader => format!("{kind}/{SENTINEL}/leader"),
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
    let name = |(from, to): &(HostSelector, HostSelector)| {
        format!(
            "{}>{}",
            selector_name(plan, *from),
            selector_name(plan, *to)
        )
    };
    let names: Vec<String> = paths.ends.iter().map(name).collect();
    names.join(",")
}

fn selector_name(plan: &Plan, selector: HostSelector) -> String {
    match selector {
        HostSelector::All => "all".to_owned(),
        HostSelector::Nodes => "nodes".to_owned(),
        HostSelector::Node(node) => plan.node_name(node).to_owned(),
        HostSelector::Bus => "bus".to_owned(),
        HostSelector::BusOf(node) => format!("{}@bus", plan.node_name(node)),
        HostSelector::Clients => "clients".to_owned(),
        HostSelector::Group(group) => plan.groups[group].name.clone(),
        HostSelector::Sentinels => SENTINEL.to_owned(),
        HostSelector::Sentinel(sentinel) => plan.names().sentinel(sentinel),
        HostSelector::Zone(zone) => plan.zones.target(zone),
        HostSelector::OutsideZone(zone) => format!("{OUTSIDE}{}", plan.zones.name(zone)),
    }
}
