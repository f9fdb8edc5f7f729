//! Compares recorded and replayed client commands: their redirects, final reply and latency.

use std::collections::BTreeMap;
use std::fmt::Write;

use rebound_conform::agreement::ComparedAspect;
use rebound_engine::{Duration, Time};

use super::{CompareContext, ConformanceCheckBuilder, TimeAlignedReplay};
use crate::agreement::not_compared_reason;
use crate::recording::client_group;
use crate::replay::clients::{RecordedCommand, RedirectReply};
use crate::replay::playback::ReplayedCommandReplies;

/// A recorded latency above this, plus the recorder's lag, means that the server held the command.
const WAITED: Duration = Duration::millis(60);

/// The commands that no replay has reproduced yet.
pub(super) struct UnmatchedCommands {
    /// Each command's result in the baseline replay, by the command's index.
    open: BTreeMap<usize, String>,
}

impl UnmatchedCommands {
    /// Collects the supported commands that the baseline replay does not reproduce.
    pub(super) fn new(cx: &CompareContext<'_>) -> UnmatchedCommands {
        let mut open = BTreeMap::new();
        for (index, op) in cx.plan.clients.ops.iter().enumerate() {
            let model = &cx.run.playback.ops[index];
            if op.command.is_ok() && !command_agrees(cx, &cx.run, op, model) {
                open.insert(index, describe_modelled(cx, model));
            }
        }
        UnmatchedCommands { open }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// Removes the commands that `run` reproduces.
    pub(super) fn remove_matches(&mut self, cx: &CompareContext<'_>, run: &TimeAlignedReplay) {
        let ops = &cx.plan.clients.ops;
        self.open
            .retain(|index, _| !command_agrees(cx, run, &ops[*index], &run.playback.ops[*index]));
    }

    /// Returns one observation for each group of clients whose names differ only in a number.
    pub(super) fn compared_aspects(self, cx: &CompareContext<'_>) -> Vec<ComparedAspect> {
        let mut groups: BTreeMap<&str, ConformanceCheckBuilder> = BTreeMap::new();
        let mut unsupported: BTreeMap<&str, (u32, &str)> = BTreeMap::new();
        for (index, op) in cx.plan.clients.ops.iter().enumerate() {
            let group = client_group(&op.who);
            if let Err(why) = &op.command {
                unsupported.entry(group).or_insert((0, why)).0 += 1;
                continue;
            }
            let builder = groups.entry(group).or_insert_with(|| {
                let what = format!("clients {group}*: redirects and replies of commands");
                ConformanceCheckBuilder::new(what)
            });
            builder.compared += 1;
            if let Some(model) = self.open.get(&index) {
                let start = cx.plan.servers.name(op.start);
                let way = describe_recorded(cx, op);
                let recorded = format!("{} {} at {start}: {way}", op.who, op.text);
                builder.add_mismatch(op.issued, recorded, model.clone());
            }
        }

        let compared = groups.into_values().map(ConformanceCheckBuilder::finish);
        let unsupported = unsupported.into_iter().map(|(group, (count, why))| {
            not_compared_reason(format!("clients {group}*: {count} commands"), why)
        });
        compared.chain(unsupported).collect()
    }
}

fn command_agrees(
    cx: &CompareContext<'_>,
    run: &TimeAlignedReplay,
    op: &RecordedCommand,
    model: &ReplayedCommandReplies,
) -> bool {
    let Some((by, at, last)) = &model.answer else {
        return op.last == "no reply";
    };
    if op.last == "no reply" {
        // The recorder stopped waiting, so the model's reply must come after that.
        let left = run.time_map.to_model_time(op.ended);
        return *at + cx.lag() >= left && same_redirects(&op.redirects, &model.redirects, true);
    }
    let class = |count: usize| count.min(3);
    same_reply(cx, last, &op.last)
        && *by == op.by
        && class(model.redirects.len()) == class(op.count as usize)
        && same_redirects(&op.redirects, &model.redirects, op.count >= 3)
        && (model.failures > 0) == (op.failures > 0)
        && waits_agree(cx, run, op, model.sent, *at)
}

/// Compares final replies. If compaction dropped commands that may have set a key, a value also
/// matches nil.
fn same_reply(cx: &CompareContext<'_>, model: &str, recorded: &str) -> bool {
    let read = |reply| matches!(reply, "a value" | "$-1");
    model == recorded || cx.compacted && read(model) && read(recorded)
}

/// Compares redirect chains. For a `bounce`, only the part that both sides have counts.
fn same_redirects(recorded: &[RedirectReply], model: &[RedirectReply], bounce: bool) -> bool {
    let same = |(a, b): (&RedirectReply, &RedirectReply)| (a.by, &a.text) == (b.by, &b.text);
    (bounce || recorded.len() == model.len()) && recorded.iter().zip(model).all(same)
}

/// Returns whether the recorded command and its replay agree on how long the last attempt waited.
fn waits_agree(
    cx: &CompareContext<'_>,
    run: &TimeAlignedReplay,
    op: &RecordedCommand,
    sent: Time,
    answered: Time,
) -> bool {
    if op.redirects.len() as u64 != u64::from(op.count) || op.failures > 0 {
        // The time of the last attempt was not recorded.
        return true;
    }

    let mut loading = cx.plan.calibration.loading.iter();
    if loading.any(|(node, from, to)| *node == op.by && op.issued < *to && *from < op.ended) {
        // Loading time depends on the machine and is no rule of the server.
        return true;
    }

    let recorded = op.waited();
    let model = answered.since(sent);
    let lag = cx.lag();
    // A long wait means that the server held the command. A wait between the two thresholds is
    // neither long nor short, so jitter around one threshold is not a difference by itself.
    let is_long = |wait: Duration| wait >= WAITED + lag;
    let is_short = |wait: Duration| wait < Duration(WAITED.0 / 2);
    if (is_long(recorded) && is_short(model)) || (is_short(recorded) && is_long(model)) {
        return false;
    }
    if is_short(recorded) && is_short(model) {
        return true;
    }
    reply_came_in_phase(cx, run, op.ended, answered)
}

/// Returns whether a reply came between the same milestones on both sides, allowing for the
/// recorder to have read it late.
pub(super) fn reply_came_in_phase(
    cx: &CompareContext<'_>,
    run: &TimeAlignedReplay,
    recorded: Time,
    model: Time,
) -> bool {
    let late = cx.lag().max(Duration::millis(50));
    let earliest = Time(recorded.0.saturating_sub(late.0));
    let from = run.time_map.recorded_segment(earliest);
    let to = run
        .time_map
        .recorded_segment(recorded + Duration::millis(2));
    (from..=to).contains(&run.time_map.modelled_segment(model))
}

fn describe_attempts(
    cx: &CompareContext<'_>,
    redirects: &[RedirectReply],
    count: usize,
    failures: u32,
) -> String {
    let mut text = String::new();
    for redirect in redirects.iter().take(3) {
        let to = redirect.text.trim_start_matches("-REDIRECT ");
        let _ = write!(text, "{}→{to} ", cx.plan.servers.name(redirect.by));
    }
    if count > 3 {
        let _ = write!(text, "… {count} redirects, ");
    }
    if failures > 0 {
        let _ = write!(text, "{failures} failures, ");
    }
    text
}

fn describe_recorded(cx: &CompareContext<'_>, op: &RecordedCommand) -> String {
    let way = describe_attempts(cx, &op.redirects, op.count as usize, op.failures);
    let by = cx.plan.servers.name(op.by);
    let waited = op.waited().0 as f64 / 1e6;
    format!("{way}{} from {by} after {waited:.1} ms", op.last)
}

fn describe_modelled(cx: &CompareContext<'_>, model: &ReplayedCommandReplies) -> String {
    let way = describe_attempts(cx, &model.redirects, model.redirects.len(), model.failures);
    match &model.answer {
        None => format!("{way}no reply"),
        Some((by, at, last)) => {
            let by = cx.plan.servers.name(*by);
            let waited = at.since(model.sent).0 as f64 / 1e6;
            format!("{way}{last} from {by} after {waited:.1} ms")
        }
    }
}
