//! The edits of the servers' options in `haproxy.cfg`.

use rebound_advice::steps::PROMPT_RISE;
use rebound_sim::scenario::ProxyHealthCheck;

use super::draft::{DraftLine, EditedInputs, LineEdit};
use super::settings::find_word;
use crate::files::InitInputs;
use crate::files::haproxy::SECTIONS;
use crate::source::is_listed;

pub(crate) fn close_sessions(draft: &mut EditedInputs) -> Option<String> {
    set_option(draft, "on-marked-down", "shutdown-sessions", |check| {
        check.closes_connections = true
    })
}

pub(crate) fn lower_rise(draft: &mut EditedInputs) -> Option<String> {
    set_option(draft, "rise", &PROMPT_RISE.to_string(), |check| {
        check.rise = PROMPT_RISE
    })
}

fn starts_with(line: &DraftLine, keywords: &str) -> bool {
    line.text
        .split_whitespace()
        .next()
        .is_some_and(|word| is_listed(word, keywords))
}

/// Gives the backend's servers an option, which has the effect of `change`. Returns a sentence if no
/// diff can do that.
fn set_option(
    draft: &mut EditedInputs,
    name: &str,
    value: &str,
    change: fn(&mut ProxyHealthCheck),
) -> Option<String> {
    let proxy = draft.inputs.proxy.as_ref()?;
    let place = proxy.place.clone();
    let mut wanted = proxy.check?;
    change(&mut wanted);

    let lines = draft.lines_from(&place.file, place.line + 1);
    let section = lines.iter().take_while(|line| !starts_with(line, SECTIONS));
    let servers: Vec<_> = section
        .filter(|line| starts_with(line, "server server-template default-server"))
        .collect();

    // The lines that have the option must change together, because a drill has one check for all.
    let replacements = servers
        .iter()
        .filter_map(|line| replace_value(line, name, value));
    let mut edits: Vec<LineEdit> = draft.join(replacements.collect()).into_iter().collect();
    if let Some(first) = servers.iter().find(|line| starts_with(line, "server*")) {
        edits.push(first.insert_above(&format!("default-server {name} {value}")));
    }

    let is_right = |_: &InitInputs, after: &InitInputs| {
        after
            .proxy
            .as_ref()
            .is_some_and(|proxy| proxy.check == Some(wanted))
    };
    if draft.apply_first(edits, is_right) {
        return None;
    }
    draft.leave_to_owner(&place.file);
    Some(format!(
        "Set `{name} {value}` for each server of the backend at {place}."
    ))
}

fn replace_value(line: &DraftLine, name: &str, value: &str) -> Option<LineEdit> {
    let start = find_word(&line.text, name).first()?.end;
    let old = line.text[start..].split_whitespace().next()?;
    let start = start + line.text[start..].find(old)?;
    Some(line.replace(start..start + old.len(), value))
}
