//! The commands of a `reshard` step in RESP, spelled as `valkey-cli` 9.1.0 spells them, and the
//! decoding of their replies.

use rebound_formats::cluster_nodes::ClusterNodesLine;
use rebound_sim::real::reshard::{
    ClusterNodesEntry, ClusterNodesView, KEYS_PER_MIGRATE, MIGRATE_TIMEOUT_MS, ReshardReply,
    ReshardRequest,
};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::request::{self, cluster_id};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{HashSlot, NodeId, SetSlot, SlotRange};

use super::operator::{OperatorCommand, to_printable_line};
use crate::hosted::cluster_ids::ClusterIds;
use crate::reply::Resp;

/// Returns the words of a request. Those of `MIGRATE` end before its keys. `address` returns the
/// host and port at which a node listens.
pub(crate) fn request_words(
    plan: &Plan,
    request: ReshardRequest,
    address: impl Fn(NodeId) -> (String, u16),
) -> Vec<String> {
    let text = match request {
        ReshardRequest::Info => "INFO".to_owned(),
        ReshardRequest::Nodes => "CLUSTER NODES".to_owned(),
        ReshardRequest::Slots => "CLUSTER SLOTS".to_owned(),
        ReshardRequest::Databases => "CONFIG GET cluster-databases".to_owned(),
        ReshardRequest::Select(database) => format!("SELECT {database}"),
        ReshardRequest::ListKeys(slot) => {
            format!("CLUSTER GETKEYSINSLOT {} {KEYS_PER_MIGRATE}", slot.0)
        }
        ReshardRequest::SetSlot(slot, subcommand) => {
            let state = match subcommand {
                SetSlot::Importing(node) => format!("importing {}", cluster_id(node)),
                SetSlot::Migrating(node) => format!("migrating {}", cluster_id(node)),
                SetSlot::Node(node) => format!("node {}", cluster_id(node)),
                SetSlot::Stable => "stable".to_owned(),
            };
            format!("CLUSTER SETSLOT {} {state}", slot.0)
        }
        ReshardRequest::Migrate(target, database) => {
            let (host, port) = address(target);
            let numbers =
                [u32::from(port), database, MIGRATE_TIMEOUT_MS].map(|number| number.to_string());
            let [port, database, timeout] = numbers;
            let mut words = vec![
                "MIGRATE".to_owned(),
                host,
                port,
                String::new(),
                database,
                timeout,
            ];
            words.extend(plan.access_of(InstanceId::Node(target)).migrate_login());
            words.push("KEYS".to_owned());
            return words;
        }
    };
    text.split(' ').map(str::to_owned).collect()
}

/// Returns the line of a replay that shows a command, without its password.
pub(crate) fn describe(plan: &Plan, command: &OperatorCommand) -> String {
    let words = command.words.iter().map(|word| match word.as_str() {
        "" => "\"\"".to_owned(),
        word => word.to_owned(),
    });
    let mut words: Vec<String> = words.collect();
    if command.moved_keys.is_some() {
        // The login stands between the timeout and `KEYS`.
        words.drain(6..words.len() - 1);
    }
    words.extend(
        command
            .keys
            .iter()
            .map(|key| key.escape_ascii().to_string()),
    );
    format!(
        "(the resharding sends {})",
        to_printable_line(plan, &words.join(" "))
    )
}

/// Returns the number of a modelled client's key, if `name` is one.
pub(crate) fn key_number(plan: &Plan, name: &[u8]) -> Option<u32> {
    let name = str::from_utf8(name).ok()?;
    let number = name.rsplit(':').next()?.parse().ok()?;
    (request::key(number, plan.cluster.as_ref()) == name).then_some(number)
}

/// Returns the keys in a reply to `CLUSTER GETKEYSINSLOT`, which need not be text.
pub(crate) fn listed_keys(reply: &Resp) -> Vec<Vec<u8>> {
    let bytes_of = |item: &Resp| {
        let Resp::Bulk(bytes) = item else {
            return None;
        };
        Some(bytes.clone())
    };
    elements(reply).iter().filter_map(bytes_of).collect()
}

fn elements(reply: &Resp) -> &[Resp] {
    reply.items().unwrap_or_default()
}

/// Returns the parts of a reply that the resharding reads.
pub(crate) fn decode_reply(
    plan: &Plan,
    ids: &ClusterIds,
    request: ReshardRequest,
    reply: &Resp,
) -> ReshardReply {
    if let Resp::Error(error) = reply {
        return ReshardReply::Error(to_printable_line(plan, error));
    }
    match request {
        ReshardRequest::Nodes => {
            ReshardReply::Nodes(decode_nodes(ids, &reply.text().unwrap_or_default()))
        }
        ReshardRequest::ListKeys(_) => ReshardReply::Count(elements(reply).len() as u32),
        // A server before 9.0 returns an empty list.
        ReshardRequest::Databases => {
            let value = elements(reply).get(1).and_then(Resp::text);
            ReshardReply::Count(value.and_then(|text| text.parse().ok()).unwrap_or(1))
        }
        ReshardRequest::Slots => {
            let range_of = |entry: &Resp| {
                let [Resp::Int(first), Resp::Int(last), ..] = elements(entry) else {
                    return None;
                };
                Some(to_range((
                    u16::try_from(*first).ok()?,
                    u16::try_from(*last).ok()?,
                )))
            };
            ReshardReply::ServedSlots(elements(reply).iter().filter_map(range_of).collect())
        }
        ReshardRequest::Info
        | ReshardRequest::SetSlot(..)
        | ReshardRequest::Select(_)
        | ReshardRequest::Migrate(..) => ReshardReply::Ok,
    }
}

fn to_range((first, last): (u16, u16)) -> SlotRange {
    SlotRange {
        first: HashSlot(first),
        last: HashSlot(last),
    }
}

/// Decodes `CLUSTER NODES`. A node in a handshake has a temporary ID, and is left out.
fn decode_nodes(ids: &ClusterIds, text: &str) -> ClusterNodesView {
    let mut view = ClusterNodesView::default();
    for line in text.lines().filter_map(ClusterNodesLine::parse) {
        // An open slot is written `[slot->-id]` or `[slot-<-id]`.
        let open_slot = |word: &str| word.strip_prefix('[')?.split('-').next()?.parse().ok();
        view.open_slots
            .extend(line.slot_words().filter_map(open_slot).map(HashSlot));

        if let Some(node) = ids.node(line.id) {
            view.members.push(ClusterNodesEntry {
                node,
                is_replica: !line.is_primary(),
                is_failed: line.has_flag("fail") || line.has_flag("noaddr"),
                slots: line.slot_ranges().flatten().map(to_range).collect(),
            });
        }
    }
    view
}
