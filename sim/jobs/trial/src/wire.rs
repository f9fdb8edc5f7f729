//! The facts of a trial that come from the state of a program's connections, and from its slot maps.

use std::cmp::Reverse;
use std::mem::discriminant;

use rebound_diagnosis::words::Wording;
use rebound_scenario::results::{CheckId, Owner};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::programs::wire_state::{
    ConnectionSetting, ExplainedRedirect, RedirectReason,
};

use crate::observation::TrialRun;
use crate::rhythm::RequestLog;

/// The most sentences of one sort that an explanation gets.
const MAX_SENTENCES: usize = 2;

impl TrialRun {
    /// Returns whether a request has changed its database, which only a control can excuse.
    pub fn has_changed_database(&self) -> bool {
        !self.database_changes.is_empty()
    }

    /// Forgets the changes to a database that the request also uses in `control`, a recorded run of
    /// the same length without the fault. The program chooses those on purpose.
    pub fn excuse_chosen_databases(&mut self, control: &Plan) {
        let usual = RequestLog::of(control);
        self.database_changes.retain(|change| {
            !usual.requests().iter().any(|request| {
                request.database == change.database && request.pattern() == change.request
            })
        });
    }

    /// Returns sentences about the state that made the program's requests fail: the settings that its
    /// new connections lacked, and the most frequent reasons for its redirects.
    pub fn wire_evidence(&self) -> Vec<String> {
        let Some(clients) = &self.plan.visit else {
            return Vec::new();
        };
        let wording = Wording(&self.plan);

        // Another protocol changes the types of replies, so it can break a program without an error.
        let lost = clients.lost_settings().iter();
        let harmful = lost.filter(|lost| match lost.setting {
            ConnectionSetting::Database { .. } => false,
            ConnectionSetting::Resp3 => true,
            ConnectionSetting::User(_) | ConnectionSetting::RedirectCapability => {
                lost.error_code.is_some()
            }
        });
        let settings = harmful.map(|lost| wording.lost_setting(lost));

        let groups = notable_groups(clients.explained_redirects()).into_iter();
        let redirects = groups.map(|(first, count)| wording.redirect_reason(&first, Some(count)));

        let settings = settings.take(MAX_SENTENCES);
        settings.chain(redirects.take(MAX_SENTENCES)).collect()
    }

    /// Returns the first finding of each check against the servers' own state, as its name and text.
    /// The figures have the harm to the clients' data.
    pub fn server_findings(&self) -> Vec<String> {
        let mut checks = Vec::new();
        let mut texts = Vec::new();
        for finding in self.report.worst_first() {
            let is_about_state = finding.client.is_none() && finding.check != CheckId::LostWrite;
            if finding.owner() == Owner::Servers
                && is_about_state
                && !checks.contains(&finding.check)
            {
                checks.push(finding.check);
                texts.push(format!("{}: {}", finding.check.name(), finding.why));
            }
        }

        texts.truncate(MAX_SENTENCES);
        texts
    }
}

/// Returns whether one sentence is true of two redirects.
fn is_alike(one: &ExplainedRedirect, other: &ExplainedRedirect) -> bool {
    one.client == other.client
        && one.request == other.request
        && (one.from, one.to) == (other.from, other.to)
        && is_same_reason(&one.reason, &other.reason)
}

/// A client may fetch a new map before each redirect, and get the same answer.
fn is_same_reason(one: &RedirectReason, other: &RedirectReason) -> bool {
    use RedirectReason::IgnoredMap;
    match (one, other) {
        (
            IgnoredMap { follows_ask, .. },
            IgnoredMap {
                follows_ask: also, ..
            },
        ) => follows_ask == also,
        _ => one == other,
    }
}

/// Counts the redirects that are alike, and keeps the largest group for each sort of reason. One
/// redirect that the client followed is how it learns of a change, and needs no explanation.
fn notable_groups(redirects: Vec<ExplainedRedirect>) -> Vec<(ExplainedRedirect, u64)> {
    /// The groups that a redirect is compared with, which bounds the cost of many keys.
    const RECENT_GROUPS: usize = 64;

    let mut groups: Vec<(ExplainedRedirect, u64)> = Vec::new();
    for redirect in redirects {
        let mut recent = groups.iter_mut().rev().take(RECENT_GROUPS);
        match recent.find(|(first, _)| is_alike(first, &redirect)) {
            Some((first, count)) => {
                first.is_harmful |= redirect.is_harmful;
                *count += 1;
            }
            None => groups.push((redirect, 1)),
        }
    }

    groups.retain(|(first, count)| {
        let is_ordinary = matches!(first.reason, RedirectReason::OldMap(_));
        first.is_harmful || (*count > 1 && !is_ordinary)
    });
    groups.sort_by_key(|(_, count)| Reverse(*count));

    let mut sorts = Vec::new();
    groups.retain(|(first, _)| {
        let sort = discriminant(&first.reason);
        let is_new = !sorts.contains(&sort);
        sorts.push(sort);
        is_new
    });
    groups
}
