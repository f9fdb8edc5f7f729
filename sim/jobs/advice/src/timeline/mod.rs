//! Rewrites the failovers and shutdowns of a timeline, so that they follow another procedure.

pub(crate) mod early_stops;
pub mod redirect_steps;
mod role_moves;
pub mod role_steps;
mod script;
#[cfg(test)]
mod tests;

use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::steps::{ActionSpec, StepSpec};
use rebound_sim::sentinel::FailoverMode;
use rebound_sim::valkey::NodeId;
use rebound_trial::site::host_and_port;
use serde_json::{Value, json};

use crate::patch::TimelineStepEdit;
use crate::steps::{AFTER_DEMOTION, DISCONNECT, FAILOVER_TIMEOUT, PAUSE, REDISCOVERY_SECONDS};

const REDISCOVERY: Duration = Duration::secs(REDISCOVERY_SECONDS);

/// The time that replicas get to catch up with a paused primary.
const CATCH_UP: Duration = Duration::millis(100);

/// The time that a failover gets to promote a replica and to announce it.
const PROMOTION: Duration = Duration::secs(3);

/// The time within which Sentinel converts the old primary after a classic failover: four
/// hello periods (8 s), and an `INFO` period (10 s) until it notices.
const CONVERSION: Duration = Duration::secs(22);

/// An action that is inserted before a step.
struct ActionInsertedBeforeStep {
    action: Value,
    /// The time until the next action.
    duration: Duration,
    /// A node that must become a replica first. Where steps run in sequence, this replaces `duration`.
    demotes: Option<String>,
}

impl ActionInsertedBeforeStep {
    fn until_demoted(self, node: &str) -> ActionInsertedBeforeStep {
        let demotes = Some(node.to_owned());
        ActionInsertedBeforeStep { demotes, ..self }
    }
}

fn command_step(node: &str, text: &str) -> Value {
    json!({"command": {"node": node, "run": [text]}})
}

fn command(node: &str, text: &str, duration: Duration) -> ActionInsertedBeforeStep {
    ActionInsertedBeforeStep {
        action: command_step(node, text),
        duration,
        demotes: None,
    }
}

fn pause(node: &str) -> ActionInsertedBeforeStep {
    command(node, PAUSE, CATCH_UP)
}

/// Returns the position of the step's first command that starts with `prefix`, and its words in
/// upper case.
fn find_command(step: &StepSpec, prefix: &[&str]) -> Option<(usize, Vec<String>)> {
    for (position, text) in step.commands().iter().enumerate() {
        let words: Vec<String> = text
            .split_whitespace()
            .map(str::to_ascii_uppercase)
            .collect();
        if words
            .get(..prefix.len())
            .is_some_and(|start| start == prefix)
        {
            return Some((position, words));
        }
    }
    None
}

fn runs_command(step: &StepSpec, prefix: &[&str]) -> bool {
    find_command(step, prefix).is_some()
}

fn stops_node(step: &StepSpec) -> bool {
    matches!(step.action, Some(ActionSpec::Terminate { .. })) || runs_command(step, &["SHUTDOWN"])
}

/// Returns the time of a step that has `at` and no further delay.
fn fixed_time(step: &StepSpec) -> Option<Duration> {
    if step.after.is_some() { None } else { step.at }
}

fn is_classic_failover(step: &StepSpec) -> bool {
    matches!(
        step.action,
        Some(ActionSpec::Sentinel {
            failover: FailoverMode::Classic
        })
    ) || find_command(step, &["SENTINEL", "FAILOVER"]).is_some_and(|(_, words)| words.len() == 3)
}

/// A scenario's timeline, as its file writes it.
pub(crate) struct TimelineJson<'a> {
    plan: &'a Plan,
    steps: &'a [StepSpec],
}

impl<'a> TimelineJson<'a> {
    pub fn of(plan: &'a Plan) -> TimelineJson<'a> {
        let steps = &plan.document.timeline;
        TimelineJson { plan, steps }
    }

    /// Returns a copy of a step in its author's spelling, for an edit.
    fn copy_step(&self, index: usize) -> Value {
        self.plan.written["timeline"][index].clone()
    }

    /// Returns the node that a step terminates or sends commands to.
    fn node_of(&self, step: &StepSpec) -> Option<NodeId> {
        let (ActionSpec::Command { node: name, .. } | ActionSpec::Terminate { node: name, .. }) =
            step.action.as_ref()?
        else {
            return None;
        };
        let index = self.plan.nodes.iter().position(|node| node.name == *name)?;
        Some(NodeId(index as u16))
    }

    fn replica_of(&self, primary: NodeId) -> Option<&str> {
        let mut nodes = self.plan.nodes.iter();
        let replica = nodes.find(|node| node.replica_of == Some(primary))?;
        Some(&replica.name)
    }

    /// Returns the initial primary of the nodes that a step fails over.
    fn fails_over(&self, step: &StepSpec) -> Option<NodeId> {
        let asks_sentinel = matches!(step.action, Some(ActionSpec::Sentinel { .. }));
        if asks_sentinel || runs_command(step, &["SENTINEL", "FAILOVER"]) {
            return Some(self.plan.sentinel.as_ref()?.primary);
        }

        let promotions: [&[&str]; 4] = [
            &["FAILOVER"],
            &["CLUSTER", "FAILOVER"],
            &["REPLICAOF", "NO", "ONE"],
            &["SLAVEOF", "NO", "ONE"],
        ];
        let promotes = promotions.iter().any(|prefix| runs_command(step, prefix));
        if !promotes {
            return None;
        }
        Some(self.plan.root_of(self.node_of(step)?))
    }

    /// Returns whether no step before `index` fails `primary` over.
    fn is_still_primary(&self, primary: NodeId, index: usize) -> bool {
        let mut earlier = self.steps[..index].iter();
        self.plan.root_of(primary) == primary
            && !earlier.any(|step| self.fails_over(step) == Some(primary))
    }

    /// Returns the first step that stops each primary with a replica, if no failover precedes it.
    fn primary_stops(&self) -> Vec<(usize, NodeId)> {
        let mut stops: Vec<(usize, NodeId)> = Vec::new();
        for (index, step) in self.steps.iter().enumerate() {
            if stops_node(step)
                && let Some(node) = self.node_of(step)
                && self.is_still_primary(node, index)
                && self.replica_of(node).is_some()
                && stops.iter().all(|(_, stopped)| *stopped != node)
            {
                stops.push((index, node));
            }
        }
        stops
    }

    /// Returns the edit that runs `actions` before step `index`.
    ///
    /// A step with a fixed time keeps it, since later steps rely on it, and the actions run
    /// earlier. Otherwise the first action takes the step's trigger, and the rest follow in
    /// sequence.
    fn insert_before_step(
        &self,
        index: usize,
        actions: Vec<ActionInsertedBeforeStep>,
    ) -> TimelineStepEdit {
        let original = &self.steps[index];
        let mut steps = Vec::new();

        if let Some(at) = fixed_time(original) {
            let lead: u64 = actions
                .iter()
                .map(|action| action.duration.as_nanos())
                .sum();
            // An early step leaves less room, and its clients need time to connect.
            let room = lead.min(at.as_nanos() / 2);
            let mut time = at.as_nanos() - room;
            for ActionInsertedBeforeStep {
                action, duration, ..
            } in actions
            {
                steps.push(json!({"at": Duration(time).to_string(), "do": action}));
                // An action gets at most half of the time left, so the next one has room too.
                time += duration.as_nanos().min((at.as_nanos() - time) / 2);
            }

            steps.push(self.copy_step(index));
            return TimelineStepEdit { index, steps };
        }

        // `next` has the timing of the step that is added next, and gets its action later.
        let mut next = self.copy_step(index);
        for preceding in actions {
            next["do"] = preceding.action;
            steps.push(next);
            next = json!({"then": true});
            match preceding.demotes {
                Some(node) => {
                    steps.push(json!({"then": true, "wait_for": {"node": node, "is": "replica"}}));
                }
                None => next["after"] = preceding.duration.to_string().into(),
            }
        }

        next["do"] = self.copy_step(index)["do"].take();
        if original.may_fail {
            next["may_fail"] = true.into();
        }
        steps.push(next);
        TimelineStepEdit { index, steps }
    }

    /// Returns the edits that replace each command that starts with `prefix` by the result of
    /// `rewrite`, where that is not `None`.
    fn rewrite_commands(
        &self,
        prefix: &[&str],
        rewrite: impl Fn(usize, &[String]) -> Option<String>,
    ) -> impl Iterator<Item = TimelineStepEdit> {
        (self.steps.iter().enumerate()).filter_map(move |(index, step)| {
            let (position, words) = find_command(step, prefix)?;
            let mut step = self.copy_step(index);
            step["do"]["command"]["run"][position] = rewrite(index, &words)?.into();
            let steps = vec![step];
            Some(TimelineStepEdit { index, steps })
        })
    }

    /// Returns each failover that does not pause its primary, with the primary's name.
    fn unpaused_failovers(&self) -> impl Iterator<Item = (usize, &str)> {
        self.steps.iter().enumerate().filter_map(|(index, step)| {
            let primary = self.fails_over(step)?;
            let is_unsafe = is_classic_failover(step)
                || runs_command(step, &["REPLICAOF", "NO", "ONE"])
                || runs_command(step, &["SLAVEOF", "NO", "ONE"]);
            if !is_unsafe || !self.is_still_primary(primary, index) {
                return None;
            }

            let is_paused = self.steps.iter().any(|other| {
                runs_command(other, &["CLIENT", "PAUSE"]) && self.node_of(other) == Some(primary)
            });
            if is_paused {
                return None;
            }
            Some((index, self.plan.node_name(primary)))
        })
    }

    pub(crate) fn pause_first(&self) -> Vec<TimelineStepEdit> {
        self.unpaused_failovers()
            .map(|(index, primary)| self.insert_before_step(index, vec![pause(primary)]))
            .collect()
    }

    /// Sentinel chooses the successor, so each replica gets a step that only its promotion triggers.
    pub(crate) fn pause_and_demote(&self) -> Vec<TimelineStepEdit> {
        // A second failover would trigger the step of another replica.
        let mut failovers = self.steps.iter().filter_map(|step| self.fails_over(step));
        let (Some(old), None) = (failovers.next(), failovers.next()) else {
            return Vec::new();
        };

        let mut edits = self.pause_first();
        edits.retain(|edit| is_classic_failover(&self.steps[edit.index]));
        for edit in &mut edits {
            // The triggers go first, where they must not interrupt a sequence.
            if edit.steps[0]["then"] == true {
                return Vec::new();
            }
            for (id, node) in (0..).map(NodeId).zip(&self.plan.nodes) {
                if node.replica_of == Some(old) {
                    edit.steps.insert(0, self.demotion(old, id));
                }
            }
        }
        edits
    }

    fn demotion(&self, old: NodeId, new: NodeId) -> Value {
        let mut commands = vec![format!("REPLICAOF {}", host_and_port(self.plan, new))];
        commands.extend(AFTER_DEMOTION.map(str::to_owned));

        json!({
            "when": {"node": self.plan.node_name(new), "becomes": "primary"},
            "after": PROMOTION.to_string(),
            "may_fail": true,
            "do": {"command": {"node": self.plan.node_name(old), "run": commands}},
        })
    }

    /// A pause that ends while the node is still a primary releases the postponed writes, which are
    /// then lost. Closing their connections discards them, unless a step stops the node anyway.
    pub(crate) fn pause_and_disconnect(&self) -> Vec<TimelineStepEdit> {
        let is_stopped = |primary: &str| {
            let stops = self.steps.iter().filter(|step| stops_node(step));
            let mut nodes = stops.filter_map(|step| self.node_of(step));
            nodes.any(|node| self.plan.node_name(node) == primary)
        };
        let failovers = self.unpaused_failovers();
        let edits =
            (failovers.filter(|(_, primary)| !is_stopped(primary))).map(|(index, primary)| {
                let mut edit = self.insert_before_step(index, vec![pause(primary)]);
                let kill = command_step(primary, DISCONNECT);
                edit.steps.push(match fixed_time(&self.steps[index]) {
                    Some(at) => json!({"at": (at + REDISCOVERY).to_string(), "do": kill}),
                    None => json!({"then": true, "after": REDISCOVERY.to_string(), "do": kill}),
                });
                edit
            });
        edits.collect()
    }

    pub(crate) fn coordinate_failovers(&self) -> Vec<TimelineStepEdit> {
        let mut edits = Vec::new();
        for (index, step) in self.steps.iter().enumerate() {
            if !is_classic_failover(step) {
                continue;
            }

            let mut edited = self.copy_step(index);
            match find_command(step, &["SENTINEL", "FAILOVER"]) {
                Some((position, _)) => {
                    let text = format!("{} COORDINATED", step.commands()[position]);
                    edited["do"]["command"]["run"][position] = text.into();
                }
                None => edited["do"]["sentinel"]["failover"] = "coordinated".into(),
            }
            let steps = vec![edited];
            edits.push(TimelineStepEdit { index, steps });
        }
        edits
    }

    pub(crate) fn unforce_cluster_failovers(&self) -> Vec<TimelineStepEdit> {
        let unforced = |_, words: &[String]| (words.len() > 2).then(|| words[..2].join(" "));
        self.rewrite_commands(&["CLUSTER", "FAILOVER"], unforced)
            .collect()
    }

    pub(crate) fn fail_over_in_shutdowns(&self) -> Vec<TimelineStepEdit> {
        let stops = self.primary_stops();
        let with_failover = |index, words: &[String]| {
            let stops_primary = stops.iter().any(|(stop_index, _)| *stop_index == index);
            let has_failover = words.iter().any(|word| word == "FAILOVER");
            if stops_primary && !has_failover {
                Some(format!("{} FAILOVER", words.join(" ")))
            } else {
                None
            }
        };
        self.rewrite_commands(&["SHUTDOWN"], with_failover)
            .collect()
    }

    /// Inserts the result of `actions`, which receives a primary and one of its replicas, before
    /// each step that stops a primary.
    fn insert_before_stops(
        &self,
        actions: impl Fn(&str, &str) -> Vec<ActionInsertedBeforeStep>,
    ) -> Vec<TimelineStepEdit> {
        let monitored = self.plan.sentinel.as_ref().map(|sentinel| sentinel.primary);

        let mut edits = Vec::new();
        for (index, primary) in self.primary_stops() {
            if let Some(replica) = self.replica_of(primary)
                && monitored.is_none_or(|node| node == primary)
            {
                let preceding = actions(self.plan.node_name(primary), replica);
                edits.push(self.insert_before_step(index, preceding));
            }
        }
        edits
    }

    /// Returns a `SENTINEL FAILOVER` with these further words, which gets `duration` to finish.
    fn sentinel_failover(&self, options: &str, duration: Duration) -> ActionInsertedBeforeStep {
        let text = format!(
            "SENTINEL FAILOVER {}{options}",
            self.plan.sentinel_service()
        );
        command("sentinel/0", &text, duration)
    }

    pub(crate) fn coordinate_before_stops(&self) -> Vec<TimelineStepEdit> {
        self.insert_before_stops(|_, _| vec![self.sentinel_failover(" COORDINATED", PROMOTION)])
    }

    pub(crate) fn pause_before_stops(&self) -> Vec<TimelineStepEdit> {
        self.insert_before_stops(|primary, _| {
            vec![pause(primary), self.sentinel_failover("", PROMOTION)]
        })
    }

    pub(crate) fn ask_sentinel_before_stops(&self) -> Vec<TimelineStepEdit> {
        self.insert_before_stops(|primary, _| {
            vec![
                self.sentinel_failover("", CONVERSION)
                    .until_demoted(primary),
            ]
        })
    }

    pub(crate) fn ask_replica_before_stops(&self) -> Vec<TimelineStepEdit> {
        self.insert_before_stops(|primary, replica| {
            vec![command(replica, "CLUSTER FAILOVER", PROMOTION).until_demoted(primary)]
        })
    }

    pub(crate) fn ask_primary_before_stops(&self) -> Vec<TimelineStepEdit> {
        self.insert_before_stops(|primary, _| {
            vec![
                command(primary, &format!("FAILOVER {FAILOVER_TIMEOUT}"), PROMOTION),
                command(primary, "CONFIG REWRITE", CATCH_UP),
            ]
        })
    }
}
