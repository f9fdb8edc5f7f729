//! The settings that decide where a process listens and how it connects. A scenario cannot express
//! them, because Rebound assigns all addresses.

use std::collections::BTreeMap;
use std::net::IpAddr;

use itertools::Itertools;
use rebound_sim::scenario::setting_name;

use crate::directive::ConfigDirective;
use crate::process::{ContainerFacts, ProcessConfig};
use crate::template::{find_placeholder, host_of};

/// The value of `--ignore` for a deployment whose addresses or ports are forwarded.
pub(crate) const FORWARDING: &str = "nat";

/// The last directive of each name. A Sentinel's subcommand is part of the name.
#[derive(Clone, Default)]
pub struct NetworkSettings(BTreeMap<String, ConfigDirective>);

impl NetworkSettings {
    pub fn of(process: &ProcessConfig) -> NetworkSettings {
        let entries = process.directives.iter().cloned().map(|mut directive| {
            if directive.name == "sentinel" && !directive.arguments.is_empty() {
                directive.name = format!(
                    "sentinel {}",
                    directive.arguments.remove(0).to_ascii_lowercase()
                );
            }
            (setting_name(&directive.name), directive)
        });
        NetworkSettings(entries.collect())
    }

    pub(crate) fn overlay(&mut self, later: &NetworkSettings) {
        self.0.extend(later.0.clone());
    }

    /// Returns the directive `name`, unless its value is empty.
    pub fn get(&self, name: &str) -> Option<&ConfigDirective> {
        self.0
            .get(name)
            .filter(|directive| !directive.value().is_empty())
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Returns whether the process binds or announces `host`, other than a loopback address.
    pub(crate) fn has_address(&self, host: &str) -> bool {
        let settings = ["bind", "replica-announce-ip", "sentinel announce-ip"];
        let lines = settings.iter().filter_map(|name| self.get(name));
        let addresses = lines.map(ConfigDirective::value).join(" ");
        let mut addresses = addresses.split(' ').map(|own| own.trim_start_matches('-'));
        !is_loopback(host) && addresses.any(|own| own.eq_ignore_ascii_case(host))
    }

    /// Returns the addresses in `bind` that belong to one machine only.
    pub(crate) fn bound_addresses(&self) -> Vec<String> {
        let bind = self.get("bind").map(ConfigDirective::value);
        let words = bind.iter().flat_map(|value| value.split_whitespace());
        let addresses =
            words.filter_map(|word| word.trim_start_matches('-').parse::<IpAddr>().ok());
        addresses
            .filter(|address| !address.is_loopback() && !address.is_unspecified())
            .map(|address| address.to_string())
            .collect()
    }

    pub(crate) fn is_from_reply(&self, name: &str) -> bool {
        let directive = self.0.get(&setting_name(name));
        directive.is_some_and(|directive| directive.source.is_none())
    }

    /// Returns whether `bind` has only particular IP addresses, and `host` is not among them.
    pub(crate) fn binds_only_others(&self, host: &str) -> bool {
        let is_other = |entry: &str| {
            let address = entry.trim_start_matches('-').parse::<IpAddr>();
            address.is_ok_and(|own| !own.is_unspecified() && Ok(own) != host.parse())
        };
        self.get("bind")
            .is_some_and(|line| line.value().split_whitespace().all(is_other))
    }

    /// Returns whether `name`, which is off by default, is on. `None` stands for a placeholder.
    pub fn flag(&self, name: &str) -> Option<bool> {
        let value = self
            .get(name)
            .map(ConfigDirective::value)
            .unwrap_or_default();
        find_placeholder(&value)
            .is_none()
            .then(|| value.eq_ignore_ascii_case("yes"))
    }

    /// Returns a server's TLS or plain port: 0 if it has none, and `None` for a placeholder.
    pub fn port(&self, is_tls: bool) -> Option<u16> {
        let (name, default) = if is_tls {
            ("tls-port", 0)
        } else {
            ("port", 6379)
        };
        self.get(name)
            .map_or(Some(default), |directive| directive.value().parse().ok())
    }

    /// Returns whether a server listens on `port`, or a placeholder leaves that open.
    pub(crate) fn may_listen_on(&self, port: &str) -> bool {
        let matches = |port| {
            [false, true].into_iter().any(|is_tls| {
                self.port(is_tls)
                    .is_none_or(|listening| u64::from(listening) == port)
            })
        };
        port.parse::<u64>().ok().is_none_or(matches)
    }

    /// Returns whether `bind` may cover `host`, an address of the process's own machine. A socket on
    /// the loopback interface gets no connection to another interface, and vice versa.
    pub(crate) fn may_bind(&self, host: &str) -> bool {
        // Linux connects to the loopback interface if the destination is 0.0.0.0.
        let uses_loopback = is_loopback(host) || host == "0.0.0.0";
        let covers = |entry: &str| {
            let entry = host_of(entry.trim_start_matches('-'));
            ["*", "::*"].contains(&entry)
                || entry
                    .parse::<IpAddr>()
                    .is_ok_and(|address| address.is_unspecified())
                || find_placeholder(entry).or(find_placeholder(host)).is_some()
                || is_loopback(entry) == uses_loopback
        };
        self.get("bind")
            .is_none_or(|directive| directive.value().split_whitespace().any(covers))
    }

    /// Returns the directive `name` if it has only loopback addresses.
    pub(crate) fn only_loopback(&self, name: &str) -> Option<&ConfigDirective> {
        self.get(name)
            .filter(|directive| directive.value().split_whitespace().all(is_loopback))
    }
}

/// Returns the host and the port of the primary in a `replicaof` or a `sentinel monitor`.
pub(crate) fn primary_in(directive: &ConfigDirective) -> Option<(String, String)> {
    let value = directive.value();
    let words = value.split(' ').collect_vec();
    match words[..] {
        [host, port] if directive.is("replicaof") && !host.eq_ignore_ascii_case("no") => {
            Some((host.to_owned(), port.to_owned()))
        }
        [word, _, host, port, _]
            if directive.is("sentinel") && word.eq_ignore_ascii_case("monitor") =>
        {
            Some((host.to_owned(), port.to_owned()))
        }
        _ => None,
    }
}

/// Returns whether `host` is a loopback address. `bind` marks an optional address with `-`.
pub(crate) fn is_loopback(host: &str) -> bool {
    let host = host.trim_start_matches('-');
    host.eq_ignore_ascii_case("localhost")
        || host
            .parse::<IpAddr>()
            .is_ok_and(|address| address.is_loopback())
}

/// Returns whether `host` is neither an IP address nor a placeholder.
pub(crate) fn is_host_name(host: &str) -> bool {
    host.parse::<IpAddr>().is_err() && find_placeholder(host).is_none()
}

/// Returns whether `text` is a placeholder or a port to which a client can connect.
pub(crate) fn may_be_port(text: &str) -> bool {
    text.parse::<u16>().is_ok_and(|port| port > 0) || find_placeholder(text).is_some()
}

/// Returns the cluster domain in `host`, which is empty if the search list supplies it. Returns `None`
/// unless `host` is a DNS name of `pod` or of one of its Services. DNS ignores case.
pub(crate) fn cluster_domain(pod: &ContainerFacts, host: &str) -> Option<String> {
    let mut labels = host.split_terminator('.');
    let first = labels.next()?;
    let is_same = |(label, expected): (&str, &str)| label.eq_ignore_ascii_case(expected);

    // The name begins with `SERVICE` or `POD.SERVICE`.
    let is_service = pod
        .aliases
        .iter()
        .any(|alias| alias.eq_ignore_ascii_case(first));
    let has_subdomain = labels
        .clone()
        .next()
        .zip(pod.subdomain.as_deref())
        .is_some_and(is_same);
    if has_subdomain && first.eq_ignore_ascii_case(&pod.host) {
        // A Service can have the name of its pod, so this reading comes first.
        labels.next();
    } else if !is_service {
        return None;
    }

    // It may go on with `NAMESPACE.svc.DOMAIN`, or with the beginning of that.
    let fits_namespace = labels
        .next()
        .zip(pod.namespace.as_deref())
        .is_none_or(is_same);
    let fits_svc = labels
        .next()
        .is_none_or(|label| label.eq_ignore_ascii_case("svc"));
    let domain = labels.join(".").to_ascii_lowercase();
    // A final dot turns the search list off.
    let is_incomplete = host.ends_with('.') && domain.is_empty();
    (fits_namespace && fits_svc && !is_incomplete).then_some(domain)
}

/// Returns whether DNS may lead from `host` to `pod`, whichever domain the cluster has.
pub(crate) fn resolves_in_cluster(pod: &ContainerFacts, host: &str) -> bool {
    cluster_domain(pod, host).is_some()
}
