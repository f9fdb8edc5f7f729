//! The requests that a reconnect has moved to another database.

use rebound_diagnosis::words::Wording;
use rebound_engine::Time;
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::programs::wire_state::ConnectionSetting;

/// A kind of request that ran in one database before a reconnect, and in another after it.
#[derive(Clone, Debug)]
pub struct DatabaseChange {
    /// The pattern of the requests.
    pub request: String,
    /// The database after the reconnect.
    pub database: u32,
    pub since: Time,
    /// True if the requests wait for an element.
    pub is_blocking: bool,
    /// The explanation, as a sentence.
    pub why: String,
}

impl DatabaseChange {
    /// Returns the changes in a recorded run, in order of time.
    pub(crate) fn all(plan: &Plan) -> Vec<DatabaseChange> {
        let mut changes = Vec::new();
        for lost in plan
            .visit
            .iter()
            .flat_map(|clients| clients.lost_settings())
        {
            if let ConnectionSetting::Database { after, .. } = lost.setting
                && lost.executed > 0
            {
                changes.push(DatabaseChange {
                    request: lost.request.clone(),
                    database: after,
                    since: lost.since,
                    is_blocking: lost.is_blocking,
                    why: Wording(plan).lost_setting(lost),
                });
            }
        }
        changes
    }
}
