//! The script of a crash during a slot migration.

use rebound_engine::Duration;
use rebound_scenario::scenario::AwaitedState::Primary;

use super::FailoverKind::CrashInMigration;
use super::{FailoverScript, OTHER_PRIMARY, ScriptOrMisfit};
use crate::site::{FailoverSite, RestartPolicy};
use crate::steps::once;

/// The time for which requests are redirected with `ASK` before the crash, and for which the
/// operator waits after the promotion.
const OPEN_SLOT_TIME: Duration = Duration::secs(1);

impl FailoverSite<'_> {
    /// The source of a migration dies while the slot is open. The operator then repeats the
    /// migration from its successor.
    pub(super) fn crash_in_migration(&self) -> ScriptOrMisfit {
        if let Some(need) = CrashInMigration.needed_feature()
            && self.lacks_feature_for(CrashInMigration)
        {
            return Err(need);
        }

        let (successor, _) = self.successor()?;
        let mut steps = self.open_slot(self.primary, OTHER_PRIMARY);

        let mut crash = self.crash(RestartPolicy::Never).steps;
        crash[0].then = true;
        crash[0].after = Some(OPEN_SLOT_TIME);
        steps.extend(crash);
        steps.push(once(successor, Primary, None));

        let mut repetition = self.slot_migration(successor, OTHER_PRIMARY).steps;
        repetition[0].then = true;
        repetition[0].after = Some(OPEN_SLOT_TIME);
        steps.extend(repetition);

        let description = "The primary crashes while the request's slot moves to another shard. \
                           The migration then continues from its successor.";
        Ok(FailoverScript::new(description, steps).moving_primary(true))
    }
}
