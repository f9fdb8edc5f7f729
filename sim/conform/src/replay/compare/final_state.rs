//! Comparison of the servers' final state: roles, links, and the equalities among their replication
//! IDs and offsets.

use rebound_engine::{Duration, Time};
use rebound_sim::valkey::{NodeId, ReplId};

use super::{Run, Sides, Tally, operator, states};
use crate::agreement::Observation;
use crate::recording::Event;
use crate::replay::script::Act;

/// Offsets are compared only if no client command was active this shortly before they were read.
const AT_REST: Duration = Duration::millis(100);

/// A server's replication IDs at the end of a recording.
#[derive(Default)]
struct Known {
    replid: String,
    /// `None` if the recorder did not keep it.
    replid2: Option<String>,
    /// The server's initial replication ID.
    first: String,
}

fn known(sides: &Sides<'_>, name: &str) -> Known {
    let mut known = Known::default();
    for line in sides.recording.iter().filter(|line| line.who == name) {
        let Event::Info { d } = &line.event else {
            continue;
        };
        let field = |name: &str| d.get(name)?.as_str();
        if let Some(id) = field("master_replid") {
            id.clone_into(&mut known.replid);
            if known.first.is_empty() {
                id.clone_into(&mut known.first);
            }
        }
        if let Some(id) = field("master_replid2") {
            known.replid2 = Some(id.to_owned());
        }
    }
    known
}

/// Names an ID by its order of first appearance, adding it to `ids` if it is new.
fn which<Id: PartialEq + Clone>(ids: &mut Vec<Id>, id: &Id) -> String {
    let place = ids.iter().position(|other| other == id);
    let place = place.unwrap_or_else(|| {
        ids.push(id.clone());
        ids.len() - 1
    });
    match place {
        0 => "the first id".to_owned(),
        n => format!("new id {n}"),
    }
}

pub(super) fn observe(sides: &Sides<'_>, run: &Run) -> Vec<Observation> {
    let plan = sides.plan;
    let played = &run.played;
    let end = plan.script.steps.last().map_or(Time::ZERO, |step| step.at);
    let mut tally = Tally::of("end: roles, links, replication ids, offsets");
    let mut recorded_ids: Vec<String> = Vec::new();
    let mut model_ids: Vec<ReplId> = vec![played.first_replid];
    for (NodeId(n), member) in plan.members.nodes() {
        let Some(state) = states::recorded(sides.recording, &member.name)
            .last()
            .copied()
        else {
            continue;
        };
        let ending = &played.endings[usize::from(n)];
        let Some(modelled) = ending.state else {
            // A dead process reports nothing, and the script itself killed it.
            continue;
        };
        let about = format!("{}: ", member.name);
        tally.same(end, &about, &state.1.to_string(), &modelled.to_string());
        let known = known(sides, &member.name);
        if recorded_ids.is_empty() {
            recorded_ids.push(known.first.clone());
        }
        tally.same(
            end,
            &format!("{about}replication id is "),
            &which(&mut recorded_ids, &known.replid),
            &which(&mut model_ids, &ending.replids.0),
        );
        let Some(second) = known.replid2 else {
            continue;
        };
        let recorded = if second.bytes().all(|b| b == b'0') {
            "none".to_owned()
        } else {
            which(&mut recorded_ids, &second)
        };
        let model = match &ending.replids.1 {
            None => "none".to_owned(),
            Some(id) => which(&mut model_ids, id),
        };
        tally.same(end, &format!("{about}second id is "), &recorded, &model);
    }
    offsets(sides, run, &mut tally);
    vec![tally.observation()]
}

/// Compares whether two servers report equal offsets to consecutive `ROLE` commands while no client
/// writes. Polls are no use here, because they record an offset only when another field changes.
fn offsets(sides: &Sides<'_>, run: &Run, tally: &mut Tally) {
    let steps = &sides.plan.script.steps;
    let asked = steps.iter().enumerate().filter_map(|(place, step)| {
        let Some(Act::Say { node, text, .. }) = step.act() else {
            return None;
        };
        (text == "ROLE").then_some((place, *node))
    });
    let asked: Vec<(usize, NodeId)> = asked.collect();
    for pair in asked.windows(2).filter(|pair| pair[0].1 != pair[1].1) {
        let (first, second) = (&steps[pair[0].0], &steps[pair[1].0]);
        let since = Time(first.at.0.saturating_sub(AT_REST.0));
        let busy = sides
            .plan
            .clients
            .ops
            .iter()
            .any(|op| op.issued <= second.at && op.ended >= since);
        let recorded = (said(sides, first.line), said(sides, second.line));
        let (Some(one), Some(other), false) = (recorded.0, recorded.1, busy) else {
            continue;
        };
        let model = [pair[0].0, pair[1].0].map(|place| run.played.offsets[place]);
        let equal = |equal| if equal { "equal" } else { "not equal" };
        let (recorded, model) = (equal(one == other), equal(model[0] == model[1]));
        tally.same(second.at, "offsets ", recorded, model);
    }
}

/// Returns the offset in the reply to the `ROLE` command on `line`.
fn said(sides: &Sides<'_>, line: usize) -> Option<String> {
    let (_, reply) = operator::reply_after(sides.recording, line)?;
    let place = match reply.get(0)?.as_str()? {
        "$master" => 1,
        _ => 4,
    };
    Some(reply.get(place)?.as_str()?.to_owned())
}
