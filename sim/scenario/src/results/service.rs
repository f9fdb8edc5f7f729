//! What the applications of a group of clients felt: latencies, outages and errors.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::EnumCount;

use super::detail::Buckets;
use super::latencies::{Latencies, LatencyReport};
use super::run::Commands;
use rebound_server::valkey::{CommandKind, Flags};

/// Kinds of command that a failover treats differently.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount)]
pub enum ServiceKind {
    /// It can be served by any node that has the data.
    Read,
    /// It has to wait for a primary.
    Write,
}

impl ServiceKind {
    /// Both, in the order of reports.
    pub const ALL: [ServiceKind; ServiceKind::COUNT] = [ServiceKind::Read, ServiceKind::Write];

    /// What waits for a primary is a write, whatever else it does; a transaction is one too.
    #[inline]
    pub fn of(command: CommandKind) -> ServiceKind {
        let writes = Flags::WRITE.with(Flags::MAY_REPLICATE);
        if command.flags().any(writes) || command == CommandKind::Exec {
            ServiceKind::Write
        } else {
            ServiceKind::Read
        }
    }
}

/// What the clients of one group felt, in one run or in several. Merging is commutative and
/// associative.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GroupTally {
    /// The group's name.
    pub name: String,
    /// Its clients, in all runs.
    pub clients: u64,
    /// Their commands.
    pub commands: Commands,
    /// Errors that reached them, by code.
    pub errors: BTreeMap<String, u64>,
    /// Latencies and outages, by [`ServiceKind`].
    pub service: [ServiceTally; ServiceKind::COUNT],
}

/// Latencies and outages of one kind of command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServiceTally {
    /// From a command's issue to its end, or to the end of the run.
    pub latencies: Latencies,
    /// Clients by their longest outage, in nanoseconds; zero for those without one.
    pub outages: Buckets,
    /// The longest of them.
    pub longest_outage: u64,
}

impl GroupTally {
    /// Forgets what the group felt, but neither the group nor the memory.
    pub fn forget_runs(&mut self) {
        self.commands = Commands::default();
        self.errors.clear();
        for service in &mut self.service {
            service.latencies.clear();
            service.outages = Buckets::default();
            service.longest_outage = 0;
        }
    }

    /// Adds what another has of the same group.
    pub fn merge(&mut self, other: &GroupTally) {
        self.clients += other.clients;
        self.commands.add(&other.commands);
        for (code, count) in &other.errors {
            self.error(code, *count);
        }
        for (ours, theirs) in self.service.iter_mut().zip(&other.service) {
            ours.latencies.merge(&theirs.latencies);
            ours.outages.merge(&theirs.outages);
            ours.longest_outage = ours.longest_outage.max(theirs.longest_outage);
        }
    }

    /// Adds what the same groups felt elsewhere; without any, `sums` has had no run yet.
    pub fn merge_all(sums: &mut Vec<GroupTally>, more: &[GroupTally]) {
        if sums.is_empty() {
            *sums = more.to_vec();
            return;
        }
        for (sum, more) in sums.iter_mut().zip(more) {
            sum.merge(more);
        }
    }

    /// The errors that reached the applications of some groups, by code.
    pub fn errors_of(groups: &[GroupTally]) -> BTreeMap<String, u64> {
        let mut all = GroupTally::default();
        for (code, count) in groups.iter().flat_map(|group| &group.errors) {
            all.error(code, *count);
        }
        all.errors
    }

    /// Counts errors.
    pub fn error(&mut self, code: &str, count: u64) {
        match self.errors.get_mut(code) {
            Some(sum) => *sum += count,
            None => {
                self.errors.insert(code.to_owned(), count);
            }
        }
    }

    /// As reports have it.
    pub fn report(&self) -> GroupReport {
        let [reads, writes] = &self.service;
        GroupReport {
            group: self.name.clone(),
            clients: self.clients,
            commands: self.commands.clone(),
            errors: self.errors.clone(),
            reads: reads.report(),
            writes: writes.report(),
        }
    }
}

impl ServiceTally {
    fn report(&self) -> ServiceReport {
        ServiceReport {
            latency: self.latencies.report(),
            longest_outage_ns: self.longest_outage,
            clients_with_outage: self.outages.above_zero(),
        }
    }
}

/// What the applications of a group of clients felt.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupReport {
    /// The group's name.
    pub group: String,
    /// Its clients; of a sweep, in all runs.
    pub clients: u64,
    /// Their commands.
    pub commands: Commands,
    /// Errors that reached them, by code.
    pub errors: BTreeMap<String, u64>,
    /// Commands that any node with the data can serve.
    pub reads: ServiceReport,
    /// Commands that need a primary, transactions included.
    pub writes: ServiceReport,
}

/// How one kind of command was served.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ServiceReport {
    /// From a command's issue to its end, whatever that was; of one without an end, to the end of
    /// the run. Blocking pops are left out: they wait for an element.
    pub latency: LatencyReport,
    /// The longest time that a client's commands for one shard went unserved; zero if there was no outage.
    pub longest_outage_ns: u64,
    /// Clients that had an outage.
    pub clients_with_outage: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transactions_and_publications_are_writes() {
        for command in [CommandKind::Set, CommandKind::Exec, CommandKind::Publish] {
            assert_eq!(
                ServiceKind::of(command),
                ServiceKind::Write,
                "{}",
                command.name()
            );
        }
        assert_eq!(ServiceKind::of(CommandKind::MGet), ServiceKind::Read);
    }
}
