//! The wording of actions and their targets, derived from their descriptions.

use std::collections::BTreeSet;

use rebound_server::sentinel::SentinelCommand;
use rebound_server::valkey::{Addr, Command};

use super::action::{Action, ActionKind, ActionTarget, SentinelAction, SentinelTarget};
use super::dns::DnsFault;
use super::plan::{HostSelector, PathFault, Paths, Plan, SENTINEL};
use super::request::{cluster_id, request};
use super::reshard::describe_slot_ranges;
use super::zones::OUTSIDE;

impl Action {
    /// Describes the action in a few words, such as `FAILOVER on old` or `crash new`.
    pub fn text(&self, plan: &Plan) -> String {
        let target = if let ActionTarget::Paths(paths) = self.target() {
            let names = paths
                .ends
                .iter()
                .map(|(from, to)| (selector_name(plan, *from), selector_name(plan, *to)));
            let (from, to) = names.unzip();
            describe_connections(from, to, paths.both_ways)
        } else if let Action::Dns(DnsFault::Removed(record), _) = *self {
            plan.dns.records[record].short_name().to_owned()
        } else {
            self.target().name(plan).unwrap_or_default()
        };
        let mut phrases = vec![match command_texts(plan, self) {
            Some(commands) => format!("{} on {target}", commands.join("; ")),
            None => self.kind().instruction(&target),
        }];
        phrases.extend(detail_phrases(plan, &self.parts()[0]));
        if self.kind().description().duration_field == Some("lasts") {
            phrases.extend(self.duration().map(|lasts| format!("for {lasts}")));
        }
        phrases.join(" ")
    }
}

impl ActionKind {
    /// Words this action on `target` in the imperative, such as `fill the disk of old`.
    pub fn instruction(self, target: &str) -> String {
        match self {
            ActionKind::Point
            | ActionKind::Cut
            | ActionKind::Partition
            | ActionKind::Reset
            | ActionKind::Pause
            | ActionKind::Crash
            | ActionKind::Restart
            | ActionKind::Terminate => format!("{} {target}", self.name()),
            ActionKind::Command | ActionKind::Send => format!("run commands on {target}"),
            ActionKind::Sentinel => "ask a Sentinel for a failover".to_owned(),
            ActionKind::Clog => format!("stall {target}"),
            ActionKind::Spike => format!("add latency to {target}"),
            ActionKind::Loss => format!("drop some packets of {target}"),
            ActionKind::Refuse => format!("make {target} refuse connections"),
            ActionKind::Slow => format!("slow down {target}"),
            ActionKind::HostDown => format!("power off {target}"),
            ActionKind::JumpClock => format!("make the clock of {target} jump"),
            ActionKind::Exercise => "send generated commands".to_owned(),
            ActionKind::FillDisk => format!("fill the disk of {target}"),
            ActionKind::SlowDisk => format!("slow down the disk of {target}"),
            ActionKind::DnsDown => "take DNS down".to_owned(),
            ActionKind::SlowDns => "slow down DNS".to_owned(),
            ActionKind::RemoveRecord => format!("remove the DNS record of {target}"),
            ActionKind::Reshard => format!("reshard from {target}"),
            ActionKind::Wait => "wait".to_owned(),
        }
    }
}

/// Names the connections that the hosts `from` open to the hosts `to`.
pub fn describe_connections(from: Vec<String>, to: Vec<String>, both_ways: bool) -> String {
    const MAX_NAMED: usize = 3;
    let [from, to] = [from, to].map(|names| {
        let distinct: BTreeSet<String> = names.into_iter().collect();
        let names: Vec<String> = distinct.into_iter().collect();
        if names.len() > MAX_NAMED {
            format!("{} (and {} others)", names[0], names.len() - 1)
        } else {
            names.join(", ")
        }
    });

    if both_ways {
        format!("the connections between {from} and {to}")
    } else {
        format!("the connections from {from} to {to}")
    }
}

impl ActionTarget<'_> {
    /// Returns the target's name, such as `old` or `old>new`. Stored schedules refer to random
    /// faults by it, so it must not change.
    pub(super) fn name(self, plan: &Plan) -> Option<String> {
        Some(match self {
            ActionTarget::Node(node) => plan.node_name(node).to_owned(),
            ActionTarget::Sentinel(SentinelTarget::This(id)) => plan.names().sentinel(id),
            ActionTarget::Sentinel(SentinelTarget::Leader) => format!("{SENTINEL}/leader"),
            ActionTarget::Program(group) => plan.groups[group].name.clone(),
            ActionTarget::Zone(zone) => plan.zones.target(zone),
            ActionTarget::Paths(paths) => paths_name(plan, paths),
            ActionTarget::Name(index) => {
                let address = Addr((plan.nodes.len() + index) as u16);
                plan.addresses.entry(address).host.clone()
            }
            ActionTarget::Deployment => return None,
        })
    }
}

/// Spells the commands of an action that sends some.
fn command_texts(plan: &Plan, action: &Action) -> Option<Vec<String>> {
    if let Action::Operator(_, commands) = action {
        Some(
            commands
                .iter()
                .map(|command| node_command(plan, *command))
                .collect(),
        )
    } else if let Action::Sentinel(_, SentinelAction::Commands(commands)) = action {
        Some(
            commands
                .iter()
                .map(|command| sentinel_command(plan, *command))
                .collect(),
        )
    } else if let Action::Send(_, indices) = action {
        let text = |index: u32| plan.real.commands[index as usize].to_string();
        Some(indices.clone().map(text).collect())
    } else {
        None
    }
}

/// Returns the phrases that follow the target. Most actions have none.
fn detail_phrases(plan: &Plan, action: &Action) -> Vec<String> {
    if let Action::Point(_, nodes) = action {
        let nodes: Vec<&str> = nodes.iter().map(|node| plan.node_name(*node)).collect();
        vec![format!("to {}", nodes.join(", "))]
    } else if let Action::Paths(_, PathFault::Cut(Some(_)) | PathFault::Clog(Some(_)), _) = action {
        vec!["in one direction".to_owned()]
    } else if let Action::Reshard(resharding) = action {
        let slots = describe_slot_ranges(&resharding.slots);
        vec![format!(
            "to {} ({slots})",
            plan.node_name(resharding.target)
        )]
    } else if let Action::RestartWith(_, changes) = action {
        let version = changes
            .version
            .as_ref()
            .map(|version| format!("as {}", version.name));
        let host = changes
            .address
            .map(|(to, _)| &plan.addresses.entry(to).host);
        let address = host.map(|host| format!("at {host}"));
        version.into_iter().chain(address).collect()
    } else {
        Vec::new()
    }
}

/// Spells a command as a scenario does, with node names in place of cluster IDs.
fn node_command(plan: &Plan, command: Command) -> String {
    match request(command, None, |address| host_and_port(plan, address)) {
        // These two do not keep the user's arguments, so their requests have substitutes.
        Ok(mut words)
            if !matches!(command, Command::Script(..) | Command::FailoverMalformed(_)) =>
        {
            if let Command::Migrate(_) = command {
                "\"\"".clone_into(&mut words[3]);
            }
            let mut text = words.join(" ");
            for node in plan.buses() {
                text = text.replace(&cluster_id(node), plan.node_name(node));
            }
            text
        }
        Ok(_) | Err(_) => command.kind().name().to_owned(),
    }
}

/// Spells a command without the name of the monitored service.
fn sentinel_command(plan: &Plan, command: SentinelCommand) -> String {
    let mut words = command.words("", |address| host_and_port(plan, address));
    words.retain(|word| !word.is_empty());
    words.join(" ")
}

fn host_and_port(plan: &Plan, address: Addr) -> (String, u16) {
    let entry = plan.addresses.entry(address);
    (entry.host.clone(), entry.port)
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
