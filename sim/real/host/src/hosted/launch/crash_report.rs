//! Summarizes the report that a server logs when it crashes.

use rebound_sim::results::FindingDetail;

/// An address below this is the offset of a field behind a null pointer.
const PAGE_BYTES: u64 = 4_096;

fn innermost_functions(report: &[String]) -> impl Iterator<Item = &str> {
    // A frame looks like `server(processCommand+0x9a)[0x55d0]`.
    let frames = report
        .iter()
        .filter_map(|line| Some(line.split_once("+0x")?.0.rsplit_once('(')?.1));
    frames.filter(|name| !name.is_empty()).take(10)
}

/// Returns the failed assertion, the panic, or else the innermost function. A patch moves line
/// numbers, so the site has none.
pub(super) fn site(report: &[String]) -> Option<String> {
    /// The functions that report a crash, besides those whose names begin with an underscore.
    const REPORTERS: [&str; 7] = [
        "abort",
        "gsignal",
        "logStackTrace",
        "printCrashReport",
        "pthread_kill",
        "raise",
        "sigsegvHandler",
    ];

    if let Some((file, condition)) = report.iter().find_map(|line| assertion(line)) {
        return Some(format!("{file}: {condition}"));
    }

    // A panic looks like `Guru Meditation: message #db.c:9`.
    let mut panics = report
        .iter()
        .filter_map(|line| line.strip_prefix("Guru Meditation: ")?.rsplit_once(" #"));
    if let Some((message, _)) = panics.next() {
        return Some(FindingDetail::site_of_exit("panic", message));
    }

    // The report has the stacks of idle threads too, and marks the crashed one with an asterisk.
    let crashed = report.iter().position(|line| line.ends_with(" *"));
    let stack = crashed.map_or(report, |heading| {
        // The heading of the next thread begins with its ID.
        let mut stacks = report[heading + 1..].split(|line| line.starts_with(char::is_numeric));
        stacks.next().unwrap_or_default()
    });
    innermost_functions(stack)
        .find(|name| !name.starts_with('_') && !REPORTERS.contains(name))
        .map(str::to_owned)
}

/// Returns the file and the condition of a line such as `==> db.c:9 'condition' is not true`.
fn assertion(line: &str) -> Option<(&str, &str)> {
    let (path, rest) = line.strip_prefix("==> ")?.split_once(':')?;
    Some((
        path.rsplit('/').next()?,
        rest.split('\'').nth(1).unwrap_or_default(),
    ))
}

/// Returns the stack of a crash report, and its assertion or its invalid access.
pub(super) fn details(report: &[String]) -> Vec<FindingDetail> {
    let frames =
        innermost_functions(report).map(|name| FindingDetail::StackFrame(name.to_owned().into()));
    let mut details: Vec<_> = frames.collect();
    for line in report {
        if let Some((file, condition)) = assertion(line) {
            details.push(FindingDetail::AssertionIn(file.to_owned().into()));
            let names = condition
                .split(|c: char| !c.is_alphanumeric() && c != '_')
                .filter(|name| !name.is_empty());
            details.extend(names.map(|name| FindingDetail::AssertionOn(name.to_owned().into())));
        } else if let Some(address) = line.strip_prefix("Accessing address: ") {
            let number = u64::from_str_radix(address.trim_start_matches("0x"), 16);
            let is_null = address == "(nil)" || number.is_ok_and(|number| number < PAGE_BYTES);
            if is_null {
                details.push(FindingDetail::NullDereference);
            }
        }
    }
    details
}

/// Returns the reproducible essence of a crash report: its reason and the innermost functions.
///
/// The rest of a report contains registers and raw memory, which can differ between two runs.
pub(crate) fn summary(report: &[String]) -> String {
    const MARKERS: [&str; 4] = [
        "==> ",
        "crashed by signal",
        "Guru Meditation",
        "Out Of Memory",
    ];
    let reasons = report
        .iter()
        .map(|line| line.trim())
        .filter(|line| MARKERS.iter().any(|marker| line.contains(marker)));
    let mut summary = reasons.take(4).collect::<Vec<_>>().join(" ");
    if !summary.is_empty() && !summary.ends_with('.') {
        summary.push('.');
    }
    let mut functions: Vec<&str> = innermost_functions(report).collect();
    functions.dedup();
    if !functions.is_empty() {
        summary += &format!(" Stack: {}.", functions.join(" < "));
    }
    summary.trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_is_the_assertion_or_a_function_of_the_crashed_thread() {
        let site = |report: &str| site(&Vec::from_iter(report.lines().map(str::to_owned)));
        assert_eq!(
            site("==> src/db.c:9 'x > 0' is not true\ns(dbAdd+0x1)").unwrap(),
            "db.c: x > 0"
        );
        assert_eq!(
            site("Guru Meditation: Bad type 7 #db.c:9").unwrap(),
            "panic: Bad type"
        );
        assert_eq!(site("6 server *\ns(+0x1)\n7 bio\ns(bioJobs+0x1)"), None);
        let threads = "7 bio\ns(bioJobs+0x1)\n6 server *\ns(_serverPanic+0x1)\ns(dbAdd+0x2)";
        assert_eq!(site(threads).unwrap(), "dbAdd");
        assert_eq!(site("crashed by signal: 11\ns(+0x1)"), None);
    }

    #[test]
    fn a_crash_summary_has_no_addresses() {
        let report = [
            "=== ASSERTION FAILED ===",
            "==> db.c:9 'x' is not true",
            "server(dbAdd+0x9a)[0x55d0]",
            "server(+0x11)[0x1]",
            "server(call+0x2)[0x3]",
            "RAX:0000 RBX:55d0",
        ];
        assert_eq!(
            summary(&report.map(str::to_owned)),
            "==> db.c:9 'x' is not true. Stack: dbAdd < call."
        );
    }
}
