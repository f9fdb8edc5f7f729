//! A command as the words that a real server takes.

use super::cluster_plan::ClusterPlan;
use super::plan::MONITORED;
use rebound_engine::Duration;
use rebound_server::sentinel::{EVENTS, Query};
use rebound_server::valkey::{
    Addr, AddressBook, ClusterFailover, Command, ErrorKind, HashSlot, NodeId, Relation, Script,
    SetSlot, Shutdown, SlotRange, UnblockReason, WriteId,
};

/// Why a command cannot be sent to a real server.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum NoWords {
    /// It is one of those that servers say to each other.
    ServersOwn,
    /// It calls a function, and no functions are loaded.
    Functions,
    /// It is a real client's, and only its module has the words.
    Modules,
}

impl NoWords {
    /// The reason in words.
    pub const fn reason(self) -> &'static str {
        match self {
            NoWords::ServersOwn => "only servers send it, to each other",
            NoWords::Modules => "a real client said it",
            NoWords::Functions => "no functions are loaded into real servers",
        }
    }
}

/// What a written string looks like on a real server: the write's number, so that a reply tells
/// which write it was. What no application asked for is `x`.
pub fn value(write: WriteId) -> String {
    if write == WriteId::NONE {
        "x".to_owned()
    } else {
        write.0.to_string()
    }
}

/// A key's name. In a cluster it has the hash tag by which its slot is found (`HashSlot::of_key`).
pub fn key(key: u32, cluster: Option<&ClusterPlan>) -> String {
    match cluster {
        Some(cluster) => format!("{{{}}}:{key}", key / cluster.keys_per_tag),
        None => key.to_string(),
    }
}

/// A node's id in a real cluster. Ids are in the order of the nodes, as in the model: ranks and
/// collisions of epochs are decided by them.
pub fn cluster_id(node: NodeId) -> String {
    format!("{:040x}", u64::from(node.0) + 1)
}

fn words<const N: usize>(parts: [&str; N]) -> Vec<String> {
    parts.map(str::to_owned).to_vec()
}

/// A command's words, in a cluster or not. `address` translates an address of the plan for a real
/// server.
///
/// # Errors
/// If nobody but servers says it, or it needs a function.
pub fn request(
    command: Command,
    cluster: Option<&ClusterPlan>,
    address: impl Fn(Addr) -> (String, u16),
) -> Result<Vec<String>, NoWords> {
    let called = |number: u32| key(number, cluster);
    let name = command.kind().name().split(' ').map(str::to_owned);
    let arguments = match command {
        Command::Get(key)
        | Command::Incr(key, _)
        | Command::Del(key, _)
        | Command::PfCount(key)
        | Command::ObjectEncoding(key)
        | Command::Watch(key) => words([&called(key)]),
        Command::MGet(first, more) => {
            let keys = first..=first.saturating_add(u32::from(more));
            keys.map(called).collect()
        }
        Command::Set(key, write) | Command::LPush(key, write) | Command::RPush(key, write) => {
            words([&called(key), &value(write)])
        }
        Command::BlPop {
            key, timeout_ms, ..
        } => words([&called(key), &seconds(timeout_ms)]),
        // All events of a Sentinel.
        Command::Subscribe(EVENTS) => return Ok(words(["PSUBSCRIBE", "*"])),
        Command::Subscribe(channel) => words([&channel.to_string()]),
        Command::Publish(channel) => words([&channel.to_string(), "x"]),
        Command::Wait {
            replicas,
            timeout_ms,
        } => words([&replicas.to_string(), &timeout_ms.to_string()]),
        Command::ClientPause(kind, ms) => words([&ms.to_string(), kind.name()]),
        Command::ConfigSet(setting) => words([setting.parameter.name(), &setting.text()]),
        Command::ClientKill(kind) => words(["TYPE", kind.name()]),
        Command::Failover {
            to,
            force,
            timeout_ms,
        } => {
            let mut said = Vec::new();
            if let Some(to) = to {
                said.push("TO".to_owned());
                said.extend(host_and_port(address(to)));
            }
            if force {
                said.push("FORCE".to_owned());
            }
            if let Some(timeout) = timeout_ms {
                said.extend(words(["TIMEOUT", &timeout.to_string()]));
            }
            said
        }
        Command::FailoverAbort | Command::ShutdownAbort => words(["ABORT"]),
        Command::FailoverMalformed(error) => malformed(error),
        Command::ReplicaOf(None) => words(["NO", "ONE"]),
        Command::ReplicaOf(Some(to)) => host_and_port(address(to)).to_vec(),
        Command::XAdd(key, write) => words([&called(key), "*", "f", &value(write)]),
        Command::XRead(key) => words(["STREAMS", &called(key), "0"]),
        Command::XReadBlock { key, timeout_ms } => {
            let (key, wait) = (called(key), timeout_ms.to_string());
            words(["BLOCK", &wait, "STREAMS", &key, "$"])
        }
        Command::PExpire(key, ms) => words([&called(key), &ms.to_string()]),
        Command::Sentinel(Query::PrimaryAddress) => words(["GET-MASTER-ADDR-BY-NAME", MONITORED]),
        Command::Sentinel(Query::Primaries) => words(["MASTERS"]),
        Command::Scan => words(["0"]),
        Command::Keys => words(["*"]),
        Command::ClusterFailover(how) => taking_over(how),
        Command::ClusterSetSlot(slot, what) => owning(slot, what),
        Command::ClusterMigrateSlots(slots, target) => migrating(slots, target),
        Command::ClusterPeer(how, node) => about(how, node, &address),
        Command::Shutdown(how) => ending(how),
        Command::ClientUnblock(id, why) => unblocking(id, why),
        Command::Multi
        | Command::Exec
        | Command::Discard
        | Command::Ping
        | Command::Info
        | Command::Role
        | Command::ClientCapa
        | Command::ClientUnpause
        | Command::ConfigRewrite
        | Command::ReadOnly
        | Command::ReadWrite
        | Command::Asking
        | Command::ClusterSlots
        | Command::ClusterNodes
        | Command::ClusterShards
        | Command::ClusterCancelSlotMigrations
        | Command::ClusterBumpEpoch
        | Command::DbSize
        | Command::FlushAll(_)
        | Command::Unwatch
        | Command::Reset => Vec::new(),
        // These are not what their kind's name says.
        Command::Script(script, key) => return scripted(script, called(key)),
        Command::ClientCapaUnknown => return Ok(words(["CLIENT", "CAPA", "nothing"])),
        Command::ClientCapaBare => return Ok(words(["CLIENT", "CAPA"])),
        Command::Auth
        | Command::ReplConfCapaDualChannel
        | Command::ReplConfAddress(_)
        | Command::ReplConfCapa
        | Command::ReplConfVersion
        | Command::ReplConfAck(_)
        | Command::ClusterSyncSlots(_)
        | Command::Hello(_)
        | Command::Sentinel(Query::IsPrimaryDown { .. })
        | Command::Psync { .. } => return Err(NoWords::ServersOwn),
        Command::Module(..) => return Err(NoWords::Modules),
    };
    Ok(name.chain(arguments).collect())
}

fn unblocking(id: u32, why: UnblockReason) -> Vec<String> {
    let why = match why {
        UnblockReason::Timeout => "TIMEOUT",
        UnblockReason::Error => "ERROR",
    };
    words([&id.to_string(), why])
}

fn host_and_port((host, port): (String, u16)) -> [String; 2] {
    [host, port.to_string()]
}

/// By its address a node is met, and by its id it is known.
fn about(how: Relation, node: NodeId, address: impl Fn(Addr) -> (String, u16)) -> Vec<String> {
    match how {
        Relation::Meet => host_and_port(address(AddressBook::of(node))).to_vec(),
        Relation::Forget | Relation::Replicate => words([&cluster_id(node)]),
    }
}

/// What follows `CLUSTER FAILOVER`.
fn taking_over(how: ClusterFailover) -> Vec<String> {
    match how {
        ClusterFailover::Agreed => Vec::new(),
        ClusterFailover::Force => words(["FORCE"]),
        ClusterFailover::Takeover => words(["TAKEOVER"]),
    }
}

/// What follows `CLUSTER SETSLOT`.
fn owning(slot: HashSlot, what: SetSlot) -> Vec<String> {
    let slot = slot.0.to_string();
    match what {
        SetSlot::Migrating(to) => words([&slot, "MIGRATING", &cluster_id(to)]),
        SetSlot::Importing(from) => words([&slot, "IMPORTING", &cluster_id(from)]),
        SetSlot::Node(owner) => words([&slot, "NODE", &cluster_id(owner)]),
        SetSlot::Stable => words([&slot, "STABLE"]),
    }
}

/// What follows `CLUSTER MIGRATESLOTS`.
fn migrating(slots: SlotRange, target: NodeId) -> Vec<String> {
    let (first, last) = (slots.first.0.to_string(), slots.last.0.to_string());
    words(["SLOTSRANGE", &first, &last, "NODE", &cluster_id(target)])
}

/// What follows `SHUTDOWN`.
fn ending(how: Shutdown) -> Vec<String> {
    let Shutdown {
        nosave,
        now,
        failover,
    } = how;
    let all = [(nosave, "NOSAVE"), (now, "NOW"), (failover, "FAILOVER")];
    let said = all.into_iter().filter(|(said, _)| *said);
    said.map(|(_, word)| word.to_owned()).collect()
}

/// A script with its text and its key.
fn scripted(script: Script, key: String) -> Result<Vec<String>, NoWords> {
    const GET: &str = "return redis.call('GET',KEYS[1])";
    const SET: &str = "return redis.call('SET',KEYS[1],'x')";
    let (name, text) = match script {
        Script::Get => ("EVAL", GET.to_owned()),
        Script::Set(_) => ("EVAL", SET.to_owned()),
        Script::ShebangSet(_) => ("EVAL", format!("#!lua\n{SET}")),
        Script::NoWritesGet => ("EVAL", format!("#!lua flags=no-writes\n{GET}")),
        Script::RoGet => ("EVAL_RO", GET.to_owned()),
        Script::FunctionSet(_) | Script::FunctionGet | Script::FunctionRoGet => {
            return Err(NoWords::Functions);
        }
    };
    Ok(words([name, &text, "1", &key]))
}

/// What follows `FAILOVER` if it is answered by this error because of its arguments.
fn malformed(error: ErrorKind) -> Vec<String> {
    if error == ErrorKind::FailoverTimeout {
        words(["TIMEOUT", "0"])
    } else if error == ErrorKind::NotAnInteger {
        words(["TIMEOUT", "soon"])
    } else {
        words(["NOW"])
    }
}

/// Milliseconds as the seconds that `BLPOP` takes.
fn seconds(ms: u32) -> String {
    let text = Duration::millis(u64::from(ms)).as_nanos();
    let (whole, rest) = (text / 1_000_000_000, text % 1_000_000_000 / 1_000_000);
    if rest == 0 {
        whole.to_string()
    } else {
        format!("{whole}.{rest:03}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(command: Command) -> String {
        let at = |addr: Addr| ("127.0.0.1".to_owned(), 7000 + addr.0);
        request(command, None, at).expect("it has words").join(" ")
    }

    #[test]
    fn commands_are_said_as_servers_take_them() {
        let failover = Command::Failover {
            to: Some(Addr(1)),
            force: true,
            timeout_ms: Some(100),
        };
        assert_eq!(
            said(failover),
            "FAILOVER TO 127.0.0.1 7001 FORCE TIMEOUT 100"
        );
        assert_eq!(said(Command::ReplicaOf(None)), "REPLICAOF NO ONE");
        assert_eq!(
            said(Command::ReplicaOf(Some(Addr(0)))),
            "REPLICAOF 127.0.0.1 7000"
        );
        assert_eq!(said(Command::Set(1, WriteId::NONE)), "SET 1 x");
        assert_eq!(said(Command::Set(1, WriteId(70))), "SET 1 70");
        assert_eq!(said(Command::MGet(3, 2)), "MGET 3 4 5");
        assert_eq!(said(Command::Info), "INFO replication");
        assert_eq!(said(Command::ClientCapa), "CLIENT CAPA redirect");
        assert_eq!(said(Command::ClientCapaBare), "CLIENT CAPA");
        assert_eq!(said(Command::ObjectEncoding(3)), "OBJECT ENCODING 3");
        assert_eq!(
            said(Command::FailoverMalformed(ErrorKind::FailoverTimeout)),
            "FAILOVER TIMEOUT 0"
        );
        assert_eq!(said(Command::Scan), "SCAN 0");
        let at_once = Shutdown {
            nosave: true,
            now: true,
            failover: false,
        };
        assert_eq!(said(Command::Shutdown(at_once)), "SHUTDOWN NOSAVE NOW");
        let pop = |timeout_ms| Command::BlPop {
            key: 9,
            timeout_ms,
            write: WriteId(0),
        };
        assert_eq!(said(pop(0)), "BLPOP 9 0");
        assert_eq!(said(pop(1_050)), "BLPOP 9 1.050");
    }

    #[test]
    fn what_only_servers_say_has_no_words() {
        let at = |_| (String::new(), 0);
        let said = request(Command::ReplConfCapa, None, at);
        assert_eq!(said, Err(NoWords::ServersOwn));
    }

    #[test]
    fn a_cluster_is_told_of_tags_and_ids() {
        let cluster = ClusterPlan {
            slots: Vec::new(),
            alone: Vec::new(),
            loaded: false,
            keys_per_tag: 100,
        };
        let said = |command| {
            let words = request(command, Some(&cluster), |_| (String::new(), 0));
            words.expect("it has words").join(" ")
        };
        assert_eq!(said(Command::MGet(199, 1)), "MGET {1}:199 {2}:200");
        let owner = SetSlot::Node(NodeId(1));
        assert_eq!(
            said(Command::ClusterSetSlot(HashSlot(7), owner)),
            format!("CLUSTER SETSLOT 7 NODE {}2", "0".repeat(39))
        );
        let force = Command::ClusterFailover(ClusterFailover::Force);
        assert_eq!(said(force), "CLUSTER FAILOVER FORCE");
        assert_eq!(said(Command::ClusterSlots), "CLUSTER SLOTS");
    }
}
