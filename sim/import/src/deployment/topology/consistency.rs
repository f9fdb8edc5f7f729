//! Checks that the replies describe one deployment, by their roles and replication IDs.

use itertools::Itertools;

use super::ImportedNode;
use crate::files::InfoOutput;
use crate::notes::ImportNotes;

fn is_unlinked(info: &InfoOutput) -> bool {
    info.get("master_link_status") == Some("down")
}

/// Notes an unknown for each server whose own `INFO` contradicts its place among the `nodes`.
pub fn check(
    nodes: &[ImportedNode],
    infos: &[InfoOutput],
    is_cluster: bool,
    notes: &mut ImportNotes,
) {
    let mut report = |fact: String| {
        notes.unknown(format!(
            "The replies do not describe one settled deployment: {fact}. Check the announced \
             addresses and any tunnel, or ask again once replication works."
        ));
    };
    let info_of = |name: &str| infos.iter().find(|info| info.server() == Some(name));
    let history_of = |name: &str| info_of(name)?.get("master_replid");
    // A manifest has the roles from before any failover.
    for node in nodes
        .iter()
        .filter(|it| is_cluster || it.settings.container.is_none())
    {
        let (name, Some(info)) = (&node.name, info_of(&node.name)) else {
            continue;
        };
        let differs = |primary| {
            history_of(name)
                .zip(history_of(primary))
                .is_some_and(|(own, other)| own != other)
        };
        match (node.replica_of.as_deref(), info.get("role")) {
            (None, Some("slave")) => {
                report(format!("the primary {name} says that it is a replica"))
            }
            (Some(primary), role)
                if role == Some("master") || is_unlinked(info) || differs(primary) =>
            {
                return report(format!("{name} does not replicate {primary}"));
            }
            _ => {}
        }
    }
    let linked = infos.iter().filter(|it| !is_cluster && !is_unlinked(it));
    let primaries = linked.clone().filter(|it| it.get("role") == Some("master"));
    let mut names = primaries.filter_map(InfoOutput::server).unique();
    if names.clone().count() > 1 {
        report(format!("{} are primaries", names.join(" and ")));
    } else if nodes[0].settings.container.is_some() && infos.iter().any(is_unlinked) {
        report("a replica has no link to its primary".to_owned());
    } else if !linked.filter_map(|it| it.get("master_replid")).all_equal() {
        report("the servers have different replication IDs".to_owned());
    }
}
