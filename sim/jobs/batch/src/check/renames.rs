//! The translation of a kept schedule for a scenario whose nodes or client groups were renamed.

use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_engine::{RandomChoiceName, Schedule};
use rebound_sim::scenario::Plan;

use super::file::RegressionEntry;

/// The current name for each former one.
type Renames<'a> = BTreeMap<&'a str, &'a str>;

impl RegressionEntry {
    /// Returns the entry's schedule, with the names that `plan` has now.
    pub(crate) fn schedule_for(&self, plan: &Plan) -> Option<Schedule> {
        let schedule = self.schedule.as_ref()?;

        let kept_groups = self.coverage.iter().flat_map(|coverage| &coverage.groups);
        let groups = pair_names(
            kept_groups.map(|group| &*group.group).collect(),
            plan.groups.iter().map(|group| &*group.name).collect(),
        );
        let nodes = pair_names(
            self.nodes.iter().map(String::as_str).collect(),
            plan.nodes.iter().map(|node| &*node.name).collect(),
        );

        // A subject is a host, or the two hosts of a path.
        let choices = schedule.choices.iter().map(|(name, answer)| {
            let hosts = name.subject.split('>');
            let mut hosts = hosts.map(|host| rename_host(host, &nodes, &groups));
            let renamed = RandomChoiceName {
                subject: hosts.join(">").into(),
                ..name.clone()
            };
            (renamed, *answer)
        });
        Some(choices.collect())
    }
}

/// Pairs the names that are gone with the new ones, in their order.
fn pair_names<'a>(kept: Vec<&'a str>, current: Vec<&'a str>) -> Renames<'a> {
    let gone = kept.iter().filter(|name| !current.contains(name));
    let new = current.iter().filter(|name| !kept.contains(name));
    gone.copied().zip(new.copied()).collect()
}

/// Renames a node such as `old`, its end of the bus `old@bus`, or a client such as `app/3`.
fn rename_host(host: &str, nodes: &Renames<'_>, groups: &Renames<'_>) -> String {
    let (name, rest) = host.split_at(host.find(['/', '@']).unwrap_or(host.len()));
    let renames = if rest.starts_with('/') { groups } else { nodes };
    [renames.get(name).unwrap_or(&name), rest].concat()
}
