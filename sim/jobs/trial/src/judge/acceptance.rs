//! The values of `--accept`, which name the failures that a user cannot or will not remove.

use std::fmt;

use rebound_scenario::results::CheckId;
use rebound_scenario::scenario::no_such;
use rebound_scenario::scenario::programs::requests::{RequestStage, RequestTrigger};

use super::ReasonKind;
use crate::catalogue::{FailoverKind, TrialCommand};
use crate::limits::LimitKind;

/// A value of `--accept`: `FAILOVER`, `FAILOVER:CHECK` or, in `test`, `FAILOVER:CHECK:REQUEST`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcceptedFailure {
    pub failover: FailoverKind,
    pub check: Option<ReasonKind>,
    /// The first words of a kind of request. `*` matches any text.
    pub request: Option<String>,
}

impl ReasonKind {
    /// Returns whether a user of `command` can accept it. Most others say that nothing was tested.
    pub fn is_acceptable_in(self, command: TrialCommand) -> bool {
        let is_test = command == TrialCommand::Test;
        match self {
            Self::Check(CheckId::LostWrite | CheckId::Bounce)
            | Self::OldDataLost
            | Self::NoRecovery
            | Self::Limit(LimitKind::Outage | LimitKind::LostWrites) => true,
            Self::Check(CheckId::NotSimulated | CheckId::BudgetExceeded) => false,
            Self::Check(_)
            | Self::StoppedEarly
            | Self::Paused
            | Self::Unfinished
            | Self::NewErrors
            | Self::DroppedJob
            | Self::ChangedDatabase
            | Self::Limit(_) => is_test,
            Self::Missed
            | Self::NoFailover
            | Self::Outage
            | Self::BusyLoop
            | Self::LastingChange
            | Self::RedirectedReads
            | Self::Library => false,
        }
    }

    /// Returns its name as `--accept` spells it. A limit loses the dashes of its option.
    pub fn name_without_dashes(self) -> &'static str {
        self.name().trim_start_matches('-')
    }
}

impl AcceptedFailure {
    /// Reads a value with the names that `command` has.
    ///
    /// # Errors
    /// If it names a failover or a check that the command lacks.
    pub fn parse(text: &str, command: TrialCommand) -> Result<AcceptedFailure, String> {
        // A drill's clients are models, which have no kinds of request. A key may have colons.
        let most_parts = if command == TrialCommand::Test { 3 } else { 2 };
        let mut parts = text.splitn(most_parts, ':').map(str::trim);

        let failover = failover_named(parts.next().unwrap_or_default(), command)?;
        let check = parts.next().map(|name| check_named(name, command));
        let request = parts.next();
        if request == Some("") {
            return Err(
                "expected a request after the check, as in lost-reply:duplicate-write:INCR".into(),
            );
        }

        Ok(AcceptedFailure {
            failover,
            check: check.transpose()?,
            request: request.map(str::to_owned),
        })
    }

    /// Returns whether it applies to a failure that is tied to this kind of request. The kind is
    /// empty for a failure that is tied to none.
    pub fn covers_request(&self, kind: &str) -> bool {
        let Some(request) = &self.request else {
            return true;
        };

        let wanted = RequestTrigger::new(request, RequestStage::default(), None);
        !kind.is_empty() && RequestTrigger::matches_label(&wanted.pattern, kind)
    }
}

fn failover_named(name: &str, command: TrialCommand) -> Result<FailoverKind, String> {
    let failovers = || FailoverKind::all_of(command);
    let found = failovers().find(|kind| kind.name() == name);

    found.ok_or_else(|| {
        let names: Vec<&str> = failovers().map(FailoverKind::name).collect();
        match command {
            TrialCommand::Test => no_such("failover", "failovers", name, &names),
            TrialCommand::Drill => no_such("drill", "drills", name, &names),
        }
    })
}

/// Finds an acceptable check. A limit may keep the dashes of its option.
fn check_named(name: &str, command: TrialCommand) -> Result<ReasonKind, String> {
    let checks = || ReasonKind::all().filter(move |kind| kind.is_acceptable_in(command));
    let found = checks().find(|kind| kind.name_without_dashes() == name.trim_start_matches('-'));

    found.ok_or_else(|| {
        let names: Vec<&str> = checks().map(ReasonKind::name_without_dashes).collect();
        match command {
            TrialCommand::Test => no_such("acceptable check", "checks", name, &names),
            TrialCommand::Drill => no_such("failure of a drill", "failures", name, &names),
        }
    })
}

impl fmt::Display for AcceptedFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.failover.name())?;
        if let Some(check) = self.check {
            write!(f, ":{}", check.name_without_dashes())?;
        }
        if let Some(request) = &self.request {
            write!(f, ":{request}")?;
        }
        Ok(())
    }
}
