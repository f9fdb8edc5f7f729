//! The action of a node on a read or a write around the hand-over of `FAILOVER`, as a table.
//!
//! A version has such a table for its redirect gate, and a scenario can state another.

use std::fmt;

use derive_more::Display;
use rebound_engine::Duration;
use strum::{EnumCount, IntoStaticStr, VariantArray};

use super::behaviour::{Behaviour, FailoverTargetRedirectRule};
use super::gate::Gate;
use crate::valkey::ErrorKind;

/// A node and a period to which a rule applies. The node is a replica in all of them.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum RuleMoment {
    /// The old primary in `failover-in-progress`.
    HandOver,
    /// The old primary after a successful failover, until its role changes or it restarts.
    After,
    /// The target, from the old primary's announcement until its promotion.
    Target,
}

/// The kind of a command that accesses data.
#[derive(Copy, Clone, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum RuleAccess {
    /// A read on a connection that has not sent `READONLY`.
    Reads,
    /// A write, or an `EXEC` with one.
    Writes,
}

/// The kind of a client.
#[derive(Copy, Clone, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum RuleClients {
    /// The client has sent `CLIENT CAPA redirect`.
    Capable,
    /// Any other client.
    Plain,
}

/// A cell of the table.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct RuleCase {
    /// The node and the period.
    pub moment: RuleMoment,
    /// The kind of command.
    pub access: RuleAccess,
    /// The kind of client.
    pub clients: RuleClients,
}

impl RuleCase {
    const COUNT: usize = RuleMoment::COUNT * 4;

    /// Returns every case.
    pub fn all() -> impl Iterator<Item = RuleCase> {
        RuleSelector::all().filter_map(|selector| {
            Some(RuleCase {
                moment: selector.moment,
                access: selector.access?,
                clients: selector.clients?,
            })
        })
    }

    const fn index(self) -> usize {
        self.moment as usize * 4 + self.access as usize * 2 + self.clients as usize
    }
}

/// One application of a stated rule to a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct RuleUse {
    /// The command's case.
    pub case: RuleCase,
    /// True if the command's hold has reached its limit, so that the action after `then` applies.
    pub has_hold_ended: bool,
}

/// Some cases of one moment. An omitted part stands for both of its values.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct RuleSelector {
    /// The node and the period.
    pub moment: RuleMoment,
    /// The kind of command.
    pub access: Option<RuleAccess>,
    /// The kind of client.
    pub clients: Option<RuleClients>,
}

impl RuleSelector {
    /// Returns every selector. Each comes before those that select a part of its cases.
    pub fn all() -> impl Iterator<Item = RuleSelector> {
        const ACCESSES: [Option<RuleAccess>; 3] =
            [None, Some(RuleAccess::Reads), Some(RuleAccess::Writes)];
        const CLIENTS: [Option<RuleClients>; 3] =
            [None, Some(RuleClients::Capable), Some(RuleClients::Plain)];

        RuleMoment::VARIANTS.iter().flat_map(|&moment| {
            ACCESSES.into_iter().flat_map(move |access| {
                CLIENTS.map(|clients| RuleSelector {
                    moment,
                    access,
                    clients,
                })
            })
        })
    }

    /// Returns the selected cases.
    pub fn cases(self) -> impl Iterator<Item = RuleCase> {
        RuleCase::all().filter(move |case| {
            case.moment == self.moment
                && self.access.is_none_or(|access| access == case.access)
                && self.clients.is_none_or(|clients| clients == case.clients)
        })
    }

    /// Returns the words in a scenario, such as `hand-over` and `writes`.
    pub fn words(self) -> Vec<&'static str> {
        let words = [
            Some(self.moment.into()),
            self.access.map(Into::into),
            self.clients.map(Into::into),
        ];
        words.into_iter().flatten().collect()
    }
}

impl fmt::Display for RuleSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words().join(" "))
    }
}

/// The action of a node on a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum RuleAction {
    /// `-REDIRECT` to the node's primary.
    Redirect,
    /// Execute the command on the node's own data.
    Serve,
    /// Reply with this error.
    Error(ErrorKind),
    /// Send the command to the node's primary, and pass on the reply.
    Forward,
    /// Postpone the command until the moment ends (`blockPostponeClient`).
    Hold,
}

/// An action, which may follow a hold.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct RuleResponse {
    /// The longest time for which the command is held before `action` applies.
    pub hold_limit: Option<Duration>,
    /// The action.
    pub action: RuleAction,
}

impl RuleResponse {
    /// Returns the response that takes `action` without a hold.
    pub const fn at_once(action: RuleAction) -> RuleResponse {
        RuleResponse {
            hold_limit: None,
            action,
        }
    }
}

impl fmt::Display for RuleResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(limit) = self.hold_limit {
            write!(f, "hold {limit} then ")?;
        }
        match self.action {
            RuleAction::Redirect => f.write_str("redirect"),
            RuleAction::Serve => f.write_str("serve"),
            RuleAction::Error(error) => write!(f, "error {}", error.code()),
            RuleAction::Forward => f.write_str("forward"),
            RuleAction::Hold => f.write_str("hold"),
        }
    }
}

/// A response for some of the cases. The others are left to the version's gates.
#[derive(Copy, Clone, PartialEq, Eq, Hash, Display)]
#[display("{}", self.lines().join("; "))]
pub struct HandOverRule([Option<RuleResponse>; RuleCase::COUNT]);

impl HandOverRule {
    /// The rule without any case.
    pub const EMPTY: HandOverRule = HandOverRule([None; RuleCase::COUNT]);

    /// The redirect gate of 8.0.0-rc1, which ignores the failover (server.c:3905).
    pub(super) const REDIRECTS: HandOverRule =
        HandOverRule::of_redirect_gate(RuleAction::Redirect, RuleAction::Redirect);

    /// The gate of `state-check`, which leaves a capable client to the later gates.
    pub const STATE_CHECK: HandOverRule =
        HandOverRule::of_redirect_gate(RuleAction::Serve, RuleAction::Error(ErrorKind::ReadOnly));

    /// The gate of PR 871 (8.0.1, server.c:3942).
    pub const MERGED: HandOverRule =
        HandOverRule::of_redirect_gate(RuleAction::Hold, RuleAction::Hold);

    /// Returns the rule for capable clients during the hand-over.
    const fn of_redirect_gate(reads: RuleAction, writes: RuleAction) -> HandOverRule {
        let mut case = RuleCase {
            moment: RuleMoment::HandOver,
            access: RuleAccess::Reads,
            clients: RuleClients::Capable,
        };
        let mut rule = HandOverRule::EMPTY;
        rule.set(case, RuleResponse::at_once(reads));
        case.access = RuleAccess::Writes;
        rule.set(case, RuleResponse::at_once(writes));
        rule
    }

    /// States the response to a case.
    pub const fn set(&mut self, case: RuleCase, response: RuleResponse) {
        self.0[case.index()] = Some(response);
    }

    /// Returns the response to a case, if the rule states one.
    #[inline]
    pub fn response(&self, case: RuleCase) -> Option<RuleResponse> {
        self.0[case.index()]
    }

    /// Returns whether the rule forwards any command.
    pub fn forwards(&self) -> bool {
        let mut responses = self.0.iter().flatten();
        responses.any(|response| response.action == RuleAction::Forward)
    }

    /// Returns the stated cases in their order, with their responses.
    pub fn cases(&self) -> impl Iterator<Item = (RuleCase, RuleResponse)> {
        RuleCase::all().filter_map(|case| Some((case, self.response(case)?)))
    }

    /// Returns whether the rule states a case of `moment`.
    pub fn covers(&self, moment: RuleMoment) -> bool {
        self.cases().any(|(case, _)| case.moment == moment)
    }

    /// Returns the fewest lines that state the rule.
    pub fn statements(&self) -> Vec<(RuleSelector, RuleResponse)> {
        let mut written = HandOverRule::EMPTY;
        let mut statements = Vec::new();
        for selector in RuleSelector::all() {
            let Some(response) = selector.cases().find_map(|case| self.response(case)) else {
                continue;
            };
            let is_uniform = (selector.cases()).all(|case| self.response(case) == Some(response));
            let is_new = (selector.cases()).all(|case| written.response(case).is_none());
            if is_uniform && is_new {
                selector
                    .cases()
                    .for_each(|case| written.set(case, response));
                statements.push((selector, response));
            }
        }
        statements
    }

    /// Returns the rule as lines of a scenario, such as `hand-over writes: hold`.
    pub fn lines(&self) -> Vec<String> {
        let statements = self.statements().into_iter();
        let line = |(selector, response)| format!("{selector}: {response}");
        statements.map(line).collect()
    }
}

impl fmt::Debug for HandOverRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Behaviour {
    /// Returns the effect of all gates during the hand-over, under the default configuration, as a
    /// rule that a scenario can state. It has the target's cases only if the target holds clients.
    pub fn hand_over_rule(&self) -> HandOverRule {
        let mut rule = HandOverRule::EMPTY;
        for case in RuleCase::all() {
            let holds_at_target = self.failover_target == FailoverTargetRedirectRule::Holds
                && case.clients == RuleClients::Capable;
            match case.moment {
                RuleMoment::HandOver => rule.set(case, self.response_in_hand_over(case)),
                RuleMoment::Target if holds_at_target => {
                    rule.set(case, RuleResponse::at_once(RuleAction::Hold));
                }
                RuleMoment::Target | RuleMoment::After => {}
            }
        }
        rule
    }

    fn response_in_hand_over(&self, case: RuleCase) -> RuleResponse {
        let is_write = case.access == RuleAccess::Writes;
        let stops = |gate: &Gate| {
            if *gate == Gate::StandaloneRedirect {
                self.while_in_progress.response(case)
            } else if *gate == Gate::ReadOnlyReplica && is_write {
                Some(RuleResponse::at_once(RuleAction::Error(
                    ErrorKind::ReadOnly,
                )))
            } else if *gate == Gate::ClientPause && is_write {
                Some(RuleResponse::at_once(RuleAction::Hold))
            } else {
                None
            }
        };
        let first = self.gates.iter().find_map(stops);
        first.unwrap_or(RuleResponse::at_once(RuleAction::Serve))
    }
}
