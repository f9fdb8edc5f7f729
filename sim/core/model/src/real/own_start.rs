//! The start of a deployment from its own settings, at its own addresses, outside any scenario.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};

use rebound_engine::Duration;

/// The name and the password of the account that each process has for Rebound's requests.
pub const ACCOUNT: &str = "rebound-start";

/// The processes of a deployment, and the network between them.
pub struct OwnStart {
    /// The first is the primary that crashes.
    pub processes: Vec<OwnProcess>,
    /// The name under which the Sentinels monitor that primary, if there are any.
    pub service: Option<String>,
    /// True if the servers are the nodes of a cluster, which has yet to be formed.
    pub is_cluster: bool,
    /// The address of each host name, in lower case.
    pub names: BTreeMap<String, Ipv4Addr>,
    /// The machine from which a client connects.
    pub client: Ipv4Addr,
    /// The time in which the processes must have found each other.
    pub time_to_connect: Duration,
    /// The time in which a failover must have ended, with all its retries.
    pub time_to_fail_over: Duration,
    /// The version that the servers should have.
    pub version: &'static str,
}

/// A server or a Sentinel.
pub struct OwnProcess {
    /// The name by which the user knows it, such as that of its file.
    pub name: String,
    /// Its part in the deployment at the start.
    pub role: OwnRole,
    /// The address of its machine. Processes with the same one share the loopback interface.
    pub machine: Ipv4Addr,
    /// The address at which an operator expects it.
    pub address: SocketAddrV4,
    /// The value of `cluster-port`, if it has one.
    pub bus_port: Option<u16>,
    /// False if `replica-announced` keeps Sentinel from listing it.
    pub is_announced: bool,
    /// The text of its configuration file.
    pub config: String,
    /// The new name of each renamed command, by its standard name in upper case.
    pub renamed_commands: BTreeMap<String, String>,
}

/// The part that a process has at the start.
#[derive(Copy, Clone, PartialEq, Eq)]
pub enum OwnRole {
    /// A server that replicates no other.
    Primary,
    /// A replica of the process with this index.
    Replica(usize),
    /// A Sentinel.
    Sentinel,
}

/// A part of the procedure that a deployment must pass.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum StartStage {
    /// Each process accepts its settings.
    Launch,
    /// The processes find each other, and a client is served.
    Health,
    /// A replica replaces the crashed primary.
    Crash,
    /// The deployment is healthy again with the restarted server.
    Return,
    /// It is also healthy after a planned failover to that server.
    Failback,
}

/// The result of an [`OwnStart`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OwnStartResult {
    /// The deployment has passed every stage that applies, of which this is the last.
    Passed(StartStage),
    /// The deployment has not passed a stage.
    Failed {
        /// That stage.
        stage: StartStage,
        /// The symptom at its end, with a reply or a log line, as sentences.
        evidence: String,
    },
}
