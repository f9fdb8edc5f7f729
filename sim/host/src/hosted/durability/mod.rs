//! The `broken-durability` check: real servers must sync what their configuration promises, when
//! it promises it.
//!
//! The check reads the order of a server's system calls, so it needs no fault and no particular
//! workload. Only the rules for restarts and reloads look at values.

mod monitor;
mod reload;
mod renames;
mod replies;
mod settings;
#[cfg(test)]
mod tests;

use rebound_engine::Time;
use rebound_sim::real::{Context, Effect};
use rebound_sim::results::Cause;
use rebound_sim::scenario::quoted;
use rebound_sim::scenario::request::key;
use rebound_sim::valkey::{ReplOp, Role, WriteId};

pub(super) use monitor::DurabilityMonitor;
pub(super) use reload::reloads_aof;
use replies::DurabilityClaim;
use settings::FsyncPolicy;

use super::deployment::RealServerDeployment;
use super::final_state::operator_changes_keys;
use super::server::StatusQueryKind;
use crate::kernel::KernelOutput;
use crate::reply::Resp;

impl RealServerDeployment {
    /// Shows the check the next output of the server at `index`.
    pub(super) fn check_durability(
        &mut self,
        index: usize,
        output: &KernelOutput,
        context: &mut Context<'_>,
    ) {
        let now = context.now + self.origin;
        for claim in self.servers[index].durability.observe(now, output) {
            if let DurabilityClaim::Synced {
                write,
                locally,
                replicas,
            } = claim
            {
                self.judge_waitaof(index, write, (locally, replicas), context);
            }
        }
    }

    /// Ends an iteration of the server at `index`, and reports its findings. Those of the warm-up
    /// wait for the run.
    pub(super) fn report_durability(&mut self, index: usize, context: &mut Context<'_>) {
        let server = &mut self.servers[index];
        if let Some(process) = server.process.as_ref()
            && process.machine.is_polling()
        {
            let (now, disk) = (process.machine.now(), &process.machine.disk);
            (server.durability).end_iteration(now, disk.is_impaired(now), |id| disk.is_durable(id));
        }
        if self.in_run {
            let findings = server.durability.unreported.drain(..);
            (context.effects).extend(findings.map(|(cause, text)| Effect::Violation(cause, text)));
        }
    }

    /// Stops judging the AOF of a process whose operator changes its settings, because the moment
    /// of the change is not known exactly.
    pub(super) fn note_settings_change(&mut self, index: usize, words: &[impl AsRef<str>]) {
        let mut words = words.iter().map(|word| word.as_ref().to_ascii_lowercase());
        if words.by_ref().take(2).eq(["config", "set"]) && words.any(|word| word.contains("append"))
        {
            self.servers[index].durability.settings.policy = None;
            self.servers[index].promised_writes.clear();
        }
    }

    /// `WAITAOF` counts the servers that have synced the connection's writes (`waitaofCommand`,
    /// 9.1.2, replication.c:5061). A server that has synced nothing since `write` cannot have.
    fn judge_waitaof(
        &mut self,
        index: usize,
        write: Time,
        (locally, replicas): (bool, usize),
        context: &mut Context<'_>,
    ) {
        // Under `everysec`, every release counts data that is only written: with an empty buffer,
        // `flushAppendOnlyFile` (9.1.2, aof.c:1206) advances the synced offset without an `fsync`.
        let mut may_count = |other: usize, excuses_everysec: bool| {
            let server = &mut self.servers[other];
            let policy = server.durability.settings.policy;
            server.disk().has_durable_write_since(write)
                || (excuses_everysec && matches!(policy, None | Some(FsyncPolicy::EverySecond)))
        };
        let nodes = self.plan.nodes.len();
        let [strictly, leniently] = [false, true].map(|excuses| {
            let others = (0..nodes).filter(|other| *other != index && may_count(*other, excuses));
            match others.count() {
                _ if locally && !may_count(index, excuses) => Some("itself".to_owned()),
                synced if synced < replicas => Some(format!(
                    "{replicas} of its replicas, of which at most {synced} qualified,"
                )),
                _ => None,
            }
        });
        if let Some(counted) = leniently {
            (self.servers[index].durability).flag(Cause::OverstatedWaitaof, || {
                format!("counted {counted} in a reply to WAITAOF before the write was synced.")
            });
        } else if let Some(counted) = strictly {
            let text = format!("(WAITAOF counts {counted} before the write is synced)");
            context.effects.push(Effect::Log { text, hashed: true });
        }
    }

    /// Remembers a client's write that the node at `index` has acknowledged, if the node must have
    /// it after any restart. A cluster node serves no reads at that time.
    pub(super) fn note_acknowledged(&mut self, index: usize, op: ReplOp) {
        let server = &mut self.servers[index];
        if let ReplOp::Set(key, write) = op
            && self.plan.cluster.is_none()
            && server.durability.syncs_each_write()
            && !server.durability.settings.evicts
            && (server.process.as_ref()).is_some_and(|process| process.monitor.is_primary())
        {
            server.promised_writes.insert(key, write);
        }
    }

    /// Handles the role of the node at `index`, which is not loading. After a restart, asks it for
    /// the promised writes.
    pub(super) fn probe_promised_writes(&mut self, index: usize, role: Role) {
        let server = &mut self.servers[index];
        let Some(process) = server.process.as_mut() else {
            return;
        };
        if !std::mem::replace(&mut process.has_loaded, true) && !operator_changes_keys(&self.plan) {
            for (number, write) in std::mem::take(&mut server.promised_writes) {
                let purpose = StatusQueryKind::PromisedWrite(number, write);
                process.observer.send(&["GET", &key(number, None)], purpose);
            }
            process.observer.flush(&mut process.machine.files);
        }
        // A replica takes its primary's data in place of its own.
        if role != Role::Primary {
            server.promised_writes.clear();
        }
    }

    /// Judges a restarted node's reply to `GET` of a key to which it had acknowledged `write`.
    pub(super) fn judge_promised_write(
        &mut self,
        index: usize,
        number: u32,
        write: WriteId,
        value: &Resp,
    ) {
        if self.writes.proves_loss(number, value, write) {
            (self.servers[index].durability).flag(Cause::MissingAfterRestart, || {
                format!(
                    "restarted without the last SET of {}, which it had acknowledged under \
                     appendfsync always.",
                    quoted(&key(number, None))
                )
            });
        }
    }
}
