//! The kinds of line in a program's output, from which a report selects the one to quote.

/// Removes the escape sequences with which tools such as Maven colour their output, even in a pipe.
pub(super) fn without_colours(line: &str) -> String {
    let mut parts = line.split("\x1b[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let rest = part.trim_start_matches(|char: char| char.is_ascii_digit() || char == ';');
        match rest.strip_prefix('m') {
            Some(text) => plain.push_str(text),
            None => plain.extend(["\x1b[", part]),
        }
    }
    plain
}

/// Returns false for the lines with which runtimes follow an uncaught error: stack frames, the
/// error's fields and a closing note. A report quotes the error itself.
pub(super) fn is_quotable(line: &str) -> bool {
    const TRAILERS: &str = " |\t|}|Node.js v|note: |stack backtrace:|stack traceback:|Stack trace:|\
        goroutine |created by |exit status |[signal |Aborted|npm error|make: ***|\
        Require stack:|- /";
    // Go and PHP do not indent their frames.
    let is_call = line.split_once('(').is_some_and(|(name, arguments)| {
        (name.contains('.') || name == "panic")
            && !name.contains(' ')
            && arguments.ends_with(')')
            && !arguments.contains(['\'', '"'])
    });
    let is_numbered = line
        .strip_prefix('#')
        .is_some_and(|rest| rest.starts_with(char::is_numeric));
    let is_trailer = TRAILERS.split('|').any(|trailer| line.starts_with(trailer));
    !(line.is_empty() || is_call || is_numbered || is_trailer)
}

/// Returns whether a line names an error. A count, as in "0 errors, 0 failed", does not.
pub(super) fn states_error(line: &str) -> bool {
    const ENDINGS: [&str; 6] = ["Error", "Exception", "ERROR", "error:", "panic:", "FATAL"];
    let mut words = line.split(|letter: char| !letter.is_alphanumeric() && letter != ':');
    let is_error = |word: &str| {
        ENDINGS
            .iter()
            .any(|ending| word.ends_with(ending) || word.trim_end_matches(':').ends_with(ending))
    };
    is_quotable(line) && (reports_test_failure(line) || words.any(is_error))
}

/// Returns whether a line marks a failed test in one of the common styles. A marker stands at an end
/// of its line, whereas the name of a test that passes can contain any word.
pub(super) fn reports_test_failure(line: &str) -> bool {
    const MARKERS: [&str; 8] = [
        "[err]",
        "[exception]",
        "[TIMEOUT]",
        "FAIL",
        "not ok ",
        "✖",
        "✕",
        "Failure:",
    ];
    let line = line.trim_start_matches([' ', '-', '*']);
    MARKERS.iter().any(|marker| line.starts_with(marker))
        || line.ends_with("FAILED")
        || line.contains(": FAILED")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_is_quoted_and_not_its_stack_trace() {
        for output in [
            "panic: write failed\n\ngoroutine 7 [running]:\nmain.(*Shop).order(0xc0, {0x1, 0x2})\n\tm.go:9\ncreated by main.main in goroutine 1\n\tm.go:3\nexit status 2",
            "PHP Fatal error:  Uncaught RedisException: gone\nStack trace:\n#0 a.php(3): Redis->set()\n#1 {main}\n  thrown in a.php",
            "ReplyError: READONLY\n    at parse (p.js:1) {\n}\n\nNode.js v20.1.0",
            "redis.ConnectionError('closed')",
        ] {
            let first = output.lines().next();
            assert_eq!(output.lines().rfind(|it| is_quotable(it)), first);
            assert_eq!(output.lines().rfind(|it| states_error(it)), first);
        }
        assert!(!states_error("sent 9, errors: 0, 0 failed"));
    }
}
