//! Validation of zones, and of the actions that target one.

use super::names::ScenarioNameTable;
use super::{FieldError, Result, check};
use crate::scenario::action::TimelineAction;
use crate::scenario::format::{ActionSpec, ScenarioFile};
use crate::scenario::zones::{INSIDE, ZoneId, ZoneLayout};
use rebound_server::text::{no_such, quoted};

/// The maximum number of actions on single nodes in a scenario. A run numbers its faults with 16
/// bits.
const MAX_NODE_ACTIONS: usize = 60_000;

/// Collects the zones of the nodes, the client groups and the Sentinels.
pub(super) fn collect_layout(scenario: &ScenarioFile) -> Result<ZoneLayout> {
    let mut zones = ZoneLayout::default();
    for (index, node) in scenario.nodes.iter().enumerate() {
        let path = || format!("nodes[{index}].zone");
        let zone = node.zone.as_ref().map(|it| intern(&mut zones, &path(), it));
        zones.nodes.push(zone.transpose()?);
    }
    for (index, group) in scenario.clients.iter().enumerate() {
        let path = || format!("clients[{index}].zone");
        let zone = group
            .zone
            .as_ref()
            .map(|it| intern(&mut zones, &path(), it));
        zones.groups.push(zone.transpose()?);
    }
    let sentinels = scenario.sentinel.iter().flat_map(|it| &it.instances);
    for (index, sentinel) in sentinels.enumerate() {
        let path = || format!("sentinel.instances[{index}].zone");
        let zone = sentinel
            .zone
            .as_ref()
            .map(|it| intern(&mut zones, &path(), it));
        zones.sentinels.push(zone.transpose()?);
    }
    Ok(zones)
}

fn intern(zones: &mut ZoneLayout, path: &str, name: &str) -> Result<ZoneId> {
    check::require_identifier(path, name)?;
    Ok(zones.find(name).unwrap_or_else(|| {
        zones.names.push(name.to_owned());
        ZoneId(zones.names.len() as u16 - 1)
    }))
}

/// Resolves a zone's name, without its prefix.
pub(super) fn resolve_zone(zones: &ZoneLayout, path: &str, name: &str) -> Result<ZoneId> {
    zones.find(name).ok_or_else(|| {
        let names: Vec<&str> = zones.iter().map(|zone| zones.name(zone)).collect();
        let message = if names.is_empty() {
            let name = quoted(name);
            format!("no zone {name}: expected a \"zone\" at some node, or \"zones\" in \"cluster\"")
        } else {
            no_such("zone", "zones", name, &names)
        };
        FieldError::new(path, message)
    })
}

/// Resolves an action with `resolve`, once for each process if it targets a zone.
pub(super) fn resolve_action(
    path: &str,
    written: &ActionSpec,
    names: &ScenarioNameTable<'_>,
    mut resolve: impl FnMut(&ActionSpec) -> Result<TimelineAction>,
) -> Result<TimelineAction> {
    let mut single = written.clone();
    let target = single.node_or_zone_mut();
    let Some(name) = target.and_then(|target| target.strip_prefix(INSIDE)) else {
        return resolve(written);
    };
    let path = format!("{path}.{}.node", written.kind().name());
    let zone = resolve_zone(&names.zones, &path, name)?;
    let mut actions = Vec::new();
    let nodes = names.zones.nodes_in(zone).map(|node| names.node_name(node));
    let suits_sentinels = !matches!(written, ActionSpec::Refuse { .. } | ActionSpec::Slow { .. });
    let sentinels = names
        .sentinels()
        .zip(&names.zones.sentinels)
        .filter_map(|(name, own)| (suits_sentinels && *own == Some(zone)).then_some(name));
    for member in nodes.chain(sentinels) {
        if let Some(node) = single.node_or_zone_mut() {
            member.clone_into(node);
        }
        actions.push(resolve(&single)?);
    }
    if actions.is_empty() {
        bail!(
            path,
            "the zone has only clients or Sentinels: expected one with nodes"
        );
    }
    Ok(TimelineAction::Zone(zone, actions))
}

pub(super) fn check_action_count<'a>(
    actions: impl Iterator<Item = &'a TimelineAction>,
) -> Result<()> {
    let count = actions.count();
    if count > MAX_NODE_ACTIONS {
        bail!(
            "timeline",
            "{count} actions, counting each node of a zone: expected {MAX_NODE_ACTIONS} at most"
        );
    }
    Ok(())
}
