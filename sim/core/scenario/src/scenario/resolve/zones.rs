//! Validation of zones and machines, and of the actions that target one.

use super::names::ScenarioNameTable;
use super::real::resolve_process;
use super::{FieldError, Result, check};
use crate::scenario::action::Action;
use crate::scenario::format::{ActionSpec, ScenarioFile};
use crate::scenario::zones::{INSIDE, MACHINE, ZoneId, ZoneLayout};
use rebound_server::sentinel::{InstanceId, SentinelId};
use rebound_server::text::{no_such, quoted};
use rebound_server::valkey::NodeId;

/// The maximum number of actions on single nodes in a scenario. A run numbers its faults with 16
/// bits.
const MAX_NODE_ACTIONS: usize = 60_000;

/// Collects the zones of the nodes, the client groups and the Sentinels.
pub(super) fn collect_layout(scenario: &ScenarioFile) -> Result<ZoneLayout> {
    let mut zones = ZoneLayout::default();
    for (index, node) in scenario.nodes.iter().enumerate() {
        let path = format!("nodes[{index}].zone");
        let zone = intern(&mut zones, &path, node.zone.as_deref())?;
        zones.nodes.push(zone);
    }

    for (index, group) in scenario.clients.iter().enumerate() {
        let path = format!("clients[{index}].zone");
        let zone = intern(&mut zones, &path, group.zone.as_deref())?;
        zones.groups.push(zone);
    }

    let sentinels = scenario
        .sentinel
        .iter()
        .flat_map(|section| &section.instances);
    for (index, sentinel) in sentinels.enumerate() {
        let path = format!("sentinel.instances[{index}].zone");
        let zone = intern(&mut zones, &path, sentinel.zone.as_deref())?;
        zones.sentinels.push(zone);
    }

    collect_machines(scenario, &mut zones)?;
    Ok(zones)
}

/// Groups the nodes and Sentinels by the machine that they name. A machine lies in one zone.
fn collect_machines(scenario: &ScenarioFile, zones: &mut ZoneLayout) -> Result<()> {
    let nodes = (0..=u16::MAX)
        .zip(&scenario.nodes)
        .filter_map(|(index, node)| {
            Some((
                node.machine.as_ref()?,
                format!("nodes[{index}].machine"),
                InstanceId::Node(NodeId(index)),
            ))
        });
    let instances = scenario
        .sentinel
        .iter()
        .flat_map(|section| &section.instances);
    let sentinels = (0..=u8::MAX)
        .zip(instances)
        .filter_map(|(index, sentinel)| {
            Some((
                sentinel.machine.as_ref()?,
                format!("sentinel.instances[{index}].machine"),
                InstanceId::Sentinel(SentinelId(index)),
            ))
        });

    for (name, path, process) in nodes.chain(sentinels) {
        check::require_identifier(&path, name)?;
        let target = format!("{MACHINE}{name}");
        let Some(index) = zones
            .machines
            .iter()
            .position(|(known, _)| *known == target)
        else {
            zones.machines.push((target, vec![process]));
            continue;
        };

        let first_process = zones.machines[index].1[0];
        if zones.of_process(first_process) != zones.of_process(process) {
            bail!(
                path,
                "the machine {} is in two zones: expected the same \"zone\" for all its processes",
                quoted(name)
            );
        }
        zones.machines[index].1.push(process);
    }
    Ok(())
}

/// Returns the zone or the machine that `name` stands for, if it has the prefix of one.
pub(super) fn resolve_target(zones: &ZoneLayout, path: &str, name: &str) -> Result<Option<ZoneId>> {
    let name = name
        .strip_prefix(INSIDE)
        .or(name.starts_with(MACHINE).then_some(name));
    name.map(|name| resolve_zone(zones, path, name)).transpose()
}

/// Returns the nodes and Sentinels with their names.
fn processes<'n>(names: &'n ScenarioNameTable<'_>) -> impl Iterator<Item = (InstanceId, &'n str)> {
    let nodes = (0..names.zones.nodes.len() as u16).map(NodeId);
    let sentinels = (0..=u8::MAX).map(SentinelId).map(InstanceId::Sentinel);
    nodes
        .map(|node| (InstanceId::Node(node), names.node_name(node)))
        .chain(sentinels.zip(names.sentinels()))
}

/// Returns the machine that the process called `name` shares with others.
fn shared_machine(name: &str, names: &ScenarioNameTable<'_>) -> Option<ZoneId> {
    let process = resolve_process(String::new(), name, names).ok()?;
    let zones = &names.zones;
    if zones.on_machine_of(process).len() <= 1 {
        return None;
    }
    zones
        .machine_ids()
        .find(|machine| zones.contains(*machine, process))
}

/// Returns the zone that a host names, if it names one, and adds the zone if it is new.
fn intern(zones: &mut ZoneLayout, path: &str, name: Option<&str>) -> Result<Option<ZoneId>> {
    let Some(name) = name else {
        return Ok(None);
    };
    check::require_identifier(path, name)?;
    if zones.find(name).is_none() {
        zones.names.push(name.to_owned());
    }
    Ok(zones.find(name))
}

/// Resolves a zone's name without its prefix, or a machine's with it.
pub(super) fn resolve_zone(zones: &ZoneLayout, path: &str, name: &str) -> Result<ZoneId> {
    let is_machine = name.starts_with(MACHINE);
    let known: Vec<ZoneId> = if is_machine {
        zones.machine_ids().collect()
    } else {
        zones.iter().collect()
    };
    let names: Vec<&str> = known.iter().map(|zone| zones.name(*zone)).collect();
    if let Some(index) = names.iter().position(|other| *other == name) {
        return Ok(known[index]);
    }

    let found = quoted(name);
    let message = match (is_machine, names.is_empty()) {
        (true, true) => format!("no machine {found}: expected a \"machine\" at some node"),
        (true, false) => no_such("machine", "machines", name, &names),
        (false, true) => {
            format!(
                "no zone {found}: expected a \"zone\" at some node, or \"zones\" in \"cluster\""
            )
        }
        (false, false) => no_such("zone", "zones", name, &names),
    };
    Err(FieldError::new(path, message))
}

/// Resolves an action with `resolve`, once for each process if it targets a zone or a machine.
pub(super) fn resolve_action(
    path: &str,
    written: &ActionSpec,
    names: &ScenarioNameTable<'_>,
    mut resolve: impl FnMut(&ActionSpec) -> Result<Action>,
) -> Result<Action> {
    let mut single = written.clone();
    let Some(name) = single.node_or_zone_mut() else {
        return resolve(written);
    };

    let path = format!("{path}.{}.node", written.kind().name());
    let mut target = resolve_target(&names.zones, &path, name)?;
    // A machine cannot lose power for only one of its processes.
    if target.is_none() && matches!(written, ActionSpec::HostDown { .. }) {
        target = shared_machine(name, names);
    }
    let Some(zone) = target else {
        return resolve(written);
    };

    let mut actions = Vec::new();
    let suits_sentinels = !matches!(written, ActionSpec::Refuse { .. } | ActionSpec::Slow { .. });
    let members = processes(names).filter(|(process, _)| {
        names.zones.contains(zone, *process)
            && (suits_sentinels || matches!(process, InstanceId::Node(_)))
    });
    for (_, member) in members {
        if let Some(node) = single.node_or_zone_mut() {
            member.clone_into(node);
        }
        actions.push(resolve(&single)?);
    }

    if actions.is_empty() {
        bail!(
            path,
            "the {} has only clients or Sentinels: expected one with nodes",
            if names.zones.is_machine(zone) {
                "machine"
            } else {
                "zone"
            }
        );
    }
    Ok(Action::Zone(zone, actions))
}

pub(super) fn check_action_count<'a>(actions: impl Iterator<Item = &'a Action>) -> Result<()> {
    let count = actions.count();
    if count > MAX_NODE_ACTIONS {
        bail!(
            "timeline",
            "{count} actions, counting each node of a zone: expected {MAX_NODE_ACTIONS} at most"
        );
    }
    Ok(())
}
