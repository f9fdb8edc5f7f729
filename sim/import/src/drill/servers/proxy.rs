//! Puts a health-checked proxy between the clients and the nodes.

use itertools::Itertools;
use serde_json::{Value, json};

use super::DrillServers;
use crate::deployment::topology::find_by_name;
use crate::drill::PROXY;
use crate::files::ImportedProxy;
use crate::notes::ImportNotes;
use crate::source::node_name;

impl DrillServers {
    /// Returns the entry of a scenario's `names`.
    pub fn proxy_json(&self, proxy: &ImportedProxy, notes: &mut ImportNotes) -> Value {
        let (place, settings) = (
            &proxy.place,
            self.nodes.iter().map(|node| &node.settings).collect_vec(),
        );
        let find = |(host, port): &(String, String)| {
            let name = node_name(host, port)?;
            self.nodes
                .iter()
                .position(|node| node.name == name)
                .or_else(|| Some(find_by_name(&settings, host)?.0))
        };
        let mut targets = proxy.servers.iter().filter_map(find).unique().collect_vec();
        let mut others = (0..self.nodes.len())
            .filter(|index| !targets.contains(index))
            .collect_vec()
            .into_iter();
        for index in others
            .by_ref()
            .take(proxy.servers.len().max(1) - targets.len())
        {
            notes.assume(format!(
                "One of the proxy's addresses leads to {}.",
                self.nodes[index].name
            ));
            targets.push(index);
        }
        for index in others {
            notes.warn(format!("{place}: the proxy does not list {}, so clients cannot follow a failover to it. Add it.", self.nodes[index].name));
        }
        if proxy
            .servers
            .iter()
            .filter(|(host, _)| !host.is_empty())
            .count()
            > targets.len()
        {
            notes.unknown(format!("{place}: the proxy has more servers than the drill. Check that each replicates the \
                 primary, or pass --replicas."));
        }
        if targets.len() > 1 && !proxy.check.is_some_and(|check| check.only_primary) {
            notes.warn(format!("{place}: the proxy can send writes to a replica. Give it `option tcp-check`, a rule \
                 that expects role:master, and `check` for each server."));
        }
        if proxy.lacks_login
            && proxy.check.is_some()
            && settings[0].server_config.contains_key("requirepass")
        {
            notes.problem_at(place, "The proxy's health check does not log in, so no server passes it. Send AUTH first.");
        }
        notes.assume("The clients go through the proxy, which runs beside them and does not fail.");
        json!({"name": PROXY, "leads_to": targets.iter().map(|index| &self.nodes[*index].name).collect_vec(), "health_check": proxy.check})
    }
}
