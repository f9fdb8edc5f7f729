//! The facts of a trial that come from the state of a program's connections.

use rebound_diagnosis::words::Wording;
use rebound_scenario::results::{CheckId, Owner};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::programs::wire_state::ConnectionSetting;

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

    /// Returns sentences about the settings that the program's connections lacked.
    pub fn wire_evidence(&self) -> Vec<String> {
        let Some(clients) = &self.plan.visit else {
            return Vec::new();
        };
        let wording = Wording(&self.plan);

        // Another protocol changes the types of replies, so it can break a program without an error.
        let lost = clients.lost_settings().iter();
        let harmful = lost.filter(|lost| match lost.setting {
            ConnectionSetting::Database { .. } => false,
            ConnectionSetting::Resp3 | ConnectionSetting::Readonly { .. } => true,
            ConnectionSetting::User(_) | ConnectionSetting::RedirectCapability => {
                lost.error_code.is_some()
            }
        });
        let sentences = harmful.map(|lost| wording.lost_setting(lost));
        sentences.take(MAX_SENTENCES).collect()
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
