//! The steps of a timeline as a file states them, for code that builds or edits scenarios.

use rebound_engine::Duration;
use serde_json::Value;

use super::Plan;
pub use super::format::{
    ActionSpec, FailoverStateName, PathOutageSpec, RawCommandSpec, ReshardSpec, RoleName, StepSpec,
    TriggerSpec, WaitSpec,
};
pub use super::string_or_object::{NameList, PathEndHosts, VersionName};

/// Returns a copy of the steps in the file of `plan`, for editing.
pub fn read(plan: &Plan) -> Vec<StepSpec> {
    plan.document.timeline.clone()
}

/// Returns the `timeline` field of a scenario, without the fields that are not set.
pub fn write(steps: &[StepSpec]) -> Value {
    fn omit_unset(mut part: Value) -> Value {
        if let Value::Object(fields) = &mut part {
            fields.retain(|_, field| {
                *field = omit_unset(field.take());
                !(field.is_null() || *field == false || *field == "")
            });
        }
        part
    }
    let to_json = |step| serde_json::to_value(step).expect("a step has only string keys");
    steps.iter().map(to_json).map(omit_unset).collect()
}

impl StepSpec {
    /// Returns the commands of a `command` step. Any other step has none.
    pub fn commands(&self) -> &[String] {
        if let Some(ActionSpec::Command { run, .. }) = &self.action {
            run
        } else {
            &[]
        }
    }

    /// Returns whether it gives a node its running settings, with `CONFIG SET` at time zero.
    pub fn sets_running_values(&self) -> bool {
        let first = self.commands().first();
        self.at == Some(Duration::ZERO) && first.is_some_and(|text| text.starts_with("CONFIG SET"))
    }

    /// Returns whether it runs in the moment of a program's request.
    pub fn runs_at_request(&self) -> bool {
        let request = self.when.as_ref().and_then(|when| when.request.as_ref());
        request.is_some() && self.after.is_none_or(|after| after == Duration::ZERO)
    }
}

impl ActionSpec {
    /// Returns the time after which the fault ends, if the action is a fault that ends by itself.
    pub fn length_mut(&mut self) -> Option<&mut Duration> {
        use ActionSpec::*;
        match self {
            Cut(path) | Clog(path) => path.lasts.as_mut(),
            Crash { restart_after, .. } => restart_after.as_mut(),
            Partition { lasts, .. }
            | Spike { lasts, .. }
            | Loss { lasts, .. }
            | Refuse { lasts, .. }
            | Pause { lasts, .. }
            | Slow { lasts, .. }
            | HostDown { lasts, .. }
            | FillDisk { lasts, .. }
            | SlowDisk { lasts, .. }
            | DnsDown { lasts }
            | SlowDns { lasts, .. }
            | RemoveRecord { lasts, .. } => lasts.as_mut(),
            Command { .. }
            | Point { .. }
            | Sentinel { .. }
            | Reset { .. }
            | Restart { .. }
            | Terminate { .. }
            | JumpClock { .. }
            | Send { .. }
            | Reshard(_)
            | Exercise { .. } => None,
        }
    }
}
