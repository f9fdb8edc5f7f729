//! The main finding is a command that suffered the worst harm, if any finding is.
//!
//! The report names the worst harm, and the events of `replay` show which commands suffered it.
//! `.ci/gates/core harms` tests whether that harm is the worst.

use super::Law;
use crate::case::Case;
use crate::events::{Command, History, Outcome};
use crate::judgement::{Judgement, Judgements};
use crate::program::CommandFailure;
use crate::reports::{Finding, Harm};

const LOST: &str = "lost data";
const UNRECOVERED: &str = "no recovery";
const REPEATED: &str = "wrong data";
const FAILED: &str = "failed commands";
const BOUNCED: &str = "bounces or long outage";

pub const LAW: Law = Law {
    name: "main-finding",
    topics: &[LOST, UNRECOVERED, REPEATED, FAILED, BOUNCED],
    judge,
};

const SECOND: u64 = 1_000_000_000;
const NO_RECOVERY_AFTER: u64 = 2 * SECOND;
const LONG_OUTAGE_AFTER: u64 = 5 * SECOND;

/// The answer of the events to whether a finding's command suffered a harm.
#[derive(Copy, Clone, Debug, PartialEq)]
pub enum Suffered {
    Yes,
    No,
    Unknown,
}

impl From<bool> for Suffered {
    fn from(has_suffered: bool) -> Suffered {
        if has_suffered {
            Suffered::Yes
        } else {
            Suffered::No
        }
    }
}

fn judge(case: &Case, judgements: &mut Judgements) -> Result<(), CommandFailure> {
    let Some(worst) = case.report.harm.worst else {
        return Ok(());
    };
    let topic = match worst {
        Harm::LostData => LOST,
        Harm::NoRecovery => UNRECOVERED,
        Harm::WrongData => REPEATED,
        Harm::FailedCommands => FAILED,
        Harm::LongOutage | Harm::Bounces => BOUNCED,
        Harm::Other => return Ok(()),
    };

    let history = case.history()?;
    let answer = |finding: &Finding| suffered(case, history, finding, worst);
    let main = case.main_finding();
    let victim = (case.report.findings.iter()).find(|finding| answer(finding) == Suffered::Yes);

    let judgement = match (answer(main), victim) {
        (Suffered::Yes, _) => Judgement::Holds,
        (Suffered::No, Some(victim)) => Judgement::Fails(format!(
            "{} did not suffer the worst harm, but {} did",
            describe(main),
            describe(victim)
        )),
        (Suffered::No, None) | (Suffered::Unknown, _) => Judgement::Undecided,
    };
    judgements.add(topic, judgement);
    Ok(())
}

fn describe(finding: &Finding) -> String {
    match (&finding.client, &finding.command) {
        (Some(client), Some(command)) => format!("{command} of {client} ({})", finding.kind()),
        (_, _) => finding.kind(),
    }
}

/// Returns whether the command of `finding` suffered `harm`.
pub fn suffered(case: &Case, history: &History, finding: &Finding, harm: Harm) -> Suffered {
    let Some((client, number)) = finding.command_key() else {
        // A shard without a primary leaves all of its commands unserved, so it may stand for them.
        let may_stand_for_commands =
            finding.check == "no-primary" && matches!(harm, Harm::NoRecovery | Harm::LongOutage);
        return if may_stand_for_commands {
            Suffered::Unknown
        } else {
            Suffered::No
        };
    };
    let Some(command) = history.command(client, number) else {
        return Suffered::No;
    };

    let is_write = !command.is_read();
    match harm {
        // The events show that a write was acknowledged, but not which data are left.
        Harm::LostData => {
            let is_acknowledged = is_write && command.outcome == Outcome::Served;
            (is_acknowledged && finding.check == "lost-write").into()
        }
        Harm::NoRecovery => never_recovered(case, history, client, command),
        Harm::WrongData if finding.check == "duplicate-write" => {
            (is_write && command.executions > 1).into()
        }
        Harm::WrongData if command.executions > 1 => Suffered::Unknown,
        Harm::WrongData => Suffered::No,
        Harm::FailedCommands => (command.outcome == Outcome::Failed).into(),
        Harm::LongOutage => waited_long(command),
        Harm::Bounces => (command.redirects > 1).into(),
        Harm::Other => Suffered::Unknown,
    }
}

/// Returns whether `command` belongs to an outage that lasts until the end of the run.
fn never_recovered(case: &Case, history: &History, client: &str, command: &Command) -> Suffered {
    match command.outcome {
        Outcome::Served => return Suffered::No,
        // A pop may be waiting for an element.
        Outcome::Unfinished if command.name == "BLPOP" => return Suffered::Unknown,
        Outcome::Unfinished if command.ended_ns - command.issued_ns > NO_RECOVERY_AFTER => {
            return Suffered::Yes;
        }
        Outcome::Unfinished | Outcome::Failed => {}
    }

    let later: Vec<&Command> = (history.of_client(client))
        .filter(|other| other.is_read() == command.is_read() && other.ended_ns >= command.ended_ns)
        .collect();
    let is_served = |other: &&Command| other.outcome == Outcome::Served;
    if later.iter().any(is_served) {
        // In a cluster, other shards may have served them.
        let may_be_of_other_shards = case.scenario.cluster.is_some()
            && later.iter().filter(|other| !is_served(other)).count() > 1;
        return if may_be_of_other_shards {
            Suffered::Unknown
        } else {
            Suffered::No
        };
    }

    // A client that has stopped asking shows no outage from then on.
    let last_asked_ns = later.iter().map(|other| other.ended_ns).max().unwrap_or(0);
    let is_still_asking = last_asked_ns + SECOND > case.report.virtual_ns;
    if is_still_asking && last_asked_ns - command.issued_ns > NO_RECOVERY_AFTER {
        Suffered::Yes
    } else {
        Suffered::Unknown
    }
}

/// No command has failed, which would be worse, so an outage is the wait of its commands.
fn waited_long(command: &Command) -> Suffered {
    let wait_ns = command.ended_ns - command.issued_ns;
    if wait_ns < SECOND {
        Suffered::No
    } else if wait_ns > LONG_OUTAGE_AFTER && command.name != "BLPOP" {
        Suffered::Yes
    } else {
        Suffered::Unknown
    }
}
