//! Tests at the end of a run that each append-only file holds its node's data.
//!
//! A node that restarts from a wrong file gives its replicas the same wrong data, so no comparison
//! between nodes can find a defect in writing, rewriting or truncating the file.

use rebound_sim::real::{Context, Effect, ServerError};
use rebound_sim::results::Cause;
use rebound_sim::scenario::Plan;

use crate::hosted::deployment::RealServerDeployment;
use crate::hosted::keyspace::{KeyspaceSnapshot, query};
use crate::info;
use crate::reply::Resp;

/// The fields of `INFO persistence` of a node whose file is complete.
const COMPLETE_AOF: [(&str, &str); 6] = [
    ("loading", "0"),
    ("aof_enabled", "1"),
    ("aof_rewrite_in_progress", "0"),
    ("aof_rewrite_scheduled", "0"),
    ("aof_last_bgrewrite_status", "ok"),
    ("aof_last_write_status", "ok"),
];

/// Returns whether the runs of `plan` end with a reload, which needs the `DEBUG` command. Only
/// `exercise` makes data that are varied enough to be worth it.
pub(in crate::hosted) fn reloads_aof(plan: &Plan) -> bool {
    !plan.real.exercises.is_empty()
}

impl RealServerDeployment {
    /// Makes each node with an append-only file load it, and reports any change of its data.
    pub(in crate::hosted) fn check_aof_reloads(
        &mut self,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        if !reloads_aof(&self.plan) {
            return Ok(());
        }
        for index in 0..self.plan.nodes.len() {
            let Some([before, after]) = self.reload_aof(index, context)? else {
                continue;
            };
            if let Some(found) = before.differences(&after, false).into_iter().next() {
                let subject = if found.is_key { "key " } else { "" };
                let [before, after] = [found.at_primary, found.at_replica]
                    .map(|value| value.unwrap_or_else(|| "missing".to_owned()));
                let why = format!(
                    "The append-only file of {} does not hold its data: {subject}{} was {before} \
                     in memory, and is {after} after DEBUG LOADAOF.",
                    self.servers[index].name, found.key
                );
                (context.effects).push(Effect::Violation(Cause::DifferentAfterReload, why));
            }
        }
        Ok(())
    }

    /// Returns a node's data before and after it loads its file, if it has a complete one.
    fn reload_aof(
        &mut self,
        index: usize,
        context: &mut Context<'_>,
    ) -> Result<Option<[KeyspaceSnapshot; 2]>, ServerError> {
        let server = &self.servers[index];
        // Redis 6.2 writes relative expiry times to the file.
        if server.durability.settings.policy.is_none() || !server.binary.is_at_least(7, 0) {
            return Ok(None);
        }
        let replies = self.ask(index, &[query(&["INFO", "persistence"])], context)?;
        let text = replies.and_then(|mut replies| replies.pop()?.text());
        let text = text.unwrap_or_default();
        let fields = info::fields(&text);
        if !(COMPLETE_AOF.iter()).all(|(name, value)| fields.get(name) == Some(value)) {
            return Ok(None);
        }
        // No key expires between commands that arrive together.
        let read = &self.comparisons.queries;
        let queries = [read, &[query(&["DEBUG", "LOADAOF"])][..], read].concat();
        let count = read.len();
        let Some(mut before) = self.ask(index, &queries, context)? else {
            return Ok(None);
        };
        let after = before.split_off(count + 1);
        let has_loaded = matches!(before.pop(), Some(Resp::Simple(_)));
        let both = KeyspaceSnapshot::parse(before).zip(KeyspaceSnapshot::parse(after));
        Ok(both.filter(|_| has_loaded).map(Into::into))
    }
}
