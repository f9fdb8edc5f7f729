//! Comparison of the servers' final state: roles, links, and the equalities among their replication
//! IDs and offsets.

use rebound_conform::agreement::ComparedAspect;
use rebound_engine::{Duration, Time};
use rebound_sim::valkey::{NodeId, ReplId};

use super::{CompareContext, ConformanceCheckBuilder, TimeAlignedReplay, operator, states};
use crate::recording::RecordedEvent;
use crate::replay::script::ScriptAction;

/// Offsets are compared only if no client command was active this shortly before they were read.
const QUIET_PERIOD: Duration = Duration::millis(100);

/// A server's replication IDs at the end of a recording.
#[derive(Default)]
struct RecordedReplIds {
    replid: String,
    /// `None` if the recorder did not keep it.
    replid2: Option<String>,
    /// The server's initial replication ID.
    initial_id: String,
}

fn recorded_ids_of(cx: &CompareContext<'_>, name: &str) -> RecordedReplIds {
    let mut ids = RecordedReplIds::default();
    for line in cx.recording.iter().filter(|line| line.who == name) {
        let RecordedEvent::Info { d } = &line.event else {
            continue;
        };
        let field = |name: &str| d.get(name)?.as_str();
        if let Some(id) = field("master_replid") {
            id.clone_into(&mut ids.replid);
            if ids.initial_id.is_empty() {
                id.clone_into(&mut ids.initial_id);
            }
        }
        if let Some(id) = field("master_replid2") {
            ids.replid2 = Some(id.to_owned());
        }
    }
    ids
}

/// Names an ID by its order of first appearance, adding it to `ids` if it is new.
fn name_id<Id: PartialEq + Clone>(ids: &mut Vec<Id>, id: &Id) -> String {
    let index = ids.iter().position(|other| other == id);
    let index = index.unwrap_or_else(|| {
        ids.push(id.clone());
        ids.len() - 1
    });
    match index {
        0 => "the first id".to_owned(),
        n => format!("new id {n}"),
    }
}

/// Compares the last recorded state and replication IDs of each live server with the model's.
pub(super) fn compare_run(cx: &CompareContext<'_>, run: &TimeAlignedReplay) -> Vec<ComparedAspect> {
    let plan = cx.plan;
    let playback = &run.playback;
    let end = plan.script.steps.last().map_or(Time::ZERO, |step| step.at);
    let mut builder = ConformanceCheckBuilder::new("end: roles, links, replication ids, offsets");

    // The IDs themselves are random, so each is named by the order in which it appears.
    let mut recorded_ids: Vec<String> = Vec::new();
    let mut model_ids: Vec<ReplId> = vec![playback.first_replid];
    for (NodeId(index), member) in plan.servers.nodes() {
        let Some((_, state)) = states::recorded_states(cx.recording, &member.name).pop() else {
            continue;
        };
        let ending = &playback.final_states[usize::from(index)];
        let Some(modelled) = ending.state else {
            // A dead process reports nothing, and the script itself killed it.
            continue;
        };

        let about = format!("{}: ", member.name);
        builder.compare_texts(end, &about, &state.to_string(), &modelled.to_string());

        let ids = recorded_ids_of(cx, &member.name);
        if recorded_ids.is_empty() {
            recorded_ids.push(ids.initial_id.clone());
        }
        builder.compare_texts(
            end,
            &format!("{about}replication id is "),
            &name_id(&mut recorded_ids, &ids.replid),
            &name_id(&mut model_ids, &ending.replids.0),
        );

        let Some(second) = ids.replid2 else {
            continue;
        };
        let recorded = if second.bytes().all(|b| b == b'0') {
            "none".to_owned()
        } else {
            name_id(&mut recorded_ids, &second)
        };
        let model = match &ending.replids.1 {
            None => "none".to_owned(),
            Some(id) => name_id(&mut model_ids, id),
        };
        builder.compare_texts(end, &format!("{about}second id is "), &recorded, &model);
    }

    compare_offsets(cx, run, &mut builder);
    vec![builder.finish()]
}

/// Compares whether two servers report equal offsets to consecutive `ROLE` commands while no client
/// writes. Polls are no use here, because they record an offset only when another field changes.
fn compare_offsets(
    cx: &CompareContext<'_>,
    run: &TimeAlignedReplay,
    builder: &mut ConformanceCheckBuilder,
) {
    let steps = &cx.plan.script.steps;
    let role_steps = steps.iter().enumerate().filter_map(|(index, step)| {
        let Some(ScriptAction::Command { node, text, .. }) = step.act() else {
            return None;
        };
        (text == "ROLE").then_some((index, *node))
    });
    let role_steps: Vec<(usize, NodeId)> = role_steps.collect();

    for pair in role_steps.windows(2).filter(|pair| pair[0].1 != pair[1].1) {
        let indices = [pair[0].0, pair[1].0];
        let [first, second] = indices.map(|index| &steps[index]);
        let since = Time(first.at.0.saturating_sub(QUIET_PERIOD.0));
        let mut ops = cx.plan.clients.ops.iter();
        if ops.any(|op| op.issued <= second.at && op.ended >= since) {
            continue;
        }
        let [Some(first_offset), Some(second_offset)] =
            [first, second].map(|step| reported_offset(cx, step.line))
        else {
            continue;
        };

        let model_offsets = indices.map(|index| run.playback.offsets[index]);
        let describe = |is_equal| if is_equal { "equal" } else { "not equal" };
        let recorded = describe(first_offset == second_offset);
        let model = describe(model_offsets[0] == model_offsets[1]);
        builder.compare_texts(second.at, "offsets ", recorded, model);
    }
}

/// Returns the offset in the reply to the `ROLE` command on `line`.
fn reported_offset(cx: &CompareContext<'_>, line: usize) -> Option<String> {
    let reply = operator::reply_after(cx.recording, line)?;
    let index = match reply.get(0)?.as_str()? {
        "$master" => 1,
        _ => 4,
    };
    Some(reply.get(index)?.as_str()?.to_owned())
}
