//! Recognition of the placeholders that templates leave in a text, such as `${PORT}`.

use std::ops::Range;

/// The brackets of [`unknown_value`], Go templates, Jinja, ERB, the shell, Kubernetes and common
/// `sed` markers, and whether they may contain spaces.
const BRACKETS: [(&str, &str, bool); 11] = [
    ("‹", "›", false),
    ("{{", "}}", true),
    ("{%", "%}", true),
    ("<%", "%>", true),
    ("${", "}", true),
    ("$(", ")", true),
    ("<", ">", false),
    ("{", "}", false),
    ("%", "%", false),
    ("@", "@", false),
    ("__", "__", false),
];

/// The length of the longest placeholder, in bytes.
const MAX_LENGTH: usize = 200;

/// The output of a program that is not followed.
pub(crate) const UNKNOWN_OUTPUT: &str = "‹command-output›";

/// Returns the placeholder for a value that only the running container has. None of its characters
/// means anything to a shell or ends a pattern of `sed`.
pub(crate) fn unknown_value(name: &str) -> String {
    format!(
        "‹{}›",
        name.replace(
            |char: char| !char.is_ascii_alphanumeric() && !"-_".contains(char),
            "."
        )
    )
}

pub(crate) fn is_unknown(value: &str) -> bool {
    value.contains('‹')
}

/// Returns the placeholder for the IP address of `host`.
pub(crate) fn address_of(host: &str) -> String {
    if is_unknown(host) {
        host.to_owned()
    } else {
        unknown_value(&format!("ip.{host}"))
    }
}

/// Reverses [`address_of`], and returns any other address as it is.
pub(crate) fn host_of(address: &str) -> &str {
    address
        .strip_prefix("‹ip.")
        .and_then(|rest| rest.strip_suffix('›'))
        .unwrap_or(address)
}

/// Returns the name of a variable with which `text` starts. It may be empty.
pub(crate) fn leading_identifier(text: &str) -> &str {
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    &text[..end.unwrap_or(text.len())]
}

/// Returns the position of the first placeholder.
pub(crate) fn find_placeholder(text: &str) -> Option<Range<usize>> {
    text.match_indices(['{', '<', '$', '%', '@', '_', '‹'])
        .find_map(|(start, _)| {
            let rest = &text[start..text.floor_char_boundary(start + MAX_LENGTH)];
            let bracketed = BRACKETS.iter().find_map(|(open, close, allows_spaces)| {
                let (inner, _) = rest.strip_prefix(open)?.split_once(close)?;
                let fits = !inner.is_empty() && (*allows_spaces || !inner.contains(' '));
                fits.then_some(open.len() + inner.len() + close.len())
            });
            let name = rest
                .strip_prefix('$')
                .map(leading_identifier)
                .filter(|name| !name.is_empty());
            Some(start..start + bracketed.or(name.map(|name| name.len() + 1))?)
        })
}

/// Returns whether all of `text` is one placeholder.
pub(crate) fn is_placeholder(text: &str) -> bool {
    find_placeholder(text) == Some(0..text.len())
}

/// Removes the spaces inside placeholders, so that each is one argument.
pub(crate) fn join_placeholders(mut text: &str) -> String {
    let mut joined = String::new();
    while let Some(range) = find_placeholder(text) {
        joined += &text[..range.start];
        joined += &text[range.clone()].replace(' ', "");
        text = &text[range.end..];
    }
    joined + text
}
