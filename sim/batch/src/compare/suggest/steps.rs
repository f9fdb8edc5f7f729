//! Generates the changes to the operator's failover procedure that `compare --suggest` tries.

use rebound_engine::Duration;
use rebound_sim::scenario::{MONITORED, Plan};
use rebound_sim::valkey::NodeId;
use serde_json::{Value, json};

use super::change::CandidateChange;
use super::features::{has_coordinated_failover, has_shutdown_failover};
use crate::compare::variants::{ScenarioVariant, TimelineStepEdit};

/// The pause must last until the old primary is stopped, disconnected or a replica.
const PAUSE: &str = "CLIENT PAUSE 25000 WRITE";

const DISCONNECT: &str = "CLIENT KILL TYPE normal";

/// The time that clients get to learn of a new primary. Lettuce waits for five seconds.
const REDISCOVERY: Duration = Duration::secs(7);

/// The time that replicas get to catch up with a paused primary.
const CATCH_UP: Duration = Duration::millis(100);

/// The time that a failover gets to promote a replica and to announce it.
const PROMOTION: Duration = Duration::secs(3);

/// The time within which Sentinel converts the old primary after a classic failover: four
/// hello periods (8 s), and an `INFO` period (10 s) until it notices.
const CONVERSION: Duration = Duration::secs(22);

const PAUSE_COST: &str = "Writes to the old primary block until its clients move, for up to 25s.";
const HAND_OVER_COST: &str = "Writes pause until the replica has caught up.";

/// An action that is inserted before a step.
struct ActionInsertedBeforeStep {
    action: Value,
    /// The time until the next action.
    duration: Duration,
    /// A node that must become a replica first. Where steps run in sequence, this replaces `duration`.
    demotes: Option<String>,
}

impl ActionInsertedBeforeStep {
    fn new(action: Value, duration: Duration) -> ActionInsertedBeforeStep {
        ActionInsertedBeforeStep {
            action,
            duration,
            demotes: None,
        }
    }

    fn until_demoted(self, node: &str) -> ActionInsertedBeforeStep {
        let demotes = Some(node.to_owned());
        ActionInsertedBeforeStep { demotes, ..self }
    }
}

fn command_step(node: &str, text: &str) -> Value {
    json!({"command": {"node": node, "run": [text]}})
}

fn pause(node: &str) -> ActionInsertedBeforeStep {
    ActionInsertedBeforeStep::new(command_step(node, PAUSE), CATCH_UP)
}

/// Returns the position of the step's first command that starts with `prefix`, and its words in
/// upper case.
fn find_command(step: &Value, prefix: &[&str]) -> Option<(usize, Vec<String>)> {
    let texts = step["do"]["command"]["run"].as_array()?.iter();
    let words = |text: &Value| -> Vec<String> {
        let words = text.as_str().unwrap_or_default().split_whitespace();
        words.map(str::to_ascii_uppercase).collect()
    };
    let mut commands = texts.map(words).enumerate();
    commands.find(|(_, words)| words.get(..prefix.len()).is_some_and(|it| it == prefix))
}

fn runs_command(step: &Value, prefix: &[&str]) -> bool {
    find_command(step, prefix).is_some()
}

fn stops_node(step: &Value) -> bool {
    step["do"]["terminate"].is_object() || runs_command(step, &["SHUTDOWN"])
}

/// Returns the time of a step that has `at` and no further delay.
fn fixed_time(step: &Value) -> Option<Duration> {
    let at = step["at"].as_str().filter(|_| step["after"].is_null())?;
    Duration::parse(at).ok()
}

fn is_classic_failover(step: &Value) -> bool {
    step["do"]["sentinel"]["failover"] == "classic"
        || find_command(step, &["SENTINEL", "FAILOVER"]).is_some_and(|(_, words)| words.len() == 3)
}

/// A scenario's timeline, as its file writes it.
struct TimelineJson<'a> {
    plan: &'a Plan,
    steps: &'a [Value],
}

impl TimelineJson<'_> {
    /// Returns the node that a step terminates or sends commands to.
    fn node_of(&self, step: &Value) -> Option<NodeId> {
        let action = &step["do"];
        let name = (action["command"]["node"].as_str()).or(action["terminate"]["node"].as_str())?;
        let index = self.plan.nodes.iter().position(|node| node.name == name)?;
        Some(NodeId(index as u16))
    }

    fn replica_of(&self, primary: NodeId) -> Option<&str> {
        let mut nodes = self.plan.nodes.iter();
        let replica = nodes.find(|node| node.replica_of == Some(primary))?;
        Some(&replica.name)
    }

    /// Returns the initial primary of the nodes that a step fails over.
    fn fails_over(&self, step: &Value) -> Option<NodeId> {
        if step["do"]["sentinel"].is_object() || runs_command(step, &["SENTINEL", "FAILOVER"]) {
            return Some(self.plan.sentinel.as_ref()?.primary);
        }
        let promotions: [&[&str]; 4] = [
            &["FAILOVER"],
            &["CLUSTER", "FAILOVER"],
            &["REPLICAOF", "NO", "ONE"],
            &["SLAVEOF", "NO", "ONE"],
        ];
        let promotes = promotions.iter().any(|prefix| runs_command(step, prefix));
        let node = self.node_of(step).filter(|_| promotes)?;
        Some(self.plan.root_of(node))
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
            let lead: u64 = actions.iter().map(|it| it.duration.as_nanos()).sum();
            // An early step leaves less room, and its clients need time to connect.
            let room = lead.min(at.as_nanos() / 2);
            let mut time = at.as_nanos() - room;
            for ActionInsertedBeforeStep {
                action, duration, ..
            } in actions
            {
                steps.push(json!({"at": Duration(time).to_string(), "do": action}));
                time += duration.as_nanos().min((at.as_nanos() - time) / 2);
            }
            steps.push(original.clone());
            return TimelineStepEdit { index, steps };
        }
        let mut next = original.clone();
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
        next["do"] = original["do"].clone();
        if original["may_fail"] == true {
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
            let mut step = step.clone();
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
            let pauses = |it: &Value| {
                runs_command(it, &["CLIENT", "PAUSE"]) && self.node_of(it) == Some(primary)
            };
            (is_unsafe && self.is_still_primary(primary, index) && !self.steps.iter().any(pauses))
                .then(|| (index, self.plan.node_name(primary)))
        })
    }

    fn pause_first(&self) -> Option<CandidateChange> {
        let failovers = self.unpaused_failovers();
        CandidateChange::of_steps(
            "pause writes first",
            failovers.map(|(index, primary)| self.insert_before_step(index, vec![pause(primary)])),
            &format!("Run {PAUSE} on the primary just before the failover."),
            PAUSE_COST,
        )
    }

    /// A pause that ends while the node is still a primary releases the postponed writes, which are
    /// then lost. Closing their connections discards them, unless a step stops the node anyway.
    fn pause_and_disconnect(&self) -> Option<CandidateChange> {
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
        CandidateChange::of_steps(
            "pause first, disconnect later",
            edits,
            &format!(
                "Run {PAUSE} on the primary just before the failover, and {DISCONNECT} on it \
                 {REDISCOVERY} later."
            ),
            "Writes to the old primary block until then, and clients must resend them.",
        )
    }

    fn coordinate_failovers(&self) -> Option<CandidateChange> {
        let classic = (self.steps.iter().enumerate()).filter(|(_, it)| is_classic_failover(it));
        let edits = classic.map(|(index, step)| {
            let mut step = step.clone();
            match find_command(&step, &["SENTINEL", "FAILOVER"]) {
                Some((position, _)) => {
                    let text = &mut step["do"]["command"]["run"][position];
                    *text = format!("{} COORDINATED", text.as_str().unwrap_or_default()).into();
                }
                None => step["do"]["sentinel"]["failover"] = "coordinated".into(),
            }
            let steps = vec![step];
            TimelineStepEdit { index, steps }
        });
        CandidateChange::of_steps(
            "coordinated failover",
            edits,
            "Add COORDINATED to SENTINEL FAILOVER, so that the primary hands over its role.",
            "It needs a majority of the Sentinels and a reachable primary.",
        )
    }

    fn unforce_cluster_failovers(&self) -> Option<CandidateChange> {
        let unforced = |_, words: &[String]| (words.len() > 2).then(|| words[..2].join(" "));
        CandidateChange::of_steps(
            "unforced CLUSTER FAILOVER",
            self.rewrite_commands(&["CLUSTER", "FAILOVER"], unforced),
            "Run CLUSTER FAILOVER without FORCE or TAKEOVER, so that the replica catches up first.",
            "It needs a reachable primary and a majority of the primaries.",
        )
    }

    fn fail_over_in_shutdowns(&self) -> Option<CandidateChange> {
        let stops = self.primary_stops();
        let with_failover = |index, words: &[String]| {
            (stops.iter().any(|stop| stop.0 == index) && !words.iter().any(|it| it == "FAILOVER"))
                .then(|| format!("{} FAILOVER", words.join(" ")))
        };
        CandidateChange::of_steps(
            "SHUTDOWN FAILOVER",
            self.rewrite_commands(&["SHUTDOWN"], with_failover),
            "Stop each primary with SHUTDOWN FAILOVER, which promotes a replica.",
            "Without a replica that has caught up, it is an ordinary shutdown.",
        )
    }

    /// Inserts the result of `actions`, which receives a primary and one of its replicas, before
    /// each step that stops a primary.
    fn insert_before_stops(
        &self,
        (label, description, cost): (&str, &str, &str),
        actions: impl Fn(&str, &str) -> Vec<ActionInsertedBeforeStep>,
    ) -> Option<CandidateChange> {
        let is_monitored = |node| (self.plan.sentinel.as_ref()).is_none_or(|it| it.primary == node);
        let stops = self.primary_stops().into_iter();
        let edits = stops.filter_map(|(index, primary)| {
            let replica = self.replica_of(primary).filter(|_| is_monitored(primary))?;
            Some(self.insert_before_step(index, actions(self.plan.node_name(primary), replica)))
        });
        CandidateChange::of_steps(label, edits, description, cost)
    }

    fn hand_over_in_cluster(&self) -> Option<CandidateChange> {
        let description = "Run CLUSTER FAILOVER on a replica, and stop its primary only after that \
                           has become a replica.";
        let text = ("fail over before stopping", description, HAND_OVER_COST);
        self.insert_before_stops(text, |primary, replica| {
            let failover = command_step(replica, "CLUSTER FAILOVER");
            vec![ActionInsertedBeforeStep::new(failover, PROMOTION).until_demoted(primary)]
        })
    }

    fn hand_over_standalone(&self) -> Option<CandidateChange> {
        let description = "Run FAILOVER and then CONFIG REWRITE on the primary before stopping it.";
        let cost = "Clients must be able to find the new primary.";
        let text = ("fail over before stopping", description, cost);
        self.insert_before_stops(text, |primary, _| {
            let failover = command_step(primary, "FAILOVER TIMEOUT 5000");
            vec![
                ActionInsertedBeforeStep::new(failover, PROMOTION),
                ActionInsertedBeforeStep::new(command_step(primary, "CONFIG REWRITE"), CATCH_UP),
            ]
        })
    }

    fn hand_over_by_sentinel(&self, coordinates: bool) -> Vec<CandidateChange> {
        let service = self.plan.written["sentinel"]["service"].as_str();
        let classic = format!("SENTINEL FAILOVER {}", service.unwrap_or(MONITORED));
        let failover = |text: &str, duration| {
            ActionInsertedBeforeStep::new(command_step("sentinel/0", text), duration)
        };
        let coordinated = self.insert_before_stops(
            (
                "coordinated failover first",
                "Run SENTINEL FAILOVER with COORDINATED before stopping the primary.",
                HAND_OVER_COST,
            ),
            |_, _| vec![failover(&format!("{classic} COORDINATED"), PROMOTION)],
        );
        let paused = self.insert_before_stops(
            (
                "pause, fail over, then stop",
                &format!(
                    "Run {PAUSE} on the primary and SENTINEL FAILOVER, and stop the old primary \
                     once a replica is promoted."
                ),
                PAUSE_COST,
            ),
            |primary, _| vec![pause(primary), failover(&classic, PROMOTION)],
        );
        let unpaused = self.insert_before_stops(
            (
                "fail over before stopping",
                "Run SENTINEL FAILOVER, and stop the old primary only after it has become a replica.",
                "The old primary accepts writes until its clients move, and those are lost.",
            ),
            |primary, _| vec![failover(&classic, CONVERSION).until_demoted(primary)],
        );
        let all = [coordinated.filter(|_| coordinates), paused, unpaused];
        all.into_iter().flatten().collect()
    }
}

/// Returns the changes to the timeline that apply to `baseline`.
#[doc(hidden)]
pub fn candidate_changes(baseline: &ScenarioVariant) -> Vec<CandidateChange> {
    let plan = &*baseline.plan;
    let steps = plan.written["timeline"].as_array();
    let timeline = TimelineJson {
        plan,
        steps: steps.map_or(&[], Vec::as_slice),
    };
    let coordinates = has_coordinated_failover(baseline);
    let mut all = Vec::from_iter(timeline.pause_first());
    all.extend(timeline.pause_and_disconnect());
    all.extend(timeline.coordinate_failovers().filter(|_| coordinates));
    if plan.cluster.is_some() {
        all.extend(timeline.hand_over_in_cluster());
        all.extend(timeline.unforce_cluster_failovers());
    } else if plan.sentinel.is_some() {
        all.extend(timeline.hand_over_by_sentinel(coordinates));
    } else {
        all.extend(timeline.hand_over_standalone());
    }
    if has_shutdown_failover(baseline) {
        all.extend(timeline.fail_over_in_shutdowns());
    }
    all
}
