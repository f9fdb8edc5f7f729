//! Summarizes the report that a server logs when it crashes.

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
    // A frame looks like `server(processCommand+0x9a)[0x55d0]`.
    let frames = report
        .iter()
        .filter_map(|line| Some(line.split_once("+0x")?.0.rsplit_once('(')?.1));
    let mut functions: Vec<&str> = frames.filter(|name| !name.is_empty()).take(10).collect();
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
