//! Large reductions for minimising a failing run: one client instead of a thousand, default random
//! choices, and random faults turned into fixed timeline steps.

use std::collections::BTreeSet;
use std::sync::Arc;

use rebound_engine::{Duration, RandomChoiceName, Schedule, Time};
use rebound_sim::client;
use rebound_sim::results::Finding;
use rebound_sim::scenario::{ActionKind, Plan};
use rebound_sim::trace::{Event, Record, Sink};
use rebound_sim::valkey::ServerEvent;
use rebound_sim::world::{ScenarioRunner, random_faults};
use serde_json::{Value, json};

use super::candidate::{ShrinkCandidate, list};
use super::choices::{client_of, likely_parts};
use super::edits::{ChoicesToReset, ShrinkEdit, with_command_limit};
use super::search::Shrinker;

/// The client that a finding concerns, and its command.
struct ClientNamedInFinding {
    name: String,
    group: usize,
    place: usize,
    /// The command's number and kind.
    command: Option<(u32, String)>,
    /// The time at which the command was issued.
    issued: Option<Time>,
}

impl ClientNamedInFinding {
    /// Returns `None` if the finding concerns nodes or keys.
    fn of(finding: &Finding, plan: &Plan) -> Option<ClientNamedInFinding> {
        let data = finding.data.as_ref()?;
        let client = data.client?;
        let (group, place) = plan.group_of(client.0);
        let name = plan.client_name(client);
        let command = data.command;
        let command = command.map(|(number, kind)| (number, kind.name().to_ascii_lowercase()));
        Some(ClientNamedInFinding {
            group,
            place: place as usize,
            command,
            issued: None,
            name,
        })
    }
}

/// A sink that passes each record to a closure.
struct FnSink<F>(F);

impl<F: FnMut(&Record)> Sink for FnSink<F> {
    fn record(&mut self, record: &Record) {
        self.0(record);
    }
}

/// Returns the client of the best candidate's finding, and that candidate's plan.
fn affected_client(search: &Shrinker<'_>) -> Option<(ClientNamedInFinding, Arc<Plan>)> {
    // Programs change the numbering of clients, and have no workload to reduce.
    if search.goal.original.programs().is_some() {
        return None;
    }
    let finding = search.goal.finding.find(&search.report)?;
    let plan = Arc::new(search.best.plan()?);
    Some((ClientNamedInFinding::of(finding, &plan)?, plan))
}

/// Keeps only the client that the finding names, in each of `scenarios`. The largest reductions
/// come first.
pub(super) fn only_client(search: &Shrinker<'_>, scenarios: &[&Value]) -> Vec<ShrinkEdit> {
    let best = &search.best;
    let Some((mut affected, plan)) = affected_client(search) else {
        return Vec::new();
    };

    // Repeat the run, to learn when the client issued the affected command.
    let mut watch = FnSink(|record: &Record| {
        if let Event::Client(client, client::ClientEvent::Issued { command, .. }) = record.event
            && affected.issued.is_none()
            && affected
                .command
                .as_ref()
                .is_some_and(|(number, _)| *number == command)
            && plan.client_name(client) == affected.name
        {
            affected.issued = Some(record.at);
        }
    });
    ScenarioRunner::new(Arc::clone(&plan), plan.version).follow(0, &best.choices, &mut watch);

    let renamed_choices = Arc::new(rename_client_choices(&best.choices, &affected.name));
    let mut edits = Vec::new();
    for keeps_others in [false, true] {
        for scenario in scenarios {
            let mut add = |group: Value, choices: &Arc<Schedule>| {
                let scenario = affected.replace_group(scenario, group, keeps_others);
                edits.push(ShrinkEdit::run(scenario, choices));
            };
            for (group, commands) in affected.group_variants(scenario) {
                add(group, &affected.same_key(&best.choices, commands));
            }
            add(affected.reduced_group(scenario), &renamed_choices);
        }
    }
    edits
}

/// Returns the first instants at which a run changes state. It skips the start-up, which is the
/// same without clients.
fn change_times(run: &ShrinkCandidate) -> BTreeSet<Time> {
    const MOST: usize = 8;
    let Some(plan) = run.plan() else {
        return BTreeSet::new();
    };
    let version = plan.version;
    let mut changes = BTreeSet::new();
    let mut watch = FnSink(|record: &Record| {
        if let Event::Node(_, ServerEvent::Role { .. } | ServerEvent::Failover { .. })
        | Event::Fault { .. } = record.event
        {
            changes.insert(record.at);
        }
    });
    ScenarioRunner::new(Arc::new(plan), version).follow(0, &run.choices, &mut watch);
    let later = changes
        .into_iter()
        .filter(|at| *at > Time::ZERO + Duration::millis(10));
    later.take(MOST).collect()
}

/// Issues the command once, timed to arrive just as the state changes in the default run. Some race
/// windows are shorter than a command's round trip.
pub(super) fn at_state_change(search: &Shrinker<'_>) -> Vec<ShrinkEdit> {
    let scenario = &search.best.scenario;
    let Some((mut affected, _)) = affected_client(search) else {
        return Vec::new();
    };
    // `group_variants` needs a time to offer a single command. The loop below replaces it.
    affected.issued = Some(Time::ZERO);
    let Some((mut one, commands)) = affected.group_variants(scenario).into_iter().next() else {
        return Vec::new();
    };
    let choices = affected.same_key(&search.best.choices, commands);
    let mut candidate = ShrinkCandidate {
        scenario: affected.replace_group(scenario, one.clone(), false),
        choices: Arc::clone(&choices),
    };
    let mut edits = Vec::new();
    for at in change_times(&candidate) {
        // The client needs time to connect and complete its handshake.
        for before in (0..25).map(|steps| Duration::micros(steps * 100)) {
            one["arrive"] = json!(at.since(Time::ZERO) - before);
            candidate.scenario = affected.replace_group(scenario, one.clone(), false);
            edits.push(ShrinkEdit::Run(candidate.clone()));
        }
    }
    edits
}

/// Returns `scenario` with one field of every group's workload replaced.
fn with_workloads(scenario: &Value, field: &str, value: &Value) -> Value {
    let mut scenario = scenario.clone();
    let groups = scenario.get_mut("clients").and_then(Value::as_array_mut);
    for group in groups.into_iter().flatten() {
        group["workload"][field] = value.clone();
    }
    scenario
}

/// Returns `scenario` with clients that pause for about `think` after each command.
fn with_pace(scenario: &Value, think: &str) -> Value {
    with_workloads(scenario, "pace", &json!({"closed": {"think": think}}))
}

/// Slows all clients down. A finding may need a client that is connected throughout, but few of
/// its commands.
pub(super) fn slower_pace(best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    let slower = |think| ShrinkEdit::Scenario(with_pace(&best.scenario, think));
    ["10s", "3s", "1s", "300ms", "100ms"].map(slower).into()
}

/// Keeps all clients, with default choices or a likely part of the best candidate's. By default
/// every command is the first of its mix, usually a read, so further variants only write.
pub(super) fn with_few_choices(search: &Shrinker<'_>, scenarios: &[&Value]) -> Vec<ShrinkEdit> {
    let mut variants = Vec::new();
    for &scenario in scenarios {
        let writing = with_workloads(scenario, "mix", &json!({"set": 1}));
        for scenario in [scenario.clone(), writing] {
            variants.extend([
                with_pace(&scenario, "1s"),
                with_pace(&scenario, "100ms"),
                scenario,
            ]);
        }
    }
    // Without modelled clients, they are all the same.
    variants.dedup();

    let parts = likely_parts(&search.best.choices, &search.report);
    let mut edits = Vec::new();
    for choices in [Schedule::default()].into_iter().chain(parts).map(Arc::new) {
        let edit = |scenario: &Value| ShrinkEdit::run(scenario.clone(), &choices);
        edits.extend(variants.iter().map(edit));
    }
    edits
}

/// Delays each group's arrival to just before or after a state change, the latest first.
pub(super) fn delay_arrivals(search: &Shrinker<'_>) -> Vec<ShrinkEdit> {
    let best = &search.best;
    let mut instants = change_times(best);
    let found = search.goal.finding.find(&search.report);
    instants.extend(found.map(|finding| Time(finding.at_ns)));
    let lead = [100_000, 10_000, 1_000, 0].map(Duration::micros);
    let around = instants.iter().flat_map(|at| {
        let before = lead.map(|lead| at.since(Time::ZERO) - lead);
        let after = lead.map(|lead| at.since(Time::ZERO) + lead);
        before.into_iter().chain(after)
    });
    let around: BTreeSet<Duration> = around.collect();
    let groups = list(&best.scenario, "clients").len();
    let later = |group: usize, at: &Duration| {
        let mut scenario = best.scenario.clone();
        scenario["clients"][group]["arrive"] = json!(at);
        ShrinkEdit::Scenario(scenario)
    };
    let each = (0..groups).flat_map(|group| around.iter().rev().map(move |at| later(group, at)));
    each.collect()
}

/// Makes a group issue one kind of command instead of a random mix.
pub(super) fn one_kind_workload(best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    if !best.choices.choices.keys().any(|name| name.what == "kind") {
        return Vec::new();
    }
    let choices = Arc::new(ChoicesToReset::Kind("kind".to_owned()).without(&best.choices));

    let mut edits = Vec::new();
    for (index, group) in list(&best.scenario, "clients").iter().enumerate() {
        let mix = group["workload"]["mix"].as_object();
        let kinds = mix.map(|mix| mix.keys().cloned().collect());
        for kind in kinds.unwrap_or_else(|| vec!["get".to_owned(), "set".to_owned()]) {
            let mut scenario = best.scenario.clone();
            scenario["clients"][index]["workload"]["mix"] = json!({kind: 1});
            edits.push(ShrinkEdit::run(scenario, &choices));
        }
    }
    edits
}

impl ClientNamedInFinding {
    /// Returns the client's group, reduced to this client.
    fn reduced_group(&self, scenario: &Value) -> Value {
        let mut group = scenario["clients"][self.group].clone();
        if let Some(group) = group.as_object_mut() {
            group.remove("count");
            let starts = group.get("start").and_then(Value::as_array);
            let start = starts.and_then(|starts| starts.get(self.place % starts.len().max(1)));
            if let Some(start) = start.cloned() {
                group.insert("start".to_owned(), start);
            }
        }
        group
    }

    /// Returns variants of [`ClientNamedInFinding::reduced_group`], the simplest first: a client
    /// that issues only the command at its original time, or that arrives then. Each comes with its
    /// number of commands, or 0 if that is unchanged.
    fn group_variants(&self, scenario: &Value) -> Vec<(Value, u32)> {
        let group = self.reduced_group(scenario);
        let mut groups = Vec::new();
        if let Some(issued) = self.issued {
            let issued = issued.since(Time::ZERO);
            let mut then = group.clone();
            then["arrive"] = json!(issued);
            if let Some((_, kind)) = &self.command {
                // A finding names a transaction by its `EXEC`, and a mix by its `MULTI`.
                let kind = if kind == "exec" { "multi" } else { kind };
                let mut one = with_command_limit(&then, 1);
                one["workload"]["mix"] = json!({kind: 1});
                groups.push((one.clone(), 1));
                // Default choices move the critical instant, so the client must be active
                // throughout.
                for (before, think, commands) in [(5, "100us", 200), (1_000, "1ms", 2_000)] {
                    one["arrive"] = json!(issued - Duration::millis(before));
                    one["workload"]["pace"] = json!({"closed": {"think": think}});
                    one["workload"]["commands"] = json!(commands);
                    groups.push((one.clone(), commands));
                }
            }
            groups.push((then, 0));
        }
        groups.push((group, 0));
        groups
    }

    /// Returns a schedule that fixes only the command's key, which in a cluster selects the node.
    fn same_key(&self, choices: &Schedule, commands: u32) -> Arc<Schedule> {
        let key = |client: &str, number| RandomChoiceName {
            subject: client.into(),
            what: "key".into(),
            part: None,
            number,
        };
        // Commands are numbered from zero, and choices from one.
        let number = self.command.as_ref().map_or(0, |(number, _)| *number + 1);
        let Some(answer) = choices.choices.get(&key(&self.name, number)) else {
            return Arc::default();
        };
        let group = self.name.rsplit_once('/').map_or("", |(group, _)| group);
        let first = format!("{group}/0");
        Arc::new(
            (1..=commands)
                .map(|number| (key(&first, number), *answer))
                .collect(),
        )
    }

    /// Replaces the client's group with `group`, and keeps the other groups if `others` is set.
    fn replace_group(&self, scenario: &Value, group: Value, others: bool) -> Value {
        let mut scenario = scenario.clone();
        if others {
            scenario["clients"][self.group] = group
        } else {
            scenario["clients"] = json!([group])
        }
        scenario
    }
}

/// Renames the choices of `client` as if it were the only member of its group, and drops those of
/// the other members.
fn rename_client_choices(choices: &Schedule, client: &str) -> Schedule {
    let group = client.rsplit_once('/').map_or(client, |(group, _)| group);
    let of_group = format!("{group}/");
    let first = format!("{group}/0");
    let rename = |name: &RandomChoiceName| -> Option<RandomChoiceName> {
        let owner = client_of(&name.subject);
        if owner == client {
            let subject = format!("{first}{}", &name.subject[owner.len()..]);
            return Some(RandomChoiceName {
                subject: subject.into(),
                ..name.clone()
            });
        }
        (!owner.starts_with(&of_group)).then(|| name.clone())
    };
    let choices = choices.choices.iter();
    choices
        .filter_map(|(name, answer)| Some((rename(name)?, *answer)))
        .collect()
}

/// Returns the scenario with the faults that `seed` schedules as fixed timeline steps.
pub(super) fn fix_random_faults(scenario: &Value, plan: &Plan, seed: u64) -> Option<Value> {
    let may = scenario.get("faults")?.get("may")?.as_array()?;
    let mut fixed = scenario.clone();
    fixed.as_object_mut()?.remove("faults");
    let mut steps = list(&fixed, "timeline").to_vec();
    for (fault, drawn) in may.iter().zip(random_faults(plan, seed)) {
        if !drawn.happens {
            continue;
        }
        let mut action = fault.get("do")?.clone();
        let (kind, fields) = action.as_object_mut()?.iter_mut().next()?;
        if fault.get("lasts").is_some() {
            let field = ActionKind::named(kind)?.description().duration_field?;
            // A fault at a fixed time must end before the healing phase.
            let left = plan.limits.heal_at.since(drawn.begins);
            fields[field] = json!(drawn.lasts.min(left));
        }
        steps.push(json!({"at": drawn.begins.since(Time::ZERO), "do": action}));
    }
    fixed["timeline"] = Value::Array(steps);
    Some(fixed)
}
