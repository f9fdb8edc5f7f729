//! Why a check found something, in one word: what its findings are grouped by.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{EnumIter, IntoEnumIterator, IntoStaticStr};

use super::{CheckId, RunReport, Same};

/// A cause, as far as the records of a run decide it. Each belongs to one check, whose page in
/// `docs/checks` lists it.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Cause {
    /// A primary had demoted itself for a failover, and its target had not promoted itself.
    HandOver,
    /// Two nodes were replicas of each other outside any failover.
    MutualReplicas,
    /// Roles changed while the command was on its way.
    RoleChanges,
    /// Each node was a replica and sent the client to its primary.
    ReplicaChain,
    /// The name to which a node redirected led back to it.
    OwnName,
    /// A slot was being moved, and its old owner answered ASK.
    SlotMigration,
    /// Two nodes held each other for the owner of a slot.
    OwnersDisagree,
    /// An operator moved slots by CLUSTER SETSLOT.
    SetSlot,
    /// A node had not heard who had owned a slot for some time.
    LateNews,
    /// Each redirect was right when it was given.
    SlotMoved,

    /// The write went to a primary beside which there was another one.
    TwoHistories,
    /// A node was promoted that had not received the write.
    Promotion,
    /// The same, and the old primary had handed over by FORCE.
    Force,
    /// Who acknowledged the write died before another node had it.
    Crash,
    /// A node's data were replaced by the snapshot of one that did not have the write.
    Snapshot,
    /// A process started again without the write.
    Restart,
    /// A node deleted the write, since its slot was another shard's.
    OtherShard,
    /// What became of the write is not seen.
    Unseen,

    /// A command took effect more than once.
    EffectAgain,
    /// A command was carried out again, and that changed nothing.
    NoEffect,

    /// Several primaries had writes acknowledged.
    SeveralWritten,
    /// Only one of the primaries had writes acknowledged.
    OneWritten,
    /// None of the primaries had a write acknowledged.
    NoneWritten,

    /// The primary died.
    PrimaryDied,
    /// The primary became a replica.
    PrimaryDemoted,
    /// There had been no primary since the beginning.
    NeverOne,
    /// A primary was up and took its cluster for failed.
    ClusterDown,

    /// Votes of an earlier epoch made the majority.
    OldVotes,
    /// There was no majority of votes.
    TooFewVotes,

    /// Both nodes were elected in the epoch.
    BothWon,
    /// One node was elected, and the other gave itself the epoch.
    WonAndTaken,
    /// Both nodes gave themselves the epoch.
    BothTaken,

    /// The command ended, too late.
    EndedLate,
    /// It waits for a reply.
    NoReply,
    /// It waits for an element of a list.
    NoElement,
    /// It waits for a connection.
    NoConnection,
    /// It waits for its turn, or until it is sent again.
    NotSent,
    /// Its client knows no node that would serve it.
    NoServerKnown,

    /// The subscription's connection was lost, and its library said nothing.
    ConnectionLost,
    /// The subscription was at a node that the message did not reach.
    OtherNode,

    /// The slots are the source's shard's again.
    BackToSource,
    /// The slots are a third shard's.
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

    /// More requests than allowed.
    Requests,

    /// There was nowhere to block again.
    NoPrimaryYet,

    /// A replica answered.
    FromReplica,
    /// A node answered that took itself for a primary.
    FromPrimary,
    /// What the answering node took itself for is not seen.
    FromNode,

    /// No order explains the replies.
    NoOrder,

    /// The run was stopped.
    Stopped,
    /// A check could not decide.
    Undecided,

    /// The replica follows an address at which no server is running.
    DeadPrimary,
    /// The replica's primary is running, and the link to it never came up.
    NeverSynced,
    /// A real server or one of its children ended abnormally.
    ServerCrashed,
}

impl Cause {
    /// Every cause but the errors that applications get.
    pub fn all() -> impl Iterator<Item = Cause> {
        Cause::iter().filter(|cause| !matches!(cause, Cause::Error(_)))
    }

    /// Whose findings have it.
    pub const fn check(self) -> CheckId {
        match self {
            Cause::HandOver
            | Cause::MutualReplicas
            | Cause::RoleChanges
            | Cause::ReplicaChain
            | Cause::OwnName
            | Cause::SlotMigration
            | Cause::OwnersDisagree
            | Cause::SetSlot
            | Cause::LateNews
            | Cause::SlotMoved => CheckId::Bounce,
            Cause::TwoHistories
            | Cause::Promotion
            | Cause::Force
            | Cause::Crash
            | Cause::Snapshot
            | Cause::Restart
            | Cause::OtherShard
            | Cause::Unseen => CheckId::LostWrite,
            Cause::EffectAgain | Cause::NoEffect => CheckId::DuplicateWrite,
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
            | Cause::NoServerKnown => CheckId::StuckClient,
            Cause::ConnectionLost | Cause::OtherNode => CheckId::LostMessage,
            Cause::Error(_) => CheckId::ErrorSurfaced,
            Cause::ByClient | Cause::ByServer => CheckId::ConnectionStorm,
            Cause::ToReplica | Cause::ToDeadNode | Cause::ToNobody => CheckId::StaleRedirect,
            Cause::Requests => CheckId::ThunderingHerd,
            Cause::NoPrimaryYet => CheckId::EarlyUnblock,
            Cause::FromReplica | Cause::FromPrimary | Cause::FromNode => CheckId::StaleRead,
            Cause::NoOrder => CheckId::Linearizability,
            Cause::Stopped | Cause::Undecided => CheckId::BudgetExceeded,
            Cause::DeadPrimary | Cause::NeverSynced => CheckId::OrphanedReplica,
            Cause::ServerCrashed => CheckId::ServerCrash,
        }
    }

    /// The word by which reports call it; of an error that reached an application, its code.
    pub fn name(self) -> &'static str {
        if let Cause::Error(code) = self {
            return code;
        }
        self.into()
    }
}

/// What the findings of one cause come to, in a run or in many.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CauseCount {
    /// Findings.
    pub findings: u64,
    /// Clients that they are about; none if they are about nodes or keys.
    pub clients: u64,
}

/// By check and cause.
pub type Causes<T> = BTreeMap<String, BTreeMap<String, T>>;

/// The findings of one cause in a sweep.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SweptCause {
    /// Runs that have one.
    pub runs: u64,
    /// Findings.
    pub findings: u64,
    /// Clients of all runs that they are about; none if they are about nodes or keys.
    pub clients: u64,
    /// The lowest seed of those runs, as a decimal string.
    pub first_seed: String,
    /// How their commands were sent about, as [`Same::hops`] has it, among the findings that runs keep;
    /// missing if no command was redirected.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hops: BTreeMap<String, SweptHops>,
}

/// The findings of one cause whose commands were sent about alike.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SweptHops {
    /// Runs that have one.
    pub runs: u64,
    /// The lowest seed of those runs, as a decimal string.
    pub first_seed: String,
}

/// The findings of several runs by cause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct CausesTally(Causes<CauseTally>);

/// The findings of one cause in several runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct CauseTally {
    runs: u64,
    findings: u64,
    clients: u64,
    first: u64,
    /// Runs by how commands were sent about, and the lowest seed of each.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    hops: BTreeMap<String, (u64, u64)>,
}

impl CausesTally {
    /// Takes in what the run of a seed has.
    pub(super) fn add(&mut self, seed: u64, run: &RunReport) {
        for (check, causes) in &run.causes {
            for (cause, count) in causes {
                let more = CauseTally {
                    runs: 1,
                    findings: count.findings,
                    clients: count.clients,
                    first: seed,
                    hops: hops_of(run, check, cause, seed),
                };
                self.add_one(check, cause, more);
            }
        }
    }

    /// Takes in what other runs have.
    pub(super) fn merge(&mut self, other: CausesTally) {
        for (check, causes) in other.0 {
            for (cause, more) in causes {
                self.add_one(&check, &cause, more);
            }
        }
    }

    fn add_one(&mut self, check: &str, cause: &str, more: CauseTally) {
        // Names are copied only for what is new: most runs have what others had.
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

    pub(super) fn report(&self) -> Causes<SweptCause> {
        let hops = |(hops, (runs, first)): (&String, &(u64, u64))| {
            let swept = SweptHops {
                runs: *runs,
                first_seed: first.to_string(),
            };
            (hops.clone(), swept)
        };
        let swept = |(cause, tally): (&String, &CauseTally)| {
            let swept = SweptCause {
                runs: tally.runs,
                findings: tally.findings,
                clients: tally.clients,
                first_seed: tally.first.to_string(),
                hops: tally.hops.iter().map(hops).collect(),
            };
            (cause.clone(), swept)
        };
        let checks = self.0.iter();
        checks
            .map(|(check, causes)| (check.clone(), causes.iter().map(swept).collect()))
            .collect()
    }
}

/// How the commands of a run's findings were sent about, each way once.
fn hops_of(run: &RunReport, check: &str, cause: &str, seed: u64) -> BTreeMap<String, (u64, u64)> {
    let findings = run.findings.iter();
    let findings = findings.filter(|of| of.check.name() == check && of.cause == cause);
    let hops = findings.filter_map(|finding| Same::of(finding).hops);
    hops.map(|hops| (hops, (1, seed))).collect()
}
