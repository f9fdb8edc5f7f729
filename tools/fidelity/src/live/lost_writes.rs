//! Detection of lost writes by comparing acknowledged writes with the keys' final values.
//!
//! A key shows only its last value. A `SET` is certainly lost if its key is missing, or holds a
//! value that was acknowledged before the `SET` was sent, which the `SET` would have overwritten.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rebound_engine::Time;
use rebound_host::reply::{Resp, write_of};
use rebound_sim::client::WriteRange;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::request::key;
use rebound_sim::valkey::{Command, CommandKind, Dataset, NodeId, ReplOp, Role, WriteId};

use super::context::LiveRunState;

/// Timeout for reading all keys of one server.
const TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Copy, Clone, Debug)]
struct SentWrite {
    key: u32,
    sent_at: Time,
    /// True if it was sent again. The retry may be executed long after the reply.
    repeated: bool,
}

/// The clients' writes in a live run.
#[derive(Debug, Default)]
pub struct LostWriteDetector {
    sets: BTreeMap<WriteId, SentWrite>,
    /// The acknowledgement time of each successful write.
    acknowledged_at: BTreeMap<WriteId, Time>,
    /// Keys that commands other than `SET` modify.
    otherwise_modified_keys: BTreeSet<u32>,
}

/// The values that a node returned for its keys.
type KeyValues = BTreeMap<u32, Resp>;

/// A node's final writes, whether it is a primary, and whether it is running.
pub type FinalNodeData = (Dataset, bool, bool);

impl LostWriteDetector {
    /// Records a command that a client sends.
    pub fn sent(&mut self, at: Time, command: Command) {
        if let Command::Set(key, write) = command {
            let set = SentWrite {
                key,
                sent_at: at,
                repeated: false,
            };
            let known = self.sets.entry(write);
            known.and_modify(|set| set.repeated = true).or_insert(set);
        } else if let Command::Incr(key, _)
        | Command::Del(key, _)
        | Command::LPush(key, _)
        | Command::BlPop { key, .. }
        | Command::Script(_, key) = command
        {
            self.otherwise_modified_keys.insert(key);
        }
    }

    /// Records the acknowledgement of a command with these writes.
    pub fn served(&mut self, at: Time, writes: WriteRange) {
        let first = writes.first.0;
        let all = first..first + u32::from(writes.count);
        self.acknowledged_at
            .extend(all.map(|write| (WriteId(write), at)));
    }

    /// Returns whether a node whose key holds `value` has certainly lost `set`.
    fn is_lost(&self, set: SentWrite, value: &Resp) -> bool {
        match value {
            Resp::Nil => true,
            Resp::Bulk(bytes) => {
                let last = write_of(bytes);
                let known = self.sets.get(&last).filter(|last| !last.repeated);
                let served = known.and(self.acknowledged_at.get(&last));
                served.is_some_and(|served| *served < set.sent_at)
            }
            // The key is on another cluster node, if it exists at all.
            Resp::Error(text) if text.starts_with("MOVED ") => true,
            // Any other reply says nothing about the key.
            Resp::Simple(_) | Resp::Error(_) | Resp::Int(_) | Resp::Array(_) => false,
        }
    }

    /// Returns the acknowledged writes that a node with these values has not certainly lost.
    fn surviving_writes(&self, values: &KeyValues) -> Dataset {
        let mut data = Dataset::default();
        for write in self.acknowledged_at.keys() {
            let set = self.sets.get(write);
            let set = set.filter(|set| !self.otherwise_modified_keys.contains(&set.key));
            let lost = set.is_some_and(|set| {
                let value = values.get(&set.key);
                value.is_some_and(|value| self.is_lost(*set, value))
            });
            if !lost {
                // The key does not matter: the checks look only at the set of writes.
                let _ = data.apply(ReplOp::Set(0, *write));
            }
        }
        data
    }

    /// Reads every key that clients have set, and returns each node's final state.
    pub async fn read(&self, context: &LiveRunState) -> Vec<FinalNodeData> {
        let keys: BTreeSet<u32> = if operator_removes(&context.plan) {
            BTreeSet::new()
        } else {
            self.sets.values().map(|set| set.key).collect()
        };
        let mut nodes = Vec::new();
        for node in context.ids() {
            let runs = context.is_running(node);
            let asked = tokio::time::timeout(TIMEOUT, values(context, node, &keys));
            let values = if runs {
                // No loss can be proved for a node that does not respond.
                asked.await.ok().and_then(Result::ok).unwrap_or_default()
            } else {
                KeyValues::new()
            };
            let primary = context.node(node).status.get().role == Role::Primary;
            nodes.push((self.surviving_writes(&values), primary, runs));
        }
        nodes
    }
}

async fn values(
    context: &LiveRunState,
    node: NodeId,
    keys: &BTreeSet<u32>,
) -> std::io::Result<KeyValues> {
    let mut conn = context.connect(node).await?;
    let cluster = context.plan.cluster.as_ref();
    if cluster.is_some() {
        // Otherwise a replica would redirect the reads.
        conn.request("READONLY").await?;
    }
    let asked: Vec<Vec<String>> = keys
        .iter()
        .map(|number| vec!["GET".to_owned(), key(*number, cluster)])
        .collect();
    conn.send(&asked).await?;
    let mut values = KeyValues::new();
    for key in keys {
        values.insert(*key, conn.read_reply().await?);
    }
    Ok(values)
}

/// Returns whether the operator deletes keys, so that a missing key proves nothing.
fn operator_removes(plan: &Plan) -> bool {
    let removing = [
        CommandKind::Del,
        CommandKind::FlushAll,
        CommandKind::PExpire,
    ];
    plan.operators_commands()
        .any(|command| removing.contains(&command.kind()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Time {
        Time(ms * 1_000_000)
    }

    /// Returns two sequential writes to one key, and a third that overlaps the second.
    fn written() -> LostWriteDetector {
        let mut written = LostWriteDetector::default();
        for (write, sent, served) in [(1, 10, 20), (2, 30, 50), (3, 40, 60)] {
            written.sent(at(sent), Command::Set(7, WriteId(write)));
            let writes = WriteRange {
                first: WriteId(write),
                count: 1,
            };
            written.served(at(served), writes);
        }
        written
    }

    /// Returns the writes that survive on a node whose key holds `value`.
    fn surviving_writes(written: &LostWriteDetector, value: Resp) -> Vec<u32> {
        let data = written.surviving_writes(&KeyValues::from([(7, value)]));
        (1..=3).filter(|write| data.has(WriteId(*write))).collect()
    }

    #[test]
    fn a_write_is_lost_if_an_older_one_is_there() {
        let value = |text: &str| Resp::Bulk(text.as_bytes().to_vec());
        let mut written = written();
        assert_eq!(surviving_writes(&written, value("1")), [1]);
        assert_eq!(surviving_writes(&written, value("2")), [1, 2, 3]);
        assert_eq!(surviving_writes(&written, value("3")), [1, 2, 3]);
        assert_eq!(surviving_writes(&written, value("x")), [1, 2, 3]);
        assert_eq!(surviving_writes(&written, Resp::Nil), Vec::<u32>::new());
        assert_eq!(
            surviving_writes(&written, Resp::Error("LOADING …".to_owned())),
            [1, 2, 3]
        );
        // After a retry, the first write may have been executed last.
        written.sent(at(25), Command::Set(7, WriteId(1)));
        assert_eq!(surviving_writes(&written, value("1")), [1, 2, 3]);
        written.sent(at(5), Command::Del(7, WriteId(9)));
        assert_eq!(surviving_writes(&written, Resp::Nil), [1, 2, 3]);
    }
}
