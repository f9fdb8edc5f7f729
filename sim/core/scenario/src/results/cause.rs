//! The root causes of check violations (findings), and their counts in runs and sweeps.

use std::collections::BTreeMap;

use rebound_client::CommandOutcome;
use rebound_server::valkey::ErrorKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{EnumIter, IntoEnumIterator, IntoStaticStr};

use super::{CheckId, FindingSignature, RunReport};
use crate::scenario::wire_evidence::StallReason;

/// The cause of a finding, as far as the run's records determine it. Each cause belongs to one
/// check, whose section of `docs/results.md#checks` lists it.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Cause {
    /// A primary had demoted itself for a failover, and its target had not promoted itself.
    HandOver,
    /// Two nodes were replicas of each other outside any failover.
    MutualReplicas,
    /// Roles changed while the command was in flight.
    RoleChanges,
    /// Each node was a replica and sent the client to its primary.
    ReplicaChain,
    /// A node redirected to a name that resolved to itself.
    OwnName,
    /// A slot was being moved, and its old owner answered ASK.
    SlotMigration,
    /// Each of two nodes considered the other the owner of a slot.
    OwnersDisagree,
    /// An operator moved slots by CLUSTER SETSLOT.
    SetSlot,
    /// A node had not yet learned of a slot's new owner.
    LateNews,
    /// Each redirect was correct when it was sent.
    SlotMoved,

    /// The write went to one of two concurrent primaries.
    TwoHistories,
    /// A node was promoted that had not received the write.
    Promotion,
    /// A node that had not received the write was promoted by `FAILOVER … FORCE`.
    Force,
    /// The node that acknowledged the write died before it was replicated.
    Crash,
    /// A full resync replaced a node's dataset with one that lacked the write.
    Snapshot,
    /// A process restarted without the write.
    Restart,
    /// A node deleted the write because its slot belonged to another shard.
    OtherShard,
    /// The trace does not show how the write was lost.
    Unseen,

    /// A command took effect more than once.
    EffectAgain,
    /// A command was executed again, without effect.
    NoEffect,

    /// Several primaries acknowledged writes.
    SeveralWritten,
    /// Only one of the primaries acknowledged writes.
    OneWritten,
    /// None of the primaries acknowledged a write.
    NoneWritten,

    /// The primary died.
    PrimaryDied,
    /// The primary became a replica.
    PrimaryDemoted,
    /// There had been no primary since the start of the run.
    NeverOne,
    /// A primary was running and considered its cluster down.
    ClusterDown,

    /// The majority included votes of an earlier epoch.
    OldVotes,
    /// There was no majority of votes.
    TooFewVotes,

    /// Both nodes were elected in the epoch.
    BothWon,
    /// One node was elected, and the other gave itself the epoch.
    WonAndTaken,
    /// Both nodes gave themselves the epoch.
    BothTaken,

    /// The command completed after the deadline.
    EndedLate,
    /// The command waits for a reply.
    NoReply,
    /// The command blocks on an empty list.
    NoElement,
    /// The command waits for a connection.
    NoConnection,
    /// The command is queued in its client, or waits for a retry.
    NotSent,
    /// The client knows no node that serves the command.
    NoServerKnown,

    /// The subscription's connection was lost or the node ended it, and the library did not report
    /// that.
    ConnectionLost,
    /// The subscription was at a node that the message did not reach.
    OtherNode,

    /// The slots returned to the source shard.
    BackToSource,
    /// The slots moved to a third shard.
    ToAnotherShard,

    /// The error that the application got, by its code.
    Error(&'static str),

    /// A client opened the connections.
    ByClient,
    /// A node or a Sentinel opened the connections.
    ByServer,

    /// A redirect led to a replica.
    ToReplica,
    /// A redirect led to a node that was not running.
    ToDeadNode,
    /// A redirect led to an address where no server of the scenario listens.
    ToNobody,

    /// The requests exceeded the limit.
    Requests,

    /// There was no primary yet on which to block again.
    NoPrimaryYet,

    /// A replica answered.
    FromReplica,
    /// A node that considered itself a primary answered.
    FromPrimary,
    /// The trace does not show the role of the node that answered.
    FromNode,

    /// No linearization explains the replies.
    NoOrder,

    /// A budget stopped the run.
    Stopped,
    /// A check could not decide.
    Undecided,

    /// The replica follows an address at which no server is running.
    DeadPrimary,
    /// The replica's primary is running, and the link to it never came up.
    NeverSynced,
    /// A real server or one of its children ended abnormally.
    ServerCrashed,

    /// A quorum had considered the primary down, but only in an earlier outage.
    StaleReports,
    /// No quorum had ever considered the primary down.
    NeverAgreed,

    /// A key has different values at the replica and at its primary.
    DifferentData,

    /// A replica that `WAIT` must have counted did not have the write.
    ReplicaLacksWrite,

    /// Two nodes name different owners of a slot.
    DifferentOwners,
    /// No node names an owner of a slot that had one.
    NoOwner,
    /// `CLUSTER SLOTS` or `CLUSTER SHARDS` does not list a slot under its owner.
    UnreportedSlots,

    /// The replica answered `READONLY`.
    ReadonlyError,

    /// The client asked the same node again after a redirect.
    RepeatedRedirect,

    /// A node or Sentinel voted twice in one epoch.
    DoubleVote,
    /// A vote was sent that was not on disk.
    UnsavedVote,
    /// A cluster node's vote left together with other bus traffic, ahead of the save.
    VoteOvertakesSave,
    /// A vote answered a request of an older epoch.
    StaleVote,
    /// A cluster node voted that was not a primary with slots.
    IneligibleVoter,
    /// A cluster node voted to replace a primary that it had not marked as failed.
    VoteWithoutFailure,
    /// A cluster node voted for a candidate whose slots had a newer owner.
    VoteForStaleClaim,
    /// An election began without `FAIL`, ODOWN or a request.
    ElectionWithoutFailure,
    /// A Sentinel began a failover too soon after its last attempt or vote.
    EarlyRetry,
    /// A replica that must not be promoted stood for election or was selected.
    IneligibleCandidate,
    /// A cluster replica did not wait for another with a higher offset.
    RankIgnored,
    /// A Sentinel did not promote the best replica that it knew.
    WorseReplicaSelected,
    /// A manual failover went ahead before the replica had the primary's offset.
    FailoverBeforeCatchUp,
    /// A replica or Sentinel won an election with too few votes.
    LeaderWithoutMajority,
    /// A Sentinel took a replica as promoted before the replica reported it.
    UnconfirmedPromotion,
    /// An epoch went back.
    EpochDecreased,
    /// A configuration was announced that was not on disk.
    UnsavedEpoch,
    /// The winner of an election did not take the election's epoch.
    StaleConfigEpoch,
    /// A slot or a Sentinel moved to a primary without a higher epoch.
    OlderConfigAdopted,
    /// A node or Sentinel did not adopt a higher epoch or its configuration.
    NewerConfigIgnored,
    /// A cluster node marked another as `FAIL` with too few reports.
    FailWithoutMajority,
    /// A cluster primary did so during the delay after its start.
    FailMarkAtStartup,
    /// A cluster node cleared a primary's `FAIL` flag too soon.
    FailClearedEarly,
    /// A Sentinel marked a primary as SDOWN that had answered in time.
    EarlySdown,
    /// A Sentinel called a primary down without SDOWN, or in TILT mode.
    FalseDownReport,
    /// A Sentinel marked a primary as ODOWN with too few reports.
    OdownWithoutQuorum,
    /// A Sentinel advanced a failover when it had to be in TILT mode.
    ActionInTilt,
    /// A Sentinel reconfigured more replicas at once than `parallel-syncs` allows.
    TooManySyncs,
    /// A Sentinel reconfigured a node without waiting for a newer configuration.
    EarlyReconfiguration,
    /// A cluster primary was writable during the delay after its start.
    WritableAfterStart,
    /// A cluster primary accepted a write too soon after it was in a minority.
    WritableAfterRejoin,
    /// A cluster primary accepted a write although it could not reach a majority.
    WriteInMinority,
    /// A primary replicated a write during the pause of a manual failover.
    WriteWhilePaused,
    /// A read-only replica accepted a write.
    WriteAtReplica,
    /// A primary accepted a write with fewer replicas than `min-replicas-to-write`.
    WriteWithoutReplicas,

    /// A command from a replication link or an append-only file returned an error.
    ReplicatedCommandFailed,
    /// A replication link carried bytes that broke the protocol.
    CorruptStream,
    /// A snapshot had invalid contents.
    CorruptSnapshot,
    /// An append-only file or its manifest had invalid contents.
    CorruptAof,
    /// A cluster bus message was malformed.
    CorruptBusMessage,
    /// The writes of one transaction or script were replicated without `MULTI` and `EXEC`.
    SplitTransaction,

    /// The node at which the client is blocked has become a replica.
    NodeDemoted,
    /// The node at which the client is blocked has lost the key's slot.
    SlotLost,
    /// The key has an element for the blocked client, or enough replicas have acknowledged its write.
    ConditionHolds,

    /// Under `appendfsync always`, a reply left before its write was in the AOF.
    ReplyBeforeWrite,
    /// Under `appendfsync always`, a reply left before its write was synced.
    ReplyBeforeSync,
    /// Under `appendfsync everysec`, data stayed unsynced for too long.
    LateSync,
    /// `WAITAOF` counted a server that had not synced the write.
    OverstatedWaitaof,
    /// A file that a restart reads was renamed into place before its data was synced.
    RenameBeforeSync,
    /// The directory was not synced after such a rename.
    UnsyncedRename,
    /// A restarted node lacked a write that it had acknowledged under `appendfsync always`.
    MissingAfterRestart,
    /// Loading a node's append-only file gave other data than the node had in memory.
    DifferentAfterReload,

    /// The model lacks a setting that can decide the outcome.
    UnsimulatedSetting,
    /// The model rejected a data command or a script of a real client.
    UnsimulatedCommand,

    /// `WAIT` or `WAITAOF` had confirmed the write to a real client.
    ConfirmedByWait,
    /// A real client sent `WAIT` or `WAITAOF` after the write, and got no confirmation.
    UnconfirmedByWait,

    /// A real client did not wait for its key or channel again after a failure.
    NeverResumed,
    /// A program exited with a code other than zero.
    ExitCode,
    /// A program died of a signal that the scenario did not send.
    FatalSignal,
    /// A start script did not start the server, or a script outlasted the grace period.
    UnfinishedScript,

    /// The deployment has a mistake that no run reproduces.
    KnownProblem,

    /// A real client's commands failed until it ended.
    NeverRecovered,
    /// A pop removed an element, and its client never read the reply.
    LostPop,
    /// A client program did not read, write or subscribe.
    NoCommands,
    /// Two identical writes may have been one command or two.
    IdenticalRequests,

    /// A script lacked a file or a program of its image.
    MissingFile,
    /// A part of the deployment was not understood.
    UnknownInput,
    /// The run would trigger a hook that it does not have.
    SkippedHook,

    /// A server answered a command with an error that blames the server itself.
    InternalError,
    /// A restart left an incomplete transaction or command in the append-only file.
    TornTransaction,
    /// A restart did not recover exactly the whole transactions of the append-only file.
    WrongRecovery,
    /// A primary has keys in a slot that it neither owns nor imports.
    StrayKeys,
    /// A node's `nodes.conf` differs from its view of the slots, or from its own role.
    UnsavedSlots,
    /// Nodes redirected to a node that was down.
    DeadTarget,
    /// The run does not show why a command was redirected again.
    #[strum(serialize = "unknown")]
    UnknownRedirects,
    /// Nodes forwarded the command under a stated rule.
    Forwarded,
    /// A Sentinel names a node that is a replica or is down.
    NotAPrimary,
    /// The Sentinels name different primaries.
    DifferentPrimaries,
    /// No request of a client concerned what the steps and faults affected.
    Untouched,
    /// A program reported a write as successful, and no node had executed it.
    NeverExecuted,
    /// A connected replica lacks its primary's replication ID.
    WrongReplicationId,
    /// A resent write met its own first execution, and gave its caller another answer.
    MisleadingReply,
    /// A resent script wrote again, and the run does not show whether that changed the data.
    UnseenEffect,
    /// A node redirected the commands of a transaction, and let its `EXEC` succeed without them.
    RedirectInMulti,
    /// A server sent more replies on a connection than it had got requests.
    SurplusReply,
    /// Two primaries of a settled cluster have the same shard ID.
    SharedShardId,
    /// A program kept repeating a refused request without a pause, long after the failover.
    BusyLoop,
    /// A program that was served again kept dialling an address that refused it, without a pause.
    DialLoop,
    /// A node of a settled cluster says that it is a replica, and that it owns slots.
    SlotsOnReplica,
    /// A node's reply to `DBSIZE` contradicts its keys.
    WrongKeyCount,
    /// A client went unserved for too long.
    Unserved,
    /// Real servers have a defect in this scenario that the model of their version lacks.
    MissingDefect,
    /// A restart names a version, but the real servers have only one binary.
    SameBinary,
}

impl From<StallReason> for Cause {
    fn from(reason: StallReason) -> Cause {
        match reason {
            StallReason::NeverResumed => Cause::NeverResumed,
            StallReason::NeverRecovered => Cause::NeverRecovered,
            StallReason::NoConnection => Cause::NoConnection,
        }
    }
}

impl Cause {
    /// The error code of a program's failed call that had no failure on the wire.
    pub const FAILED_CALL: &str = "CALL";

    /// Returns the cause of `check` with this name.
    pub fn named(check: CheckId, name: &str) -> Option<Cause> {
        use CommandOutcome::{Disconnected, Redirect, TimedOut, Unreachable};
        let replies = ErrorKind::ALL.iter().copied().map(CommandOutcome::Error);
        let outcomes = replies.chain([Redirect, TimedOut, Disconnected, Unreachable]);
        let codes = outcomes
            .filter_map(|outcome| outcome.code())
            .chain([Cause::FAILED_CALL]);
        let mut all = Cause::all().chain(codes.map(Cause::Error));
        all.find(|cause| cause.check() == check && cause.name() == name)
    }

    /// Returns whether the cause with this name is a program's loop, at which its run has ended.
    pub fn ends_run(name: &str) -> bool {
        [Cause::BusyLoop, Cause::DialLoop]
            .map(Cause::name)
            .contains(&name)
    }

    /// Returns every cause except [`Cause::Error`].
    pub fn all() -> impl Iterator<Item = Cause> {
        Cause::iter().filter(|cause| !matches!(cause, Cause::Error(_)))
    }

    /// Returns the check that reports this cause.
    #[expect(
        clippy::too_many_lines,
        reason = "the match is one table of all causes"
    )]
    pub const fn check(self) -> CheckId {
        match self {
            Cause::HandOver
            | Cause::MutualReplicas
            | Cause::RoleChanges
            | Cause::ReplicaChain
            | Cause::RepeatedRedirect
            | Cause::OwnName
            | Cause::SlotMigration
            | Cause::OwnersDisagree
            | Cause::SetSlot
            | Cause::LateNews
            | Cause::DeadTarget
            | Cause::UnknownRedirects
            | Cause::Forwarded
            | Cause::SlotMoved => CheckId::Bounce,
            Cause::TwoHistories
            | Cause::Promotion
            | Cause::Force
            | Cause::Crash
            | Cause::Snapshot
            | Cause::Restart
            | Cause::OtherShard
            | Cause::ConfirmedByWait
            | Cause::UnconfirmedByWait
            | Cause::NeverExecuted
            | Cause::RedirectInMulti
            | Cause::Unseen => CheckId::LostWrite,
            Cause::NotAPrimary | Cause::DifferentPrimaries => CheckId::SentinelDisagreement,
            Cause::EffectAgain | Cause::NoEffect | Cause::MisleadingReply | Cause::UnseenEffect => {
                CheckId::DuplicateWrite
            }
            Cause::SeveralWritten | Cause::OneWritten | Cause::NoneWritten => CheckId::TwoPrimaries,
            Cause::PrimaryDied | Cause::PrimaryDemoted | Cause::NeverOne | Cause::ClusterDown => {
                CheckId::NoPrimary
            }
            Cause::BackToSource | Cause::ToAnotherShard => CheckId::UndoneMigration,
            Cause::OldVotes | Cause::TooFewVotes => CheckId::UnvotedElection,
            Cause::BothWon | Cause::WonAndTaken | Cause::BothTaken => CheckId::TwoInOneEpoch,
            Cause::EndedLate
            | Cause::NoReply
            | Cause::NoElement
            | Cause::NoConnection
            | Cause::NotSent
            | Cause::NeverResumed
            | Cause::NeverRecovered
            | Cause::BusyLoop
            | Cause::NoServerKnown => CheckId::StuckClient,
            Cause::ConnectionLost | Cause::OtherNode | Cause::LostPop => CheckId::LostMessage,
            Cause::NoCommands
            | Cause::Untouched
            | Cause::MissingDefect
            | Cause::SameBinary
            | Cause::UnknownInput
            | Cause::IdenticalRequests => CheckId::NotJudged,
            Cause::Error(_) => CheckId::ErrorSurfaced,
            Cause::ByClient | Cause::ByServer | Cause::DialLoop => CheckId::ConnectionStorm,
            Cause::ToReplica | Cause::ToDeadNode | Cause::ToNobody => CheckId::StaleRedirect,
            Cause::Requests => CheckId::ThunderingHerd,
            Cause::NoPrimaryYet => CheckId::EarlyUnblock,
            Cause::FromReplica | Cause::FromPrimary | Cause::FromNode => CheckId::StaleRead,
            Cause::Unserved => CheckId::LongOutage,
            Cause::NoOrder => CheckId::Linearizability,
            Cause::Stopped | Cause::Undecided => CheckId::BudgetExceeded,
            Cause::DeadPrimary | Cause::NeverSynced => CheckId::OrphanedReplica,
            Cause::DoubleVote
            | Cause::UnsavedVote
            | Cause::VoteOvertakesSave
            | Cause::StaleVote
            | Cause::IneligibleVoter
            | Cause::VoteWithoutFailure
            | Cause::VoteForStaleClaim
            | Cause::ElectionWithoutFailure
            | Cause::EarlyRetry
            | Cause::IneligibleCandidate
            | Cause::RankIgnored
            | Cause::WorseReplicaSelected
            | Cause::FailoverBeforeCatchUp
            | Cause::LeaderWithoutMajority
            | Cause::UnconfirmedPromotion
            | Cause::EpochDecreased
            | Cause::UnsavedEpoch
            | Cause::StaleConfigEpoch
            | Cause::OlderConfigAdopted
            | Cause::NewerConfigIgnored
            | Cause::FailWithoutMajority
            | Cause::FailMarkAtStartup
            | Cause::FailClearedEarly
            | Cause::EarlySdown
            | Cause::FalseDownReport
            | Cause::OdownWithoutQuorum
            | Cause::ActionInTilt
            | Cause::TooManySyncs
            | Cause::EarlyReconfiguration
            | Cause::WritableAfterStart
            | Cause::WritableAfterRejoin
            | Cause::WriteInMinority
            | Cause::WriteWhilePaused
            | Cause::WriteAtReplica
            | Cause::WriteWithoutReplicas => CheckId::UnsafeElection,
            Cause::ReplicatedCommandFailed
            | Cause::CorruptStream
            | Cause::CorruptSnapshot
            | Cause::CorruptAof
            | Cause::CorruptBusMessage
            | Cause::InternalError
            | Cause::SurplusReply
            | Cause::WrongKeyCount
            | Cause::SplitTransaction => CheckId::BrokenInvariant,
            Cause::ReplyBeforeWrite
            | Cause::ReplyBeforeSync
            | Cause::LateSync
            | Cause::OverstatedWaitaof
            | Cause::RenameBeforeSync
            | Cause::UnsyncedRename
            | Cause::MissingAfterRestart
            | Cause::TornTransaction
            | Cause::WrongRecovery
            | Cause::DifferentAfterReload => CheckId::BrokenDurability,
            Cause::UnsimulatedSetting
            | Cause::UnsimulatedCommand
            | Cause::KnownProblem
            | Cause::MissingFile
            | Cause::SkippedHook => CheckId::NotSimulated,
            Cause::ServerCrashed => CheckId::ServerCrash,
            Cause::ExitCode | Cause::FatalSignal | Cause::UnfinishedScript => {
                CheckId::ProgramFailed
            }
            Cause::StaleReports | Cause::NeverAgreed => CheckId::FalseQuorum,
            Cause::DifferentData | Cause::WrongReplicationId => CheckId::DivergedReplica,
            Cause::ReplicaLacksWrite => CheckId::OverstatedWait,
            Cause::DifferentOwners
            | Cause::NoOwner
            | Cause::UnreportedSlots
            | Cause::StrayKeys
            | Cause::SharedShardId
            | Cause::SlotsOnReplica
            | Cause::UnsavedSlots => CheckId::InconsistentSlots,
            Cause::NodeDemoted | Cause::SlotLost | Cause::ConditionHolds => CheckId::StillBlocked,
            Cause::ReadonlyError => CheckId::MissingRedirect,
        }
    }

    /// Returns the name in reports. That of an error is its code.
    pub fn name(self) -> &'static str {
        if let Cause::Error(code) = self {
            return code;
        }
        self.into()
    }
}

/// The number of findings with one cause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CauseCount {
    /// Findings.
    pub findings: u64,
    /// Affected clients. Zero if the findings are about nodes or keys.
    pub clients: u64,
}

/// A map from check name and cause name to `T`.
pub type Causes<T> = BTreeMap<String, BTreeMap<String, T>>;

/// The findings of one cause in a sweep.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CauseSummary {
    /// Runs with such a finding.
    pub runs: u64,
    /// Findings.
    pub findings: u64,
    /// Affected clients in all runs. Zero if the findings are about nodes or keys.
    pub clients: u64,
    /// The lowest seed of those runs, as a decimal string.
    pub first_seed: String,
    /// The reported findings by redirect pattern, such as `A B A`. Missing if no command was
    /// redirected.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hops: BTreeMap<String, RedirectPatternSummary>,
}

/// The findings with one cause and one redirect pattern.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RedirectPatternSummary {
    /// Runs with such a finding.
    pub runs: u64,
    /// The lowest seed of those runs, as a decimal string.
    pub first_seed: String,
}

/// The findings of several runs by cause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct TalliesByCause(Causes<CauseTally>);

/// The findings of one cause in several runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct CauseTally {
    runs: u64,
    findings: u64,
    clients: u64,
    first: u64,
    /// The number of runs and the lowest seed of each redirect pattern.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    hops: BTreeMap<String, (u64, u64)>,
}

impl TalliesByCause {
    /// Adds the findings of the run with `seed`.
    pub(super) fn add(&mut self, seed: u64, run: &RunReport) {
        for (check, causes) in &run.causes {
            for (cause, count) in causes {
                let more = CauseTally {
                    runs: 1,
                    findings: count.findings,
                    clients: count.clients,
                    first: seed,
                    hops: hop_patterns(run, check, cause, seed),
                };
                self.add_one(check, cause, more);
            }
        }
    }

    pub(super) fn merge(&mut self, other: TalliesByCause) {
        for (check, causes) in other.0 {
            for (cause, more) in causes {
                self.add_one(&check, &cause, more);
            }
        }
    }

    fn add_one(&mut self, check: &str, cause: &str, more: CauseTally) {
        // Allocate the names only for a new cause: most runs repeat known ones.
        let known = (self.0.get_mut(check)).and_then(|causes| causes.get_mut(cause));
        if let Some(tally) = known {
            tally.runs += more.runs;
            tally.findings += more.findings;
            tally.clients += more.clients;
            tally.first = tally.first.min(more.first);
            for (hops, (runs, first)) in more.hops {
                let known = tally.hops.entry(hops).or_insert((0, first));
                *known = (known.0 + runs, known.1.min(first));
            }
        } else {
            let causes = self.0.entry(check.to_owned()).or_default();
            causes.insert(cause.to_owned(), more);
        }
    }

    pub(super) fn report(&self) -> Causes<CauseSummary> {
        let hops = |(hops, (runs, first)): (&String, &(u64, u64))| {
            let summary = RedirectPatternSummary {
                runs: *runs,
                first_seed: first.to_string(),
            };
            (hops.clone(), summary)
        };
        let summary = |(cause, tally): (&String, &CauseTally)| {
            let summary = CauseSummary {
                runs: tally.runs,
                findings: tally.findings,
                clients: tally.clients,
                first_seed: tally.first.to_string(),
                hops: tally.hops.iter().map(hops).collect(),
            };
            (cause.clone(), summary)
        };
        let checks = self.0.iter();
        checks
            .map(|(check, causes)| (check.clone(), causes.iter().map(summary).collect()))
            .collect()
    }
}

/// Returns the distinct redirect patterns of a run's findings with this cause.
fn hop_patterns(
    run: &RunReport,
    check: &str,
    cause: &str,
    seed: u64,
) -> BTreeMap<String, (u64, u64)> {
    let findings = run.findings.iter();
    let findings = findings.filter(|of| of.check.name() == check && of.cause == cause);
    let hops = findings.filter_map(|finding| FindingSignature::of(finding).hops);
    hops.map(|hops| (hops, (1, seed))).collect()
}
