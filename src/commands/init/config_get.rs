//! Parser for the output of `CONFIG GET *`, in the forms that `valkey-cli` prints.

use serde_json::{Map, Value};

use super::catalog::is_known;
use super::directive::{ConfigDirective, InputLine, InputLineError, is_name, split};

/// Parses the output. Returns `None` if the text is something else.
pub fn parse(lines: &[InputLine<'_>]) -> Option<Result<Vec<ConfigDirective>, InputLineError>> {
    let &(_, first) = lines.first()?;
    if strip_index(first, '#').is_some() {
        Some(non_blank_lines(lines).map(numbered_pair).collect())
    } else if strip_index(first, ')').is_some() {
        let items: Result<Vec<_>, _> = non_blank_lines(lines).map(numbered_item).collect();
        Some(items.and_then(|items| pair_directives(&items)))
    } else if first.starts_with(['{', '[']) {
        parse_json(lines)
    } else if is_name(first) && lines.iter().step_by(2).any(|it| is_known(it.1)) {
        Some(pair_directives(lines))
    } else {
        raw_map(lines).map(Ok)
    }
}

fn non_blank_lines<'t>(lines: &[InputLine<'t>]) -> impl Iterator<Item = InputLine<'t>> {
    lines.iter().copied().filter(|it| !it.1.trim().is_empty())
}

/// Returns the text after a prefix such as `12) `.
fn strip_index(line: &str, mark: char) -> Option<&str> {
    let (index, rest) = line.trim_start().split_once(mark)?;
    index.parse::<u32>().ok().map(|_| rest)
}

/// Parses `1# "name" => "value"`, which is RESP3 on a terminal.
fn numbered_pair((line, text): InputLine<'_>) -> Result<ConfigDirective, InputLineError> {
    match strip_index(text, '#').and_then(split).as_deref() {
        Some([name, arrow, value]) if is_name(name) && arrow == "=>" => {
            Ok(ConfigDirective::new(line, name, value))
        }
        Some(_) | None => Err(InputLineError::new(
            line,
            r#"expected a line of CONFIG GET, such as 1# "hz" => "10""#,
        )),
    }
}

/// Parses `1) "text"`, which is RESP2 on a terminal.
fn numbered_item((line, text): InputLine<'_>) -> Result<(usize, String), InputLineError> {
    match strip_index(text, ')').and_then(split).as_deref() {
        Some([item]) => Ok((line, item.clone())),
        Some(_) | None => Err(InputLineError::new(
            line,
            r#"expected a line of CONFIG GET, such as 1) "hz""#,
        )),
    }
}

/// Pairs alternating names and values. The last value is missing if it is empty.
fn pair_directives(
    items: &[(usize, impl AsRef<str>)],
) -> Result<Vec<ConfigDirective>, InputLineError> {
    let directives = items.chunks(2).map(|pair| {
        let (line, name) = (pair[0].0, pair[0].1.as_ref());
        let value = pair.get(1).map_or("", |(_, value)| value.as_ref());
        let message = "expected the name of a setting: CONFIG GET prints names and values in \
                       turn, and an empty line for an empty value";
        is_name(name)
            .then(|| ConfigDirective::new(line, name, value))
            .ok_or_else(|| InputLineError::new(line, message))
    });
    directives.collect()
}

/// Parses the output of `--json`, which is an object for RESP3 and a list for RESP2.
fn parse_json(lines: &[InputLine<'_>]) -> Option<Result<Vec<ConfigDirective>, InputLineError>> {
    let text: String = lines.iter().map(|(_, text)| *text).collect();
    let items: Vec<String> = serde_json::from_str(&text).ok().or_else(|| {
        let map: Map<String, Value> = serde_json::from_str(&text).ok()?;
        let pair = |(name, value): (String, Value)| Some([name, value.as_str()?.to_owned()]);
        let pairs: Option<Vec<_>> = map.into_iter().map(pair).collect();
        Some(pairs?.concat())
    })?;
    let items: Vec<_> = items.into_iter().map(|item| (lines[0].0, item)).collect();
    Some(pair_directives(&items))
}

/// Parses RESP3 in a pipe: a name, a space and an unquoted value on each line. Its empty values
/// distinguish it from a configuration file.
fn raw_map(lines: &[InputLine<'_>]) -> Option<Vec<ConfigDirective>> {
    let directive = |(line, text): InputLine<'_>| {
        let (name, value) = text.split_once(' ').unwrap_or((text, ""));
        is_name(name).then(|| ConfigDirective::new(line, name, value))
    };
    let directives: Vec<ConfigDirective> = non_blank_lines(lines)
        .map(directive)
        .collect::<Option<_>>()?;
    let is_empty = |it: &&ConfigDirective| is_known(&it.name) && it.value().is_empty();
    (directives.iter().filter(is_empty).count() >= 2).then_some(directives)
}
