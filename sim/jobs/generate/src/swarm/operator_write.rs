//! Builds the injection in which the operator writes a key and waits for the replicas.

use rebound_sim::valkey::HashSlot;
use serde_json::{Value, json};

use super::injection::InjectedAction;
use super::site::FaultTargetContext;
use crate::draw::Draw;

/// The number of hash tags among which a key of the node's shard is sought.
const TAGS: u32 = 1_000;

impl FaultTargetContext<'_> {
    /// Sends `SET` and `WAIT` to the node, whatever its role. No client uses the key.
    pub(super) fn operator_write(&self, draw: &mut Draw) -> InjectedAction {
        let shard = Some(self.plan.root_of(self.node));
        let tag = self.plan.cluster.as_ref().and_then(|cluster| {
            (0..TAGS).find(|tag| cluster.initial_owner(HashSlot::of_key(*tag, 1)) == shard)
        });
        let key = format!("{{{}}}:operator", tag.unwrap_or(0));
        let value = format!("v{}", draw.between(0, 999_999));
        // Replicas acknowledge once a second, so some waits outlast that.
        let [replicas, timeout] = [2, 1_500].map(|most| draw.between(1, most).to_string());
        let mut run = Vec::new();
        if self.plan.cluster.is_some() {
            run.push(json!(draw.one_of(&["READONLY", "READWRITE"])));
        }
        run.extend(wrap_command(&["SET", &key, &value], &[&key], draw));
        run.extend(wrap_command(&["WAIT", &replicas, &timeout], &[], draw));
        InjectedAction::new(json!({"send": {"node": self.name(self.node), "run": run}}))
    }
}

/// Returns a command as it is, in a transaction, or in a script with or without a shebang.
fn wrap_command(words: &[&str], keys: &[&str], draw: &mut Draw) -> Vec<Value> {
    match draw.between(0, 4) {
        0 | 1 => vec![json!(words)],
        2 => vec![json!("MULTI"), json!(words), json!("EXEC")],
        _ => {
            let shebang = draw.one_of(&["", "#!lua\n"]);
            let script = format!("{shebang}return redis.call('{}')", words.join("', '"));
            let count = keys.len().to_string();
            let mut eval = vec!["EVAL", script.as_str(), count.as_str()];
            eval.extend_from_slice(keys);
            vec![json!(eval)]
        }
    }
}
