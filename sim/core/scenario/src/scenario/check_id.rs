//! The catalogue of checks: their identifiers, and the one description of each.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{EnumCount, IntoStaticStr, VariantArray};

/// The identifier of a check in findings and documents. Reports list findings in this order, the
/// most important first.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    EnumCount,
    VariantArray,
    IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[repr(u8)]
#[strum(serialize_all = "kebab-case")]
pub enum CheckId {
    /// A command was redirected more often than `max_hops`.
    Bounce,
    /// A write was acknowledged and is gone.
    LostWrite,
    /// A write was executed twice on the same dataset.
    DuplicateWrite,
    /// Two nodes accept writes at one instant.
    TwoPrimaries,
    /// No node accepts writes for longer than a bound.
    NoPrimary,
    /// A command is unfinished long after the last fault healed.
    StuckClient,
    /// A subscriber missed a message that was published while it considered itself subscribed.
    LostMessage,
    /// A completed slot migration was reverted.
    UndoneMigration,
    /// Two nodes of a cluster have the same config epoch.
    TwoInOneEpoch,
    /// A node won an election without the votes of a majority.
    UnvotedElection,
    /// An error caused by the failover reached an application.
    ErrorSurfaced,
    /// A client or a node opens connections too fast.
    ConnectionStorm,
    /// A client followed a redirect to a node that was not a primary.
    StaleRedirect,
    /// Too many requests reached a node at once.
    ThunderingHerd,
    /// A blocked command was unblocked with an error before there was a new primary.
    EarlyUnblock,
    /// A read returned a value that had been overwritten before it was issued.
    StaleRead,
    /// The operations on a key are not linearizable.
    Linearizability,
    /// A budget stopped the run, which is therefore inconclusive.
    BudgetExceeded,
    /// A replica does not replicate at the end of the run, although its shard has a primary.
    OrphanedReplica,
    /// A real server crashed or failed an assertion.
    ServerCrash,
    /// A Sentinel replaced a running primary that no quorum considered down at one time.
    FalseQuorum,
    /// A replica at its primary's replication offset has different data.
    DivergedReplica,
    /// `WAIT` counted more replicas than had the write.
    OverstatedWait,
    /// The nodes of a cluster at rest disagree on the owner of a slot, or do not report it.
    InconsistentSlots,
    /// A replica in a cluster refused a command with `READONLY` instead of redirecting it.
    MissingRedirect,
    /// A real node or Sentinel broke a safety rule of elections and failovers.
    UnsafeElection,
    /// A real server logged that it was given corrupt data or a command that failed.
    BrokenInvariant,
    /// A client stayed blocked on a key at a real server that no longer serves the key.
    StillBlocked,
    /// A real server did not sync what its configuration promises.
    BrokenDurability,
    /// The run depends on something that the model lacks, and is therefore inconclusive.
    NotSimulated,
    /// A program exited with a code other than zero, or died of a signal.
    ProgramFailed,
    /// A real client's traffic or an unknown input prevents a verdict, so the run is inconclusive.
    NotJudged,
    /// The Sentinels do not agree on a running primary at the end of the run.
    SentinelDisagreement,
    /// A client went unserved for too long, and no other check has flagged the run.
    LongOutage,
}

/// The properties of a check that reports, audits and drivers depend on.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct CheckDescription {
    /// A finding in one sentence, as CI systems show it.
    pub summary: &'static str,
    pub class: CheckClass,
    /// The harm of a typical finding. Some causes rank higher or lower.
    pub harm: Harm,
    /// `true` if the phases of an outage explain a finding better, or the finding matters less, so
    /// that a report shows the outage first.
    pub follows_outage: bool,
    pub evidence: CheckEvidence,
}

/// The meaning of a finding for an audit of a server build.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum CheckClass {
    /// A correct server never has the finding, whatever the faults and commands.
    Guarantee,
    /// A guarantee that usually breaks as a consequence of another one.
    DependentGuarantee,
    /// Faults can cause the finding, which is about the safety or the liveness of the servers.
    Servers,
    /// Faults can cause the finding, which is about the clients.
    Clients,
}

/// The kinds of harm, the worst first.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Harm {
    /// A defect of a real server, which explains the run's other findings.
    ServerDefect,
    /// Acknowledged writes are lost, or are at risk when the run ends.
    LostData,
    /// The service of some client never returned.
    NoRecovery,
    /// A client got wrong data, or a write took effect twice.
    WrongData,
    /// Commands ended with an error.
    FailedCommands,
    /// A client went unserved for over five seconds.
    LongOutage,
    /// Commands were redirected more often than the `bounce` check allows.
    Bounces,
    /// Extra load, or less redundancy.
    Degradation,
    /// A state that no client noticed.
    Unnoticed,
}

impl Harm {
    /// The kinds that clients suffer, and that a `RunHarm` measures.
    pub const OF_CLIENTS: [Harm; 6] = [
        Harm::LostData,
        Harm::NoRecovery,
        Harm::WrongData,
        Harm::FailedCommands,
        Harm::LongOutage,
        Harm::Bounces,
    ];
}

/// The information that a check needs, which decides the runs that it can judge in virtual time.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum CheckEvidence {
    /// Events that every run has.
    Trace,
    /// The contents by which the model's clients mark each write. Real clients lack them.
    MarkedValues,
    /// Events that only modelled servers report.
    ModelInternals,
    /// The links, files or log of a real server.
    RealServerInternals,
}

impl CheckId {
    /// Every check.
    pub const ALL: [CheckId; CheckId::COUNT] = *CheckId::VARIANTS.first_chunk().unwrap();

    /// Returns the check with this name.
    pub fn named(name: &str) -> Option<CheckId> {
        CheckId::ALL.into_iter().find(|check| check.name() == name)
    }

    /// Returns the name in scenarios and reports.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns `true` if a finding makes a run inconclusive instead of flagging it.
    pub const fn is_inconclusive(self) -> bool {
        matches!(
            self,
            CheckId::BudgetExceeded | CheckId::NotSimulated | CheckId::NotJudged
        )
    }

    /// Returns `true` if the check can have findings only on real servers.
    pub const fn needs_real_servers(self) -> bool {
        matches!(
            self.description().evidence,
            CheckEvidence::RealServerInternals
        )
    }

    /// Returns `true` if a finding of this check usually causes the run's other findings, so that
    /// reports show it first.
    pub const fn is_root_cause(self) -> bool {
        matches!(self.description().harm, Harm::ServerDefect)
    }

    /// Returns the check's properties.
    #[expect(clippy::too_many_lines, reason = "one row for each check")]
    pub const fn description(self) -> CheckDescription {
        match self {
            CheckId::Bounce => CheckDescription {
                summary: "A command was redirected too often.",
                class: CheckClass::Clients,
                harm: Harm::Bounces,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::LostWrite => CheckDescription {
                summary: "An acknowledged write was gone at the end.",
                class: CheckClass::Servers,
                harm: Harm::LostData,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::DuplicateWrite => CheckDescription {
                summary: "A command was executed twice.",
                class: CheckClass::Clients,
                harm: Harm::WrongData,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::TwoPrimaries => CheckDescription {
                summary: "Two nodes were primaries at the same time.",
                class: CheckClass::Servers,
                harm: Harm::Unnoticed,
                follows_outage: true,
                evidence: CheckEvidence::Trace,
            },
            CheckId::NoPrimary => CheckDescription {
                summary: "There was no primary for a long time.",
                class: CheckClass::Servers,
                harm: Harm::LongOutage,
                follows_outage: true,
                evidence: CheckEvidence::Trace,
            },
            CheckId::StuckClient => CheckDescription {
                summary: "A command was unfinished long after the faults healed.",
                class: CheckClass::Clients,
                harm: Harm::NoRecovery,
                follows_outage: true,
                evidence: CheckEvidence::Trace,
            },
            CheckId::LostMessage => CheckDescription {
                summary: "A subscriber did not receive a published message.",
                class: CheckClass::Clients,
                harm: Harm::WrongData,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::UndoneMigration => CheckDescription {
                summary: "Slots that had moved to another shard were taken back.",
                class: CheckClass::Servers,
                harm: Harm::WrongData,
                follows_outage: false,
                // It needs each step of an atomic slot migration, with its slots and both ends.
                evidence: CheckEvidence::ModelInternals,
            },
            CheckId::TwoInOneEpoch => CheckDescription {
                summary: "Two nodes of a cluster had the same config epoch.",
                class: CheckClass::Servers,
                harm: Harm::Unnoticed,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::UnvotedElection => CheckDescription {
                summary: "A node won an election without a majority's votes.",
                class: CheckClass::Guarantee,
                harm: Harm::Unnoticed,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::ErrorSurfaced => CheckDescription {
                summary: "An error reached an application.",
                class: CheckClass::Clients,
                harm: Harm::FailedCommands,
                follows_outage: true,
                evidence: CheckEvidence::Trace,
            },
            CheckId::ConnectionStorm => CheckDescription {
                summary: "A client or a node opened connections too fast.",
                class: CheckClass::Clients,
                harm: Harm::Degradation,
                follows_outage: true,
                evidence: CheckEvidence::Trace,
            },
            CheckId::StaleRedirect => CheckDescription {
                summary: "A redirect led to a node that was not a primary.",
                class: CheckClass::Clients,
                harm: Harm::Degradation,
                follows_outage: true,
                evidence: CheckEvidence::Trace,
            },
            CheckId::ThunderingHerd => CheckDescription {
                summary: "Too many requests reached one node at once.",
                class: CheckClass::Clients,
                harm: Harm::Degradation,
                follows_outage: true,
                evidence: CheckEvidence::Trace,
            },
            CheckId::EarlyUnblock => CheckDescription {
                summary: "A blocked command was unblocked with an error before there was a new \
                          primary.",
                class: CheckClass::Clients,
                harm: Harm::FailedCommands,
                follows_outage: true,
                evidence: CheckEvidence::Trace,
            },
            CheckId::StaleRead => CheckDescription {
                summary: "A read returned an already overwritten value.",
                class: CheckClass::Clients,
                harm: Harm::WrongData,
                follows_outage: false,
                evidence: CheckEvidence::MarkedValues,
            },
            CheckId::Linearizability => CheckDescription {
                summary: "The history of a key is not linearizable.",
                class: CheckClass::Clients,
                harm: Harm::WrongData,
                follows_outage: false,
                evidence: CheckEvidence::MarkedValues,
            },
            CheckId::BudgetExceeded => CheckDescription {
                summary: "A run was stopped before its end.",
                class: CheckClass::Clients,
                harm: Harm::Unnoticed,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::OrphanedReplica => CheckDescription {
                summary: "A replica was not replicating at the end of the run.",
                class: CheckClass::Servers,
                harm: Harm::Degradation,
                follows_outage: true,
                evidence: CheckEvidence::Trace,
            },
            CheckId::ServerCrash => CheckDescription {
                summary: "A real server crashed or failed an assertion.",
                class: CheckClass::Guarantee,
                harm: Harm::ServerDefect,
                follows_outage: false,
                evidence: CheckEvidence::RealServerInternals,
            },
            CheckId::FalseQuorum => CheckDescription {
                summary: "A Sentinel replaced a primary that no quorum considered down.",
                class: CheckClass::Guarantee,
                harm: Harm::ServerDefect,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::DivergedReplica => CheckDescription {
                summary: "A replica had other data than its primary.",
                class: CheckClass::DependentGuarantee,
                harm: Harm::WrongData,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::OverstatedWait => CheckDescription {
                summary: "WAIT counted more replicas than had the write.",
                class: CheckClass::DependentGuarantee,
                harm: Harm::WrongData,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::InconsistentSlots => CheckDescription {
                summary: "The nodes of a cluster disagreed on a slot's owner, or did not report \
                          it.",
                class: CheckClass::Servers,
                harm: Harm::NoRecovery,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::MissingRedirect => CheckDescription {
                summary: "A cluster replica answered READONLY instead of MOVED.",
                class: CheckClass::Guarantee,
                harm: Harm::FailedCommands,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::UnsafeElection => CheckDescription {
                summary: "A real server broke a safety rule of elections.",
                class: CheckClass::Guarantee,
                harm: Harm::ServerDefect,
                follows_outage: false,
                evidence: CheckEvidence::RealServerInternals,
            },
            CheckId::BrokenInvariant => CheckDescription {
                summary: "A real server logged a broken invariant.",
                class: CheckClass::Guarantee,
                harm: Harm::ServerDefect,
                follows_outage: false,
                evidence: CheckEvidence::RealServerInternals,
            },
            CheckId::StillBlocked => CheckDescription {
                summary: "A client stayed blocked at a node that had lost its key.",
                class: CheckClass::Guarantee,
                harm: Harm::NoRecovery,
                follows_outage: false,
                evidence: CheckEvidence::RealServerInternals,
            },
            CheckId::NotSimulated => CheckDescription {
                summary: "A run depended on something that the model does not simulate.",
                class: CheckClass::Clients,
                harm: Harm::Unnoticed,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::BrokenDurability => CheckDescription {
                summary: "A real server did not sync what its configuration promises.",
                class: CheckClass::Guarantee,
                harm: Harm::ServerDefect,
                follows_outage: false,
                evidence: CheckEvidence::RealServerInternals,
            },
            CheckId::NotJudged => CheckDescription {
                summary: "A real client's traffic or an unknown input prevented a verdict.",
                class: CheckClass::Clients,
                harm: Harm::Unnoticed,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::SentinelDisagreement => CheckDescription {
                summary: "The Sentinels did not agree on a running primary at the end.",
                class: CheckClass::Servers,
                harm: Harm::NoRecovery,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
            CheckId::LongOutage => CheckDescription {
                summary: "A client went unserved for a long time.",
                class: CheckClass::Clients,
                harm: Harm::LongOutage,
                follows_outage: true,
                evidence: CheckEvidence::Trace,
            },
            CheckId::ProgramFailed => CheckDescription {
                summary: "A program exited with an error.",
                class: CheckClass::Clients,
                harm: Harm::WrongData,
                follows_outage: false,
                evidence: CheckEvidence::Trace,
            },
        }
    }
}
