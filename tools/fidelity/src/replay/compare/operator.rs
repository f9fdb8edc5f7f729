//! Compares a recording with its replay on admin command replies and on awaited server states.

use rebound_conform::agreement::ComparedAspect;
use serde_json::Value;

use super::{CompareContext, ConformanceCheckBuilder, TimeAlignedReplay};
use crate::agreement::not_compared_reason;
use crate::recording::{RecordedEvent, RecordingFileLine};
use crate::replay::replies;
use crate::replay::script::{ScriptAction, ScriptStepKind};

/// Returns the reply to the operator's command on the line at `index`.
pub(super) fn reply_after(recording: &[RecordingFileLine], index: usize) -> Option<&Value> {
    let after = recording[index + 1..].iter();
    let mut after = after.filter(|line| line.who == "admin");
    let next = after.find(|line| {
        matches!(
            line.event,
            RecordedEvent::Rx { .. } | RecordedEvent::Tx { .. }
        )
    })?;
    let RecordedEvent::Rx { reply, .. } = &next.event else {
        return None;
    };
    Some(reply)
}

/// Compares the reply to each admin command, and checks that each wait of the script ended.
pub(super) fn compare_run(cx: &CompareContext<'_>, run: &TimeAlignedReplay) -> Vec<ComparedAspect> {
    let plan = cx.plan;
    let mut replies = ConformanceCheckBuilder::new("operator: replies");
    let mut waits = ConformanceCheckBuilder::new("script: what it waited for");
    let mut not_compared = Vec::new();

    for (index, step) in plan.script.steps.iter().enumerate() {
        match &step.what {
            ScriptStepKind::Do(ScriptAction::Command {
                text,
                command: Ok(_),
                ..
            }) => {
                let recorded = reply_after(cx.recording, step.line);
                let recorded = recorded.map(|reply| replies::recorded(reply, text, &plan.servers));
                let model = run.playback.operator[index].as_deref();
                replies.compare_texts(
                    step.at,
                    &format!("{text}: "),
                    recorded.as_deref().unwrap_or("no reply"),
                    model.unwrap_or("no reply"),
                );
            }
            ScriptStepKind::Do(ScriptAction::Command {
                text,
                command: Err(why),
                ..
            }) => not_compared.push(not_compared_reason(format!("operator: {text}"), why)),
            ScriptStepKind::Wait(wait) => {
                waits.compared += 1;
                if run.playback.timed_out.contains(&index) {
                    let recorded = format!("reached {wait:?}");
                    waits.add_mismatch(step.at, recorded, "timed out waiting".to_owned());
                }
            }
            ScriptStepKind::Do(_) => {}
        }
    }

    for what in &plan.script.unknown {
        let why = format!(
            "\"{what}\" is an unknown condition, so the replay continued at the recorded time"
        );
        not_compared.push(not_compared_reason("script: what it waited for", why));
    }

    let mut aspects = vec![replies.finish(), waits.finish()];
    aspects.extend(not_compared);
    aspects
}
