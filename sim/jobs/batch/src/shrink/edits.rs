//! The scenario edits that minimise a failing run: removing parts, making numbers and times smaller
//! or rounder, and replacing distributions with constants.

use std::ops::Range;
use std::sync::Arc;

use itertools::Itertools;
use rebound_engine::{ChoiceValue, Duration, RandomChoiceName, Schedule};
use rebound_generate::parts::{JsonPath, JsonPathSegment, at, places, with, without};
use rebound_sim::scenario::ActionKind;
use serde_json::{Map, Value, json};

use super::candidate::{ShrinkCandidate, duration, list};
use super::steps::StepsToRemove;

/// A change to a candidate.
#[derive(Clone, Debug)]
pub(super) enum ShrinkEdit {
    /// Removes the value at a path.
    Without(JsonPath),
    /// Replaces the value at a path.
    With(JsonPath, Value),
    /// Replaces the scenario.
    Scenario(Value),
    /// Removes timeline steps.
    Steps(StepsToRemove),
    /// Replaces the value of a choice.
    Choice(RandomChoiceName, ChoiceValue),
    /// Resets some choices to their defaults.
    Reset(ChoicesToReset),
    /// Replaces the whole candidate.
    Run(ShrinkCandidate),
}

impl ShrinkEdit {
    /// Returns the edit that replaces both the scenario and the choices.
    pub fn run(scenario: Value, choices: &Arc<Schedule>) -> ShrinkEdit {
        let choices = Arc::clone(choices);
        ShrinkEdit::Run(ShrinkCandidate { scenario, choices })
    }

    pub(crate) fn apply(&self, best: &ShrinkCandidate) -> ShrinkCandidate {
        let same_choices = |scenario| (scenario, Arc::clone(&best.choices));
        let (scenario, choices) = match self {
            ShrinkEdit::Without(path) => same_choices(without(&best.scenario, path)),
            ShrinkEdit::With(path, part) => same_choices(with(&best.scenario, path, part.clone())),
            ShrinkEdit::Scenario(scenario) => same_choices(scenario.clone()),
            ShrinkEdit::Steps(steps) => same_choices(steps.without(&best.scenario)),
            ShrinkEdit::Choice(name, answer) => {
                let mut schedule = Schedule::clone(&best.choices);
                schedule.choices.insert(name.clone(), *answer);
                (best.scenario.clone(), Arc::new(schedule))
            }
            ShrinkEdit::Reset(set) => (best.scenario.clone(), Arc::new(set.without(&best.choices))),
            ShrinkEdit::Run(run) => return run.clone(),
        };
        ShrinkCandidate { scenario, choices }
    }
}

/// A set of choices to reset to their defaults.
#[derive(Clone, Debug)]
pub(crate) enum ChoicesToReset {
    /// All choices of this kind.
    Kind(String),
    /// All choices about this subject.
    Subject(String),
    /// The choices at these indices.
    Indices(Range<usize>),
}

impl ChoicesToReset {
    /// Returns `schedule` without these choices.
    pub fn without(&self, schedule: &Schedule) -> Schedule {
        schedule.filtered(&|index, name| match self {
            ChoicesToReset::Kind(what) => name.what != *what,
            ChoicesToReset::Subject(subject) => name.subject != *subject,
            ChoicesToReset::Indices(places) => !places.contains(&index),
        })
    }
}

/// The top-level fields that are never edited.
const FIXED_FIELDS: [&str; 2] = ["name", "version"];

fn member(step: &JsonPathSegment) -> Option<&str> {
    match step {
        JsonPathSegment::Member(name) => Some(name),
        JsonPathSegment::Element(_) => None,
    }
}

/// Returns whether `path` leads to a field with one of these names.
fn ends_in(path: &JsonPath, fields: &[&str]) -> bool {
    (path.last().and_then(member)).is_some_and(|field| fields.contains(&field))
}

fn is_fixed(path: &JsonPath) -> bool {
    (path.len() == 1 && ends_in(path, &FIXED_FIELDS)) || ends_in(path, &["name"])
}

/// Removes each part of the scenario, containers before their contents. The end of the load stays,
/// because a run without it is longer.
pub(super) fn remove_part_edits(best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    let places = places(&best.scenario).into_iter();
    places
        .filter(|path| !is_fixed(path) && !ends_in(path, &["phases", "load_until"]))
        .map(ShrinkEdit::Without)
        .collect()
}

/// Removes one to three consecutive arguments of each operator command.
pub(super) fn remove_argument_edits(best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    let mut edits = Vec::new();
    for path in places(&best.scenario) {
        let in_run = path.iter().any(|step| member(step) == Some("run"));
        if !in_run {
            continue;
        }
        let Some(Value::String(command)) = at(&best.scenario, &path) else {
            continue;
        };
        let words: Vec<&str> = command.split_whitespace().collect();
        // Some arguments can only go together, such as `TO host port`. The name always stays.
        for together in [3, 2, 1] {
            for first in 1..words.len().saturating_sub(together - 1) {
                let left = [&words[..first], &words[first + together..]].concat();
                edits.push(ShrinkEdit::With(path.clone(), json!(left.join(" "))));
            }
        }
    }
    edits
}

/// The fields in which a smaller number is simpler.
const COUNTS: [&str; 11] = [
    "count",
    "commands",
    "workers",
    "max_open",
    "keys",
    "pipeline",
    "connections",
    "mget_keys",
    "transaction_size",
    "keys_per_tag",
    "quorum",
];

/// Lowers each count, trying the smallest value first.
pub(super) fn lower_count_edits(best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    let mut edits = Vec::new();
    for path in places(&best.scenario) {
        let number = at(&best.scenario, &path).and_then(Value::as_u64);
        if let Some(number) = number
            && ends_in(&path, &COUNTS)
        {
            let smaller =
                smaller_numbers(number).map(|fewer| ShrinkEdit::With(path.clone(), json!(fewer)));
            edits.extend(smaller);
        }
    }
    edits
}

/// Adds the limits that the scenario lacks: an earlier end, and a number of commands per client.
pub(super) fn add_limit_edits(best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    let mut edits = phases(&best.scenario);

    for (index, group) in list(&best.scenario, "clients").iter().enumerate() {
        let workload = group.get("workload").and_then(Value::as_object);
        if workload.is_none_or(|workload| !workload.contains_key("commands")) {
            let clients = JsonPathSegment::Member("clients".to_owned());
            let path = vec![clients, JsonPathSegment::Element(index)];
            let with_limit =
                |commands| ShrinkEdit::With(path.clone(), with_command_limit(group, commands));
            edits.extend([1, 2, 5, 20, 100].map(with_limit));
        }
    }
    edits
}

/// Returns `group` with a limit of `commands` commands per client.
pub(super) fn with_command_limit(group: &Value, commands: u64) -> Value {
    let mut group = group.clone();
    group["workload"]["commands"] = json!(commands);
    group
}

/// Returns some numbers below `number`, in ascending order.
fn smaller_numbers(number: u64) -> impl Iterator<Item = u64> {
    let previous = number.saturating_sub(1);
    let steps = [1, 2, 3, 5, number / 10, number / 2, previous].into_iter();
    let smaller = steps.filter(|less| (1..number).contains(less));
    smaller.sorted().dedup()
}

/// Makes each time shorter or rounder, and replaces each distribution with a constant.
pub(super) fn simpler_time_edits(best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    let mut edits = joint_time_edits(&best.scenario);
    for path in places(&best.scenario) {
        let value = at(&best.scenario, &path);
        if let Some(time) = value.and_then(duration)
            && !is_fixed(&path)
        {
            let with_time = |time| ShrinkEdit::With(path.clone(), json!(time));
            edits.extend(simpler_durations(time).into_iter().map(with_time));
        } else if let Some(Value::Object(shape)) = value {
            edits.extend(one_value(shape).map(|value| ShrinkEdit::With(path, value)));
        }
    }
    edits
}

/// Returns a constant to replace a distribution or a time range.
fn one_value(shape: &Map<String, Value>) -> Option<Value> {
    let is_range = shape.len() == 2 && shape.contains_key("to");
    let range_start = if is_range { shape.get("from") } else { None };
    let value = range_start
        .or_else(|| shape.get("uniform")?.get("low"))
        .or_else(|| shape.get("log_normal")?.get("median"))
        .or_else(|| shape.get("empirical")?.get(0)?.get("is"))?;
    duration(value).is_some().then(|| value.clone())
}

/// Returns the number of significant digits.
fn significant_digits(time: Duration) -> u32 {
    let mut left = time.as_nanos();
    while left > 0 && left.is_multiple_of(10) {
        left /= 10;
    }
    left.checked_ilog10().map_or(0, |log| log + 1)
}

/// Rounds `time` up or down to `digits` significant digits.
fn round_to_digits(time: Duration, digits: u32, up: bool) -> Duration {
    let nanos = time.as_nanos();
    let all = nanos.checked_ilog10().map_or(0, |log| log + 1);
    let unit = 10_u64.pow(all.saturating_sub(digits));
    let cut = nanos / unit * unit;
    Duration::nanos(if up && cut < nanos { cut + unit } else { cut })
}

/// Times below a network latency do not make a scenario easier to understand.
const SHORTEST: Duration = Duration::micros(100);

/// Returns simpler durations, the simplest first. Each has fewer digits, or as many and is shorter,
/// which guarantees termination.
pub(super) fn simpler_durations(time: Duration) -> Vec<Duration> {
    let own = significant_digits(time);
    let parts = [10_000, 1_000, 100, 10, 4, 2];
    let shorter =
        parts.map(|part| round_to_digits(Duration::nanos(time.as_nanos() / part), 1, false));
    let rounder =
        (1..own).flat_map(|digits| [false, true].map(|up| round_to_digits(time, digits, up)));
    let mut simpler: Vec<Duration> = shorter.into_iter().chain(rounder).collect();
    let is_simpler = |other: &Duration| {
        *other >= SHORTEST.min(time) && (significant_digits(*other), *other) < (own, time)
    };
    simpler.retain(is_simpler);
    simpler.dedup();
    simpler
}

/// The fields that hold a time since the start of the run.
const INSTANTS: [&str; 5] = ["at", "arrive", "not_before", "faults_until", "load_until"];

/// Returns the fields that hold a duration.
fn span_fields() -> Vec<&'static str> {
    let kinds = ActionKind::ALL.iter();
    let of_actions = kinds.filter_map(|kind| kind.description().duration_field);
    of_actions.chain(["after", "extra"]).collect()
}

type DurationFields = Vec<(JsonPath, Duration)>;

/// Returns the non-zero times in these fields.
fn times_in(scenario: &Value, fields: &[&str]) -> DurationFields {
    let places = places(scenario).into_iter();
    places
        .filter(|path| ends_in(path, fields))
        .filter_map(|path| {
            let time = duration(at(scenario, &path)?)?;
            Some((path, time))
        })
        .filter(|(_, time)| *time > Duration::ZERO)
        .collect()
}

/// Maps the `old` times through `new`.
fn with_times(
    scenario: &Value,
    old: &DurationFields,
    new: impl Fn(Duration) -> Duration,
) -> ShrinkEdit {
    let change =
        |scenario, (path, time): &(JsonPath, Duration)| with(&scenario, path, json!(new(*time)));
    ShrinkEdit::Scenario(old.iter().fold(scenario.clone(), change))
}

/// Maps the `old` times through `new`, unless that adds significant digits.
fn map_times(
    scenario: &Value,
    old: &DurationFields,
    new: impl Fn(Duration) -> Duration,
) -> Option<ShrinkEdit> {
    let times = || old.iter().map(|(_, time)| *time);
    let before: u32 = times().map(significant_digits).sum();
    let after: u32 = times().map(&new).map(significant_digits).sum();
    (after <= before).then(|| with_times(scenario, old, new))
}

/// Returns the amounts that leave only a short, round time of `first`, the largest first.
fn shifts(first: Duration) -> impl Iterator<Item = Duration> {
    let leads = [1, 10, 100, 1_000].map(Duration::millis).into_iter();
    leads
        .filter(move |lead| *lead < first)
        .map(move |lead| first - lead)
}

/// Removes the time before the first step or arrival. The phases move along.
pub(super) fn earlier_start_edits(best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    let instants = times_in(&best.scenario, &INSTANTS);
    let starts = (instants.iter()).filter(|(path, _)| member(&path[0]) != Some("phases"));
    let first = starts.map(|(_, time)| *time).min().unwrap_or_default();
    let shifted = |shift| with_times(&best.scenario, &instants, |time| time - shift);
    shifts(first).map(shifted).collect()
}

/// Changes several times at once: scales all times down, or shortens a pair by the same amount.
fn joint_time_edits(scenario: &Value) -> Vec<ShrinkEdit> {
    let mut all = times_in(scenario, &INSTANTS);
    all.extend(times_in(scenario, &span_fields()));

    let mut edits = Vec::new();
    let divisors = [1_000, 100, 10].into_iter();
    edits.extend(divisors.filter_map(|divisor| {
        map_times(scenario, &all, |time| {
            Duration::nanos(time.as_nanos() / divisor)
        })
    }));

    for (index, field) in all.iter().enumerate() {
        for other in &all[index + 1..] {
            let pair = vec![field.clone(), other.clone()];
            let shortened = |shift| map_times(scenario, &pair, |time| time - shift);
            edits.extend(shifts(field.1.min(other.1)).filter_map(shortened));
        }
    }
    edits
}

/// Ends the faults and the load earlier.
fn phases(scenario: &Value) -> Vec<ShrinkEdit> {
    let stated = duration(&scenario["phases"]["load_until"]);
    let ends = [10, 100, 500, 1_000, 2_000, 4_000, 8_000, 15_000].map(Duration::millis);
    let is_earlier = |end: &Duration| stated.is_none_or(|stated| *end < stated);

    let ended = |end: Duration| {
        let mut scenario = scenario.clone();
        scenario["phases"]["faults_until"] = json!(end);
        scenario["phases"]["load_until"] = json!(end);
        ShrinkEdit::Scenario(scenario)
    };
    ends.into_iter().filter(is_earlier).map(ended).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn simpler_durations_are_simpler_and_come_to_an_end() {
        let simplest = |time: &str| {
            let time = Duration::parse(time).expect("a duration");
            simpler_durations(time)
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
        };
        assert_eq!(
            simplest("2s"),
            ["200us", "2ms", "20ms", "200ms", "500ms", "1s"]
        );
        assert!(simplest("1319829123ns").contains(&"1.32s".to_owned()));
        assert_eq!(simplest("1ns"), [""; 0]);
        let mut time = Duration::nanos(987_654_321_987);
        for steps in 0.. {
            match simpler_durations(time).last() {
                Some(next) => time = *next,
                None => break,
            }
            assert!(steps < 1_000, "{time} does not end");
        }
    }

    #[test]
    fn a_distribution_becomes_one_value() {
        let value = |shape: Value| one_value(shape.as_object().expect("an object"));
        assert_eq!(value(json!({"from": "1s", "to": "2s"})), Some(json!("1s")));
        assert_eq!(
            value(json!({"from": "a", "to": "b"})),
            None,
            "a path is none"
        );
        assert_eq!(
            value(json!({"uniform": {"low": "1ms", "high": "2ms"}})),
            Some(json!("1ms"))
        );
        let measured = json!({"empirical": [{"ppm": 1, "is": "3ms"}]});
        assert_eq!(value(measured), Some(json!("3ms")));
    }

    #[test]
    fn all_instants_shift_together() {
        let scenario = json!({
            "timeline": [{"at": "1s", "do": {}}],
            "clients": [{"arrive": "1500ms"}],
            "phases": {"load_until": "8s"},
        });
        let choices = Arc::default();
        let edits = earlier_start_edits(&ShrinkCandidate { scenario, choices });
        let ShrinkEdit::Scenario(first) = &edits[2] else {
            panic!("no scenario");
        };
        assert_eq!(first["timeline"][0]["at"], "100ms");
        assert_eq!(first["clients"][0]["arrive"], "600ms");
        assert_eq!(first["phases"]["load_until"], "7100ms");
    }
}
