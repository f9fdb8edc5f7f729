//! Puts a health-checked proxy between the clients and the nodes.

use std::net::{IpAddr, SocketAddr};

use itertools::Itertools;
use rebound_sim::scenario::quote_config_word;
use serde_json::{Value, json};

use super::DrillServers;
use crate::deployment::topology::find_by_name;
use crate::directive::MASK;
use crate::drill::PROXY;
use crate::files::ImportedProxy;
use crate::notes::ImportNotes;
use crate::options::ImportOptions;
use crate::source::node_name;
use crate::template::find_placeholder;

impl DrillServers {
    /// Returns the entry of a scenario's `names`.
    pub fn proxy_json(
        &self,
        proxy: &ImportedProxy,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> Value {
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
            let name = &self.nodes[index].name;
            let has_only_ips = proxy
                .servers
                .iter()
                .all(|it| it.0.parse::<IpAddr>().is_ok());
            if has_only_ips && name.parse::<SocketAddr>().is_ok() && !notes.is_ignored(name) {
                notes.unknown(format!(
                    "{place}: the proxy does not list {name}. If one of its addresses leads there, \
                     pass --ignore {name}."
                ));
            }
            notes.assume(format!("One of the proxy's addresses leads to {name}."));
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
        let is_hidden = |it: &str| it.starts_with(MASK) || find_placeholder(it).is_some();
        let refuses = |sent: &String| {
            settings.iter().any(|it| {
                match it.server_config.get("requirepass").and_then(Value::as_str) {
                    Some(own) => {
                        !is_hidden(own) && !is_hidden(sent) && own != quote_config_word(sent)
                    }
                    None => it.place.line > 0 && !it.server_config.contains_key("masterauth"),
                }
            })
        };
        if proxy.password.iter().any(refuses) {
            notes.unknown(format!(
                "{place}: the health check sends a password that is not the requirepass of every \
                 server, so it may never pass. Make them equal."
            ));
        }
        let mut check = proxy.check;
        check
            .iter_mut()
            .for_each(|it| it.closes_connections |= options.closes_sessions);
        notes.assume("The clients go through the proxy, which runs beside them and does not fail.");
        json!({"name": PROXY, "leads_to": targets.iter().map(|index| &self.nodes[*index].name).collect_vec(), "health_check": check})
    }
}
