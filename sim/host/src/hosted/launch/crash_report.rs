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

/// Returns the stack of a crash report, and its assertion or its invalid access.
pub(super) fn details(report: &[String]) -> Vec<FindingDetail> {
    let frames =
        innermost_functions(report).map(|name| FindingDetail::StackFrame(name.to_owned().into()));
    let mut details: Vec<_> = frames.collect();
    for line in report {
        // An assertion looks like `==> db.c:9 'condition' is not true`.
        if let Some((path, rest)) = line
            .strip_prefix("==> ")
            .and_then(|rest| rest.split_once(':'))
        {
            let file = path.rsplit('/').next().unwrap_or(path);
            details.push(FindingDetail::AssertionIn(file.to_owned().into()));
            let condition = rest.split('\'').nth(1).unwrap_or_default();
            let names = condition
                .split(|c: char| !c.is_alphanumeric() && c != '_')
                .filter(|name| !name.is_empty());
            details.extend(names.map(|name| FindingDetail::AssertionOn(name.to_owned().into())));
        } else if let Some(address) = line.strip_prefix("Accessing address: ") {
            let number = u64::from_str_radix(address.trim_start_matches("0x"), 16);
            let is_null = address == "(nil)" || number.is_ok_and(|number| number < PAGE_BYTES);
            details.extend(is_null.then_some(FindingDetail::NullDereference));
        }
    }
    details
}

/// Returns the reproducible essence of a crash report: its reason and the innermost functions.
///
/// The rest of a report contains registers and raw memory, which can differ between two runs.
pub(super) fn summary(report: &[String]) -> String {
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
