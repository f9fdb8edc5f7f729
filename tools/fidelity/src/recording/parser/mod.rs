//! The parser of recordings, which reports the first problem in one clear message.

use rebound_engine::CompactSort;
use rebound_sim::scenario::{hint, quoted, reword_serde_error};
use serde_json::error::Category;
use serde_json::{Map, Value};
use strum::VariantNames;

use super::error::RecordingError;
use super::{RecordedEvent, RecordingFileLine};

/// Milliseconds by which a line may precede an earlier line. Lines from several sources are merged
/// by time, and some sources round.
const OUT_OF_ORDER_MS: f64 = 50.0;

/// Maximum length of a recording in milliseconds, the same as that of a run.
const MAX_LENGTH_MS: f64 = 3_600_000.0;

/// Parses a recording: JSON lines, of which the first is `meta` and one is `end`.
///
/// The result is sorted by time, and times count from the first line, whatever clock the file uses.
/// Unknown fields are ignored.
///
/// # Errors
/// Fails if the text is not a recording, is truncated, is longer than an hour or has an invalid
/// line.
pub fn parse(text: &str) -> Result<Vec<RecordingFileLine>, RecordingError> {
    let mut numbered = (text.lines().enumerate())
        .filter(|(_, line)| !line.trim().is_empty())
        .peekable();
    let Some((index, first)) = numbered.next() else {
        let expected = "a recording: one JSON object per line, the first with \"ev\": \"meta\"";
        return Err(RecordingError::whole("nothing at all", expected));
    };

    // The `meta` line sets the origin of time, and may hold the configuration.
    let mut meta = parse_first_line(text, index, first)?;
    let origin = std::mem::take(&mut meta.t);
    let mut latest = 0.0_f64;
    let mut lines = vec![meta];
    lines.extend(config_from_meta(first));
    lines.extend(sentinels_from_meta(first));

    while let Some((index, text)) = numbered.next() {
        let mut line = parse_line(index, text).map_err(|error| match numbered.peek() {
            None if is_truncated(text) => truncation_error(latest, "in the middle of a line"),
            None | Some(_) => error,
        })?;
        rebase_times(origin, &mut line);
        check_length(index, &mut line)?;
        check_time(index, line.t, latest)?;
        check_once(index, &line.event, &lines)?;
        latest = latest.max(line.t);
        lines.push(line);
    }

    if !lines.iter().any(is_end) {
        return Err(truncation_error(latest, "without an \"end\" line"));
    }
    // The sort is stable, so simultaneous lines keep their order in the file.
    lines[1..].compact_sort_by(|a, b| a.t.total_cmp(&b.t));
    Ok(lines)
}

/// Returns a `config` line if `meta` holds the cluster's node timeout (`nt`).
fn config_from_meta(meta: &str) -> Option<RecordingFileLine> {
    let meta: Value = serde_json::from_str(meta).ok()?;
    let node_timeout = u32::try_from(meta["nt"].as_u64()?).ok()?;
    Some(RecordingFileLine {
        t: 0.0,
        who: "lab".to_owned(),
        event: RecordedEvent::Config { node_timeout },
    })
}

/// Returns a `sentinels` line if `meta` holds the Sentinels' settings.
fn sentinels_from_meta(meta: &str) -> Option<RecordingFileLine> {
    let mut meta: Map<String, Value> = serde_json::from_str(meta).ok()?;
    meta.insert("ev".to_owned(), "sentinels".into());
    meta.insert("t".to_owned(), 0.into());
    deserialize(&meta).ok()
}

fn is_end(line: &RecordingFileLine) -> bool {
    matches!(line.event, RecordedEvent::End { .. })
}

fn truncation_error(latest: f64, how: &str) -> RecordingError {
    RecordingError::whole(
        format!("that the recording ends after t={latest} {how}"),
        "an \"end\" line: is the file truncated?",
    )
}

/// Parses the first line, which must be `meta`. If the file is of another known kind, the error
/// says which.
fn parse_first_line(
    text: &str,
    index: usize,
    first: &str,
) -> Result<RecordingFileLine, RecordingError> {
    let expected = "a recording, whose first line is an object with \"ev\": \"meta\"";
    let parsed = parse_line(index, first);
    if let Ok(line) = &parsed
        && matches!(line.event, RecordedEvent::Meta { .. })
    {
        return parsed;
    }

    let value = |text| serde_json::from_str::<Value>(text).ok();
    if let Some(kind) = value(text).or_else(|| value(first)).and_then(other_kind) {
        return Err(RecordingError::whole(kind, expected));
    }
    match parsed {
        Ok(line) => Err(RecordingError::at(
            index,
            format!("a line of {} before any \"meta\"", quoted(&line.who)),
            expected,
        )),
        Err(error) if is_object(first) => Err(error),
        Err(_) if first.trim() == "{" => {
            let found = "an object over several lines";
            Err(RecordingError::at(index, found, expected))
        }
        Err(_) => {
            let found = format!("{}, which is not JSON", quoted(first));
            Err(RecordingError::at(index, found, expected))
        }
    }
}

fn is_object(text: &str) -> bool {
    matches!(serde_json::from_str(text), Ok(Value::Object(_)))
}

/// Names the kind of a JSON document that is not a recording.
fn other_kind(value: Value) -> Option<String> {
    let Value::Object(fields) = value else {
        return Some("a JSON document that is not an object".to_owned());
    };
    let has = |name: &str| fields.contains_key(name);
    if has("ev") {
        None
    } else if let Some(Value::String(schema)) = fields.get("schema") {
        Some(format!("a report ({})", quoted(schema)))
    } else if has("nodes") || has("timeline") || has("clients") {
        Some("a scenario".to_owned())
    } else if has("streams") {
        Some("a schedule".to_owned())
    } else if has("at_ns") {
        Some("a story from `rebound replay --format json`".to_owned())
    } else {
        let names: Vec<&str> = fields.keys().map(String::as_str).collect();
        let names = quoted(&names.join(", "));
        Some(format!("an object without \"ev\" (its fields are {names})"))
    }
}

/// Returns whether a line is truncated JSON.
fn is_truncated(text: &str) -> bool {
    let read: Result<Value, _> = serde_json::from_str(text);
    read.is_err_and(|error| error.classify() == Category::Eof)
}

/// Makes a line's times relative to `origin`. Times below `origin` are relative already.
fn rebase_times(origin: f64, line: &mut RecordingFileLine) {
    for at in line.timestamps_mut() {
        if *at >= origin {
            *at -= origin;
        }
    }
}

fn check_length(index: usize, line: &mut RecordingFileLine) -> Result<(), RecordingError> {
    let took = line.latency();
    let instants = line.timestamps_mut();
    let latest = instants
        .into_iter()
        .fold(took, |latest, at| latest.max(*at));
    if latest > MAX_LENGTH_MS {
        return Err(RecordingError::at(
            index,
            format!("a time of {latest:.0} ms after the first line"),
            "a recording of an hour at most (times are in milliseconds)",
        ));
    }
    Ok(())
}

fn check_time(index: usize, t: f64, latest: f64) -> Result<(), RecordingError> {
    if t < latest - OUT_OF_ORDER_MS {
        return Err(RecordingError::at(
            index,
            format!("t={t} after a line of t={latest}"),
            format!("times that go back by at most {OUT_OF_ORDER_MS} ms"),
        ));
    }
    Ok(())
}

fn check_once(
    index: usize,
    event: &RecordedEvent,
    before: &[RecordingFileLine],
) -> Result<(), RecordingError> {
    let second = |what: &str| {
        let found = format!("a second \"{what}\" line");
        RecordingError::at(index, found, "one recording per file")
    };
    if matches!(event, RecordedEvent::Meta { .. }) {
        return Err(second("meta"));
    }
    if matches!(event, RecordedEvent::End { .. }) && before.iter().any(is_end) {
        return Err(second("end"));
    }
    Ok(())
}

fn parse_line(index: usize, text: &str) -> Result<RecordingFileLine, RecordingError> {
    let value: Value = serde_json::from_str(text).map_err(|error| {
        let why = reword_serde_error(&error.to_string());
        let found = format!("invalid JSON (column {}: {why})", error.column());
        RecordingError::at(index, found, "one JSON object per line")
    })?;
    let Value::Object(fields) = value else {
        return Err(RecordingError::at(index, quoted(text), "a JSON object"));
    };
    deserialize(&fields).map_err(|error| {
        let (found, expected) = explain_error(&fields, &error);
        RecordingError::at(index, found, expected)
    })
}

/// Deserializes a line. `ev` must be a string, although serde would accept a variant's index.
fn deserialize(fields: &Map<String, Value>) -> Result<RecordingFileLine, String> {
    if fields.get("ev").is_some_and(|event| !event.is_string()) {
        return Err("an event without a name".to_owned());
    }
    serde_json::from_value(Value::Object(fields.clone())).map_err(|error| error.to_string())
}

/// Explains why a JSON object is not a valid line, as (found, expected).
fn explain_error(fields: &Map<String, Value>, error: &str) -> (String, String) {
    let event_name = match fields.get("ev") {
        Some(Value::String(name)) => name,
        Some(other) => {
            let found = format!("\"ev\": {}", quoted(&other.to_string()));
            return (found, "the name of an event".to_owned());
        }
        None => return ("no \"ev\"".to_owned(), "the name of an event".to_owned()),
    };
    if !RecordedEvent::VARIANTS.contains(&event_name.as_str()) {
        let found = format!("\"ev\": {}", quoted(event_name));
        let expected = format!(
            "an event of the format{}",
            hint("events", event_name, RecordedEvent::VARIANTS)
        );
        return (found, expected);
    }

    let line = match fields.get("who") {
        Some(Value::String(who)) => format!("a line \"{event_name}\" of {}", quoted(who)),
        _ => format!("a line \"{event_name}\""),
    };
    let message = reword_serde_error(error);
    if let Some(name) = message.strip_prefix("missing field ") {
        return (format!("{line} without {name}"), format!("field {name}"));
    }

    // serde does not name the faulty field, so find the one whose removal changes the error.
    // Removing `t` or `who` always changes it, so those are tried last.
    let (common_fields, event_fields): (Vec<&str>, Vec<&str>) = fields
        .keys()
        .map(String::as_str)
        .filter(|name| *name != "ev")
        .partition(|name| ["t", "who"].contains(name));
    let faulty_field = event_fields.iter().chain(&common_fields).find(|name| {
        let mut rest = fields.clone();
        rest.remove(**name);
        deserialize(&rest).err().is_none_or(|other| other != error)
    });
    let at = faulty_field.map_or(String::new(), |name| format!("\"{name}\": "));

    match message
        .strip_prefix("found ")
        .and_then(|message| message.rsplit_once(", expected "))
    {
        Some((found, "f64")) => (format!("{at}{found} in {line}"), "a number".to_owned()),
        Some((found, expected)) => (format!("{at}{found} in {line}"), expected.to_owned()),
        None => (
            format!("{at}{message} in {line}"),
            "a valid value".to_owned(),
        ),
    }
}

#[cfg(test)]
mod tests;
