//! Releases untimed `BLPOP` calls when the workload ends. The model's servers answer them as if
//! they had timed out, and `CLIENT UNBLOCK` does the same on real servers.

use std::time::Duration;

use rebound_sim::client::Workload;
use rebound_sim::valkey::NodeId;

use super::context::LiveRunState;

/// Timeout for each server, because a stopped one does not reply.
const TIMEOUT: Duration = Duration::from_millis(200);

/// Unblocks every `BLPOP`, if the workload has any without a timeout.
pub(crate) async fn unblock_pops(context: &LiveRunState) {
    let endless = |workload: &Workload| workload.mix.blpop > 0 && workload.blpop_timeout.0 == 0;
    let mut groups = context.plan.groups.iter();
    if !groups.any(|group| endless(&group.workload)) {
        return;
    }
    for node in context.ids() {
        if context.is_running(node) {
            // The caller retries, so a server that does not reply now is asked again.
            let _ = tokio::time::timeout(TIMEOUT, unblock(context, node)).await;
        }
    }
}

async fn unblock(context: &LiveRunState, node: NodeId) -> std::io::Result<()> {
    let mut conn = context.connect(node).await?;
    let clients = conn.request_text("CLIENT LIST").await?;
    for id in clients_blocked_in_pop(&clients.unwrap_or_default()) {
        conn.request(&format!("CLIENT UNBLOCK {id} TIMEOUT"))
            .await?;
    }
    Ok(())
}

/// Returns the IDs of the clients in `CLIENT LIST` that are blocked in `BLPOP`.
fn clients_blocked_in_pop(clients: &str) -> impl Iterator<Item = &str> {
    clients.lines().filter_map(|client| {
        let field = |name: &str| {
            let mut fields = client.split(' ').filter_map(|field| field.split_once('='));
            fields.find(|(key, _)| *key == name).map(|(_, value)| value)
        };
        let blocked = field("flags")?.contains('b') && field("cmd")? == "blpop";
        blocked.then(|| field("id")).flatten()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_blocked_pops_are_unblocked() {
        let clients = "id=3 addr=1:2 flags=b cmd=blpop user=default\n\
                       id=4 addr=1:3 flags=N cmd=blpop user=default\n\
                       id=5 addr=1:4 flags=b cmd=xread user=default\n";
        assert_eq!(clients_blocked_in_pop(clients).collect::<Vec<_>>(), ["3"]);
    }
}
