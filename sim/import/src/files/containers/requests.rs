//! Classifies the calls of `valkey-cli` in a container's scripts.

use itertools::Itertools;

use crate::source::{InputLine, InputPlace, is_listed};
use crate::template::address_of;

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
pub enum CliRequest {
    /// A `PING` to the container's own server.
    LocalPing,
    Query,
    CreateCluster(ClusterCreation),
    /// Anything else.
    Change,
}

impl CliRequest {
    /// Classifies a whole `command` on the machine `host_name`.
    pub fn classify(command: &[InputLine], host_name: &str) -> CliRequest {
        let mut words = command[1..]
            .iter()
            .map(|word| word.text.to_ascii_lowercase());
        let (mut operands, mut is_local, mut replicas) = (Vec::new(), true, Some(0));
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
