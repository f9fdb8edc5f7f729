//! The notation of the rule that a scenario states for the hand-over: its fields `rule` and `rules`.

use std::collections::BTreeMap;

use rebound_engine::Duration;
use rebound_server::text::{no_such, quoted};
use rebound_server::valkey::{
    Behaviour, ErrorKind, HandOverRule, RuleAccess, RuleAction, RuleCase, RuleClients, RuleMoment,
    RuleResponse, RuleSelector,
};
use serde_json::Value;

use super::error::FieldError;
use super::format::ScenarioFile;
use super::plan::{ClientGroup, Plan};
use super::rule_line::RuleLineCoverage;

/// The value of `rule` that leaves every case to the version.
const NO_RULE: &str = "none";

/// The errors that a rule can give. Client libraries know no other code of a standalone server.
const ERRORS: [ErrorKind; 6] = [
    ErrorKind::RuleTryAgain,
    ErrorKind::ReadOnly,
    ErrorKind::Loading,
    ErrorKind::MasterDown,
    ErrorKind::NoReplicas,
    ErrorKind::RuleError,
];

/// The longest limit of a hold, which is also the longest run.
const LONGEST_HOLD: Duration = Duration::secs(3600);

const EXAMPLE: &str = "\"hand-over writes: error TRYAGAIN\"";

impl Plan {
    /// Returns the rule that the scenario states for all of its nodes.
    pub fn stated_rule(&self) -> Option<&HandOverRule> {
        self.nodes.first()?.config.rule.as_deref()
    }

    /// Returns the options that run the scenario on real servers, which refuse a stated rule.
    pub fn server_options(&self) -> &'static str {
        match self.stated_rule() {
            Some(_) => "--server PATH --set rule=none",
            None => "--server PATH",
        }
    }

    /// Describes a line that has applied to `requests`, of which `past_limit` reached its `then`.
    pub fn rule_line_coverage(
        &self,
        line: &RuleLine,
        version: &Behaviour,
        [requests, past_limit]: [u64; 2],
    ) -> RuleLineCoverage {
        RuleLineCoverage {
            case: line.selector.to_string(),
            action: line.response.to_string(),
            requests,
            then: line.response.hold_limit.map(|_| past_limit),
            is_idle: self.is_rule_line_idle(line, version),
        }
    }

    /// Returns whether no run needs to test a line of the stated rule: no modelled client can send
    /// such a command, and `version` would treat it alike. The printed rule of a version has such lines.
    fn is_rule_line_idle(&self, line: &RuleLine, version: &Behaviour) -> bool {
        let own = version.hand_over_rule();
        let is_idle = |case: &RuleCase| {
            own.response(*case) == Some(line.response) && !self.may_have_case(*case, version)
        };
        !line.cases.is_empty() && line.cases.iter().all(is_idle)
    }

    fn may_have_case(&self, case: RuleCase, version: &Behaviour) -> bool {
        let may_send = |group: &ClientGroup| {
            let is_capable = version.capa && group.policy.capa;
            let has_access = match case.access {
                RuleAccess::Reads => group.workload.mix.reads_values(),
                RuleAccess::Writes => group.workload.most_writes() > 0,
            };
            has_access && is_capable == (case.clients == RuleClients::Capable)
        };
        self.has_external_clients() || self.groups.iter().any(may_send)
    }
}

/// A line of a rule, as its author has written it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleLine {
    pub selector: RuleSelector,
    pub response: RuleResponse,
    /// The selected cases to which no more specific line gives another response.
    pub cases: Vec<RuleCase>,
}

/// A rule, with the lines that state it.
#[derive(Clone)]
pub(super) struct StatedRule {
    pub table: HandOverRule,
    pub lines: Vec<RuleLine>,
}

impl StatedRule {
    fn new(table: HandOverRule, statements: Vec<(RuleSelector, RuleResponse)>) -> StatedRule {
        let lines = statements.into_iter().map(|(selector, response)| {
            let is_decided = |case: &RuleCase| table.response(*case) == Some(response);
            RuleLine {
                selector,
                response,
                cases: selector.cases().filter(is_decided).collect(),
            }
        });
        StatedRule {
            table,
            lines: lines.collect(),
        }
    }

    fn of_version(version: &Behaviour) -> StatedRule {
        let table = version.hand_over_rule();
        StatedRule::new(table, table.statements())
    }
}

/// Checks all rules of a scenario, and returns the one that `rule` selects.
pub(super) fn resolve(scenario: &ScenarioFile) -> Result<Option<StatedRule>, FieldError> {
    let mut named = BTreeMap::new();
    for (name, written) in &scenario.rules {
        let path = format!("rules.{name}");
        if name == NO_RULE || Behaviour::named(name).is_some() {
            let message = "this name already selects a version's rule: expected another name";
            return Err(FieldError::new(path, message));
        }
        named.insert(name.as_str(), parse(&path, &written.0)?);
    }

    let Some(written) = &scenario.rule else {
        return Ok(None);
    };
    let rule = match written.0.as_str() {
        Some(NO_RULE) => return Ok(None),
        Some(name) if !name.contains([':', ' ']) => look_up(name, &named)?,
        Some(_) | None => parse("rule", &written.0)?,
    };

    let problem = if scenario.cluster.is_some() {
        "a rule is about FAILOVER, which a cluster refuses: expected standalone servers"
    } else if scenario.live {
        "no real server has a stated rule, but the scenario says \"live\": true"
    } else {
        return Ok(Some(rule));
    };
    Err(FieldError::new("rule", problem))
}

/// Returns one of the scenario's rules, or else that of a version.
fn look_up(name: &str, named: &BTreeMap<&str, StatedRule>) -> Result<StatedRule, FieldError> {
    let of_version = || Behaviour::named(name).map(StatedRule::of_version);
    named.get(name).cloned().or_else(of_version).ok_or_else(|| {
        let names: Vec<&str> = named.keys().copied().chain([NO_RULE, "merged"]).collect();
        let problem = no_such("rule", "rules", name, &names);
        let message = format!("{problem}: add it to \"rules\", or state it, as in {EXAMPLE}");
        FieldError::new("rule", message)
    })
}

/// Parses a mapping from cases to actions, or the same on one line with semicolons.
fn parse(path: &str, written: &Value) -> Result<StatedRule, FieldError> {
    let mut lines = Vec::new();
    if let Value::Object(fields) = written {
        for (case, action) in fields {
            let line = parse_line(case, action.as_str().unwrap_or_default());
            lines.push(line.map_err(|why| FieldError::new(format!("{path}.{case}"), why))?);
        }
    } else if let Value::String(text) = written {
        for line in text.split(';').filter(|line| !line.trim().is_empty()) {
            let parsed = match line.split_once(':') {
                Some((case, action)) => parse_line(case, action),
                None => Err(format!(
                    "found {}, expected a case, a colon and an action, as in {EXAMPLE}",
                    quoted(line.trim())
                )),
            };
            lines.push(parsed.map_err(|why| FieldError::new(path, why))?);
        }
    }

    if lines.is_empty() {
        let message = format!("expected a mapping from cases to actions, such as {EXAMPLE}");
        return Err(FieldError::new(path, message));
    }
    let table = combine(&lines).map_err(|why| FieldError::new(path, why))?;
    Ok(StatedRule::new(table, lines))
}

/// Gives each case the response of the most specific line that selects it.
fn combine(lines: &[(RuleSelector, RuleResponse)]) -> Result<HandOverRule, String> {
    let mut rule = HandOverRule::EMPTY;
    for case in RuleCase::all() {
        let selecting = lines
            .iter()
            .filter(|(selector, _)| selector.cases().any(|selected| selected == case));
        let specificity = |line: &&(RuleSelector, RuleResponse)| line.0.words().len();
        let Some(best) = selecting.clone().max_by_key(specificity) else {
            continue;
        };

        let mut rivals = selecting.filter(|line| specificity(line) == specificity(&best));
        if let Some((rival, _)) = rivals.find(|(_, response)| *response != best.1) {
            let exact = RuleSelector {
                moment: case.moment,
                access: Some(case.access),
                clients: Some(case.clients),
            };
            let (rival, best) = (*rival, best.0);
            let problem = if rival == best {
                format!("\"{best}\" is stated twice")
            } else {
                format!("\"{rival}\" and \"{best}\" have different actions for \"{exact}\"")
            };
            return Err(format!("{problem}: expected one line for that case"));
        }
        rule.set(case, best.1);
    }
    Ok(rule)
}

fn parse_line(case: &str, action: &str) -> Result<(RuleSelector, RuleResponse), String> {
    let selector = parse_selector(case)?;
    let response = parse_response(action)?;
    if selector.moment == RuleMoment::After && response.action == RuleAction::Hold {
        let message = "a hold after the hand-over would never end: expected a limit, as in \
                       \"hold 200ms then redirect\"";
        return Err(message.to_owned());
    }
    Ok((selector, response))
}

fn parse_selector(text: &str) -> Result<RuleSelector, String> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let is_match = |selector: &RuleSelector| {
        let expected = selector.words();
        expected.len() == words.len() && expected.iter().all(|word| words.contains(word))
    };
    RuleSelector::all().find(is_match).ok_or_else(|| {
        format!(
            "no case {}: expected \"hand-over\", \"after\" or \"target\", then optionally \
             \"reads\" or \"writes\", then optionally \"capable\" or \"plain\"",
            quoted(text.trim())
        )
    })
}

fn parse_response(text: &str) -> Result<RuleResponse, String> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let ["hold", _, ..] = words[..] else {
        return parse_action(&words).map(RuleResponse::at_once);
    };

    let Some(then) = words.iter().position(|word| *word == "then") else {
        return Err(format!(
            "{} does not say what follows the limit: expected \"then\" and an action, as in \
             \"hold 200ms then error TRYAGAIN\"",
            quoted(text.trim())
        ));
    };
    let limit = Duration::parse(&words[1..then].concat())?;
    if limit == Duration::ZERO || limit > LONGEST_HOLD {
        return Err(format!(
            "a hold of {limit}: expected a limit above zero and of an hour at most"
        ));
    }
    if words.get(then + 1) == Some(&"hold") {
        return Err("a hold follows a hold: expected another action after \"then\"".to_owned());
    }

    Ok(RuleResponse {
        hold_limit: Some(limit),
        action: parse_action(&words[then + 1..])?,
    })
}

fn parse_action(words: &[&str]) -> Result<RuleAction, String> {
    match *words {
        ["redirect"] => Ok(RuleAction::Redirect),
        ["serve"] => Ok(RuleAction::Serve),
        ["forward"] => Ok(RuleAction::Forward),
        ["hold"] => Ok(RuleAction::Hold),
        ["error", code] => {
            let code = code.trim_start_matches('-');
            let mut errors = ERRORS.into_iter();
            let error = errors.find(|error| error.code().eq_ignore_ascii_case(code));
            error.map(RuleAction::Error).ok_or_else(|| {
                let problem = no_such("error", "errors", code, &ERRORS.map(ErrorKind::code));
                format!("{problem}: use ERR for a code that no client library knows")
            })
        }
        _ => Err(format!(
            "no action {}: expected \"redirect\", \"serve\", \"error CODE\", \"forward\", \"hold\" \
             or \"hold DURATION then ACTION\"",
            quoted(&words.join(" "))
        )),
    }
}
