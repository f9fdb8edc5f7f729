//! Formats the event lines of `rebound replay` as text or JSON. A trace has millions, so they are
//! appended to one buffer.

use rebound_engine::Time;
use rebound_view::StoryLine;

use crate::output::sanitize;
use crate::output::{Output, Style};
use crate::render::text::format::wrap_hanging;

/// Padding as wide as the time column.
const BLANK_TIME: &str = "            ";
/// Spaces between columns.
const GAP: usize = 2;

/// Formats one line. `width` is the width of the name column.
pub fn story_line(out: &Output, line: &StoryLine, width: usize) -> String {
    let mut text = String::new();
    append_text(out, line, width, &mut text);
    text
}

/// Appends a [`story_line`].
pub(super) fn append_text(out: &Output, line: &StoryLine, width: usize, text: &mut String) {
    let spaces = |count| std::iter::repeat_n(' ', count);
    let start = text.len();
    Time(line.at_ns).append_to(text);
    text.insert_str(
        start,
        BLANK_TIME.get(text.len() - start..).unwrap_or_default(),
    );
    text.extend(spaces(GAP));
    let name = line.who.chars().count();
    let padding = width.saturating_sub(name) + GAP;
    let indent = text.len() - start + name + padding;
    text.push_str(&line.who);
    text.extend(spaces(padding));
    for (row, words) in wrap_hanging(&line.words, indent).lines().enumerate() {
        if row > 0 {
            text.push('\n');
            text.extend(spaces(indent));
        }
        if line.bounce && out.coloured() {
            text.push_str(&out.paint(Style::Bad, words))
        } else {
            text.push_str(words)
        }
    }
    text.push('\n');
}

/// Appends the same bytes as [`Output::json_line`]. Serde escapes the field names for every line,
/// which takes longer than the simulation.
pub(super) fn append_json(line: &StoryLine, json: &mut String) {
    let StoryLine {
        at_ns,
        kind,
        who,
        other,
        command,
        bounce,
        outcome,
        target,
        words,
    } = line;
    let mut digits = itoa::Buffer::new();

    json.push_str(r#"{"at_ns":"#);
    json.push_str(digits.format(*at_ns));
    json.push_str(r#","kind":""#);
    json.push_str(kind.name());
    json.push_str(r#"","who":"#);
    append_string(who, json);
    json.push_str(r#","other":"#);
    match other {
        Some(other) => append_string(other, json),
        None => json.push_str("null"),
    }

    json.push_str(r#","command":"#);
    json.push_str(command.map_or("null", |number| digits.format(number)));
    json.push_str(if *bounce {
        r#","bounce":true"#
    } else {
        r#","bounce":false"#
    });
    if let Some(outcome) = outcome {
        json.push_str(r#","outcome":"#);
        append_string(outcome, json);
    }
    if let Some(target) = target {
        json.push_str(r#","target":"#);
        append_string(target, json);
    }

    json.push_str(r#","words":"#);
    append_string(words, json);
    json.push_str("}\n");
}

fn append_string(text: &str, json: &mut String) {
    let is_plain = |byte| matches!(byte, b' '..=b'~') & (byte != b'"') & (byte != b'\\');
    if text.bytes().fold(true, |all, byte| all & is_plain(byte)) {
        json.push('"');
        json.push_str(text);
        json.push('"');
    } else {
        json.push_str(&sanitize::json(&serde_json::Value::from(text).to_string()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_view::StoryKind;

    #[test]
    fn json_is_what_serde_writes() {
        let chars = ('\0'..='\u{ff}').chain(['…', '\u{202e}', '🦀']);
        for (number, char) in (0_u32..).zip(chars) {
            let line = StoryLine {
                at_ns: u64::MAX >> (number % 64),
                kind: StoryKind::ALL[number as usize % StoryKind::ALL.len()],
                who: char.into(),
                other: (number % 3 > 0).then(|| format!("{char}/0")),
                command: (number % 5 > 0).then_some(number),
                bounce: number % 2 > 0,
                outcome: (number % 7 > 0).then(|| "served".into()),
                target: (number % 11 > 0).then(|| format!("{char}.example")),
                words: format!("receives {char} from old"),
            };
            let mut json = String::new();
            append_json(&line, &mut json);
            let expected = serde_json::to_string(&line).unwrap() + "\n";
            assert_eq!(json, sanitize::json(&expected));
        }
    }
}
