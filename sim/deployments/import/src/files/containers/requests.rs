//! Classifies the calls of `valkey-cli` in a container's scripts.

use itertools::Itertools;

use super::spec::PodSpec;
use crate::network::{NetworkSettings, is_loopback, may_be_port, resolves_in_cluster};
use crate::process::ProcessConfig;
use crate::source::{InputLine, InputPlace, is_listed};
use crate::template::{address_of, host_of, is_unknown};

const OPTIONS_WITH_VALUE: &str = "-a -h -i -n -p -r -s -t -u --cacert --cert --key --pass --sni \
    --user --cluster-replicas --replicas";
/// Commands that change no role and no setting, each with its subcommand after a slash.
const QUERIES: &str = "dbsize/* echo/* get/* incr/* info/* ping/* role/* set/* config/get \
    cluster/info cluster/myid cluster/nodes cluster/shards cluster/slots sentinel/ckquorum \
    sentinel/get-* sentinel/master* sentinel/primar* sentinel/replicas sentinel/sentinels \
    sentinel/slaves check/*";

/// A call of `valkey-cli --cluster create`.
#[derive(Clone)]
pub struct ClusterCreation {
    pub place: InputPlace,
    /// The number of nodes, if the script shows it.
    pub nodes: Option<usize>,
    pub replicas: usize,
}

/// The effect of a call.
pub(crate) enum CliRequest {
    /// A `PING` to the container's own server.
    LocalPing,
    Query,
    CreateCluster(ClusterCreation),
    /// Anything else.
    Change,
}

impl CliRequest {
    /// Classifies a whole `command` on the machine `host_name`.
    pub(crate) fn classify(command: &[InputLine], host_name: &str) -> CliRequest {
        let mut words = command[1..]
            .iter()
            .map(|word| word.text.to_ascii_lowercase());
        let mut operands = Vec::new();
        let mut is_local = true;
        let mut replicas = Some(0);
        while let Some(word) = words.next() {
            if is_listed(&word, OPTIONS_WITH_VALUE) {
                let value = words.next().unwrap_or_default();
                match &*word {
                    "-h" | "-u" => {
                        is_local = ["localhost", "127.0.0.1", host_name, &address_of(host_name)]
                            .contains(&&*value)
                    }
                    "--cluster-replicas" | "--replicas" => replicas = value.parse::<u8>().ok(),
                    _ => {}
                }
            } else if !word.starts_with('-') {
                operands.push(word);
            }
        }

        match (operands.split_first(), replicas) {
            (Some((name, _)), _) if name == "ping" && is_local => CliRequest::LocalPing,
            (Some((name, nodes)), Some(replicas)) if name == "create" => {
                CliRequest::CreateCluster(ClusterCreation {
                    place: command[0].place.clone(),
                    nodes: nodes
                        .iter()
                        .all(|node| node.contains(':'))
                        .then_some(nodes.len()),
                    replicas: replicas.into(),
                })
            }
            (Some((name, rest)), _)
                if is_listed(&format!("{name}/{}", rest.iter().take(1).join("")), QUERIES) =>
            {
                CliRequest::Query
            }
            _ => CliRequest::Change,
        }
    }
}

/// Returns whether a call in `pod` may connect to `process`. An unknown value may be the right one.
pub(crate) fn may_reach(command: &[InputLine], pod: &PodSpec, process: &ProcessConfig) -> bool {
    let network = NetworkSettings::of(process);
    let is_uncertain = process.is_uncertain();

    let mut host = "localhost";
    let mut port = "6379";
    // It is `None` if an unknown word may be `--tls`.
    let mut uses_tls = Some(false);
    for (option, value) in command
        .iter()
        .map(|word| word.text.as_str())
        .tuple_windows()
    {
        match option {
            "-h" => host = host_of(value),
            "-p" => port = value,
            "-s" => return is_uncertain || network.get("unixsocket").is_some(),
            // A URL is not examined, so it may be the right one.
            "-u" => return true,
            _ if value == "--tls" => uses_tls = Some(true),
            _ if is_unknown(value) && !is_listed(option, OPTIONS_WITH_VALUE) => uses_tls = None,
            _ => {}
        }
    }

    let is_local = is_loopback(host)
        || is_unknown(host)
        || ["0.0.0.0", pod.host_name.as_str()].contains(&host)
        || (pod.facts.has_address(host) && resolves_in_cluster(&pod.facts, host));

    // A port accepts either TLS or plain connections, and 0 disables it.
    let accepts = |is_tls: bool| {
        let listening_port = if process.is_sentinel && !is_tls && !process.sets("port") {
            Some(26379)
        } else {
            network.port(is_tls)
        };
        listening_port.is_none_or(|listening_port| {
            listening_port > 0
                && port
                    .parse::<u16>()
                    .ok()
                    .is_none_or(|dialled| dialled == listening_port)
        })
    };
    let listens = uses_tls.map_or(accepts(false) || accepts(true), accepts);
    let is_accepted = may_be_port(port) && listens && network.may_bind(host);
    is_local && (is_uncertain || is_accepted)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directive::ConfigDirective;

    #[test]
    fn a_call_reaches_a_process_only_at_its_host_and_port() {
        let mut pod = PodSpec {
            host_name: "db-1".to_owned(),
            ..PodSpec::default()
        };
        pod.facts.host = "db-1".to_owned();
        pod.facts.subdomain = Some("db".to_owned());
        for (options, is_sentinel, reaches) in [
            ("-e", false, true),
            ("-e", true, false),
            ("-p 26379", true, true),
            ("-p 6380", false, false),
            ("-p 66379", false, false),
            ("-h ‹ip.db-1› -p ‹PORT›", false, true),
            ("-h db-1.db", false, true),
            ("-h db-1.dx", false, false),
            ("-h db-0.db", false, false),
        ] {
            let words = format!("valkey-cli {options} ping").replace(' ', "\n");
            let command = InputPlace::default().with_lines(&words);
            let process = ProcessConfig {
                is_sentinel,
                ..ProcessConfig::default()
            };
            assert_eq!(may_reach(&command, &pod, &process), reaches, "{options}");
        }
    }

    #[test]
    fn a_call_needs_a_listener_with_its_transport_and_interface() {
        let pod = PodSpec {
            host_name: "db-1".to_owned(),
            ..PodSpec::default()
        };
        for (options, name, value, reaches) in [
            ("--tls", "port", "6379", false),
            ("-p 0", "port", "6379", false),
            ("-p valkey", "port", "6379", false),
            ("-p 6380 --tls", "tls-port", "6380", true),
            ("-p 6380 ‹FLAGS›", "tls-port", "6380", true),
            ("-p 6380 -a ‹PASSWORD›", "tls-port", "6380", false),
            ("-e", "bind", "‹ip.db-1›", false),
            ("-e", "bind", "‹ip.db-1› 127.0.0.1", true),
            ("-e", "bind", "‹BIND›", true),
            ("-e", "bind", "* -::*", true),
            ("-e", "bind", "0.0.0.0", true),
            ("-h db-1", "bind", "‹ip.db-1›", true),
            ("-h db-1", "bind", "127.0.0.1", false),
            ("-s /run/db", "port", "6379", false),
            ("-s /run/db", "unixsocket", "/run/db", true),
        ] {
            let place = InputPlace::default();
            let directive = ConfigDirective::new(&place, name, &[value]);
            let process = ProcessConfig::of_file(&place, vec![directive]);
            let words = format!("valkey-cli {options} ping").replace(' ', "\n");
            let command = place.with_lines(&words);
            assert_eq!(
                may_reach(&command, &pod, &process),
                reaches,
                "{options} with {name} {value}"
            );
        }
    }
}
