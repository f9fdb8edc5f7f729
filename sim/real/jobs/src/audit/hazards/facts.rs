//! The circumstances of a finding, from the resolved plan and from what happened in the run.

use rebound_engine::{Duration, Time};
use rebound_sim::results::{Cause, FindingDetail};
use rebound_sim::scenario::{Action, Plan, RawCommand};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::trace::ExchangeOutcome;
use rebound_sim::valkey::{ClusterFailover, Command, HashSlot, MembershipSubcommand, NodeId};

use crate::audit::history::{FullResyncAttempt, PartialResync, RunHistory};

/// A command that some hazard needs, whether a `command` or a `send` step has it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum HazardousCommand {
    /// `CLUSTER RESET` or `CLUSTER REPLICATE NO ONE`.
    Detach,
    Replicate,
    /// `CLUSTER FAILOVER` without an option.
    GracefulFailover,
    ForcedFailover,
    SetSlot,
    MigrateSlots,
    Multi,
    CopyKey,
    /// `XCLAIM` or `XAUTOCLAIM`.
    Claim,
    Select,
    FlushAll,
    EnableDualChannel,
}

const DUAL_CHANNEL: &str = "dual-channel-replication-enabled";

impl HazardousCommand {
    fn of_modelled(command: &Command) -> Option<Self> {
        if *command == Command::ClusterFailover(ClusterFailover::Agreed) {
            Some(Self::GracefulFailover)
        } else if let Command::ClusterFailover(_) = command {
            Some(Self::ForcedFailover)
        } else if let Command::ClusterPeer(MembershipSubcommand::Replicate, _) = command {
            Some(Self::Replicate)
        } else if let Command::ClusterSetSlot(..) = command {
            Some(Self::SetSlot)
        } else if let Command::ClusterMigrateSlots(..) = command {
            Some(Self::MigrateSlots)
        } else {
            (*command == Command::Multi).then_some(Self::Multi)
        }
    }

    fn of_raw(command: &RawCommand) -> Option<Self> {
        let mut words = command.words(|_| String::new());
        for word in &mut words {
            word.make_ascii_lowercase();
        }
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        Some(match &words[..] {
            ["cluster", "reset", ..] | ["cluster", "replicate", "no", "one"] => Self::Detach,
            ["cluster", "replicate", _] => Self::Replicate,
            ["cluster", "failover"] => Self::GracefulFailover,
            ["cluster", "failover", ..] => Self::ForcedFailover,
            ["cluster", "setslot", ..] => Self::SetSlot,
            ["cluster", "migrateslots", ..] => Self::MigrateSlots,
            ["flushall", ..] => Self::FlushAll,
            ["multi"] => Self::Multi,
            ["copy", ..] => Self::CopyKey,
            ["xclaim" | "xautoclaim", ..] => Self::Claim,
            ["select", database] if *database != "0" => Self::Select,
            ["config", "set", pairs @ ..]
                if pairs.chunks(2).any(|pair| pair == [DUAL_CHANNEL, "yes"]) =>
            {
                Self::EnableDualChannel
            }
            _ => return None,
        })
    }
}

/// The run of a finding, and the finding's place in it.
pub(super) struct FindingCircumstances<'a> {
    pub(super) plan: &'a Plan,
    pub(super) history: &'a RunHistory,
    pub(super) at: Time,
    pub(super) node: Option<NodeId>,
    pub(super) details: &'a [FindingDetail],
    /// The causes of all findings of the run.
    pub(super) causes: Vec<Cause>,
}

impl FindingCircumstances<'_> {
    /// Returns the actions of the steps that ran, and those that random faults can take, each with
    /// its earliest time.
    fn actions(&self) -> impl Iterator<Item = (Time, &Action)> {
        let steps = (self.history.steps.iter())
            .map(|(at, index)| (*at, &self.plan.timeline[*index].action));
        let faults = self.plan.faults.specs.iter();
        steps.chain(faults.map(|fault| (Time::ZERO, &fault.action)))
    }

    /// Returns the time and the node of each `wanted` command that was sent.
    fn deliveries(&self, wanted: HazardousCommand) -> Vec<(Time, NodeId)> {
        let mut deliveries = Vec::new();
        for (at, action) in self.actions() {
            if let Action::Operator(node, commands) = action {
                let kinds = commands.iter().filter_map(HazardousCommand::of_modelled);
                deliveries.extend(kinds.filter(|kind| *kind == wanted).map(|_| (at, *node)));
            } else if let Action::Send(InstanceId::Node(node), numbers) = action {
                let commands = numbers
                    .clone()
                    .map(|number| &self.plan.real.commands[number as usize]);
                let kinds = commands.filter_map(HazardousCommand::of_raw);
                deliveries.extend(kinds.filter(|kind| *kind == wanted).map(|_| (at, *node)));
            }
        }
        deliveries
    }

    /// Returns the nodes that were sent `wanted`, once for each time.
    fn receivers(&self, wanted: HazardousCommand) -> Vec<NodeId> {
        let deliveries = self.deliveries(wanted).into_iter();
        deliveries.map(|(_, node)| node).collect()
    }

    pub(super) fn sent(&self, command: HazardousCommand) -> bool {
        !self.receivers(command).is_empty()
    }

    /// Returns whether a step sent `command`, or the workload of all commands ran.
    pub(super) fn may_have_sent(&self, command: HazardousCommand) -> bool {
        self.sent(command)
            || self
                .actions()
                .any(|(_, action)| matches!(action, Action::Exercise(_)))
    }

    /// Returns whether the finding is about a key that is the destination of no `COPY`.
    pub(super) fn is_about_uncopied_key(&self) -> bool {
        let is_copy = |key: &str| {
            let mut commands = self.plan.real.commands.iter();
            // `exercise` has one destination for each hash tag.
            key.ends_with("}copy")
                || commands.any(|command| command.is("COPY") && command.argument(2) == Some(key))
        };
        self.details
            .iter()
            .any(|detail| matches!(detail, FindingDetail::Key(key) if !is_copy(key)))
    }

    /// Returns whether the finding is about a key for which no node outside its slot has accepted `MSETEX`.
    pub(super) fn is_about_key_without_msetex(&self) -> bool {
        let is_misrouted = |key: &str| {
            let slot = u32::from(HashSlot::of(key.as_bytes()).0);
            self.history.exchanges.iter().any(|exchange| {
                let ExchangeOutcome::Answered(reply) = &exchange.outcome else {
                    return false;
                };
                // The command may be in a script, and the end of a long one is not recorded.
                let mut words = exchange.text.split([' ', '\'', '"']);
                words
                    .clone()
                    .any(|word| word.eq_ignore_ascii_case("MSETEX"))
                    && words.any(|word| word == key || word.ends_with('…'))
                    && reply.error_code.is_none()
                    && !reply
                        .slots
                        .iter()
                        .any(|(first, last)| (*first..=*last).contains(&slot))
            })
        };
        self.details
            .iter()
            .any(|detail| matches!(detail, FindingDetail::Key(key) if !is_misrouted(key)))
    }

    pub(super) fn sent_to_one_node(&self, one: HazardousCommand, other: HazardousCommand) -> bool {
        let others = self.receivers(other);
        self.receivers(one).iter().any(|node| others.contains(node))
    }

    /// Returns whether a graceful failover and a later one went to nodes that are `related`.
    pub(super) fn has_two_failovers(&self, related: impl Fn(NodeId, NodeId) -> bool) -> bool {
        let nodes = self.receivers(HazardousCommand::GracefulFailover);
        (0..nodes.len()).any(|later| {
            nodes[..later]
                .iter()
                .any(|node| related(*node, nodes[later]))
        })
    }

    /// Returns the primary of `node` at the start of the run.
    pub(super) fn first_primary(&self, node: NodeId) -> Option<NodeId> {
        self.plan.nodes[usize::from(node.0)].replica_of
    }

    /// Returns the dual-channel resyncs that began before the finding.
    pub(super) fn dual_channel_resyncs(&self) -> impl Iterator<Item = &FullResyncAttempt> {
        self.history.full_resyncs.iter().filter(|resync| {
            resync.at <= self.at
                && self.has_dual_channel(resync.source)
                && self.has_dual_channel(resync.replica)
        })
    }

    /// Returns whether a Sentinel saw a promotion just before the finding.
    pub(super) fn follows_sentinel_promotion(&self) -> bool {
        // Writing a crash report reads the clock, which advances it.
        const CRASH_REPORT_TIME: Duration = Duration::millis(10);
        let mut promotions = self.history.sentinel_promotions.iter();
        promotions.any(|at| (*at..=*at + CRASH_REPORT_TIME).contains(&self.at))
    }

    /// Returns whether wrong data on `replica` can explain the finding. Once promoted, it passes
    /// its data on to other nodes.
    pub(super) fn may_stem_from(&self, replica: NodeId) -> bool {
        self.node.is_none_or(|node| node == replica) || self.history.promoted.contains(&replica)
    }

    /// Returns the replicas that got a partial resync, before the finding, from a node that was
    /// sent `command` and then crashed.
    pub(super) fn resumed_after_crash(
        &self,
        command: HazardousCommand,
    ) -> impl Iterator<Item = NodeId> {
        let deliveries = self.deliveries(command);
        let follows_crash = move |resync: &&PartialResync| {
            self.history.crashes.iter().any(|(crashed_at, host)| {
                *host == self.plan.node_host(resync.source)
                    && (*crashed_at..=self.at).contains(&resync.at)
                    && (deliveries.iter())
                        .any(|(sent_at, node)| *node == resync.source && sent_at <= crashed_at)
            })
        };
        let resyncs = self.history.partial_resyncs.iter();
        resyncs.filter(follows_crash).map(|resync| resync.replica)
    }

    /// Returns whether any node started with I/O threads.
    pub(super) fn has_io_threads(&self) -> bool {
        (0..).take(self.plan.nodes.len()).map(NodeId).any(|node| {
            let settings = self.plan.real.settings_of(InstanceId::Node(node));
            let own = settings
                .filter(|(name, _)| name.eq_ignore_ascii_case("io-threads"))
                .last();
            own.is_some_and(|(_, count)| count != "1")
        })
    }

    fn has_dual_channel(&self, node: NodeId) -> bool {
        let config = &self.plan.nodes[usize::from(node.0)].config;
        let settings = self.plan.real.settings_of(InstanceId::Node(node));
        let own = settings
            .filter(|(name, _)| name.eq_ignore_ascii_case(DUAL_CHANNEL))
            .last();
        own.map_or(config.dual_channel_replication_enabled, |(_, value)| {
            value.eq_ignore_ascii_case("yes")
        }) || self
            .receivers(HazardousCommand::EnableDualChannel)
            .contains(&node)
    }
}
