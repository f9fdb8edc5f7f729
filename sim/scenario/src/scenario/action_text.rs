//! The wording of actions and their targets, derived from their descriptions.

use rebound_server::sentinel::SentinelCommand;
use rebound_server::valkey::{Addr, Command};

use super::action::{ActionTarget, SentinelAction, SentinelTarget, TimelineAction};
use super::dns::DnsFault;
use super::plan::{HostSelector, Paths, Plan, SENTINEL};
use super::request::{cluster_id, request};
use super::zones::OUTSIDE;

impl TimelineAction {
    /// Describes the action in a few words, such as `FAILOVER on old` or `crash new`.
    #[doc(hidden)]
    pub fn text(&self, plan: &Plan) -> String {
        let verb = match command_texts(plan, self) {
            Some(commands) => format!("{} on", commands.join("; ")),
            None => self.kind().name().to_owned(),
        };
        let object = if let ActionTarget::Paths(_) = self.target() {
            // A list of paths can be longer than a line.
            self.duration().map(|lasts| format!("for {lasts}"))
        } else {
            self.target().name(plan)
        };
        let words = [verb].into_iter().chain(object);
        let words: Vec<String> = words
            .chain(detail_phrases(plan, &self.parts()[0]))
            .collect();
        words.join(" ")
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
fn command_texts(plan: &Plan, action: &TimelineAction) -> Option<Vec<String>> {
    if let TimelineAction::Operator(_, commands) = action {
        Some(commands.iter().map(|it| node_command(plan, *it)).collect())
    } else if let TimelineAction::Sentinel(_, SentinelAction::Commands(commands)) = action {
        Some(
            commands
                .iter()
                .map(|it| sentinel_command(plan, *it))
                .collect(),
        )
    } else if let TimelineAction::Send(_, indices) = action {
        let text = |index: u32| plan.real.commands[index as usize].to_string();
        Some(indices.clone().map(text).collect())
    } else {
        None
    }
}

/// Returns the phrases that follow the target. Most actions have none.
fn detail_phrases(plan: &Plan, action: &TimelineAction) -> Vec<String> {
    if let TimelineAction::Point(_, nodes) = action {
        let nodes: Vec<&str> = nodes.iter().map(|node| plan.node_name(*node)).collect();
        vec![format!("to {}", nodes.join(", "))]
    } else if let TimelineAction::Dns(DnsFault::Removed(record), _) = *action {
        vec![plan.dns().records[record].short_name().to_owned()]
    } else if let TimelineAction::RestartWith(_, changes) = action {
        let version = changes.version.as_ref().map(|it| format!("as {}", it.name));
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
        Ok(words) if !matches!(command, Command::Script(..)) => {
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
