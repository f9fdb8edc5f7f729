//! Latency, outage and error statistics for each client group.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::EnumCount;

use super::detail::LogScaleHistogram;
use super::latencies::{LatencyHistogram, LatencyReport};
use super::run::CommandCounts;
use rebound_server::valkey::{CommandKind, Flags};

/// Reads and writes, which a failover affects differently.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Deserialize, EnumCount)]
#[serde(rename_all = "lowercase")]
pub enum ReadOrWrite {
    /// Any node with the data can serve the command.
    Read,
    /// The command needs a primary.
    Write,
}

impl ReadOrWrite {
    /// Both kinds, in the order of reports.
    pub const ALL: [ReadOrWrite; ReadOrWrite::COUNT] = [ReadOrWrite::Read, ReadOrWrite::Write];

    /// Classifies a command. Any command that needs a primary is a write, including a transaction.
    #[inline]
    pub fn of(command: CommandKind) -> ReadOrWrite {
        let writes = Flags::WRITE.with(Flags::MAY_REPLICATE);
        if command.flags().any(writes) || command == CommandKind::Exec {
            ReadOrWrite::Write
        } else {
            ReadOrWrite::Read
        }
    }
}

/// The service of one client group in one or more runs. Merging is commutative and associative.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClientGroupTally {
    /// The group's name.
    pub name: String,
    /// The number of clients, summed over all runs.
    pub clients: u64,
    /// Their commands.
    pub commands: CommandCounts,
    /// Errors that reached them, by code.
    pub errors: BTreeMap<String, u64>,
    /// Latencies and outages, by [`ReadOrWrite`].
    pub service: [LatencyAndOutageTally; ReadOrWrite::COUNT],
}

/// Latencies and outages of one kind of command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LatencyAndOutageTally {
    /// The time from a command's issue to its completion, or to the end of the run.
    pub latencies: LatencyHistogram,
    /// Clients by their longest outage, in nanoseconds; zero for those without one.
    pub outages: LogScaleHistogram,
    /// The longest outage, in nanoseconds.
    pub longest_outage: u64,
}

impl ClientGroupTally {
    /// Resets the results, keeping the name, the number of clients and the allocations.
    pub fn forget_runs(&mut self) {
        self.commands = CommandCounts::default();
        self.errors.clear();
        for service in &mut self.service {
            service.latencies.clear();
            service.outages = LogScaleHistogram::default();
            service.longest_outage = 0;
        }
    }

    /// Adds other runs of the same group.
    pub fn merge(&mut self, other: &ClientGroupTally) {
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

    /// Merges `more` into `sums`, group by group. An empty `sums` stands for no runs.
    pub fn merge_all(sums: &mut Vec<ClientGroupTally>, more: &[ClientGroupTally]) {
        if sums.is_empty() {
            *sums = more.to_vec();
            return;
        }
        for (sum, more) in sums.iter_mut().zip(more) {
            sum.merge(more);
        }
    }

    /// Returns the errors of all `groups`, by code.
    pub fn errors_of(groups: &[ClientGroupTally]) -> BTreeMap<String, u64> {
        let mut all = ClientGroupTally::default();
        for (code, count) in groups.iter().flat_map(|group| &group.errors) {
            all.error(code, *count);
        }
        all.errors
    }

    /// Counts `count` errors with `code`.
    pub fn error(&mut self, code: &str, count: u64) {
        match self.errors.get_mut(code) {
            Some(sum) => *sum += count,
            None => {
                self.errors.insert(code.to_owned(), count);
            }
        }
    }

    /// Builds the report.
    pub fn report(&self) -> ClientGroupReport {
        let [reads, writes] = &self.service;
        ClientGroupReport {
            group: self.name.clone(),
            clients: self.clients,
            commands: self.commands.clone(),
            errors: self.errors.clone(),
            reads: reads.report(),
            writes: writes.report(),
        }
    }
}

impl LatencyAndOutageTally {
    fn report(&self) -> LatencyAndOutageReport {
        LatencyAndOutageReport {
            latency: self.latencies.report(),
            longest_outage_ns: self.longest_outage,
            clients_with_outage: self.outages.above_zero(),
        }
    }
}

/// The latencies, outages and errors of a client group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClientGroupReport {
    /// The group's name.
    pub group: String,
    /// The number of clients. In a sweep it is summed over all runs.
    pub clients: u64,
    /// Their commands.
    pub commands: CommandCounts,
    /// Errors that reached them, by code.
    pub errors: BTreeMap<String, u64>,
    /// Commands that any node with the data can serve.
    pub reads: LatencyAndOutageReport,
    /// Commands that need a primary, transactions included.
    pub writes: LatencyAndOutageReport,
}

/// The latencies and outages of reads or of writes.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LatencyAndOutageReport {
    /// The time from a command's issue to its reply or failure, or to the end of the run. Blocking
    /// pops are omitted, because they wait for an element.
    pub latency: LatencyReport,
    /// The longest outage of a client's commands of this kind, as `harm.outage_ns` measures it; zero
    /// if there was none.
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
                ReadOrWrite::of(command),
                ReadOrWrite::Write,
                "{}",
                command.name()
            );
        }
        assert_eq!(ReadOrWrite::of(CommandKind::MGet), ReadOrWrite::Read);
    }
}
